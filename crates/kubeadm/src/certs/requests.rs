//! `certs generate-csr`: keys and certificate signing requests for an external CA.
//!
//! Corresponds to upstream's `CreateDefaultKeysAndCSRFiles` and `CreateDefaultKubeConfigsAndCSRFiles`.
//!
//! DIFFERS: existing files are detected before the first write, so a refusal leaves nothing behind. Files are created in a fixed
//! order; kubeadm's order changes from run to run.

use std::path::{Path, PathBuf};

use cluster::api::endpoint::EndpointError;
use cluster::api::internal::InitConfiguration;
use cluster::artifacts::certificates::{CERTIFICATES, CertificateSpec, SubjectError};
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use host::diagnostic::{ExitStatus, Fault};
use host::files::FileSpec;
use host::{Code, Explain, Host, HostError, Observe, Secret};
use pki::{CertificateRequest, Identity, PrivateKey, RequestError};
use thiserror::Error;

use super::error::CertsError;
use super::private_place;
use crate::Context;
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::certificates::pki_files;
use crate::actions::error::ChangeError;
use crate::config::load::LoadError;
use crate::config::settings::{Flags, Labels, Runtimes, load_or_default};
use crate::context::event::Item;
use crate::situation::{Operation, Permit};

const PRIVATE_MODE: u32 = 0o600;
const DIRECTORY_MODE: u32 = 0o755;

/// The options of `certs generate-csr`.
#[derive(Clone, Debug)]
pub struct CsrRequest {
    /// The configuration file that provides names and addresses.
    pub config: Option<PathBuf>,
    /// The settings from command-line flags.
    pub flags: Flags,
    pub requested: Requested,
    /// The directory for keys and CSRs; `None` for the configured certificates directory.
    pub certificates: Option<String>,
    /// The directory for kubeconfig files and their CSRs.
    pub kubeconfigs: PathBuf,
}

/// Which CSRs to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requested {
    /// Every certificate and every kubeconfig.
    Everything,
    /// Every certificate in the certificates directory.
    Certificates,
    /// The certificate of this name.
    Certificate(&'static str),
}

