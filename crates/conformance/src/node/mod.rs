//! Runs the node conformance tests on this machine, even if it is a node already: the tests get a second kubelet and
//! container runtime.
//!
//! The tests use fixed ports and paths, such as `/var/lib/kubelet` and the containerd socket, so they run in Linux
//! namespaces in which these are free. Kubewright runs in those namespaces too, because it talks to the tests over
//! loopback.

mod inside;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_DIR, THIS_PROGRAM};
use host::files::FileSpec;
use host::{HostError, KeepTop};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::bundled::Pin;
use kubeadm::actions::node::containerd;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::follow::report_progress;
use crate::outcome::{Skipped, TestResults};
use crate::programs::{E2E, E2E_NODE, Programs, conformance_tests};
use crate::selection::TestFilter;
use crate::{ConformanceError, scratch};

pub use inside::run_inside;

const ISOLATE: &str = include_str!("isolate.sh");
/// The mount point, inside the namespaces, of the directory with everything that the tests need.
const STAGE: &str = "/run/kubewright-conformance";
/// Directories of kubelet and runtime, which are empty in the namespaces.
const PLACES: [&str; 7] = [
    KUBELET_DIR,
    "/var/lib/containerd",
    "/run/containerd",
    "/var/log/pods",
    "/var/log/containers",
    "/etc/cni/net.d",
    "/var/lib/cni",
];
const KUBELET: &str = "usr/bin/kubelet";
/// The tag in the names of node tests.
const MARK: &str = "[NodeConformance]";
/// The Pod CIDR, which is visible only inside the network namespace.
const PODS: &str = "10.98.0.0/24";
const CGROUP: &str = "kubewright-conformance";
/// The kubelet setting that makes it refuse to start on cgroup v1.
const CGROUP_V1: &str = "failCgroupV1";
/// The name of the suite's setup step.
const BEGINNING: &str = "SynchronizedBeforeSuite";

/// The options of `conformance node`.
#[derive(Clone, Debug)]
pub struct NodeRequest {
    /// The bundle that has the tests.
    pub bundle: PathBuf,
    pub pin: Pin,
    pub filter: TestFilter,
    /// A file with a KubeletConfiguration for the kubelet under test.
    pub config: Option<PathBuf>,
    /// The directory that caches the test programs.
    pub cache: PathBuf,
    pub results: PathBuf,
}

/// The result of testing a node.
#[derive(Clone, Debug)]
pub struct NodeReport {
    pub tests_version: String,
    /// The digest of the bundle.
    pub bundle: String,
    pub begun: Timestamp,
    pub took: Duration,
    pub outcome: TestResults,
    pub is_interrupted: bool,
}

/// The instructions for the process inside the namespaces.
#[derive(Debug, Deserialize, Serialize)]
struct Order {
    selected: Vec<String>,
    results: PathBuf,
}

/// One line of JSON that the process inside the namespaces sends to the outer one.
#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
enum Line {
    /// A step begins.
    Step(String),
    /// The progress of the tests.
    Course(String),
    Ended {
        outcome: TestResults,
        is_interrupted: bool,
    },
    Failed(String),
}

/// Tests this machine. `words` is the subcommand that makes Kubewright call [`run_inside`].
pub fn test(
    context: Context<'_>,
    request: &NodeRequest,
    words: &[&str],
) -> Result<NodeReport, ConformanceError> {
    let host = context.host;
    if host.find_program("containerd").is_none() && host.info(Path::new(containerd::CONFIG))?.is_none() {
        return Err(ConformanceError::Runtime { reason: "containerd is not installed".into() });
    }
    context.say("reading the bundle");
    let bundle = (request.bundle.as_path(), &request.pin);
    let programs = Programs::open_own(context, bundle, &request.cache)?;
    let tests = conformance_tests(&programs.test_program(context, E2E)?)?;
    let tests: Vec<String> = tests.into_iter().filter(|name| name.contains(MARK)).collect();
    let (selected, left_out) = request.filter.select(&tests);
    if selected.is_empty() {
        return Err(ConformanceError::NothingSelected);
    }
    let scratch = scratch::make(host, &request.results)?;
    lay_out(context, request, &programs, &scratch)?;
    let order = json!(Order { selected: selected.clone(), results: format!("{STAGE}/results").into() });
    write(context, &scratch.join("order.json"), order.to_string().as_bytes())?;

    let (begun, begin) = (context.clock.now(), Instant::now());
    context.say("starting a kubelet and a container runtime for the tests");
    let new: Vec<&Path> =
        PLACES.iter().chain([&STAGE]).map(Path::new).filter(|place| !host.exists(place)).collect();
    let ended = isolate(context, &scratch, words);
    collect(context, &scratch, &request.results)?;
    // Mounts and processes are gone with their namespaces.
    host.remove_tree(&scratch, KeepTop::Remove)?;
    host.remove_cgroup(Path::new(CGROUP))?;
    scratch::remove_unused(host, &new)?;
    let (mut outcome, is_interrupted) = ended?;
    if let Some(failure) = outcome.failed.iter_mut().find(|failed| failed.name == BEGINNING) {
        // The tests do not report why their kubelet exited.
        let log = host.read(&request.results.join("kubelet.log"))?.unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        if let Some(line) = log.lines().rfind(|line| !line.trim().is_empty()) {
            failure.message = format!("the kubelet ended with: {line}\n{}", failure.message);
        }
    }
    let left_out = left_out.into_iter().map(|name| Skipped { name, reason: "left out by --skip".into() });
    outcome.skipped.extend(left_out);
    outcome.sort();
    Ok(NodeReport {
        tests_version: programs.version().to_owned(),
        bundle: programs.digest().to_owned(),
        begun,
        took: begin.elapsed(),
        outcome,
        is_interrupted,
    })
}

