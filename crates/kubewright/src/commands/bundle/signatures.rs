//! Checks the signatures in a bundle, which prove the origin of its programs and images without network access.

use std::collections::BTreeMap;

use bundle::{Entry, IMAGES, ROOT};
use cluster::artifacts::layout::WINDOWS_PROGRAMS_DIR;
use downloads::pinned::Pins;
use downloads::{DownloadError, Evidence, Refusal, Signed, Trust, proven_image, proven_program};
use host::Observe;
use kubeadm::actions::bundled::VerifiedFile;

use super::published::SIGNED;
use crate::commands::Failure;

/// The directory of the Kubernetes programs on a Linux node, and on a Windows node.
const PROGRAMS: [&str; 2] = ["/usr/bin", WINDOWS_PROGRAMS_DIR];

/// Checks every signature, and returns a text that lists the signed and unsigned files. Signed files must belong to the
/// release that the bundle names.
pub(super) fn check(
    host: &dyn Observe,
    verified: &VerifiedFile,
    trust: &Trust,
    pins: Option<&Pins>,
) -> Result<String, Failure> {
    let version = verified.contents.manifest.kubernetes_version.as_str();
    let folder = format!("{ROOT}{SIGNED}/");
    let content = |entry: &Entry| verified.read(host, entry).map_err(|e| Failure::of(&e));
    let (mut signatures, mut rest) = (BTreeMap::new(), Vec::new());
    for entry in &verified.contents.manifest.files {
        match entry.path.strip_prefix(&folder).and_then(|name| name.strip_suffix(".json")) {
            Some(name) => {
                let evidence = Evidence::from_json(&content(entry)?).map_err(|e| Failure::of(&e))?;
                signatures.insert(name, evidence);
            }
            None => rest.push(entry),
        }
    }
    let (mut proven, mut unsigned) = (BTreeMap::new(), Vec::new());
    for entry in rest {
        let subject = Subject::of(entry);
        let Some((name, evidence)) = signatures.get_key_value(subject.name()) else {
            unsigned.push(subject);
            continue;
        };
        let content = content(entry)?;
        let signed = match &subject {
            Subject::Image { reference, .. } => {
                proven_image(trust, pins, evidence, (reference, version), &content)
            }
            _ => proven_program(trust, evidence, &content, (subject.name(), version)),
        };
        proven.insert(*name, signed.map_err(|source| unproven(&entry.path, source))?);
    }
    if let Some(name) = signatures.keys().find(|name| !proven.contains_key(*name)) {
        return Err(Failure::of(&Refusal::Form(format!("{name} is not in the bundle"))));
    }
    Ok(describe(&proven, &unsigned))
}

fn unproven(path: &str, source: Refusal) -> Failure {
    let is_other = matches!(source, Refusal::Release { .. });
    let mut failure = Failure::of(&DownloadError::Unproven { what: path.to_owned(), source });
    if is_other {
        let help = "do not use this bundle; create another one: kubewright bundle create";
        failure.diagnostic.help = Some(help.into());
    }
    failure
}

/// A file of a bundle, classified for matching it with a signature.
#[derive(Debug, PartialEq, Eq)]
enum Subject<'a> {
    /// A program in the directory of the Kubernetes programs: that directory, and a name such as `kubelet`.
    Program(String, &'a str),
    Image {
        name: &'a str,
        reference: String,
    },
    /// A file of another project, or a configuration file: its directory and name.
    Other(String, &'a str),
}

impl<'a> Subject<'a> {
    fn of(entry: &'a Entry) -> Self {
        let path = entry.path.as_str();
        let image = path.strip_prefix(IMAGES).and_then(|path| path.strip_suffix(".tar")?.rsplit_once('/'));
        if let Some((repository, tag)) = image {
            let name = repository.rsplit('/').next().unwrap_or(repository);
            return Self::Image { name, reference: format!("{repository}:{tag}") };
        }
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let folder =
            folder.strip_prefix(ROOT).map_or_else(|| folder.to_owned(), |folder| format!("/{folder}"));
        if PROGRAMS.contains(&folder.as_str()) {
            Self::Program(folder, name)
        } else {
            Self::Other(folder, name)
        }
    }

    /// Returns the name of the file's signature. It is empty for files that cannot have one.
    fn name(&self) -> &str {
        match self {
            Self::Program(_, name) | Self::Image { name, .. } => name,
            Self::Other(..) => "",
        }
    }
}

fn describe(proven: &BTreeMap<&str, Signed>, unsigned: &[Subject<'_>]) -> String {
    if proven.is_empty() {
        return "Nothing in this bundle is signed.\n".to_owned();
    }
    let mut text: String = proven
        .iter()
        .map(|(name, signed)| {
            format!("{name}: signed by the Kubernetes release team on {}\n", signed.at.strftime("%Y-%m-%d"))
        })
        .collect();
    let mut folders: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for subject in unsigned {
        let (folder, name) = match subject {
            Subject::Image { reference, .. } => ("images".to_owned(), reference.as_str()),
            Subject::Program(folder, name) | Subject::Other(folder, name) => (folder.clone(), *name),
        };
        folders.entry(folder).or_default().push(name);
    }
    if !folders.is_empty() {
        text.push_str("Not signed:\n");
    }
    text.extend(folders.iter().map(|(folder, names)| format!("  {folder}: {}\n", names.join(", "))));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_for_windows_can_have_signatures() {
        let entry = Entry { path: "root/k/kubelet.exe".into(), mode: 0o755, size: 0, sha256: String::new() };
        assert_eq!(Subject::of(&entry), Subject::Program("/k".into(), "kubelet.exe"));
    }

    #[test]
    fn what_has_no_signature_is_named() {
        let entry = |path: &str| Entry { path: path.into(), mode: 0o755, size: 0, sha256: String::new() };
        let unsigned = [
            "images/registry.k8s.io/coredns/coredns/v1.14.0.tar",
            "root/opt/cni/bin/bridge",
            "root/opt/cni/bin/ptp",
            "root/usr/bin/kubeadm",
            "root/usr/local/bin/kubelet",
            "conformance/e2e.test",
        ]
        .map(entry);
        let unsigned: Vec<_> = unsigned.iter().map(Subject::of).collect();
        let names: Vec<_> = unsigned.iter().map(Subject::name).collect();
        assert_eq!(names, ["coredns", "", "", "kubeadm", "", ""]);
        let signed = Signed { at: "2026-08-26T10:00:00Z".parse().unwrap() };
        let expected = "\
kubelet: signed by the Kubernetes release team on 2026-08-26
Not signed:
  /opt/cni/bin: bridge, ptp
  /usr/bin: kubeadm
  /usr/local/bin: kubelet
  conformance: e2e.test
  images: registry.k8s.io/coredns/coredns:v1.14.0
";
        assert_eq!(describe(&[("kubelet", signed)].into(), &unsigned), expected);
        assert_eq!(describe(&BTreeMap::new(), &unsigned), "Nothing in this bundle is signed.\n");
    }
}
