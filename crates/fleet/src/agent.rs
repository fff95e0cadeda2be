//! The agent: this program as it runs on a host while another machine manages the cluster. It reads one JSON question
//! per line and writes one answer per line.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;
use std::{fmt, thread};

use cluster::artifacts::layout::THIS_PROGRAM;
use cluster::kube::lease;
use host::{Diagnostic, Explain, Host, HostError, Lock};
use kubeadm::actions::unit;
use kubeadm::situation::{Situation, Summary};
use kubeadm::{Context, Event, Reporter};
use lifecycle::endpoint::kubeconfig_for_others;
use lifecycle::node::addon_sizes::{AddonSizes, compare_addons, size_addons};
use lifecycle::node::drift::{DriftDecision, Edit, begin, edits, judge, settle};
use lifecycle::node::facts::HostFacts;
use lifecycle::node::host_lock::{Turn, lock_host, reserve_cluster};
use lifecycle::node::labels_and_taints::{MarkRequest, mark_node};
use lifecycle::node::own_settings::{
    Arguments, BundleContents, OwnSettings, Received, compare_own_settings, compare_prepared, follow_labels,
    remember_own_settings, set_arguments, show_former_patches,
};
use lifecycle::node::reach::{Listeners, Port, Target, reach};
use lifecycle::node::shared_settings::{
    announce_settings, cluster_fields, compare_settings, configure_kube_proxy, follow_names,
    has_older_manifests, remember_fields, remember_settings, settings_followed,
};
use lifecycle::node::{known_nodes, uncordon_node};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::invitation::Invitations;

/// A request to the agent on a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Question {
    /// Reports the state of the host as [`HostFacts`].
    Facts,
    /// Reports the situation of the host, as a [`Summary`].
    Situation,
    /// Lets the timers and the proxy run this release, if they run a copy of an older one.
    RenewUnits,
    /// Lists the nodes of the host's cluster, as [`lifecycle::node::KnownNode`]s.
    Nodes,
    /// Returns the administrator's kubeconfig in a form that works on other machines.
    Kubeconfig,
    /// Takes the host lock. If another run holds it, the answer names that run.
    Lock {
        /// The description of this run that other runs see.
        holder: String,
    },
    /// Takes the cluster lock. If another run holds it, the answer names that run.
    Reserve {
        /// The description of this run that other runs see.
        holder: String,
    },
    /// Checks that the agent has not lost the cluster lock. If it has, the answer says that another run took over.
    Confirm,
    /// Creates credentials with which one host can join. The answer is an `Invitation`.
    Invite {
        /// Whether the host joins as a control-plane node, and so also needs a certificate key.
        is_control_plane: bool,
    },
    /// Deletes the credentials of an invitation. Any that are left are deleted when the session ends.
    Withdraw {
        /// The id of the bootstrap token.
        id: String,
    },
    /// Uncordons a node, if this program cordoned it.
    Uncordon {
        /// The name of the node.
        node: String,
    },
    /// Sets labels and taints of a node.
    Mark(MarkRequest),
    /// Lists the drift, as [`Edit`]s: what others have changed on the host since its baseline was recorded.
    Edits,
    /// Records that a run is starting to change the host.
    Begin {
        /// The drift that existed before the run.
        earlier: BTreeSet<Edit>,
    },
    /// Records the current state of the host as its baseline.
    Settle {
        /// The drift that existed before the run. It stays out of the baseline, so that it is still reported.
        earlier: BTreeSet<Edit>,
    },
    /// Applies a decision about the drift on the host.
    Judge(DriftDecision),
    /// Compares the cluster's settings with kubeadm documents. The answer is
    /// [`lifecycle::node::shared_settings::SettingChanges`].
    Settings {
        /// The kubeadm documents of the cluster file.
        wanted: Vec<Value>,
    },
    /// Marks the nodes that still have to apply changed settings.
    Announce {
        /// The kubeadm documents of the cluster file.
        wanted: Vec<Value>,
        /// The settings that change.
        edits: Vec<Edit>,
    },
    /// Applies settings to every kube-proxy.
    KubeProxy {
        /// A whole `KubeProxyConfiguration`.
        settings: String,
    },
    /// Asks whether the control-plane manifests of a node still have the old settings.
    OlderManifests {
        /// The name of the node.
        node: String,
    },
    /// Stores the kubeadm documents in the cluster as last applied, once the cluster has their settings.
    Remember {
        /// The kubeadm documents of the cluster file.
        wanted: Vec<Value>,
    },
    /// Gives the host's API server a certificate with all names that the cluster's configuration requires.
    Names,
    /// Removes the mark of [`Question::Announce`] from a node that has applied the settings.
    Followed {
        /// The name of the node.
        node: String,
    },
    /// Reports the cluster's values for the fields of the cluster file outside the kubeadm documents, as
    /// [`lifecycle::node::shared_settings::ClusterFields`].
    Fields {
        /// The identity of the Pod network in the cluster file.
        network: String,
    },
    /// Stores the last applied values of the fields that [`Question::Fields`] reports.
    RememberFields {
        /// All values, by field name.
        fields: BTreeMap<String, String>,
    },
    /// Compares the cluster's add-ons with these sizes. The answer is [`lifecycle::node::addon_sizes::SizeChanges`].
    Addons(Vec<AddonSizes>),
    /// Gives the cluster's add-ons these sizes, except those that others have set.
    SizeAddons(Vec<AddonSizes>),
    /// Compares the host with its own settings in the cluster file. The answer is
    /// [`lifecycle::node::own_settings::OwnChanges`].
    OwnSettings(OwnSettings),
    /// Compares a bundle with a host that is not a node yet. The answer is
    /// [`lifecycle::node::own_settings::BundleChanges`].
    Bundle(BundleContents),
    /// Records which of its own settings the host has received.
    Received(Received),
    /// Restarts the kubelet with these arguments.
    Arguments(Arguments),
    /// Changes these labels in the kubelet's arguments. `None` removes a label.
    Labels(BTreeMap<String, Option<String>>),
    /// Saves the patches behind the current manifests, so that the next upgrade does not take their effects for manual
    /// edits.
    FormerPatches,
    /// Listens on exactly these ports, and closes earlier listeners. The answer lists the ports that were free.
    Listen {
        /// The host's own address.
        address: IpAddr,
        /// The ports to listen on. An empty list only closes the earlier listeners.
        ports: Vec<Port>,
    },
    /// Tests connections to other hosts. The answer has a [`lifecycle::node::reach::Reach`] for each target.
    Reach {
        /// The addresses and ports to connect to.
        targets: Vec<Target>,
    },
}

