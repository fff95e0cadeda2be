//! Machines with nothing but a distribution and an SSH server, and the file that makes them a cluster.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dev::cluster::{CONFLIST, IpFamilies, render_conflist};
use dev::components::files;
use dev::machine::{Claim, ClusterName, Lab, Machine};
use lab::vm::{Hardware, add_virtual};

use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::documents::{read, write};
use crate::error::Error;
use crate::fixture::{Temporary, plain_machines};
use crate::progress::Progress;

/// Settings for test machines, whose kernel lacks some features and whose disk has little free space.
pub const SETTINGS: &str = "\
ignorePreflightErrors: [SystemVerification]
kubeadm:
- apiVersion: kubelet.config.k8s.io/v1beta1
  kind: KubeletConfiguration
  failCgroupV1: false
  imageGCHighThresholdPercent: 100
  imageGCLowThresholdPercent: 99
  evictionHard: {nodefs.available: 1Gi, imagefs.available: 1Gi}
- apiVersion: kubeproxy.config.k8s.io/v1alpha1
  kind: KubeProxyConfiguration
  conntrack: {maxPerCore: 0}
- apiVersion: kubeadm.k8s.io/v1beta4
  kind: ClusterConfiguration
  networking: {podSubnet: 10.244.0.0/16}
";
/// The groups for three zones, to which hosts are assigned in turn.
const GROUPS: &str = "\
groups:
  zone-a: {zone: a, region: north}
  zone-b: {zone: b, region: north}
  zone-c: {zone: c, region: north, labels: {disk: ssd}}
";
/// How the cluster file lists a host.
#[derive(Clone, Copy, PartialEq)]
pub enum Listed {
    /// The host belongs to the cluster.
    Present,
    /// The host must leave the cluster.
    Absent,
}

/// The settings that are written into the cluster file.
#[derive(Clone, Debug, Default)]
pub struct ClusterSpec {
    pub version: String,
    /// The bundle of the Kubernetes version `version`.
    pub bundle: PathBuf,
    /// The bundles of the intermediate versions of an upgrade.
    pub through: Vec<PathBuf>,
    /// Additional SSH options, as entries of a YAML flow mapping.
    pub ssh_options: &'static str,
    /// Additional top-level fields, as YAML.
    pub further: &'static str,
}

/// Machines, and the file of their cluster.
pub struct Trial<'a> {
    pub program: PathBuf,
    pub machines: Vec<Machine>,
    pub wanted: ClusterSpec,
    pub progress: &'a Progress,
    /// The directory with the file and the keys.
    pub place: PathBuf,
    /// The claim on the machines, which can boot them again.
    pub claim: Temporary<Claim<'a>>,
}

