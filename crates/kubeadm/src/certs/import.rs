//! `certs import`: installs certificates that an external CA has signed.
//!
//! The files follow the layout of `certs generate-csr`: `apiserver.crt` beside `apiserver.key`, `admin.conf.crt` beside
//! `admin.conf`. kubeadm leaves checking and copying them to the administrator.

use std::path::{Path, PathBuf};

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::layout::{self, KUBERNETES_DIR};
use cluster::artifacts::static_pod::ETCD_CERTIFICATES;
use host::diagnostic::{ExitStatus, Fault};
use host::files::FileSpec;
use host::{Code, Explain, Host, HostError, Observe};
use pki::{Certificate, CertificateRequest, ExtendedUsage, PrivateKey};
use thiserror::Error;

use super::catalog::renewables;
use super::components::{self, Aftermath, Components, Kubelet};
use super::configuration::{self, CertsRequest, Found, Story};
use super::delivered::{Expected, faults};
use super::error::CertsError;
use super::expiration::KUBELET_CLIENT;
use super::private_place;
use super::stored::{self, load_kubeconfig};
use crate::Context;
use crate::actions::host::replacement::replace as replace_file;
use crate::context::event::Item;
use crate::observed::certificates::files::{PairPaths, load_certificates, load_key};
use crate::situation::{Operation, Permit};

const PRIVATE_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;
/// The subdirectory that is searched too: `generate-csr` is usually run with the certificates directory inside the kubeconfig
/// directory.
const BELOW: &str = "pki";

/// The options of `certs import`.
#[derive(Clone, Debug)]
pub struct ImportRequest {
    /// The directory with the signed certificates.
    pub from: PathBuf,
    pub certificates: CertsRequest,
    /// Whether to restart the components that use the certificates.
    pub components: Components,
}

