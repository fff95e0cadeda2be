//! Turns the machines into a Kubernetes cluster, with the kubeadm that is installed on them.

use std::fmt;
use std::thread;
use std::time::{Duration, Instant};

use super::kubeadm_config::{Discovery, Init, Join, PATH, api_endpoint, render_init, render_join};
use super::spec::Role;
use super::{Cluster, ClusterError};
use crate::machine::{Machine, Output, Stage};
use crate::progress::Progress;

/// Timeout for a kubeadm command such as `init` or `join`, on a busy host.
const KUBEADM_TIMEOUT: Duration = Duration::from_secs(400);

/// The file that makes a machine a node.
const KUBELET_KUBECONFIG: &str = "/etc/kubernetes/kubelet.conf";

/// What a machine needs to join.
#[derive(Clone)]
pub struct JoinTicket {
    pub token: String,
    /// The hash of the CA's public key, `sha256:…`.
    pub ca_hash: String,
    /// The key of the uploaded certificates, if any were uploaded.
    pub certificate_key: Option<String>,
}

impl JoinTicket {
    /// Parses a join command as `init` and `token create --print-join-command` print it.
    pub fn parse(printed: &str) -> Option<JoinTicket> {
        let words: Vec<_> = printed.split_ascii_whitespace().collect();
        let after = |flag: &str| {
            let place = words.iter().position(|word| *word == flag)?;
            words.get(place + 1).map(|word| (*word).to_owned())
        };
        Some(JoinTicket {
            token: after("--token")?,
            ca_hash: after("--discovery-token-ca-cert-hash")?,
            certificate_key: None,
        })
    }
}

impl fmt::Debug for JoinTicket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JoinTicket").field("ca_hash", &self.ca_hash).finish_non_exhaustive()
    }
}

/// How further control-plane nodes join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlPlaneJoins {
    /// One after the other, as the documentation says, because etcd adds one member at a time.
    OneByOne,
    /// All at the same time, which the program under test has to handle.
    AtOnce,
}

