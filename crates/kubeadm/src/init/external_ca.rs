//! External CA mode: `ca.crt` exists and `ca.key` does not, so everything that the CA signs must exist already.
//!
//! Corresponds to upstream's `UsingExternalCA` and `ValidateKubeconfigsForExternalCA`.

use std::path::{Path, PathBuf};

use cluster::api::endpoint::EndpointError;
use cluster::api::internal::InitConfiguration;
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use pki::{Certificate, PeriodError};
use thiserror::Error;

use crate::actions::certificates::existing_kubeconfig::{self, ExistingKubeconfigError};
use crate::control_plane::plan::AuthorityKeys;
use crate::observed::certificates::authority::{AuthorityError, KeyPlace, key_place};
use crate::observed::certificates::files::{PairPaths, load_chain};
use crate::observed::certificates::period::PeriodWatch;
use crate::{Context, Difference};

/// A file that the owner of an external CA must provide is missing or invalid.
#[derive(Debug, Error)]
pub enum ExternalCaError {
    /// A certificate or key is missing or invalid.
    #[error("invalid or incomplete {mode}")]
    Incomplete {
        /// `external CA` or `external front-proxy CA`.
        mode: &'static str,
        source: AuthorityError,
    },
    #[error("the {file} file does not exists or it is not valid")]
    Kubeconfig { file: &'static str, source: ExistingKubeconfigError },
    #[error("the {file} file does not exists or it is not valid: stat {path}: no such file or directory")]
    NoKubeconfig { file: &'static str, path: PathBuf },
    /// The CA certificate has expired or is not valid yet.
    #[error("the CA certificate {path} cannot be used")]
    Period { path: PathBuf, source: PeriodError },
    /// The server address that the kubeconfigs should have cannot be determined.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
}

impl Explain for ExternalCaError {
    fn code(&self) -> Code {
        match self {
            Self::Period { source: PeriodError::NotYetValid(_), .. } => Code("certs.clock-skew"),
            Self::Period { .. } => Code("certs.expired-authority"),
            Self::Incomplete { .. }
            | Self::Kubeconfig { .. }
            | Self::NoKubeconfig { .. }
            | Self::Endpoint(_) => Code("init.external-ca-incomplete"),
        }
    }

    fn help(&self) -> Option<String> {
        let detail = match self {
            Self::Period { source: PeriodError::NotYetValid(_), .. } => {
                return Some("check the clock of this host, and correct it: timedatectl".into());
            }
            Self::Period { path, .. } => {
                return Some(format!("move {} and its key away; a new CA is then created", path.display()));
            }
            Self::Incomplete { source, .. } => source.detail().map(|detail| format!("{detail}; ")),
            _ => None,
        };
        Some(format!(
            "{}generate certificate signing requests with `kubeadm certs generate-csr`, have them signed, and save \
             the certificates beside their keys",
            detail.unwrap_or_default()
        ))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

/// Whether the key of each CA is on this host or external.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owners {
    pub cluster: AuthorityKeys,
    /// An external front-proxy CA affects only which files may be missing.
    pub front_proxy: AuthorityKeys,
}

/// Detects external CAs. Fails if a CA is external and a file that it signs is missing.
pub fn detect(
    context: Context<'_>,
    config: &InitConfiguration,
    kubeconfigs: &Path,
) -> Result<Owners, ExternalCaError> {
    let mut watch = PeriodWatch::default();
    let cluster = whose_key(context, &mut watch, config, "ca", "external CA")?;
    if cluster == AuthorityKeys::External {
        check_kubeconfigs(context, config, kubeconfigs)?;
    }
    let front_proxy = whose_key(context, &mut watch, config, "front-proxy-ca", "external front-proxy CA")?;
    Ok(Owners { cluster, front_proxy })
}

fn whose_key(
    context: Context<'_>,
    watch: &mut PeriodWatch,
    config: &InitConfiguration,
    authority: &str,
    mode: &'static str,
) -> Result<AuthorityKeys, ExternalCaError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let root = PairPaths::of(directory, authority).certificate;
    // A missing CA is not external. A damaged one is reported when it is used.
    let Some((found, _)) = load_chain(context.host, &root).ok().filter(|(root, _)| root.is_ca()) else {
        return Ok(AuthorityKeys::Here);
    };
    // kubeadm only warns, writes everything, and then times out because the components trust no certificate.
    if context.does(Difference::RefusesInvalidCas)
        && let Err(source) = found.validity().check(context.clock.now())
    {
        return Err(ExternalCaError::Period { path: root, source });
    }
    match key_place(context, watch, directory, authority) {
        Ok(KeyPlace::Here) => Ok(AuthorityKeys::Here),
        Ok(KeyPlace::Elsewhere) => Ok(AuthorityKeys::External),
        Err(source) => Err(ExternalCaError::Incomplete { mode, source }),
    }
}

/// The kubeconfigs, in the order in which kubeadm checks them.
const FILES: [&str; 5] = ["controller-manager", "scheduler", "admin", "super-admin", "kubelet"];

fn check_kubeconfigs(
    context: Context<'_>,
    config: &InitConfiguration,
    directory: &Path,
) -> Result<(), ExternalCaError> {
    let root = PairPaths::of(Path::new(&config.cluster.certificates_dir), "ca").certificate;
    let trusted: Vec<Certificate> = load_chain(context.host, &root)
        .map(|(first, rest)| std::iter::once(first).chain(rest).collect())
        .unwrap_or_default();
    for spec in FILES.iter().filter_map(|name| KUBECONFIG_FILES.iter().find(|spec| spec.name == *name)) {
        let file = spec.file;
        let path = directory.join(file);
        let (server, _) = spec.server_with_request(&config.cluster, &config.local_api_endpoint)?;
        let checked = existing_kubeconfig::check(context.host, &path, &server, &trusted);
        match checked.map_err(|source| ExternalCaError::Kubeconfig { file, source })? {
            Some(events) => events.into_iter().for_each(|event| context.tell(event)),
            None => return Err(ExternalCaError::NoKubeconfig { file, path }),
        }
    }
    Ok(())
}
