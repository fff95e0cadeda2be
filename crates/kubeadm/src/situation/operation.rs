//! The table: what each operation does beside each unfinished one, and whether it may stop control-plane components.
//!
//! The host lock can be taken only for an [`Operation`], and an operation exists only as a row. A test generates
//! `docs/reference/operations.md` from the rows.

use host::failed_reads::AfterFailedRead;

use super::Condition;

/// What an operation does beside an unfinished one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Go,
    Warn,
    Refuse,
}

/// Whether an operation may stop control-plane components.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stops {
    Nothing,
    /// Only in its turn, and only if etcd keeps its quorum.
    Planned,
    /// Without API server, turn or quorum, for this reason.
    Exempt(&'static str),
}

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The command, as the host lock names it.
    pub command: &'static str,
    pub stops: Stops,
    rules: [Rule; Condition::ALL.len()],
}

impl Row {
    /// What the operation does beside an unfinished one.
    pub fn beside(&self, condition: Condition) -> Rule {
        self.rules[condition as usize]
    }
}

impl Operation {
    /// What the operation does if a file cannot be read. Repairs, renewals and backups continue, because a failing disk is
    /// when they are needed. So each of them has to fail by itself where a guess would cost data or a key.
    pub fn after_failed_read(self) -> AfterFailedRead {
        match self {
            Self::Reset
            | Self::Undo
            | Self::UpgradeSettle
            | Self::CertsRenew
            | Self::CertsRenewDue
            | Self::EncryptionAbort
            | Self::EtcdDefrag
            | Self::EtcdSend
            | Self::EtcdDrill
            | Self::EtcdRestore
            | Self::EtcdRecover
            | Self::EtcdRejoin
            | Self::EtcdReconcile
            | Self::ClusterRestore
            | Self::RuntimeContinue
            | Self::PatchContinue
            | Self::PatchAbort
            | Self::Unpivot
            | Self::SelfHostingRecover => AfterFailedRead::Continue,
            _ => AfterFailedRead::Stop,
        }
    }
}

macro_rules! operations {
    ($($name:ident $command:literal [$($rule:ident)*] $stops:ident $(($reason:literal))?;)*) => {
        /// An operation that changes a host.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Operation {
            $($name,)*
        }

        impl Operation {
            /// All operations, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The operation's row.
            pub fn row(self) -> Row {
                match self {
                    $(Self::$name => Row { command: $command, stops: Stops::$stops $(($reason))?, rules: [$(Rule::$rule),*] },)*
                }
            }
        }
    };
}

