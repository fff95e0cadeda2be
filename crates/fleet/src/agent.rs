//! What this program does on a host while another machine works on the cluster: it answers questions, a line each.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;
use std::{fmt, thread};

use cluster::artifacts::layout::THIS_PROGRAM;
use host::{Diagnostic, Explain, Host, HostError, Lock};
use kubeadm::{Context, Event, Reporter};
use lifecycle::endpoint::kubeconfig_for_others;
use lifecycle::node::drift::{DriftDecision, Edit, begin, edits, judge, settle};
use lifecycle::node::facts::HostFacts;
use lifecycle::node::host_lock::{Reservation, Turn, lock_host, reserve_cluster};
use lifecycle::node::labels_and_taints::{MarkRequest, mark_node};
use lifecycle::node::own_settings::{
    Arguments, OwnSettings, Received, compare_own_settings, follow_labels, remember_own_settings,
    set_arguments, show_former_patches,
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

/// What a host is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Question {
    /// What it is to a cluster: [`HostFacts`].
    Facts,
    /// The nodes of its cluster: a list of [`lifecycle::node::KnownNode`].
    Nodes,
    /// The administrator's kubeconfig, as it works on other machines.
    Kubeconfig,
    /// To keep others away from it. The answer is who does so already.
    Lock {
        /// What others are told.
        holder: String,
    },
    /// The same for its cluster.
    Reserve {
        /// What others are told.
        holder: String,
    },
    /// Whether it still keeps others away. The answer is who has taken over.
    Confirm,
    /// To make credentials with which one host can join: an `Invitation`.
    Invite {
        /// As a control-plane node.
        is_control_plane: bool,
    },
    /// To take them back. Otherwise, they end with this conversation.
    Withdraw {
        /// The id of their token.
        id: String,
    },
    /// To let a node take Pods again, if this program keeps them away.
    Uncordon {
        /// Which.
        node: String,
    },
    /// To set labels and taints of a node.
    Mark(MarkRequest),
    /// What others have changed on it since it was settled: a list of [`Edit`].
    Edits,
    /// To note that a run begins to change it.
    Begin {
        /// What others have changed before.
        earlier: BTreeSet<Edit>,
    },
    /// To remember itself as it is.
    Settle {
        /// What others had changed before. It is still to be told.
        earlier: BTreeSet<Edit>,
    },
    /// What becomes of such changes.
    Judge(DriftDecision),
    /// How the settings of its cluster differ from these documents: [`lifecycle::node::shared_settings::SettingChanges`].
    Settings {
        /// Those of the file.
        wanted: Vec<Value>,
    },
    /// To mark the nodes that have yet to follow these changes.
    Announce {
        /// The documents of the file.
        wanted: Vec<Value>,
        /// What changes.
        edits: Vec<Edit>,
    },
    /// To give every kube-proxy these settings.
    KubeProxy {
        /// A whole `KubeProxyConfiguration`.
        settings: String,
    },
    /// Whether the control plane of a node has yet to follow.
    OlderManifests {
        /// Its name.
        node: String,
    },
    /// To remember what the file says, once the cluster has it.
    Remember {
        /// The documents of the file.
        wanted: Vec<Value>,
    },
    /// To give its API server a certificate with all names that the cluster wants.
    Names,
    /// To take the mark from a node that has followed.
    Followed {
        /// Which.
        node: String,
    },
    /// What its cluster has of other fields of the file: [`lifecycle::node::shared_settings::ClusterFields`].
    Fields {
        /// What the file says of the Pod network.
        network: String,
    },
    /// To let its cluster remember such fields.
    RememberFields {
        /// All of them, by name.
        fields: BTreeMap<String, String>,
    },
    /// How it differs from what the file says of it alone: [`lifecycle::node::own_settings::OwnChanges`].
    OwnSettings(OwnSettings),
    /// To remember what it has got of that.
    Received(Received),
    /// To restart its kubelet with these arguments.
    Arguments(Arguments),
    /// To change or remove these labels among the arguments of its kubelet.
    Labels(BTreeMap<String, Option<String>>),
    /// To show the next upgrade which patches it has.
    FormerPatches,
    /// To listen at these ports, and at no others. The answer is at which nobody else did.
    Listen {
        /// The host's own address.
        address: IpAddr,
        /// Where.
        ports: Vec<Port>,
    },
    /// To try whether these can be reached. The answer is a [`lifecycle::node::reach::Reach`] for each.
    Reach {
        /// Whom.
        targets: Vec<Target>,
    },
}

