//! The right to stop control-plane components. Every function that stops one needs a [`Disruption`].

use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::static_pod::Component;
use cluster::kube::Deadline;

use crate::actions::error::ChangeError;
use crate::actions::etcd::leadership;
use crate::actions::etcd::member_host::EtcdMemberHost;
use crate::actions::etcd::turn::{Purpose, Turn};
use crate::context::event::Notice;
use crate::observed::api_servers::{self, Incomplete};
use crate::observed::etcd::status::survey;
use crate::observed::etcd::{access, events, members};
use crate::observed::this_node;
use crate::situation::{Permit, Stops, administrator, responding_server};
use crate::{Context, Event};

/// How long it may take to list the API servers through which the turn is renewed.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Proves that this run holds the host lock, that the table lets it run, that it is this node's turn, and that etcd keeps its
/// quorum. A repair needs only the first two. If the value is dropped without [`Self::end`], the turn expires.
pub struct Disruption {
    components: Vec<Component>,
    turn: Option<Turn>,
    _permit: Permit,
}

/// What is going to be stopped.
#[derive(Clone, Debug)]
pub struct Outage {
    components: Vec<Component>,
    /// The other etcds of the API server that starts afterwards; `None` for the present ones.
    overrides: Option<EtcdOverrides>,
}

impl Outage {
    /// Of these components on this node.
    pub fn of(components: &[Component]) -> Self {
        let mut components = components.to_vec();
        // An API server without its etcd does not respond, and a starting kubelet would wait two minutes for it.
        if components.contains(&Component::Etcd) && !components.contains(&Component::KubeApiServer) {
            components.push(Component::KubeApiServer);
        }
        Self { components, overrides: None }
    }

    /// Of etcd members on any host, one by one. The caller requires all members to be healthy before each.
    pub fn of_members() -> Self {
        Self::of(&[])
    }

    /// The same, if the API server starts with these other etcds afterwards.
    pub fn with_overrides(self, overrides: EtcdOverrides) -> Self {
        Self { overrides: Some(overrides), ..self }
    }

    /// The components that stop.
    pub(super) fn components(&self) -> &[Component] {
        &self.components
    }

    /// What the cluster loses while this node is down, although all other nodes work; `None` if it loses nothing.
    pub async fn effect_on_cluster(context: Context<'_>) -> Option<String> {
        let host = context.host;
        if !this_node::has_control_plane(host) {
            return None;
        }
        let effect = async {
            if EtcdMemberHost::observe(host).ok()?.is_none() {
                let servers = api_servers::observe(host, &responding_server(host).await?).await.ok()?;
                let located =
                    servers.iter().filter(|server| server.node.is_some() && server.address.is_some());
                return Some((located.count() < 2).then(|| "it has the only API server".to_owned()));
            }
            Some(match survey(&access::connect(context).await.ok()?).await.ok()?.voters() {
                ..2 => Some("it has the only etcd member".to_owned()),
                2 => Some("etcd has two members, and loses its quorum without one".to_owned()),
                _ => None,
            })
        };
        match effect.await {
            Some(reason) => {
                reason.map(|reason| format!("expect API downtime while this node is down, because {reason}"))
            }
            None => Some("it is not known whether the cluster works while this node is down".into()),
        }
    }

    /// Fails if etcd would lose its quorum, or the API server could not start again. Call it before the first change.
    ///
    /// Passes if etcd cannot be reached, as with expired certificates: the stop is then part of the repair.
    pub async fn check(&self, context: Context<'_>) -> Result<(), ChangeError> {
        let host = context.host;
        if self.components.contains(&Component::Etcd)
            && let Some(member) = EtcdMemberHost::observe(host)?
            && let Ok(client) = access::connect(context).await
        {
            members::pass_to_pause(&client, &member.peer_url).await.map_err(ChangeError::Quorum)?;
        }
        if self.components.contains(&Component::KubeApiServer) {
            let overrides = self.overrides.clone().map_or_else(|| access::overrides(host), Ok)?;
            events::require_for(host, &overrides).await.map_err(ChangeError::EventsLost)?;
        }
        Ok(())
    }
}

impl Disruption {
    /// Waits for this node's turn, and then checks the outage.
    pub async fn begin(context: Context<'_>, permit: &Permit, outage: &Outage) -> Result<Self, ChangeError> {
        if permit.operation().row().stops != Stops::Planned {
            return Self::exempt(permit);
        }
        let components = outage.components.clone();
        // The controller manager and the scheduler elect a leader themselves.
        let needs_turn = components.is_empty() || components.contains(&Component::KubeApiServer);
        let turn = if needs_turn { take_turn(context).await? } else { None };
        let disruption = Self { components, turn, _permit: permit.clone() };
        if let Err(refusal) = outage.check(context).await {
            disruption.end().await;
            return Err(refusal);
        }
        if disruption.has_turn() && outage.components.contains(&Component::Etcd) {
            leadership::hand_over(context).await;
        }
        Ok(disruption)
    }

