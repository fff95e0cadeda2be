//! `cargo xtask campaign separate-clusters`: checks that commands for one cluster leave another one alone, although both have the
//! same name at their provider, the same network and the same keys.

use std::fs;
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::thread;

use dev::machine::{ClusterName, Lab, Machine};

use super::multi_version_upgrade::GUARDED;
use super::trial::{as_administrator, attempt};
use crate::arguments::{Arguments, Flag};
use crate::commands::DEFAULT_VERSION;
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::commands::{BUILD, build, open_lab};
use crate::error::Error;
use crate::fixture::{Removal, ensure_bundle};
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[BUILD];

/// The name of both clusters at the provider. The first releases allowed clusters to share one.
const NAME: &str = "neighbours";
/// The file of the first cluster, a copy of it from before it had workers, and the file of the second cluster.
const OURS: &str = "ours.yaml";
const OLDER: &str = "older.yaml";
const THEIRS: &str = "theirs.yaml";
/// The first control-plane node of each cluster.
const FIRST: &str = "cp1";
const OTHER: &str = "b-cp1";

/// Prints the ID of a machine, digests of its files, and the nodes, Secrets and permissions that its API server has.
const STATE: &str = r#"set -e
cat /etc/machine-id
find /etc/kubernetes /etc/cni /var/lib/kubelet/config.yaml -type f -exec sha256sum {} + | sort
[ -e $KUBECONFIG ] || exit 0
kubectl get nodes --output jsonpath='{range .items[*]}{.metadata.name} {.metadata.uid} {.status.nodeInfo.machineID} {.spec.unschedulable}{"\n"}{end}'
kubectl get secrets,roles,rolebindings,clusterroles,clusterrolebindings --all-namespaces --output name"#;
/// Checks that hosts joined with tokens, and that no token is left. Kubernetes itself deletes the expired token of `init`.
const CREDENTIALS: &str = r#"set -e
kubectl get certificatesigningrequests --output yaml | grep 'username: system:bootstrap:'
for i in $(seq 60); do
    left=$(kubectl -n kube-system get secrets --output name)
    echo "$left" | grep -E 'bootstrap-token|kubeadm-certs' || exit 0
    sleep 1
done
exit 1"#;

const REMOVE_WORKERS: &str = "scale --yes --workers 0";
/// Takes the cluster lock from a run that is draining a node. The run checks its lock every two seconds.
const TAKE_OVER: &str = r#"set -e
kubectl wait --for=jsonpath='{.spec.unschedulable}'=true node w1 --timeout=120s
kubectl -n kube-system patch lease kubewright-operation --type merge --patch '{"spec":{"holderIdentity":"somebody else"}}'
sleep 5
kubectl delete poddisruptionbudget guarded"#;
const GIVE_BACK: &str = "set -e
kubectl -n kube-system get lease kubewright-operation --output yaml | grep 'somebody else'
kubectl -n kube-system delete lease kubewright-operation";

/// Pairs of a script that changes a node, and the `cluster` command that runs after it.
const CHANGES: [(&str, &str); 3] = [
    (
        "printf 'kind: EncryptionConfiguration\\nkey: earlier\\n' >/etc/kubernetes/encryption.yaml
        echo 'token: earlier' >/etc/cni/net.d/calico-kubeconfig",
        "drift --accept",
    ),
    ("echo 'timeout: 7' >/etc/crictl.yaml", "drift --ignore-until 2999-01-01"),
    (
        "sed -i s/earlier/present/ /etc/kubernetes/encryption.yaml /etc/cni/net.d/calico-kubeconfig
        sed -i 's/ip_forward = 1/ip_forward = 0/' /etc/sysctl.d/90-kubernetes.conf",
        "drift --revert --yes",
    ),
];
const REVERTED: &str = r#"set -e
grep present /etc/kubernetes/encryption.yaml
grep present /etc/cni/net.d/calico-kubeconfig
grep 'timeout: 7' /etc/crictl.yaml
grep 'ip_forward = 1' /etc/sysctl.d/90-kubernetes.conf
grep 'ip_forward = 0' /var/lib/kubewright/set-aside/etc_sysctl.d_90-kubernetes.conf"#;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let (progress, lab) = (Progress::begin(), open_lab()?);
    let program = build::chosen(&arguments)?;
    let bundle = ensure_bundle(&program, DEFAULT_VERSION, &[])?;
    let street = Street {
        program,
        bundle,
        place: lab.dirs().state.join(format!("{NAME}.files")),
        name: NAME.parse()?,
        lab: &lab,
        progress: &progress,
    };
    let _removal = Removal::of(&lab, &street.name);
    street.build()?;
    street.mistake()?;
    street.drift()?;
    street.remove()?;
    Ok(ExitCode::SUCCESS)
}

