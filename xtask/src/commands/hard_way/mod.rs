//! `cargo xtask campaign hard-way`: a control plane with certificates from `openssl` gets two workers without kubeadm's
//! help, one through the program and one through the script that the program prints. Then both are removed. A third worker
//! has no systemd.

mod diagnosed;
mod openrc;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::CONFLIST;
use dev::cluster::kubeadm_config::PATH as CONFIG;
use dev::cluster::scenario::check_network;
use dev::cluster::{Cluster, ClusterSpec, Kubeadm};
use dev::machine::Machine;

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{ensure_bundle, host, prepared_machines, shell};
use crate::progress::Progress;

const OPENRC: Flag = Flag { name: "--openrc", value: None, help: "only the worker without systemd" };
pub const FLAGS: &[Flag] = &[VERSION, BUILD, OPENRC];

const CLUSTER: &str = "hardway";
const STEP_TIMEOUT: Duration = Duration::from_secs(400);
const BUNDLE: &str = "/root/node.bundle";
/// The script that creates all certificates and kubeconfigs of a control plane with `openssl` and `kubectl`.
const BY_HAND: &str = include_str!("../../../../crates/kubeadm/src/certs/tests/testdata/by-hand.sh");

/// kube-proxy runs as a service on these workers.
const KEEP_PROXY_AWAY: &str =
    r#"{"spec":{"template":{"spec":{"nodeSelector":{"node-role.kubernetes.io/control-plane":""}}}}}"#;

/// Prints the kubelet's statuses for no credentials, a foreign certificate, a false token and a token without rights. Then
/// the API server's own certificate reads the limit for calls to the runtime.
const ASK_KUBELET: &str = r#"
url=https://$1:10250/configz; cd /etc/kubernetes/pki
status() { curl --silent --insecure --output /dev/null --write-out '%{http_code} ' "$@" $url; }
status
status --cert front-proxy-client.crt --key front-proxy-client.key
status --oauth2-bearer false
status --oauth2-bearer "$(kubectl --kubeconfig ../admin.conf create token default)"
curl --silent --insecure --cert apiserver-kubelet-client.crt --key apiserver-kubelet-client.key $url | grep -oP 'runtimeRequestTimeout":"\K[^"]*'
"#;

