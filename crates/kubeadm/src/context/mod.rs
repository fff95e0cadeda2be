//! What every operation is given besides its request.

pub mod backup_first;
pub mod difference;
pub(crate) mod environment_file;
pub mod event;
mod failed_reads;
pub mod finding;
pub mod http_proxy;
pub mod lock;
pub mod question;
pub mod rule;
pub(crate) mod told;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cluster::api::http_proxy::HttpProxy;
use cluster::api::proxies::ProxyEnvironment;
use cluster::api::version::KubernetesVersion;
use cluster::api::{Warning, WarningCode};
use cluster::artifacts::environment::proxy_variables;
use cluster::kube::{FetchError, fetch_at_most, fetch_text};
use cluster::release::Release;
use host::{Host, HostError, Secret};
use jiff::Timestamp;

use crate::Event;
use crate::context::event::Notice;
use difference::Difference;
use http_proxy::ProxyVariables;
use rule::Rule;

/// The name that the program was called by, which decides how strict it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CalledAs {
    /// `kubeadm`: strictness, output and exit statuses are those of kubeadm.
    Kubeadm,
    /// `kubewright`: strict input, finer exit codes, extra commands.
    Kubewright,
}

impl CalledAs {
    /// Whether the program does something that only `kubewright` does. The argument does not affect the result; it
    /// documents at the call site which difference is meant.
    pub fn does(self, _: Difference) -> bool {
        self == Self::Kubewright
    }
}

/// The source of the current time.
pub trait Clock: Send + Sync {
    fn now(&self) -> Timestamp;
}

/// Receives the events of an operation as they happen.
pub trait Reporter: Send + Sync {
    fn event(&self, event: &Event);
}

/// Forwards all events except progress. Used for repeated steps, and when standard output holds a document.
pub struct WithoutProgress<'a>(pub &'a dyn Reporter);

impl Reporter for WithoutProgress<'_> {
    fn event(&self, event: &Event) {
        if !matches!(event, Event::Notice(_) | Event::Item(_)) {
            self.0.event(event);
        }
    }
}

/// Collects warnings instead of printing them, and discards other events.
#[derive(Default)]
pub struct WarningCollector(Mutex<Vec<String>>);

impl WarningCollector {
    /// The messages of the warnings, in their order.
    pub fn into_messages(self) -> Vec<String> {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reporter for WarningCollector {
    fn event(&self, event: &Event) {
        if let Event::Warning(warning) = event {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(warning.message.clone());
        }
    }
}

/// What the operations need of the process environment, read once by the binary.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// `HTTP_PROXY`, `HTTPS_PROXY`, `NO_PROXY` and their lower-case forms, as set, in that order.
    pub proxies: Vec<(String, String)>,
    /// `KUBEADM_INIT_DRYRUN_DIR`.
    pub init_dry_run_directory: Option<PathBuf>,
    /// `KUBEADM_JOIN_DRYRUN_DIR`.
    pub join_dry_run_directory: Option<PathBuf>,
    /// `KUBECONFIG`: a list of paths separated by colons, or by semicolons on Windows.
    pub kubeconfig: Option<String>,
    /// `HOME`.
    pub home: Option<PathBuf>,
    /// `SUDO_USER`, unless that is root.
    pub sudo_user: Option<String>,
}

/// What every operation is given besides its request.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub host: &'a dyn Host,
    pub clock: &'a dyn Clock,
    pub environment: &'a Environment,
    /// The name the program was called by.
    pub called_as: CalledAs,
    /// The kubeadm release that the program acts as.
    pub release: &'static Release,
    /// The rule that chose this release.
    pub rule: Rule,
    /// Receives the events of the operation.
    pub reporter: &'a dyn Reporter,
    /// Where records and the lock live, `/var/lib/kubewright`.
    pub state_directory: &'a Path,
}