impl Question {
    /// How long the answer may take. What needs the cluster waits for its API server, and some services restart.
    pub(crate) fn patience(&self) -> Duration {
        match self {
            Self::Facts | Self::Lock { .. } | Self::Confirm | Self::Listen { .. } => Duration::from_secs(120),
            _ => Duration::from_secs(900),
        }
    }
}

/// What the host does then, for errors.
impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Facts => "looking at the host",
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
            Self::OwnSettings(_) => "comparing the node with the file",
            Self::Received(_) | Self::FormerPatches => "noting what the node has got",
            Self::Arguments(_) | Self::Labels(_) => "changing the arguments of the kubelet",
            Self::Listen { .. } => "listening for other hosts",
            Self::Reach { .. } => "connecting to other hosts",
        })
    }
}

/// Why a host has no answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// What went wrong there, with its causes.
    pub reason: String,
    /// What to do.
    pub help: Option<String>,
}

impl Refusal {
    pub(crate) fn of(error: &dyn Explain) -> Self {
        let diagnostic = Diagnostic::of(error);
        Self { reason: diagnostic.one_line(), help: diagnostic.help }
    }
}

/// Whoever keeps others away has to say something so often. Otherwise the connection is cut, or nobody works any more.
pub(crate) const SILENCE: Duration = Duration::from_secs(20);

/// What is kept between questions.
#[derive(Default)]
struct Held {
    host: Option<Lock>,
    cluster: Option<Reservation>,
    invitations: Invitations,
    listeners: Listeners,
}

/// Who has the cluster now is not known, only that it is lost.
const SUCCESSOR: &str = "another run, which has taken it over because this one was away for too long";

/// Whoever asks reads answers, and nothing else.
struct Quiet;

impl Reporter for Quiet {
    fn event(&self, _: &Event) {}
}

/// Answers until nobody asks any more.
pub async fn serve(context: Context<'_>, questions: impl Read + Send + 'static, say: impl Fn(&str)) {
    let context = Context { reporter: &Quiet, ..context };
    let (sender, mut lines) = mpsc::unbounded_channel();
    thread::spawn(move || {
        BufReader::new(questions).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    let mut held = Held::default();
    loop {
        let line = match held.host {
            Some(_) => timeout(SILENCE, lines.recv()).await.ok().flatten(),
            None => lines.recv().await,
        };
        let Some(line) = line else { break };
        // A sign of life.
        if line.is_empty() {
            continue;
        }
        let answer = match serde_json::from_str(&line) {
            Ok(question) => answer(context, &mut held, question).await,
            Err(e) => Err(Refusal { reason: format!("this question is not known: {e}"), help: None }),
        };
        // A map with names that are texts is always JSON.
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
            let is_lost = held.cluster.as_ref().is_some_and(Reservation::is_lost);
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
        Question::OwnSettings(settings) => {
            serde_json::to_value(compare_own_settings(context, &settings).await.map_err(|e| refuse(&e))?)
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

/// Removes other versions of this program that were brought here. Whoever has the lock of the host is the only one who may need one.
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

/// Who else has the turn.
fn keep<T>(place: &mut Option<T>, turn: Turn<T>) -> Option<String> {
    match turn {
        Turn::Own(held) => {
            *place = Some(held);
            None
        }
        Turn::Other(holder) => Some(holder),
    }
}
