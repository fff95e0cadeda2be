//! `etcd create` and `etcd upgrade`: etcd on separate hosts.

use std::path::PathBuf;

use host::Code;
use lifecycle::etcd::CreateError;
use lifecycle::etcd::create::{CreateRequest, Created, MemberHost, create};
use lifecycle::etcd::upgrade::{UpgradeRequest, upgrade};
use serde_json::json;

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
    let image = wait(upgrade(command.context, &request))?.map_err(|e| match &e {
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
    let created = wait(create(command.context, &CreateRequest { hosts, config, http_port }))?;
    let created = created.map_err(|e| Failure::of(&e))?;
    let Created { endpoints, http_endpoints, files: [authority, certificate, key] } = created;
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
    let endpoints = list("endpoints", &endpoints) + &list("httpEndpoints", &http_endpoints);
    let text = format!(
        "\nThe etcd cluster is ready. Copy these three files to the first control-plane node, and use this \
         configuration there:\n\n\
         apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd:\n  external:\n{endpoints}    \
         caFile: {authority}\n    certFile: {certificate}\n    keyFile: {key}\n"
    );
    command.report(&text, json!({ "result": "done", "external": external }));
    Ok(())
}