impl Context<'_> {
    /// Whether the program does something that only `kubewright` does.
    pub fn does(&self, difference: Difference) -> bool {
        self.called_as.does(difference)
    }

    /// The kubeadm release for a cluster of this version, unless the user chose a release explicitly.
    pub fn release_for(&self, kubernetes_version: &str) -> &'static Release {
        match kubernetes_version.parse::<KubernetesVersion>() {
            Ok(version) if !self.rule.is_choice() => Release::nearest(version.minor),
            _ => self.release,
        }
    }

    /// A sentence that says which kubeadm release the program acts as, and why.
    pub fn identity(&self) -> String {
        format!("acting as kubeadm {}: {}", self.release.tag(), self.rule)
    }

    /// The proxy variables that the control plane and kube-proxy get from the caller's environment.
    pub(crate) fn proxies_for_components(&self) -> ProxyVariables {
        if self.does(Difference::KeepsProxiesOfComponents) {
            return Vec::new();
        }
        proxy_variables(self.environment.proxies.iter().cloned())
    }

    /// The proxy variables for downloads: those of the environment, or else those that this host has stored.
    pub fn outbound_proxies(&self) -> Result<ProxyVariables, HostError> {
        http_proxy::with_stored(self.host, &self.environment.proxies)
    }

    /// Like [`Self::outbound_proxies`], for a program that this one runs.
    pub fn secret_proxies(&self) -> Result<Vec<(String, Secret<String>)>, HostError> {
        Ok(self.outbound_proxies()?.into_iter().map(|(name, value)| (name, Secret::new(value))).collect())
    }

    /// The HTTPS proxy for a host. If the stored proxy cannot be read, the host has noted that, and the run names the file.
    pub fn proxy_for(&self, host: &str, port: u16) -> Option<String> {
        let proxies = ProxyEnvironment::from_variables(&self.outbound_proxies().ok()?);
        proxies.for_https(host, port).map(str::to_owned)
    }

    /// Fails if downloads go through a proxy that is unreachable, or rejects its credentials. Call it when a download has failed.
    pub fn require_working_proxy(&self) -> Result<(), HostError> {
        let proxy = HttpProxy::from_variables(&self.outbound_proxies()?);
        proxy.map_or(Ok(()), |proxy| http_proxy::require_working(self.host, &proxy).map(drop))
    }

    /// Downloads a text, through the proxy for its host.
    pub async fn fetch(&self, url: &str, limit: Duration) -> Result<String, FetchError> {
        fetch_text(url, limit, &|host, port| self.proxy_for(host, port)).await
    }

    /// Like [`Self::fetch`], for any content of up to `size` bytes.
    pub async fn fetch_at_most(
        &self,
        url: &str,
        size: usize,
        limit: Duration,
    ) -> Result<Vec<u8>, FetchError> {
        fetch_at_most(url, size, limit, &|host, port| self.proxy_for(host, port)).await
    }

    /// Whether a warning of kubeadm is reported under the name that was called.
    pub(crate) fn shows(&self, warning: &Warning) -> bool {
        match warning.code {
            WarningCode::NoComponentConfig => !self.does(Difference::AcceptsNoKubeProxy),
            WarningCode::ProxyPort => !self.does(Difference::AcceptsProxyPort),
            _ => true,
        }
    }

    /// Reports warnings, in order.
    pub(crate) fn warn(&self, warnings: impl IntoIterator<Item = Warning>) {
        warnings
            .into_iter()
            .filter(|warning| self.shows(warning))
            .for_each(|warning| self.tell(warning.into()));
    }

    /// Reports an event.
    pub fn tell(&self, event: Event) {
        self.reporter.event(&event);
    }

    /// Reports a line of progress. `line` has no trailing newline.
    pub fn say(&self, line: impl Into<String>) {
        self.tell(Notice::Line(line.into()).into());
    }
}

#[cfg(test)]
mod tests {
    use cluster::api::endpoint::control_plane_url;
    use cluster::api::internal::ApiEndpoint;

    use super::*;
    use crate::config::selection::Selection;
    use crate::control_plane::artifacts::render;
    use crate::control_plane::plan::AuthorityKeys;
    use crate::testbed::Testbed;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_kubeadm_warns_about_the_port_of_the_proxy() {
        let count = |called_as: CalledAs, endpoint: &str| {
            let local = ApiEndpoint { bind_port: 6443, ..ApiEndpoint::default() };
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            testbed.run(async |context| context.warn(control_plane_url(endpoint, &local).unwrap().1));
            testbed.warnings().len()
        };
        assert_eq!(count(CalledAs::Kubewright, "127.0.0.1:7443"), 0);
        assert_eq!(count(CalledAs::Kubewright, "api.example:7443"), 1);
        assert_eq!(count(CalledAs::Kubeadm, "127.0.0.1:7443"), 1);
    }

    #[test]
    fn only_kubeadm_gives_components_the_proxy_of_its_shell() {
        let count = |called_as: CalledAs| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            testbed.environment.proxies =
                vec![("https_proxy".into(), "http://ann:hunter2@proxy:3128".into())];
            let (rendered, _) = testbed.run(async |context| {
                render(context, &init(INIT), AuthorityKeys::Here, &Selection::everything(), None).unwrap()
            });
            let manifests = rendered.control_plane.into_iter().map(|(_, text)| text);
            let objects = rendered.kube_proxy.iter().map(|made| made.object.document.to_string());
            manifests.chain(objects).filter(|text| text.contains("proxy:3128")).count()
        };
        assert_eq!([CalledAs::Kubewright, CalledAs::Kubeadm].map(count), [0, 4]);
    }
}
