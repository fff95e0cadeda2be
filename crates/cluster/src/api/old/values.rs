//! Replaces obsolete values in kubeadm documents that are older than `v1beta4`.

use yaml::{Node, Value};

use super::Remarks;
use crate::api::api_version::Support;
use crate::api::defaults::{FROZEN_IMAGE_REPOSITORY, IMAGE_REPOSITORY};
use crate::api::documents::{ConfigDocument, scalar_text};
use crate::api::feature_gates::PUBLIC_KEYS_ECDSA;
use crate::api::finding::Kind;
use crate::api::registry;
use crate::api::version::{VersionError, VersionRequest, check_control_plane_version};
use crate::release::Release;

/// A value that now has no effect, or a harmful one.
struct Outdated {
    kinds: &'static [Kind],
    path: &'static [&'static str],
    value: &'static str,
    /// The replacement. `None` removes the value.
    becomes: Option<&'static str>,
    remark: &'static str,
}

const NODES: &[Kind] = &[Kind::Init, Kind::Join];
const CLUSTER: &[Kind] = &[Kind::Cluster];

const OLD_REGISTRY: Outdated = Outdated {
    kinds: CLUSTER,
    path: &["imageRepository"],
    value: FROZEN_IMAGE_REPOSITORY,
    becomes: Some(IMAGE_REPOSITORY),
    remark: "k8s.gcr.io has no images since Kubernetes 1.27; replaced by registry.k8s.io",
};

const DOCKERSHIM: Outdated = Outdated {
    kinds: NODES,
    path: &["nodeRegistration", "criSocket"],
    value: "/var/run/dockershim.sock",
    becomes: None,
    remark: "kubelets have no dockershim since 1.24; replaced by the installed container runtime",
};

const OUTDATED: &[Outdated] = &[
    Outdated {
        kinds: CLUSTER,
        path: &["useHyperKubeImage"],
        value: "true",
        becomes: None,
        remark: "the single image for all components (hyperkube) no longer exists; each component has its own image",
    },
    Outdated {
        kinds: CLUSTER,
        path: &["dns", "type"],
        value: "kube-dns",
        becomes: None,
        remark: "kube-dns is no longer supported; replaced by CoreDNS",
    },
    OLD_REGISTRY,
    Outdated { path: &["dns", "imageRepository"], ..OLD_REGISTRY },
    Outdated { path: &["etcd", "local", "imageRepository"], ..OLD_REGISTRY },
    DOCKERSHIM,
    Outdated { value: "unix:///var/run/dockershim.sock", ..DOCKERSHIM },
    Outdated {
        kinds: NODES,
        path: &["nodeRegistration", "taints", "key"],
        value: "node-role.kubernetes.io/master",
        becomes: Some("node-role.kubernetes.io/control-plane"),
        remark: "addons no longer tolerate this taint; replaced by the control-plane taint",
    },
];

/// Replaces a Kubernetes version that is too old to deploy. If `release` no longer reads the document's API version,
/// also replaces or removes the `OUTDATED` values, and drops unknown feature gates.
pub(super) fn renew(document: &mut ConfigDocument, release: &Release, remarks: &mut Remarks<'_>) {
    let kind = document.gvk.kind.clone();
    let is_gone = matches!(registry::support(&document.gvk, release), Support::Old(_));
    let root = &mut document.yaml.root;
    if kind == Kind::Cluster.name() {
        renew_version(root, release, remarks);
    }
    if !is_gone {
        return;
    }
    for outdated in OUTDATED.iter().filter(|outdated| outdated.kinds.iter().any(|of| of.name() == kind)) {
        visit(root, outdated.path, &mut |node| {
            if scalar_text(node).as_deref() == Some(outdated.value) {
                node.value = outdated.becomes.map_or(Value::Null, |text| Value::String(text.to_owned()));
                remarks.add(node.span, &outdated.path.join("."), outdated.remark);
            }
        });
    }
    renew_gates(root, release, remarks);
}

fn renew_gates(root: &mut Node, release: &Release, remarks: &mut Remarks<'_>) {
    visit(root, &["featureGates"], &mut |gates| {
        let Value::Mapping(entries) = &mut gates.value else { return };
        entries.retain(|entry| {
            let is_known = release.feature_gate(&entry.key).is_some();
            if !is_known {
                let path = format!("featureGates.{}", entry.key);
                let had_effect = entry.key == PUBLIC_KEYS_ECDSA && entry.value.value == Value::Bool(true);
                let instead = if had_effect {
                    "; for keys of the same kind, write encryptionAlgorithm: ECDSA-P256 into the new file"
                } else {
                    ""
                };
                let remark = format!("this feature gate no longer exists; it was dropped{instead}");
                remarks.add(entry.key_span, &path, &remark);
            }
            is_known
        });
    });
}

/// Replaces a Kubernetes version that is too old to deploy, because the converted file is meant to be used.
fn renew_version(root: &mut Node, release: &Release, remarks: &mut Remarks<'_>) {
    visit(root, &["kubernetesVersion"], &mut |node| {
        let Some(Ok(VersionRequest::Exact(wanted))) =
            scalar_text(node).map(|text| VersionRequest::parse(&text))
        else {
            return;
        };
        let checked = check_control_plane_version(&wanted, &release.version);
        if matches!(checked, Err(VersionError::TooOld { .. })) {
            let remark = format!(
                "{wanted} is too old to deploy; replaced by {}. Upgrade an existing cluster one minor version at a \
                 time",
                release.tag()
            );
            remarks.add(node.span, "kubernetesVersion", &remark);
            node.value = Value::String(release.tag());
        }
    });
}

/// Calls `change` for the node at a path. At a list, it follows the path in every item.
pub(super) fn visit(node: &mut Node, path: &[&str], change: &mut dyn FnMut(&mut Node)) {
    match (&mut node.value, path) {
        (Value::Sequence(items), _) => items.iter_mut().for_each(|item| visit(item, path, change)),
        (Value::Mapping(entries), [key, rest @ ..]) => {
            let found = entries.iter_mut().filter(|entry| entry.key == *key);
            found.for_each(|entry| visit(&mut entry.value, rest, change));
        }
        (_, []) => change(node),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::api::Documents;
    use crate::api::old::renew;
    use crate::release::Release;

    #[test]
    fn gates_that_no_release_with_this_version_can_have_are_dropped() {
        let text = "apiVersion: kubeadm.k8s.io/v1beta3\nkind: ClusterConfiguration\nfeatureGates: {PublicKeysECDSA: true}\n";
        let warnings = |release| renew(&mut Documents::parse("a.yaml", text).unwrap(), release);
        let [warning] = &warnings(Release::newest())[..] else { panic!("one gate") };
        assert!(
            warning.to_string().ends_with("write encryptionAlgorithm: ECDSA-P256 into the new file"),
            "{warning}"
        );
        // 1.36 still reads this API version and knows the gate.
        assert_eq!(warnings(Release::nearest(36)).len(), 0);
    }
}
