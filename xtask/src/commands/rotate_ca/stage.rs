//! A cluster, and an administrator who runs what each command says to run next.

use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use dev::cluster::kubeadm_config::{PATH, api_endpoint};
use dev::cluster::{Cluster, Endpoint, JoinTicket, KUBEWRIGHT, Role};
use dev::machine::{Machine, Output};
use lab::cluster::TestCluster as _;
use serde_json::Value;

use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::Temporary;
use crate::fixture::on_each;

/// Timeout for one command, and for nodes and Pods to be ready.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(900);
/// The worker that joins during the first rotation.
pub const LATECOMER: &str = "w2";
/// Lets the proxies notice that an API server stops. Without it, a request fails if its connection opens in that instant.
const SHUTDOWN_DELAY: &str = "apiServer: {extraArgs: [{name: shutdown-delay-duration, value: 3s}]}";
/// A rotation needs three rounds of `continue` at most, and two of `finish`.
const MOST_ROUNDS: usize = 8;

/// Runs `certs rotate-ca` with these words on a machine, and returns its report.
pub type Runner<'a> = &'a (dyn Fn(&Machine, &[&str]) -> Result<Value, Error> + Sync);

pub struct Stage<'a> {
    pub cluster: Temporary<Cluster<'a>>,
    pub is_hardened: bool,
    /// The aims that were missed. They depend on how busy the machine is, so the campaign goes on, and fails at its end.
    pub missed: Mutex<Vec<String>>,
}

impl Stage<'_> {
    /// Notes an aim that is missed.
    pub fn aim(&self, aim: &str, is_met: bool, seen: &str) {
        let mut missed = self.missed.lock().unwrap_or_else(PoisonError::into_inner);
        missed.extend((!is_met).then(|| format!("{aim}: {seen}")));
    }

    /// Makes nodes of all machines but the latecomer. Several control-plane nodes are reached through the proxy.
    pub fn make_nodes(&self, program: &Path) -> Result<(), Error> {
        let cluster = &self.cluster;
        let (first, mut config) = (cluster.first()?, cluster.init_config()?);
        if cluster.spec().control_planes > 1 {
            let own = format!(
                "controlPlaneEndpoint: \"{}\"",
                api_endpoint(first.identity(), cluster.spec().families)
            );
            let proxy = cluster.provide_endpoint(program, Endpoint::Local)?;
            config = config.replace(&own, &format!("controlPlaneEndpoint: \"{proxy}\"\n{SHUTDOWN_DELAY}"));
        } else {
            cluster.machines().iter().try_for_each(|machine| machine.copy_in(program, KUBEWRIGHT, 0o755))?;
        }
        first.write_file(PATH, config.as_bytes(), 0o600)?;
        self.make_node(first, "init")?;
        let ticket = cluster.join_ticket(true)?;
        for machine in cluster.machines().iter().filter(|it| ![first.name(), LATECOMER].contains(&it.name()))
        {
            self.join(machine, &ticket)?;
        }
        Ok(cluster.wait_for_pods(&["--namespace", "kube-system"], COMMAND_TIMEOUT)?)
    }

    pub fn join(&self, machine: &Machine, ticket: &JoinTicket) -> Result<(), Error> {
        let discovery = self.cluster.discovery_by(ticket)?;
        self.cluster.write_join_config(machine, discovery, ticket.certificate_key.as_deref())?;
        self.make_node(machine, "join")
    }

    fn make_node(&self, machine: &Machine, verb: &str) -> Result<(), Error> {
        let mut command = vec![KUBEWRIGHT, verb, "--config", PATH];
        command.extend(self.is_hardened.then_some("--hardened"));
        machine.command(&command).timeout(COMMAND_TIMEOUT).succeed()?;
        Ok(())
    }

    pub fn control_planes(&self) -> Vec<&Machine> {
        self.cluster.machines_of(Role::ControlPlane).collect()
    }

    /// Runs what the rotation asks for, on all named nodes at once, until it asks for `finish` or has ended. With flags for `finish`, until
    /// it has ended.
    pub fn follow(&self, run: Runner<'_>, key: Option<&str>, finish: Option<&[&str]>) -> Result<(), Error> {
        for _ in 0..MOST_ROUNDS {
            let status = self.status()?;
            let words = match (status["next"]["step"].as_str(), key, finish) {
                (None, ..) | (Some("finish"), _, None) => return Ok(()),
                (Some("finish"), _, Some(flags)) => [&["finish", "--yes"], flags].concat(),
                (Some("receive"), Some(key), _) => vec!["continue", "--certificate-key", key],
                (Some(_), ..) => vec!["continue"],
            };
            let is_named = |machine: &&Machine| {
                status["next"]["nodes"].as_array().is_some_and(|it| it.contains(&machine.name().into()))
            };
            let machines: Vec<&Machine> = self.cluster.machines().iter().filter(is_named).collect();
            on_each(machines.iter().copied(), |machine| run(machine, &words))
                .into_iter()
                .try_for_each(|report| report.map(drop))?;
        }
        expect("the rotation comes to an end", false, &self.status()?.to_string())
    }

    /// `certs rotate-ca status` on the first node.
    pub fn status(&self) -> Result<Value, Error> {
        let command = [KUBEWRIGHT, "certs", "rotate-ca", "status", "--output", "json"];
        let text = self.cluster.first()?.command(&command).timeout(COMMAND_TIMEOUT).succeed()?.text();
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }
}

/// Runs `certs rotate-ca`, whatever comes of it.
pub fn attempt(machine: &Machine, words: &[&str], environment: &[(&str, &str)]) -> Result<Output, Error> {
    let line = [&[KUBEWRIGHT, "certs", "rotate-ca"], words, &["--output=json"]].concat();
    let command = machine.command(&line).timeout(COMMAND_TIMEOUT).env("HOME", "/root");
    Ok(environment.iter().fold(command, |command, (name, value)| command.env(name, value)).run()?)
}

/// Runs `certs rotate-ca`, which has to succeed, and returns its report.
pub fn rotate(machine: &Machine, words: &[&str]) -> Result<Value, Error> {
    succeeded(machine, words, &attempt(machine, words, &[])?)
}

/// The report of a run that has to have succeeded, or to wait for other nodes.
pub fn succeeded(machine: &Machine, words: &[&str], output: &Output) -> Result<Value, Error> {
    expect(
        &format!("`{}` succeeds on {}", words.first().unwrap_or(&""), machine.name()),
        output.success() || report(output)["result"] == "unfinished",
        &output.both(),
    )?;
    Ok(report(output))
}

/// The report in the last event of a run.
pub fn report(output: &Output) -> Value {
    let last: Option<Value> = output.text().lines().last().and_then(|line| serde_json::from_str(line).ok());
    last.unwrap_or_default()["report"].take()
}

/// Runs a script, which has to succeed, and returns what it prints.
pub fn script(machine: &Machine, script: &str) -> Result<String, Error> {
    Ok(machine.command(&["bash", "-c", script]).timeout(COMMAND_TIMEOUT).succeed()?.text())
}
