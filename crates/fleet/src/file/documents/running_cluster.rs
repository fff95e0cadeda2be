//! Checks the settings that a running cluster would have after a run, as those of a new cluster are checked.
//!
//! Only faults that the run would bring count: a cluster may work with a setting that would be rejected today.

use std::path::Path;

use cluster::api::version::KubernetesVersion;
use host::Observe;
use host::diagnostic::{Explain, Fault};
use lifecycle::settings::own_settings::Altered;
use lifecycle::settings::shared_settings::SettingChanges;
use serde_json::json;

use super::{interpret, node, refuse, release_of};
use crate::FleetError;
use crate::file::{ClusterFile, HostSpec};

/// An upgrade precedes the other changes of its run, so one run cannot remove a setting and upgrade.
const BEFORE_UPGRADE: &str =
    "correct that in the cluster file, and apply the file with the present kubernetesVersion first";

impl ClusterFile {
    /// Fails if the new settings, or an upgrade with the present ones, would keep a component from working.
    pub(crate) fn check_changes(
        &self,
        path: &Path,
        changes: &SettingChanges,
        host: &dyn Observe,
    ) -> Result<(), FleetError> {
        let objections = |text, version| self.objections_to_stored(path, text, version, host);
        let (next, last) = (Some(self.kubernetes_version.as_str()), Some(self.kubeadm.last_version.as_str()));
        let of_upgrade = objections(&changes.present, next).into_iter().map(|it| (it, true));
        let of_settings =
            [next, last].into_iter().flat_map(|version| objections(&changes.documents, version));
        let (mut known, mut faults) = (objections(&changes.present, None), Vec::new());
        for (objection, precedes) in of_upgrade.chain(of_settings.map(|it| (it, false))) {
            if !known.contains(&objection) {
                let advice = if precedes { BEFORE_UPGRADE } else { "correct that in the field kubeadm" };
                let (place, message) = (Some(path.display().to_string()), format!("{objection}; {advice}"));
                faults.push(Fault { place, message, suggestion: None });
                known.push(objection);
            }
        }
        refuse(path, &faults)
    }

    /// Fails if the upgrade of a kubelet of the version `running` would end the support for one of its arguments.
    pub(crate) fn check_kubelet_upgrade(
        &self,
        path: &Path,
        (spec, running): (&HostSpec, &KubernetesVersion),
        changed: &[Altered],
        host: &dyn Observe,
    ) -> Result<(), FleetError> {
        let objections = |version: &str, changed: &[Altered]| {
            let former = changed.iter().filter_map(|it| Some((&it.name, it.from.as_ref()?)));
            let arguments = spec.kubelet_extra_args.iter().map(|it| (&it.name, &it.value)).chain(former);
            version
                .parse()
                .map(|version| self.objections_of_kubelet(arguments, &version, host))
                .unwrap_or_default()
        };
        let known = objections(&running.to_string(), changed);
        let mut found = objections(&self.kubernetes_version, changed);
        found.extend(objections(&self.kubeadm.last_version, &[]));
        found.sort();
        found.dedup();
        let fault = |objection| Fault {
            place: Some(spec.name.clone()),
            message: format!("{objection}; {BEFORE_UPGRADE}"),
            suggestion: None,
        };
        refuse(path, &Vec::from_iter(found.into_iter().filter(|it| !known.contains(it)).map(fault)))
    }

