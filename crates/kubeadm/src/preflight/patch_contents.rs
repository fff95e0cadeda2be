//! Whether patches may give a component what its configuration lacks. They are searched, not applied, so a doubt counts as yes.

use std::path::PathBuf;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::static_pod::Component;
use host::Observe;

use crate::observed::facts::files_below;

/// A word that every change of a probe has.
pub const PROBE: &str = "Probe";

/// Whether the patch in a file of this name is for the component, and contains the word.
pub fn mentions(file_name: &str, text: &str, component: Component, word: &str) -> bool {
    file_name.starts_with(component.name()) && text.contains(word)
}

/// The directory with the patches of a configuration, if it has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatchDirectory(Option<PathBuf>);

impl PatchDirectory {
    pub(super) fn of(config: &InitConfiguration) -> Self {
        Self(config.patches_directory.as_ref().map(PathBuf::from))
    }

    /// `config validate` may run on a machine that lacks the directory, and then its patches may contain anything.
    pub(super) fn may_mention(&self, host: &dyn Observe, component: Component, word: &str) -> bool {
        let Some(directory) = &self.0 else { return false };
        let Ok(Some(files)) = files_below(host, directory) else { return true };
        files.iter().any(|file| {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            mentions(name, &host::text::lossy(&file.content), component, word)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_the_patches_of_a_component_speak_for_it() {
        let (patches, mut host) = (PatchDirectory(Some("/patches".into())), FakeHost::ready());
        assert!(patches.may_mention(&host, Component::KubeApiServer, PROBE));
        host.file("/patches/etcd+strategic.yaml", "livenessProbe: {}");
        assert!(patches.may_mention(&host, Component::Etcd, PROBE));
        assert!(!patches.may_mention(&host, Component::KubeApiServer, PROBE));
        assert!(!PatchDirectory(None).may_mention(&host, Component::Etcd, PROBE));
    }
}
