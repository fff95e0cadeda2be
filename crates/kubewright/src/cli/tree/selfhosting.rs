//! `alpha selfhosting`: the control plane as DaemonSets.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{CERT_DIR, CONFIG, EVENT_OUTPUT, KUBECONFIG, PRINT, YES};
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::{Selfhosting, Task};

pub const SELFHOSTING: Command =
    Command::group("selfhosting", "Run the control plane in DaemonSets", &[PIVOT, STATUS, RECOVER, UNPIVOT])
        .long(
            r#"Lets DaemonSets run kube-apiserver, kube-scheduler and kube-controller-manager instead of static Pods. etcd stays a static Pod.

This is an experiment. A self-hosted cluster cannot be upgraded: go back with 'unpivot' first."#,
        )
        .offered(OURS);

/// kubeadm's name for --yes. The boot services of pivoted nodes may have it.
const FORCE: Flag = Flag::switch("force", "").shorthand('f').standing_for(YES.name);
const TIMEOUT: Flag = Flag::duration(
    "timeout",
    GoDuration::from_secs(240),
    "How long each component may take to become ready.",
);

const PIVOT: Command = Command::run(
    Task::Selfhosting(Selfhosting::Pivot),
    "pivot",
    "Replace the static Pods of this node with Pods of DaemonSets",
    &[&[
        KUBECONFIG,
        Flag { usage: "Directory with the certificates that go into Secrets.", ..CERT_DIR },
        Flag { usage: "Path to a configuration file that names this directory.", ..CONFIG },
        FORCE,
        Flag::switch(
            "store-certs-in-secrets",
            "Store certificates and kubeconfig files in Secrets. Default: the Pods read them on the node.",
        )
        .shorthand('s'),
        TIMEOUT,
        YES,
    ], EVENT_OUTPUT],
)
.long(
    r#"Replaces the static Pods of this node, one component after the other. First all of them are restarted once, so that another server can
listen on the same port. After that, every request is answered.

The manifests are kept. After a boot, a systemd service puts them back and pivots the node again. If the command is interrupted, run it
again, or go back with 'unpivot'. In a cluster with several control-plane nodes, run it on each of them."#,
)
.example(
    r#"  {program} alpha selfhosting pivot
  {program} alpha selfhosting status"#,
);

const STATUS: Command = Command::run(
    Task::Selfhosting(Selfhosting::Status),
    "status",
    "Show what runs the control plane on each node",
    &[&[KUBECONFIG], PRINT],
);

const RECOVER: Command =
    Command::run(Task::Selfhosting(Selfhosting::Recover), "recover", "Put the static Pods of this node back until others run", &[EVENT_OUTPUT]).long(
        r#"Puts back the manifests of static Pods for which no Pod of a DaemonSet is running, so that the API server starts again. The service
kubewright-selfhosting does this at every boot; use the command on hosts without systemd. Then pivot again, or go back with 'unpivot'."#,
    );

const UNPIVOT: Command = Command::run(
    Task::Selfhosting(Selfhosting::Unpivot),
    "unpivot",
    "Go back to the static Pods",
    &[&[KUBECONFIG, TIMEOUT], EVENT_OUTPUT],
)
.long(
    r#"Removes the Pods of DaemonSets from this node, and puts the static Pods back with the manifests that they had before. The API server of
this node is away for some seconds."#,
)
.aliases(&["undo"]);