    /// The faults of a cluster's stored documents with the components of a version; by default, of the version that they name.
    fn objections_to_stored(
        &self,
        path: &Path,
        text: &str,
        version: Option<&str>,
        host: &dyn Observe,
    ) -> Vec<String> {
        // The text is empty unless the file has kubeadm documents, or has had some.
        let parsed = yaml::parse_documents(text).unwrap_or_default();
        let all = Vec::from_iter(parsed.iter().map(|document| document.root.to_json()));
        let stored = all.iter().find_map(|document| document["kubernetesVersion"].as_str());
        let (Some(stored), Some(first)) = (stored, parsed.first()) else { return Vec::new() };
        let documents = self.documents(path, &node(&json!({ "kubeadm": all }), first.root.span));
        match interpret(&documents, stored, release_of(stored)) {
            Ok(mut config) => {
                let version = version.unwrap_or(stored);
                (config.cluster.kubernetes_version, config.cluster.release) =
                    (version.into(), release_of(version));
                self.objections_to(&config, host)
            }
            Err(error) => error.faults().into_iter().map(|fault| fault.message).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster::release::Release;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    /// This feature gate was removed in v1.37.
    const REMOVED: &str = "{name: feature-gates, value: SidecarContainers=true}";
    const MISSPELLED: &str = "{name: event-tll, value: 1h}";

    fn file(kubelet_argument: &str) -> ClusterFile {
        let text = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts:\n\
             - {{name: cp1, role: control-plane, kubeletExtraArgs: [{kubelet_argument}]}}\n"
        );
        let mut file = ClusterFile::parse(Path::new("c"), &text).unwrap();
        file.read_documents(Path::new("c"), &text, &FakeHost::ready(), Release::nearest(37)).unwrap();
        file
    }

    fn messages(result: Result<(), FleetError>) -> Vec<String> {
        result.err().iter().flat_map(Explain::faults).map(|fault| fault.message).collect()
    }

    /// Returns the faults of a change of the API server's arguments, in a cluster of this version.
    fn faults(version: &str, before: &str, after: &str) -> Vec<String> {
        let [present, documents] = [before, after].map(|arguments| {
            format!(
                "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: {version}\n\
                 apiServer: {{extraArgs: [{arguments}]}}\n"
            )
        });
        let changes = SettingChanges { present, documents, ..SettingChanges::default() };
        messages(file("").check_changes(Path::new("c"), &changes, &FakeHost::ready()))
    }

    #[test]
    fn a_misspelled_argument_is_refused_unless_the_cluster_has_it_already() {
        assert_eq!(
            faults("v1.37.0", "", MISSPELLED),
            [
                "kube-apiserver would not start: apiServer.extraArgs has the argument event-tll, which it does not know; \
              correct that in the field kubeadm"
            ]
        );
        assert!(faults("v1.37.0", "", "{name: event-ttl, value: 1h}").is_empty());
        assert!(faults("v1.37.0", MISSPELLED, &format!("{MISSPELLED}, {{name: v, value: '2'}}")).is_empty());
    }

    #[test]
    fn anonymous_access_may_end_if_patches_change_the_probes() {
        let document =
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";
        let documents =
            format!("{document}apiServer: {{extraArgs: [{{name: anonymous-auth, value: 'false'}}]}}\n");
        let changes = SettingChanges { present: document.into(), documents, ..SettingChanges::default() };
        let (mut file, mut host) = (file(""), FakeHost::ready());
        host.file("/patches/kube-apiserver.yaml", "livenessProbe: {}");
        assert_eq!(messages(file.check_changes(Path::new("c"), &changes, &host)).len(), 1);
        file.hosts[0].patches = Some(Path::new("/patches").to_path_buf().into());
        assert_eq!(messages(file.check_changes(Path::new("c"), &changes, &host)), [""; 0]);
    }

    #[test]
    fn what_the_next_version_has_removed_must_leave_before_the_upgrade() {
        for after in [REMOVED, ""] {
            let found = faults("v1.36.0", REMOVED, after);
            assert!(matches!(&found[..], [only] if only.ends_with(BEFORE_UPGRADE)), "{found:?}");
        }
        assert!(faults("v1.36.0", "", "").is_empty());
    }

    #[test]
    fn a_kubelet_is_not_upgraded_to_a_version_that_rejects_its_arguments() {
        let faults = |argument, running: &str, changed: &[Altered]| {
            let (file, running) = (file(argument), running.parse().unwrap());
            let kubelet = (&file.hosts[0], &running);
            messages(file.check_kubelet_upgrade(Path::new("c"), kubelet, changed, &FakeHost::ready())).len()
        };
        let from = Some("SidecarContainers=true".into());
        assert_eq!(faults("", "v1.36.0", &[Altered { name: "feature-gates".into(), from, to: None }]), 1);
        assert_eq!([faults(REMOVED, "v1.36.0", &[]), faults(MISSPELLED, "v1.36.0", &[])], [1, 0]);
    }
}
