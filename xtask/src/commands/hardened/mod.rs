//! `cargo xtask campaign hardened`: checks a cluster that was created with `--hardened` against the CIS benchmark.

mod checks;
mod foreign_names;

use std::process::ExitCode;
use std::time::Duration;

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::scenario::check_network;
use dev::cluster::{Cluster, ClusterSpec, Kubeadm, Role};
use dev::components::{self, ComponentSet};
use dev::machine::Machine;

use super::kill_campaign::round::State;
use super::test::expect;
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::host::describe;
use crate::fixture::{eventually, prepared_machines};
use crate::progress::Progress;
use checks::{CONTROL_PLANE, Check, Demand, NODE};

pub const FLAGS: &[Flag] = &[
    BUILD,
    Flag { name: "--default", value: None, help: "without --hardened, to see what that changes" },
    Flag { name: "--from", value: Some("VERSION"), help: "make a cluster of this release, and upgrade it" },
];

const STEP_TIMEOUT: Duration = Duration::from_secs(400);
const OWN_NAME: &str = "/usr/local/bin/kubewright";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let earlier = arguments
        .text("--from")
        .map(|version| components::ensure(&lab.dirs().cache, version, &mut &progress));
    let earlier = earlier.transpose()?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        control_planes: 2,
        further_images: earlier.iter().flat_map(|_| set.images.clone()).collect(),
        ..ClusterSpec::new("hardened".parse()?, Kubeadm::Program(program))
    };
    let hardened: &[&str] = if arguments.has("--default") { &[] } else { &["--hardened"] };
    let cluster = prepared_machines(&lab, earlier.as_ref().unwrap_or(&set), &spec)?;
    for machine in cluster.machines() {
        machine.command(&["ln", "--symbolic", "/usr/bin/kubeadm", OWN_NAME]).succeed()?;
    }
    let before = cluster.machines().iter().map(look).collect::<Result<Vec<_>, _>>()?;
    make_nodes(&cluster, hardened)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    if earlier.is_some() {
        upgrade(&cluster, &set)?;
        tell(&format!("upgraded to {}", set.version));
    }
    cluster.wait_for_pods(&["--namespace", "kube-system", "--selector", "tier"], STEP_TIMEOUT)?;
    let mut failed = Vec::new();
    let mut count = 0;
    for machine in cluster.machines() {
        let of_role: &[Check] =
            if Role::of(&machine.identity().name) == Role::ControlPlane { CONTROL_PLANE } else { &[] };
        for check in of_role.iter().chain(NODE) {
            count += 1;
            if let Some(fault) = judge(machine, &check.demand)? {
                failed.push(format!("{} on {}: {fault}", check.id, machine.name()));
            }
        }
    }
    failed.iter().for_each(|line| tell(line));
    tell(&format!("{count} checks, {} failed", failed.len()));
    if !hardened.is_empty() {
        wait_for_certificates(&cluster)?;
        tell("the API server knows every kubelet by its certificate");
        for worker in cluster.machines().iter().filter(|it| Role::of(&it.identity().name) == Role::Worker) {
            foreign_names::wait(&cluster, worker)?;
        }
        tell("no worker gets a certificate for the names of an API server");
    }
    check_network(&cluster, &mut tell)?;
    for machine in cluster.machines().iter().filter(|it| Role::of(&it.identity().name) == Role::ControlPlane)
    {
        renew(machine)?;
    }
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    tell("etcd serves with renewed certificates");
    for (machine, before) in cluster.machines().iter().zip(&before).rev() {
        let reset = ["kubewright", "reset", "--force", "--cleanup-tmp-dir"];
        machine.command(&reset).timeout(STEP_TIMEOUT).succeed()?;
        let differences = look(machine)?.differences(before);
        expect("a reset leaves nothing", differences.is_empty(), &differences.join("\n"))?;
    }
    tell("a reset has made every host what it was");
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn make_nodes(cluster: &Cluster<'_>, hardened: &[&str]) -> Result<(), Error> {
    let first = cluster.first()?;
    let run = |machine: &Machine, verb: &str| {
        let command = [&["kubewright", verb, "--config", PATH], hardened].concat();
        machine.command(&command).timeout(STEP_TIMEOUT).succeed()
    };
    first.write_file(PATH, cluster.init_config()?.as_bytes(), 0o600)?;
    run(first, "init")?;
    let ticket = cluster.join_ticket(true)?;
    for machine in cluster.machines().iter().filter(|machine| machine.name() != first.name()) {
        let key = ticket.certificate_key.as_deref();
        cluster.write_join_config(machine, cluster.discovery_by(&ticket)?, key)?;
        run(machine, "join")?;
    }
    Ok(())
}

/// Upgrades the cluster to another release, node by node.
fn upgrade(cluster: &Cluster<'_>, to: &ComponentSet) -> Result<(), Error> {
    /// These machines use cgroup v1, which kubeadm rejects.
    const IGNORED: &str = "--ignore-preflight-errors=SystemVerification";
    let first = cluster.first()?.name();
    for machine in cluster.machines() {
        let command: &[&str] = if machine.name() == first {
            &["kubewright", "upgrade", "apply", &to.version, "--yes", IGNORED]
        } else {
            &["kubewright", "upgrade", "node", IGNORED]
        };
        machine.command(command).timeout(STEP_TIMEOUT).succeed()?;
        machine.copy_in(&to.kubelet, "/usr/bin/kubelet", 0o755)?;
        machine.command(&["systemctl", "restart", "kubelet"]).succeed()?;
    }
    Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
}

