//! Takes the etcd for events out of the API server's manifest, and puts it back.
//!
//! The argument becomes a comment, so the rest of the file stays as it is, and the file itself shows what was done.

use cluster::artifacts::etcd_overrides::{ARGUMENT, EtcdOverrides};
use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;

/// Begins each line that was taken out. Later releases must recognize it.
const MARK: &str = "# taken out by kubewright doctor --fix: ";

/// The overrides in the text of a manifest.
pub(super) fn overrides(text: &str) -> EtcdOverrides {
    let manifest = Manifest::parse(text, Component::KubeApiServer);
    manifest.map(|manifest| EtcdOverrides::parse(&manifest.arguments())).unwrap_or_default()
}

/// The manifest without the override. Returns `None` if other resources than events would be lost with it, or if the argument does
/// not have a line to itself.
pub(super) fn take_out(text: &str) -> Option<String> {
    let is_override =
        |line: &str| line.trim_start().starts_with("- ") && line.contains(&format!("--{ARGUMENT}="));
    let marked = |line: &str| if is_override(line) { format!("{MARK}{line}") } else { line.to_owned() };
    let edited: String = text.split_inclusive('\n').map(marked).collect();
    let before = Manifest::parse(text, Component::KubeApiServer)?;
    let after = Manifest::parse(&edited, Component::KubeApiServer)?;
    let mut others = before.arguments();
    others.retain(|(name, _)| *name != ARGUMENT);
    let is_exact = after.arguments() == others && after.image() == before.image();
    (is_exact && overrides(text).move_only_events()).then_some(edited)
}

/// The manifest with the override again. Returns `None` if the manifest has been rewritten since, or has got another override.
pub(super) fn put_back(text: &str) -> Option<String> {
    let edited: String =
        text.split_inclusive('\n').map(|line| line.strip_prefix(MARK).unwrap_or(line)).collect();
    (edited != text && overrides(text) == EtcdOverrides::default()).then_some(edited)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = "\
# Somebody's comment.
spec:
  containers:
  - command:
    - kube-apiserver
    - --etcd-servers=https://127.0.0.1:2379
    - --etcd-servers-overrides=/events#https://a:1;https://b:1
    - --v=2
    image: x
    name: kube-apiserver
";

    #[test]
    fn only_one_line_changes_and_comes_back() {
        let without = take_out(MANIFEST).unwrap();
        let line = "    - --etcd-servers-overrides";
        assert_eq!(
            without,
            MANIFEST.replace(line, &format!("# taken out by kubewright doctor --fix: {line}"))
        );
        assert_eq!(overrides(&without).events(), None);
        assert_eq!(put_back(&without).as_deref(), Some(MANIFEST));
        assert_eq!((take_out(&without), put_back(MANIFEST)), (None, None));
        assert_eq!(put_back(&without.replace("--v=2", "--etcd-servers-overrides=/events#https://c:1")), None);
    }

    #[test]
    fn nothing_else_is_taken_out_with_the_events() {
        assert_eq!(take_out(&MANIFEST.replace("/events#", "/pods#https://a:1,/events#")), None);
        let one_line = "spec:\n  containers:\n  - command: [kube-apiserver, --v=2, '--etcd-servers-overrides=/events#https://a:1']\n";
        assert_eq!(take_out(one_line), None);
    }
}
