//! Makes this node's control plane use renewed certificates.
//!
//! A component is restarted by stopping its container, which the kubelet then starts again. The manifest is never moved.
//! The next component is restarted only when the previous one is healthy, so a mistake stops at most one of them. Only an API server
//! whose clients others can take restarts together with its etcd member.
//!
//! kubeadm leaves this to the administrator.

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, MANIFESTS_DIR, SCHEDULER_KUBECONFIG,
    SUPER_ADMIN_KUBECONFIG,
};
use cluster::artifacts::static_pod::Component;
use cri::{Container, ContainerState, Limits, Runtime};
use host::mutation::{self};
use host::service::Query;
use host::{Diagnostic, Observe};
use jiff::Timestamp;
use pki::Certificate;

use super::catalog::Renewable;
use super::error::CertsError;
use super::successor::Renewal;
use crate::Context;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::disruption::{Disruption, Outage};
use crate::actions::components::health;
use crate::actions::components::neighbours::{self, Outdated};
use crate::actions::components::stopping::{Removal, containers};
use crate::actions::error::ChangeError;
use crate::actions::etcd::member_host::{EtcdMemberHost, stored_members};
use crate::actions::kubelet::service;
use crate::context::difference::Difference;
use crate::context::event::Notice;
use crate::observed::kubelet_service::KubeletService;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::node_address::lost_etcd_address;
use crate::observed::node_files::kubeconfig;
use crate::observed::this_node::ThisNode;
use crate::situation::Permit;

/// How long etcd members may take to find each other and elect a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Whether the components that use renewed certificates are restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Components {
    /// Kubewright restarts them, one at a time.
    Restarted,
    /// The user restarts them.
    Left,
}

/// The result of a renewal, and what the user still has to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Aftermath {
    /// The components that still use old certificates.
    pub stale: Vec<&'static str>,
    /// The outcome for each certificate that was to be renewed.
    pub renewals: Vec<Renewal>,
}

/// Whether the kubelet has a new client certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kubelet {
    HasNew,
    HasNone,
}

/// A component, and the certificates that it has to reload.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Stale {
    component: Component,
    certificates: Vec<&'static str>,
}

/// Restarts the kubelet and the components that use new certificates, or returns the ones that need a restart.
pub(super) async fn put_to_use(
    context: Context<'_>,
    permit: &Permit,
    config: &InitConfiguration,
    wanted: Components,
    new: &[Renewable],
    kubelet: Kubelet,
) -> Result<Aftermath, CertsError> {
    let stale = using(new);
    if wanted == Components::Left {
        if context.does(Difference::PutsCertificatesToUse) {
            neighbours::refresh(context, Outdated::Name).await;
        }
        let kubelet = (kubelet == Kubelet::HasNew).then_some("kubelet");
        let names = stale.iter().map(|stale| stale.component.name());
        return Ok(Aftermath { stale: kubelet.into_iter().chain(names).collect(), ..Aftermath::default() });
    }
    // These come first, because one of them may hold the address of the endpoint.
    neighbours::refresh(context, Outdated::Restart).await;
    // Before `init`, the kubelet has no configuration to start with.
    if kubelet == Kubelet::HasNew
        && context.host.info(&KubeletService::observe(context.host).config())?.is_some()
    {
        mutation::enter("restart/kubelet");
        service::restart_kubelet(context, config.timeouts.kubelet_health_check).await?;
    }
    Ok(Aftermath { stale: restart_users(context, permit, config, new).await?, ..Aftermath::default() })
}

/// The components that use any of these certificates, in the order in which they depend on each other.
fn using(renewed: &[Renewable]) -> Vec<Stale> {
    let stale = Component::ALL.into_iter().map(|component| {
        let used = renewed.iter().filter(|renewable| renewable.component == Some(component));
        Stale { component, certificates: used.map(|renewable| renewable.name).collect() }
    });
    stale.filter(|stale| !stale.certificates.is_empty()).collect()
}

