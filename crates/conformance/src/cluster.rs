//! Testing a cluster, from any machine that reaches its API server.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use host::KeepTop;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::bundled::Pin;
use serde_json::Value;

use crate::claim::{Claim, clean_up};
use crate::follow::follow;
use crate::ginkgo::{Ending, Suite};
use crate::outcome::{Skipped, TestResults};
use crate::programs::{E2E, Programs, conformance_tests};
use crate::readiness::{self, Downloads, Node, NodeSystem, WINDOWS_TAINT};
use crate::selection::{TestFilter, expression};
use crate::{ConformanceError, NAME, scratch, windows};

const KUBECTL: &str = "usr/bin/kubectl";
const USUAL_DOMAIN: &str = "cluster.local";

/// The options of `conformance cluster`.
#[derive(Clone, Debug)]
pub struct ClusterRequest {
    pub kubeconfig: PathBuf,
    /// The bundle that has the tests.
    pub bundle: PathBuf,
    pub pin: Pin,
    pub filter: TestFilter,
    pub system: NodeSystem,
    /// How many tests run at the same time.
    pub processes: usize,
    pub downloads: Downloads,
    /// The directory that caches the test programs.
    pub cache: PathBuf,
    pub results: PathBuf,
}

/// The result of testing a cluster.
#[derive(Clone, Debug)]
pub struct ClusterReport {
    pub cluster_version: String,
    pub tests_version: String,
    /// The digest of the bundle.
    pub bundle: String,
    pub nodes: Vec<Node>,
    pub begun: Timestamp,
    pub took: Duration,
    pub outcome: TestResults,
    /// The objects that the tests left behind and that were removed.
    pub removed: Vec<String>,
    /// The user interrupted the run.
    pub is_interrupted: bool,
}

async fn client(context: Context<'_>, kubeconfig: &Path) -> Result<Client, ConformanceError> {
    Ok(Client::open(context.host, kubeconfig, &Connection::default()).await?)
}

/// Removes what a killed run has left in a cluster, and returns the names of those objects.
pub async fn clean(context: Context<'_>, kubeconfig: &Path) -> Result<Vec<String>, ConformanceError> {
    clean_up(context, &client(context, kubeconfig).await?).await
}

/// Tests a cluster. Ctrl-C stops the tests; the objects that they created are still removed.
pub async fn test(context: Context<'_>, request: &ClusterRequest) -> Result<ClusterReport, ConformanceError> {
    let client = client(context, &request.kubeconfig).await?;
    let version = client.get_raw("/version").await?;
    let cluster_version = version["gitVersion"].as_str().unwrap_or_default().to_owned();
    context.say("reading the bundle");
    let bundle = (request.bundle.as_path(), &request.pin);
    let programs = Programs::open(context, bundle, &cluster_version, &request.cache)?;
    let program = programs.test_program(context, E2E)?;
    let kubectl = programs.node_program(context, KUBECTL)?;
    let images = programs.images(context)?;
    let (selected, left_out) = match request.system {
        NodeSystem::Linux => request.filter.select(&conformance_tests(&program)?),
        NodeSystem::Windows => windows::select(&program, &request.filter)?,
    };
    if selected.is_empty() {
        return Err(ConformanceError::NothingSelected);
    }

    let scratch = scratch::make(context.host, &request.results)?;
    let arguments = arguments(request, &kubectl, &dns_domain(&client).await?, &selected);

    let begun = context.clock.now();
    let begin = Instant::now();
    let (claim, mut removed) = Claim::take(context, &client, &holder(context)?).await?;
    context.say("checking nodes, images and DNS");
    let ready = readiness::check(&client, &images, request.downloads, request.system).await;
    let nodes = match ready {
        Ok(nodes) => nodes,
        Err(e) => {
            claim.release(context).await?;
            return Err(e);
        }
    };

    let log = request.results.join("output.log");
    let suite = Suite {
        program: &program,
        name: NAME,
        search: None,
        arguments: &arguments,
        scratch: &scratch,
        log: &log,
        processes: request.processes,
    };
    context.say(format!("running {} tests", selected.len()));
    let followed = follow(context, &suite, &request.results, selected.len()).await;
    context.say("removing what the tests have left");
    removed.extend(claim.release(context).await?);
    context.host.remove_tree(&scratch, KeepTop::Remove)?;
    let (mut outcome, ending) = followed?;
    if outcome.is_empty() && ending != Ending::Stopped {
        return Err(ConformanceError::NotBegun { log });
    }
    outcome.complete(&selected, &ending);
    let left_out = left_out.into_iter().map(|name| Skipped { name, reason: "left out by --skip".into() });
    outcome.skipped.extend(left_out);
    outcome.sort();
    Ok(ClusterReport {
        cluster_version,
        tests_version: programs.version().to_owned(),
        bundle: programs.digest().to_owned(),
        nodes,
        begun,
        took: begin.elapsed(),
        outcome,
        removed,
        is_interrupted: ending == Ending::Stopped,
    })
}

fn arguments(request: &ClusterRequest, kubectl: &Path, domain: &str, selected: &[String]) -> Vec<String> {
    let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    vec![
        format!("--kubeconfig={}", absolute(&request.kubeconfig).display()),
        format!("--kubectl-path={}", kubectl.display()),
        format!("--report-dir={}", request.results.display()),
        format!("--dns-domain={domain}"),
        "--provider=skeleton".into(),
        "--disable-log-dump=true".into(),
        match request.system {
            NodeSystem::Linux => format!("--non-blocking-taints={CONTROL_PLANE_LABEL},{WINDOWS_TAINT}"),
            NodeSystem::Windows => "--node-os-distro=windows".into(),
        },
        format!("--ginkgo.focus={}", expression(selected)),
    ]
}

/// The domain of the cluster's Services.
async fn dns_domain(client: &Client) -> Result<String, ConformanceError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM).map_err(ApiError::from)?;
    let config = client.find(&path.named("kubeadm-config")).await?.unwrap_or_default();
    let text = config.pointer("/data/ClusterConfiguration").and_then(Value::as_str).unwrap_or_default();
    // A cluster that kubeadm did not create has no such ConfigMap, and usually has the default domain.
    let config = yaml::parse(text).map(|document| document.root.to_json()).unwrap_or_default();
    let domain = config.pointer("/networking/dnsDomain").and_then(Value::as_str);
    Ok(domain.filter(|domain| !domain.is_empty()).unwrap_or(USUAL_DOMAIN).to_owned())
}

/// The identity of this run in the Lease, which a competing run shows to its user.
fn holder(context: Context<'_>) -> Result<String, ConformanceError> {
    Ok(format!("{}, pid {}", context.host.facts()?.host_name, std::process::id()))
}