/// The two clusters of the campaign.
struct Street<'a> {
    program: PathBuf,
    bundle: PathBuf,
    /// The directory with the files of both clusters.
    place: PathBuf,
    name: ClusterName,
    lab: &'a Lab,
    progress: &'a Progress,
}

impl Street<'_> {
    fn command(&self, words: &str, file: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("cluster").args(words.split(' ')).arg(self.place.join(file));
        command
    }

    fn up(&self, words: &str, file: &str) -> Result<(), Error> {
        answer(self.command(words, file).arg("--bundle").arg(&self.bundle)).map(drop)
    }

    /// Checks that a command fails, and prints this reason.
    fn refuse(&self, words: &str, file: &str, reason: &str) -> Result<(), Error> {
        let (status, said) = attempt(&mut self.command(words, file))?;
        expect(&format!("{words:?} fails: {reason}"), status != Some(0) && said.contains(reason), &said)
    }

    fn read(&self, file: &str) -> Result<String, Error> {
        let path = self.place.join(file);
        fs::read_to_string(&path).map_err(|source| Error::File { path, source })
    }

    fn write(&self, file: &str, text: &str) -> Result<(), Error> {
        let path = self.place.join(file);
        fs::write(&path, text).map_err(|source| Error::File { path, source })
    }

    fn ask(&self, machine: &str, script: &str) -> Result<String, Error> {
        as_administrator(&self.lab.machine(&self.name, &machine.parse()?)?, script)
    }

    /// Checks that an action changes only the named machines.
    fn spare(
        &self,
        fact: &str,
        changed: &[&str],
        work: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let look = || -> Result<String, Error> {
            let mut machines = self.lab.machines(&self.name)?;
            machines.retain(|machine| !changed.contains(&machine.name()));
            let tell = |machine: &Machine| {
                Ok(format!("{}\n{}\n", machine.name(), as_administrator(machine, STATE)?))
            };
            machines.iter().map(tell).collect()
        };
        let before = look()?;
        work()?;
        let now = look()?;
        expect(fact, now == before, &format!("{now}\nbefore:\n{before}"))?;
        self.progress.tell(fact);
        Ok(())
    }

    /// Creates both clusters.
    fn build(&self) -> Result<(), Error> {
        self.lab.down(&self.name)?;
        let _ = fs::remove_dir_all(&self.place);
        fs::create_dir_all(&self.place).map_err(|source| Error::File { path: self.place.clone(), source })?;
        let request = || answer(&mut self.command("up --provider local --dry-run", "new.yaml"));
        let (one, other) = (request()?, request()?);
        expect("each new cluster has another name at its provider", one != other, &one)?;
        let begun = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nprovider: {{program: local, cluster: {NAME}}}\nhosts: []\n"
        );
        self.write(OURS, &begun)?;
        self.write(THEIRS, &begun)?;
        self.up("up --yes", OURS)?;
        self.write(OLDER, &self.read(OURS)?)?;
        self.up("up --yes --workers 2", OURS)?;
        self.progress.tell("a cluster with two workers");
        self.refuse("up --yes", THEIRS, "nobody knows whether its cluster is that of the file")?;
        let text = self.read(THEIRS)?;
        expect("a second cluster does not adopt the machines of the first", text == begun, &text)?;
        self.up("up --yes --zone b --control-planes 2", THEIRS)?;
        self.progress.tell("a second cluster has machines of its own");
        self.ask(FIRST, CREDENTIALS)?;
        self.ask(OTHER, CREDENTIALS)?;
        self.progress.tell("no credentials for joining are left");
        Ok(())
    }

    /// Tries files that name a machine of the other cluster, or a machine of their own cluster under another name.
    fn mistake(&self) -> Result<(), Error> {
        const FOREIGN: &str = "it is a node of another cluster: its CA is";
        const STRANGER: &str = "it is not known as a node of this cluster, so it is not reset";
        let older = self.read(OLDER)?;
        let ssh = |file: &str, name: &str| -> Result<String, Error> {
            let text = self.read(file)?;
            let (_, host) = text.split_once(&format!("- name: {name}\n")).unwrap_or_default();
            Ok(host.lines().find(|line| line.starts_with("  ssh:")).unwrap_or_default().to_owned())
        };
        let (theirs, own) = (ssh(THEIRS, OTHER)?, ssh(OURS, "w1")?);
        let mistakes = [
            ("apply --yes", OTHER, "present", &theirs, FOREIGN),
            ("drift --revert --yes", OTHER, "present", &theirs, FOREIGN),
            ("reset --yes", OTHER, "present", &theirs, STRANGER),
            ("apply --yes", OTHER, "absent", &theirs, FOREIGN),
            ("apply --yes", "w1", "absent", &theirs, FOREIGN),
            ("apply --yes", "w3", "absent", &own, "the cluster knows it as w1"),
        ];
        self.spare("files with wrong addresses and names change nothing", &[], || {
            for (words, name, state, ssh, reason) in mistakes {
                let host = format!("\nhosts:\n- name: {name}\n  state: {state}\n{ssh}\n");
                self.write("mistaken.yaml", &older.replacen("\nhosts:\n", &host, 1))?;
                self.refuse(words, "mistaken.yaml", reason)?;
            }
            let taken = "another cluster has a machine of this name";
            self.refuse("up --yes --zone b --control-planes 1", OURS, taken)?;
            answer(&mut self.command("down --yes --zone b", OURS)).map(drop)
        })
    }

    fn drift(&self) -> Result<(), Error> {
        for (change, verdict) in CHANGES {
            self.ask(FIRST, change)?;
            // `--revert` leaves the keys and tokens, which is work that remains.
            let (status, said) = attempt(&mut self.command(verdict, OURS))?;
            expect(verdict, status == Some(if verdict.contains("--revert") { 9 } else { 0 }), &said)?;
        }
        self.ask(FIRST, REVERTED)?;
        self.progress.tell("`drift --revert` keeps a copy, and leaves keys, tokens and what was put off");
        Ok(())
    }

    /// Removes workers that the file does not name, then one cluster, and then the other.
    fn remove(&self) -> Result<(), Error> {
        self.ask(FIRST, GUARDED)?;
        self.spare("a run that has lost its reservation wipes no node", &[FIRST], || {
            thread::scope(|scope| {
                let run = scope
                    .spawn(|| self.refuse(REMOVE_WORKERS, OLDER, "another run, which has taken it over"));
                let taken = self.ask(FIRST, TAKE_OVER);
                run.join().unwrap_or_else(|panic| resume_unwind(panic))?;
                taken.map(drop)
            })
        })?;
        self.ask(FIRST, GIVE_BACK)?;
        self.spare("workers leave their cluster before they are deleted", &[FIRST, "w1", "w2"], || {
            answer(&mut self.command(REMOVE_WORKERS, OLDER))?;
            let nodes = self.ask(FIRST, "kubectl get nodes --output name")?;
            expect("the workers have left", nodes.trim() == format!("node/{FIRST}"), &nodes)
        })?;
        self.spare("one cluster is deleted, and the other is what it was", &[FIRST], || {
            answer(&mut self.command("down --yes", OLDER)).map(drop)
        })?;
        answer(&mut self.command("down --yes", THEIRS))?;
        expect("no machine is left", !self.lab.clusters()?.contains(&self.name), NAME)?;
        fs::remove_dir_all(&self.place).map_err(|source| Error::File { path: self.place.clone(), source })
    }
}
