//! `cargo xtask campaign distributions`: `node prepare` turns machines of several distribution families into nodes, and `node
//! unprepare` restores them.
//!
//! All machines run Debian. They simulate what distinguishes a family: the package manager with its repositories,
//! `/etc/os-release`, and whether `/usr` is writable.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use dev::cluster::kubeadm_config::PATH;
use dev::components::{self, ComponentSet, Debian, files};
use dev::machine::{Lab, Machine};

use super::go_tool::GoTool;
use super::packages::{Nfpm, answer};
use super::test::expect;
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::in_tree;
use crate::error::Error;
use crate::fixture::{ensure_bundle, host, init_config, plain_machines, step};
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[BUILD];

/// A family of distributions.
struct Family {
    name: &'static str,
    debian: Debian,
    /// The script that makes the machine look like one of the family.
    base: &'static str,
    /// The flags of `node prepare` that select the source of the programs.
    source: &'static str,
    /// A command that succeeds if a system upgrade would leave Kubernetes alone.
    kept: &'static str,
    /// The lock file of the package manager.
    lock: Option<&'static str>,
}

const FROM_PACKAGES: &str = "--packages --crictl --repository file:///srv/packages/kubernetes";
const CRICTL: GoTool =
    GoTool { name: "crictl", module: "sigs.k8s.io/cri-tools", version: "v1.37.0", folder: "./cmd/crictl" };

