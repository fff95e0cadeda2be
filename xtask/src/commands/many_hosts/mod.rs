//! `cargo xtask campaign many-hosts`: runs `cluster plan` against a hundred hosts that have only an SSH server, and against
//! some that are broken on purpose.
//!
//! The hosts and the program that inspects them all run inside one machine, so removing that machine cleans up everything.

use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::Instant;

use dev::components::{self, Debian};
use dev::machine::Machine;

use super::test::expect;
use super::{BUILD, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{plain_machines, shell, step};
use crate::progress::Progress;

const HOSTS: Flag =
    Flag { name: "--hosts", value: Some("N"), help: "how many there are, at most 250 (default: 100)" };
pub const FLAGS: &[Flag] = &[HOSTS, BUILD];

/// A directory of the machine that is not on an overlay, because the hosts are overlays.
const PLACE: &str = "/var/lib/containerd/hosts";
const CONTROL_PLANES: usize = 3;

/// A host with one problem, and the message that `plan` must print for it.
struct Hostile {
    what: &'static str,
    /// The SSH user.
    user: &'static str,
    /// Causes the problem. Runs before the host's SSH server starts, with `$root` set to the host's root directory.
    script: &'static str,
    says: &'static str,
}

/// Hosts on which `plan` must not write anything.
const HOSTILE: [Hostile; 6] = [
    Hostile {
        what: "its host key has changed",
        user: "root",
        script: "rm $root/etc/ssh/ssh_host_ed25519_key*; ssh-keygen -q -t ed25519 -N '' -f $root/etc/ssh/ssh_host_ed25519_key",
        says: "Host key verification failed",
    },
    Hostile {
        what: "its disk is full",
        user: "root",
        script: "mount -t tmpfs -o size=1m tmpfs $root/var/lib",
        says: "/var/lib has 1 MiB of free space",
    },
    Hostile {
        what: "`/var/lib` is read-only",
        user: "root",
        script: "mount --bind $root/var/lib $root/var/lib; mount -o remount,bind,ro $root/var/lib",
        says: "/var/lib is read-only",
    },
    Hostile {
        what: "another processor",
        user: "root",
        script: "printf '#!/bin/sh\\necho aarch64\\n' >$root/usr/local/bin/uname; chmod +x $root/usr/local/bin/uname",
        says: "its architecture is arm64",
    },
    Hostile {
        what: "`sudo` asks for a terminal (`requiretty`)",
        user: "admin",
        script: "printf '#!/bin/sh\\necho sudo: sorry, you must have a tty to run sudo >&2; exit 1\\n' >$root/usr/local/bin/sudo; \
                 chmod +x $root/usr/local/bin/sudo",
        says: "you must have a tty",
    },
    Hostile { what: "no SSH server", user: "root", script: "exec sleep infinity", says: "cannot connect" },
];

/// A host that is reachable but fails a check.
const LATE: [Hostile; 1] = [Hostile {
    what: "its clock is an hour late",
    user: "root",
    // Wraps the `sh` on the PATH, so that the clock in its output is an hour behind.
    script: "printf '%s\\n' '#!/bin/bash' 'set -o pipefail' '/bin/sh \"$@\" | sed -u \"s/\\\"clock\\\":[0-9]*/\\\"clock\\\":$(($(date +%s) - 3600))/\"' \
                 >$root/usr/local/bin/sh; chmod +x $root/usr/local/bin/sh",
    says: "its clock differs",
}];

/// Hosts that the other hosts cannot reach.
const CUT_OFF: [Hostile; 2] = [
    Hostile {
        what: "a firewall drops what comes to the kubelet",
        user: "root",
        script: "nft 'add table ip f; add chain ip f i { type filter hook input priority 0; }; add rule ip f i tcp dport 10250 drop'",
        says: "TCP port 10250 (kubelet) is unreachable from t1, t2, t3",
    },
    Hostile {
        what: "the network drops large packets",
        user: "root",
        // The other end of its link is in the network namespace of the machine.
        script: "nsenter --net=/proc/1/ns/net ip link set v${name#t} mtu 1200",
        says: "large packets from",
    },
];

/// The groups are planned separately, because a problem in one hides the problems in the next.
const GROUPS: [&[Hostile]; 3] = [&HOSTILE, &LATE, &CUT_OFF];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let (progress, lab) = (Progress::begin(), open_lab()?);
    let number = arguments.count(HOSTS.name, 100_usize)?.min(250);
    let program = build::chosen(&arguments)?;
    let rootfs = components::ensure_debian(&lab.dirs().cache, Debian::USUAL, &mut &progress)?;
    let cluster = "many-hosts".parse()?;
    let (_claim, machines) = plain_machines(&lab, &rootfs, &cluster, &["ground"])?;
    let Some(machine) = machines.first() else { return Err(Error::MissingMachine) };
    machine.copy_in(&program, "/usr/local/bin/kubewright", 0o755)?;
    let stage = Stage { machine, number, progress: &progress };
    stage.make_hosts()?;
    stage.describe(&Vec::from_iter(1..=number), &[])?;
    for what in ["the first `plan`, which copies the program to each host", "`plan` again"] {
        let told = step(&progress, machine, what, "kubewright cluster plan /root/cluster.yaml 2>&1")?;
        expect("every host joins", told.matches("join as").count() == number - 1, &told)?;
    }
    step(&progress, machine, "`exec` on all hosts", "kubewright cluster exec /root/cluster.yaml -- true")?;
    let mut first = number + 1;
    for hostile in GROUPS {
        stage.refuse(first, hostile)?;
        first += hostile.len();
    }
    Ok(ExitCode::SUCCESS)
}