impl Cluster<'_> {
    /// Turns all machines that are not nodes yet into nodes: the first with `init` and this configuration, the others with `join`.
    pub fn bootstrap_with(
        &self,
        config: &str,
        control_planes: ControlPlaneJoins,
        progress: &mut dyn Progress,
    ) -> Result<(), ClusterError> {
        let how = control_planes;
        let mut pending = Vec::new();
        for name in self.machines_without_node() {
            if !self.is_users_node(&self.machine(name)?)? {
                pending.push(name);
            }
        }
        let first = self.first()?;
        if pending.contains(&first.name()) {
            timed(progress, first, "init", || self.init_with(config))?;
            self.claim.reached(first, Stage::Member)?;
        }
        let joining = |role| {
            self.machines_of(role)
                .filter(|machine| machine.name() != first.name() && pending.contains(&machine.name()))
                .collect::<Vec<_>>()
        };
        let (control_planes, workers) = (joining(Role::ControlPlane), joining(Role::Worker));
        if control_planes.is_empty() && workers.is_empty() {
            return Ok(());
        }
        let ticket = self.join_ticket(!control_planes.is_empty())?;
        match how {
            ControlPlaneJoins::AtOnce => self.join_at_once(&control_planes, &ticket, progress)?,
            ControlPlaneJoins::OneByOne => {
                for machine in control_planes {
                    timed(progress, machine, "join as control plane", || self.join(machine, &ticket))?;
                    self.claim.reached(machine, Stage::Member)?;
                }
            }
        }
        self.join_at_once(&workers, &ticket, progress)
    }

    /// Whether a user has made a machine a node. If the machine has the configuration of an earlier run, that run may have been
    /// interrupted, and is resumed.
    fn is_users_node(&self, machine: &Machine) -> Result<bool, ClusterError> {
        let has = |path| machine.command(&["test", "-e", path]).run().map(|output| output.success());
        if machine.is_unused() || !has(KUBELET_KUBECONFIG)? {
            return Ok(false);
        }
        let is_worker = Role::of(&machine.identity().name) == Role::Worker;
        Ok(!has(PATH)? || (is_worker && self.kubectl(&["get", "node", machine.name()]).is_ok()))
    }

    /// Joins several machines in parallel.
    fn join_at_once(
        &self,
        machines: &[&Machine],
        ticket: &JoinTicket,
        progress: &mut dyn Progress,
    ) -> Result<(), ClusterError> {
        let join = |machine: &Machine| {
            let begin = Instant::now();
            self.join(machine, ticket).map(|_| begin.elapsed())
        };
        let joined = thread::scope(|scope| {
            let threads: Vec<_> = machines.iter().map(|machine| scope.spawn(|| join(machine))).collect();
            threads.into_iter().map(|thread| thread.join()).collect::<Vec<_>>()
        });
        for (machine, result) in machines.iter().zip(joined) {
            let took = result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            self.claim.reached(machine, Stage::Member)?;
            progress.tell(&format!("{}: join done after {:.1} s", machine.name(), took.as_secs_f64()));
        }
        Ok(())
    }

    /// The default configuration for `init` on the first machine.
    pub fn init_config(&self) -> Result<String, ClusterError> {
        Ok(render_init(&Init {
            machine: self.first()?.identity(),
            version: &self.version,
            families: self.spec.families,
            oddities: &self.oddities,
        }))
    }

    /// Runs `init` on the first machine with this configuration.
    pub fn init_with(&self, config: &str) -> Result<Output, ClusterError> {
        let machine = self.first()?;
        machine.write_file(PATH, config.as_bytes(), 0o600)?;
        self.kubeadm(machine, &["init", "--config", PATH])
    }

    /// Creates the credentials for joining on the first machine.
    pub fn join_ticket(&self, for_control_plane: bool) -> Result<JoinTicket, ClusterError> {
        let first = self.first()?;
        let printed = self.kubeadm(first, &["token", "create", "--print-join-command"])?.text();
        let unexpected = |command: &str, found: &str| ClusterError::Unexpected {
            command: format!("kubeadm {command}"),
            found: found.to_owned(),
        };
        let ticket =
            JoinTicket::parse(&printed).ok_or_else(|| unexpected("token create", "no join command"))?;
        let certificate_key = if for_control_plane {
            let upload = ["init", "phase", "upload-certs", "--upload-certs", "--config", PATH];
            let printed = self.kubeadm(first, &upload)?.text();
            let key = printed.lines().last().map(str::to_owned);
            Some(key.ok_or_else(|| unexpected("init phase upload-certs", "nothing"))?)
        } else {
            None
        };
        Ok(JoinTicket { certificate_key, ..ticket })
    }

    /// Joins a machine, as a control-plane node if its name says so.
    pub fn join(&self, machine: &Machine, ticket: &JoinTicket) -> Result<Output, ClusterError> {
        let discovery = self.discovery_by(ticket)?;
        let key = ticket.certificate_key.as_deref();
        self.write_join_config(machine, discovery, key)?;
        self.kubeadm(machine, &["join", "--config", PATH])
    }

    /// Discovery with the token and the pin of a ticket.
    pub fn discovery_by<'a>(&self, ticket: &'a JoinTicket) -> Result<Discovery<'a>, ClusterError> {
        let endpoint = api_endpoint(self.first()?.identity(), self.spec.families);
        Ok(Discovery::Token { endpoint, token: &ticket.token, pin: Some(&ticket.ca_hash) })
    }

    /// Writes a machine's join configuration to [`PATH`].
    pub fn write_join_config(
        &self,
        machine: &Machine,
        discovery: Discovery<'_>,
        certificate_key: Option<&str>,
    ) -> Result<(), ClusterError> {
        let role = Role::of(&machine.identity().name);
        let config = render_join(&Join {
            machine: machine.identity(),
            discovery,
            certificate_key: certificate_key.filter(|_| role == Role::ControlPlane),
            families: self.spec.families,
            oddities: &self.oddities,
        });
        Ok(machine.write_file(PATH, config.as_bytes(), 0o600)?)
    }

    /// Runs the installed kubeadm.
    pub fn kubeadm(&self, machine: &Machine, arguments: &[&str]) -> Result<Output, ClusterError> {
        let command = [&["kubeadm"], arguments].concat();
        Ok(machine.command(&command).timeout(KUBEADM_TIMEOUT).succeed()?)
    }

    pub(super) fn machines_without_node(&self) -> Vec<&str> {
        let recorded = self.claim.machines();
        let is_node = |machine: &Machine| {
            let mut nodes = recorded.iter().filter(|(_, stage)| *stage == Stage::Member);
            nodes.any(|(other, _)| other.identity() == machine.identity())
        };
        self.machines().iter().filter(|machine| !is_node(machine)).map(Machine::name).collect()
    }
}

fn timed<T>(
    progress: &mut dyn Progress,
    machine: &Machine,
    what: &str,
    work: impl FnOnce() -> Result<T, ClusterError>,
) -> Result<T, ClusterError> {
    progress.tell(&format!("{}: {what} …", machine.name()));
    let begin = Instant::now();
    let done = work()?;
    progress.tell(&format!("{}: {what} done after {:.1} s", machine.name(), begin.elapsed().as_secs_f64()));
    Ok(done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_and_hash_are_found_in_a_join_command() {
        let check = |printed: &str, expected: Option<(&str, &str)>| {
            let expected = expected.map(|(token, hash)| (token.to_owned(), hash.to_owned()));
            assert_eq!(JoinTicket::parse(printed).map(|ticket| (ticket.token, ticket.ca_hash)), expected);
        };
        check(
            "kubeadm join 10.0.0.1:6443 --token a.b --discovery-token-ca-cert-hash sha256:00 \n",
            Some(("a.b", "sha256:00")),
        );
        check("kubeadm join 10.0.0.1:6443 --token a.b", None);
        check("kubeadm join 10.0.0.1:6443 --discovery-token-ca-cert-hash sha256:00 --token", None);
        check("", None);
    }

    #[test]
    fn a_ticket_doesn_t_show_its_secrets() {
        let ticket = JoinTicket {
            token: "tokenid.secret".to_owned(),
            ca_hash: "sha256:00".to_owned(),
            certificate_key: Some("key".to_owned()),
        };
        let shown = format!("{ticket:?}");
        assert!(
            shown.contains("sha256:00") && !shown.contains("secret") && !shown.contains("key"),
            "{shown}"
        );
    }
}
