//! Removes arguments from old documents that current components reject, because they would fail to start.

use yaml::Value;

use super::Remarks;
use super::values::visit;
use crate::api::documents::ConfigDocument;
use crate::release::{Release, takes_argument};

/// The path of each component's arguments in a document.
const PLACES: [(&str, &[&str]); 4] = [
    ("kubelet", &["nodeRegistration", "kubeletExtraArgs"]),
    ("kube-apiserver", &["apiServer", "extraArgs"]),
    ("kube-controller-manager", &["controllerManager", "extraArgs"]),
    ("kube-scheduler", &["scheduler", "extraArgs"]),
];

/// Removes the arguments that the release's components do not accept, with a remark for each.
pub(super) fn renew(document: &mut ConfigDocument, release: &Release, remarks: &mut Remarks<'_>) {
    for (program, path) in PLACES {
        visit(&mut document.yaml.root, path, &mut |node| {
            let Value::Mapping(arguments) = &mut node.value else { return };
            arguments.retain(|argument| {
                let is_taken = takes_argument(program, release.version.minor, &argument.key);
                if !is_taken {
                    let path = format!("{}.{}", path.join("."), argument.key);
                    let remark = format!("{program} does not take this argument any more; it was dropped");
                    remarks.add(argument.key_span, &path, &remark);
                }
                is_taken
            });
        });
    }
}