const FAMILIES: [Family; 3] = [
    Family {
        name: "debian",
        debian: Debian { further: &["apache2-utils", "docker-registry", "openssl"], ..Debian::USUAL },
        base: "echo 'deb [trusted=yes] file:/srv/packages/distribution/deb /' >/etc/apt/sources.list; \
               rm -f /etc/apt/sources.list.d/*",
        source: FROM_PACKAGES,
        lock: Some("/var/lib/dpkg/lock-frontend"),
        kept: "test \"$(apt-mark showhold | xargs)\" = 'kubectl kubelet'",
    },
    Family {
        name: "redhat",
        debian: Debian { further: &["createrepo-c", "dnf", "rpm"], ..Debian::USUAL },
        base: r#"set -e; rm -f /etc/os-release
            printf 'NAME="Red Hat Enterprise Linux"\nID="rhel"\nID_LIKE="fedora"\nVERSION_ID="9.4"\n' >/etc/os-release
            for directory in /srv/packages/kubernetes/*/rpm /srv/packages/distribution/rpm; do
                createrepo_c --quiet "$directory"; cp /srv/packages/key.asc "$directory/repodata/repomd.xml.key"
            done
            mkdir -p /etc/yum.repos.d
            printf '[distribution]\nname=Distribution\nbaseurl=file:///srv/packages/distribution/rpm\ngpgcheck=0\n' \
                >/etc/yum.repos.d/distribution.repo"#,
        source: FROM_PACKAGES,
        lock: Some("/var/lib/rpm/.rpm.lock"),
        kept: "dnf upgrade --assumeyes kubelet 2>&1 | grep -i 'exclude\\|nothing to do\\|no match'",
    },
    Family {
        name: "image",
        debian: Debian::USUAL,
        base: r#"set -e; rm -f /etc/os-release /usr/bin/apt* /usr/bin/dpkg*
            printf 'NAME="Flatcar Container Linux by Kinvolk"\nID=flatcar\nID_LIKE=coreos\n' >/etc/os-release
            mount --bind /usr /usr; mount -o remount,bind,ro /usr"#,
        source: "--bundle /root/node.bundle",
        lock: None,
        kept: "test -x /opt/bin/kubelet",
    },
];

/// Runs the program, with the directory that it may install to in `PATH`.
const PROGRAM: &str = "export PATH=$PATH:/opt/bin; /root/kubewright";
/// Ignores what this machine's kernel lacks. The kubelet is configured for that.
const IGNORED: &str = "--ignore-preflight-errors SystemVerification";
const READY: &str = "export PATH=$PATH:/opt/bin KUBECONFIG=/etc/kubernetes/admin.conf; \
                     kubectl wait --for=condition=Ready node --all --timeout=300s";
/// Holds the package manager's lock for some seconds, as a concurrent installation would.
const BUSY: &str = r#"perl -MFcntl -e '
    open(LOCK, "+>>", $ARGV[0]) or die; my $lock = pack("s s x4 q q l x4", F_WRLCK, 0, 0, 0, 0);
    fcntl(LOCK, F_SETLK, $lock) or die; sleep 8
' "$LOCK" & sleep 1; "#;
/// Runs a local registry as a mirror of registry.k8s.io.
const REGISTRY: &str = include_str!("registry.sh");
const REGISTRIES: &str = "\
registry.k8s.io:
  mirrors: [{url: 'https://127.0.0.1:5001', username: nodes, password: 'it''s: #1'}]
  ca: /run/registry/tls.crt
";
/// The state directories of package managers, below `/var/lib`.
const BOOKS: [&str; 5] = ["apt", "dnf", "dpkg", "rpm", "systemd/deb-systemd-helper"];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let families = arguments.parts(&FAMILIES, |it| it.name)?;
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    let work = lab.dirs().state.join("families");
    files::remove_directory(&work)?;
    files::create_directory(&work)?;
    let bundle = ensure_bundle(&program, &set.version, &[])?;
    let packages = make_packages(&[&set], "deb rpm", Some(&CRICTL.ensure()?), &work)?;
    for family in families {
        Trial {
            lab: &lab,
            set: &set,
            family,
            program: &program,
            bundle: &bundle,
            packages: &packages,
            progress: &progress,
        }
        .run()?;
    }
    files::remove_directory(&work)?;
    Ok(ExitCode::SUCCESS)
}

/// Repositories with everything that a node needs, for each of `sets`, and signed with one key. `formats` is `deb` or `deb rpm`.
pub fn make_packages(
    sets: &[&ComponentSet],
    formats: &str,
    crictl: Option<&Path>,
    work: &Path,
) -> Result<PathBuf, Error> {
    let packages = work.join("packages");
    let script = in_tree("xtask/src/commands/distributions/repositories.sh");
    let nfpm = Nfpm::ensure()?;
    let mut shell = Command::new("sh");
    shell.arg(script).arg(nfpm.path()).arg(&packages).arg(formats).arg(crictl.unwrap_or(Path::new("")));
    for set in sets {
        shell.arg(set.version.trim_start_matches('v')).arg(&set.node_layer).arg(&set.kubeadm_reference);
    }
    answer(&mut shell)?;
    Ok(packages)
}

/// The test of one family.
struct Trial<'a> {
    lab: &'a Lab,
    set: &'a ComponentSet,
    family: &'a Family,
    program: &'a Path,
    bundle: &'a Path,
    packages: &'a Path,
    progress: &'a Progress,
}

impl Trial<'_> {
    fn run(&self) -> Result<(), Error> {
        let Self { lab, family, .. } = *self;
        let mut progress = self.progress;
        let rootfs = components::ensure_debian(&lab.dirs().cache, family.debian, &mut progress)?;
        let name = "families".parse()?;
        let (_claim, machines) = plain_machines(lab, &rootfs, &name, &["node"])?;
        let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
        machine.copy_in(self.program, "/root/kubewright", 0o755)?;
        machine.copy_in(self.bundle, "/root/node.bundle", 0o600)?;
        if family.source == FROM_PACKAGES {
            machine.send(self.packages, "/srv/packages")?;
        }
        let has_registry = family.debian.further.contains(&"docker-registry");
        if has_registry {
            machine.write_file("/root/registries.yaml", REGISTRIES.as_bytes(), 0o600)?;
        }
        self.step(machine, "nothing is installed", family.base)?;
        let before = describe(machine)?;
        let check = format!("{PROGRAM} node check {IGNORED}; test $? = 9");
        self.step(machine, "node check says that the machine is to be prepared", &check)?;
        let registries = if has_registry { "--registries /root/registries.yaml" } else { "" };
        let prepare =
            format!("{PROGRAM} node prepare {} {registries} --pod-range 10.244.0.0/24", family.source);
        self.step(machine, "node prepare --dry-run", &format!("{prepare} --dry-run"))?;
        host::same(&before, &describe(machine)?, "a dry run changes nothing")?;
        match family.lock {
            Some(lock) => {
                let busy = format!("LOCK={lock}; {BUSY}{prepare}; status=$?; wait; exit $status");
                let told = self.step(machine, "node prepare, while packages are changed", &busy)?;
                expect("it waits, and says for whom", told.contains("wait for perl (process "), &told)?;
            }
            None => _ = self.step(machine, "node prepare", &prepare)?,
        }
        self.step(machine, "an upgrade of the system leaves Kubernetes alone", family.kept)?;
        if family.source == FROM_PACKAGES {
            self.step(machine, "images are there", &format!("{PROGRAM} bundle load /root/node.bundle"))?;
        }
        let config = init_config(lab, machine, &self.set.version)?;
        machine.write_file(PATH, config.as_bytes(), 0o600)?;
        self.step(machine, "init", &format!("{PROGRAM} init --config {PATH}"))?;
        self.step(machine, "the node is Ready", READY)?;
        if has_registry {
            self.step(machine, "an image comes from the mirror, with credentials", REGISTRY)?;
        }
        let again = self.step(machine, "node prepare, once more", &prepare)?;
        expect("the second time nothing is changed", again.contains("nothing was changed"), &again)?;
        self.step(machine, "reset", &format!("{PROGRAM} reset --force"))?;
        self.step(machine, "node unprepare", &format!("{PROGRAM} node unprepare"))?;
        host::same(&before, &describe(machine)?, "the machine is what it was")?;
        self.progress.tell(&format!("{}: the machine was a node, and is what it was", family.name));
        Ok(())
    }

    fn step(&self, machine: &Machine, what: &str, script: &str) -> Result<String, Error> {
        step(self.progress, machine, &format!("{}: {what}", self.family.name), script)
    }
}

/// Describes a machine's state, without the paths in `BOOKS`, systemd's private directories of running services, and Debian's daily
/// backups.
pub fn describe(machine: &Machine) -> Result<Vec<String>, Error> {
    let is_book = |line: &String| {
        let is_of = |book| line.starts_with(&format!("file ./var/lib/{book}"));
        let passing = ["file ./var/tmp/systemd-private-", "file ./var/backups/"];
        BOOKS.into_iter().any(is_of) || passing.iter().any(|start| line.starts_with(start))
    };
    Ok(host::describe(machine)?.into_iter().filter(|line| !is_book(line)).collect())
}
