//! The bundle that the user has already, so that a new cluster file asks for that one.

use std::path::Path;

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use host::Observe;
use kubeadm::actions::bundled;

use super::file_name;

/// The version and the bundle for a new cluster file: the `named` bundle, or else the latest patch release of the default minor
/// version whose bundle lies beside that file. Without either, the default version and no bundle.
pub fn release_at_hand(host: &dyn Observe, cluster_file: &Path, named: &str) -> (String, Option<String>) {
    let (version, bundle) = if named.is_empty() {
        let names = host.list(&Path::new(".").join(cluster_file).with_file_name(""));
        let names = names.ok().flatten().unwrap_or_default();
        let version = latest(names.iter().filter_map(|name| name.to_str()));
        (version.clone(), version.as_deref().map(file_name))
    } else {
        let manifest = bundled::manifest(host, Path::new(named)).ok();
        (manifest.map(|manifest| manifest.kubernetes_version), Some(named.to_owned()))
    };
    (version.unwrap_or_else(|| Release::newest().tag()), bundle)
}

fn latest<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let minor = Release::newest().version.minor;
    let patch = |name: &str| {
        let tag = name.split('-').nth(1).filter(|tag| file_name(tag) == name)?;
        tag.parse()
            .ok()
            .filter(|version: &KubernetesVersion| version.minor == minor)
            .map(|version| version.patch)
    };
    names.filter_map(patch).max().map(|patch| format!("v1.{minor}.{patch}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bundles_of_the_default_minor_version_count() {
        let minor = Release::newest().version.minor;
        let tags = [format!("v1.{minor}.2"), format!("v1.{minor}.10"), format!("v1.{}.20", minor - 1)];
        let names = tags.each_ref().map(|tag| file_name(tag));
        assert_eq!(latest(names.iter().map(String::as_str)).as_ref(), Some(&tags[1]));
        assert_eq!(latest(["kubernetes", &format!("{}.part", names[0])].into_iter()), None);
    }
}
