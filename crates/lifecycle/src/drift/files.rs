//! The files of the inventory that are checked for drift.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use host::{FileKind, HostError, Observe};
use kubeadm::observed::node_files::{
    FileOwner, FileRole, NodeFile, NodeFiles, NodeLayout, is_overriding_copy,
};

use super::Content;
use crate::machine::prepare::http_proxy;

/// Reads the checked files, and fits a baseline to them. The baseline may be that of a release that checked other files, and
/// such a difference is no drift.
pub(super) fn observe(
    host: &dyn Observe,
    baseline: &mut BTreeMap<String, Content>,
) -> Result<BTreeMap<String, Content>, HostError> {
    let layout = NodeLayout::observe(host);
    let places: Vec<NodeFile> = layout.places().filter(is_checked).collect();
    let mut found = BTreeMap::new();
    for place in &places {
        found.extend(read(host, &place.path)?);
    }
    let place_of = |file: &str| places.iter().find(|place| holds(place, Path::new(file)));
    baseline.retain(|name, _| !name.starts_with('/') || place_of(name).is_some());
    for (file, content) in &found {
        // Only a place that every node has is certain to be in every baseline.
        if place_of(file).is_some_and(|place| !place.has_fixed_path()) {
            baseline.entry(file.clone()).or_insert_with(|| content.clone());
        }
    }
    let files = found.keys().chain(baseline.keys()).filter(|name| name.starts_with('/')).map(Path::new);
    let mut copies = NodeFiles::observe(host, &layout).personal_copies(files)?;
    copies.retain(|copy| !is_overriding_copy(copy) && !is_mentioned_in(baseline, copy));
    for contents in [&mut found, baseline] {
        // Plans compare the proxy with the cluster file, and its drop-in means nothing without the other files.
        contents.retain(|name, _| !copies.contains(Path::new(name)) && name != http_proxy::DROP_IN);
    }
    Ok(found)
}

/// Settings are checked. Certificates are not, because they are renewed without a `cluster` command.
fn is_checked(place: &NodeFile) -> bool {
    matches!(place.owner, FileOwner::Node | FileOwner::Machine)
        && !matches!(place.role, FileRole::KubeletCertificate | FileRole::EtcdCopy)
}

fn holds(place: &NodeFile, file: &Path) -> bool {
    place.path == file || Some(place.path.as_path()) == file.parent()
}

/// Reads a file, or the files directly in a directory.
fn read(host: &dyn Observe, place: &Path) -> Result<Vec<(String, Content)>, HostError> {
    let paths: Vec<PathBuf> = match host.list(place) {
        Ok(Some(names)) => names.iter().map(|name| place.join(name)).collect(),
        _ => vec![place.to_owned()],
    };
    let mut found = Vec::new();
    for path in paths {
        let Some(info) = host.info(&path)?.filter(|info| info.kind == FileKind::File) else { continue };
        let Some(content) = host.read(&path)? else { continue };
        let text = String::from_utf8_lossy(&content).into_owned();
        found.push((path.display().to_string(), Content { mode: info.mode, text }));
    }
    Ok(found)
}

/// A revert would need the file again.
fn is_mentioned_in(baseline: &BTreeMap<String, Content>, copy: &Path) -> bool {
    baseline.values().any(|content| content.text.contains(name_of(copy)))
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use host::files::FileSpec;

    use super::*;
    use crate::drift::tests::{KUBELET, changed, revert_listed, told};
    use crate::drift::{edits, settle};

    #[test]
    fn personal_copies_are_no_drift_even_if_an_earlier_release_has_recorded_them() {
        const MANIFEST_COPY: &str = "/etc/kubernetes/manifests/vip.yaml.orig";
        const DROP_IN_COPY: &str = "/etc/systemd/system/kubelet.service.d/20-own.conf~";
        let (same, pod) = (Some("a: 1"), Some("metadata: {name: vip}"));
        let testbed = changed(&[
            ("/etc/kubernetes/own.conf", same, same),
            ("/etc/kubernetes/own.conf.bak", same, same),
            ("/etc/kubernetes/own.conf.old", same, None),
            ("/etc/kubernetes/own.conf.orig", same, Some("a: 2")),
            ("/etc/systemd/system/kubelet.service.d/20-own.conf", same, same),
            (DROP_IN_COPY, None, same),
            ("/etc/kubernetes/manifests/vip.yaml", pod, pod),
            (MANIFEST_COPY, None, pod),
        ]);
        let (left, host) = testbed.run(async |context| revert_listed(context).await.unwrap());
        assert_eq!(told(&left), [format!("{MANIFEST_COPY} is new")]);
        assert!(host.exists(MANIFEST_COPY.as_ref()) && host.exists(DROP_IN_COPY.as_ref()));
        assert!(!host.exists("/etc/kubernetes/own.conf.old".as_ref()));
    }

    #[test]
    fn a_copy_that_has_lost_bytes_is_not_written_back() {
        const FILE: &str = "/var/lib/kubelet/config.yaml";
        let (recorded, edited) =
            (format!("# Z\u{fffd}rich\n{KUBELET}maxPods: 1\n"), format!("{KUBELET}maxPods: 2\n"));
        let testbed = changed(&[(FILE, Some(&recorded), Some(&edited))]);
        let (refusal, host) = testbed.run(async |context| revert_listed(context).await.unwrap_err());
        assert!(host::Diagnostic::of(&refusal).one_line().contains("config.yaml was not UTF-8"));
        assert_eq!(host.read_text(FILE.as_ref()).unwrap().unwrap(), edited);
    }

    #[test]
    fn a_file_that_the_baseline_names_is_no_copy() {
        let testbed = changed(&[
            ("/etc/kubernetes/policy", Some("a"), Some("a")),
            ("/etc/kubernetes/policy.old", Some("a"), None),
            ("/etc/default/kubelet", Some("A=policy.old"), Some("A=policy")),
        ]);
        let (found, _) = testbed.run(async |context| told(&edits(context).await.unwrap()));
        assert!(found.contains(&"/etc/kubernetes/policy.old is gone".to_owned()), "{found:?}");
    }

    #[test]
    fn the_configuration_that_the_kubelet_reads_is_checked_from_the_next_baseline_on() {
        const CONFIG: &str = "/opt/node/config.yaml";
        let mut testbed = changed(&[(CONFIG, None, Some(&format!("{KUBELET}maxPods: 1\n")))]);
        testbed.machine.unit("kubelet", &format!("/usr/bin/kubelet --config={CONFIG}"), "");
        testbed.run(async |context| {
            assert_eq!(edits(context).await.unwrap(), []);
            settle(context, &BTreeSet::new()).await.unwrap();
            let edited = format!("{KUBELET}maxPods: 2\n");
            context.host.write_file(&FileSpec::new(Path::new(CONFIG), 0o644, edited.as_bytes())).unwrap();
            assert_eq!(told(&edits(context).await.unwrap()), [format!("{CONFIG}: maxPods is 2, was 1")]);
        });
    }
}
