//! Putting certificates to use that an authority elsewhere has signed.
//!
//! They come as `certs generate-csr` leaves room for them: `apiserver.crt` beside `apiserver.key`, `admin.conf.crt` beside
//! `admin.conf`. The reference leaves checking and copying to people.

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
use crate::context::lock;
use crate::observed::certificates::files::{PairPaths, load_certificates, load_key};

const PRIVATE_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;
/// Requests for everything are usually made with the directory of certificates below that of kubeconfigs.
const BELOW: &str = "pki";

/// What is imported, and where to.
#[derive(Clone, Debug)]
pub struct ImportRequest {
    /// Where signed certificates are.
    pub from: PathBuf,
    /// Where certificates of the cluster are.
    pub certificates: CertsRequest,
    /// What becomes of the components that use them.
    pub components: Components,
}

/// Why nothing was imported.
#[derive(Debug, Error)]
pub enum ImportError {
    /// The configuration, an authority or a component.
    #[error(transparent)]
    Certs(#[from] CertsError),
    /// There is nothing.
    #[error("there is no signed certificate in {directory}")]
    Nothing {
        /// Where it was looked for.
        directory: PathBuf,
    },
    /// Nobody can tell whether the right CA has signed them.
    #[error("the certificate of the CA is missing: there is neither {installed} nor {delivered}")]
    NoAuthority {
        /// Where the cluster has it.
        installed: PathBuf,
        /// Where it may come from.
        delivered: PathBuf,
    },
    /// Some certificates are not what is needed.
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

/// A certificate that the cluster has use for.
struct Wanted {
    name: &'static str,
    /// Its file without extension, in the directory of certificates or in that of kubeconfigs.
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

/// A signed certificate with what belongs to it.
struct Signed {
    wanted: Wanted,
    path: PathBuf,
    certificates: Vec<Certificate>,
    key: PrivateKey,
    /// What it becomes a part of.
    kubeconfig: Option<Kubeconfig>,
}

/// The certificate of a CA whose key is elsewhere.
struct Authority {
    base_name: &'static str,
    certificate: Certificate,
    /// The file that came with what it has signed, if the cluster has none yet.
    delivered: Option<Vec<u8>>,
}

/// Everything that was found in a directory.
struct Delivery {
    signed: Vec<Signed>,
    authorities: Vec<Authority>,
}

/// Checks every certificate in a directory, and puts them to use if all are right.
pub async fn import(context: Context<'_>, request: &ImportRequest) -> Result<Aftermath, ImportError> {
    let loaded = configuration::load(context, &request.certificates, "import", Story::Told).await;
    let Found { config, .. } = loaded.map_err(CertsError::from)?;
    let _lock = lock::of_parts(context, "certs import")?;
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
    Ok(components::put_to_use(context, &config, request.components, &new, kubelet).await?)
}

fn find(context: Context<'_>, config: &InitConfiguration, from: &Path) -> Result<Delivery, ImportError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let (mut found, mut unfit, mut authorities) = (Vec::new(), Vec::new(), Vec::new());
    for wanted in wanted(config) {
        let Some(path) = delivered_file(context.host, from, &wanted)? else { continue };
        // Its key and its request are beside it.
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

/// The certificate of a CA: that of the cluster, or on a new machine the one that was delivered.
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
            // Whoever could exchange it would decide whom the cluster trusts.
            private_place::require_around(context, &path)?;
            let certificate = stored::load_existing(host, place, base_name)?;
            return Ok(Authority { base_name, certificate, delivered: host.read(&path)? });
        }
    }
    let delivered = PairPaths::of(&from.join(BELOW), base_name).certificate;
    Err(ImportError::NoAuthority { installed, delivered })
}

/// Everything that can be signed elsewhere.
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
        // What etcd reads as its own user are copies of what it has had so far.
        if !path.starts_with(ETCD_CERTIFICATES) && host.info(&path)?.is_some() {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Reads what was signed, and the key: that beside it, or else the one in use.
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
    // What came with the request holds a key, and nothing that people have added to their file.
    if let Ok(present) = load_kubeconfig(host, Path::new(&path))
        && present.current_user().is_some()
    {
        kubeconfig = present;
    }
    stored::embed(&mut kubeconfig, &[authority], &signed.certificates, &signed.key);
    let text = kubeconfig.render();
    Ok(replace_file(host, FileSpec::new(Path::new(&path), PRIVATE_MODE, text.as_bytes()))?)
}
