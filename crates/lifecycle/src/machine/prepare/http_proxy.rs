//! Gives a host its HTTP proxy: the stored variables, a drop-in of containerd that reads them, and settings for apt.
//!
//! Kubewright's downloads and timers, and the package managers that it runs, read the stored variables themselves.

mod apt;

use std::net::IpAddr;
use std::path::Path;

use cluster::api::endpoint::parse_host_port;
use cluster::api::http_proxy::{HttpProxy, HttpProxySetting};
use cluster::api::ip::is_global_unicast;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::action::Action;
use host::{HostError, Observe, Secret};
use kubeadm::Context;
use kubeadm::actions::bundled::doing;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::known_runtime;
use kubeadm::context::event::Notice;
use kubeadm::context::http_proxy::{STORED, names_proxy, of_process, require_working, stored};
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::service::Service;
use kubeadm::situation::{Operation, Permit};
use serde::{Deserialize, Serialize};

use super::earlier::Earlier;
use super::facts::{CONTAINERD, Facts};
use super::step::Step;
use super::{Preparation, plan, runtime};

/// The drop-in that lets containerd read the stored proxy.
pub(crate) const DROP_IN: &str = "/etc/systemd/system/containerd.service.d/kubewright-http-proxy.conf";
/// The first line of each file.
const ORIGIN: &str = "Written by `kubewright node prepare --http-proxy`, which also replaces and removes it.";

/// A file with its mode, and its content unless it is not wanted.
type WantedFile = (&'static str, u32, Option<String>);

/// Why the container runtime of a host does not get the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuntimeExemption {
    /// The administrator has given containerd a proxy.
    OwnProxy,
    /// The runtime is not containerd.
    OtherRuntime,
}

impl RuntimeExemption {
    /// The reason, and what the administrator can do.
    pub fn explanation(self) -> (&'static str, &'static str) {
        match self {
            Self::OwnProxy => (
                "containerd has a proxy of its own, which stays",
                "to use the new one, remove the variables that `systemctl cat containerd` shows, restart containerd, and run the same \
                 command again",
            ),
            Self::OtherRuntime => (
                "the container runtime is not containerd, and does not get the proxy",
                "give that runtime its proxy yourself",
            ),
        }
    }
}

/// What is left to do for a host's proxy.
pub(crate) struct ProxyPlan {
    setting: HttpProxySetting,
    pub(super) steps: Vec<Step>,
    pub exemption: Option<RuntimeExemption>,
}

impl ProxyPlan {
    /// Compares the host with the setting.
    pub fn observe(context: Context<'_>, setting: &HttpProxySetting) -> Result<Self, PrepareError> {
        let (host, facts) = (context.host, Facts::observe(context.host, false)?);
        let setting = setting.clone().with_direct(own_networks(host)?);
        let awaits_restart =
            Earlier::load(host, context.state_directory)?.is_some_and(|it| it.awaits_restart());
        // Until containerd is installed, nothing shows whether the administrator has prepared a proxy for it.
        let service = Service::observe(host, CONTAINERD);
        let had_drop_in = host.try_exists(Path::new(DROP_IN))?;
        let exemption = match &service {
            _ if setting.proxy().is_none() => None,
            _ if facts.other_runtime().is_some() => Some(RuntimeExemption::OtherRuntime),
            Some(service) if service.has_own_proxy(host)? => Some(RuntimeExemption::OwnProxy),
            // systemd can give all services a proxy, which only their processes show.
            Some(Service { process: Some(process), .. }) if !had_drop_in && !awaits_restart => {
                names_proxy(&of_process(host, process)?).then_some(RuntimeExemption::OwnProxy)
            }
            _ => None,
        };
        let has_drop_in = setting.proxy().is_some() && service.is_some() && exemption.is_none();
        let drop_in = has_drop_in.then(|| format!("# {ORIGIN}\n[Service]\nEnvironmentFile=-{STORED}\n"));
        let mut steps = file_steps(
            host,
            [(STORED, 0o600, setting.proxy().map(render_variables)), (DROP_IN, 0o644, drop_in)],
        )?;
        let concerns_runtime = (has_drop_in || had_drop_in) && !steps.is_empty();
        steps.extend(file_steps(host, apt::files(host, setting.proxy())?)?);
        if facts.runtime_runs && (concerns_runtime || awaits_restart) {
            steps.push(Step::StartRuntime(&known_runtime::CONTAINERD));
        }
        Ok(Self { setting, steps, exemption })
    }

    /// Like [`Self::observe`], for the proxy that the host has stored.
    pub(super) fn of_stored(context: Context<'_>) -> Result<Option<Self>, PrepareError> {
        let setting = stored(context.host)?.map(HttpProxySetting::Through);
        setting.map(|setting| Self::observe(context, &setting)).transpose()
    }

    /// The files that change, each with whether it stays. A restart that is still owed counts as a change of the variables.
    pub fn changed_files(&self) -> Vec<(&Path, bool)> {
        let files =
            self.steps.iter().filter_map(|step| Some((step.file()?, !matches!(step, Step::Remove(_)))));
        match files.collect::<Vec<_>>() {
            files if files.is_empty() && !self.steps.is_empty() => {
                vec![(Path::new(STORED), self.setting.proxy().is_some())]
            }
            files => files,
        }
    }

    /// Refuses to store a proxy that does not work, or to replace something that is no file. Returns a warning if it may not work.
    pub(super) fn check(&self, host: &dyn Observe) -> Result<Option<String>, PrepareError> {
        plan::require_places(host, &self.steps)?;
        let is_new = self.steps.iter().any(|step| step.file() == Some(Path::new(STORED)));
        Ok(self.setting.proxy().filter(|_| is_new).map_or(Ok(None), |proxy| require_working(host, proxy))?)
    }

