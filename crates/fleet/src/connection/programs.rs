//! Finds the build of this program for each host's processor: the running program, or a build of the same release
//! beside it. The program for Macs runs on no host, so it uses only the builds beside it.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use host::diagnostic::Fault;
use host::facts::architecture;

use crate::FleetError;
use crate::connection::upload::Upload;

/// A kind of processor.
struct Processor {
    /// The name in Kubernetes.
    name: &'static str,
    /// The names that `uname -m` prints.
    machines: &'static [&'static str],
    /// The bytes of `e_machine` in the ELF header of a program for this processor.
    header: [u8; 2],
}

impl Processor {
    /// The path of the build for this processor.
    fn path_in(&self, directory: &Path) -> PathBuf {
        directory.join(format!("kubewright-linux-{}", self.name))
    }

    /// How to get the build for this processor.
    fn help(&self, directory: &Path) -> String {
        format!(
            "take the binary out of kubewright-v{VERSION}-linux-{}.tar.gz, and save it as {}",
            self.name,
            self.path_in(directory).display()
        )
    }
}

/// The processors for which this program is released.
const PROCESSORS: [Processor; 5] = [
    Processor { name: "amd64", machines: &["x86_64"], header: [62, 0] },
    Processor { name: "arm64", machines: &["aarch64"], header: [183, 0] },
    Processor { name: "arm", machines: &["armv7l", "armv8l"], header: [40, 0] },
    Processor { name: "ppc64le", machines: &["ppc64le"], header: [21, 0] },
    Processor { name: "s390x", machines: &["s390x"], header: [0, 22] },
];
/// Where `e_machine` is in an ELF file.
const MACHINE: std::ops::Range<usize> = 18..20;
/// Why a build cannot be opened if there is no such file.
const MISSING: &str = "does not exist";

/// The version, embedded so that it can be found in the bytes of a build for another processor, which cannot be run
/// here.
#[used]
static MARK: &str = concat!("kubewright-release(", env!("CARGO_PKG_VERSION"), ")");
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Builds for a release also contain their commit, which `version` prints.
const COMMIT: Option<&str> = option_env!("KUBEWRIGHT_GIT_COMMIT");

/// The builds of this program that can be uploaded to hosts.
#[derive(Debug)]
pub struct Programs {
    /// The build that a host is offered before its processor is known.
    pub(crate) first: Upload,
    /// The processor of `first`, by its name in Kubernetes.
    pub(crate) processor: &'static str,
    /// The directory with the builds for other processors.
    directory: PathBuf,
    /// The build for each of `PROCESSORS`, or why it cannot be used. Loaded when a host first needs it.
    others: [OnceLock<Result<Upload, String>>; PROCESSORS.len()],
}

impl Programs {
    /// Opens the running program at `own`. Builds for other processors are looked up in `directory` when needed.
    pub fn new(own: &Path, directory: &Path) -> Result<Self, FleetError> {
        Ok(Self::starting_with(Upload::new(own)?, architecture(), directory))
    }

    /// Uses only the builds in `directory`, because the running program is not one for Linux. Fails if none is usable.
    pub fn only_in(directory: &Path) -> Result<Self, FleetError> {
        let mut faults = Vec::new();
        for processor in &PROCESSORS {
            let path = processor.path_in(directory);
            match open(&path, processor) {
                Ok(first) => return Ok(Self::starting_with(first, processor.name, directory)),
                Err(reason) if reason == MISSING => {}
                Err(reason) => faults.push(format!("{} {reason}", path.display())),
            }
        }
        if faults.is_empty() {
            faults.push(format!("hosts need a program for Linux, and {} has none", directory.display()));
        }
        let fault = |message| Fault { place: None, message, suggestion: None };
        let help = format!("{}; for other architectures, replace amd64", PROCESSORS[0].help(directory));
        Err(FleetError::Unreachable { faults: faults.into_iter().map(fault).collect(), help: Some(help) })
    }

    fn starting_with(first: Upload, processor: &'static str, directory: &Path) -> Self {
        Self { first, processor, directory: directory.into(), others: Default::default() }
    }