struct Stage<'a> {
    machine: &'a Machine,
    /// The number of healthy hosts.
    number: usize,
    progress: &'a Progress,
}

impl Stage<'_> {
    /// Creates the hosts, and lets the machine log in to them.
    fn make_hosts(&self) -> Result<(), Error> {
        shell(
            self.machine,
            &format!(
                "mkdir -p {PLACE} /root/.ssh && chmod 700 /root/.ssh && cd /root/.ssh && ssh-keygen -q -t ed25519 -N '' -f id_ed25519 && \
             cp id_ed25519.pub authorized_keys && echo \"* $(cat /etc/ssh/ssh_host_ed25519_key.pub)\" >known_hosts && \
             useradd --create-home --password '*' admin && cp -r /root/.ssh /home/admin && chown -R admin /home/admin/.ssh"
            ),
        )?;
        let files = [("hosts.sh", include_str!("hosts.sh")), ("host.sh", include_str!("host.sh"))];
        for (name, content) in files {
            self.machine.write_file(&format!("{PLACE}/{name}"), content.as_bytes(), 0o600)?;
        }
        for (offset, hostile) in GROUPS.into_iter().flatten().enumerate() {
            let path = format!("{PLACE}/t{}.sh", self.number + 1 + offset);
            self.machine.write_file(&path, hostile.script.as_bytes(), 0o600)?;
        }
        let all = self.number + GROUPS.into_iter().flatten().count();
        let begin = Instant::now();
        shell(self.machine, &format!("sh {PLACE}/hosts.sh {all}"))?;
        self.progress.tell(&format!("{all} hosts are made: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(())
    }

    /// Writes a cluster file for these hosts.
    fn describe(&self, hosts: &[usize], users: &[&str]) -> Result<(), Error> {
        let mut text =
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nbundle: none\n\
                        endpoint: 10.99.0.1:6443\nnetwork: flannel\nhosts:\n"
                .to_owned();
        for (place, host) in hosts.iter().enumerate() {
            let role = if place < CONTROL_PLANES { "control-plane" } else { "worker" };
            let user = place.checked_sub(hosts.len() - users.len()).and_then(|place| users.get(place));
            let user = user.unwrap_or(&"root");
            let _ = writeln!(
                text,
                "- {{name: t{host}, role: {role}, ssh: {{address: 10.99.1.{host}, user: {user}}}}}"
            );
        }
        Ok(self.machine.write_file("/root/cluster.yaml", text.as_bytes(), 0o600)?)
    }

    /// Plans a cluster with broken hosts, and checks the message for each.
    fn refuse(&self, first: usize, hostile: &[Hostile]) -> Result<(), Error> {
        let theirs: Vec<usize> = (first..first + hostile.len()).collect();
        let hosts: Vec<usize> = (1..=CONTROL_PLANES).chain(theirs.iter().copied()).collect();
        let users: Vec<&str> = hostile.iter().map(|hostile| hostile.user).collect();
        self.describe(&hosts, &users)?;
        let said = shell(self.machine, "kubewright cluster plan /root/cluster.yaml 2>&1; test $? != 0")?;
        for (host, Hostile { what, says, .. }) in theirs.iter().zip(hostile) {
            expect(what, line_of(&said, *host).is_some_and(|line| line.contains(says)), &said)?;
        }
        if hostile.len() == HOSTILE.len() {
            for host in theirs {
                shell(self.machine, &format!("test ! -e {PLACE}/t{host}/upper/var/lib/kubewright"))?;
            }
        }
        Ok(())
    }
}

/// Returns the first line that names the host. Two hosts that cannot reach each other share one line.
fn line_of(said: &str, host: usize) -> Option<&str> {
    let name = format!("t{host}");
    said.lines().find(|line| line.split([' ', ':', ',']).any(|word| word == name))
}
