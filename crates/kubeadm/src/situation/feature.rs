//! The features that leave something on a node, and what each of them owns.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::SYSTEMD_UNITS_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_FILE, ENCRYPTION_RELOAD_ARGUMENT};

use crate::Context;
use crate::notes::Note;
use crate::observed::kubelet_service::KubeletService;
use crate::observed::manifest::{Manifest, certificates_dir};
use crate::observed::manifest_notes::ManifestNotes;
use crate::observed::{restored, self_hosted};

/// The names that both a feature's code and its declaration need.
pub mod names {
    pub const APPROVER_TIMER: &str = "kubewright-approver";
    pub const RENEWAL_TIMER: &str = "kubewright-certs-renewal";
    pub const SNAPSHOT_TIMER: &str = "kubewright-etcd-snapshot";
    pub const BACKUP_TIMER: &str = "kubewright-etcd-backup";
    pub const DRILL_TIMER: &str = "kubewright-etcd-drill";
    pub const DOCTOR_TIMER: &str = "kubewright-doctor";
    /// The administrator installs this timer, from `examples/prometheus`.
    pub const METRICS_TIMER: &str = "kubewright-metrics";
    pub const PROXY_SERVICE: &str = "kubewright-proxy";
    /// The settings of backups, and what `cluster apply` has brought for them, in the state directory.
    pub const BACKUPS: &str = "backup";
    /// The backups that have not reached their target, in the state directory, with a folder for each cluster.
    pub const UNSENT: &str = "unsent";
    /// The default directory of local backups, in the state directory.
    pub const LOCAL_BACKUPS: &str = "local-backups";
    /// The keys that were made for backups, in the state directory. They stay as long as the backups on this host do.
    pub const BACKUP_KEYS: &str = "backup-keys";
    /// The copies of the keys of the snapshots that releases up to 0.5 have scheduled, in the state directory.
    pub const SNAPSHOT_KEYS: &str = "snapshot-keys";
    /// An empty file in the state directory. It shows that a snapshot was saved here without the keys that encrypt its Secrets.
    pub const KEYLESS_SNAPSHOTS: &str = "snapshots-without-keys";
    /// The programs and data of the sandbox, in the state directory.
    pub const SANDBOX: &str = "sandbox";
    /// Where the API server finds the `files` of a cluster file. On the node, it is a link into [`FILE_VERSIONS`].
    pub const FILES: &str = "/etc/kubernetes/files";
    /// Has a directory for each version of these files.
    pub const FILE_VERSIONS: &str = "/etc/kubernetes/files.d";
    pub const AUDIT_POLICY: &str = "/etc/kubernetes/audit-policy.yaml";
    /// Only the API server writes to this directory, and only root can read it.
    pub const AUDIT_LOGS: &str = "/var/log/kubernetes/audit";
    pub const SERVER_TLS_BOOTSTRAP: &str = "serverTLSBootstrap";
}

/// Something that a user has turned on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    Encryption,
    Hardened,
    KubeletServing,
    Renewal,
    Snapshots,
    Backups,
    EtcdHosts,
    KeptEdits,
    ClusterFile,
    Restored,
    SelfHosting,
}

/// What a feature owns.
#[derive(Clone, Copy, Debug, Default)]
pub struct Owned {
    /// The feature's name in `status`.
    pub name: &'static str,
    /// Files in the certificate directory that something outside this node may still need. `reset` keeps them then, and says so.
    pub keys: &'static [&'static str],
    /// Who needs `keys` or `lasting_timers` after a reset, and what to do about them.
    pub after_reset: &'static str,
    /// Directories in the state directory that `reset` removes. The table of notes says which single notes it removes.
    pub directories: &'static [&'static str],
    /// Arguments of the API server. `upload-config` and `cluster apply` keep them.
    pub arguments: &'static [&'static str],
    /// Switches of the kubelet. A restore stores them again, and `cluster drift` does not turn them off.
    pub kubelet_fields: &'static [&'static str],
    /// Timers that `reset` removes.
    pub timers: &'static [&'static str],
    /// Timers that outlive a reset unless they have a key, because a reset is also how a broken node is repaired.
    pub lasting_timers: &'static [&'static str],
}

impl Feature {
    /// All features.
    pub const ALL: [Self; 11] = [
        Self::Encryption,
        Self::Hardened,
        Self::KubeletServing,
        Self::Renewal,
        Self::Snapshots,
        Self::Backups,
        Self::EtcdHosts,
        Self::KeptEdits,
        Self::ClusterFile,
        Self::Restored,
        Self::SelfHosting,
    ];

