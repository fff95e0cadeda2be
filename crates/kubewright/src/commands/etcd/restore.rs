//! `etcd restore`, `etcd recover` and `etcd rejoin`: rebuilding an etcd cluster.

use std::io;
use std::path::Path;

use host::ShellWord;
use lifecycle::backup::{self, Irreversible};
use lifecycle::closing_check::{ClosingCheck, Completion};
use lifecycle::etcd::recover::{RecoverRequest, recover};
use lifecycle::etcd::rejoin::RejoinRequest;
use lifecycle::etcd::restore::{KeptKeys, RestoreRequest, Restored};
use lifecycle::etcd::snapshot::keys_of;
use lifecycle::reconcile::{RECONCILE_COMMAND, Task};
use lifecycle::restore::{RejoinOutcome, RestoreOutcome, finish, rejoin, restore};
use serde_json::{Value, json};

use super::snapshot::{full, key_of, usage};
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render;

/// Creates an etcd cluster from a snapshot.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let file = command.invocation.positionals.first().ok_or_else(|| usage("no snapshot was given"))?;
    let snapshot = full(file)?;
    let keys = match (key_of(command, &snapshot)?, flags.string(names::PKI)) {
        (None, "") => None,
        (None, _) => return Err(usage("--pki requires --key-file")),
        (Some(key), "") => Some(KeptKeys { sealed: keys_of(command.context.host, &snapshot), key }),
        (Some(key), sealed) => Some(KeptKeys { sealed: full(sealed)?, key }),
    };
    let given = |name| Some(flags.string(name)).filter(|value| !value.is_empty());
    let address = given(names::APISERVER_ADVERTISE_ADDRESS).map(str::parse).transpose();
    let address = address.map_err(|_| usage("--apiserver-advertise-address is no IP address"))?;
    let request = RestoreRequest {
        snapshot,
        keys,
        node: (given(names::NODE_NAME).map(String::from), address),
        force: flags.bool(names::FORCE),
        is_confirmed: flags.bool(names::YES),
        answers: &mut io::stdin().lock(),
        backup: backup::before(command.context, Irreversible::Restore),
    };
    let RestoreOutcome { restored, is_stacked, tasks } =
        wait(restore(command.context, request))?.map_err(|e| Failure::of(&e))?;
    // After a forced restore, the other members may still hold the discarded data, so `etcd rejoin` needs `--force` too.
    let force = if flags.bool(names::FORCE) { " --force" } else { "" };
    let hosts = if is_stacked { "control-plane node" } else { "etcd host" };
    let (mut text, mut report) = (text(&restored), report(&restored));
    let others = text_for_others(&restored, force, hosts);
    let completion = if others.is_empty() { Completion::Now } else { Completion::IfOnlyNode };
    if let Some(tasks) = tasks {
        let own = render::tasks::text(&tasks);
        text += &if tasks.iter().any(Task::finishes_restore) && !others.is_empty() {
            format!(
                "{own}\nContinue only after that has succeeded: other API servers may lack keys for this data.\n{others}"
            )
        } else {
            others + &own
        };
        report["tasks"] = json!(tasks);
        command.remaining.add_tasks(&tasks);
        if tasks.is_empty() {
            text = command.close(ClosingCheck::without_comparison(completion), text)?;
        }
    } else if restored.next.is_none() {
        text += &format!("{others}Then, on one control-plane node:\n  {RECONCILE_COMMAND}\n");
        report["then"] = RECONCILE_COMMAND.into();
        command
            .remaining
            .add(format!("the cluster is not reconciled; run on a control-plane node: {RECONCILE_COMMAND}"));
    }
    for path in restored.next.iter().flat_map(|next| &next.missing) {
        command
            .remaining
            .add(format!("the control plane needs {}, which the snapshot lacks", path.display()));
    }
    command.report(&text, report);
    Ok(())
}

/// Brings a restored cluster and this node together.
pub fn run_reconcile(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let keys = match (flags.string(names::KEY_FILE), flags.string(names::PKI)) {
        ("", "") => None,
        ("", _) | (_, "") => return Err(usage("--pki and --key-file require each other")),
        (key, sealed) => Some(KeptKeys { sealed: full(sealed)?, key: full(key)? }),
    };
    let tasks = wait(finish(command.context, keys.as_ref()))?.map_err(|e| Failure::of(&e))?;
    let verdict = if tasks.is_empty() {
        "The cluster and this node are reconciled."
    } else {
        "The cluster is reconciled in part."
    };
    let mut text = format!("{verdict}\n{}", render::tasks::text(&tasks));
    if tasks.is_empty() {
        text = command.close(ClosingCheck::without_comparison(Completion::IfOnlyNode), text)?;
    }
    command.remaining.add_tasks(&tasks);
    command.report(&text, json!({ "result": "done", "tasks": tasks }));
    Ok(())
}