fn look(machine: &Machine) -> Result<State, Error> {
    Ok(State { lines: describe(machine)? })
}

/// Renews all certificates of a node, and checks that etcd serves its new one.
fn renew(machine: &Machine) -> Result<(), Error> {
    const SERVED: &str =
        "openssl s_client -connect 127.0.0.1:2379 </dev/null 2>/dev/null | openssl x509 -noout -fingerprint";
    const STORED: &str = "openssl x509 -noout -fingerprint -in /etc/kubernetes/pki/etcd/server.crt";
    let fingerprint =
        |command: &str| Ok::<_, Error>(machine.command(&["sh", "-c", command]).succeed()?.text());
    let former = fingerprint(STORED)?;
    machine.command(&["kubewright", "certs", "renew", "all"]).timeout(STEP_TIMEOUT).succeed()?;
    let (stored, served) = (fingerprint(STORED)?, fingerprint(SERVED)?);
    expect("etcd serves with its new certificate", stored == served && stored != former, &served)
}

/// Checks a demand on a machine. Returns the violation, if there is one.
fn judge(machine: &Machine, demand: &Demand) -> Result<Option<String>, Error> {
    let said = |words: &[&str]| -> Result<String, Error> { Ok(machine.command(words).run()?.text()) };
    Ok(match demand {
        Demand::File { path, owner, mode } => {
            let found = said(&["stat", "--format=%U:%G %a", path])?;
            let Some((found_owner, found_mode)) = found.trim().split_once(' ') else { return Ok(None) };
            let open = u32::from_str_radix(found_mode, 8).unwrap_or(0o777) & !mode != 0;
            (open || (*owner != "*" && *owner != found_owner)).then(|| format!("{path} is {}", found.trim()))
        }
        Demand::Files { directory, end, mode } => {
            let open = format!("/{:o}", !mode & 0o777);
            let found = said(&["find", directory, "-name", &format!("*{end}"), "-perm", &open])?;
            (!found.is_empty()).then(|| format!("open to others: {}", found.trim()))
        }
        Demand::Argument { process, name, values } => {
            let value = value(&said(&["pgrep", "--list-full", "--exact", short(process)])?, name);
            let fits =
                value.as_deref().is_some_and(|value| values.iter().any(|it| *it == "*" || *it == value));
            (!fits).then(|| format!("{process} --{name} is {value:?}"))
        }
        Demand::Contains { process, name, word } => {
            let value = value(&said(&["pgrep", "--list-full", "--exact", short(process)])?, name);
            let fits = value.as_deref().is_some_and(|value| value.contains(word));
            (!fits).then(|| format!("{process} --{name} is {value:?}, without {word}"))
        }
        Demand::Lacks { process, name, word } => {
            let value = value(&said(&["pgrep", "--list-full", "--exact", short(process)])?, name);
            let fits = !value.as_deref().is_some_and(|value| value.contains(word));
            (!fits).then(|| format!("{process} --{name} is {value:?}"))
        }
        Demand::Without { process, name } => {
            let value = value(&said(&["pgrep", "--list-full", "--exact", short(process)])?, name);
            value.map(|value| format!("{process} --{name} is {value:?}"))
        }
        Demand::Kubelet(line) => {
            (!kubelet_has(machine, line)?).then(|| format!("the kubelet's configuration lacks {line}"))
        }
        Demand::KubeletLacks(line) => {
            kubelet_has(machine, line)?.then(|| format!("the kubelet's configuration has {line}"))
        }
    })
}

/// Truncates a process name to the 15 bytes that the kernel keeps.
fn short(process: &str) -> &str {
    process.get(..15).unwrap_or(process)
}

fn value(command_line: &str, name: &str) -> Option<String> {
    let prefix = format!("--{name}=");
    command_line.split_ascii_whitespace().find_map(|word| word.strip_prefix(&prefix)).map(str::to_owned)
}

fn kubelet_has(machine: &Machine, lines: &str) -> Result<bool, Error> {
    let config = machine.read_file("/var/lib/kubelet/config.yaml")?;
    let trimmed: String =
        String::from_utf8_lossy(&config).lines().map(|found| format!("\n{}", found.trim())).collect();
    Ok(format!("{trimmed}\n").contains(&format!("\n{lines}\n")))
}

/// Waits until logs from every node can be read. The API server fetches them only from kubelets whose certificates it trusts.
fn wait_for_certificates(cluster: &Cluster<'_>) -> Result<(), Error> {
    let logs =
        ["logs", "--namespace", "kube-system", "--selector", "k8s-app=kube-proxy", "--tail", "1", "--prefix"];
    eventually(STEP_TIMEOUT, || {
        let found = cluster.kubectl(&logs)?.text();
        expect("there are logs of every node", found.lines().count() >= cluster.machines().len(), &found)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_those_of_whole_names() {
        let line = "12 kube-apiserver --a=1 --profiling=false --b-profiling=true";
        assert_eq!(value(line, "profiling").as_deref(), Some("false"));
        assert_eq!(value(line, "x"), None);
    }
}
