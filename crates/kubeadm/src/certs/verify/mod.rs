//! `pki verify`: compares a certificates directory, however it was created, with what a configuration needs.
//!
//! Changes nothing, and never shows private key material.

mod certificate;
mod kubeconfig;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::certificates::API_SERVER_ETCD_CLIENT;
use cluster::artifacts::layout::KUBERNETES_DIR;
use cluster::artifacts::pki_plan::{PkiEntry, PkiFile, PlannedCertificate};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, FileKind, HostError, Observe};
use jiff::Timestamp;
use pki::{Certificate, PrivateKey};
use thiserror::Error;

use super::configuration::CertsRequest;
use super::plan::{self, PlanError};
use crate::Context;
use crate::observed::certificates::files::{FileFault, PairPaths, load_certificates, load_key};
use crate::preflight::extra::certificates_of_signer;

/// The options of `pki verify`.
#[derive(Clone, Debug)]
pub struct VerifyRequest {
    pub certificates: CertsRequest,
    /// The certificates directory, whose parent holds the kubeconfigs; `None` for this node's own files.
    pub directory: Option<PathBuf>,
    /// Whether the files are those of a host that runs only etcd.
    pub is_etcd_host: bool,
}

/// The severity of a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PkiSeverity {
    /// The cluster works despite the difference.
    Harmless,
    /// A file is missing, and `init` will create it.
    Missing,
    /// A component will reject the file, or it is unsafe.
    Wrong,
}

/// One difference from what `init` would create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub file: PathBuf,
    pub field: &'static str,
    pub found: String,
    pub wanted: String,
    pub verdict: PkiSeverity,
}

/// The result of a comparison.
#[derive(Clone, Debug)]
pub struct Verified {
    pub directory: PathBuf,
    /// How many files were compared.
    pub files: usize,
    pub differences: Vec<Difference>,
}

impl Verified {
    /// The worst severity; `None` if there are no differences.
    pub fn verdict(&self) -> Option<PkiSeverity> {
        self.differences.iter().map(|difference| difference.verdict).max()
    }
}

/// Why nothing could be compared.
#[derive(Debug, Error)]
pub enum VerifyError {
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("there is no directory {0}")]
    NoDirectory(PathBuf),
}

