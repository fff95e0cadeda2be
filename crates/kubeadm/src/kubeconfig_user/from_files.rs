//! Builds a kubeconfig from an existing certificate and key. With `kubectl config` this takes four commands.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::{self, Cluster, Credentials, Kubeconfig, User};
use host::diagnostic::ExitStatus;
use host::files::FileSpec;
use host::{Code, Explain, HostError, Observe, Secret, ShellWord};
use pki::Certificate;
use thiserror::Error;

use crate::Context;
use crate::actions::host::replacement::replace;
use crate::certs::KubeconfigFault;
use crate::certs::stored::load_kubeconfig;
use crate::observed::certificates::files::{FileFault, load_certificates, load_key};

/// The file contains a private key.
const MODE: u32 = 0o600;

/// The inputs of the kubeconfig.
#[derive(Clone, Debug)]
pub struct MakeRequest {
    /// The kubeconfig to write. If it exists, its other entries are kept.
    pub file: PathBuf,
    /// The URL of the API server.
    pub server: String,
    /// The CA certificate that verifies the server.
    pub authority: PathBuf,
    /// The client certificate, optionally followed by intermediates.
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The name of the cluster entry.
    pub cluster: String,
    /// Whether the user chose the cluster's name. An existing, different entry is replaced only if its name was chosen.
    pub cluster_is_named: bool,
    /// The name of the user entry; `None` for the certificate's common name.
    pub user: Option<String>,
    /// The name of the context; `None` for `USER@CLUSTER`.
    pub context: Option<String>,
}

/// Why the file was not written.
#[derive(Debug, Error)]
pub enum MakeError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// A certificate or the key cannot be read.
    #[error("the files for the kubeconfig cannot be used")]
    File(#[from] FileFault),
    #[error("{file} exists and is not a kubeconfig file")]
    Existing { file: PathBuf, source: KubeconfigFault },
    /// An entry would be lost.
    #[error("{file} already has a different {kind} named {name:?}")]
    Taken {
        file: PathBuf,
        /// `cluster`, `user` or `context`, which is also the flag that names it.
        kind: &'static str,
        name: String,
    },
    #[error("{key} is not the key of {certificate}")]
    OtherKey { key: PathBuf, certificate: PathBuf },
    #[error("{server:?} is not the URL of an API server")]
    Server { server: String },
}

impl Explain for MakeError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Taken { .. } => Code("kubeconfig.taken"),
            Self::OtherKey { .. } => Code("kubeconfig.other-key"),
            Self::Server { .. } => Code("kubeconfig.endpoint"),
            Self::File(_) | Self::Existing { .. } => Code("kubeconfig.file"),
            Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::File(source) => source.detail(),
            Self::Existing { .. } => Some("choose another file name, or move that file away".into()),
            Self::Taken { kind, name, .. } => Some(format!(
                "choose another name for the new one: --{kind} NAME; or replace the entry on purpose: --{kind} {}",
                ShellWord::new(name)
            )),
            Self::OtherKey { .. } => Some("use the key with which the certificate was requested".into()),
            Self::Server { .. } => {
                Some("write it with scheme and port: --server https://10.0.0.11:6443".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Writes the file; the new entries are its current context.
pub fn make_kubeconfig(context: Context<'_>, request: &MakeRequest) -> Result<(), MakeError> {
    let made = render(context.host, request)?;
    let existing = match context.host.info(&request.file)? {
        Some(_) => load_kubeconfig(context.host, &request.file)
            .map_err(|source| MakeError::Existing { file: request.file.clone(), source })?,
        None => Kubeconfig::default(),
    };
    if let Some((kind, name)) = taken(&existing, &made, request) {
        return Err(MakeError::Taken { file: request.file.clone(), kind, name });
    }
    let content = existing.merged_with(made).render();
    Ok(replace(context.host, FileSpec::new(&request.file, MODE, content.as_bytes()))?)
}

/// The first existing entry that a different one would replace, although the user did not choose its name.
fn taken(existing: &Kubeconfig, made: &Kubeconfig, request: &MakeRequest) -> Option<(&'static str, String)> {
    let is_other_cluster = |name: &String, new: &Cluster| {
        let old = existing.clusters.get(name);
        old.is_some_and(|old| (old.server(), old.ca_data()) != (new.server(), new.ca_data()))
    };
    let is_other_user = |name: &String, new: &User| {
        existing
            .users
            .get(name)
            .is_some_and(|old| owner(old).is_none_or(|owner| Some(owner) != self::owner(new)))
    };
    let is_other_context = |name: &String, new: &kubeconfig::Context| {
        let old = existing.contexts.get(name);
        old.is_some_and(|old| (old.cluster(), old.user()) != (new.cluster(), new.user()))
    };
    let cluster =
        made.clusters.iter().find(|(name, new)| !request.cluster_is_named && is_other_cluster(name, new));
    let user = made.users.iter().find(|(name, new)| request.user.is_none() && is_other_user(name, new));
    let context =
        made.contexts.iter().find(|(name, new)| request.context.is_none() && is_other_context(name, new));
    let names = [
        ("cluster", cluster.map(|(name, _)| name)),
        ("user", user.map(|(name, _)| name)),
        ("context", context.map(|(name, _)| name)),
    ];
    names.into_iter().find_map(|(kind, name)| Some((kind, name?.clone())))
}

/// Identifies the owner of credentials by subject and signing CA, which a renewal does not change. `None` if there is no
/// embedded certificate.
fn owner(user: &User) -> Option<(String, Vec<u8>)> {
    let certificate = Certificate::from_pem(&user.certificate_data()).ok()?;
    Some((certificate.subject().to_string(), certificate.authority_key_id().to_vec()))
}

fn render(host: &dyn Observe, request: &MakeRequest) -> Result<Kubeconfig, MakeError> {
    let server = &request.server;
    if server.strip_prefix("https://").is_none_or(str::is_empty) {
        return Err(MakeError::Server { server: server.clone() });
    }
    load_certificates(host, &request.authority)?;
    let certificates = load_certificates(host, &request.certificate)?;
    let key = load_key(host, &request.key)?;
    let Some(certificate) = certificates.first().filter(|first| first.matches_key(&key)) else {
        let (key, certificate) = (request.key.clone(), request.certificate.clone());
        return Err(MakeError::OtherKey { key, certificate });
    };
    let user = request.user.as_deref().unwrap_or(certificate.common_name());
    // Embed the files verbatim: other programs may use what else is in them.
    let content = |path: &Path| Ok::<_, HostError>(host.read(path)?.unwrap_or_default());
    let credentials = Credentials::Certificate {
        certificate: content(&request.certificate)?,
        key: Secret::new(content(&request.key)?),
    };
    let ca = content(&request.authority)?;
    let kubeconfig = Kubeconfig::new(server, &request.cluster, user, &ca, &credentials);
    Ok(match &request.context {
        Some(name) => kubeconfig.with_context(name),
        None => kubeconfig,
    })
}
