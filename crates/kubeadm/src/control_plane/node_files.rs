//! The manifests and the kubelet's files that a configuration gives an existing node, for a repair.

use std::path::Path;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::static_pod::{ETCD_CERTIFICATES, EtcdUser};
use host::Diagnostic;

use super::artifacts;
use super::edits::manifests_in;
use super::plan::AuthorityKeys;
use crate::Context;
use crate::config::selection::Selection;
use crate::observed::manifest::Manifest;

/// What `init` would write.
pub struct RenderedNodeFiles {
    /// The manifests of the control plane and of a local etcd.
    pub manifests: Vec<Manifest>,
    /// The kubelet's `config.yaml`.
    pub kubelet_config: String,
    /// The kubelet's `kubeadm-flags.env`.
    pub kubelet_flags: String,
}

impl RenderedNodeFiles {
    /// Renders the files.
    pub fn render(context: Context<'_>, config: &InitConfiguration) -> Result<Self, String> {
        let context = Context { release: config.cluster.release, ..context };
        let (host, certificates) = (context.host, Path::new(&config.cluster.certificates_dir));
        let unread = |e: host::HostError| Diagnostic::of(&e).one_line();
        // Only a CA certificate without its key shows an external CA.
        let keys = match host.info(&certificates.join("ca.crt")).map_err(unread)? {
            Some(_) => AuthorityKeys::observe(host, certificates).map_err(unread)?,
            None => AuthorityKeys::Here,
        };
        let copied = host.info(&Path::new(ETCD_CERTIFICATES).join("server.key")).map_err(unread)?;
        let etcd_user = copied.map(|key| EtcdUser { user: key.uid, group: key.gid });
        let rendered =
            artifacts::render(context, config, keys, &Selection::everything().without("addon"), etcd_user)
                .map_err(|e| Diagnostic::of(&e.source).one_line())?;
        Ok(Self {
            manifests: manifests_in(&rendered),
            kubelet_config: rendered.kubelet.config(),
            kubelet_flags: rendered.kubelet.environment,
        })
    }
}
