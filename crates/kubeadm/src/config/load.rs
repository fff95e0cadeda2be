//! Reads configuration files, and detects on the host what they do not specify.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::defaults::KUBERNETES_VERSION;
use cluster::api::internal::InitConfiguration;
use cluster::api::ip::{is_global_unicast, parse_ip};
use cluster::api::token::BootstrapTokenString;
use cluster::api::v1beta4::types::ApiEndpoint;
use cluster::api::version::{KubernetesVersion, VersionError, VersionRequest, check_control_plane_version};
use cluster::api::{
    ConfigError, CriSockets, Documents, Experimental, InitDraft, Policy, PublishedSecrets, ResolveFacts,
    StoredConfiguration, Strictness, System, Valid, Warning, WarningCode,
};
use cluster::kube::FetchError;
use cluster::release::Release;
use host::diagnostic::{ExitStatus, Fault};
use host::facts::NetworkFacts;
use host::os_text::os_text;
use host::{Code, Explain, HostError, Observe};
use pki::BootstrapToken;
use thiserror::Error;

use super::limits::fit_to_processor;
use super::newer_cluster::NewerCluster;
use super::release_choice;
use crate::{Context, Difference};

/// The timeout for resolving a label at the release server.
const LABEL_TIMEOUT: Duration = Duration::from_secs(10);

