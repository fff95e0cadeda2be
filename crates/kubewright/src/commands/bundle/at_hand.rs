//! The bundle that the user has already, so that a new cluster file asks for that one.

use std::path::Path;

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use host::Observe;
use kubeadm::actions::bundled;

use super::file_name;

/// The version and the bundle for a new cluster file: the `named` bundle, or else the latest supported release
/// whose bundle lies beside that file. Without either, the default version and no bundle.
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
    let supported = Release::oldest().version.minor..=Release::newest().version.minor;
    let numbers = |name: &str| {
        let tag = name.split('-').nth(1).filter(|tag| file_name(tag) == name)?;
        let version: KubernetesVersion = tag.parse().ok()?;
        supported.contains(&version.minor).then_some((version.minor, version.patch))
    };
    names.filter_map(numbers).max().map(|(minor, patch)| format!("v1.{minor}.{patch}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_bundle_of_a_supported_version_counts() {
        let minor = Release::newest().version.minor;
        let tags = [format!("v1.{minor}.2"), format!("v1.{minor}.10"), format!("v1.{}.20", minor - 1)];
        let names = tags.each_ref().map(|tag| file_name(tag));
        assert_eq!(latest(names.iter().map(String::as_str)).as_ref(), Some(&tags[1]));
        assert_eq!(latest([names[2].as_str(), &file_name("v1.99.0")].into_iter()).as_ref(), Some(&tags[2]));
        assert_eq!(latest(["kubernetes", &format!("{}.part", names[0])].into_iter()), None);
    }
}