/// Why CSRs could not be created.
#[derive(Debug, Error)]
pub enum RequestsError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Host(#[from] HostError),
    /// A key could not be generated or written.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// The existing certificate that a CSR is based on cannot be read.
    #[error(transparent)]
    Certificate(#[from] CertsError),
    #[error("invalid argument: kubeConfigDir was empty")]
    NoDirectory,
    #[error("file already exists: {what} {path}")]
    Exists {
        /// The kind of file, in kubeadm's wording.
        what: &'static str,
        /// The path, which may lack its extension.
        path: PathBuf,
    },
    #[error("{name} is a CA certificate; a CA signs itself, so there is nobody to request it from")]
    Authority { name: &'static str },
    /// The configuration gives no names for a certificate.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// The configuration gives no server for a kubeconfig.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("unable to generate CSR: failed to create a CSR")]
    Request(#[from] RequestError),
}

impl Explain for RequestsError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Host(e) => e,
            Self::Change(e) => e,
            Self::Certificate(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoDirectory => Code("certs.no-directory"),
            Self::Exists { .. } => Code("certs.exists"),
            Self::Authority { .. } => Code("certs.authority-request"),
            Self::Subject(_) | Self::Endpoint(_) => Code("certs.subject"),
            Self::Request(_) => Code("certs.request"),
            Self::Load(_) | Self::Host(_) | Self::Change(_) | Self::Certificate(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoDirectory => Some("add a directory: --kubeconfig-dir /etc/kubernetes".into()),
            Self::Exists { .. } => Some(
                "choose other directories with --cert-dir and --kubeconfig-dir, or move the file away".into(),
            ),
            Self::Authority { .. } => Some(
                "copy the certificate of the external CA there, without its key; then request the certificates that \
                 it signs"
                    .into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        if let Self::Load(e) = self { e.place() } else { None }
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Request(_) => ExitStatus::General,
            _ => self.inner().map_or(ExitStatus::Validation, Explain::exit_status),
        }
    }
}

/// One CSR to create.
pub(super) struct Wanted {
    /// The path without extension.
    pub path: PathBuf,
    /// The name in progress output.
    pub name: &'static str,
    pub identity: Identity,
    pub holder: Holder,
}

/// Where the key of a CSR is stored.
pub(super) enum Holder {
    /// In a new file beside the CSR.
    KeyFile,
    /// In a new kubeconfig for this server.
    Kubeconfig { server: String },
    /// The key is already in use, and stays where it is.
    InUse(PrivateKey),
}

/// Creates keys and CSRs for the requested control-plane certificates.
pub async fn generate_requests(context: Context<'_>, request: CsrRequest) -> Result<(), RequestsError> {
    let (labels, runtimes) = (Labels::OfNoConsequence, Runtimes::OfNoConsequence);
    let file = request.config.as_deref();
    let mut config = load_or_default(context, file, request.flags, labels, runtimes).await?;
    if let Some(directory) = request.certificates {
        config.cluster.certificates_dir = directory;
    }
    if request.kubeconfigs.as_os_str().is_empty() {
        return Err(RequestsError::NoDirectory);
    }
    let certificates = PathBuf::from(&config.cluster.certificates_dir);
    let of_pki = plan_pki(&config, &certificates, request.requested)?;
    let of_kubeconfigs = match request.requested {
        Requested::Everything => plan_kubeconfigs(context, &config, &request.kubeconfigs)?,
        Requested::Certificates | Requested::Certificate(_) => Vec::new(),
    };
    let groups = [(&certificates, &of_pki), (&request.kubeconfigs, &of_kubeconfigs)];
    let all = || of_pki.iter().chain(&of_kubeconfigs);
    all().try_for_each(|wanted| private_place::require_around(context, &wanted.path))?;
    check_absent(context.host, all())?;
    let _permit = Permit::for_part(context, Operation::CertsRequests)?;
    let count = of_pki.len() + of_kubeconfigs.len();
    let keys = KeyForge::ahead(config.cluster.key_algorithm(), count, 2);
    for (directory, group) in groups.into_iter().filter(|(_, group)| !group.is_empty()) {
        say_directory(context, directory);
        for wanted in group {
            make(context, &config.cluster.cluster_name, wanted, &keys)?;
        }
    }
    Ok(())
}

fn plan_pki(
    config: &InitConfiguration,
    directory: &Path,
    requested: Requested,
) -> Result<Vec<Wanted>, RequestsError> {
    let is_requested = |spec: &&CertificateSpec| match requested {
        Requested::Certificate(name) => spec.name == name,
        Requested::Everything | Requested::Certificates => !spec.is_authority(),
    };
    let leaves = CERTIFICATES.iter().filter(is_requested);
    let wanted = leaves.map(|spec| {
        if spec.is_authority() {
            return Err(RequestsError::Authority { name: spec.name });
        }
        let node = &config.node_registration.name;
        Ok(Wanted {
            path: directory.join(spec.base_name),
            name: spec.base_name,
            identity: spec.identity(&config.cluster, node, &config.local_api_endpoint)?,
            holder: Holder::KeyFile,
        })
    });
    wanted.collect()
}

fn plan_kubeconfigs(
    context: Context<'_>,
    config: &InitConfiguration,
    directory: &Path,
) -> Result<Vec<Wanted>, RequestsError> {
    let mut warnings = Vec::new();
    let mut wanted = Vec::new();
    for spec in &KUBECONFIG_FILES {
        let (server, warning) = spec.server_with_request(&config.cluster, &config.local_api_endpoint)?;
        warnings.extend(warning.filter(|warning| !warnings.contains(warning)));
        wanted.push(Wanted {
            path: directory.join(spec.file),
            name: spec.file,
            identity: spec.identity(&config.node_registration.name),
            holder: Holder::Kubeconfig { server },
        });
    }
    context.warn(warnings);
    Ok(wanted)
}

/// Fails if a file would be overwritten.
pub(super) fn check_absent<'a>(
    host: &dyn Observe,
    mut all: impl Iterator<Item = &'a Wanted>,
) -> Result<(), RequestsError> {
    all.try_for_each(|wanted| {
        let exists = |path: &Path| host.info(path).map(|info| info.is_some());
        let requested =
            exists(&with_extension(&wanted.path, "csr"))? || exists(&with_extension(&wanted.path, "key"))?;
        let what = match wanted.holder {
            Holder::Kubeconfig { .. } if exists(&wanted.path)? => "kube config:",
            Holder::Kubeconfig { .. } if requested => "csr:",
            Holder::KeyFile if requested => "key or CSR",
            _ => return Ok(()),
        };
        Err(RequestsError::Exists { what, path: wanted.path.clone() })
    })
}

/// Prints the directory that the following CSRs are written to.
pub(super) fn say_directory(context: Context<'_>, directory: &Path) {
    context.say(format!("generating keys and CSRs in {}", directory.display()));
}

/// Writes a CSR, and its key unless the key is already in use.
pub(super) fn make(
    context: Context<'_>,
    cluster_name: &str,
    wanted: &Wanted,
    keys: &KeyForge,
) -> Result<(), RequestsError> {
    let host = context.host;
    let new;
    let key = match &wanted.holder {
        Holder::InUse(key) => key,
        Holder::KeyFile | Holder::Kubeconfig { .. } => {
            new = keys.take()?;
            &new
        }
    };
    let request = CertificateRequest::new(key, &wanted.identity)?;
    match &wanted.holder {
        Holder::InUse(_) => {}
        Holder::KeyFile => pki_files::write_key(host, &with_extension(&wanted.path, "key"), key)?,
        Holder::Kubeconfig { server } => {
            let key = Secret::new(key.to_pem().as_bytes().to_vec());
            let credentials = Credentials::Certificate { certificate: Vec::new(), key };
            let user = &wanted.identity.common_name;
            let kubeconfig = Kubeconfig::new(server, cluster_name, user, &[], &credentials);
            write(host, &wanted.path, kubeconfig.render().as_bytes())?;
        }
    }
    write(host, &with_extension(&wanted.path, "csr"), request.to_pem().as_bytes())?;
    context.tell(Item::new("request", wanted.name, "created", format!("  {}", wanted.name)).into());
    Ok(())
}

fn write(host: &dyn Host, path: &Path, content: &[u8]) -> Result<(), RequestsError> {
    if let Some(parent) = path.parent() {
        host.create_directories(parent, DIRECTORY_MODE)?;
    }
    Ok(host.write_file(&FileSpec::new(path, PRIVATE_MODE, content))?)
}

/// Appends an extension, even if the name already contains a dot.
fn with_extension(path: &Path, extension: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(format!(".{extension}"));
    path.into()
}