/// Why no valid configuration could be loaded.
#[derive(Debug, Error)]
pub enum LoadError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The configuration asks for a Kubernetes version that only another kubeadm release supports.
    #[error("{config}")]
    OtherRelease {
        config: ConfigError,
        /// Which kubeadm release Kubewright acts as, and why.
        identity: String,
        wanted: KubernetesVersion,
    },
    #[error(transparent)]
    Newer(#[from] NewerCluster),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("unable to read config from {path:?} : open {path}: no such file or directory", path = .path.display().to_string())]
    NoFile { path: PathBuf },
    #[error("unable to read config from {path:?} : {problem}", path = .path.display().to_string())]
    Unreadable {
        path: PathBuf,
        /// The operating system's error.
        problem: String,
    },
    /// The advertise address cannot be detected.
    #[error("this host has no default route, so the address at which other hosts reach it is required")]
    NoAddress {
        /// The addresses of this host.
        own: Vec<IpAddr>,
    },
    /// Other hosts cannot reach the address: it is link-local, multicast or unspecified.
    #[error("cannot use {address:?} as the bind address for the API Server")]
    BindAddress { address: String },
    /// The requested version is malformed.
    #[error(transparent)]
    Version(#[from] VersionError),
    #[error("couldn't generate random token")]
    Randomness(#[from] pki::RandomnessError),
    /// The command line has a token or a key from the documentation.
    #[error("this {secret} is an example from the documentation of Kubernetes, so everybody knows it")]
    Published { secret: &'static str },
}

impl Explain for LoadError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Config(e) | Self::OtherRelease { config: e, .. } => e,
            Self::Newer(e) => e,
            Self::Host(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoAddress { .. } | Self::BindAddress { .. } => Code("config.no-address"),
            Self::Version(_) => Code("config.version"),
            Self::Published { .. } => Code("config.published-secret"),
            Self::Randomness(_) => Code("host.randomness"),
            Self::NoFile { .. } | Self::Unreadable { .. } => Code("config.file"),
            Self::Config(_) | Self::OtherRelease { .. } | Self::Newer(_) | Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::OtherRelease { identity, wanted, .. } => {
                let (major, minor) = (wanted.major, wanted.minor);
                Some(format!("{identity}. To set up v{wanted}, use --kubeadm-version {major}.{minor}"))
            }
            Self::NoFile { .. } => {
                Some("create one to start from: kubeadm config print init-defaults > FILE".into())
            }
            Self::NoAddress { own } => {
                let address = own.first().map_or("ADDRESS".into(), ToString::to_string);
                Some(format!(
                    "--apiserver-advertise-address {address}, or localAPIEndpoint.advertiseAddress in the file"
                ))
            }
            Self::BindAddress { .. } => Some(
                "name an address of this host that other hosts reach: --apiserver-advertise-address ADDRESS, or \
                 localAPIEndpoint.advertiseAddress in the file"
                    .into(),
            ),
            Self::Published { .. } => Some("leave it out, and a random one is generated".into()),
            Self::Version(_) => Some("use a version such as v1.37.0, or a label such as stable-1".into()),
            _ => self.inner()?.help(),
        }
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::NoFile { path } => vec![missing(path)],
            _ => self.inner().map(Explain::faults).unwrap_or_default(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// How strictly files are read. Unknown fields are warnings under the name `kubeadm`, and errors under the name
/// `kubewright`.
pub fn policy(context: Context<'_>, experimental: Experimental) -> Policy {
    let is_strict = context.does(Difference::RefusesUnknownFields);
    let strictness = if is_strict { Strictness::Refuse } else { Strictness::Warn };
    Policy { published: published_secrets(context), ..Policy::new(strictness, experimental, context.release) }
}

/// What happens to the tokens and the key of the documentation in a file.
pub fn published_secrets(context: Context<'_>) -> PublishedSecrets {
    if context.does(Difference::AvoidsPublishedSecrets) {
        PublishedSecrets::LeftOut
    } else {
        PublishedSecrets::Used
    }
}

/// The draft of `init` from the file, or from the flags if there is none. In a file, a published secret is a placeholder. On the
/// command line it is refused, because the caller goes on to use the value.
pub(crate) fn init_draft(
    context: Context<'_>,
    file: Option<&Path>,
    of_flags: InitDraft,
) -> Result<InitDraft, LoadError> {
    let mut draft = draft(context, file, of_flags, InitDraft::load)?;
    if published_secrets(context) == PublishedSecrets::LeftOut
        && let Some(secret) = draft.remove_published_secrets().pop()
    {
        return Err(LoadError::Published { secret });
    }
    Ok(draft)
}

/// Reads and splits a configuration file.
///
/// DIFFERS: kubeadm intends to read UTF-16 too, but cuts the last character in half.
pub fn documents(host: &dyn Observe, path: &Path) -> Result<Documents, LoadError> {
    let bytes = match host.read_at_most(path, host::TEXT_LIMIT) {
        Ok(bytes) => bytes.ok_or_else(|| LoadError::NoFile { path: path.into() })?,
        Err(HostError::File { source, .. }) => return Err(unreadable(path, &source)),
        Err(other) => return Err(other.into()),
    };
    Ok(Documents::from_bytes(&path.display().to_string(), &bytes)?)
}

/// The draft from the file, or from the flags if there is no file. Warnings about the file are reported even if it is
/// rejected.
pub fn draft<Draft>(
    context: Context<'_>,
    file: Option<&Path>,
    of_flags: Draft,
    read: impl FnOnce(&Documents, Policy, &mut Vec<Warning>) -> Result<Draft, ConfigError>,
) -> Result<Draft, LoadError> {
    let Some(path) = file else { return Ok(of_flags) };
    let documents = documents(context.host, path)?;
    let mut warnings = Vec::new();
    let draft = read(&documents, policy(context, Experimental::Refused), &mut warnings);
    context.warn(warnings);
    Ok(draft?)
}

/// The fault for a missing file. The path is quoted, so that a trailing space is visible.
pub(crate) fn missing(path: &Path) -> Fault {
    Fault {
        place: None,
        message: format!("there is no file {:?}", path.display().to_string()),
        suggestion: None,
    }
}

fn unreadable(path: &Path, error: &io::Error) -> LoadError {
    // For a directory, opening succeeds and reading fails.
    let attempt = if error.kind() == io::ErrorKind::IsADirectory { "read" } else { "open" };
    let problem = format!("{attempt} {}: {}", path.display(), os_text(error));
    LoadError::Unreadable { path: path.into(), problem }
}

/// The host facts for resolving a draft. Callers add tokens and the version if they need them.
pub fn resolve_facts(host: &dyn Observe, sockets: CriSockets) -> Result<ResolveFacts, LoadError> {
    Ok(ResolveFacts {
        system: System::of(host),
        host_name: host.facts()?.host_name,
        network: Some(host.network()?),
        cri_sockets: sockets,
        new_tokens: Vec::new(),
        kubernetes_version: None,
        discovery_file_exists: false,
    })
}

/// Generates the bootstrap tokens that a draft lacks.
pub fn new_tokens(draft: &InitDraft) -> Result<Vec<BootstrapTokenString>, LoadError> {
    (0..draft.tokens_wanted()).map(|_| Ok(BootstrapToken::generate()?.into())).collect()
}

/// Refuses an address at which no other host reaches the API server. Corresponds to upstream's `VerifyAPIServerBindAddress`.
pub fn require_address(
    context: Context<'_>,
    endpoint: &ApiEndpoint,
    warnings: &mut Vec<Warning>,
) -> Result<(), LoadError> {
    let Some(address) = parse_ip(&endpoint.advertise_address) else { return Ok(()) };
    if address.is_loopback() || is_global_unicast(address) {
        return Ok(());
    }
    if address.is_unspecified() && context.does(Difference::ListsOwnAddresses) {
        // The user did not choose this address: it is the placeholder for one that could not be detected.
        warnings.retain(|warning| warning.code != WarningCode::NoDefaultRoute);
        return Err(LoadError::NoAddress { own: own_addresses(&context.host.network()?) });
    }
    Err(LoadError::BindAddress { address: endpoint.advertise_address.clone() })
}

/// The addresses at which others may reach a host.
pub fn own_addresses(network: &NetworkFacts) -> Vec<IpAddr> {
    let interfaces = network.interfaces.iter().filter(|interface| interface.up);
    let all = interfaces.flat_map(|interface| &interface.addresses).map(|(address, _)| *address);
    all.filter(|address| is_global_unicast(*address)).collect()
}

/// The sockets on which a container runtime is listening.
pub fn sockets(host: &dyn Observe) -> CriSockets {
    CriSockets::Found(cri::endpoint::listening(host).into_iter().map(str::to_owned).collect())
}

/// Resolves the Kubernetes version of a new cluster. If the user asked for none, `kubewright` takes the version of the
/// installed kubelet: its images may be present, and the release server may be unreachable.
pub async fn version_for_cluster(
    context: Context<'_>,
    request: VersionRequest,
) -> Result<Option<String>, LoadError> {
    let is_open = matches!(&request, VersionRequest::Label(label) if label.label == KUBERNETES_VERSION);
    if is_open && context.does(Difference::FollowsInstalledKubelet) {
        let fits = |version: &KubernetesVersion| version.minor == context.release.version.minor;
        if let Some(installed) = release_choice::kubelet_version(context.host).filter(fits) {
            return Ok(Some(format!("v{installed}")));
        }
    }
    resolve_version(context, request).await
}

/// Resolves a label at the release server. If the server does not respond, the version of this kubeadm release is used.
pub async fn resolve_version(
    context: Context<'_>,
    request: VersionRequest,
) -> Result<Option<String>, LoadError> {
    let program = &context.release.version;
    let mut request = request;
    let mut resolved = None;
    // A label redirects at most once: to the label of this release's minor version.
    for _ in 0..3 {
        let VersionRequest::Label(label) = &request else { break };
        let url = label.url();
        let fetched = context.fetch(&url, LABEL_TIMEOUT).await.map_err(|e| match e {
            FetchError::Status { .. } => e.to_string(),
            _ => format!("unable to get URL {url:?}: {e}"),
        });
        let fetched = fetched.as_ref().map(|text| text.trim()).map_err(String::as_str);
        let (next, warnings) = cluster::api::version::VersionLabel::answered(fetched, program)?;
        context.warn(warnings);
        if let VersionRequest::Exact(version) = &next {
            resolved = Some(version.clone());
        }
        request = next;
    }
    Ok(resolved)
}

/// Completes a draft. If only another kubeadm release supports its version, the error says why this release was chosen.
pub fn complete(
    context: Context<'_>,
    draft: InitDraft,
    facts: &ResolveFacts,
    warnings: &mut Vec<Warning>,
) -> Result<Valid<InitDraft>, LoadError> {
    let wanted = match draft.version_request() {
        Ok(VersionRequest::Exact(version)) => version.parse::<KubernetesVersion>().ok(),
        Ok(VersionRequest::Label(_)) => facts.kubernetes_version.as_ref().and_then(|it| it.parse().ok()),
        Err(_) => None,
    };
    let makes = |release: &Release, version: &KubernetesVersion| {
        check_control_plane_version(&version.to_string(), &release.version).is_ok()
    };
    draft.complete(facts, warnings).map_err(|config| match wanted {
        Some(wanted)
            if !makes(context.release, &wanted) && makes(Release::nearest(wanted.minor), &wanted) =>
        {
            LoadError::OtherRelease { config, identity: context.identity(), wanted }
        }
        _ => config.into(),
    })
}

/// Decodes what a cluster stores, for the release of that cluster.
pub(crate) fn stored_draft(
    context: Context<'_>,
    stored: &StoredConfiguration,
    warnings: &mut Vec<Warning>,
) -> Result<InitDraft, ConfigError> {
    let release =
        stored.version().map_or(context.release, |version| context.release_for(&version.to_string()));
    // Before an upgrade, the stored text may have fields of the next release already.
    let reader =
        if release.version.minor > context.release.version.minor { release } else { context.release };
    let mut draft = InitDraft::load_stored(stored, reader, warnings)?;
    draft.release = release;
    Ok(draft)
}

/// The configuration that a cluster stores; this node's part has defaults only.
pub fn stored(
    context: Context<'_>,
    stored: &StoredConfiguration,
    warnings: &mut Vec<Warning>,
) -> Result<InitConfiguration, LoadError> {
    stored_at(context, stored, None, warnings)
}

/// Like [`stored`], for a node with this advertise address. Only the default address needs a default route.
pub fn stored_at(
    context: Context<'_>,
    stored: &StoredConfiguration,
    address: Option<IpAddr>,
    warnings: &mut Vec<Warning>,
) -> Result<InitConfiguration, LoadError> {
    let mut facts = resolve_facts(context.host, CriSockets::NotLookedFor)?;
    let mut draft = stored_draft(context, stored, warnings)?;
    if let Some(address) = address {
        draft.init.local_api_endpoint.advertise_address = address.to_string();
    }
    facts.new_tokens = new_tokens(&draft)?;
    let mut config = draft.resolve_stored(&facts, warnings)?.into_internal()?;
    fit_to_processor(context, &mut config.timeouts);
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn a_cluster_gets_the_version_that_is_installed_unless_somebody_asks_for_another() {
        let check = |called_as, wanted: &str, kubelet: &str, expected: &str| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.machine.says("KubeletVersion", output(true, kubelet));
            testbed.called_as = called_as;
            let wanted = VersionRequest::parse(wanted).unwrap();
            let (found, _) = testbed.run(async |context| version_for_cluster(context, wanted).await);
            assert_eq!(found.unwrap().as_deref(), Some(expected), "{kubelet}");
        };
        let release = cluster::release::Release::newest().version.clone();
        let older = format!("Kubernetes v1.{}.9\n", release.minor);
        let installed = format!("v1.{}.9", release.minor);
        check(CalledAs::Kubewright, KUBERNETES_VERSION, &older, &installed);
        // The release server is unreachable here.
        check(CalledAs::Kubeadm, KUBERNETES_VERSION, &older, &format!("v{release}"));
        check(CalledAs::Kubewright, KUBERNETES_VERSION, "Kubernetes v1.30.0\n", &format!("v{release}"));
    }

    #[test]
    fn published_secrets_are_replaced_in_a_file_and_refused_as_flags() {
        let file = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n\
            bootstrapTokens: [{token: abcdef.0123456789abcdef}, {token: 9a08jv.c0izixklcxtmnze7}, {token: mine00.0123456789abcdef}]\n\
            certificateKey: e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204\n";
        let load = |called_as, file_name: Option<&str>, of_flags: InitDraft| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.machine.file("/init.yaml", file);
            testbed.called_as = called_as;
            let (draft, _) =
                testbed.run(async |context| init_draft(context, file_name.map(Path::new), of_flags));
            (draft, testbed.warnings().len())
        };
        let empty = || InitDraft::new(Release::newest(), Default::default(), Default::default());
        let (replaced, warnings) = load(CalledAs::Kubewright, Some("/init.yaml"), empty());
        let replaced = replaced.unwrap();
        assert_eq!((replaced.tokens_wanted(), &*replaced.init.certificate_key, warnings), (2, "", 3));

        let (used, warnings) = load(CalledAs::Kubeadm, Some("/init.yaml"), empty());
        let used = used.unwrap();
        assert_eq!((used.tokens_wanted(), warnings), (0, 0));
        assert!(load(CalledAs::Kubeadm, None, used.clone()).0.is_ok());
        assert!(matches!(load(CalledAs::Kubewright, None, used).0, Err(LoadError::Published { .. })));
    }

    #[test]
    fn an_address_that_no_other_host_reaches_is_refused() {
        let check = |called_as, address: &str, expected: Option<&str>| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.machine.addresses = vec![[192, 168, 50, 1].into()];
            testbed.called_as = called_as;
            let endpoint = ApiEndpoint { advertise_address: address.into(), bind_port: 6443 };
            let mut warnings = vec![Warning::new(WarningCode::NoDefaultRoute, "using: 0.0.0.0")];
            let (refused, _) =
                testbed.run(async |context| require_address(context, &endpoint, &mut warnings));
            let refused = refused.err().map(|error| error.to_string());
            assert_eq!(refused.as_deref(), expected, "{address}");
            let is_unknown = called_as == CalledAs::Kubewright && address == "0.0.0.0";
            assert_eq!(warnings.is_empty(), is_unknown, "what is an error is no warning");
        };
        let unknown =
            "this host has no default route, so the address at which other hosts reach it is required";
        check(CalledAs::Kubewright, "0.0.0.0", Some(unknown));
        for called_as in [CalledAs::Kubewright, CalledAs::Kubeadm] {
            check(called_as, "192.168.50.1", None);
            check(called_as, "127.0.0.1", None);
            let link = "cannot use \"169.254.7.1\" as the bind address for the API Server";
            check(called_as, "169.254.7.1", Some(link));
        }
        let reference = "cannot use \"0.0.0.0\" as the bind address for the API Server";
        check(CalledAs::Kubeadm, "0.0.0.0", Some(reference));
    }
}