/// Describes a worker's files without names, addresses, keys and dates, so that workers can be compared. Certificates are
/// compared by their fields.
const DESCRIBE: &str = r#"
name=$(uname -n)
files=$(find /var/lib/kubelet /var/lib/kube-proxy /var/lib/kubernetes -maxdepth 1 -type f ! -name '*_state' | sort)
same() { sed -e "s/$name/NAME/g" -e "s/$1/ADDRESS/g"; }
for file in $files /usr/local/bin/kubelet /usr/local/bin/kube-proxy /usr/local/bin/kubectl \
    $(ls /etc/systemd/system/kube*.service /etc/init.d/kube* 2>/dev/null); do
    case $file in
        *.key) sum=$(openssl pkey -in $file -noout -text | head -1);;
        */ca.crt) sum=$(sha256sum <$file);;
        *.crt) sum=$(openssl x509 -in $file -noout -issuer -subject -ext \
            keyUsage,extendedKeyUsage,basicConstraints,subjectAltName,authorityKeyIdentifier | same $1 | sort | sha256sum);;
        *kubeconfig) sum=$(grep -v -e -data: $file | same $1 | sha256sum);;
        /usr/local/bin/*) sum=$(sha256sum <$file);;
        *) sum=$(same $1 <$file | sha256sum);;
    esac
    echo "$(stat -c '%a %U:%G' $file) $(echo $file | sed "s/$name/NAME/") $sum"
done
readlink /etc/systemd/system/kubelet.service.d/10-kubeadm.conf || true
"#;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let bundle = ensure_bundle(&program, &set.version, &[])?;
    let spec =
        ClusterSpec { workers: 2, ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone())) };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    let [first, one, other] = cluster.machines() else { return Err(Error::MissingMachine) };
    let trial = Trial { cluster: &cluster, first, progress: &progress };
    trial.control_plane()?;
    if !arguments.has(OPENRC.name) {
        let before = [host::describe(one)?, host::describe(other)?];
        trial.by_program(one, &bundle)?;
        trial.by_script(other, &bundle)?;
        trial.compare(one, other)?;
        trial.network()?;
        trial.diagnose(one)?;
        for (machine, before) in [one, other].into_iter().zip(before) {
            trial.remove(machine, &before)?;
        }
    }
    openrc::run(&trial, &lab, &set, &program, &bundle)?;

    Ok(ExitCode::SUCCESS)
}

/// A worker to create.
struct Wanted {
    name: String,
    address: String,
    /// The directory with the files that are generated for the worker.
    directory: String,
}

impl Wanted {
    fn of(machine: &Machine) -> Self {
        let name = machine.name().to_owned();
        Self { address: machine.addresses().v4.to_string(), directory: format!("/root/{name}"), name }
    }

    /// The command that creates the worker. On each machine it runs the steps that are possible there.
    fn command(&self) -> Vec<&str> {
        let all = ["kubewright", "hard-way", "worker", "all", &self.name, "--directory", &self.directory];
        let rest = ["--address", &self.address, "--config", CONFIG, "--bundle", BUNDLE];
        all.into_iter().chain(rest).collect()
    }
}

struct Trial<'a> {
    cluster: &'a Cluster<'a>,
    /// The control-plane node, which has the key of the CA.
    first: &'a Machine,
    progress: &'a Progress,
}

impl Trial<'_> {
    /// Runs a command that must succeed, and prints how long it took.
    fn step(&self, what: &str, machine: &Machine, command: &[&str]) -> Result<String, Error> {
        let begin = Instant::now();
        let output = machine.command(command).timeout(STEP_TIMEOUT).succeed()?.text();
        self.progress.tell(&format!("{what}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(output)
    }

    /// Creates the certificates with `openssl`, verifies them, and checks that `init` uses them.
    fn control_plane(&self) -> Result<(), Error> {
        let config = self.cluster.init_config()?;
        self.first.write_file(CONFIG, config.as_bytes(), 0o600)?;
        self.first.write_file("/root/by-hand.sh", BY_HAND.as_bytes(), 0o755)?;
        let address = self.first.addresses().v4.to_string();
        let make = ["/root/by-hand.sh", "/etc/kubernetes", self.first.name(), &address];
        self.step("openssl makes the certificates of the control plane", self.first, &make)?;
        let verify = ["kubewright", "pki", "verify", "--config", CONFIG];
        self.step("pki verify finds nothing wrong", self.first, &verify)?;
        let sums = ["sh", "-c", "cd /etc/kubernetes/pki && find . -type f | sort | xargs sha256sum"];
        let before = self.first.command(&sums).succeed()?.text();
        self.cluster.init_with(&config)?;
        let after = self.first.command(&sums).succeed()?.text();
        expect("init uses them as they are", before == after, &after)?;
        self.step(
            "pki verify finds nothing wrong on the node",
            self.first,
            &["kubewright", "pki", "verify"],
        )?;
        let patch =
            ["--namespace", "kube-system", "patch", "daemonset", "kube-proxy", "--patch", KEEP_PROXY_AWAY];
        self.cluster.kubectl(&patch)?;
        Ok(())
    }

    /// Copies the bundle, and `files` from the control-plane node, to a worker.
    fn bring(&self, worker: &Machine, bundle: &Path, files: &[&str]) -> Result<(), Error> {
        let place = std::env::temp_dir().join(format!("hard-way-{}", std::process::id()));
        for file in files {
            self.first.fetch(file, &place)?;
            worker.send(&place, file)?;
            let removed =
                if place.is_dir() { std::fs::remove_dir_all(&place) } else { std::fs::remove_file(&place) };
            removed.map_err(|source| Error::File { path: place.clone(), source })?;
        }
        Ok(worker.copy_in(bundle, BUNDLE, 0o600)?)
    }

    fn by_program(&self, worker: &Machine, bundle: &Path) -> Result<(), Error> {
        let wanted = Wanted::of(worker);
        let command = wanted.command();
        self.step("hard-way worker all, on the control-plane node", self.first, &command)?;
        self.bring(worker, bundle, &[&wanted.directory, CONFIG])?;
        shell(worker, &format!("mv {CONFLIST} /root/conflist"))?;
        let found = self.step("hard-way worker all, on the worker", worker, &command)?;
        expect(
            "the node waits for a network plugin",
            found.contains("NotReady until it has a network plugin"),
            &found,
        )?;
        // containerd does not notice a file that is moved in.
        shell(worker, &format!("cat /root/conflist >{CONFLIST}; rm /root/conflist"))?;
        let statuses = self.step(
            "clients ask the kubelet",
            self.first,
            &["sh", "-c", ASK_KUBELET, "sh", &wanted.address],
        )?;
        expect("only clients with rights get an answer", statuses == "401 401 401 403 15m0s\n", &statuses)?;
        expect("the worker belongs to the cluster", found.contains("refuses strangers"), &found)?;
        let again = self.step("the same once more", worker, &command)?;
        expect("nothing is made twice", again.matches("done before").count() == 3, &again)
    }

    fn by_script(&self, worker: &Machine, bundle: &Path) -> Result<(), Error> {
        let wanted = Wanted::of(worker);
        let script = [wanted.command(), vec!["--show"]].concat();
        let script = self.first.command(&script).succeed()?.stdout;
        self.first.write_file("/root/worker.sh", &script, 0o755)?;
        self.step("the script, on the control-plane node", self.first, &["/root/worker.sh"])?;
        self.bring(worker, bundle, &[&wanted.directory, CONFIG, "/root/worker.sh"])?;
        self.step("the script, on the worker", worker, &["/root/worker.sh"]).map(drop)
    }

    fn compare(&self, one: &Machine, other: &Machine) -> Result<(), Error> {
        let (one, other) = (self.describe(one)?, self.describe(other)?);
        expect("both workers have the same files", one == other, &format!("{one}\n{other}"))?;
        self.progress.tell(&format!("both workers have the same {} files", one.lines().count()));
        Ok(())
    }

    /// The files of a worker.
    fn describe(&self, machine: &Machine) -> Result<String, Error> {
        let address = machine.addresses().v4.to_string();
        Ok(machine.command(&["sh", "-c", DESCRIBE, "describe", &address]).succeed()?.text())
    }

    fn network(&self) -> Result<(), Error> {
        self.cluster.wait_for_nodes(STEP_TIMEOUT)?;
        self.progress.tell("all nodes are Ready");
        let mut tell = |line: &str| self.progress.tell(line);
        check_network(self.cluster, &mut tell)?;
        Ok(())
    }

    fn remove(&self, worker: &Machine, before: &[String]) -> Result<(), Error> {
        self.step("hard-way worker remove", worker, &["kubewright", "hard-way", "worker", "remove"])?;
        self.cluster.kubectl(&["delete", "node", worker.name()])?;
        host::same(before, &host::describe(worker)?, "the machine is what it was")
    }
}