/// The kubeconfigs whose component has been running since before their certificate was issued. Empty if the container
/// runtime cannot be queried.
pub(super) async fn started_before(
    context: Context<'_>,
    kubeconfigs: &[(Renewable, Timestamp)],
) -> Vec<Renewable> {
    let Ok(runtime) = open(context, &KubeletSettings::observe(context.host)).await else { return Vec::new() };
    let running = containers(&runtime, &Component::ALL).await.unwrap_or_default();
    let is_older = |(renewable, made): &&(Renewable, Timestamp)| {
        running.iter().any(|it| {
            renewable.component.map(Component::name) == Some(&it.name) && runs_since_before(it, *made)
        })
    };
    kubeconfigs.iter().filter(is_older).map(|(renewable, _)| renewable.clone()).collect()
}

fn runs_since_before(container: &Container, time: Timestamp) -> bool {
    let created = Timestamp::try_from(container.created);
    container.state == ContainerState::Running && created.is_ok_and(|created| created < time)
}

/// Restarts the components that use these certificates. Returns those that the user has to restart.
pub(super) async fn restart_users(
    context: Context<'_>,
    permit: &Permit,
    config: &InitConfiguration,
    certificates: &[Renewable],
) -> Result<Vec<&'static str>, CertsError> {
    let left = restart(context, permit, config, &using(certificates)).await?;
    Ok(left.into_iter().map(Component::name).collect())
}

async fn wait_for_kubelet(
    context: Context<'_>,
    config: &InitConfiguration,
    settings: &KubeletSettings,
) -> Result<(), CertsError> {
    let (address, port) = (&settings.health_address, settings.health_port);
    let limit = config.timeouts.kubelet_health_check;
    Ok(health::wait_for_kubelet(address, port, limit, context.reporter).await?)
}

/// Restarts components one at a time. Returns those of this node that the user has to restart.
async fn restart(
    context: Context<'_>,
    permit: &Permit,
    config: &InitConfiguration,
    stale: &[Stale],
) -> Result<Vec<Component>, CertsError> {
    let here = |stale: &&Stale| {
        let manifest = stale.component.manifest();
        context.host.info(Path::new(&manifest)).is_ok_and(|info| info.is_some())
    };
    let (here, elsewhere): (Vec<&Stale>, Vec<&Stale>) = stale.iter().partition(here);
    // A node without a control plane has nothing to report.
    if here.is_empty() {
        return Ok(Vec::new());
    }
    for stale in elsewhere {
        leave(context, stale, "it does not run as a static Pod of this node");
    }
    let settings = KubeletSettings::observe(context.host);
    let runtime = match open(context, &settings).await {
        Ok(runtime) => runtime,
        Err(reason) => {
            here.iter().for_each(|stale| leave(context, stale, &reason));
            return Ok(here.iter().map(|stale| stale.component).collect());
        }
    };
    wait_for_kubelet(context, config, &settings).await?;
    let access = (&runtime, &api(context, config), context.host as &dyn Observe);
    let (mut waiting, mut has_restarted_api_server) = (Vec::new(), false);
    for stale in here {
        let component = stale.component;
        let notice =
            Notice::RestartingComponent { name: component.name(), certificates: stale.certificates.clone() };
        if component == Component::KubeApiServer && has_restarted_api_server {
            context.tell(notice.into());
            continue;
        }
        let outage = Outage::of(&[component]);
        // An API server that has lost its other etcds keeps running while etcd restarts.
        let outage = if component == Component::Etcd {
            outage.with_overrides(EtcdOverrides::default())
        } else {
            outage
        };
        let disruption = match Disruption::begin(context, permit, &outage).await {
            // Nothing is lost if they keep running: both read their certificates for each new connection.
            Err(refusal @ (ChangeError::Quorum(_) | ChangeError::EventsLost(_))) => {
                let why = Diagnostic::of(&refusal).one_line();
                leave(
                    context,
                    stale,
                    &format!("the cluster needs it, and it reads new certificates by itself ({why})"),
                );
                continue;
            }
            begun => begun?,
        };
        context.tell(notice.into());
        mutation::enter(&format!("restart/{}", component.name()));
        let failed = |source| CertsError::Restart { component: component.name(), source };
        // Without its etcd member, the API server would let its clients wait.
        let with_api_server = component == Component::Etcd
            && disruption.has_turn()
            && Outage::of(&[Component::KubeApiServer]).check(context).await.is_ok()
            && disruption.relieve_api_server(access, Removal::Container).await.map_err(failed)?;
        disruption.stop_in_order(access, &[component], |_| true, Removal::Container).await.map_err(failed)?;
        // While etcd has no quorum, the other components cannot become healthy, so do not wait for them.
        if !waiting.is_empty() {
            waiting.push(component.name());
            continue;
        }
        // If the certificates of all members have expired, etcd has a quorum only after a majority was renewed. With the
        // turn, there was a quorum until now, so an unhealthy member is a real failure.
        let may_lack_others =
            component == Component::Etcd && !disruption.has_turn() && has_other_members(context.host)?;
        let limit = config.timeouts.control_plane_component_health_check;
        let limit = if may_lack_others { limit.min(ELECTION_TIMEOUT) } else { limit };
        match wait_until_healthy(context, config, component, limit).await {
            Err(_) if may_lack_others => waiting.push(component.name()),
            healthy => healthy?,
        }
        if with_api_server {
            wait_until_healthy(context, config, Component::KubeApiServer, limit).await?;
            has_restarted_api_server = true;
        }
        disruption.end().await;
    }
    if waiting.is_empty() { Ok(Vec::new()) } else { Err(CertsError::NoQuorum { waiting }) }
}

