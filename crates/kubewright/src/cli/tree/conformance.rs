//! `conformance`: upstream's own tests of a cluster.

use super::OURS;
use super::shared::{BUNDLE_DIGEST, KUBECONFIG_SEARCHED, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Conformance, Task};

pub const CONFORMANCE: Command =
    Command::group("conformance", "Test a cluster or a node with upstream's conformance tests", &[CLUSTER, NODE, INSIDE])
        .long(
            r#"Runs the conformance tests of the Kubernetes project, which also certify distributions. They come from a bundle that 'bundle
create --with conformance' makes, so they need no network access."#,
        )
        .offered(OURS);

const BUNDLE: Flag = Flag::text("bundle", "", "Bundle with the tests, of the cluster's Kubernetes version.");
const FOCUS: Flag = Flag::text("focus", "", "Run only tests whose name matches this regular expression.");
const SKIP: Flag = Flag::text("skip", "", "Do not run tests whose name matches this regular expression.");
const RESULTS: Flag = Flag::text(
    "results",
    "",
    "Directory for the results. Default: a new directory in the current one, named after the time.",
);
const CLEANUP: Flag = Flag::switch("cleanup", "Run no tests; remove what a killed run has left.");

const CLUSTER: Command = Command::run(
    Task::Conformance(Conformance::Cluster),
    "cluster",
    "Run upstream's conformance tests on a cluster",
    &[
        &[
            BUNDLE,
            BUNDLE_DIGEST,
            Flag::choice(
                "mode",
                &["quick", "full"],
                "Tests to run: quick runs 35 of all areas in a few minutes, full all conformance tests in hours.",
            ),
            FOCUS,
            SKIP,
            Flag::choice(
                "node-os",
                &["linux", "windows"],
                "Operating system of the nodes to test. With windows, upstream's tests for Windows run instead.",
            ),
            Flag::int32("parallel", 4, "Number of tests that run at the same time."),
            Flag::switch("pull", "Let nodes download images that they lack."),
            RESULTS,
            CLEANUP,
            KUBECONFIG_SEARCHED,
        ],
        PRINT,
    ],
)
.long(
    r#"Checks first whether nodes, images and DNS are ready for tests. Then runs the tests from this machine, and shows how far they are.
The exit status is 1 if a test fails.

Every node needs the images of the tests: run 'kubewright bundle load FILE' there.

With --node-os windows, the quick mode tests the network between Pods of both systems and HostProcess containers, and the full mode
runs all tests for Windows. Nodes download the images of these tests, and some tests connect to the internet.

The tests create namespaces and other objects, and taint nodes for a while. All of that is removed at the end. If the run is killed, the
next one removes it, or --cleanup does. Do not run --mode full on a cluster that has other work: some of its tests evict Pods."#,
)
.example(
    r#"  {program} bundle create --with conformance
  {program} conformance cluster --bundle kubernetes-v1.37.0-amd64.bundle

  # Only tests of the network, and all of them
  {program} conformance cluster --bundle FILE --mode full --focus 'sig-network'

  # Windows nodes, and their network with Linux nodes
  {program} conformance cluster --bundle FILE --node-os windows"#,
);

const NODE: Command = Command::run(
    Task::Conformance(Conformance::Node),
    "node",
    "Run upstream's conformance tests for nodes on this machine",
    &[
        &[
            BUNDLE,
            BUNDLE_DIGEST,
            Flag::choice(
                "mode",
                &["quick", "full"],
                "Tests to run: quick runs 8 in a few minutes, full all conformance tests for nodes, in an hour or more.",
            ),
            FOCUS,
            SKIP,
            Flag::text("config", "", "File with settings for the kubelet that is tested: a KubeletConfiguration."),
            RESULTS,
        ],
        PRINT,
    ],
)
.long(
    r#"Tests whether this machine is fit to be a node: its kernel, its containerd and the kubelet of the bundle. It needs no cluster, so it can
run before 'join'. The exit status is 1 if a test fails.

The tests have a kubelet, a container runtime and an API server of their own, in separate namespaces. So the machine can also be a node
already: its kubelet and its Pods are not touched. Everything is gone at the end, also after a kill."#,
)
.example(
    r#"  {program} node prepare --bundle kubernetes-v1.37.0-amd64.bundle
  {program} conformance node --bundle kubernetes-v1.37.0-amd64.bundle

  # All tests of volumes
  {program} conformance node --bundle FILE --mode full --focus 'sig-storage'"#,
);

const INSIDE: Command = Command::run(
    Task::Conformance(Conformance::Inside),
    "inside directory",
    "Run the tests of 'conformance node', which starts this in namespaces of its own",
    &[],
)
.takes(Positionals::AtMost(1))
.hidden();