    /// Performs the steps. Pods keep running while containerd restarts.
    pub(super) async fn perform(
        &self,
        context: Context<'_>,
        earlier: &mut Earlier,
    ) -> Result<(), PrepareError> {
        let host = context.host;
        if self.steps.is_empty() {
            return Ok(());
        }
        let facts = Facts::observe(host, false)?;
        earlier.note(host, context.state_directory, &self.steps)?;
        for step in &self.steps {
            context.tell(doing(&step.sentence()));
            step.perform(context, earlier)?;
        }
        match self.steps.last() {
            Some(Step::StartRuntime(_)) => match runtime::await_answer(&facts).await {
                // The containerd of Docker serves no kubelet until `node prepare` has configured it.
                Err(error) if facts.is_in_use || !error.failure.is_unimplemented() => Err(error.into()),
                _ => Ok(()),
            },
            // A containerd that is stopped must find its drop-in when it starts.
            _ => Ok(host.act(Action::ReloadUnits)?),
        }
    }

    /// The warning that the container runtime does not get the proxy.
    pub(super) fn warning(&self) -> Option<String> {
        self.exemption.map(RuntimeExemption::explanation).map(|(reason, help)| format!("{reason}; {help}"))
    }
}

/// Sets only the proxy, also on a node that `node prepare` has not prepared. Also returns warnings.
pub async fn set(
    context: Context<'_>,
    setting: &HttpProxySetting,
    dry_run: bool,
) -> Result<(Preparation<()>, Vec<String>), PrepareError> {
    let _permit = (!dry_run).then(|| Permit::on_host(context, Operation::NodePrepare)).transpose()?;
    let plan = ProxyPlan::observe(context, setting)?;
    let warnings = [plan.check(context.host)?, plan.warning()].into_iter().flatten().collect();
    if dry_run {
        for step in &plan.steps {
            context.tell(Notice::Would(format!("Would {}", step.sentence())).into());
        }
        return Ok((Preparation::DryRun, warnings));
    }
    plan.perform(context, &mut Earlier::load(context.host, context.state_directory)?.unwrap_or_default())
        .await?;
    Ok((if plan.steps.is_empty() { Preparation::NothingToDo } else { Preparation::Done(()) }, warnings))
}

/// The warning that this run has a proxy that the host's containerd will lack. Call it only if no proxy is stored.
pub(super) fn warning_of_variable(context: Context<'_>) -> Result<Option<String>, HostError> {
    let host = context.host;
    let message = "HTTPS_PROXY applies only to this run, so containerd will pull images without a proxy. To store the proxy, give it to \
         --http-proxy of `kubewright node prepare`, or to httpProxy in the cluster file";
    let is_due = names_proxy(&context.environment.proxies)
        && !Service::observe(host, CONTAINERD).map_or(Ok(false), |it| it.has_own_proxy(host))?;
    Ok(is_due.then(|| message.into()))
}

/// What this node knows of its cluster without asking it: the endpoint, the domain, and the beginning of the Service range, which has
/// the Services of DNS and of the API server. Network plugins inherit containerd's proxy, and ask that Service.
pub fn own_cluster(host: &dyn Observe) -> Result<Vec<String>, HostError> {
    let kubeconfig = host.read_lossy(Path::new(KUBELET_KUBECONFIG))?.map(Secret::new);
    let endpoint = kubeconfig.and_then(|text| {
        let kubeconfig = Kubeconfig::parse(text.expose()).ok()?;
        let authority = kubeconfig.current_server()?.split('/').nth(2)?.to_owned();
        Some(parse_host_port(&authority).ok()?.0)
    });
    let KubeletSettings { cluster_dns, cluster_domain, .. } = KubeletSettings::observe(host);
    let services =
        cluster_dns.iter().map(|address| format!("{address}/{}", if address.is_ipv4() { 28 } else { 124 }));
    Ok(services.chain(cluster_domain.map(|domain| format!(".{domain}"))).chain(endpoint).collect())
}

/// The networks of the interfaces that have a default route. They stand for nodes with public addresses. Single addresses are left
/// out, because virtual ones come and go.
fn own_networks(host: &dyn Observe) -> Result<Vec<String>, HostError> {
    let network = host.network()?;
    let is_default = |name: &str| {
        network.routes.iter().flatten().any(|route| route.destination.1 == 0 && route.interface == name)
    };
    let is_network = |(address, prefix): &&(IpAddr, u8)| {
        is_global_unicast(*address) && *prefix < if address.is_ipv4() { 32 } else { 128 }
    };
    let addresses = network.interfaces.iter().filter(|it| is_default(&it.name)).flat_map(|it| &it.addresses);
    let mut networks: Vec<String> =
        addresses.filter(is_network).map(|(address, prefix)| format!("{address}/{prefix}")).collect();
    networks.sort();
    Ok(networks)
}

/// The values need no escapes: credentials are percent-encoded, and all else is a checked name or address.
fn render_variables(proxy: &HttpProxy) -> String {
    let lines: String =
        proxy.variables().iter().map(|(name, value)| format!("{name}=\"{value}\"\n")).collect();
    format!("# {ORIGIN}\n{lines}")
}

fn file_steps(
    host: &dyn Observe,
    files: impl IntoIterator<Item = WantedFile>,
) -> Result<Vec<Step>, HostError> {
    let mut steps = Vec::new();
    for (path, mode, content) in files {
        steps.extend(match content {
            Some(content) => Step::write_if_needed(host, Path::new(path), mode, content.as_bytes())?,
            None => host.read(Path::new(path))?.map(|_| Step::Remove(path.into())),
        });
    }
    Ok(steps)
}

#[cfg(test)]
mod tests;
