//! The places that have copies of a node's files: its own notes, backups, and other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::api::internal::ApiEndpoint;
use cluster::api::{StoredComponent, StoredConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::artifacts::static_pod::Component;
use host::action::Action;
use host::{HostError, Secret, ShellWord};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::notes::Note;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::manifest_notes::ManifestNotes;
use kubeadm::observed::{api_servers, restored};
use pki::Certificate;

use crate::drift;
use crate::etcd::snapshot::{NODE_LINKS, SealError, keys_of, read_key, sealed};

/// Where copies come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SourceKind {
    /// The manifests as Kubewright has written them last. Later edits by hand are not in them.
    ManifestNotes,
    /// The files as `cluster apply` has seen them last.
    Baseline,
    Backup,
    OtherNode,
}

/// The copy of one file.
pub(super) struct SourceFile {
    pub mode: u32,
    pub content: Secret<Vec<u8>>,
}

/// Copies of files, by the paths that they have on their node.
pub(super) struct FileSource {
    pub kind: SourceKind,
    /// How messages name the source, such as "the backup NAME".
    pub name: String,
    /// When the copies were made, if that is known.
    pub time: Option<Timestamp>,
    pub files: BTreeMap<PathBuf, SourceFile>,
    /// The links to directories in `/etc/kubernetes`, each with its target.
    pub links: BTreeMap<PathBuf, String>,
    /// The cluster's configuration at that time.
    pub stored: Option<StoredConfiguration>,
}

impl FileSource {
    fn new(kind: SourceKind, name: String, time: Option<Timestamp>) -> Self {
        Self { kind, name, time, files: BTreeMap::new(), links: BTreeMap::new(), stored: None }
    }

    fn insert(&mut self, path: impl Into<PathBuf>, mode: u32, content: impl Into<Vec<u8>>) {
        self.files.insert(path.into(), SourceFile { mode, content: Secret::new(content.into()) });
    }

    /// The notes that this node keeps anyway. They have no CA, no signing key and no encryption key.
    pub fn of_notes(context: Context<'_>) -> [Self; 2] {
        let notes = |kind, path: &Path| {
            let time = context.host.modified(path).and_then(|time| Timestamp::try_from(time).ok());
            let date =
                time.map(|time| time.strftime(" of %Y-%m-%dT%H:%M:%SZ").to_string()).unwrap_or_default();
            Self::new(kind, format!("this node's notes{date}"), time)
        };
        let mut manifests = notes(SourceKind::ManifestNotes, &Note::Manifests.of(context).path());
        // The run names notes that it cannot read, and then stops before its first change.
        let loaded = Note::Manifests.of(context).load::<ManifestNotes>(context.host);
        let mut noted = loaded.unwrap_or_default().unwrap_or_default().0;
        for component in Component::ALL {
            if let Some(pod) = noted.remove(component.name()).and_then(|note| note.edited.or(note.generated))
            {
                manifests.insert(component.manifest(), 0o600, yaml::to_string(&pod));
            }
        }
        let mut baseline = notes(SourceKind::Baseline, &Note::Baseline.of(context).path());
        drift::baseline_files(context)
            .into_iter()
            .for_each(|(path, mode, text)| baseline.insert(path, mode, text));
        [manifests, baseline]
    }

    /// Opens a backup, or a snapshot that has its `.pki` file beside it.
    pub fn of_backup(
        context: Context<'_>,
        name: &str,
        time: Option<Timestamp>,
        (file, key_file): (&Path, &Path),
    ) -> Result<Self, SealError> {
        let (host, mut source) =
            (context.host, Self::new(SourceKind::Backup, format!("the backup {name}"), time));
        for kept in sealed::open_with_node_files(host, &keys_of(host, file), &read_key(host, key_file)?)? {
            let content = kept.content();
            let component =
                Component::ALL.into_iter().find(|it| restored::manifest(context, *it) == kept.path);
            if kept.path == restored::saved_configuration(context) {
                source.stored = parse_stored(&host::text::lossy(content.expose()));
            } else if kept.path == Path::new(NODE_LINKS) {
                source.links = serde_json::from_slice(content.expose()).unwrap_or_default();
            } else if let Some(component) = component {
                source.insert(component.manifest(), kept.mode(), content.expose().clone());
            } else {
                source.insert(kept.path_on_node(), kept.mode(), content.expose().clone());
            }
        }
        Ok(source)
    }

