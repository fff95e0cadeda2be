//! Brings back the kubelet's configuration and flags.

use cluster::artifacts::kubelet::{render_environment, render_instance_config_for};
use cluster::artifacts::kubelet_flags::KubeletFlags;
use kubeadm::observed::node_files::document;

use super::needs::LostFile;
use super::plan::{Obstacle, Recovered};
use super::planner::Planner;

const FROM_CONFIGURATION: &str = "from the cluster's configuration";

impl Planner<'_> {
    pub(super) fn kubelet_config(&self, lost: &LostFile) -> Result<Recovered, Obstacle> {
        if let Some(copy) = self.own_copy(lost) {
            return Ok(copy);
        }
        if let Err(foreign) = self.shape.layout.kubelet.require_config() {
            return Err(Obstacle::no_source(
                &format!("{foreign}, which the cluster's configuration does not describe"),
                &[],
            ));
        }
        if self.evidence.records.stored.as_ref().is_some_and(|stored| stored.kubelet.is_none()) {
            return Err(Obstacle::no_source("the ConfigMap kubelet-config is missing too", &[]));
        }
        let rendered = Recovered::new(self.rendered()?.kubelet_config, 0o644, FROM_CONFIGURATION);
        Ok(rendered.doubting("manual edits and patches are not known"))
    }

    /// A kubelet that has not been restarted since still has the flags that its next start would lack.
    pub(super) fn kubelet_flags(&self, lost: &LostFile) -> Result<Recovered, Obstacle> {
        let service = self.shape.layout.kubelet.0.as_ref();
        let lacking = service.map(|it| {
            it.running.iter().skip(1).filter(|word| !it.planned.contains(word)).cloned().collect::<Vec<_>>()
        });
        let running = lacking.filter(|words| !words.is_empty()).map(|words| render_environment(&words));
        let arguments = |text: &str| KubeletFlags::parse(text).map(|flags| flags.arguments());
        let is_current = |copy: &Recovered| {
            running.as_ref().is_none_or(|running| {
                arguments(running) == arguments(&host::text::lossy(copy.content.expose()))
            })
        };
        match (self.own_copy(lost).filter(is_current), &running) {
            (Some(copy), _) => Ok(copy),
            (None, Some(running)) => Ok(Recovered::new(running.as_str(), 0o644, "from the running kubelet")),
            (None, None) => {
                let rendered = Recovered::new(self.rendered()?.kubelet_flags, 0o644, FROM_CONFIGURATION);
                Ok(rendered.doubting("flags that only this node had, such as --node-ip, are not known"))
            }
        }
    }

    pub(super) fn kubelet_instance_config(&self, lost: &LostFile) -> Result<Recovered, Obstacle> {
        let path = self.shape.layout.kubelet.config();
        let of_config = || {
            let text = render_instance_config_for(
                document(self.host(), &path)["containerRuntimeEndpoint"].as_str()?,
            );
            Some(Recovered::new(text, 0o644, format!("from {}", path.display())))
        };
        self.own_copy(lost)
            .or_else(of_config)
            .ok_or_else(|| Obstacle::no_source("the socket of the container runtime is unknown", &[]))
    }
}
