//! `zone`: clusters over several zones.

use super::OURS;
use super::shared::{EVENT_OUTPUT, KUBECONFIG_SEARCHED, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Task, Zone};

pub const ZONE: Command =
    Command::group("zone", "Show and set the zones of nodes", &[STATUS, LABEL]).offered(OURS);

const STATUS: Command = Command::run(
    Task::Zone(Zone::Status),
    "status",
    "Show what each zone has, and what is left if it is lost",
    &[&[KUBECONFIG_SEARCHED], PRINT],
)
.long(
    r#"Shows nodes, capacity and control plane of each zone, and what happens to the cluster if that zone is lost: whether etcd keeps its
majority, which API servers and CoreDNS Pods are left, and whether the control-plane endpoint leads to them. Changes nothing.

What works today counts: an etcd member that is down is no help when a zone is lost. Zones are the nodes' labels
topology.kubernetes.io/zone."#,
)
.example(
    r#"  {program} zone status
  {program} zone status -o jsonpath='{.highlyAvailable}'"#,
);

const LABEL: Command = Command::run(
    Task::Zone(Zone::Label),
    "label [node...]",
    "Label nodes and volumes with their zone",
    &[&[
        Flag::text("zone", "", "Zone. Default: the one that the labels name, also older ones."),
        Flag::text("region", "", "Region. Default: the same."),
        Flag::list("volume", &[], "PersistentVolumes to label. Pods that use them then run in their zone."),
        KUBECONFIG_SEARCHED,
    ], EVENT_OUTPUT],
)
.takes(Positionals::Any)
.long(
    r#"Sets the labels topology.kubernetes.io/zone and topology.kubernetes.io/region. Where a node also has the labels of earlier releases
(failure-domain.beta.kubernetes.io), they get the same values."#,
)
.example(
    r#"  {program} zone label w1 w2 --zone a --region north

  # A node with older labels only
  {program} zone label w3

  # A disk that only nodes in zone a can use
  {program} zone label --volume data --zone a"#,
);
