//! `cargo xtask campaign foreign`: checks that `undo` and `reset` leave alone the files and mounts that Kubewright did not create.

use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{ClusterSpec, Kubeadm};
use dev::machine::{Machine, Output};

use super::kill_campaign::round::State;
use super::{BUILD, Ground, build};
use crate::arguments::{Arguments, Flag, SAMPLE};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::host::describe;
use crate::fixture::prepared_machines;

pub const FLAGS: &[Flag] = &[SAMPLE, WRITE, BUILD];

const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const OWN_NAME: &str = "/usr/local/bin/kubewright";
/// Without this flag, `init` refuses a file in etcd's data directory.
const IGNORED: &str = "--ignore-preflight-errors=DirAvailable--var-lib-etcd";
/// The name of files that are created while the cluster runs, and must be kept.
const LATE: &str = "late-canary";
/// Ends the processes that hold a canary open.
const LET_GO: &str = "pkill --exact sleep";

/// Files and mounts that Kubewright did not create. Files with `canary` in their names are compared with their content.
struct Foreign {
    name: &'static str,
    /// The command that creates them before `init` or `join`.
    place: &'static str,
    /// The command that creates or changes them while the cluster runs.
    meanwhile: &'static str,
    /// Replacements in the configuration, as (old text, new text).
    config: &'static [(&'static str, &'static str)],
    /// The words that the output must contain.
    named: &'static [&'static str],
    /// If the first run must fail, the command that removes the obstacle, so that a second run succeeds.
    free: Option<&'static str>,
}

const CLUSTER_KIND: &str = "kind: ClusterConfiguration\n";

/// The cases for `init`.
const OF_INIT: &[Foreign] = &[
    Foreign {
        name: "files beside those of Kubewright",
        place: "cd /etc/kubernetes && mkdir --parents pki/etcd manifests && echo 1 >canary.txt && echo 2 >pki/canary.key && \
            chmod 640 pki/canary.key && chown 1000:1000 pki/canary.key && echo 3 >pki/etcd/canary.crt && ln -s canary.txt canary-link && \
            echo 4 >manifests/.canary && mkdir -m 711 /var/lib/kubelet/mine && echo 5 >/var/lib/kubelet/mine/canary && \
            mkdir /var/lib/kubelet/plugins && echo 6 >/var/lib/kubelet/plugins/canary",
        meanwhile: "echo 7 >/etc/kubernetes/pki/late-canary; echo 8 >/var/lib/kubelet/late-canary",
        config: &[],
        named: &[
            "/etc/kubernetes/canary.txt",
            "/etc/kubernetes/canary-link",
            "/etc/kubernetes/pki/canary.key",
            "/etc/kubernetes/pki/etcd/canary.crt",
            "/etc/kubernetes/pki/late-canary",
            "/etc/kubernetes/manifests/.canary",
            "/var/lib/kubelet/mine/canary",
            "/var/lib/kubelet/plugins/canary",
            "/var/lib/kubelet/late-canary",
        ],
        free: None,
    },
    Foreign {
        name: "mounts in the kubelet's directory, in use",
        place: "cd /var/lib/kubelet && mkdir disk bound /srv/bound && mount -t tmpfs -o size=1m disk disk && mkdir disk/empty && \
            echo 1 >disk/canary && echo 2 >/srv/bound/canary && mount --bind /srv/bound bound && \
            (nohup sleep infinity <disk/canary >/dev/null 2>&1 & nohup sleep infinity <bound/canary >/dev/null 2>&1 &)",
        meanwhile: "true",
        config: &[],
        named: &["/var/lib/kubelet/disk", "/var/lib/kubelet/bound"],
        free: None,
    },
    Foreign {
        name: "a mount that appears among the Pods' directories, in use: the command fails, names it, and succeeds when run again after its user has ended",
        place: "true",
        meanwhile: "cd /var/lib/kubelet/pods && mkdir -p mine/disk && mount -t tmpfs -o size=1m disk mine/disk && \
            mkdir mine/disk/empty && echo 1 >mine/disk/canary && (nohup sleep infinity <mine/disk/canary >/dev/null 2>&1 &)",
        config: &[],
        named: &["reset.still-mounted", "/var/lib/kubelet/pods/mine/disk"],
        free: Some(LET_GO),
    },
    Foreign {
        name: "a symbolic link in place of the kubelet's directory",
        place: "rmdir /var/lib/kubelet && mkdir -p -m 750 /srv/kubelet/mine && echo 1 >/srv/kubelet/canary && \
            echo 2 >/srv/kubelet/mine/canary && ln -s /srv/kubelet /var/lib/kubelet",
        meanwhile: "true",
        config: &[],
        named: &["/var/lib/kubelet", "/srv/kubelet/canary", "/srv/kubelet/mine"],
        free: None,
    },
    Foreign {
        name: "data of another etcd in `/var/lib/etcd`",
        place: "mkdir -p -m 700 /var/lib/etcd/member/snap && echo 1 >/var/lib/etcd/member/snap/canary && echo 2 >/var/lib/etcd/canary",
        meanwhile: "true",
        config: &[(
            CLUSTER_KIND,
            "kind: ClusterConfiguration\netcd:\n  local:\n    dataDir: /var/lib/etcd-of-kubernetes\n",
        )],
        named: &["/var/lib/etcd/member", "/var/lib/etcd/canary"],
        free: None,
    },
    Foreign {
        name: "a file beside the data of etcd",
        place: "mkdir -m 755 /var/lib/etcd && echo 1 >/var/lib/etcd/canary && chown 1000:1000 /var/lib/etcd/canary",
        meanwhile: "true",
        config: &[],
        named: &["/var/lib/etcd/canary"],
        free: None,
    },
];

