//! `capacity`: a cluster against its limits.

use super::OURS;
use super::shared::{KUBECONFIG_SEARCHED, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::Task;

pub const CAPACITY: Command = Command::run(
    Task::Capacity,
    "capacity [file]",
    "Compare the cluster with its limits, and show what to change before it grows",
    &[&[Flag::int32("nodes", 0, "Number of nodes that the cluster will have. Default: today's number."), KUBECONFIG_SEARCHED], PRINT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Shows how much the cluster uses of each limit: nodes, Pods, containers, Pod addresses and etcd's quota. Then shows what to change in
the control plane and in the add-ons of kube-system, the quotas to ask your provider for, and the settings for the cluster file. Each
rule names its source. Changes nothing.

With --nodes, Pods, containers, volumes and etcd grow in proportion to the nodes. Containers are estimated from 100 Pods. If a
VerticalPodAutoscaler in kube-system has the update mode Off, its recommendations are proposed too.

With FILE, reads this cluster file instead of a running cluster. Do that before you create a cluster: its Pod range cannot change later.

As root on a control-plane node, the command sees the most; it lists what it has not checked. The exit status is 1 if the cluster
outgrows a limit."#,
)
.offered(OURS)
.example(
    r#"  {program} capacity
  {program} capacity --nodes 1000

  # Before there is a cluster
  {program} capacity cluster.yaml --nodes 3000

  # Only the settings for the cluster file
  {program} capacity --nodes 1000 -o jsonpath='{.clusterFile}'"#,
);