impl Question {
    /// Returns the timeout for the answer. It is longer for questions that may wait for the API server or restart a
    /// service.
    pub(crate) fn answer_timeout(&self) -> Duration {
        match self {
            Self::Facts | Self::Lock { .. } | Self::Confirm | Self::Listen { .. } => Duration::from_secs(120),
            _ => Duration::from_secs(900),
        }
    }
}

/// Describes what the host was doing, for error messages.
impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Facts => "looking at the host",
            Self::Situation => "looking for unfinished operations",
            Self::RenewUnits => "updating the program that timers run",
            Self::Kubeconfig => "reading the administrator's kubeconfig",
            Self::Nodes => "listing the nodes of its cluster",
            Self::Lock { .. } => "locking the host",
            Self::Reserve { .. } => "locking its cluster",
            Self::Confirm => "keeping the lock",
            Self::Invite { .. } => "making credentials for a new node",
            Self::Withdraw { .. } => "deleting the credentials of a new node",
            Self::Uncordon { .. } => "uncordoning a node",
            Self::Mark(_) => "setting labels and taints of a node",
            Self::Edits => "looking for changes of others",
            Self::Begin { .. } | Self::Settle { .. } => "noting what the host is like",
            Self::Judge(_) => "settling changes of others",
            Self::Settings { .. } | Self::OlderManifests { .. } | Self::Fields { .. } => {
                "comparing the settings of its cluster with the file"
            }
            Self::Names => "adding names to the certificate of the API server",
            Self::Announce { .. }
            | Self::KubeProxy { .. }
            | Self::Remember { .. }
            | Self::RememberFields { .. }
            | Self::Followed { .. } => "changing the settings of its cluster",
            Self::Addons(_) => "comparing the add-ons with the file",
            Self::SizeAddons(_) => "setting the sizes of add-ons",
            Self::OwnSettings(_) => "comparing the node with the file",
            Self::Bundle(_) => "comparing the host with the bundle",
            Self::Received(_) | Self::FormerPatches => "noting what the node has got",
            Self::Arguments(_) | Self::Labels(_) => "changing the arguments of the kubelet",
            Self::Listen { .. } => "listening for other hosts",
            Self::Reach { .. } => "connecting to other hosts",
        })
    }
}

