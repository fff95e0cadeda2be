//! The Pod network in the cluster file: a known name or a manifest, which may be a file beside the cluster file.

use std::path::Path;

use host::diagnostic::Fault;
use host::{Diagnostic, Observe};
use kubeadm::config::user_file;
use kubeadm::network::{CHOICES, Source};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use yaml::Node;

use super::ClusterFile;
use super::described::Described;
use crate::file::document;

/// The beginning of the identity of a manifest beside the cluster file.
const LOCAL_MANIFEST: &str = "manifest ";

/// The Pod network of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct Network {
    /// The argument for `network apply`.
    pub name: String,
    /// A value that changes when the network does: the name, or the digest of a manifest beside the cluster file.
    pub identity: String,
    /// The network plugin, if it is known before the manifest is applied.
    pub plugin: Option<String>,
    /// Whether the name is the path of a manifest on this machine.
    is_local: bool,
}

impl From<String> for Network {
    fn from(name: String) -> Self {
        Self { identity: name.clone(), plugin: plugin(&name, None), name, is_local: false }
    }
}

impl Network {
    /// The network that a cluster has recorded. Returns `None` for no network, and for a manifest of which only the digest is known.
    pub(crate) fn from_identity(identity: &str) -> Option<Self> {
        (!identity.is_empty() && !identity.starts_with(LOCAL_MANIFEST)).then(|| identity.to_owned().into())
    }

    /// The name of a known network, without its version.
    pub(crate) fn choice(&self) -> Option<&'static str> {
        let Source::Known(choice, _) = Source::parse(&self.name) else { return None };
        Some(choice.name)
    }

    /// The version that the file names.
    pub(crate) fn version(&self) -> Option<String> {
        let Source::Known(_, version) = Source::parse(&self.name) else { return None };
        version
    }

    /// Checks a manifest beside the cluster file. Returns the warnings, or why no host could apply the manifest.
    pub(super) fn check_manifest(&self, host: &dyn Observe) -> Result<Vec<Fault>, Vec<Fault>> {
        if !self.is_local {
            return Ok(Vec::new());
        }
        let path = Path::new(&self.name);
        let unreadable = |reason: String| vec![user_file::fault(path, None, reason)];
        let content = host
            .read_at_most(path, host::TEXT_LIMIT)
            .map_err(|e| unreadable(Diagnostic::of(&e).one_line()))?;
        let content = content.ok_or_else(|| unreadable("there is no such file".into()))?;
        let text = user_file::text(path, &content).map_err(|fault| vec![fault])?;
        yaml::StreamReader::default()
            .yaml_or_json(&text)
            .map_err(|e| vec![user_file::syntax_fault(path, &e)])?;
        // The hosts accept more than the reader that finds duplicates.
        Ok(user_file::duplicates(path, &user_file::documents(path, &text).unwrap_or_default()))
    }
}

impl Described for Network {
    fn schema() -> Value {
        String::schema()
    }
}

/// Returns the plugin of a known network, or of the manifest `text`. `flannel-host-gw` counts as Flannel.
fn plugin(name: &str, text: Option<String>) -> Option<String> {
    Source::parse(name).usual_network(|_| text)?.split('-').next().map(str::to_owned)
}

impl ClusterFile {
    /// The Pod network, as `network apply` takes it.
    pub fn network_name(&self) -> Option<&str> {
        self.network.as_ref().map(|network| network.name.as_str())
    }

    /// Returns the value that the cluster records for the Pod network. It is empty if the file names none.
    pub(crate) fn network_identity(&self) -> &str {
        self.network.as_ref().map_or("", |network| &network.identity)
    }

    /// Resolves a manifest that lies beside the cluster file. Returns a fault for an unknown name, or for a version
    /// that needs a chart. An absolute path that this machine lacks is taken as one on the first host.
    pub(super) fn find_network(&mut self, path: &Path, root: &Node, host: &dyn Observe) -> Option<Fault> {
        let place = || root.get("network").map(|network| document::place(path, network.span));
        let name = match Source::parse(self.network_name()?) {
            Source::File(name) => name,
            Source::Url(_) => return None,
            known @ Source::Known(..) => {
                let error = known.check_version().err()?;
                let message = format!("network: {error}; install other versions as a chart under manifests");
                return Some(Fault { place: place(), message, suggestion: None });
            }
        };
        let beside = path.parent().unwrap_or(Path::new("")).join(&name);
        if host.exists(&beside) {
            let name = beside.display().to_string();
            // `check_manifest` reports a file that cannot be read.
            let content = host.read_at_most(&beside, host::TEXT_LIMIT).ok().flatten().unwrap_or_default();
            let digest = hex::encode(&Sha256::digest(&content)[..6]);
            let plugin = plugin(&name, Some(host::text::lossy(&content)));
            self.network =
                Some(Network { name, identity: format!("{LOCAL_MANIFEST}{digest}"), plugin, is_local: true });
            return None;
        }
        let name = name.to_str().filter(|_| name.is_relative())?;
        let known = || CHOICES.iter().map(|choice| choice.name);
        Some(Fault {
            place: place(),
            message: format!(
                "network: {name:?} is neither a file nor one of {}",
                known().collect::<Vec<_>>().join(", ")
            ),
            suggestion: host::nearest(name, known()).map(str::to_owned),
        })
    }
}
