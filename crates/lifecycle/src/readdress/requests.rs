//! What `cluster apply` asks of a node while addresses change.

use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::context::backup_first::without_backup;
use serde::{Deserialize, Serialize};

use super::error::ReaddressError;
use super::members::{PeerUrls, set_detours, update_next_member};
use super::note::Relocation;
use super::plan::{ReaddressPlan, check_outage, plan_move};
use super::{Move, connect};
use crate::kubelet_serving::forget_addresses;
use crate::protocol::{Agent, Refusal, Request};
use crate::settings::KnownNode;

const MOVING: &str = "changing addresses";

/// Reads the names and machine IDs in the data of this node's etcd member, which needs no quorum.
#[derive(Serialize, Deserialize)]
pub struct ListStoredNodes;

impl Request for ListStoredNodes {
    type Answer = Vec<KnownNode>;
    const NAME: &str = "move/storedNodes";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let host = agent.context.host;
        let contents = EtcdMemberHost::observe(host)
            .map_err(ReaddressError::from)?
            .and_then(|member| member.contents(host));
        let known =
            contents.iter().flat_map(|contents| contents.machine_ids()).filter(|(_, id)| !id.is_empty());
        Ok(known
            .map(|(name, id)| KnownNode { name: name.into(), machine: id.into(), ..KnownNode::default() })
            .collect())
    }
}

/// Checks the move, and changes nothing.
#[derive(Serialize, Deserialize)]
pub struct PlanMove(pub Relocation);

impl Request for PlanMove {
    type Answer = ReaddressPlan;
    const NAME: &str = "move/plan";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let plan = plan_move(agent.context, self.0, false).await?;
        if !plan.has_moved() {
            plan.require_signer()?;
        }
        Ok(plan)
    }
}

/// Checks that etcd keeps its quorum while this node restarts for a plan.
#[derive(Serialize, Deserialize)]
pub struct CheckMoveOutage(pub ReaddressPlan);

impl Request for CheckMoveOutage {
    type Answer = ();
    const NAME: &str = "move/checkOutage";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(check_outage(agent.context, &self.0.note).await?)
    }
}

/// See [`Move::begin`]. One backup has preceded the moves of all nodes.
#[derive(Serialize, Deserialize)]
pub struct BeginMove(pub ReaddressPlan);

impl Request for BeginMove {
    type Answer = ();
    const NAME: &str = "move/begin";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Move::begin(agent.context, &self.0, without_backup()).await.map(drop)?)
    }
}

/// Leads connections to the etcd members that are not listed at these URLs yet.
#[derive(Serialize, Deserialize)]
pub struct SetDetours(pub PeerUrls);

impl Request for SetDetours {
    type Answer = ();
    const NAME: &str = "move/setDetours";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(set_detours(agent.context, &self.0).await?)
    }
}

/// Lists one more etcd member at its URL. The answer is `false` if all are.
#[derive(Serialize, Deserialize)]
pub struct UpdateNextMember(pub PeerUrls);

impl Request for UpdateNextMember {
    type Answer = bool;
    const NAME: &str = "move/updateMember";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(update_next_member(agent.context, &self.0).await?)
    }
}

/// See [`Move::switch_without_waiting`].
#[derive(Serialize, Deserialize)]
pub struct SwitchWithoutWaiting;

impl Request for SwitchWithoutWaiting {
    type Answer = ();
    const NAME: &str = "move/switchWithoutWaiting";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Move::resume(agent.context)?.switch_without_waiting().await?)
    }
}

/// See [`Move::switch`].
#[derive(Serialize, Deserialize)]
pub struct SwitchAddresses;

impl Request for SwitchAddresses {
    type Answer = ();
    const NAME: &str = "move/switch";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Move::resume(agent.context)?.switch().await?)
    }
}

/// See [`Move::finish`].
#[derive(Serialize, Deserialize)]
pub struct FinishMove;

impl Request for FinishMove {
    type Answer = Vec<String>;
    const NAME: &str = "move/finish";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Move::resume(agent.context)?.finish().await?)
    }
}

/// Lets the serving certificates of these nodes be approved for the addresses that they have now.
#[derive(Serialize, Deserialize)]
pub struct TrustAddresses(pub Vec<String>);

impl Request for TrustAddresses {
    type Answer = ();
    const NAME: &str = "move/trustAddresses";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = connect(agent.context).await?;
        for node in self.0 {
            forget_addresses(&client, &node)
                .await
                .map_err(ReaddressError::unconfirmed("the approver has the former ones"))?;
        }
        Ok(())
    }
}

/// See [`Move::end`].
#[derive(Serialize, Deserialize)]
pub struct EndMove;

impl Request for EndMove {
    type Answer = Option<String>;
    const NAME: &str = "move/end";
    const DOING: &str = MOVING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Move::resume(agent.context)?.end().await?)
    }
}