fn write(context: Context<'_>, path: &Path, content: &[u8]) -> Result<(), HostError> {
    context.host.write_file(&FileSpec::new(path, 0o600, content))
}

/// Fills the scratch directory with everything that is needed inside the namespaces.
fn lay_out(
    context: Context<'_>,
    request: &NodeRequest,
    programs: &Programs,
    scratch: &Path,
) -> Result<(), ConformanceError> {
    let host = context.host;
    for directory in ["images", "programs", "results"] {
        host.create_directories(&scratch.join(directory), 0o755)?;
    }
    let needed = [
        ("e2e_node.test", programs.test_program(context, E2E_NODE)?),
        ("kubelet", programs.node_program(context, KUBELET)?),
        ("kubewright", THIS_PROGRAM.into()),
    ];
    for (name, program) in needed {
        let content = host.read(&program)?.unwrap_or_default();
        host.write_file(&FileSpec::new(&scratch.join("programs").join(name), 0o755, &content))?;
    }
    for (number, archive) in programs.archives(context)?.into_iter().enumerate() {
        write(context, &scratch.join(format!("images/{number}.tar")), &archive)?;
    }
    let network = json!({
        "cniVersion": "1.0.0",
        "name": "conformance",
        "plugins": [
            { "type": "ptp", "ipam": {
                "type": "host-local",
                "ranges": [[{ "subnet": PODS }]],
                "routes": [{ "dst": "0.0.0.0/0" }],
            } },
            { "type": "portmap", "capabilities": { "portMappings": true } },
        ],
    });
    write(context, &scratch.join("cni.conflist"), network.to_string().as_bytes())?;
    let mut kubelet =
        json!({ "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration" });
    // On cgroup v1, a kubelet starts only if this setting is false, as it then is in the node's own configuration.
    let own = host.read_lossy(Path::new(KUBELET_CONFIG))?.unwrap_or_default();
    if let Ok(own) = yaml::parse(&own)
        && let Some(value) = own.root.to_json().get(CGROUP_V1)
    {
        kubelet[CGROUP_V1] = value.clone();
    }
    if let Some(path) = &request.config {
        let text = host.read_text(path)?.unwrap_or_default();
        let unusable = |reason: String| ConformanceError::Answer { program: path.clone(), reason };
        let document = yaml::parse(&text).map_err(|e| unusable(e.to_string()))?;
        let Value::Object(fields) = document.root.to_json() else {
            return Err(unusable("it is no KubeletConfiguration".into()));
        };
        kubelet.as_object_mut().into_iter().for_each(|all| all.extend(fields.clone()));
    }
    kubelet["cgroupRoot"] = format!("/{CGROUP}").into();
    // systemd does not know the cgroup of the tests, so the systemd driver would not work.
    kubelet["cgroupDriver"] = "cgroupfs".into();
    kubelet["podCIDR"] = PODS.into();
    write(context, &scratch.join("kubelet.yaml"), yaml::to_string(&kubelet).as_bytes())?;
    Ok(write(context, &scratch.join("isolate.sh"), ISOLATE.as_bytes())?)
}

/// Runs the tests in their namespaces. Returns the results, and whether the run was interrupted.
fn isolate(
    context: Context<'_>,
    scratch: &Path,
    words: &[&str],
) -> Result<(TestResults, bool), ConformanceError> {
    const UNSHARE: [&str; 7] = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh"];
    let failed = |source| ConformanceError::Program { program: "unshare".into(), source };
    #[allow(clippy::disallowed_methods, reason = "it runs for hours, and is followed meanwhile")]
    let mut child = Command::new("unshare")
        .args(UNSHARE)
        .arg(scratch.join("isolate.sh"))
        .arg(scratch)
        .arg("programs/kubewright")
        .args(words)
        .arg(STAGE)
        .env("places", PLACES.join(" "))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let mut settled = None;
    for line in child.stdout.take().into_iter().flat_map(|output| BufReader::new(output).lines()) {
        match serde_json::from_str(&line.map_err(failed)?) {
            Ok(Line::Step(step)) => context.say(step),
            Ok(Line::Course(course)) => report_progress(context, course),
            Ok(Line::Ended { outcome, is_interrupted }) => settled = Some(Ok((outcome, is_interrupted))),
            Ok(Line::Failed(reason)) => settled = Some(Err(ConformanceError::Runtime { reason })),
            Err(_) => {}
        }
    }
    let output = child.wait_with_output().map_err(failed)?;
    settled.unwrap_or_else(|| {
        let said = String::from_utf8_lossy(&output.stderr);
        let last = said.lines().rev().find(|line| !line.trim().is_empty());
        Err(ConformanceError::Runtime { reason: last.unwrap_or("it gave no reason").to_owned() })
    })
}

/// Copies the logs and XML reports from the scratch directory to the results.
fn collect(context: Context<'_>, scratch: &Path, results: &Path) -> Result<(), ConformanceError> {
    let host = context.host;
    let made = scratch.join("results");
    for name in host.list(&made)?.unwrap_or_default() {
        let is_report = [".log", ".xml"].iter().any(|end| name.to_string_lossy().ends_with(end));
        if is_report && let Some(content) = host.read(&made.join(&name))? {
            host.write_file(&FileSpec::new(&results.join(&name), 0o644, &content))?;
        }
    }
    if let Some(log) = host.read(&scratch.join("containerd.log"))? {
        host.write_file(&FileSpec::new(&results.join("containerd.log"), 0o644, &log))?;
    }
    Ok(())
}
