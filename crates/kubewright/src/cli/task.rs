//! What a command does, as a value.
//!
//! Each runnable row of the tree names a task, and `commands` matches them without a fallback. So a command without code does not
//! compile, and two spellings can share one task.

use hard_way::Chosen;

/// What a command line asks to be done. A phase has the task of its workflow.
#[derive(Clone, Copy, Debug)]
pub enum Task {
    Bundle(Bundle),
    Capacity,
    Certs(Certs),
    Cluster(Cluster),
    Config(Config),
    Conformance(Conformance),
    #[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has test machines"))]
    Dev(Dev),
    Doctor(Doctor),
    Encryption(Encryption),
    Endpoint(Endpoint),
    Etcd(Etcd),
    Explain,
    HardWay(Chosen),
    Init,
    Join,
    Kubeconfig(Kubeconfig),
    Man,
    Network(Network),
    Node(Node),
    Pki(Pki),
    Reset,
    Selfhosting(Selfhosting),
    Status,
    Token(Token),
    Undo,
    Upgrade(Upgrade),
    Version,
    Windows(Windows),
    Zone(Zone),
}

/// The commands of `bundle`.
#[derive(Clone, Copy, Debug)]
pub enum Bundle {
    Create,
    List,
    Load,
    Verify,
}

/// The commands of `certs`.
#[derive(Clone, Copy, Debug)]
pub enum Certs {
    CertificateKey,
    CheckExpiration,
    Copy,
    GenerateCsr,
    Import,
    Renew(&'static str),
    RenewAll,
    RenewDue,
    RenewSchedule,
    RenewUnschedule,
    RotationAbort,
    RotationContinue,
    RotationFinish,
    RotationStart,
    RotationStatus,
    ServingApprove,
    ServingDisable,
    ServingEnable,
    ServingList,
    SignerManifest,
}

/// The commands of `cluster`.
#[derive(Clone, Copy, Debug)]
pub enum Cluster {
    Agent,
    Relay,
    Apply,
    Backup,
    Doctor,
    Down,
    Drift,
    Example,
    Exec,
    Init,
    Kubeconfig,
    Patch,
    Plan,
    Reset,
    Restore,
    RotateCa,
    RotateKey,
    Scale,
    Schema,
    Status,
    Up,
}

/// The commands of `config`.
#[derive(Clone, Copy, Debug)]
pub enum Config {
    ImagesList,
    ImagesPull,
    Migrate,
    Print(Defaults),
    Schema,
    Validate,
}

/// The workflow whose default configuration is printed.
#[derive(Clone, Copy, Debug)]
pub enum Defaults {
    Init,
    Join,
    Reset,
    Upgrade,
}

/// The commands of `conformance`.
#[derive(Clone, Copy, Debug)]
pub enum Conformance {
    Cluster,
    Inside,
    Node,
}

/// The commands of `dev`.
#[derive(Clone, Copy, Debug)]
pub enum Dev {
    Cp,
    Down,
    Exec,
    Kubeconfig,
    Load,
    Logs,
    Ls,
    Nodes,
    Provider,
    Up,
}

/// The commands of `doctor`.
#[derive(Clone, Copy, Debug)]
pub enum Doctor {
    Notify,
    Report,
    Schedule,
    Show,
    Undo,
    Unschedule,
}

/// The commands of `encryption`.
#[derive(Clone, Copy, Debug)]
pub enum Encryption {
    Abort,
    Continue,
    Disable,
    Enable,
    Rotate,
    Status,
}

/// The commands of `endpoint`.
#[derive(Clone, Copy, Debug)]
pub enum Endpoint {
    Check,
    Forget,
    ProxyRefresh,
    ProxyRun,
    ProxyStart,
    ProxyStatus,
    ProxyStop,
    Set,
}

/// The commands of `etcd`.
#[derive(Clone, Copy, Debug)]
pub enum Etcd {
    AlarmDisarm,
    AlarmList,
    Create,
    Defrag,
    Drill,
    Reconcile,
    Recover,
    Rejoin,
    Restore,
    Sandbox,
    SnapshotDecrypt,
    SnapshotGet,
    SnapshotDelete,
    SnapshotList,
    SnapshotSave,
    SnapshotSchedule,
    SnapshotSend,
    SnapshotUnschedule,
    SnapshotVerify,
    Status,
    Upgrade,
}

/// The commands of `kubeconfig`.
#[derive(Clone, Copy, Debug)]
pub enum Kubeconfig {
    Make,
    User,
}

/// The commands of `network`.
#[derive(Clone, Copy, Debug)]
pub enum Network {
    Apply,
    Status,
}

/// The commands of `node`.
#[derive(Clone, Copy, Debug)]
pub enum Node {
    Check,
    Drain,
    MigrateCgroupDriver,
    Patch,
    PatchAbort,
    PatchContinue,
    Prepare,
    Readdress,
    Remove,
    RuntimeAbort,
    RuntimeContinue,
    RuntimeRollback,
    RuntimeUpgrade,
    Unprepare,
}

/// The commands of `pki`.
#[derive(Clone, Copy, Debug)]
pub enum Pki {
    Plan,
    Verify,
}

/// The commands of `alpha selfhosting`.
#[derive(Clone, Copy, Debug)]
pub enum Selfhosting {
    Pivot,
    Recover,
    Status,
    Unpivot,
}

/// The commands of `token`.
#[derive(Clone, Copy, Debug)]
pub enum Token {
    Create,
    Delete,
    Generate,
    List,
}

/// The commands of `upgrade`.
#[derive(Clone, Copy, Debug)]
pub enum Upgrade {
    Abort,
    Apply,
    Continue,
    Diff,
    Download,
    Node,
    Plan,
    Rehearse,
    Settle,
}

/// The commands of `windows`.
#[derive(Clone, Copy, Debug)]
pub enum Windows {
    Script(Script),
    Start(Program),
}

/// The commands of `zone`.
#[derive(Clone, Copy, Debug)]
pub enum Zone {
    Label,
    Status,
}

/// The program of a HostProcess container.
#[derive(Clone, Copy, Debug)]
pub enum Program {
    Flannel,
    KubeProxy,
}

/// What a PowerShell script does to its machine.
#[derive(Clone, Copy, Debug)]
pub enum Script {
    Prepare,
    Upgrade,
}
