//! Gives a new control plane the key file of a backup that has no manifests, as those of earlier releases.

use std::path::Path;

use cluster::api::internal::{Arg, ClusterConfiguration, HostPathMount};
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::etcd::snapshot::Protections;

use crate::encryption::restore::opens;
use crate::etcd::snapshot::Kept;

/// The configuration with the argument and the volume for the saved file that opens the snapshot. `None` if it needs neither.
pub(super) fn named_in(
    cluster: &ClusterConfiguration,
    kept: &[Kept],
    snapshot: &Protections,
) -> Option<ClusterConfiguration> {
    let mut cluster = cluster.clone();
    let server = &mut cluster.api_server.component;
    if server.extra_args.iter().any(|argument| argument.name == ENCRYPTION_ARGUMENT) {
        return None;
    }
    let path = kept.iter().find(|file| opens(file.content().expose(), snapshot))?.path.display().to_string();
    server.extra_args.push(Arg { name: ENCRYPTION_ARGUMENT.into(), value: path.clone(), merge_method: None });
    if !Path::new(&path).starts_with(&cluster.certificates_dir) {
        let (name, path_type) = ("encryption-keys".into(), "File".into());
        server.extra_volumes.push(HostPathMount {
            name,
            host_path: path.clone(),
            mount_path: path,
            read_only: true,
            path_type,
        });
    }
    Some(cluster)
}
