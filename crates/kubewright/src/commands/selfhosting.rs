//! `alpha selfhosting`: the control plane as DaemonSets.

use std::path::{Path, PathBuf};

use host::Code;
use selfhosting::{NodeStatus, PivotRequest, Runs, pivot, recover, status, unpivot};
use serde_json::json;

use super::format::format;
use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Selfhosting;
use crate::render::document::Document;
use crate::render::{self, table};

/// The consequences of a pivot, shown in the confirmation prompt.
const CONSEQUENCES: &str = "\
The control plane of this node will run in Pods of DaemonSets instead of static Pods. This is an experiment:
- Nobody supports such a cluster. It takes no scheduled backups, and cannot be upgraded, before it goes back to static Pods.
- After a restart of the node, a service must start the API server: kubewright-selfhosting, which this command
  installs on hosts with systemd. On others, run: kubewright alpha selfhosting recover
- The Pods read certificates and kubeconfig files on the node (hostPath), or in Secrets with
  --store-certs-in-secrets. `certs renew` does not renew them meanwhile.
- etcd stays a static Pod.
- If the API server does not share its port yet, all components are restarted once.
";

/// Dispatches the subcommands of `alpha selfhosting`.
pub fn run(command: &Command<'_>, task: Selfhosting) -> Result<(), Failure> {
    match task {
        Selfhosting::Pivot => run_pivot(command),
        Selfhosting::Status => run_status(command),
        Selfhosting::Recover => {
            let back = wait(recover(command.context))?.map_err(|e| Failure::of(&e))?;
            let text = match back.as_slice() {
                [] => "Nothing to recover: every component runs.\n".into(),
                back => format!("The kubelet starts these static Pods again: {}\n", back.join(", ")),
            };
            let report = json!({ "result": "done", "changed": !back.is_empty(), "components": back });
            command.report(&text, report);
            Ok(())
        }
        Selfhosting::Unpivot => {
            let limit = command.invocation.flags.duration(names::TIMEOUT).or_zero();
            wait(unpivot(command.context, &kubeconfig(command), limit))?.map_err(|e| Failure::of(&e))?;
            command.report("", json!({ "result": "done" }));
            Ok(())
        }
    }
}

fn kubeconfig(command: &Command<'_>) -> PathBuf {
    command.invocation.flags.string(names::KUBECONFIG).into()
}

fn run_pivot(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    command.confirm(Code("selfhosting.not-confirmed"), &format!("{CONSEQUENCES}\nDo this?"))?;
    let request = PivotRequest {
        kubeconfig: kubeconfig(command),
        in_secrets: flags.bool(names::STORE_CERTS_IN_SECRETS),
        certificates: flags.string(names::CERT_DIR).into(),
        config: Some(Path::new(flags.string(names::CONFIG)).to_owned()).filter(|path| *path != Path::new("")),
        limit: flags.duration(names::TIMEOUT).or_zero(),
    };
    wait(pivot(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    command.report(
        "The control plane of this node is self-hosted.\n\n  kubewright alpha selfhosting status    # all nodes\n  \
         kubewright alpha selfhosting unpivot   # go back\n",
        json!({ "result": "done" }),
    );
    Ok(())
}

fn run_status(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let found = wait(status(command.context, &kubeconfig(command)))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&found)));
    Ok(())
}

fn word(runs: Runs) -> &'static str {
    match runs {
        Runs::Static => "static Pod",
        Runs::SelfHosted => "DaemonSet",
        Runs::Both => "both",
        Runs::Nothing => "not ready",
    }
}

fn text(found: &[NodeStatus]) -> String {
    let components = found.first().map(|node| node.components.iter().map(|(name, _)| name.to_uppercase()));
    let mut rows = format!("NODE\t{}\n", components.into_iter().flatten().collect::<Vec<_>>().join("\t"));
    for node in found {
        let words: Vec<&str> = node.components.iter().map(|(_, runs)| word(*runs)).collect();
        rows.push_str(&format!("{}\t{}\n", table::cell(&node.name), words.join("\t")));
    }
    table::align(&rows)
}

fn document(found: &[NodeStatus]) -> Document {
    let component = |(name, runs): &(&'static str, Runs)| {
        let runs = match runs {
            Runs::Static => "static",
            Runs::SelfHosted => "self-hosted",
            Runs::Both => "both",
            Runs::Nothing => "none",
        };
        Document::Object(vec![("name", Document::text(*name)), ("runs", Document::text(runs))])
    };
    let node = |node: &NodeStatus| {
        Document::Object(vec![
            ("name", Document::text(node.name.as_str())),
            ("components", Document::List(node.components.iter().map(component).collect())),
        ])
    };
    Document::own_kind("SelfHostingStatus", [("nodes", Document::List(found.iter().map(node).collect()))])
}
