//! Captures the files that a program leaves on machines in `target/end-to-end`. The package `acceptance` compares them by
//! meaning: it looks at the fields of keys and certificates, and ignores what differs between any two runs.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use dev::cluster::ClusterError;
use dev::machine::Machine;

use crate::error::Error;

const DIRECTORY: &str = "target/end-to-end";

/// The arm whose machines have the real kubeadm.
pub const REFERENCE: &str = "reference";
/// The arm whose machines have the program under test.
pub const OURS: &str = "ours";

/// Archives the files, without the kubelet's own state, which changes as Pods come and go. That includes its temporary
/// files, named with a dot and a number, which exist during a write or after an interrupted one. Of the kubelet's client
/// certificates, only the first complete one counts, and the link is pointed at it: on a busy host, the kubelet replaces that of
/// `init` before `init` ends. tar is retried, because it fails if the kubelet writes something meanwhile.
const PACK: &str = "cd / && tries=0; until tar --create --file /run/kept.tar --sort=name \
    $(set var/lib/kubelet/pki/kubelet-client-2*; first=$(grep -ls 'END.*KEY' $@ | head --lines=1); \
    for file; do [ $file = \"$first\" ] || echo --exclude=$file; done) \
    --transform='s/kubelet-client-2[-0-9]*/kubelet-client-2000-01-01-00-00-00/' \
    --exclude='var/lib/kubelet/*_state' --exclude='var/lib/kubelet/.[0-9]*' --exclude='var/lib/kubelet/checkpoints/*' \
    --exclude='var/lib/kubelet/device-plugins/*' --exclude='var/lib/kubelet/image_manager/*' \
    --exclude='var/lib/kubelet/plugins/*' --exclude='var/lib/kubelet/plugins_registry/*' \
    --exclude='var/lib/kubelet/pod-resources/*' --exclude='var/lib/kubelet/pods/*' \
    --exclude='var/lib/kubelet/pods-api/*' etc/kubernetes var/lib/kubelet; \
    do tries=$((tries + 1)); [ $tries -lt 10 ] || exit 1; sleep 0.5; done; cat /run/kept.tar && rm /run/kept.tar";

/// The captures of one test run.
#[derive(Clone, Copy)]
pub struct Captures<'a> {
    /// The program that the machines have.
    pub arm: &'static str,
    comparer: &'a Path,
    /// The kubeadm release, which decides what differences are intended.
    release: &'a str,
}

impl<'a> Captures<'a> {
    /// Deletes the captures of an earlier run.
    pub fn begin(comparer: &'a Path, release: &'a str) -> Result<Captures<'a>, Error> {
        match fs::remove_dir_all(DIRECTORY) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(Path::new(DIRECTORY), error)),
            _ => Ok(Captures { arm: "", comparer, release }),
        }
    }

    /// The captures of one arm.
    pub fn of(self, arm: &'static str) -> Captures<'a> {
        Captures { arm, ..self }
    }

    /// Captures `/etc/kubernetes` and `/var/lib/kubelet` of a machine.
    pub fn keep(&self, name: &str, machine: &Machine) -> Result<(), Error> {
        let packed = machine.command(&["sh", "-c", PACK]).succeed().map_err(ClusterError::from)?.stdout;
        let directory = place(self.arm, name);
        // The directory is private because it contains keys.
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&directory)
            .map_err(|source| failed(&directory, source))?;
        unpack(&packed, &directory).map_err(|source| failed(&directory, source))
    }

    /// Compares two captures of this arm.
    pub fn compare(&self, left: &str, right: &str) -> Result<(), Error> {
        self.compare_places(&format!("end-to-end/{right}"), &place(self.arm, left), &place(self.arm, right))
    }

    /// Compares the two arms' captures of this name.
    pub fn compare_arms(&self, name: &str) -> Result<(), Error> {
        self.compare_places(&format!("end-to-end/{name}"), &place(REFERENCE, name), &place(OURS, name))
    }

    fn compare_places(&self, test: &str, left: &Path, right: &Path) -> Result<(), Error> {
        let mut comparer = Command::new(self.comparer);
        comparer.args(["trees", "--test", test, "--release", self.release]);
        comparer.arg("--left").arg(left).arg("--right").arg(right);
        let output =
            comparer.stderr(Stdio::inherit()).output().map_err(|source| failed(self.comparer, source))?;
        if output.status.success() {
            return Ok(());
        }
        Err(Error::Scenario {
            fact: format!("{} and {} say the same", left.display(), right.display()),
            found: format!("\n{}", String::from_utf8_lossy(&output.stdout)),
        })
    }

    /// The names of the captures that both arms have.
    pub fn of_both_arms(&self) -> Result<BTreeSet<String>, Error> {
        let (reference, ours) = (names(REFERENCE)?, names(OURS)?);
        Ok(reference.intersection(&ours).cloned().collect())
    }
}

fn place(arm: &str, name: &str) -> PathBuf {
    Path::new(DIRECTORY).join(arm).join(name)
}

fn names(arm: &str) -> Result<BTreeSet<String>, Error> {
    let directory = Path::new(DIRECTORY).join(arm);
    let entries = match fs::read_dir(&directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeSet::new()),
        entries => entries.map_err(|source| failed(&directory, source))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<io::Result<_>>().map_err(|source| failed(&directory, source))
}

fn unpack(packed: &[u8], directory: &Path) -> io::Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--preserve-permissions", "--directory"]).arg(directory);
    let mut child = tar.stdin(Stdio::piped()).spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(packed)?;
    }
    if child.wait()?.success() { Ok(()) } else { Err(io::Error::other("tar failed; it said above why")) }
}

fn failed(path: &Path, source: io::Error) -> Error {
    Error::File { path: path.to_owned(), source }
}
