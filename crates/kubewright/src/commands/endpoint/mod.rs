//! `endpoint`: the control-plane endpoint, through which all API servers of a cluster are reached.

mod check;

use std::num::NonZeroU8;

use cluster::api::schema::GoDuration;
use host::Code;
use kubeadm::observed::api_servers::advice_without_server;
use lifecycle::closing_check::{ClosingCheck, Completion};
use lifecycle::endpoint::proxy::{self, ProxyRequest, ProxyStatus, State, VirtualAddress};
use lifecycle::endpoint::{Settled, forget, set};
use serde_json::{Value, json};

use super::format::format;
use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Endpoint;
use crate::render::document::Document;
use crate::render::{self, table};

/// Dispatches the subcommands of `endpoint`.
pub fn run(command: &Command<'_>, task: Endpoint) -> Result<(), Failure> {
    let (text, mut report) = match task {
        Endpoint::Check => return check::run(command),
        Endpoint::Set => run_set(command)?,
        Endpoint::Forget => run_forget(command)?,
        Endpoint::ProxyStart => start_proxy(command)?,
        Endpoint::ProxyStop => {
            let was_there = wait(proxy::stop(command.context))?.map_err(|e| Failure::of(&e))?;
            let text = if was_there { "The proxy was removed.\n" } else { "There is no proxy.\n" };
            (text.to_owned(), json!({ "changed": was_there }))
        }
        Endpoint::ProxyStatus => return show_proxy(command),
        Endpoint::ProxyRun => {
            wait(proxy::run(command.context, render::print_error))?.map_err(|e| Failure::of(&e))?;
            return Ok(());
        }
        Endpoint::ProxyRefresh if command.invocation.flags.bool(names::IF_DUE) => {
            wait(proxy::refresh_if_due(command.context))?.map_err(|e| Failure::of(&e))?;
            return Ok(());
        }
        Endpoint::ProxyRefresh => {
            wait(proxy::refresh(command.context))?.map_err(|e| Failure::of(&e))?;
            return Ok(());
        }
    };
    report["result"] = "done".into();
    command.report(&text, report);
    Ok(())
}

fn run_set(command: &Command<'_>) -> Result<(String, Value), Failure> {
    let address = command.invocation.positionals.first();
    let check = wait(ClosingCheck::prepare(command.context, Completion::IfOnlyNode))?;
    let settled = wait(set(command.context, address.map(String::as_str)))?.map_err(|e| Failure::of(&e))?;
    let is_switched = !matches!(settled, Settled::Awaited { .. });
    let report = match &settled {
        Settled::Used { url, others } => json!({ "endpoint": url, "used": true, "otherNodes": others }),
        Settled::Awaited { url, others, .. } => {
            command.remaining.add(format!(
                "the cluster does not use {url} yet; run the same command on: {}",
                others.join(", ")
            ));
            json!({ "endpoint": url, "used": false, "otherNodes": others })
        }
        Settled::Followed { url } => json!({ "endpoint": url, "used": true }),
    };
    let text = match settled {
        Settled::Used { url, others } if others.is_empty() => {
            format!("The control-plane endpoint is now {url}.\n")
        }
        Settled::Used { url, others } => format!(
            "The control-plane endpoint is now {url}.\n\nTo switch the other nodes, run this command on each of \
             them:\n\n  kubewright endpoint set\n\n\
             They are: {}\n",
            others.join(" ")
        ),
        Settled::Awaited { url, others, silent, without_server } => {
            let gone = |name: &String| {
                format!("{name} does not respond. If it is gone for good: kubewright node remove {name}\n")
            };
            let unknown = |name: &String| {
                format!("No API server is known on {name}, so {}\n", advice_without_server(name))
            };
            format!(
                "The certificate of this node's API server is now valid for {url}. The API servers of other nodes are \
                 not ready yet, so the cluster still uses its old endpoint.\n\n\
                 Run the same command on these nodes: {}\n{}",
                others.join(" "),
                silent.iter().map(gone).chain(without_server.iter().map(unknown)).collect::<String>()
            )
        }
        Settled::Followed { url } => format!("This node now uses the control-plane endpoint {url}.\n"),
    };
    Ok((if is_switched { command.close(check, text)? } else { text }, report))
}

fn run_forget(command: &Command<'_>) -> Result<(String, Value), Failure> {
    let Some(name) = command.invocation.positionals.first() else {
        let help = "add the address: kubewright endpoint forget old.example.org";
        return Err(Failure::invalid(Code("endpoint.address"), "no address was given", Some(help.into())));
    };
    let forgotten = wait(forget(command.context, name, command.invocation.flags.bool(names::FORCE)))?
        .map_err(|e| Failure::of(&e))?;
    let others = match forgotten.others.as_slice() {
        [] => String::new(),
        others => format!(" Run the same command on other control-plane nodes: {}", others.join(" ")),
    };
    let text = format!("{name} was removed from the certificates of this node.{others}\n");
    Ok((text, json!({ "otherNodes": forgotten.others })))
}

