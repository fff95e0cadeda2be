//! Checks the manifests as this node would get them, with patches and manual edits.

use std::path::Path;

use cluster::artifacts::static_pod::{Component, merge_edits};
use host::{Diagnostic, FileKind, HostError, Observe};
use serde_json::Value;

use super::{UpgradeCheck, error, warning};
use crate::change::static_pods::older_than;
use crate::context::finding::Finding;
use crate::control_plane::edits::ManifestChange;
use crate::observed::manifest::Manifest;
use crate::preflight::combinations::{self, BadCombination};

/// The beginning of the warning that an upgrade skips changed settings of etcd.
pub(in crate::upgrade) const ETCD_UNAPPLIED: &str = "the configuration of etcd is not applied";

/// Finds what would keep a component from starting, and settings that it would not get.
pub(crate) fn check(host: &dyn Observe, changes: &[ManifestChange]) -> Vec<Finding> {
    let text = |manifest: &Manifest| yaml::to_string(manifest.pod()).into_bytes();
    let mut findings = Vec::new();
    for change in changes {
        if change.new.component() == Component::Etcd
            && let Some((desired, current)) = older_than(&text(&change.new), &text(&change.old))
        {
            findings.extend(check_skipped_etcd(change, &desired, &current));
            continue;
        }
        findings.extend(check_combinations(change));
        findings.extend(check_host_paths(host, &change.new));
        findings.extend(check_image(change));
    }
    findings
}

/// An upgrade leaves the whole manifest of a newer etcd as it is. Values can be secret, and are left out.
fn check_skipped_etcd(change: &ManifestChange, desired: &str, current: &str) -> Option<Finding> {
    let mut settings = Vec::new();
    merge_edits(change.new.pod(), change.old.pod(), change.new.pod(), |mut edit| {
        settings.extend(edit.place.pop());
        false
    });
    let message = format!(
        "{ETCD_UNAPPLIED} ({}): {} stays as it is, because etcd {current} is newer than {desired}",
        settings.join(", "),
        Component::Etcd.manifest()
    );
    let remedy = format!(
        "set etcd.local.imageTag to {current} in the cluster configuration, run `kubewright upgrade node` on each \
         control-plane node, and remove the setting again"
    );
    (!settings.is_empty()).then(|| warning(UpgradeCheck::EtcdVersion, message, remedy))
}

/// A combination that the component already runs with is no finding.
fn check_combinations(change: &ManifestChange) -> Vec<Finding> {
    let existing = combinations::of_manifest(&change.old);
    let finding = |combination: &BadCombination| {
        let found = if combination.prevents_start() { error } else { warning };
        let message = format!("in the new {}, {combination}", change.new.component().manifest());
        let remedy = format!(
            "{} in the cluster configuration or the patches; if only the old manifest has the argument, drop all manual \
             edits with --manifest-edits=drop",
            combination.remedy()
        );
        found(UpgradeCheck::ComponentArguments, message, remedy)
    };
    combinations::of_manifest(&change.new).iter().filter(|it| !existing.contains(it)).map(finding).collect()
}