    /// Another control-plane node, of which nothing is fetched yet. `destination` is the argument for `ssh`.
    pub fn of_other_node(destination: &str) -> Self {
        Self::new(SourceKind::OtherNode, destination.into(), None)
    }

    /// Fetches files from the other node. Those that it lacks are left out.
    pub fn fetch(&mut self, context: Context<'_>, paths: &BTreeSet<PathBuf>) -> Result<(), HostError> {
        let mut script = String::from("{\nset -eu\n");
        for (number, path) in paths.iter().map(|path| ShellWord::of(path)).enumerate() {
            let _ = writeln!(
                script,
                "if [ -f {path} ]; then text=$(base64 <{path}); echo {number} \"$(stat -Lc %a {path})\" $text; fi"
            );
        }
        let printed = Secret::new(
            context
                .host
                .act_and_read(Action::Remote { host: &self.name, script: (script + "}\n").as_bytes() })?,
        );
        // A login script may print lines of its own.
        for mut words in printed.expose().lines().map(str::split_whitespace) {
            let path = words.next().and_then(|number| paths.iter().nth(number.parse().ok()?));
            let mode = words.next().and_then(|mode| u32::from_str_radix(mode, 8).ok());
            if let (Some(path), Some(mode), Ok(content)) =
                (path, mode, STANDARD.decode(words.collect::<String>()))
            {
                self.insert(path, mode & 0o755, content);
            }
        }
        Ok(())
    }

    pub fn content(&self, path: impl AsRef<Path>) -> Option<&[u8]> {
        Some(self.files.get(path.as_ref())?.content.expose())
    }

    pub fn manifest(&self, component: Component) -> Option<Manifest> {
        Manifest::parse(&host::text::lossy(self.content(component.manifest())?), component)
            .filter(|it| it.image().is_some())
    }

    pub fn kubeconfig(&self, path: impl AsRef<Path>) -> Option<Kubeconfig> {
        Kubeconfig::parse(&host::text::lossy(self.content(path)?)).ok()
    }

    /// The address of the API server on the node that had these files.
    pub fn endpoint(&self) -> Option<ApiEndpoint> {
        api_servers::server(self.manifest(Component::KubeApiServer)?.pod())
    }

    /// The Kubernetes version of that node.
    pub fn version(&self) -> Option<String> {
        Component::CONTROL_PLANE
            .into_iter()
            .find_map(|it| self.manifest(it)?.version())
            .map(|version| format!("v{version}"))
    }

    /// The CA of the cluster that these files are from.
    pub fn authority(&self) -> Option<Certificate> {
        let file = self.manifest(Component::KubeApiServer).and_then(|it| it.file("client-ca-file"));
        let embedded =
            |path| Certificate::from_pem(&self.kubeconfig(path)?.current_cluster()?.1.ca_data()).ok();
        file.and_then(|file| Certificate::from_pem(self.content(file)?).ok())
            .or_else(|| [ADMIN_KUBECONFIG, KUBELET_KUBECONFIG].into_iter().find_map(embedded))
    }
}

/// The documents that a backup has saved in one file.
fn parse_stored(text: &str) -> Option<StoredConfiguration> {
    let of_kind = |kind: &str| {
        let is_of_kind =
            |document: &&str| yaml::parse(document).is_ok_and(|it| it.root.to_json()["kind"] == kind);
        text.split("\n---\n").find(is_of_kind).map(String::from)
    };
    let component = |kind| Some(StoredComponent { text: of_kind(kind)?, generated: false });
    Some(StoredConfiguration {
        cluster: of_kind("ClusterConfiguration")?,
        kubelet: component("KubeletConfiguration"),
        kube_proxy: component("KubeProxyConfiguration"),
    })
}
