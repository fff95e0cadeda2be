//! Finds the build of this program for each host's processor: the running program, or a build of the same release
//! beside it.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use host::facts::architecture;

use crate::FleetError;
use crate::upload::Upload;

/// A kind of processor.
struct Processor {
    /// The name in Kubernetes.
    name: &'static str,
    /// The names that `uname -m` prints.
    machines: &'static [&'static str],
    /// The bytes of `e_machine` in the ELF header of a program for this processor.
    header: [u8; 2],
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
    pub(crate) own: Upload,
    /// The directory with the builds for other processors.
    directory: PathBuf,
    /// The build for each of `PROCESSORS`, or why it cannot be used. Loaded when a host first needs it.
    others: [OnceLock<Result<Upload, String>>; PROCESSORS.len()],
}

impl Programs {
    /// Opens the running program at `own`. Builds for other processors are looked up in `directory` when needed.
    pub fn new(own: &Path, directory: &Path) -> Result<Self, FleetError> {
        Ok(Self { own: Upload::new(own)?, directory: directory.into(), others: Default::default() })
    }

    /// Returns the build for a host on which `uname -m` prints `machine`, and the Kubernetes name of its processor.
    pub(crate) fn for_machine(
        &self,
        host: &str,
        machine: &str,
    ) -> Result<(&Upload, &'static str), FleetError> {
        let known =
            PROCESSORS.iter().zip(&self.others).find(|(processor, _)| processor.machines.contains(&machine));
        if machine == std::env::consts::ARCH
            || known.is_some_and(|(processor, _)| processor.name == architecture())
        {
            return Ok((&self.own, architecture()));
        }
        let Some((processor, other)) = known else {
            let reason = format!("its processor is {machine:?}, for which Kubewright is not built");
            return Err(FleetError::unfit(host, &reason, None));
        };
        let name = processor.name;
        let path = self.directory.join(format!("kubewright-linux-{name}"));
        other.get_or_init(|| open(&path, processor)).as_ref().map(|program| (program, name)).map_err(
            |reason| {
                let reason = format!("its processor is {name}, and {} {reason}", path.display());
                let help = format!(
                    "take the program out of kubewright-{VERSION}-linux-{name}.tar.gz, and save it as {}",
                    path.display()
                );
                FleetError::unfit(host, &reason, Some(help))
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
            "does not exist".to_owned()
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
        return Err(format!("is not the same release as this program, Kubewright {VERSION}"));
    }
    Ok(program)
}
