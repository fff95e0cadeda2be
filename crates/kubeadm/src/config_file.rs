//! Validates a configuration file, and converts it to the newest API version.
//!
//! Corresponds to `config validate` and `config migrate` in upstream's `cmd/kubeadm/app/cmd/config.go`.

use std::path::{Path, PathBuf};

use cluster::api::internal::{Etcd, InitConfiguration, NodeRegistration};
use cluster::api::ip::parse_ip;
use cluster::api::{
    ConfigError, Deprecated, Documents, Experimental, InitDraft, JoinDraft, Kind, Old, Policy, ResolveFacts,
    Strictness, check_useful, file, renew_old_documents,
};
use host::diagnostic::{ExitStatus, Fault};
use host::files::FileSpec;
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::host::replacement::replace;
use crate::config::load::{self, LoadError};
use crate::config::selection::Selection;
use crate::config::settings::{Labels, Runtimes};
use crate::control_plane::artifacts;
use crate::control_plane::artifacts::error::ArtifactError;
use crate::control_plane::plan::AuthorityKeys;
use crate::preflight::{PreflightError, run_checks};
use crate::{Context, Difference, Event};

/// Why a file is not valid, or was not converted.
#[derive(Debug, Error)]
pub enum ConfigFileError {
    #[error("open {path}: no such file or directory")]
    Missing { path: PathBuf },
    #[error(transparent)]
    Host(#[from] HostError),
    /// The file is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A value that the file does not specify cannot be detected.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The configuration cannot give a working cluster on any host.
    #[error(transparent)]
    Unworkable(#[from] PreflightError),
    /// The files and objects cannot be rendered from the configuration.
    #[error(transparent)]
    Artifacts(ArtifactError),
    /// The result cannot be written.
    #[error("failed to write the new configuration to the file \"{path}\"", path = .path.display())]
    Write { path: PathBuf, source: HostError },
}

impl Explain for ConfigFileError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) | Self::Write { source: e, .. } => e,
            Self::Config(e) => e,
            Self::Load(e) => e,
            Self::Unworkable(e) => e,
            Self::Artifacts(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Missing { .. } => Code("config.file"),
            Self::Host(_)
            | Self::Config(_)
            | Self::Load(_)
            | Self::Unworkable(_)
            | Self::Artifacts(_)
            | Self::Write { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Missing { .. } => {
                Some("create one to start from: kubeadm config print init-defaults > FILE".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::Missing { path } => vec![load::missing(path)],
            _ => self.inner().map(Explain::faults).unwrap_or_default(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Checks a file.
pub async fn validate(
    context: Context<'_>,
    path: &Path,
    experimental: Experimental,
    deprecated: Deprecated,
) -> Result<(), ConfigFileError> {
    let policy = policy(context, experimental, deprecated, Old::Refused);
    let labels = Labels::OfNoConsequence;
    let read = interpret(context, path, policy, labels, Runtimes::OfNoConsequence).await?;
    if context.does(Difference::ValidatesLikeInit) {
        check_as_init(context, &read, policy)?;
        if let Some(registration) = read.joining_node(policy)? {
            run_checks::joining_node(context, &registration)?;
        }
    }
    Ok(())
}

fn is_for_init(documents: &Documents) -> bool {
    [Kind::Init, Kind::Cluster].iter().any(|kind| documents.of_kind(kind.name()).is_some())
}

/// Runs the additional checks of `init`, so that both commands accept the same files. Problems that depend on this machine
/// are only warnings, because the file may be meant for another one.
fn check_as_init(context: Context<'_>, read: &Interpreted, policy: Policy) -> Result<(), ConfigFileError> {
    let Interpreted { documents, facts, .. } = read;
    if !is_for_init(documents) {
        return Ok(());
    }
    let draft = InitDraft::load(documents, policy, &mut Vec::new())?;
    draft.check_brackets()?;
    let mut config = draft.complete(facts, &mut Vec::new())?.into_internal()?;
    run_checks::configuration(context, &config)?;
    if let Some(remark) = about_host(context, &config)? {
        context.tell(Event::warning(remark));
    }
    // The patches directory may exist only on the machine that the file is meant for.
    let patches = config.patches_directory.take();
    config.patches_directory =
        patches.filter(|path| context.host.info(Path::new(path)).is_ok_and(|it| it.is_some()));
    // Render as a dry run, which needs no system users.
    config.dry_run = true;
    let rendered = artifacts::render(context, &config, AuthorityKeys::Here, &Selection::everything(), None);
    rendered.map(drop).map_err(|unrendered| ConfigFileError::Artifacts(unrendered.source))
}

/// Why `init` would refuse the file on this machine.
fn about_host(context: Context<'_>, config: &InitConfiguration) -> Result<Option<String>, HostError> {
    let Some(address) = parse_ip(&config.local_api_endpoint.advertise_address) else { return Ok(None) };
    let own = load::own_addresses(&context.host.network()?);
    let listens_there = matches!(config.cluster.etcd, Etcd::Local(_));
    Ok(if address.is_unspecified() {
        Some("this machine has no default route, so init needs localAPIEndpoint.advertiseAddress".into())
    } else if listens_there && !own.is_empty() && !own.contains(&address) {
        Some(format!(
            "localAPIEndpoint.advertiseAddress is {address}, which is not an address of this machine; init accepts \
             the file only on the machine that has it"
        ))
    } else {
        None
    })
}

/// Warns about what `init` and `join` would reject. The file is still converted, because the user may continue editing it.
fn warn_of_refusals(context: Context<'_>, read: &Interpreted, policy: Policy) -> Result<(), ConfigFileError> {
    let everything = vec!["all".to_owned()];
    if is_for_init(&read.documents) {
        let draft = InitDraft::load(&read.documents, policy, &mut Vec::new())?;
        let mut config = draft.complete(&read.facts, &mut Vec::new())?.into_internal()?;
        config.node_registration.ignore_preflight_errors.clone_from(&everything);
        run_checks::configuration(context, &config)?;
    }
    if let Some(mut registration) = read.joining_node(policy)? {
        registration.ignore_preflight_errors = everything;
        run_checks::joining_node(context, &registration)?;
    }
    Ok(())
}

/// Converts a file to the newest API version. `kubewright` also keeps the documents that have no newer version.
pub async fn migrate(
    context: Context<'_>,
    path: &Path,
    experimental: Experimental,
) -> Result<String, ConfigFileError> {
    let old = if context.does(Difference::MigratesOldVersions) { Old::Read } else { Old::Refused };
    let policy = policy(context, experimental, Deprecated::Allowed, old);
    let read = interpret(context, path, policy, Labels::Resolved, Runtimes::LookedFor).await?;
    if !context.does(Difference::MigratesWholeFiles) {
        return Ok(read.migrated);
    }
    warn_of_refusals(context, &read, policy)?;
    Ok(read.migrated + &file::components(&read.documents))
}

/// The policy of both commands, which is always strict. An old file that `init` rejects is not valid, but can be converted.
fn policy(context: Context<'_>, experimental: Experimental, deprecated: Deprecated, old: Old) -> Policy {
    Policy { strictness: Strictness::Refuse, old, deprecated, ..load::policy(context, experimental) }
}

/// Writes a configuration. `mode` applies only to a new file; an existing file keeps its mode.
pub fn write(context: Context<'_>, path: &Path, mode: u32, text: &str) -> Result<(), ConfigFileError> {
    replace(context.host, FileSpec::new(path, mode, text.as_bytes()))
        .map_err(|source| ConfigFileError::Write { path: path.into(), source })
}

/// A file that is valid.
struct Interpreted {
    documents: Documents,
    facts: ResolveFacts,
    /// Its documents in the newest version.
    migrated: String,
}

impl Interpreted {
    /// The node registration of the file's JoinConfiguration, if it has one.
    fn joining_node(&self, policy: Policy) -> Result<Option<NodeRegistration>, ConfigError> {
        if self.documents.of_kind(Kind::Join.name()).is_none() {
            return Ok(None);
        }
        let draft = JoinDraft::load(&self.documents, policy, &mut Vec::new())?;
        Ok(Some(draft.complete(&self.facts, &mut Vec::new())?.into_internal().node_registration))
    }
}

async fn interpret(
    context: Context<'_>,
    path: &Path,
    policy: Policy,
    labels: Labels,
    runtimes: Runtimes,
) -> Result<Interpreted, ConfigFileError> {
    let bytes = context
        .host
        .read_at_most(path, host::TEXT_LIMIT)?
        .ok_or_else(|| ConfigFileError::Missing { path: path.into() })?;
    let mut documents = Documents::from_bytes(&path.display().to_string(), &bytes)?;
    if context.does(Difference::RefusesUselessDocuments) {
        check_useful(&documents, policy)?;
    }
    let mut warnings = match policy.old {
        Old::Read => renew_old_documents(&mut documents, policy.release),
        Old::Refused => Vec::new(),
    };
    let facts = facts(context, &documents, policy, labels, runtimes).await?;
    let migrated = file::migrate(&documents, policy, &facts, &mut warnings);
    if context.does(Difference::ReadsFilesOfAllCommands) && is_for_init(&documents) {
        // A document that `init` ignores is still read, as the command that it is meant for would read it.
        warnings.retain(|warning| !warning.code.is_about_ignored_document());
    }
    context.warn(warnings);
    Ok(Interpreted { migrated: migrated?, documents, facts })
}

/// The facts for resolving the documents. Documents that cannot be loaded are skipped here, and reported later.
async fn facts(
    context: Context<'_>,
    documents: &Documents,
    policy: Policy,
    labels: Labels,
    runtimes: Runtimes,
) -> Result<ResolveFacts, LoadError> {
    let mut facts = load::resolve_facts(context.host, runtimes.sockets(context.host))?;
    if let Ok(draft) = InitDraft::load(documents, policy, &mut Vec::new()) {
        facts.new_tokens = load::new_tokens(&draft)?;
        facts.kubernetes_version = labels.version(context, &draft).await?;
    }
    if let Ok(draft) = JoinDraft::load(documents, policy, &mut Vec::new()) {
        let named = draft.join.discovery.file.map(|file| file.kube_config_path);
        facts.discovery_file_exists = named.is_some_and(|path| context.host.exists(Path::new(&path)));
    }
    Ok(facts)
}

#[cfg(test)]
mod tests;