    /// Returns the build for a host on which `uname -m` prints `machine`, and the Kubernetes name of its processor.
    pub(crate) fn for_machine(
        &self,
        host: &str,
        machine: &str,
    ) -> Result<(&Upload, &'static str), FleetError> {
        let known =
            PROCESSORS.iter().zip(&self.others).find(|(processor, _)| processor.machines.contains(&machine));
        if known.map_or(machine == std::env::consts::ARCH, |(processor, _)| processor.name == self.processor)
        {
            return Ok((&self.first, self.processor));
        }
        let Some((processor, other)) = known else {
            let reason = format!("its architecture is {machine:?}, for which Kubewright is not built");
            return Err(FleetError::unfit(host, &reason, None));
        };
        let (name, path) = (processor.name, processor.path_in(&self.directory));
        other.get_or_init(|| open(&path, processor)).as_ref().map(|program| (program, name)).map_err(
            |reason| {
                let reason = format!("its architecture is {name}, and {} {reason}", path.display());
                FleetError::unfit(host, &reason, Some(processor.help(&self.directory)))
            },
        )
    }
}

/// Opens a build and checks that it is this release for that processor. The error completes a sentence that begins with
/// the path.
fn open(path: &Path, processor: &Processor) -> Result<Upload, String> {
    let read = Upload::new(path).and_then(|program| Ok((program.whole()?, program)));
    let (content, program) = read.map_err(|error| match error {
        FleetError::Read { source, .. } if source.kind() == std::io::ErrorKind::NotFound => {
            MISSING.to_owned()
        }
        FleetError::Read { source, .. } => format!("cannot be read: {source}"),
        other => other.to_string(),
    })?;
    if !content.starts_with(b"\x7fELF") || content.get(MACHINE) != Some(&processor.header[..]) {
        return Err(format!("is not a program for {}", processor.name));
    }
    let has =
        |text: &str| text.is_empty() || content.windows(text.len()).any(|bytes| bytes == text.as_bytes());
    if !has(MARK) || !COMMIT.is_none_or(has) {
        return Err(format!("is not the same release as this binary, Kubewright {VERSION}"));
    }
    Ok(program)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests write the builds")]
mod tests {
    use host::Explain as _;

    use super::*;

    /// Saves a file that passes for a build for the processor if `mark` is that of this release.
    fn save(directory: &Path, processor: &Processor, mark: &str) -> Vec<u8> {
        let commit = COMMIT.unwrap_or_default();
        let parts: [&[u8]; 5] = [b"\x7fELF", &[0; 14], &processor.header, mark.as_bytes(), commit.as_bytes()];
        std::fs::write(processor.path_in(directory), parts.concat()).unwrap();
        parts.concat()
    }

    #[test]
    fn from_a_mac_each_host_gets_a_build_from_the_directory() {
        let directory = tempfile::tempdir().unwrap();
        let [amd64, arm64, ..] = &PROCESSORS;
        let sent = |machine: &str| {
            let programs = Programs::only_in(directory.path()).unwrap();
            let found = programs.for_machine("w1", machine);
            found.map(|(program, name)| (program.whole().unwrap(), name)).map_err(|e| e.help().unwrap())
        };
        let for_arm64 = save(directory.path(), arm64, MARK);
        assert_eq!(sent("aarch64"), Ok((for_arm64.clone(), "arm64")));
        assert_eq!(sent("x86_64"), Err(amd64.help(directory.path())));
        let for_amd64 = save(directory.path(), amd64, MARK);
        assert_eq!(sent("x86_64"), Ok((for_amd64, "amd64")));
        assert_eq!(sent("aarch64"), Ok((for_arm64, "arm64")));
    }

    #[test]
    fn a_mac_without_a_usable_build_says_why() {
        let directory = tempfile::tempdir().unwrap();
        let check = |expected: &str| {
            let error = Programs::only_in(directory.path()).unwrap_err();
            assert!(matches!(&error.faults()[..], [fault] if fault.message.contains(expected)), "{error:?}");
        };
        check("hosts need a program for Linux");
        save(directory.path(), &PROCESSORS[1], "kubewright-release(0.0.1)");
        check("kubewright-linux-arm64 is not the same release");
        // The beginning of a Mach-O program, such as a copy of the running one.
        std::fs::write(PROCESSORS[1].path_in(directory.path()), b"\xcf\xfa\xed\xfe").unwrap();
        check("kubewright-linux-arm64 is not a program for arm64");
    }
}
