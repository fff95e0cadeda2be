//! The manifests that the projects have published: the version, digest and URL of each, and the text of small ones.

use aws_lc_rs::digest::{SHA256, digest};

const TABLE: &str = include_str!("published/manifests.tsv");
const BUILT_IN: [(&str, &str); 2] = [
    ("flannel", include_str!("published/kube-flannel.yml")),
    ("cilium", include_str!("published/cilium.yaml")),
];

/// A manifest as its project has published it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Published {
    /// The name of the plugin.
    pub network: &'static str,
    pub version: &'static str,
    /// SHA-256, in hexadecimal digits.
    pub digest: &'static str,
    /// Empty if the manifest was rendered from a chart.
    pub url: &'static str,
}

impl Published {
    /// The manifest's text, if it is built in.
    pub fn text(&self) -> Option<&'static str> {
        BUILT_IN.into_iter().find(|(network, _)| *network == self.network).map(|(_, text)| text)
    }
}

/// All published manifests that Kubewright knows.
pub(super) fn published() -> impl Iterator<Item = Published> {
    TABLE.lines().filter_map(|line| {
        let mut columns = line.split('\t');
        let mut column = || columns.next();
        Some(Published {
            network: column()?,
            version: column()?,
            digest: column()?,
            url: column().unwrap_or_default(),
        })
    })
}

/// The published manifest that equals the text, byte for byte.
pub(super) fn recognize(text: &[u8]) -> Option<Published> {
    let found = hex::encode(digest(&SHA256, text));
    published().find(|manifest| manifest.digest == found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_program_has_is_what_was_published() {
        assert_eq!(published().map(|it| it.network).collect::<Vec<_>>(), ["flannel", "calico", "cilium"]);
        for manifest in published() {
            assert!(
                (manifest.url.is_empty() || manifest.url.contains(manifest.version))
                    && manifest.digest.len() == 64,
                "{manifest:?}"
            );
            if let Some(text) = manifest.text() {
                assert_eq!(recognize(text.as_bytes()), Some(manifest));
                assert_eq!(recognize(&text.as_bytes()[1..]), None);
            }
        }
    }
}
