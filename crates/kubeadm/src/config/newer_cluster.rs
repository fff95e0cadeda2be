//! What happens on a cluster of a later minor version than this program knows.
//!
//! Commands that read, renew, save or reset go on. Those that render manifests or configuration would use old images,
//! and drop the settings that they do not know, so they ask here first.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use crate::context::rule::Rule;
use crate::{Context, Difference, Event};

/// The cluster is newer than this program.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "the cluster has Kubernetes v{version}, and this binary knows releases up to v1.{}: it would write the images and \
     settings of an older release",
    Release::last().version.minor
)]
pub struct NewerCluster {
    version: KubernetesVersion,
}

impl NewerCluster {
    fn of(kubernetes_version: &str) -> Option<Self> {
        kubernetes_version.parse().ok().filter(Release::is_beyond).map(|version| Self { version })
    }
}

impl Explain for NewerCluster {
    fn code(&self) -> Code {
        Code("config.newer-cluster")
    }

    fn help(&self) -> Option<String> {
        let last = Release::last().version.minor;
        Some(format!(
            "install a later release of Kubewright; to continue with this one, run `join` or `upgrade` on the node with --kubeadm-version 1.{last}"
        ))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Unsafe
    }
}

/// Refuses to render for a newer cluster. It only warns if this very run was told which release to act as: a pin, or the
/// name of the program, is from before the cluster was upgraded.
pub fn refuse(context: Context<'_>, kubernetes_version: &str) -> Result<(), NewerCluster> {
    let refuses = context.does(Difference::RefusesNewerClusters)
        && !matches!(context.rule, Rule::Option | Rule::Variable);
    if let Some(newer) = NewerCluster::of(kubernetes_version).filter(|_| refuses) {
        return Err(newer);
    }
    warn(context, kubernetes_version);
    Ok(())
}

/// Warns of a newer cluster. For commands that bring a cluster back, which nothing must stop.
pub fn warn(context: Context<'_>, kubernetes_version: &str) {
    if let Some(newer) = NewerCluster::of(kubernetes_version) {
        context.tell(Event::warning(newer.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use cluster::api::{StoredComponent, StoredConfiguration};

    use super::*;
    use crate::CalledAs;
    use crate::config::load;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_our_own_name_refuses_and_only_without_a_choice() {
        let check = |called_as, rule, version: &str, expected: bool| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            let (result, _) = testbed.run(async |context| refuse(Context { rule, ..context }, version));
            assert_eq!(result.is_err(), expected, "{called_as:?} {rule:?} {version}");
        };
        check(CalledAs::Kubewright, Rule::Kubelet, "v1.99.0", true);
        check(CalledAs::Kubewright, Rule::Pin, "v1.99.0-rc.1", true);
        check(CalledAs::Kubewright, Rule::Option, "v1.99.0", false);
        check(CalledAs::Kubeadm, Rule::Newest, "v1.99.0", false);
        check(CalledAs::Kubewright, Rule::Newest, &format!("v1.{}.9", Release::last().version.minor), false);
    }

    #[test]
    fn what_a_later_release_has_stored_is_read_as_far_as_it_is_known() {
        let cluster = "apiVersion: kubeadm.k8s.io/v2\nkind: ClusterConfiguration\nkubernetesVersion: v1.99.1\n\
            encryptionAlgorithm: SLH-DSA\ncertificatesDir: /pki\nfuture: {a: 1}\nscheduler: [changed]\n\
            featureGates: {Future: true}\napiServer: {certSANs: [api.example], future: 2}\n";
        let text = "apiVersion: kubelet.config.k8s.io/v2\nkind: KubeletConfiguration\n".into();
        let kubelet = Some(StoredComponent { text, generated: false });
        let stored = StoredConfiguration { cluster: cluster.into(), kubelet, kube_proxy: None };
        let (found, _) = Testbed::new(FakeHost::ready())
            .run(async |context| load::stored(context, &stored, &mut Vec::new()));
        let found = found.unwrap().cluster;
        assert_eq!((found.kubernetes_version.as_str(), found.certificates_dir.as_str()), ("v1.99.1", "/pki"));
        assert_eq!(found.api_server.cert_sans, ["api.example"]);
    }
}
