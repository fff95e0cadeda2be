//! The cluster that a command works on: its file, and the provider of its machines.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::THIS_PROGRAM;
use kubeadm::Context;
use pki::{BootstrapToken, RandomnessError};

use super::operator::MachineOperator;
use super::provider::cloud::Cloud;
use super::provider::{Machine, Provider};
use super::refusal::usage;
use crate::FleetError;
use crate::connection::hosts::Arrival;
use crate::file::record::FileRecord;
use crate::file::{ClusterFile, MachineProvider};
use crate::operations::apply::Convergence;

/// The name of the provider that is built into this program.
const LOCAL: &str = "local";
/// The length limit for the stem of a cluster's name. A provider may use the name in those of machines, networks and
/// tags.
const LONGEST_NAME: usize = 23;

/// A cluster whose machines a provider creates and deletes.
pub struct ProvidedCluster<'a, O> {
    pub(super) convergence: Convergence<'a, O>,
    pub(super) context: Context<'a>,
    /// The text is empty if the file does not exist yet.
    pub(super) record: FileRecord,
    pub(super) has_file: bool,
    pub(super) provider: MachineProvider,
}

impl<'a, O: MachineOperator> ProvidedCluster<'a, O> {
    /// Reads the file of a cluster whose machines a provider has created.
    pub fn open(convergence: Convergence<'a, O>) -> Result<Self, O::Error> {
        let path = convergence.path;
        let record = FileRecord::read(convergence.context, path)?.ok_or_else(|| {
            let help = "create a cluster first: kubewright cluster up --help";
            usage(format!("{} does not exist", path.display()), help)
        })?;
        let provider = record.hosts()?.provider().ok_or_else(|| {
            let reason =
                format!("{} names no provider, so its machines are not made by Kubewright", path.display());
            usage(reason, "change the hosts in the file, and run: kubewright cluster apply")
        })?;
        Self::new(convergence, Some(record), provider)
    }

    /// Like [`Self::open`], but the file need not exist or name a provider. `named` is the value of `--provider`. Only for a new
    /// cluster does the name of a cloud mean its module; otherwise it is the name of a program.
    pub fn open_or_begin(convergence: Convergence<'a, O>, named: &str) -> Result<Self, O::Error> {
        let path = convergence.path;
        let record = FileRecord::read(convergence.context, path)?;
        let hosts = record.as_ref().map(FileRecord::hosts).transpose()?;
        let is_new = hosts.as_ref().is_none_or(|hosts| hosts.present().next().is_none());
        let is_named = |provider: &MachineProvider| {
            named == provider.program || Cloud::of(provider).is_some_and(|cloud| cloud.name == named)
        };
        let provider = match hosts.and_then(|hosts| hosts.provider()) {
            Some(provider) if named.is_empty() || is_named(&provider) => provider,
            Some(provider) => {
                let reason = format!("the machines of this cluster are made by {}", provider.program);
                return Err(usage(reason, "leave out --provider").into());
            }
            None if named.is_empty() => {
                let help = "add --provider with aws, gce, a program, or local for test machines on this host";
                return Err(usage("nobody is named who makes the machines", help).into());
            }
            None => match Cloud::named(named).filter(|_| is_new) {
                Some(cloud) => cloud.provider(&new_name(path)?),
                None => MachineProvider { program: named.to_owned(), cluster: new_name(path)? },
            },
        };
        Self::new(convergence, record, provider)
    }

    fn new(
        convergence: Convergence<'a, O>,
        record: Option<FileRecord>,
        provider: MachineProvider,
    ) -> Result<Self, O::Error> {
        if provider.program == LOCAL {
            convergence.operator.require_local_provider()?;
        }
        let has_file = record.is_some();
        let record =
            record.unwrap_or_else(|| FileRecord { path: convergence.path.into(), text: String::new() });
        Ok(Self { context: convergence.context, convergence, record, has_file, provider })
    }

    pub(super) fn operator(&self) -> &O {
        &self.convergence.operator
    }

    pub(super) fn connect<'f>(&self, file: &'f ClusterFile) -> Result<Arrival<'f>, O::Error> {
        self.operator().connect(file, &BTreeSet::new())
    }

    /// Whether the file lists no host that is present.
    pub(super) fn is_new(&self) -> Result<bool, FleetError> {
        Ok(self.record.text.is_empty() || self.record.hosts()?.present().next().is_none())
    }

    /// Returns the provider's program, ready to run.
    pub(super) fn program(&self) -> Provider {
        let words = match self.provider.program.as_str() {
            LOCAL => [THIS_PROGRAM, "dev", "provider"].map(str::to_owned).to_vec(),
            _ if Cloud::of(&self.provider).is_some() => vec![self.cloud_script().display().to_string()],
            program => vec![program.to_owned()],
        };
        Provider { words, cluster: self.provider.cluster.clone() }
    }

    /// Returns the path of the script, if the provider is the module of a cloud.
    pub(super) fn cloud_script(&self) -> PathBuf {
        directory(&self.record.path).join(self.provider.program.trim_start_matches("./"))
    }

    /// Returns those of the machines that the file does not list. Someone with a newer copy of the file has added them.
    pub(super) fn unlisted<'m>(
        &self,
        machines: impl IntoIterator<Item = &'m Machine>,
    ) -> Result<Vec<Machine>, FleetError> {
        let hosts = self.record.hosts()?;
        let is_unlisted = |machine: &&Machine| hosts.names().all(|name| name != machine.name);
        Ok(machines.into_iter().filter(is_unlisted).cloned().collect())
    }
}

/// Returns the directory of a file.
pub(super) fn directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Generates a unique cluster name. The file name alone is not enough, because many directories have the same one.
fn new_name(path: &Path) -> Result<String, RandomnessError> {
    let stem = path.file_stem().and_then(|name| name.to_str()).unwrap_or_default().to_lowercase();
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
    let stem: String = stem.chars().map(plain).take(LONGEST_NAME).collect();
    let stem = Some(stem.trim_matches('-')).filter(|stem| !stem.is_empty()).unwrap_or("cluster");
    // The id of a new token supplies six random letters and digits.
    let random = BootstrapToken::generate()?;
    Ok(format!("{stem}-{}", random.id()))
}