/// Connects to the container runtime, provided that the kubelet is running and that stopped containers could start again.
async fn open(context: Context<'_>, settings: &KubeletSettings) -> Result<Runtime, String> {
    let host = context.host;
    // Without a service manager, the kubelet's health check decides later.
    let is_active = match host.service_manager() {
        None => true,
        Some(_) => host.query(Query::ServiceActive("kubelet")).is_ok_and(|answer| answer.success),
    };
    if !is_active {
        return Err("the kubelet, which would restart it, is not running".into());
    }
    if let Some(lost) = lost_etcd_address(host).map_err(|e| Diagnostic::of(&e).one_line())? {
        return Err(format!(
            "this host has lost the address {lost}, on which etcd listens; `kubewright node readdress ADDRESS` restarts the control plane with another one"
        ));
    }
    let endpoint = match &settings.runtime {
        Some(endpoint) => endpoint.clone(),
        None => {
            let chosen = cri::endpoint::choose(cri::endpoint::listening(host));
            chosen.map_err(|e| Diagnostic::of(&e).one_line())?.to_owned()
        }
    };
    let reached = Runtime::connect(&endpoint, Limits::default()).await;
    reached.map_err(|e| format!("the container runtime does not respond: {}", Diagnostic::of(&e).one_line()))
}

fn leave(context: Context<'_>, stale: &Stale, reason: &str) {
    let name = stale.component.name();
    context.tell(Notice::ComponentNotRestarted { name, reason: reason.to_owned() }.into());
}

fn has_other_members(host: &dyn Observe) -> Result<bool, CertsError> {
    let site = EtcdMemberHost::observe(host)?;
    Ok(site.is_some_and(|site| stored_members(host, &site.directory).len() > 1))
}

pub(super) async fn wait_until_healthy(
    context: Context<'_>,
    config: &InitConfiguration,
    component: Component,
    limit: Duration,
) -> Result<(), CertsError> {
    let host = context.host;
    let address = ThisNode::observe(host, config).endpoint.advertise_address;
    let target = health::target(host, Path::new(MANIFESTS_DIR), component, &address)?;
    let api = api(context, config);
    health::wait_for_components(&[target], &api, host, limit, context.reporter).await?;
    Ok(())
}

fn api(context: Context<'_>, config: &InitConfiguration) -> ApiAccess {
    let limit = config.timeouts.control_plane_component_health_check;
    ApiAccess::new(valid_kubeconfig(context).into(), None, limit)
}

/// A kubeconfig with a valid certificate. That of `admin.conf` may have expired too.
fn valid_kubeconfig(context: Context<'_>) -> &'static str {
    let is_valid = |path: &&str| {
        let data =
            kubeconfig(context.host, path).and_then(|file| Some(file.current_user()?.certificate_data()));
        let certificate = data.and_then(|data| Certificate::from_pem(&data).ok());
        certificate.is_some_and(|certificate| certificate.validity().check(context.clock.now()).is_ok())
    };
    let known =
        [ADMIN_KUBECONFIG, SUPER_ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, SCHEDULER_KUBECONFIG];
    known.into_iter().find(is_valid).unwrap_or(ADMIN_KUBECONFIG)
}