/// Creates an etcd cluster from the surviving member.
pub fn run_recover(command: &Command<'_>) -> Result<(), Failure> {
    let is_confirmed = command.invocation.flags.bool(names::YES);
    let request = RecoverRequest { is_confirmed, answers: &mut io::stdin().lock() };
    let restored = wait(recover(command.context, request))?.map_err(|e| Failure::of(&e))?;
    if restored.has_other_members == Some(true) {
        let rejoin = format!("kubewright etcd rejoin {}", restored.client_url);
        command
            .remaining
            .add(format!("the other etcd members have not rejoined; run on their nodes: {rejoin}"));
    }
    command.report(
        &(text(&restored) + &text_for_others(&restored, "", "control-plane node")),
        report(&restored),
    );
    Ok(())
}

/// Joins this node's member to a restored or recovered cluster.
pub fn run_rejoin(command: &Command<'_>) -> Result<(), Failure> {
    let endpoint = command.invocation.positionals.first().ok_or_else(|| usage("no endpoint was given"))?;
    let request = RejoinRequest {
        endpoint: endpoint.clone(),
        force: command.invocation.flags.bool(names::FORCE),
        is_confirmed: command.invocation.flags.bool(names::YES),
        answers: &mut io::stdin().lock(),
    };
    let RejoinOutcome { former, tasks } =
        wait(rejoin(command.context, request))?.map_err(|e| Failure::of(&e))?;
    let text = format!(
        "\nThis node's etcd member has joined the cluster and votes again.\n{}{}",
        text_of_former(former.as_deref()),
        render::tasks::text(&tasks)
    );
    command.remaining.add_tasks(&tasks);
    command
        .report(&text, json!({ "result": "done", "oldData": former.as_deref().map(name), "tasks": tasks }));
    Ok(())
}

/// The JSON report. It names the next step: the `endpoint` at which the other members rejoin, or else the `init` command in `next`.
fn report(restored: &Restored) -> Value {
    let Restored { revision, former, client_url, next, .. } = restored;
    let mut report =
        json!({ "result": "done", "revision": revision, "oldData": former.as_deref().map(name) });
    match next {
        None => report["endpoint"] = client_url.as_str().into(),
        Some(next) => {
            report["next"] = next.command().into();
            report["hardened"] = next.hardened.into();
            report["ignore"] = json!(next.ignored.as_ref().map(|check| &check.0));
            report["missing"] = next.missing.iter().map(|path| name(path)).collect();
        }
    }
    report
}

fn name(path: &Path) -> String {
    path.display().to_string()
}

/// How the other members rejoin. `hosts` says what kind of hosts they run on.
fn text_for_others(restored: &Restored, force: &str, hosts: &str) -> String {
    let rejoin = format!("one at a time:\n  kubewright etcd rejoin {}{force}\n", restored.client_url);
    match (&restored.next, restored.has_other_members) {
        (Some(_), _) | (None, Some(false)) => String::new(),
        (None, Some(true)) => format!("\nNow run this on every other {hosts}, {rejoin}"),
        (None, None) => format!("\nIf the cluster has other {hosts}s, run this on each of them, {rejoin}"),
    }
}

fn text(restored: &Restored) -> String {
    let Restored { revision, former, next, .. } = restored;
    let former = text_of_former(former.as_deref());
    match next {
        None => format!(
            "\netcd is running again with the data of revision {revision}. This node has its only member.\n{former}"
        ),
        Some(next) => {
            let missing: String = next.missing.iter().map(|path| format!("  {}\n", path.display())).collect();
            let missing = match missing.as_str() {
                "" => missing,
                _ => format!(
                    "\nThe control plane also needs these files, which were not saved with the snapshot. Restore them first:\n{missing}"
                ),
            };
            let restored = match next.ignored {
                Some(_) => format!("The etcd data of revision {revision} was restored."),
                None => "The certificates, keys and settings were restored. etcd is external: \
                         if its data is lost too, restore it on its own hosts."
                    .into(),
            };
            let workers = next.moved_endpoint.as_deref().map(|endpoint| {
                format!(
                    "The endpoint was the lost node's address, and follows it. Then run on each surviving worker node:\n  \
                     kubewright endpoint set {}\n",
                    ShellWord::new(endpoint)
                )
            });
            format!(
                "\n{restored}\n{former}{missing}\nTo start the control plane:\n  {}\n\
                 Then remove nodes that no longer exist: kubectl delete node NAME\n{}",
                next.command(),
                workers.unwrap_or_default()
            )
        }
    }
}

fn text_of_former(former: Option<&Path>) -> String {
    former
        .map(|place| format!("The old etcd data of this node is in {}.\n", place.display()))
        .unwrap_or_default()
}
