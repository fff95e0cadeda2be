//! The kubelet's per-node files. An upgrade carries them over, including manual edits.
//!
//! Corresponds to `WriteKubeletConfigFiles` and `RemoveKubeletArgsFromFile` in upstream's `phases/upgrade`.

use std::collections::BTreeMap;
use std::path::Path;

use cluster::api::internal::{ClusterConfiguration, InitConfiguration};
use cluster::artifacts::kubelet::render_instance_config;
use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_FLAGS_ENV, KUBELET_INSTANCE_CONFIG};
use cluster::release::Practice;
use host::HostError;

use crate::Context;

const SOCKET: &str = "container-runtime-endpoint";
/// A kubelet flag that was removed in v1.35.
pub(super) const PAUSE_IMAGE: &str = "pod-infra-container-image";

/// The new content of the per-node files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct KubeletFiles {
    /// `instance-config.yaml`, if the cluster's nodes have one.
    pub instance: Option<String>,
    /// `kubeadm-flags.env` without the flag that the new kubelet rejects; `None` if the file does not have that flag.
    pub cleared: Option<String>,
    /// `kubeadm-flags.env` with the runtime socket removed too, if that setting moves to `instance-config.yaml`.
    pub moved: Option<String>,
    /// The modes of the existing files. kubeadm overwrites the files in place, which preserves their modes.
    modes: BTreeMap<&'static str, u32>,
}

impl KubeletFiles {
    /// Derives the new content from the existing files.
    pub fn observe(context: Context<'_>, config: &InitConfiguration) -> Result<Self, HostError> {
        let instance = context.host.read_text(Path::new(KUBELET_INSTANCE_CONFIG))?;
        let flags = context
            .host
            .read_lossy(Path::new(KUBELET_FLAGS_ENV))?
            .and_then(|text| KubeletFlags::parse(&text));
        let mut modes = BTreeMap::new();
        for path in [KUBELET_CONFIG, KUBELET_INSTANCE_CONFIG, KUBELET_FLAGS_ENV] {
            modes.extend(context.host.info(Path::new(path))?.map(|info| (path, info.mode)));
        }
        let files = Self::of(&config.cluster, &config.node_registration.cri_socket, instance, flags);
        if files.cleared.is_some() || files.moved.is_some() {
            // The flags are written back, so bytes that are not UTF-8 are refused.
            context.host.read_text(Path::new(KUBELET_FLAGS_ENV))?;
        }
        Ok(Self { modes, ..files })
    }

    /// The mode for a kubelet file: 0644, or stricter if the administrator has restricted the existing file.
    pub fn mode(&self, path: &str) -> u32 {
        self.modes.get(path).map_or(0o644, |mode| mode & 0o644)
    }

    fn of(
        cluster: &ClusterConfiguration,
        socket: &str,
        there: Option<String>,
        flags: Option<KubeletFlags>,
    ) -> Self {
        let release = cluster.release;
        let is_refused = |flags: &KubeletFlags| flags.value(PAUSE_IMAGE).is_some();
        let cleared =
            flags.as_ref().filter(|flags| release.does(Practice::RemovesPauseImageFlag) && is_refused(flags));
        let cleared = cleared.map(|flags| flags.without(&[PAUSE_IMAGE]));
        let text = cleared.as_ref().map(KubeletFlags::render);
        let flags = cleared.or(flags);
        let Some(made) = render_instance_config(cluster, socket) else {
            return Self { cleared: text, ..Self::default() };
        };
        let moves = there.is_none() && release.does(Practice::MovesRuntimeSocket);
        let socket = flags.as_ref().and_then(|flags| flags.value(SOCKET)).filter(|_| moves);
        let instance = match socket {
            Some(socket) => render_instance_config(cluster, socket),
            None => Some(there.unwrap_or(made)),
        };
        let moved =
            flags.as_ref().filter(|_| socket.is_some()).map(|flags| flags.without(&[SOCKET]).render());
        Self { instance, cleared: text, moved, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use cluster::release::Release;

    use super::*;
    use crate::testbed::configuration::{INIT, init};

    const FLAGS: &str = "KUBELET_KUBEADM_ARGS=\"--container-runtime-endpoint=unix:///old --pod-infra-container-image=pause --v=2\"\n";

    #[track_caller]
    fn check(minor: u64, there: Option<&str>, expected: [Option<&str>; 3]) {
        let mut cluster = init(INIT).cluster;
        cluster.release = Release::nearest(minor);
        let flags = KubeletFlags::parse(FLAGS);
        let found = KubeletFiles::of(&cluster, "unix:///new", there.map(str::to_owned), flags);
        let [instance, cleared, moved] = expected.map(|text| text.map(str::to_owned));
        assert_eq!(found, KubeletFiles { instance, cleared, moved, ..Default::default() }, "{minor}");
    }

    #[test]
    fn what_somebody_has_changed_stays() {
        let mine = "containerRuntimeEndpoint: unix:///x\nmaxPods: 50\n";
        check(36, Some(mine), [Some(mine), None, None]);
        check(37, Some(mine), [Some(mine), None, None]);
    }

    #[test]
    fn the_socket_moves_out_of_the_flags_until_v1_36() {
        let old = Some("containerRuntimeEndpoint: \"unix:///old\"\n");
        let moved = Some("KUBELET_KUBEADM_ARGS=\"--pod-infra-container-image=pause --v=2\"\n");
        check(36, None, [old, None, moved]);
        check(37, None, [Some("containerRuntimeEndpoint: \"unix:///new\"\n"), None, None]);
        let cleared = "KUBELET_KUBEADM_ARGS=\"--container-runtime-endpoint=unix:///old --v=2\"\n";
        check(35, None, [old, Some(cleared), Some("KUBELET_KUBEADM_ARGS=\"--v=2\"\n")]);
    }
}