    /// What the feature owns.
    pub fn owns(self) -> Owned {
        let named = |name| Owned { name, ..Owned::default() };
        match self {
            Self::Encryption => Owned {
                keys: &[ENCRYPTION_FILE],
                arguments: &[ENCRYPTION_ARGUMENT, ENCRYPTION_RELOAD_ARGUMENT],
                ..named("encryption")
            },
            Self::Hardened => named("hardened"),
            Self::KubeletServing => Owned {
                kubelet_fields: &[names::SERVER_TLS_BOOTSTRAP],
                timers: &[names::APPROVER_TIMER],
                ..named("kubelet-serving")
            },
            Self::Renewal => Owned { timers: &[names::RENEWAL_TIMER], ..named("renewal") },
            Self::Snapshots => Owned {
                lasting_timers: &[names::SNAPSHOT_TIMER],
                after_reset: "it resumes when this host has a control plane again. To end it: kubewright etcd snapshot unschedule",
                ..named("snapshots")
            },
            // A host that has left must not keep the key to the cluster.
            Self::Backups => Owned {
                directories: &[names::BACKUPS],
                timers: &[names::BACKUP_TIMER, names::DRILL_TIMER],
                ..named("backups")
            },
            Self::EtcdHosts => Owned {
                keys: const {
                    &[
                        Note::EtcdHosts.row().name,
                        Note::EventsEtcdHosts.row().name,
                        "etcd/ca.crt",
                        "etcd/ca.key",
                    ]
                },
                after_reset: "the hosts of `etcd create` get their certificates from these files. Unless \
                     this host joins again, renew them with: kubewright certs renew schedule",
                ..named("etcd-hosts")
            },
            Self::KeptEdits => named("kept-edits"),
            Self::ClusterFile => named("cluster-file"),
            Self::Restored => Owned { directories: &[restored::MANIFESTS], ..named("restored") },
            Self::SelfHosting => named("self-hosting"),
        }
    }

    /// Whether the feature is on, by this node's files.
    pub fn is_on(self, context: Context<'_>) -> bool {
        let (host, owned) = (context.host, self.owns());
        let api_server = || self_hosted::static_manifest(context, Component::KubeApiServer);
        match self {
            Self::Encryption => api_server()
                .and_then(|it| it.file(ENCRYPTION_ARGUMENT))
                .is_some_and(|it| it.ends_with(ENCRYPTION_FILE)),
            Self::Hardened => {
                let mounts = |it: Manifest| {
                    [names::AUDIT_POLICY, names::AUDIT_LOGS]
                        .iter()
                        .all(|path| it.host_paths().contains(&Path::new(path)))
                };
                api_server().is_some_and(mounts)
            }
            Self::KubeletServing => {
                let text = host
                    .read_lossy(&KubeletService::observe(host).config())
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                yaml::parse(&text).is_ok_and(|it| it.root.to_json()[names::SERVER_TLS_BOOTSTRAP] == true)
            }
            Self::Renewal | Self::Snapshots | Self::Backups => {
                let mut timers = owned.timers.iter().chain(owned.lasting_timers);
                timers.any(|name| host.exists(&Path::new(SYSTEMD_UNITS_DIR).join(format!("{name}.timer"))))
            }
            Self::EtcdHosts => !self.keys_in(context, &certificates_dir(host)).is_empty(),
            Self::KeptEdits => ManifestNotes::load(context)
                .is_ok_and(|notes| notes.0.values().any(|note| !note.kept.is_empty())),
            Self::ClusterFile => Note::Baseline.of(context).exists(host),
            Self::Restored => restored::is_restored(host).unwrap_or(false),
            Self::SelfHosting => self_hosted::is_in_force(context).unwrap_or(false),
        }
    }

    /// The timer without which the feature does nothing.
    pub(super) fn essential_timer(self) -> Option<&'static str> {
        match self {
            Self::Renewal => Some(names::RENEWAL_TIMER),
            Self::Snapshots => Some(names::SNAPSHOT_TIMER),
            Self::Backups => Some(names::BACKUP_TIMER),
            _ => None,
        }
    }

    /// The feature's keys that exist in a certificate directory.
    pub fn keys_in(self, context: Context<'_>, directory: &Path) -> Vec<PathBuf> {
        let exists = |name: &&&str| context.host.exists(&directory.join(name));
        // Without notes on other hosts, the CA is that of a stacked etcd.
        if self == Self::EtcdHosts
            && ![Note::EtcdHosts, Note::EventsEtcdHosts]
                .iter()
                .any(|note| note.below(directory).exists(context.host))
        {
            return Vec::new();
        }
        self.owns().keys.iter().filter(exists).map(|name| directory.join(name)).collect()
    }
}
