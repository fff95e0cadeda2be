//! Checks that a snapshot fits this node: its etcd version, and the cluster that it came from.

use std::path::Path;

use cluster::api::image_reference;
use cluster::etcd::snapshot::Contents;

use super::RestoreError;

/// Refuses an etcd image older than the etcd that wrote the snapshot, because it may misread the data.
pub(crate) fn readable(storage_version: Option<&str>, image: &str) -> Result<(), RestoreError> {
    // Without a version there is nothing to compare; etcd itself refuses what it cannot read.
    match (storage_version.and_then(series), series(image_reference::tag(image))) {
        (Some(snapshot), Some(of_image)) if snapshot > of_image => Err(RestoreError::Newer {
            snapshot: storage_version.unwrap_or_default().to_owned(),
            image: image.to_owned(),
        }),
        _ => Ok(()),
    }
}

/// Checks by the CA that the snapshot is from this cluster. A snapshot of a cluster whose CA is missing or encrypted is
/// accepted.
pub(crate) fn same_cluster(contents: &Contents, path: &Path, authority: &[u8]) -> Result<(), RestoreError> {
    if !contents.has_cluster() {
        return Err(RestoreError::NoCluster);
    }
    let authority = String::from_utf8_lossy(authority);
    // During a CA rotation, either side may have two CAs, and one match is enough.
    let shares = |known: &str| {
        let certificates = known.split_inclusive("-----END CERTIFICATE-----").map(str::trim);
        certificates.filter(|certificate| !certificate.is_empty()).any(|it| authority.contains(it))
    };
    match contents.authority() {
        Some(known) if !shares(known) => Err(RestoreError::OtherCluster { authority: path.into() }),
        _ => Ok(()),
    }
}

/// Returns the major and minor version.
fn series(version: &str) -> Option<(u64, u64)> {
    let mut numbers = version.trim_start_matches('v').split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_of_events_does_not_replace_a_cluster() {
        let refused = same_cluster(&Contents::default(), Path::new("ca.crt"), b"");
        assert!(matches!(refused, Err(RestoreError::NoCluster)), "{refused:?}");
    }

    #[test]
    fn an_older_etcd_does_not_read_a_newer_snapshot() {
        let check = |snapshot: Option<&str>, image: &str, expected: bool| {
            assert_eq!(readable(snapshot, image).is_ok(), expected, "{snapshot:?} {image}");
        };
        check(Some("3.7.0"), "registry.k8s.io/etcd:3.7.0-0", true);
        check(Some("3.6.0"), "registry.k8s.io/etcd:3.7.0-0", true);
        check(Some("3.7.0"), "registry.k8s.io/etcd:3.6.8-0", false);
        check(None, "registry.k8s.io/etcd:3.5.24-0", true);
        check(Some("3.7.0"), "registry.local:5000/etcd:ours", true);
    }
}
