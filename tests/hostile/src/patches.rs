//! Patch files: their names and their content.
//!
//! An input is a file name on the first line, then the file's content, then optionally a line `===` and the
//! document to patch.

use cluster::artifacts::api_types::complete;
use cluster::artifacts::patches::{PatchFile, PatchTarget, Patches};
use cluster::release::Release;
use serde_json::Value;

use crate::documents::assert_reads_back;
use crate::shown;

const SEPARATOR: &str = "\n===\n";
/// The document to patch if the input has none.
const POD: &str = include_str!("patches/pod.yaml");

/// Reads a directory with one file, and applies the patches in it.
pub fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let (file, document) = text.split_once(SEPARATOR).unwrap_or((&text, POD));
    let (path, content) = file.split_once('\n').unwrap_or((file, ""));
    let Ok(document) = yaml::parse(document) else { return };
    let document = document.root.to_json();
    let file = PatchFile { path: path.to_owned(), content: content.as_bytes().to_vec() };
    let patches = match Patches::parse("/patches", vec![file], Release::newest()) {
        Ok(patches) => patches,
        Err(error) => return drop(shown(&error)),
    };
    patches.report.log();
    for (target, _) in PatchTarget::all(Release::newest()) {
        apply(&patches, target, &document);
    }
}

fn apply(patches: &Patches, target: PatchTarget, document: &Value) {
    let patched = match patches.apply(target, document) {
        Ok(patched) => patched,
        Err(error) => return drop(shown(&error)),
    };
    if patched.log.is_empty() {
        assert_eq!(&patched.document, document);
        return;
    }
    assert_reads_back(&patched.document);
    let type_name = match target {
        PatchTarget::CoreDnsDeployment => "Deployment",
        PatchTarget::KubeProxyDaemonSet => "DaemonSet",
        PatchTarget::KubeletConfiguration => return,
        _ => "Pod",
    };
    match complete(Release::newest(), type_name, &patched.document) {
        Ok(completed) => {
            assert_eq!(complete(Release::newest(), type_name, &completed).as_ref(), Ok(&completed))
        }
        Err(error) => drop(shown(&error)),
    }
}