    /// Does some work between [`Self::begin`] and [`Self::end`].
    pub async fn during<T, E: From<ChangeError>>(
        context: Context<'_>,
        permit: &Permit,
        outage: &Outage,
        work: impl AsyncFnOnce(&Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let disruption = Self::begin(context, permit, outage).await?;
        let outcome = work(&disruption).await;
        disruption.end().await;
        outcome
    }

    /// For an operation whose row names an exemption.
    pub fn exempt(permit: &Permit) -> Result<Self, ChangeError> {
        match permit.operation().row().stops {
            Stops::Exempt(_) => {
                Ok(Self { components: Component::ALL.into(), turn: None, _permit: permit.clone() })
            }
            Stops::Nothing | Stops::Planned => Err(unproven()),
        }
    }

    /// For a control plane that cannot run, because its host lacks its address. Stopping it takes nothing from the cluster.
    pub fn of_stopped_node(permit: &Permit) -> Self {
        Self { components: Component::ALL.into(), turn: None, _permit: permit.clone() }
    }

    /// Whether the cluster has granted the turn, so that etcd had a quorum.
    pub(crate) fn has_turn(&self) -> bool {
        self.turn.is_some()
    }

    /// Fails unless the checks were made for these components.
    pub(crate) fn require(&self, components: &[Component]) -> Result<(), ChangeError> {
        if components.iter().all(|it| self.components.contains(it)) { Ok(()) } else { Err(unproven()) }
    }

    /// Keeps the turn for a quarter of an hour, even without this process. The next disruption of this node takes it over.
    pub async fn outlast(&mut self) {
        if let Some(turn) = self.turn.take() {
            turn.outlast().await;
        }
    }

    /// Lets the next node have its turn.
    pub async fn end(self) {
        if let Some(turn) = self.turn {
            turn.pass_on().await;
        }
    }
}

/// The error for a stop that the code has not announced.
pub fn unproven() -> ChangeError {
    ChangeError::Refused {
        reason: "this command has not checked that the control plane may stop, so it keeps running".into(),
        help: "this is a fault of Kubewright; please report it".into(),
    }
}

/// Returns `None` on a host without an API server, and if no API server can grant the turn.
async fn take_turn(context: Context<'_>) -> Result<Option<Turn>, ChangeError> {
    let host = context.host;
    let member = EtcdMemberHost::observe(host)?.map(|member| member.peer_url);
    let Some(own) = member.or_else(|| Some(local_url(&this_node::api_server_endpoint(host)?))) else {
        return Ok(None);
    };
    let Some(client) = responding_server(host).await else { return Ok(None) };
    let (servers, failure) =
        match api_servers::observe(host, &client.until(Deadline::after(LIST_TIMEOUT))).await {
            Ok(servers) => (servers, None),
            Err(Incomplete { seen, cause, .. }) => (seen, Some(cause)),
        };
    let urls =
        servers.iter().filter_map(|server| server.address.as_ref()).map(|address| Some(local_url(address)));
    // The control-plane endpoint may lead to the servers that were not seen.
    let endpoint = failure.is_some().then_some(None);
    let mut others = Vec::new();
    for server in urls.chain(endpoint) {
        others
            .extend(administrator(host, server.as_deref()).await.filter(|it| it.server() != client.server()));
    }
    let tell = |other: &str| context.tell(Notice::WaitingForOtherEtcdMember(other.to_owned()).into());
    let turn = Turn::take((&client, &others), &own, Purpose::Stop, tell).await;
    if let (Ok(Some(_)), Some(error)) = (&turn, failure) {
        context.tell(Event::warning(format!(
            "the other API servers cannot be listed; unless the control-plane endpoint leads to them, another node may restart \
             while this one is down: {error}"
        )));
    }
    turn.map_err(ChangeError::api("other control-plane nodes keep joining or restarting"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::situation::Operation;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_a_repair_stops_etcd_without_asking_for_the_quorum() {
        Testbed::new(FakeHost::ready()).run(async |context| {
            for &operation in Operation::ALL {
                let (permit, stops) = (Permit::on_host(context, operation).unwrap(), operation.row().stops);
                let begun =
                    Disruption::begin(context, &permit, &Outage::of(&[Component::KubeApiServer])).await;
                assert_eq!(begun.is_ok(), stops != Stops::Nothing, "{operation:?}");
                let stops_etcd = begun.is_ok_and(|it| it.require(&[Component::Etcd]).is_ok())
                    || Disruption::exempt(&permit).is_ok();
                assert_eq!(stops_etcd, matches!(stops, Stops::Exempt(_)), "{operation:?}");
            }
        });
    }
}
