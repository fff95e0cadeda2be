//! `dev nodes`: nodes that do not exist join a real cluster, stay for a while, and leave.
//!
//! Each runs the code of `join` on a machine in memory ([`join`]), and then does what a kubelet does for the control plane
//! ([`kubelet`]). They claim no address, so nothing ever tries to connect to them.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]
// Only `dev` starts simulations, and the program for Windows lacks that command.
#![cfg(unix)]

mod error;
mod invitation;
mod join;
mod kubeadm_sequence;
mod kubelet;
mod leftovers;
mod room;

use std::future::pending;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use cluster::kube::{Client, Connection};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::join_command::{ClusterAddress, cluster_address};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{interval_at, sleep};

pub use error::SimulationError;
use invitation::Invitation;
use kubelet::Kubelet;

/// The label of everything that a simulation creates, and the key of its nodes' taint.
const LABEL: &str = "kubewright.dev/simulated";
/// The names of simulated nodes are this and a number.
const NAME_PREFIX: &str = "kubewright-simulated-";
/// How long a control plane under such a load may be silent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Whose requests the nodes send while they join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinSequence {
    Kubewright,
    /// Those of kubeadm and the kubelet, with their waiting times.
    Kubeadm,
}

/// The options of `dev nodes`.
#[derive(Clone, Debug)]
pub struct SimulationRequest {
    pub kubeconfig: PathBuf,
    pub nodes: u32,
    pub sequence: JoinSequence,
    /// How long the nodes stay after the last one has joined.
    pub hold: Duration,
    /// The interval at which each node renews its Lease.
    pub heartbeat: Duration,
}

/// How the joins went.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SimulationReport {
    /// For each node that joined, the time from the common start until its Node was registered, in ascending order.
    pub joined: Vec<Duration>,
    /// The nodes that did not join, each with its error.
    pub failed: Vec<(String, String)>,
}

/// A cluster that has room for the simulated nodes. Nothing has been changed yet.
pub struct Simulation<'a> {
    context: Context<'a>,
    request: &'a SimulationRequest,
    client: Client,
    address: ClusterAddress,
    /// The version of the API server, which the nodes report as their own.
    version: String,
}

type Arrival = Result<Duration, (String, String)>;

impl<'a> Simulation<'a> {
    /// Checks that the cluster and this process can take the nodes.
    pub async fn prepare(
        context: Context<'a>,
        request: &'a SimulationRequest,
    ) -> Result<Self, SimulationError> {
        let path = &request.kubeconfig;
        let address = cluster_address(context.host, path)?;
        let client = Client::open(context.host, path, &patient()).await?;
        let version = client.get_raw("/version").await?["gitVersion"].as_str().unwrap_or_default().to_owned();
        if request.nodes > 0 {
            invitation::check_endpoint(&client, &address).await?;
            room::check_cluster(&client, request.nodes).await?;
            room::raise_open_files(request.nodes)?;
        }
        Ok(Self { context, request, client, address, version })
    }

    /// The API server that the nodes join, as `host:port`.
    pub fn endpoint(&self) -> &str {
        &self.address.endpoint
    }

    /// Removes the nodes of this or any earlier simulation, with all that belongs to them. Returns their number.
    pub async fn remove_nodes(&self) -> Result<usize, SimulationError> {
        tokio::select! {
            removed = leftovers::remove(&self.client) => Ok(removed?),
            () = interruption() => Err(SimulationError::Interrupted),
        }
    }

    /// Lets all nodes join at once, and holds them. SIGINT and SIGTERM end this early. The nodes stay in the cluster until
    /// [`Self::remove_nodes`].
    pub async fn run(&self) -> Result<SimulationReport, SimulationError> {
        let invitation = Invitation::create(self.context, &self.client, &self.address).await?;
        let (arrived, mut arrivals) = unbounded_channel();
        let begin = Instant::now();
        let lives = (1..=self.request.nodes).map(|number| self.live(number, &invitation, begin, &arrived));
        let lives = lives.collect::<FuturesUnordered<_>>().count();
        let mut report = SimulationReport::default();
        tokio::select! {
            () = async { lives.await; pending().await } => {}
            () = self.watch(&mut arrivals, &mut report) => {}
            () = interruption() => {}
        }
        Ok(report)
    }

    /// One node's life: it joins, says how that went, and runs its kubelet.
    async fn live(
        &self,
        number: u32,
        invitation: &Invitation,
        begin: Instant,
        arrived: &UnboundedSender<Arrival>,
    ) {
        let name = format!("{NAME_PREFIX}{number}");
        // The future of a join is large, and is freed as soon as it is done.
        let registered = Box::pin(async {
            let identity = match self.request.sequence {
                JoinSequence::Kubewright => join::run(self.context, invitation, &name).await?,
                JoinSequence::Kubeadm => kubeadm_sequence::run(invitation, &name).await?,
            };
            Kubelet::register(&identity, &name, &self.version).await
        })
        .await;
        let arrival = registered.as_ref().map(|_| begin.elapsed());
        // Nobody listens once the simulation ends.
        let _ = arrived.send(arrival.map_err(|e| (name, Diagnostic::of(e).one_line())));
        if let Ok(kubelet) = registered {
            kubelet.run(self.request.heartbeat).await;
        }
    }

    /// Collects the outcome of each join, and then waits for as long as the nodes are to stay.
    async fn watch(&self, arrivals: &mut UnboundedReceiver<Arrival>, report: &mut SimulationReport) {
        let nodes = self.request.nodes as usize;
        let tell = |report: &SimulationReport| {
            let (joined, failed) = (report.joined.len(), report.failed.len());
            self.context.say(format!("[nodes] {joined} of {nodes} have joined, {failed} have failed"));
        };
        let mut progress = interval_at(tokio::time::Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
        while report.joined.len() + report.failed.len() < nodes {
            tokio::select! {
                Some(arrival) = arrivals.recv() => match arrival {
                    Ok(time) => report.joined.push(time),
                    Err(failure) => report.failed.push(failure),
                },
                _ = progress.tick() => tell(report),
            }
        }
        tell(report);
        sleep(self.request.hold).await;
    }
}

fn patient() -> Connection<'static> {
    Connection { request_timeout: REQUEST_TIMEOUT, ..Connection::default() }
}

/// Waits for SIGINT or SIGTERM. If they cannot be caught, they end the process as usual, and the next run cleans up.
async fn interruption() {
    let caught = async |kind| match signal(kind) {
        Ok(mut signal) => drop(signal.recv().await),
        Err(_) => pending().await,
    };
    tokio::select! {
        () = caught(SignalKind::interrupt()) => {}
        () = caught(SignalKind::terminate()) => {}
    }
}
