//! The requests for what a host does only for the `cluster` commands.

use std::ffi::OsStr;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::THIS_PROGRAM;
use host::failed_reads::AfterFailedRead;
use host::{Host, HostError};
use kubeadm::actions::unit;
use kubeadm::situation::{Situation, Summary};
use serde::{Deserialize, Serialize};

use super::facts::HostFacts;
use super::host_lock::{Turn, later_holder, lock_host, reserve_cluster};
use super::lost::forget_lost;
use super::reach::{Port, Reach, Target, listen, reach};
use crate::endpoint::kubeconfig_for_others;
use crate::protocol::uploads::{self, PROGRAM_PREFIX};
use crate::protocol::{Agent, Invitation, Refusal, Request, SHORT_TIMEOUT};

/// Stands in for the new holder of a lost cluster lock, whose name is not known.
const SUCCESSOR: &str = "another run, which has taken it over because this one was away for too long";

/// Reports the state of the host.
#[derive(Serialize, Deserialize)]
pub struct ObserveFacts;

impl Request for ObserveFacts {
    type Answer = HostFacts;
    const NAME: &str = "facts";
    const DOING: &str = "looking at the host";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(HostFacts::observe(agent.context).await)
    }
}

/// Reports which features are on, and what is unfinished.
#[derive(Serialize, Deserialize)]
pub struct ObserveSituation;

impl Request for ObserveSituation {
    type Answer = Summary;
    const NAME: &str = "situation";
    const DOING: &str = "looking for unfinished operations";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Summary::from(&Situation::observe(agent.context).await))
    }
}

/// Lets the timers and the proxy run this release, if they run a copy of an older one.
#[derive(Serialize, Deserialize)]
pub struct RenewUnits;

impl Request for RenewUnits {
    type Answer = ();
    const NAME: &str = "renewUnits";
    const DOING: &str = "updating the binary that timers run";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(unit::renew(agent.context.host)?)
    }
}

/// Enables and starts Kubewright's timers and services that are stopped or disabled.
#[derive(Serialize, Deserialize)]
pub struct StartUnits;

impl Request for StartUnits {
    type Answer = ();
    const NAME: &str = "startUnits";
    const DOING: &str = "starting its timers and services";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(unit::start_idle(agent.context.host)?)
    }
}

/// Returns the administrator's kubeconfig in a form that works on other machines.
#[derive(Serialize, Deserialize)]
pub struct ReadKubeconfig;

impl Request for ReadKubeconfig {
    type Answer = String;
    const NAME: &str = "kubeconfig";
    const DOING: &str = "reading the administrator's kubeconfig";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(kubeconfig_for_others(agent.context)?)
    }
}

/// Takes the host lock. If another run holds it, the answer names that run.
#[derive(Serialize, Deserialize)]
pub struct LockHost {
    /// The description of this run that other runs see.
    pub holder: String,
}

impl Request for LockHost {
    type Answer = Option<String>;
    const NAME: &str = "lock";
    const DOING: &str = "locking the host";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let turn = lock_host(agent.context, &self.holder).await?;
        if let Turn::Own(_) = &turn {
            forget_other_versions(agent.context.host)?;
        }
        Ok(keep(&mut agent.host_lock, turn))
    }
}

/// Takes the host lock again after a lost connection. If another run has had it meanwhile, the answer names that run, because
/// the plan of this one may be out of date.
#[derive(Serialize, Deserialize)]
pub struct RelockHost {
    /// The description with which this run took the lock.
    pub holder: String,
}

impl Request for RelockHost {
    type Answer = Option<String>;
    const NAME: &str = "relock";
    const DOING: &str = LockHost::DOING;
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        match later_holder(agent.context, &self.holder)? {
            Some(other) => Ok(Some(format!("{other}, which began while this run was not connected"))),
            None => LockHost { holder: self.holder }.answer(agent).await,
        }
    }
}

/// Takes the cluster lock. If another run holds it, the answer names that run.
#[derive(Serialize, Deserialize)]
pub struct LockCluster {
    /// The description of this run that other runs see.
    pub holder: String,
}

impl Request for LockCluster {
    type Answer = Option<String>;
    const NAME: &str = "reserve";
    const DOING: &str = "locking its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let turn = reserve_cluster(agent.context, &self.holder).await?;
        Ok(keep(&mut agent.cluster_lock, turn))
    }
}

/// Gives up the cluster lock, so that another host can take it.
#[derive(Serialize, Deserialize)]
pub struct UnlockCluster;

impl Request for UnlockCluster {
    type Answer = ();
    const NAME: &str = "release";
    const DOING: &str = "locking its cluster";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        if let Some(lock) = agent.cluster_lock.take() {
            lock.release().await;
        }
        Ok(())
    }
}

/// Checks that the agent has not lost the cluster lock. If it has, the answer says that another run took over.
#[derive(Serialize, Deserialize)]
pub struct ConfirmClusterLock;