/// The error that an agent returns in place of an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The error message with its causes, on one line.
    pub reason: String,
    /// What the user can do about the error.
    pub help: Option<String>,
}

impl Refusal {
    pub(crate) fn of(error: &dyn Explain) -> Self {
        let diagnostic = Diagnostic::of(error);
        Self { reason: diagnostic.one_line(), help: diagnostic.help }
    }
}

/// An agent that holds the host lock exits if it receives nothing for this long, because the connection is lost or the
/// run has ended.
pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(20);

/// The state that the agent keeps between questions.
#[derive(Default)]
struct Held {
    host: Option<Lock>,
    cluster: Option<lease::Held>,
    invitations: Invitations,
    listeners: Listeners,
}

/// Stands in for the new holder of a lost cluster lock, whose name is not known.
const SUCCESSOR: &str = "another run, which has taken it over because this one was away for too long";

/// Discards events, because the client expects only answers on the agent's output.
struct Quiet;

impl Reporter for Quiet {
    fn event(&self, _: &Event) {}
}

/// Answers questions until the input ends or the heartbeat stops, then releases the locks and deletes the invitations.
pub async fn serve(context: Context<'_>, questions: impl Read + Send + 'static, say: impl Fn(&str)) {
    let context = Context { reporter: &Quiet, ..context };
    let (sender, mut lines) = mpsc::unbounded_channel();
    thread::spawn(move || {
        BufReader::new(questions).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    let mut held = Held::default();
    loop {
        let line = match held.host {
            Some(_) => timeout(HEARTBEAT_TIMEOUT, lines.recv()).await.ok().flatten(),
            None => lines.recv().await,
        };
        let Some(line) = line else { break };
        // An empty line is a heartbeat.
        if line.is_empty() {
            continue;
        }
        let answer = match serde_json::from_str(&line) {
            Ok(question) => answer(context, &mut held, question).await,
            Err(e) => Err(Refusal { reason: format!("this question is not known: {e}"), help: None }),
        };
        // Serializing cannot fail, because all map keys are strings.
        say(&format!("{}\n", serde_json::to_string(&answer).unwrap_or_default()));
    }
    let Held { host, cluster, invitations, .. } = held;
    drop(host);
    if let Some(reservation) = cluster {
        reservation.release().await;
    }
    invitations.end(context).await;
}

async fn answer(context: Context<'_>, held: &mut Held, question: Question) -> Result<Value, Refusal> {
    let refuse = |error: &dyn Explain| Refusal::of(error);
    let value = match question {
        Question::Facts => serde_json::to_value(HostFacts::observe(context)),
        Question::Situation => serde_json::to_value(Summary::from(&Situation::observe(context).await)),
        Question::RenewUnits => serde_json::to_value(unit::renew(context.host).map_err(|e| refuse(&e))?),
        Question::Nodes => serde_json::to_value(known_nodes(context).await.map_err(|e| refuse(&e))?),
        Question::Kubeconfig => serde_json::to_value(kubeconfig_for_others(context).map_err(|e| refuse(&e))?),
        Question::Lock { holder } => {
            let turn = lock_host(context, &holder).await.map_err(|e| refuse(&e))?;
            if let Turn::Own(_) = &turn {
                forget_other_versions(context.host).map_err(|e| refuse(&e))?;
            }
            serde_json::to_value(keep(&mut held.host, turn))
        }
        Question::Reserve { holder } => {
            let turn = reserve_cluster(context, &holder).await.map_err(|e| refuse(&e))?;
            serde_json::to_value(keep(&mut held.cluster, turn))
        }
        Question::Confirm => {
            let is_lost = held.cluster.as_ref().is_some_and(lease::Held::is_lost);
            serde_json::to_value(is_lost.then_some(SUCCESSOR))
        }
        Question::Invite { is_control_plane } => {
            serde_json::to_value(held.invitations.make(context, is_control_plane).await?)
        }
        Question::Withdraw { id } => serde_json::to_value(held.invitations.withdraw(context, &id).await?),
        Question::Uncordon { node } => {
            serde_json::to_value(uncordon_node(context, &node).await.map_err(|e| refuse(&e))?)
        }
        Question::Mark(request) => {
            serde_json::to_value(mark_node(context, &request).await.map_err(|e| refuse(&e))?)
        }
        Question::Edits => serde_json::to_value(edits(context).await.map_err(|e| refuse(&e))?),
        Question::Begin { earlier } => {
            serde_json::to_value(begin(context, &earlier).await.map_err(|e| refuse(&e))?)
        }
        Question::Settle { earlier } => {
            serde_json::to_value(settle(context, &earlier).await.map_err(|e| refuse(&e))?)
        }
        Question::Judge(verdict) => {
            serde_json::to_value(judge(context, verdict).await.map_err(|e| refuse(&e))?)
        }
        Question::Settings { wanted } => {
            serde_json::to_value(compare_settings(context, &wanted).await.map_err(|e| refuse(&e))?)
        }
        Question::Announce { wanted, edits } => {
            serde_json::to_value(announce_settings(context, &wanted, &edits).await.map_err(|e| refuse(&e))?)
        }
        Question::KubeProxy { settings } => {
            serde_json::to_value(configure_kube_proxy(context, &settings).await.map_err(|e| refuse(&e))?)
        }
        Question::OlderManifests { node } => {
            serde_json::to_value(has_older_manifests(context, &node).await.map_err(|e| refuse(&e))?)
        }
        Question::Remember { wanted } => {
            serde_json::to_value(remember_settings(context, &wanted).await.map_err(|e| refuse(&e))?)
        }
        Question::Names => serde_json::to_value(follow_names(context).await.map_err(|e| refuse(&e))?),
        Question::Followed { node } => {
            serde_json::to_value(settings_followed(context, &node).await.map_err(|e| refuse(&e))?)
        }
        Question::Fields { network } => {
            serde_json::to_value(cluster_fields(context, &network).await.map_err(|e| refuse(&e))?)
        }
        Question::RememberFields { fields } => {
            serde_json::to_value(remember_fields(context, fields).await.map_err(|e| refuse(&e))?)
        }
        Question::Addons(addons) => {
            serde_json::to_value(compare_addons(context, &addons).await.map_err(|e| refuse(&e))?)
        }
        Question::SizeAddons(addons) => {
            serde_json::to_value(size_addons(context, &addons).await.map_err(|e| refuse(&e))?)
        }
        Question::OwnSettings(settings) => {
            serde_json::to_value(compare_own_settings(context, &settings).await.map_err(|e| refuse(&e))?)
        }
        Question::Bundle(bundle) => {
            serde_json::to_value(compare_prepared(context, &bundle).await.map_err(|e| refuse(&e))?)
        }
        Question::Received(received) => {
            serde_json::to_value(remember_own_settings(context, received).await.map_err(|e| refuse(&e))?)
        }
        Question::Arguments(arguments) => {
            serde_json::to_value(set_arguments(context, &arguments).await.map_err(|e| refuse(&e))?)
        }
        Question::Labels(changed) => {
            serde_json::to_value(follow_labels(context, &changed).map_err(|e| refuse(&e))?)
        }
        Question::FormerPatches => {
            serde_json::to_value(show_former_patches(context).map_err(|e| refuse(&e))?)
        }
        Question::Listen { address, ports } => {
            let (listeners, opened) = Listeners::open(address, &ports).await;
            held.listeners = listeners;
            serde_json::to_value(opened)
        }
        Question::Reach { targets } => serde_json::to_value(reach(targets).await),
    };
    value.map_err(|e| Refusal { reason: e.to_string(), help: None })
}

/// Removes the other versions of this program that were uploaded to the host. Only the holder of the host lock needs a
/// copy, so this is safe while the lock is held.
fn forget_other_versions(host: &dyn Host) -> Result<(), HostError> {
    const PREFIX: &str = "kubewright-";
    let own = host.read_link(Path::new(THIS_PROGRAM))?;
    let (Some(directory), Some(name)) = (own.parent(), own.file_name().and_then(OsStr::to_str)) else {
        return Ok(());
    };
    let others = host.list(directory)?.unwrap_or_default();
    let others = others.iter().filter_map(|other| other.to_str()).filter(|other| other.starts_with(PREFIX));
    for other in others.filter(|other| name.starts_with(PREFIX) && *other != name) {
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