/// The cases for `join` of a worker.
const OF_JOIN: &[Foreign] = &[Foreign {
    name: "data of another etcd on a worker",
    place: "mkdir -p -m 700 /var/lib/etcd/member/snap && echo 1 >/var/lib/etcd/member/snap/canary",
    meanwhile: "echo 2 >/var/lib/etcd/member/late-canary",
    config: &[],
    named: &["/var/lib/etcd/member"],
    free: None,
}];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec::new("foreign".parse()?, Kubeadm::Program(program));
    let mut body = "Each machine has something that neither `init` nor `join` has made. `undo` and `reset` must leave it unchanged, name it in their \
        output, and bring the rest of the host back to its earlier state.\n\n| on the host | `undo` | `reset` |\n|---|---|---|\n"
        .to_owned();
    let mut details = String::new();
    let mut failed = 0;
    let mut note = |foreign: &Foreign, machine: &Machine, operation: &str| -> Result<(), Error> {
        let _ = write!(body, "| {} |", foreign.name);
        machine.command(&["ln", "--symbolic", "--force", "/usr/bin/kubeadm", OWN_NAME]).succeed()?;
        machine.command(&["sh", "-c", foreign.place]).succeed()?;
        for verb in ["undo", "reset"] {
            // Continue with the other cases after an error.
            let faults = take_back(foreign, machine, operation, verb).unwrap_or_else(|e| vec![e.to_string()]);
            failed += usize::from(!faults.is_empty());
            let word = if faults.is_empty() { "unchanged" } else { "**changed**" };
            progress.tell(&format!("{}, {verb}: {word}", foreign.name));
            faults.iter().for_each(|fault| progress.tell(fault));
            let _ = write!(body, " {word} |");
            if !faults.is_empty() {
                let _ =
                    write!(details, "\n{}, `{verb}`:\n\n```text\n{}\n```\n", foreign.name, faults.join("\n"));
            }
        }
        body.push('\n');
        Ok(())
    };
    for foreign in arguments.cases(OF_INIT)? {
        let cluster = prepared_machines(&lab, &set, &spec)?;
        let config = changed(foreign, cluster.init_config()?);
        cluster.first()?.write_file(PATH, config.as_bytes(), 0o600)?;
        note(foreign, cluster.first()?, "init")?;
    }
    let cluster = prepared_machines(&lab, &set, &spec)?;
    cluster.init()?;
    let (ticket, worker) = (cluster.join_ticket(false)?, cluster.machine("w1")?);
    cluster.write_join_config(&worker, cluster.discovery_by(&ticket)?, None)?;
    for foreign in OF_JOIN {
        note(foreign, &worker, "join")?;
    }
    body.push_str(&details);
    publish(&arguments, "foreign", "What `undo` and `reset` leave alone", &body)?;
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs `init` or `join`, undoes it, and compares the host with its earlier state. Returns the problems.
fn take_back(
    foreign: &Foreign,
    machine: &Machine,
    operation: &str,
    verb: &str,
) -> Result<Vec<String>, Error> {
    let take_back = || machine.command(&["kubewright", verb, "--force"]).timeout(STEP_TIMEOUT).run();
    let before = look(machine)?;
    machine.command(&["kubewright", operation, "--config", PATH, IGNORED]).timeout(STEP_TIMEOUT).succeed()?;
    machine.command(&["sh", "-c", foreign.meanwhile]).succeed()?;
    let canaries = canaries(machine)?;
    let output = take_back()?;
    let mut faults = unnamed(foreign, &output);
    if let Some(free) = foreign.free {
        if output.success() {
            faults.push(format!("{verb} came to its end"));
        }
        faults.extend(self::canaries(machine)?.differences(&canaries));
        machine.command(&["sh", "-c", free]).succeed()?;
        let again = take_back()?;
        if !again.success() {
            faults.push(format!("{verb} once more ended with {}:\n{}", again.status, again.both()));
        }
    } else if !output.success() {
        faults.push(format!("{verb} ended with {}:\n{}", output.status, output.both()));
    }
    let after = look(machine)?;
    faults.extend(after.differences(&before).into_iter().filter(|line| !line.contains(LATE)));
    machine.command(&["find", "/etc/kubernetes", "/var/lib", "-name", LATE, "-delete"]).succeed()?;
    Ok(faults)
}

fn unnamed(foreign: &Foreign, output: &Output) -> Vec<String> {
    let said = output.both();
    let missing = foreign.named.iter().filter(|name| !said.contains(**name));
    missing.map(|name| format!("{name} was not named:\n{said}")).collect()
}

/// The host's state, including the canaries with their content and the processes that hold them open.
fn look(machine: &Machine) -> Result<State, Error> {
    let mut state = canaries(machine)?;
    state.lines.extend(describe(machine)?);
    Ok(state)
}

fn canaries(machine: &Machine) -> Result<State, Error> {
    const LOOK: &str = r"find /etc/kubernetes /var/lib/kubelet/ /var/lib/etcd /srv -name '*canary*' \
        -printf '%p %y %m %U:%G %l %T@ ' \( -type f -exec cat {} \; -o -printf '\n' \) 2>/dev/null
        readlink /proc/[0-9]*/fd/0 | grep canary
        true";
    let text = machine.command(&["sh", "-c", LOOK]).succeed()?.text();
    Ok(State { lines: text.lines().map(|line| format!("canary {line}")).collect() })
}

fn changed(foreign: &Foreign, config: String) -> String {
    foreign.config.iter().fold(config, |config, (from, to)| config.replacen(from, to, 1))
}
