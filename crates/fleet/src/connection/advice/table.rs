//! What each flag of a node's commands is for somebody who has typed a `cluster` command.
//!
//! A test of the command line holds this table to the real flags and to the cluster file. It fails if a message names a flag of one of
//! the [`NODE_COMMANDS`], and no row covers that flag.

use Counterpart::{ByHand, List, Same, Switch, Value};

/// The commands that change a host on behalf of a `cluster` command.
pub const NODE_COMMANDS: &[&str] = &[
    "bundle load",
    "certs renew schedule",
    "certs renew unschedule",
    "certs rotate-ca abort",
    "certs rotate-ca continue",
    "certs rotate-ca finish",
    "certs rotate-ca start",
    "encryption continue",
    "encryption disable",
    "encryption enable",
    "encryption rotate",
    "endpoint proxy refresh",
    "endpoint proxy start",
    "endpoint proxy stop",
    "endpoint set",
    "etcd reconcile",
    "etcd recover",
    "etcd rejoin",
    "etcd restore",
    SCHEDULE,
    "init",
    "join",
    "network apply",
    "node drain",
    "node prepare",
    "node remove",
    "node runtime upgrade",
    "reset",
    "upgrade apply",
    "upgrade download",
    "upgrade node",
];

const ANY: &str = "";
const SCHEDULE: &str = "etcd snapshot schedule";

/// What takes the place of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counterpart {
    /// A field of the cluster file that is `true` for the flag.
    Switch(&'static str),
    /// A field that has the flag's value.
    Value(&'static str),
    /// A field that has the flag's values as a list.
    List(&'static str),
    /// This `cluster` command has the same flag, and passes it on.
    Same(&'static str),
    /// Nothing does. The flag needs the node's own command.
    ByHand,
}

/// Each row has the first words of the commands that it is for, the flag, and its counterpart. The first row that fits counts.
pub const COUNTERPARTS: &[(&str, &str, Counterpart)] = &[
    (ANY, "delete-emptydir-data", Switch("drain.deleteEmptydirData")),
    (ANY, "delete-unmanaged", Switch("drain.deleteUnmanaged")),
    ("node drain", "timeout", Value("drain.timeout")),
    (ANY, "ignore-preflight-errors", List("ignorePreflightErrors")),
    (ANY, "manifest-edits", Value("options.manifestEdits")),
    (ANY, "kubernetes-version", Value("kubernetesVersion")),
    (ANY, "bundle", Value("bundle")),
    ("node prepare", "packages", Value("packages")),
    (ANY, "repository", Value("packages.repository")),
    (ANY, "repository-key", Value("packages.repositoryKey")),
    (ANY, "repository-login-file", Value("packages.repository")),
    (ANY, "registries", Value("registries")),
    (ANY, "http-proxy", Value("httpProxy.url")),
    (ANY, "http-proxy-password-file", Value("httpProxy.passwordFile")),
    (ANY, "no-proxy", List("httpProxy.noProxy")),
    (ANY, "hardened", Switch("hardened")),
    ("init", "network", Value("network")),
    (ANY, "node-name", Value("hosts[].name")),
    (ANY, "control-plane", Value("hosts[].role")),
    (ANY, "apiserver-advertise-address", Value("hosts[].internalAddress")),
    (ANY, "patches", Value("hosts[].patches")),
    ("endpoint proxy", "zone", Value("hosts[].zone")),
    (ANY, "pod-network-cidr", Value("kubeadm[].networking.podSubnet")),
    ("init", "service-cidr", Value("kubeadm[].networking.serviceSubnet")),
    (ANY, "apiserver-cert-extra-sans", List("kubeadm[].apiServer.certSANs")),
    (ANY, "virtual-address", Value("endpoint.virtualAddress")),
    (ANY, "interface", Value("endpoint.interface")),
    (ANY, "router-id", Value("endpoint.routerId")),
    ("encryption", "provider", Value("encryption.provider")),
    ("encryption", "kms", Value("encryption.kms")),
    ("encryption", "resources", List("encryption.resources")),
    (SCHEDULE, "to", Value("backup.to")),
    (SCHEDULE, "key-file", Value("backup.key")),
    (SCHEDULE, "credentials", Value("backup.credentials")),
    (SCHEDULE, "trust", Value("backup.trust")),
    (SCHEDULE, "every", Value("backup.every")),
    (SCHEDULE, "keep", Value("backup.keep")),
    (SCHEDULE, "drill-every", Value("backup.drillEvery")),
    (SCHEDULE, "take-over", Same("cluster apply")),
    ("etcd restore", "force", Same("cluster restore")),
    ("etcd", "key-file", Same("cluster restore")),
    ("certs rotate-ca", "accept-loss", Same("cluster rotate-ca")),
    ("certs rotate-ca", "restart-workloads", Same("cluster rotate-ca")),
    ("certs rotate-ca", "trial", Same("cluster rotate-ca")),
    (SCHEDULE, "with-pki", ByHand),
    (ANY, "allow-quorum-loss", ByHand),
    (ANY, "apiserver-bind-port", ByHand),
    (ANY, "bin-dir", ByHand),
    (ANY, "cert-dir", ByHand),
    (ANY, "certificate-key", ByHand),
    (ANY, "check-every", ByHand),
    (ANY, "cleanup-tmp-dir", ByHand),
    (ANY, "config", ByHand),
    (ANY, "continue", ByHand),
    (ANY, "cri-socket", ByHand),
    (ANY, "digest", ByHand),
    (ANY, "directory", ByHand),
    (ANY, "discovery-file", ByHand),
    (ANY, "discovery-token-ca-cert-hash", ByHand),
    (ANY, "drain", ByHand),
    (ANY, "dry-run", ByHand),
    (ANY, "encrypt", ByHand),
    (ANY, "etcd-upgrade", ByHand),
    (ANY, "every", ByHand),
    (ANY, "force", ByHand),
    (ANY, "if-due", ByHand),
    (ANY, "join-file", ByHand),
    (ANY, "kube-proxy-image", ByHand),
    (ANY, "kubeconfig", ByHand),
    (ANY, "mirror", ByHand),
    (ANY, "new-cluster", ByHand),
    (ANY, "output", ByHand),
    (ANY, "packages", ByHand),
    (ANY, "pki", ByHand),
    (ANY, "port", ByHand),
    (ANY, "route", ByHand),
    (ANY, "selinux", ByHand),
    (ANY, "service-cidr", ByHand),
    (ANY, "signatures", ByHand),
    (ANY, "skip-phases", ByHand),
    (ANY, "timeout", ByHand),
    (ANY, "tls-bootstrap-token", ByHand),
    (ANY, "token", ByHand),
    (ANY, "upload-certs", ByHand),
    (ANY, "windows", ByHand),
    (ANY, "yes", ByHand),
];

/// The counterpart of a flag in the advice of this command line. `None` for the flag of another program.
pub fn counterpart(command: &str, flag: &str) -> Option<Counterpart> {
    let row = COUNTERPARTS.iter().find(|(commands, name, _)| *name == flag && command.starts_with(commands));
    row.map(|(_, _, counterpart)| *counterpart)
}