impl<'a> Trial<'a> {
    /// Boots the machines, and gives this host SSH access to them.
    pub fn begin(
        lab: &'a Lab,
        rootfs: &Path,
        progress: &'a Progress,
        (program, wanted): (PathBuf, ClusterSpec),
        (name, control_planes, workers): (&str, usize, usize),
    ) -> Result<Self, Error> {
        let place = lab.dirs().state.join(format!("{name}.files"));
        files::remove_directory(&place)?;
        files::create_directory(&place)?;
        let names: Vec<String> = (1..=control_planes)
            .map(|number| format!("cp{number}"))
            .chain((1..=workers).map(|number| format!("w{number}")))
            .collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let name: ClusterName = name.parse()?;
        let (claim, machines) = plain_machines(lab, rootfs, &name, &names)?;
        let key = place.join("key");
        answer(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key))?;
        let mut trial = Self { program, machines: Vec::new(), wanted, progress, place, claim };
        machines.into_iter().try_for_each(|machine| trial.add(machine))?;
        Ok(trial)
    }

    /// Boots a virtual machine as a further host.
    pub fn add_virtual(&mut self, name: &str, hardware: &Hardware) -> Result<(), Error> {
        add_virtual(&self.claim, hardware, &[name])?.into_iter().try_for_each(|machine| self.add(machine))
    }

    /// Removes the machines and the files of the trial.
    pub fn end(self) -> Result<(), Error> {
        Ok(files::remove_directory(&self.place)?)
    }

    /// The path of the cluster file.
    pub fn file(&self) -> PathBuf {
        self.place.join("cluster.yaml")
    }

    /// Authorizes the SSH key on a machine, notes its host key, and gives it routes for Pods.
    fn add(&mut self, machine: Machine) -> Result<(), Error> {
        const AUTHORIZE: &str = "mkdir --parents --mode=700 /root/.ssh && cat >>/root/.ssh/authorized_keys";
        machine.command(&["sh", "-c", AUTHORIZE]).input(read(&self.place.join("key.pub"))?).succeed()?;
        let (known, own) =
            (self.place.join("known"), machine.read_file("/etc/ssh/ssh_host_ed25519_key.pub")?);
        write(
            &known,
            &format!("{}{} {}", read(&known)?, machine.addresses().v4, String::from_utf8_lossy(&own)),
        )?;
        let pods = render_conflist(IpFamilies::Ipv4, &machine.identity().pod_ranges());
        machine.command(&["mkdir", "--parents", "/etc/cni/net.d"]).succeed()?;
        machine.write_file(CONFLIST, pods.as_bytes(), 0o600)?;
        self.machines.push(machine);
        Ok(())
    }

    /// Writes the cluster file. `listed` decides by its name how each host is listed.
    pub fn describe(&self, listed: impl Fn(&str) -> Listed) -> Result<(), Error> {
        let endpoint =
            self.machines.first().map(|machine| machine.addresses().v4.to_string()).unwrap_or_default();
        let place = self.place.display();
        let ClusterSpec { version, bundle, through, ssh_options, further } = &self.wanted;
        let bundle = bundle.display();
        let mut text = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: {version}\nbundle: {bundle}\n\
             upgradeThrough: {through:?}\nendpoint: {endpoint}:6443\n{further}{SETTINGS}{GROUPS}hosts:\n"
        );
        for (machine, zone) in self.machines.iter().zip(["a", "b", "c"].into_iter().cycle()) {
            let name = machine.name().to_string();
            let state = match listed(&name) {
                Listed::Present => "present",
                Listed::Absent => "absent",
            };
            let role = if name.starts_with("cp") { "control-plane" } else { "worker" };
            text.push_str(&format!(
                "- name: {name}\n  group: zone-{zone}\n  role: {role}\n  state: {state}\n  ssh:\n    address: {}\n    user: root\n    key: {place}/key\n    \
                 options: {{UserKnownHostsFile: {place}/known, {ssh_options}}}\n",
                machine.addresses().v4
            ));
        }
        write(&self.file(), &text)
    }

    /// The command `cluster apply` for the cluster file.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["cluster", "apply", "--yes"]).arg(self.file());
        command
    }

    /// Runs `cluster apply`, prints how long it took, and checks that its output contains `says`.
    pub fn apply(&self, what: &str, says: &str) -> Result<(), Error> {
        let begin = Instant::now();
        let told = answer(&mut self.command())?;
        self.progress.tell(&format!("{what}: {:.1} s", begin.elapsed().as_secs_f64()));
        expect(what, told.contains(says), &told)
    }

    /// Checks that `cluster apply` finds all hosts as the file describes them.
    pub fn nothing_to_do(&self) -> Result<(), Error> {
        self.apply("once more, with nothing to do", "All hosts match the file.")
    }

    /// Runs a script on the first control-plane node.
    pub fn ask_first(&self, script: &str) -> Result<String, Error> {
        self.machines.first().map_or(Ok(String::new()), |first| as_administrator(first, script))
    }

    /// Runs a script on the first control-plane node, and prints how long it took.
    pub fn on_first(&self, what: &str, script: &str) -> Result<String, Error> {
        let begin = Instant::now();
        let output = self.ask_first(script)?;
        self.progress.tell(&format!("{what}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(output)
    }
}

/// Runs a script on a control-plane node.
pub fn as_administrator(machine: &Machine, script: &str) -> Result<String, Error> {
    let script = format!("export KUBECONFIG=/etc/kubernetes/admin.conf; {script}");
    Ok(machine.command(&["sh", "-c", &script]).timeout(Duration::from_secs(400)).succeed()?.text())
}

/// Runs a command that may fail, and returns its exit status and all its output.
pub fn attempt(command: &mut Command) -> Result<(Option<i32>, String), Error> {
    let output = command.stdin(Stdio::null()).output();
    let failed = |source| Error::File { path: command.get_program().into(), source };
    let output = output.map_err(failed)?;
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    Ok((output.status.code(), said.into_owned()))
}
