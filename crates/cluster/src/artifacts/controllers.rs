//! The ServiceAccounts that kube-controller-manager uses for its controllers.
//!
//! With `--use-service-account-credentials`, which is kubeadm's default, it looks up and creates each account
//! before it starts any controller, at 20 calls a second. No certificate is signed during those seconds.
//! Corresponds to upstream `k8s.io/controller-manager/pkg/clientbuilder`.

use crate::api::internal::ClusterConfiguration;

/// The accounts of v1.37.
const ACCOUNTS: [&str; 40] = [
    "attachdetach-controller",
    "bootstrap-signer",
    "certificate-controller",
    "clusterrole-aggregation-controller",
    "cronjob-controller",
    "daemon-set-controller",
    "deployment-controller",
    "device-taint-eviction-controller",
    "disruption-controller",
    "endpoint-controller",
    "endpointslice-controller",
    "endpointslicemirroring-controller",
    "ephemeral-volume-controller",
    "expand-controller",
    "generic-garbage-collector",
    "horizontal-pod-autoscaler",
    "job-controller",
    "kube-apiserver-serving-clustertrustbundle-publisher",
    "legacy-service-account-token-cleaner",
    "namespace-controller",
    "node-controller",
    "persistent-volume-binder",
    "pod-garbage-collector",
    "podcertificaterequestcleaner",
    "pv-protection-controller",
    "pvc-protection-controller",
    "replicaset-controller",
    "replication-controller",
    "resource-claim-controller",
    "resourcequota-controller",
    "root-ca-cert-publisher",
    "service-account-controller",
    "service-cidrs-controller",
    "statefulset-controller",
    "storage-version-migrator-controller",
    "token-cleaner",
    "ttl-after-finished-controller",
    "ttl-controller",
    "validatingadmissionpolicy-status-controller",
    "volumeattributesclass-protection-controller",
];

/// Arguments that can change which accounts kube-controller-manager creates.
const DECIDING: [&str; 4] =
    ["use-service-account-credentials", "controllers", "feature-gates", "emulated-version"];

/// The accounts that kube-controller-manager will create; `None` if they cannot be predicted from the configuration.
pub fn accounts(cluster: &ClusterConfiguration) -> Option<&'static [&'static str]> {
    let arguments = &cluster.controller_manager.extra_args;
    let is_open = arguments.iter().any(|argument| DECIDING.contains(&argument.name.as_str()));
    (!is_open && cluster.kubernetes_version.starts_with("v1.37.")).then_some(&ACCOUNTS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::internal::Arg;
    use crate::artifacts::golden::cluster;

    #[test]
    fn accounts_are_known_unless_arguments_decide_otherwise() {
        let check = |version: &str, argument: &str, expected: bool| {
            let mut cluster = ClusterConfiguration { kubernetes_version: version.into(), ..cluster() };
            cluster.controller_manager.extra_args =
                vec![Arg { name: argument.into(), value: String::new(), ..Arg::default() }];
            assert_eq!(accounts(&cluster).is_some(), expected, "{version} {argument}");
        };
        check("v1.37.0", "bind-address", true);
        check("v1.37.0", "controllers", false);
        check("v1.36.3", "bind-address", false);
    }
}
