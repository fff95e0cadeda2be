//! `etcd create` and `etcd upgrade`: etcd on separate hosts.

use std::path::PathBuf;

use cluster::artifacts::etcd_overrides::{ARGUMENT, for_events};
use host::Code;
use kubeadm::observed::etcd::access::EtcdPurpose;
use lifecycle::backup::{self, Irreversible};
use lifecycle::etcd::CreateError;
use lifecycle::etcd::create::{CreateRequest, Created, MemberHost, create};
use lifecycle::etcd::upgrade::{UpgradeRequest, upgrade};
use serde_json::{Value, json};

use super::purpose;
use crate::cli::names;
use crate::commands::{Command, Failure, wait};

/// Parses the `NAME=[USER@]ADDRESS` arguments.
fn hosts(command: &Command<'_>) -> Result<Vec<MemberHost>, Failure> {
    let mut hosts = Vec::new();
    for text in &command.invocation.positionals {
        let Some((name, address)) = text.split_once('=') else {
            let message = format!("{text:?} is not a valid host: write NAME=ADDRESS or NAME=USER@ADDRESS");
            return Err(Failure::invalid(Code("etcd.create"), &message, None));
        };
        let (user, address) = address.split_once('@').unwrap_or(("root", address));
        hosts.push(MemberHost { name: name.into(), user: user.into(), address: address.into() });
    }
    Ok(hosts)
}

fn config(command: &Command<'_>) -> Option<PathBuf> {
    Some(command.invocation.flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(Into::into)
}

pub fn run_upgrade(command: &Command<'_>) -> Result<(), Failure> {
    let request = UpgradeRequest { hosts: hosts(command)?, config: config(command) };
    let backup = backup::before(command.context, Irreversible::Upgrade);
    let image = wait(upgrade(command.context, &request, backup))?.map_err(|e| match &e {
        CreateError::Unfit(findings) => Failure::preflight("preflight", findings),
        other => Failure::of(other),
    })?;
    let text = format!("All members run {image}.\n");
    command.report(&text, json!({ "result": "done", "image": image }));
    Ok(())
}

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (hosts, config) = (hosts(command)?, config(command));
    let http_port = match command.invocation.flags.int(names::HTTP_PORT) {
        0 => None,
        port => Some(u16::try_from(port).map_err(|_| {
            let message = format!("{port} is not a valid port");
            Failure::invalid(Code("etcd.create"), &message, None)
        })?),
    };
    let request = CreateRequest { purpose: purpose(command), hosts, config, http_port };
    let created = wait(create(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let (mut text, report) = match request.purpose {
        EtcdPurpose::Main => external(&created),
        EtcdPurpose::Events => overrides(&created.endpoints),
    };
    if !created.is_renewed {
        text.push_str("\nTo renew the members' certificates automatically, run on this host: kubewright certs renew schedule\n");
    }
    command.report(&text, report);
    Ok(())
}

/// The settings with which API servers store events in the new etcd, as text and as a report.
fn overrides(endpoints: &[String]) -> (String, Value) {
    let value = for_events(endpoints);
    let setting = format!("apiServer: {{extraArgs: [{{name: {ARGUMENT}, value: \"{value}\"}}]}}");
    let text = format!(
        "\nThe etcd cluster is ready. To store events there, add this to cluster.yaml, beside any arguments that the API server has, \
         and run `kubewright cluster apply`:\n\n\
         kubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  kind: ClusterConfiguration\n  {setting}\n\n\
         Without a cluster file, add this to the ClusterConfiguration for `init`. In a running cluster, add it to the ConfigMap \
         kubeadm-config, and run `kubewright upgrade node` on each control-plane node:\n\n{setting}\n"
    );
    let arguments = json!([{ "name": ARGUMENT, "value": value }]);
    (text, json!({ "result": "done", "apiServer": { "extraArgs": arguments } }))
}

/// The settings with which a control plane uses the new etcd, as text and as a report.
fn external(created: &Created) -> (String, Value) {
    let Created { endpoints, http_endpoints, files: [authority, certificate, key], .. } = created;
    let list = |name: &str, urls: &[String]| match urls {
        [] => String::new(),
        urls => format!("    {name}:\n{}", urls.iter().map(|it| format!("    - {it}\n")).collect::<String>()),
    };
    let mut external = json!({
        "endpoints": endpoints,
        "caFile": authority,
        "certFile": certificate,
        "keyFile": key,
    });
    if !http_endpoints.is_empty() {
        external["httpEndpoints"] = json!(http_endpoints);
    }
    let endpoints = list("endpoints", endpoints) + &list("httpEndpoints", http_endpoints);
    let text = format!(
        "\nThe etcd cluster is ready. Copy these three files to the first control-plane node, and use this \
         configuration there:\n\n\
         apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd:\n  external:\n{endpoints}    \
         caFile: {authority}\n    certFile: {certificate}\n    keyFile: {key}\n"
    );
    (text, json!({ "result": "done", "external": external }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_settings_are_those_of_the_report() {
        let (text, report) = overrides(&["https://10.0.0.31:2379".into(), "https://[fd00::32]:2379".into()]);
        let value = "/events#https://10.0.0.31:2379;https://[fd00::32]:2379";
        let expected = json!({ "extraArgs": [{ "name": "etcd-servers-overrides", "value": value }] });
        let paragraphs: Vec<&str> = text.split("\n\n").collect();
        let parse = |index: usize| yaml::parse(paragraphs[index]).unwrap().root.to_json();
        assert_eq!(parse(1)["kubeadm"][0]["apiServer"], expected);
        assert_eq!(parse(3)["apiServer"], expected);
        assert_eq!(report["apiServer"], expected);
    }
}