impl Explain for VerifyError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Plan(e) => e,
            Self::Host(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoDirectory(_) => Code("pki.no-directory"),
            Self::Plan(_) | Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoDirectory(_) => {
                Some("name the directory that has ca.crt: kubewright pki verify DIRECTORY".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Compares a directory with the configuration.
pub async fn verify(context: Context<'_>, request: &VerifyRequest) -> Result<Verified, VerifyError> {
    let mut config =
        plan::load(context, &request.certificates, "pki verify").await.map_err(PlanError::from)?;
    let kubeconfigs = match &request.directory {
        Some(directory) => {
            config.cluster.certificates_dir = directory.display().to_string();
            directory.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
        }
        None => Path::new(KUBERNETES_DIR),
    };
    let directory = PathBuf::from(&config.cluster.certificates_dir);
    if context.host.list(&directory)?.is_none() {
        return Err(VerifyError::NoDirectory(directory));
    }
    let mut plan = plan::of(&config).map_err(PlanError::from)?;
    if request.is_etcd_host {
        plan.retain(|entry| is_on_etcd_host(context.host, entry));
    }
    let mut checker = Checker {
        host: context.host,
        now: context.clock.now(),
        key_type: config.cluster.key_algorithm().to_string(),
        authorities: authorities(context.host, &plan),
        differences: Vec::new(),
    };
    for entry in &plan {
        match (&entry.certificate, &entry.server) {
            (Some(wanted), Some(server)) => checker.kubeconfig(entry, kubeconfigs, wanted, server),
            (Some(wanted), None) => checker.pair(entry, wanted),
            (None, _) => checker.key_pair(entry),
        }
    }
    if let Some(count) = certificates_of_signer(context.host, &directory).filter(|count| *count > 1) {
        let file = PairPaths::of(&directory, "ca").certificate;
        let found = format!("{count} certificates, with which kube-controller-manager does not start");
        checker.wrong(&file, "file", &found, "only the certificate that belongs to ca.key");
    }
    checker.surplus(&directory, &plan)?;
    let files = plan.iter().map(|entry| entry.files.len()).sum();
    Ok(Verified { directory, files, differences: checker.differences })
}

/// Whether a host with only etcd needs these files. It may also keep the API servers' client certificate.
fn is_on_etcd_host(host: &dyn Observe, entry: &PkiEntry) -> bool {
    let is_kept = || entry.files.iter().any(|file| host.exists(Path::new(&file.path)));
    entry.name.starts_with("etcd-") || entry.name == API_SERVER_ETCD_CLIENT.name && is_kept()
}

/// A CA as it was found.
struct Authority {
    name: &'static str,
    file: PathBuf,
    certificate: Option<Certificate>,
    /// Whether the CA key exists, so that missing certificates can be signed.
    signs: bool,
    /// Whether any file exists of a pair that this CA is to sign.
    has_signed: bool,
}

fn authorities(host: &dyn Observe, plan: &[PkiEntry]) -> Vec<Authority> {
    let is_there = |file: &PkiFile| host.exists(Path::new(&file.path));
    let signed_by = |entry: &PkiEntry, name| {
        entry.certificate.as_ref().is_some_and(|certificate| certificate.authority == Some(name))
    };
    let own = plan.iter().filter_map(|entry| match (&entry.certificate, entry.files.as_slice()) {
        (Some(PlannedCertificate { authority: None, .. }), [certificate, key]) => {
            Some((entry.name, certificate, key))
        }
        _ => None,
    });
    own.map(|(name, certificate, key)| {
        let file = PathBuf::from(&certificate.path);
        let signed = plan.iter().filter(|entry| signed_by(entry, name) && entry.server.is_none());
        Authority {
            name,
            certificate: load_certificates(host, &file).ok().map(|mut all| all.swap_remove(0)),
            signs: is_there(key),
            has_signed: signed.flat_map(|entry| &entry.files).any(is_there),
            file,
        }
    })
    .collect()
}

struct Checker<'a> {
    host: &'a dyn Observe,
    now: Timestamp,
    /// The key algorithm that the configuration asks for.
    key_type: String,
    authorities: Vec<Authority>,
    differences: Vec<Difference>,
}

impl Checker<'_> {
    /// Checks a certificate and its key.
    fn pair(&mut self, entry: &PkiEntry, wanted: &PlannedCertificate) {
        let [certificate_file, key_file] = entry.files.as_slice() else { return };
        let certificate_path = Path::new(&certificate_file.path);
        let certificates = load_certificates(self.host, certificate_path);
        let key = load_key(self.host, Path::new(&key_file.path));
        self.mode(key_file);
        self.hidden_key(certificate_path);
        let absent = self.absent(entry, wanted);
        if let Err(fault) = &certificates {
            self.unusable(certificate_path, fault, "a certificate", absent);
        }
        if let Err(fault) = &key {
            let is_elsewhere = wanted.authority.is_none() && certificates.is_ok();
            let verdict = match (is_elsewhere, &certificates) {
                // The key of an external CA is not expected here.
                (true, _) => PkiSeverity::Harmless,
                (_, Ok(_)) => PkiSeverity::Wrong,
                (_, Err(_)) => absent,
            };
            self.unusable(Path::new(&key_file.path), fault, "a private key", verdict);
        }
        if let Ok(certificates) = &certificates {
            self.certificate(certificate_path, certificates, wanted);
            if let (Some(certificate), Ok(key)) = (certificates.first(), &key)
                && !certificate.matches_key(key)
            {
                let wanted = format!("the key of {}", certificate_path.display());
                self.wrong(Path::new(&key_file.path), "key", "the key of another certificate", &wanted);
            }
        }
    }

    /// The severity of a missing certificate, which depends on whether `init` can create it.
    fn absent(&self, entry: &PkiEntry, wanted: &PlannedCertificate) -> PkiSeverity {
        let signer = wanted.authority.unwrap_or(entry.name);
        let signer = self.authorities.iter().find(|authority| authority.name == signer);
        let can_be_made = signer.is_some_and(|signer| match wanted.authority {
            Some(_) => signer.signs || signer.certificate.is_none(),
            // A new CA would not match the existing certificates.
            None => !signer.has_signed,
        });
        if can_be_made { PkiSeverity::Missing } else { PkiSeverity::Wrong }
    }

    fn certificate(&mut self, file: &Path, found: &[Certificate], wanted: &PlannedCertificate) {
        let authority = self.authorities.iter().find(|authority| Some(authority.name) == wanted.authority);
        let authority = authority.and_then(|it| Some((it.file.as_path(), it.certificate.as_ref()?)));
        let expected = certificate::Expected { wanted, authority, key_type: &self.key_type, now: self.now };
        let remarks = certificate::compare(found, &expected);
        self.differences.extend(remarks.into_iter().map(|remark| remark.of(file)));
    }

    /// Checks the service account key and its public key.
    fn key_pair(&mut self, entry: &PkiEntry) {
        let [private, public] = entry.files.as_slice() else { return };
        self.mode(private);
        self.hidden_key(Path::new(&public.path));
        let public_path = Path::new(&public.path);
        let found = self.host.read(public_path).ok().flatten();
        match load_key(self.host, Path::new(&private.path)) {
            Ok(key) => match found.map(|pem| pki::PublicKey::parse_all_pem(&pem)) {
                None => self.add(public_path, "file", "missing", "a public key", PkiSeverity::Missing),
                Some(Ok(keys)) if keys.contains(key.public_key()) => {}
                Some(_) => {
                    let wanted = format!("the public half of {}", private.path);
                    self.wrong(public_path, "key", "another key, or none", &wanted);
                }
            },
            Err(fault) => {
                let verdict = if found.is_some() { PkiSeverity::Wrong } else { PkiSeverity::Missing };
                self.unusable(Path::new(&private.path), &fault, "a private key", verdict);
                if found.is_none() {
                    self.add(public_path, "file", "missing", "a public key", verdict);
                }
            }
        }
    }

    /// Reports a secret file that other users can access.
    fn mode(&mut self, file: &PkiFile) {
        if let Some(mode) = self.open_to_others(Path::new(&file.path)) {
            self.wrong(Path::new(&file.path), "permissions", &mode, &format!("{:04o}", file.mode));
        }
    }

    /// Reports a private key that other users can read. Any file can contain one, for example after a certificate.
    fn hidden_key(&mut self, path: &Path) {
        let text = self.host.read(path).ok().flatten().unwrap_or_default();
        if PrivateKey::is_in(&text)
            && let Some(mode) = self.open_to_others(path)
        {
            let found = format!("{mode}, with a private key in it");
            self.wrong(path, "permissions", &found, "0600, or no private key");
        }
    }

    /// The mode of a file that others can read or change.
    fn open_to_others(&self, path: &Path) -> Option<String> {
        const OTHERS: u32 = 0o007;
        let info = self.host.info(&self.host.canonical(path).ok()??).ok()??;
        (info.kind == FileKind::File && info.mode & OTHERS != 0).then(|| format!("{:04o}", info.mode))
    }

    /// Reports files that are not in the plan.
    fn surplus(&mut self, directory: &Path, plan: &[PkiEntry]) -> Result<(), HostError> {
        let planned: BTreeSet<&Path> =
            plan.iter().flat_map(|entry| &entry.files).map(|file| Path::new(&file.path)).collect();
        for folder in [directory.to_path_buf(), directory.join("etcd")] {
            for name in self.host.list(&folder)?.unwrap_or_default() {
                let path = folder.join(name);
                let is_file = self.host.info(&path)?.is_some_and(|info| info.kind != FileKind::Directory);
                if is_file && !planned.contains(path.as_path()) {
                    self.add(&path, "file", "a file that nothing reads", "none", PkiSeverity::Harmless);
                    self.hidden_key(&path);
                }
            }
        }
        Ok(())
    }

    /// Reports a file that is missing or unusable. `absent` is the severity if it is missing.
    fn unusable(&mut self, path: &Path, fault: &FileFault, wanted: &str, absent: PkiSeverity) {
        match fault {
            FileFault::Missing { .. } => self.add(path, "file", "missing", wanted, absent),
            other => {
                let detail = other.detail().map(|detail| format!(" ({detail})")).unwrap_or_default();
                self.wrong(path, "file", &format!("{other}{detail}"), wanted);
            }
        }
    }

    fn wrong(&mut self, path: &Path, field: &'static str, found: &str, wanted: &str) {
        self.add(path, field, found, wanted, PkiSeverity::Wrong);
    }

    fn add(&mut self, path: &Path, field: &'static str, found: &str, wanted: &str, verdict: PkiSeverity) {
        let (found, wanted) = (found.to_owned(), wanted.to_owned());
        self.differences.push(Difference { file: path.into(), field, found, wanted, verdict });
    }
}
