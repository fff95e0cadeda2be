//! `certs renew due`, and the timers that run it.

use host::{Code, Diagnostic};
use kubeadm::certs::CertsRequest;
use lifecycle::renewal::{self, Upkept};
use serde_json::{Value, json};

use super::request;
use crate::cli::names;
use crate::commands::{Command, Failure, Output, wait};
use crate::render;

/// Renews the certificates that are close to expiry.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    if command.invocation.flags.bool(names::CHECK) {
        wait(renewal::check(command.context, &of_cluster(command)?))?.map_err(|e| Failure::of(&e))?;
        command.report(
            "Certificates can be renewed from here.\n",
            json!({ "result": "done", "changed": false }),
        );
        return Ok(());
    }
    let upkept = wait(renewal::renew_due(command.context, &of_cluster(command)?))?;
    let upkept = upkept.map_err(|e| Failure::of(&e))?;
    if !upkept.waiting.is_empty() {
        command
            .remaining
            .add(format!("these still use their former certificates: {}", upkept.waiting.join(", ")));
    }
    let mut failure = match (upkept.failures.first(), upkept.etcd_failures.first()) {
        (Some((name, error)), _) => {
            let mut failure = Failure::of(error);
            failure.diagnostic.message = format!("{name}: {}", failure.diagnostic.message);
            failure
        }
        (None, Some(error)) => Failure::of(error),
        (None, None) => {
            command.report(&text(&upkept), document(&upkept));
            return Ok(());
        }
    };
    if command.output == Output::Text {
        render::print(&text(&upkept));
    }
    failure.came_to = document(&upkept);
    failure.came_to.as_object_mut().map(|fields| fields.remove("result"));
    Err(failure)
}

/// Installs the systemd timers that renew certificates.
pub fn schedule(command: &Command<'_>) -> Result<(), Failure> {
    let every = command.invocation.flags.duration(names::EVERY).or_zero();
    if every.as_secs() == 0 {
        return Err(Failure::invalid(Code("certs.usage"), "--every must be at least one second", None));
    }
    let begun = wait(renewal::schedule(command.context, &of_cluster(command)?, every))?;
    let begun = begun.map_err(|e| Failure::of(&e))?;
    let text = if begun {
        "The certificates of this node will be renewed before they expire. Run the same command on every control-plane node.\n\
         To see the timers: systemctl list-timers 'kubewright-*'\n"
    } else {
        "The timers are running already. Nothing was changed.\n"
    };
    command.report(text, json!({ "result": "done", "changed": begun }));
    Ok(())
}

/// Removes the systemd timer that renews certificates.
pub fn unschedule(command: &Command<'_>) -> Result<(), Failure> {
    let was_there = renewal::unschedule(command.context).map_err(|e| Failure::of(&e))?;
    let text = if was_there {
        "The certificates of this node are no longer renewed automatically.\n"
    } else {
        "There was no timer that renews certificates.\n"
    };
    command.report(text, json!({ "result": "done", "changed": was_there }));
    Ok(())
}

/// The request for a running cluster, whose configuration names the certificate directory unless `--cert-dir` is given.
fn of_cluster(command: &Command<'_>) -> Result<CertsRequest, Failure> {
    let mut request = request(command)?;
    if !command.invocation.flags.changed(names::CERT_DIR) {
        request.certificates.clear();
    }
    Ok(request)
}

fn text(upkept: &Upkept) -> String {
    let copies = copies(upkept);
    let copies: Vec<&str> = copies.iter().map(String::as_str).collect();
    let etcd_hosts: Vec<&str> = upkept.etcd_hosts.iter().map(String::as_str).collect();
    let lines = [
        ("Renewed", &upkept.renewed),
        ("Renewed on etcd hosts", &etcd_hosts),
        ("Replaced copies of renewed kubeconfig files", &copies),
        ("Restarted, to use renewed kubeconfig files", &upkept.restarted),
        (
            "To be restarted by the next run, because no API server responds or others work on the cluster",
            &upkept.waiting,
        ),
    ];
    let lines = lines.iter().filter(|(_, names)| !names.is_empty());
    let mut text: String = lines.map(|(what, names)| format!("{what}: {}\n", names.join(", "))).collect();
    text.extend(etcd_failures(upkept).iter().map(|error| format!("Not renewed on an etcd host: {error}\n")));
    if text.is_empty() && upkept.failures.is_empty() && upkept.etcd_failures.is_empty() {
        return "There is nothing to renew on this node.\n".into();
    }
    text
}

fn etcd_failures(upkept: &Upkept) -> Vec<String> {
    upkept.etcd_failures.iter().map(|error| Diagnostic::of(error).one_line()).collect()
}

fn copies(upkept: &Upkept) -> Vec<String> {
    upkept.copies.iter().map(|path| path.display().to_string()).collect()
}

fn document(upkept: &Upkept) -> Value {
    let Upkept { renewed, restarted, waiting, failures, etcd_hosts, .. } = upkept;
    let failed: Vec<&str> = failures.iter().map(|(name, _)| *name).collect();
    json!({
        "result": "done",
        "changed": !(renewed.is_empty() && restarted.is_empty() && etcd_hosts.is_empty()),
        "renewed": renewed,
        "etcdHosts": etcd_hosts,
        "etcdHostErrors": etcd_failures(upkept),
        "copies": copies(upkept),
        "restarted": restarted,
        "waiting": waiting,
        "failed": failed,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_read_what_was_done_and_what_is_left() {
        let check = |upkept: &Upkept, expected: &str| assert_eq!(text(upkept), expected);
        check(&Upkept::default(), "There is nothing to renew on this node.\n");
        let upkept = Upkept {
            renewed: vec!["apiserver", "scheduler.conf"],
            waiting: vec!["kube-scheduler"],
            ..Upkept::default()
        };
        check(
            &upkept,
            "Renewed: apiserver, scheduler.conf\n\
             To be restarted by the next run, because no API server responds or others work on the cluster: kube-scheduler\n",
        );
        assert_eq!(document(&upkept)["changed"], true);
        let upkept = Upkept { etcd_hosts: vec!["ev1".into(), "ev2".into()], ..Upkept::default() };
        check(&upkept, "Renewed on etcd hosts: ev1, ev2\n");
        assert_eq!(document(&upkept)["changed"], true);
    }
}
