//! The table of faults that are injected during `join`.

/// Something that goes wrong while a machine joins.
pub struct Fault {
    pub name: &'static str,
    /// The machine that joins.
    pub machine: &'static str,
    /// The fault is injected before the step or mutation whose name contains these words.
    pub before: &'static str,
    pub place: Place,
    /// The shell command that injects the fault.
    pub inject: &'static str,
    pub end: End,
}

/// Where a shell command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// On the machine that joins.
    Joining,
    /// On the first control-plane machine, as its administrator.
    First,
}

/// The expected outcome of `join`.
pub enum End {
    /// The machine joins despite the fault.
    Joined,
    /// `join` fails with an error that contains `says`. After `repair` has run where the fault was injected, the same
    /// command succeeds.
    Failed { says: &'static [&'static str], repair: &'static str },
}

/// Blocks this machine's traffic to API servers and etcd for 15 seconds.
const CUT: &str = "nft 'table inet fault { chain out { type filter hook output priority 0; tcp dport {6443, 2379} drop; }; }' && \
    { (sleep 15; nft delete table inet fault) >/dev/null 2>&1 </dev/null & }";
/// The first mutation of a run, before which nothing has been done.
const BEGIN: &str = "lock";
const WORKER: &str = "w1";
const CONTROL_PLANE: &str = "cp2";
const NOTHING: &str = "true";

const fn cut(name: &'static str, machine: &'static str, before: &'static str) -> Fault {
    Fault { name, machine, before, place: Place::Joining, inject: CUT, end: End::Joined }
}

pub const FAULTS: &[Fault] = &[
    cut("no network for 15 s, before discovery", WORKER, BEGIN),
    cut(
        "no network for 15 s, when the kubelet's certificate is requested",
        WORKER,
        "certificatesigningrequests",
    ),
    cut(
        "no network for 15 s, when certificates are downloaded",
        CONTROL_PLANE,
        "control-plane-prepare/download-certs",
    ),
    cut("no network for 15 s, when the etcd member is added", CONTROL_PLANE, "etcd add"),
    cut("no network for 15 s, when the etcd member is promoted", CONTROL_PLANE, "etcd promote"),
    Fault {
        name: "20 % of all packets are lost",
        machine: CONTROL_PLANE,
        before: BEGIN,
        place: Place::Joining,
        inject: "nft 'table inet fault { chain out { type filter hook output priority 0; ip daddr != 127.0.0.0/8 numgen random mod 5 0 drop; }; \
                 chain in { type filter hook input priority 0; ip saddr != 127.0.0.0/8 numgen random mod 5 0 drop; }; }' && \
                 { (sleep 60; nft delete table inet fault) >/dev/null 2>&1 </dev/null & }",
        end: End::Joined,
    },
    Fault {
        name: "the response to the promotion is lost: the etcd member votes already",
        machine: CONTROL_PLANE,
        before: "etcd promote",
        place: Place::First,
        inject: "until etcdctl member promote $(etcdctl member list | sed -n 's/,.*, true$//p'); do sleep 0.2; done",
        end: End::Joined,
    },
    Fault {
        name: "another command starts on the same host",
        machine: CONTROL_PLANE,
        before: "etcd add",
        place: Place::Joining,
        inject: "kubewright reset --force; [ $? = 5 ]",
        end: End::Joined,
    },
    Fault {
        name: "the token expires during `join`",
        machine: WORKER,
        before: "certificatesigningrequests",
        place: Place::First,
        // API servers remember for ten seconds whom they have let in.
        inject: "kubectl -n kube-system delete secrets --field-selector type=bootstrap.kubernetes.io/token && sleep 12",
        end: End::Failed { says: &["token create"], repair: NOTHING },
    },
    Fault {
        name: "the uploaded certificates expire during `join`",
        machine: CONTROL_PLANE,
        before: "control-plane-prepare/download-certs",
        place: Place::First,
        inject: "kubectl -n kube-system delete secret kubeadm-certs",
        end: End::Failed { says: &["kubeadm-certs", "upload-certs"], repair: NOTHING },
    },
    Fault {
        name: "etcd cannot start, because its port is in use",
        machine: CONTROL_PLANE,
        before: "etcd add",
        place: Place::Joining,
        inject: "systemd-run --quiet --unit taken socat TCP-LISTEN:2380,fork,reuseaddr /dev/null",
        end: End::Failed { says: &["etcd", "address already in use"], repair: "systemctl stop taken" },
    },
];