/// Why nothing was imported.
#[derive(Debug, Error)]
pub enum ImportError {
    /// A problem with the configuration, a CA or a component.
    #[error(transparent)]
    Certs(#[from] CertsError),
    #[error("there is no signed certificate in {directory}")]
    Nothing { directory: PathBuf },
    /// Without the CA certificate, the signatures cannot be verified.
    #[error("the certificate of the CA is missing: there is neither {installed} nor {delivered}")]
    NoAuthority {
        /// The path in the cluster's certificates directory.
        installed: PathBuf,
        /// The path in the import directory.
        delivered: PathBuf,
    },
    #[error("{} of the signed certificates cannot be used", .0.len())]
    Unfit(Vec<Fault>),
}

impl From<HostError> for ImportError {
    fn from(error: HostError) -> Self {
        Self::Certs(error.into())
    }
}

impl Explain for ImportError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Certs(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Nothing { .. } => Code("certs.nothing-signed"),
            Self::NoAuthority { .. } => Code("certs.no-ca"),
            Self::Unfit(_) => Code("certs.unfit"),
            Self::Certs(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Nothing { .. } => Some(
                "save each certificate beside its key as NAME.crt, and those for kubeconfig files as, for example, admin.conf.crt".into(),
            ),
            Self::NoAuthority { delivered, .. } => Some(format!(
                "ask the CA's owner for its certificate, not its key, save it as {}, and run the command again",
                delivered.display()
            )),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::Unfit(faults) => faults.clone(),
            _ => self.inner().map(Explain::faults).unwrap_or_default(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// A certificate that the cluster needs.
struct Wanted {
    name: &'static str,
    /// The file name without extension, in the certificates directory or the kubeconfig directory.
    stem: &'static str,
    authority: &'static str,
    usages: &'static [ExtendedUsage],
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Pair,
    Kubeconfig,
}

/// A signed certificate with its chain and key.
struct Signed {
    wanted: Wanted,
    path: PathBuf,
    certificates: Vec<Certificate>,
    key: PrivateKey,
    /// The kubeconfig to embed the certificate in, if it belongs in one.
    kubeconfig: Option<Kubeconfig>,
}

/// The certificate of an external CA.
struct Authority {
    base_name: &'static str,
    certificate: Certificate,
    /// The content of the CA's file in the import directory, if the node does not have that file yet.
    delivered: Option<Vec<u8>>,
}

/// Everything that was found in the import directory.
struct Delivery {
    signed: Vec<Signed>,
    authorities: Vec<Authority>,
}

/// Checks every certificate in a directory, and installs them only if all pass.
pub async fn import(context: Context<'_>, request: &ImportRequest) -> Result<Aftermath, ImportError> {
    let loaded = configuration::load(context, &request.certificates, "import", Story::Told).await;
    let Found { config, .. } = loaded.map_err(CertsError::from)?;
    let permit = Permit::for_part(context, Operation::CertsImport)?;
    let Delivery { signed, authorities } = find(context, &config, &request.from)?;
    for Authority { base_name, delivered, .. } in &authorities {
        let Some(content) = delivered else { continue };
        let path = PairPaths::of(Path::new(&config.cluster.certificates_dir), base_name).certificate;
        if let Some(directory) = path.parent() {
            context.host.create_directories(directory, 0o755)?;
        }
        context.host.write_file(&FileSpec::new(&path, PUBLIC_MODE, content))?;
    }
    for signed in &signed {
        install(context.host, &config, signed)?;
        let name = signed.wanted.name;
        context.tell(Item::new("certificate", name, "imported", format!("{name} imported")).into());
    }
    let is_new = |name: &str| signed.iter().any(|signed| signed.wanted.name == name);
    let mut new = renewables(&config.cluster);
    new.retain(|renewable| is_new(renewable.name));
    let kubelet = if is_new(KUBELET_CLIENT) { Kubelet::HasNew } else { Kubelet::HasNone };
    Ok(components::put_to_use(context, &permit, &config, request.components, &new, kubelet).await?)
}

fn find(context: Context<'_>, config: &InitConfiguration, from: &Path) -> Result<Delivery, ImportError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let (mut found, mut unfit, mut authorities) = (Vec::new(), Vec::new(), Vec::new());
    for wanted in wanted(config) {
        let Some(path) = delivered_file(context.host, from, &wanted)? else { continue };
        // The directory must be private, because the key and the CSR are in it too.
        private_place::require_around(context, &path)?;
        let (name, base_name) = (path.display().to_string(), wanted.authority);
        let signed = read(context.host, directory, wanted, path);
        if !authorities.iter().any(|it: &Authority| it.base_name == base_name) {
            authorities.push(authority(context, directory, from, base_name)?);
        }
        let signer = authorities.iter().find(|authority| authority.base_name == base_name);
        let problems = match &signed {
            Ok(signed) => {
                signer.map(|signer| objections(context, signed, &signer.certificate)).unwrap_or_default()
            }
            Err(error) => vec![host::Diagnostic::of(error).one_line()],
        };
        let fault = |message| Fault { place: Some(name.clone()), message, suggestion: None };
        unfit.extend(problems.into_iter().map(fault));
        found.extend(signed.ok());
    }
    match (found.is_empty(), unfit.is_empty()) {
        (_, false) => Err(ImportError::Unfit(unfit)),
        (true, true) => Err(ImportError::Nothing { directory: from.into() }),
        (false, true) => Ok(Delivery { signed: found, authorities }),
    }
}

/// Loads a CA certificate: the installed one or, on a new machine, the one in the import directory.
fn authority(
    context: Context<'_>,
    directory: &Path,
    from: &Path,
    base_name: &'static str,
) -> Result<Authority, ImportError> {
    let host = context.host;
    let installed = PairPaths::of(directory, base_name).certificate;
    if host.info(&installed)?.is_some() {
        let certificate = stored::load_existing(host, directory, base_name)?;
        return Ok(Authority { base_name, certificate, delivered: None });
    }
    for place in [from, &from.join(BELOW)] {
        let path = PairPaths::of(place, base_name).certificate;
        if host.info(&path)?.is_some() {
            // A user who could replace this file would decide whom the cluster trusts.
            private_place::require_around(context, &path)?;
            let certificate = stored::load_existing(host, place, base_name)?;
            return Ok(Authority { base_name, certificate, delivered: host.read(&path)? });
        }
    }
    let delivered = PairPaths::of(&from.join(BELOW), base_name).certificate;
    Err(ImportError::NoAuthority { installed, delivered })
}

/// Every certificate that an external CA can sign for this node.
fn wanted(config: &InitConfiguration) -> Vec<Wanted> {
    let pairs = CERTIFICATES.iter().filter(|spec| spec.belongs_to(&config.cluster)).filter_map(|spec| {
        let authority = CERTIFICATES.iter().find(|other| Some(other.name) == spec.authority)?;
        let (name, stem, usages) = (spec.name, spec.base_name, spec.usages);
        Some(Wanted { name, stem, authority: authority.base_name, usages, kind: Kind::Pair })
    });
    let kubeconfigs = KUBECONFIG_FILES.iter().map(|spec| Wanted {
        name: spec.file,
        stem: spec.file,
        authority: "ca",
        usages: &[ExtendedUsage::ClientAuth],
        kind: Kind::Kubeconfig,
    });
    pairs.chain(kubeconfigs).collect()
}

fn delivered_file(host: &dyn Observe, from: &Path, wanted: &Wanted) -> Result<Option<PathBuf>, HostError> {
    for directory in [from, &from.join(BELOW)] {
        let path = directory.join(format!("{}.crt", wanted.stem));
        // Skip the copies that etcd reads when it runs as its own user: they are the old certificates.
        if !path.starts_with(ETCD_CERTIFICATES) && host.info(&path)?.is_some() {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Reads a signed certificate and its key: the key beside it, or else the key in use.
fn read(host: &dyn Observe, directory: &Path, wanted: Wanted, path: PathBuf) -> Result<Signed, CertsError> {
    let certificates = load_certificates(host, &path)
        .map_err(|source| CertsError::Existing { base_name: wanted.stem.into(), source })?;
    let beside = |extension| path.with_extension(extension);
    let or_in_use = |beside: PathBuf, in_use: PathBuf| {
        Ok::<_, CertsError>(if host.info(&beside)?.is_some() { beside } else { in_use })
    };
    match wanted.kind {
        Kind::Pair => {
            let in_use = PairPaths::of(directory, wanted.stem).key;
            let key = load_key(host, &or_in_use(beside("key"), in_use)?);
            let key = key.map_err(|source| CertsError::Key { name: wanted.name, source })?;
            Ok(Signed { wanted, path, certificates, key, kubeconfig: None })
        }
        Kind::Kubeconfig => {
            let in_use = layout::join(KUBERNETES_DIR, wanted.stem).into();
            let file = or_in_use(beside(""), in_use)?;
            let kubeconfig = load_kubeconfig(host, &file)?;
            let key = stored::embedded_key(&kubeconfig, &file)?;
            Ok(Signed { wanted, path, certificates, key, kubeconfig: Some(kubeconfig) })
        }
    }
}

fn objections(context: Context<'_>, signed: &Signed, authority: &Certificate) -> Vec<String> {
    let request = context.host.read(&signed.path.with_extension("csr")).ok().flatten();
    let request = request.and_then(|pem| CertificateRequest::from_pem(&pem).ok());
    let (key, usages) = (&signed.key, signed.wanted.usages);
    let expected = Expected { key, authority, usages, request: request.as_ref() };
    faults(&signed.certificates, &expected, context.clock.now())
}

fn install(host: &dyn Host, config: &InitConfiguration, signed: &Signed) -> Result<(), ImportError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let Some(mut kubeconfig) = signed.kubeconfig.clone() else {
        let paths = PairPaths::of(directory, signed.wanted.stem);
        return Ok(stored::replace_pair(host, &paths, &signed.certificates, &signed.key)?);
    };
    let authority = stored::load_existing(host, directory, signed.wanted.authority)?;
    let path = layout::join(KUBERNETES_DIR, signed.wanted.stem);
    // Prefer the installed kubeconfig: the one from the CSR has a key, but none of the user's additions.
    if let Ok(present) = load_kubeconfig(host, Path::new(&path))
        && present.current_user().is_some()
    {
        kubeconfig = present;
    }
    stored::embed(&mut kubeconfig, &[authority], &signed.certificates, &signed.key);
    let text = kubeconfig.render();
    Ok(replace_file(host, FileSpec::new(Path::new(&path), PRIVATE_MODE, text.as_bytes()))?)
}