operations! {
    //                                                   Setup  Upgr.  Rest   Migr.  Resto. Rotat. Encr.  Cl.re. Halted Patch  Runti. Addre.
    Init                "init"                          [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Exempt("its cluster has no other member yet");
    InitPhase           "init phase"                    [Go     Warn   Go     Go     Warn   Go     Go     Go     Warn   Go     Go     Warn  ] Nothing;
    Join                "join"                          [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Nothing;
    JoinControlPlane    "join --control-plane"          [Go     Go     Go     Go     Go     Refuse Go     Go     Refuse Go     Go     Go    ] Exempt("its new member has no vote yet");
    Upgrade             "upgrade"                       [Warn   Go     Go     Refuse Refuse Go     Refuse Go     Refuse Refuse Refuse Refuse] Planned;
    UpgradeSettle       "upgrade settle"                [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Exempt("a rollback repairs this node");
    UpgradeRehearse     "upgrade rehearse"              [Go     Refuse Go     Refuse Refuse Go     Go     Go     Refuse Go     Refuse Refuse] Nothing;
    Undo                "undo"                          [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Exempt("a rollback repairs this node");
    Reset               "reset"                         [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Exempt("its member leaves etcd first, if the others keep their quorum");
    BundleLoad          "bundle load"                   [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    CertsRenew          "certs renew"                   [Warn   Warn   Go     Go     Go     Go     Go     Go     Warn   Go     Go     Warn  ] Planned;
    CertsRenewDue       "certs renew due"               [Warn   Warn   Go     Go     Go     Go     Go     Go     Warn   Go     Go     Warn  ] Planned;
    CertsImport         "certs import"                  [Go     Warn   Go     Go     Go     Go     Go     Go     Warn   Go     Go     Go    ] Planned;
    CertsRequests       "certs generate-csr"            [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    KubeletServing      "certs kubelet-serving"         [Warn   Refuse Warn   Refuse Refuse Go     Go     Go     Refuse Go     Refuse Refuse] Nothing;
    RotationStart       "certs rotate-ca start"         [Refuse Refuse Refuse Refuse Refuse Go     Refuse Warn   Refuse Refuse Refuse Refuse] Planned;
    Rotation            "certs rotate-ca"               [Refuse Refuse Warn   Warn   Go     Go     Go     Go     Refuse Go     Warn   Warn  ] Planned;
    EncryptionChange    "encryption"                    [Warn   Refuse Warn   Refuse Refuse Refuse Go     Go     Refuse Warn   Refuse Refuse] Planned;
    EncryptionContinue  "encryption continue"           [Warn   Refuse Go     Warn   Refuse Go     Go     Go     Refuse Go     Warn   Warn  ] Planned;
    EncryptionAbort     "encryption abort"              [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    EndpointSet         "endpoint set"                  [Warn   Refuse Warn   Refuse Refuse Go     Go     Go     Refuse Go     Refuse Refuse] Nothing;
    EndpointForget      "endpoint forget"               [Warn   Refuse Warn   Go     Refuse Go     Go     Go     Refuse Go     Go     Refuse] Nothing;
    ProxyStart          "endpoint proxy start"          [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    ProxyStop           "endpoint proxy stop"           [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    EtcdCreate          "etcd create"                   [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    EtcdUpgrade         "etcd upgrade"                  [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Refuse] Planned;
    EtcdDefrag          "etcd defrag"                   [Go     Go     Go     Go     Go     Go     Go     Go     Warn   Go     Go     Go    ] Planned;
    EtcdSend            "etcd snapshot send"            [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    EtcdDrill           "etcd drill"                    [Go     Refuse Go     Refuse Refuse Go     Go     Go     Go     Go     Refuse Go    ] Nothing;
    EtcdRestore         "etcd restore"                  [Warn   Warn   Warn   Warn   Go     Warn   Warn   Go     Go     Go     Warn   Warn  ] Exempt("it replaces the whole etcd cluster");
    EtcdRecover         "etcd recover"                  [Warn   Warn   Warn   Warn   Go     Go     Go     Go     Refuse Go     Warn   Warn  ] Exempt("the quorum is lost already");
    EtcdRejoin          "etcd rejoin"                   [Warn   Warn   Warn   Warn   Go     Go     Go     Go     Go     Go     Warn   Warn  ] Exempt("its member has no vote in the new etcd cluster");
    EtcdReconcile       "etcd reconcile"                [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Exempt("its API server cannot read the restored data");
    CgroupDriver        "node cgroup-driver migrate"    [Warn   Refuse Warn   Go     Refuse Go     Go     Go     Refuse Refuse Refuse Refuse] Planned;
    RuntimeUpgrade      "node runtime upgrade"          [Refuse Refuse Warn   Refuse Refuse Go     Go     Warn   Refuse Refuse Go     Refuse] Planned;
    RuntimeRollback     "node runtime rollback"         [Warn   Warn   Warn   Warn   Warn   Go     Go     Warn   Refuse Warn   Go     Warn  ] Planned;
    RuntimeContinue     "node runtime continue"         [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Planned;
    Readdress           "node readdress"                [Refuse Refuse Warn   Warn   Warn   Go     Go     Warn   Refuse Warn   Warn   Go    ] Planned;
    Patch               "node patch"                    [Refuse Refuse Warn   Refuse Refuse Warn   Refuse Warn   Refuse Go     Refuse Refuse] Planned;
    PatchContinue       "node patch continue"           [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Planned;
    PatchAbort          "node patch abort"              [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Go    ] Nothing;
    NodePrepare         "node prepare"                  [Go     Go     Go     Go     Go     Go     Go     Go     Go     Warn   Refuse Go    ] Nothing;
    NodeUnprepare       "node unprepare"                [Go     Go     Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go    ] Nothing;
    KubeletArguments    "cluster apply"                 [Go     Refuse Go     Refuse Go     Go     Go     Go     Refuse Warn   Refuse Refuse] Nothing;
    Harden              "cluster apply (hardened)"      [Go     Refuse Go     Refuse Refuse Go     Go     Go     Refuse Warn   Refuse Refuse] Nothing;
    ApiServerFiles      "cluster apply (files)"         [Go     Go     Go     Refuse Go     Go     Go     Go     Refuse Go     Refuse Refuse] Nothing;
    Registries          "cluster apply (registries)"    [Go     Go     Go     Refuse Go     Go     Go     Go     Refuse Warn   Refuse Go    ] Nothing;
    ClusterRestore      "cluster restore"               [Warn   Warn   Warn   Warn   Go     Warn   Warn   Go     Go     Go     Warn   Warn  ] Exempt("its member is about to leave the former etcd cluster");
    DriftRevert         "cluster drift --revert"        [Refuse Refuse Refuse Refuse Refuse Go     Refuse Go     Refuse Refuse Refuse Refuse] Planned;
    DoctorFix           "doctor --fix"                  [Go     Warn   Go     Go     Go     Go     Go     Go     Refuse Go     Go     Warn  ] Planned;
    DoctorUndo          "doctor undo"                   [Go     Warn   Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Nothing;
    HardWay             "hard-way worker"               [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Exempt("its host has no control plane");
    Pivot               "alpha selfhosting pivot"       [Warn   Refuse Warn   Refuse Refuse Refuse Refuse Warn   Refuse Refuse Refuse Refuse] Planned;
    Unpivot             "alpha selfhosting unpivot"     [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Exempt("it restores a lost control plane, and leaves etcd alone");
    SelfHostingRecover  "alpha selfhosting recover"     [Go     Go     Go     Go     Go     Go     Go     Go     Refuse Go     Go     Go    ] Nothing;
}
