//! `certs rotate-ca`: replacing the CAs of a running cluster.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{EVENT_OUTPUT, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Certs, Cluster, Task};

pub const ROTATE_CA: Command = Command::group(
    "rotate-ca",
    "Replace the CAs and the service account key of a running cluster",
    &[START, CONTINUE, STATUS, FINISH, ABORT],
)
.long(
    r#"Replaces the cluster CA, the front-proxy CA, the etcd CA and the service account key while the cluster runs. The certificates of all
nodes get new private keys.

Until 'finish', old certificates, kubeconfig files, tokens and join commands keep working, and 'abort' leads back. Each command prints
what to run next, and on which nodes. If a command is interrupted, run it again.

With a cluster file, 'cluster rotate-ca' runs these commands on all hosts."#,
)
.example(
    r#"  cp1# {program} certs rotate-ca start
  cp2# {program} certs rotate-ca continue --certificate-key KEY
  cp1# {program} certs rotate-ca continue
  w1#  {program} certs rotate-ca continue
  # Days or weeks later, on all control-plane nodes at once
  cp1# {program} certs rotate-ca finish --restart-workloads"#,
)
.offered(OURS);

const START: Command = Command::run(Task::Certs(Certs::RotationStart), "start [ROOT...]", "Create new keys, and begin to use them on this node", &[&[YES], EVENT_OUTPUT])
    .takes(Positionals::Any)
    .long(
        r#"Creates new CAs and a new service account key, and lets this control-plane node accept them beside the old ones. To replace only
some, name them: cluster, front-proxy, etcd, service-accounts.

If the cluster has an etcd on separate hosts, run the command on the node where you ran 'etcd create'. That node takes them along, over ssh.

If there are other control-plane nodes, the new keys are stored in the cluster, encrypted with a certificate key that is printed. Run the
command again to get another certificate key."#,
    );

const CONTINUE: Command = Command::run(
    Task::Certs(Certs::RotationContinue),
    "continue",
    "Take the next steps on this node",
    &[
        &[Flag::text(
            "certificate-key",
            "",
            "The key that 'start' has printed, or - to read it from standard input. A control-plane node needs it once.",
        )],
        // It asks nothing, but scripts pass the flag to every step.
        &[YES],
        EVENT_OUTPUT,
    ],
)
.long(
    r#"Takes every step on this node that the other nodes allow, and repairs files that do not fit the rotation.

On a worker node, the kubelet gets new keys with certificates of the new CA, and restarts. Pods keep running."#,
);

const STATUS: Command = Command::run(
    Task::Certs(Certs::RotationStatus),
    "status",
    "Show how far the rotation is, and who still needs the old keys",
    &[PRINT],
);

/// The flags that `certs rotate-ca finish` and `cluster rotate-ca` share.
const FINISH_FLAGS: &[Flag] = &[
    Flag::duration(
        "trial",
        GoDuration::from_secs(600),
        "How long the old keys are refused before they are deleted. 0 deletes them at once, even if clients still use them.",
    ),
    Flag::switch(
        "restart-workloads",
        "Restart the Deployments, DaemonSets and StatefulSets whose Pods were created before the new keys.",
    ),
    Flag::switch(
        "accept-loss",
        "Continue although worker nodes, Pods or tokens may still need the old keys.",
    ),
];

const FINISH: Command = Command::run(Task::Certs(Certs::RotationFinish), "finish", "Refuse the old keys, and then delete them", &[FINISH_FLAGS, &[YES], EVENT_OUTPUT]).long(
    r#"Restarts CoreDNS and kube-proxy, and lets this control-plane node refuse the old keys for a trial. If its API server rejects a
client, the command names the client, and the old keys are accepted again. When all control-plane nodes have passed the trial, the
old keys are deleted, and with the cluster CA also the bootstrap tokens from before the rotation. That cannot be undone.

Run it on all control-plane nodes at the same time, so that they finish or roll back together."#,
);

const ABORT: Command = Command::run(Task::Certs(Certs::RotationAbort), "abort", "Go back to the old keys", &[&[YES], EVENT_OUTPUT]).long(
    r#"Reverses the rotation for the whole cluster. If the new keys have signed certificates or tokens already, the way back has the same
steps as the rotation, and ends with 'finish'."#,
);

pub const CLUSTER_ROTATE_CA: Command = Command::run(
    Task::Cluster(Cluster::RotateCa),
    "rotate-ca [file] [start [ROOT...] | continue | status | finish | abort]",
    "Replace the CAs and the service account key on all hosts",
    &[FINISH_FLAGS, &[YES], EVENT_OUTPUT],
)
.takes(Positionals::Any)
.long(
    r#"Runs the commands of 'certs rotate-ca' on all hosts, in the right order. 'start', the default, does everything before 'finish': old
certificates, kubeconfig files and tokens keep working. If a run is interrupted, or a worker node was off, run 'continue'."#,
)
.example(
    r#"  {program} cluster rotate-ca
  {program} cluster rotate-ca status
  {program} cluster rotate-ca finish --restart-workloads"#,
);