impl Request for ConfirmClusterLock {
    type Answer = Option<String>;
    const NAME: &str = "confirm";
    const DOING: &str = "keeping the lock";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(agent.has_lost_cluster_lock().then(|| SUCCESSOR.into()))
    }
}

/// Creates credentials with which one host can join.
#[derive(Serialize, Deserialize)]
pub struct InviteHost {
    /// Whether the host joins as a control-plane node, and so also needs a certificate key.
    pub is_control_plane: bool,
}

impl Request for InviteHost {
    type Answer = Invitation;
    const NAME: &str = "invite";
    const DOING: &str = "making credentials for a new node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        agent.invitations.make(agent.context, self.is_control_plane).await
    }
}

/// Deletes the credentials of an invitation. Any that are left are deleted when the session ends.
#[derive(Serialize, Deserialize)]
pub struct WithdrawInvitation {
    /// The id of the bootstrap token.
    pub id: String,
}

impl Request for WithdrawInvitation {
    type Answer = ();
    const NAME: &str = "withdraw";
    const DOING: &str = "deleting the credentials of a new node";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        agent.invitations.withdraw(agent.context, &self.id).await
    }
}

/// Removes nodes from a restored cluster. The answer names them.
#[derive(Serialize, Deserialize)]
pub struct ForgetLostNodes {
    /// The nodes to remove, unless they are living.
    pub lost: Vec<String>,
    /// The nodes that stay.
    pub living: Vec<String>,
    /// Whether the cluster has the data of an earlier time.
    pub is_rewound: bool,
}

impl Request for ForgetLostNodes {
    type Answer = Vec<String>;
    const NAME: &str = "forgetLost";
    const DOING: &str = "removing lost nodes";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(forget_lost(agent.context, &self.lost, &self.living, self.is_rewound).await?)
    }
}

/// Listens on exactly these ports, and closes earlier listeners. The answer lists the ports that were free.
#[derive(Serialize, Deserialize)]
pub struct ListenOnPorts {
    /// The host's own address.
    pub address: IpAddr,
    /// The ports to listen on. An empty list only closes the earlier listeners.
    pub ports: Vec<Port>,
}

impl Request for ListenOnPorts {
    type Answer = Vec<Port>;
    const NAME: &str = "listen";
    const DOING: &str = "listening for other hosts";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let (listeners, opened) = listen(self.address, &self.ports).await;
        agent.listeners = listeners;
        Ok(opened)
    }
}

/// Tests connections to other hosts. The answer has one result for each target.
#[derive(Serialize, Deserialize)]
pub struct ProbeTargets {
    pub targets: Vec<Target>,
}

impl Request for ProbeTargets {
    type Answer = Vec<Reach>;
    const NAME: &str = "reach";
    const DOING: &str = "connecting to other hosts";

    async fn answer(self, _: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(reach(self.targets).await)
    }
}

/// Looks a name up as the host's programs would. An unknown name has no addresses.
#[derive(Serialize, Deserialize)]
pub struct ResolveName(pub String);

impl Request for ResolveName {
    type Answer = Vec<IpAddr>;
    const NAME: &str = "resolveName";
    const DOING: &str = "looking up a name";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(agent.context.host.resolve(&self.0).unwrap_or_default())
    }
}

/// Makes way for an upload, and refuses it if the file does not fit.
#[derive(Serialize, Deserialize)]
pub struct PrepareUpload {
    /// The file's name in [`uploads::DIRECTORY`].
    pub name: String,
    /// The file's size.
    pub bytes: u64,
}

impl Request for PrepareUpload {
    type Answer = ();
    const NAME: &str = "prepareUpload";
    const DOING: &str = "checking the space for an upload";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(uploads::prepare(agent.context.host, &self.name, self.bytes)?)
    }
}

/// Removes the other versions of this program that were uploaded to the host. Only the holder of the host lock needs a
/// copy, so this is safe while the lock is held.
fn forget_other_versions(host: &dyn Host) -> Result<(), HostError> {
    let own = host.read_link(Path::new(THIS_PROGRAM))?;
    let (Some(directory), Some(name)) = (own.parent(), own.file_name().and_then(OsStr::to_str)) else {
        return Ok(());
    };
    let others = host.list(directory)?.unwrap_or_default();
    let others =
        others.iter().filter_map(|other| other.to_str()).filter(|other| other.starts_with(PROGRAM_PREFIX));
    for other in others.filter(|other| name.starts_with(PROGRAM_PREFIX) && *other != name) {
        host.remove_file(&directory.join(other))?;
    }
    Ok(())
}

/// Stores a lock that was acquired in `place`, or returns the name of the run that holds it.
fn keep<T>(place: &mut Option<T>, turn: Turn<T>) -> Option<String> {
    match turn {
        Turn::Own(held) => {
            *place = Some(held);
            None
        }
        Turn::Other(holder) => Some(holder),
    }
}