/// The kubelet does not start a Pod that mounts a missing `File` or `Directory`. It ignores volumes that nothing mounts.
fn check_host_paths(host: &dyn Observe, manifest: &Manifest) -> Vec<Finding> {
    let (spec, component) = (&manifest.pod()["spec"], manifest.component().name());
    let containers = items(&spec["containers"]).chain(items(&spec["initContainers"]));
    let mounted: Vec<&Value> =
        containers.flat_map(|it| items(&it["volumeMounts"])).map(|it| &it["name"]).collect();
    let check_volume = |volume: &Value| {
        let path = volume["hostPath"]["path"].as_str()?;
        let (wanted, noun) = match volume["hostPath"]["type"].as_str()? {
            "File" => (FileKind::File, "file"),
            "Directory" => (FileKind::Directory, "directory"),
            _ => return None,
        };
        match observe_kind(host, Path::new(path)) {
            Ok(kind) if kind == Some(wanted) => None,
            Ok(_) => Some(error(
                UpgradeCheck::HostPaths,
                format!("{component} would not start: it mounts {path}, and this node has no such {noun}"),
                format!(
                    "put the {noun} on this node, or correct the volume in extraVolumes, the patches or the manifest"
                ),
            )),
            Err(e) => {
                let reason = Diagnostic::of(&e).one_line();
                Some(warning(
                    UpgradeCheck::HostPaths,
                    format!("could not check a volume of {component}: {reason}"),
                    "",
                ))
            }
        }
    };
    items(&spec["volumes"]).filter(|it| mounted.contains(&&it["name"])).filter_map(check_volume).collect()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Follows links, as the kubelet does.
fn observe_kind(host: &dyn Observe, path: &Path) -> Result<Option<FileKind>, HostError> {
    let Some(target) = host.canonical(path)? else { return Ok(None) };
    Ok(host.info(&target)?.map(|info| info.kind))
}

/// An image is never kept as a manual edit, because the component would stay at its old version.
fn check_image(change: &ManifestChange) -> Option<Finding> {
    let (old, new) = (change.old.image()?, change.new.image()?);
    let message = format!("{} loses the image {old}, and gets {new}", change.new.component().manifest());
    let remedy = "if this node needs its own image, set it in a patch, and upgrade with --patches DIRECTORY";
    (change.has_own_image && old != new).then(|| warning(UpgradeCheck::ManifestEdits, message, remedy))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::context::finding::Severity;
    use crate::testbed::fake_host::FakeHost;

    /// Each manifest is given as its image and its arguments.
    fn findings(component: Component, manifests: [&str; 2], has_own_image: bool) -> Vec<Finding> {
        let [old, new] = manifests.map(|words| {
            let mut command: Vec<&str> = words.split(' ').collect();
            let image = std::mem::replace(&mut command[0], component.name());
            let container = json!({ "name": component.name(), "image": image, "command": command });
            Manifest::of(json!({ "spec": { "containers": [container] } }), component)
        });
        check(&FakeHost::ready(), &[ManifestChange { old, new, has_own_image }])
    }

    #[test]
    fn only_a_new_combination_that_prevents_the_start_is_refused() {
        let found =
            |old, new| findings(Component::KubeApiServer, [old, new], false).pop().map(|it| it.severity);
        let both = "a:1 --oidc-client-id=a --authentication-config=/a";
        assert_eq!(found("a:1 --oidc-client-id=a", both), Some(Severity::Error));
        assert_eq!(found("a:1", "a:1 --audit-log-maxage=7"), Some(Severity::Warning));
        assert_eq!(found("a:1 --audit-log-maxage=7", "a:2 --audit-log-maxage=7"), None);
    }

    #[test]
    fn settings_that_a_newer_etcd_does_not_get_are_named() {
        let found = |new| findings(Component::Etcd, ["etcd:3.6.11-0", new], false);
        assert!(found("etcd:3.6.8-0 --quota=1")[0].message.contains("not applied (--quota)"));
        assert!(found("etcd:3.6.8-0").is_empty());
        assert!(found("etcd:3.6.11-0 --quota=1").is_empty());
    }

    #[test]
    fn a_lost_image_is_named() {
        let found = |is_own| findings(Component::KubeScheduler, ["own/a:1", "a:1"], is_own);
        assert!(found(true)[0].message.contains("loses the image own/a:1"));
        assert!(found(false).is_empty());
    }

    #[test]
    fn a_mounted_path_must_exist_unless_the_kubelet_creates_it() {
        let mut host = FakeHost::ready();
        host.file("/policy", "");
        for (path, kind, mount, expected) in [
            ("/policy", "File", "a", 0),
            ("/policy", "Directory", "a", 1),
            ("/missing", "File", "a", 1),
            ("/missing", "File", "other", 0),
            ("/missing", "DirectoryOrCreate", "a", 0),
        ] {
            let volumes = json!([{ "name": "a", "hostPath": { "path": path, "type": kind } }]);
            let containers = json!([{ "volumeMounts": [{ "name": mount }] }]);
            let pod = json!({ "spec": { "containers": containers, "volumes": volumes } });
            let found = check_host_paths(&host, &Manifest::of(pod, Component::KubeApiServer));
            assert_eq!(found.len(), expected, "{path} {kind} {mount}");
        }
    }
}