fn start_proxy(command: &Command<'_>) -> Result<(String, Value), Failure> {
    let flags = &command.invocation.flags;
    let invalid = |message: &str| Failure::invalid(Code("endpoint.address"), message, None);
    let port = u16::try_from(flags.int32(names::PORT)).ok().filter(|port| *port > 0);
    let port = port.ok_or_else(|| invalid("--port must be a number from 1 to 65535"))?;
    let router_id = u8::try_from(flags.int32(names::ROUTER_ID)).ok().and_then(NonZeroU8::new);
    if flags.changed(names::ROUTER_ID)
        && (router_id.is_none() || flags.string(names::VIRTUAL_ADDRESS).is_empty())
    {
        return Err(invalid("--router-id must be a number from 1 to 255, and needs --virtual-address"));
    }
    let virtual_address = match flags.string(names::VIRTUAL_ADDRESS) {
        "" => None,
        address => {
            let parsed = VirtualAddress::parse(address, flags.string(names::INTERFACE));
            Some(VirtualAddress { router_id, ..parsed.map_err(|e| invalid(&e.to_string()))? })
        }
    };
    let every = check_seconds(flags.duration(names::CHECK_EVERY));
    let every = every.ok_or_else(|| {
        invalid("--check-every must be from 1s to 60s, or 0s to follow the number of nodes")
    })?;
    let zone = flags.string(names::ZONE);
    let request = ProxyRequest {
        servers: command.invocation.positionals.clone(),
        port: flags.changed(names::PORT).then_some(port),
        virtual_address,
        check_every: flags.changed(names::CHECK_EVERY).then_some(every),
        zone: (!zone.is_empty()).then(|| zone.to_owned()),
    };
    let address = wait(proxy::start(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let text = format!(
        "The proxy is running; the API servers can be reached at {address}.\n\n  kubewright init \
         --control-plane-endpoint {address}   # a new cluster\n  \
         kubewright endpoint set {address}                  # an existing cluster, once all nodes run the proxy\n"
    );
    Ok((text, json!({ "endpoint": address })))
}

/// The whole seconds of `--check-every`; `None` if they are out of range.
fn check_seconds(every: GoDuration) -> Option<u16> {
    let seconds = u16::try_from(every.or_zero().as_secs()).ok()?;
    (every.as_nanos() == 0 || (1..=60).contains(&seconds)).then_some(seconds)
}

fn show_proxy(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let found = wait(proxy::status(command.context))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(found.as_ref())]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| found.as_ref().map_or("There is no proxy.\n".into(), text)));
    if found.is_some_and(|found| !found.is_running) {
        command
            .remaining
            .add("the proxy is installed, but is not running; to find the cause: kubewright doctor");
    }
    Ok(())
}

fn text(found: &ProxyStatus) -> String {
    let state = if found.is_running { "is running" } else { "is not running" };
    let place = if found.is_shared { "port" } else { "127.0.0.1, port" };
    let mut text = format!("The proxy {state}: {place} {}\n", found.port);
    if let Some((address, is_here)) = found.virtual_address {
        let place = if is_here { "on this node" } else { "not on this node" };
        text += &format!("Virtual address: {address}, {place}\n");
    }
    if let Some(zone) = &found.zone {
        text += &format!("Zone: {}\n", table::cell(zone));
    }
    let (seconds, is_adaptive) = found.check_every;
    let rule = if is_adaptive { ", following the number of nodes" } else { "" };
    text += &format!("Checks: every {seconds}s{rule}\n");
    let mut rows = String::from("API SERVER\tZONE\tSTATE\n");
    for server in &found.servers {
        let zone = server.zone.as_deref().unwrap_or("-");
        rows += &format!("{}\t{}\t{}\n", server.address, table::cell(zone), server.state);
    }
    format!("{text}\n{}", table::align(&rows))
}

fn document(found: Option<&ProxyStatus>) -> Document {
    let Some(found) = found else {
        return Document::own_kind("ProxyStatus", [("installed", Document::Bool(false))]);
    };
    let server = |server: &proxy::ServerStatus| {
        Document::Object(vec![
            ("address", Document::text(server.address.as_str())),
            ("zone", server.zone.as_deref().map_or(Document::Null, Document::text)),
            ("ready", Document::Bool(server.state == State::Ready)),
            ("state", Document::text(server.state.to_string())),
        ])
    };
    let address = found.virtual_address.map_or(Document::Null, |(address, is_here)| {
        let fields = [("address", Document::text(address.to_string())), ("here", Document::Bool(is_here))];
        Document::Object(fields.into())
    });
    let (seconds, is_adaptive) = found.check_every;
    let checks =
        [("everySeconds", Document::Number(seconds.into())), ("adaptive", Document::Bool(is_adaptive))];
    let fields = [
        ("installed", Document::Bool(true)),
        ("running", Document::Bool(found.is_running)),
        ("port", Document::Number(found.port.into())),
        ("shared", Document::Bool(found.is_shared)),
        ("virtualAddress", address),
        ("zone", found.zone.as_deref().map_or(Document::Null, Document::text)),
        ("checks", Document::Object(checks.into())),
        ("servers", Document::List(found.servers.iter().map(server).collect())),
    ];
    Document::own_kind("ProxyStatus", fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_has_the_zones_and_the_interval() {
        let server = proxy::ServerStatus {
            address: "10.0.0.12:6443".into(),
            zone: Some("b".into()),
            state: State::Ready,
        };
        let found = ProxyStatus {
            port: 7443,
            is_shared: false,
            is_running: true,
            virtual_address: None,
            zone: Some("a".into()),
            check_every: (10, true),
            servers: vec![server],
        };
        let shown = text(&found);
        assert!(shown.contains("\nZone: a\nChecks: every 10s, following the number of nodes\n\n"), "{shown}");
        let printed: Value = serde_json::from_str(&document(Some(&found)).to_json(2)).unwrap();
        assert_eq!(printed["zone"], "a");
        assert_eq!(printed["checks"], json!({ "everySeconds": 10, "adaptive": true }));
        assert_eq!(printed["servers"][0]["zone"], "b");
    }

    #[test]
    fn only_zero_itself_lets_the_interval_follow_the_cluster() {
        for (text, expected) in [
            ("0s", Some(0)),
            ("1s", Some(1)),
            ("1m", Some(60)),
            ("61s", None),
            ("500ms", None),
            ("-5s", None),
        ] {
            assert_eq!(check_seconds(text.parse().unwrap()), expected, "{text}");
        }
    }
}
