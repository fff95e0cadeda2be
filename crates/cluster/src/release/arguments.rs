//! The arguments that the components of a node accept. With any other argument they fail to start.
//!
//! `arguments.txt` has the arguments that `--help` lists in Kubernetes 1.37 and etcd 3.7, the deprecated and
//! hidden ones, and those of the older releases that this program supports.

use std::ops::RangeInclusive;

/// The minor versions that the list covers. Other versions may accept other arguments.
const RELEASES: RangeInclusive<u64> = 34..=37;
/// The kubelet's flag for the sandbox image, and the minor version that removed it.
const SANDBOX_IMAGE: (&str, u64) = ("pod-infra-container-image", 35);
/// `kube-apiserver` requires both of these if any `oidc-` argument is set.
const OIDC: [&str; 2] = ["oidc-issuer-url", "oidc-client-id"];

/// Whether a component accepts an argument in a Kubernetes minor version. True for components and versions
/// that the list does not cover.
pub fn takes_argument(program: &str, minor: u64, argument: &str) -> bool {
    if !RELEASES.contains(&minor) {
        return true;
    }
    // Kubernetes components treat `_` and `-` in flag names alike.
    let argument = argument.replace('_', "-");
    let (sandbox_image, gone_since) = SANDBOX_IMAGE;
    if argument == sandbox_image && minor >= gone_since {
        return false;
    }
    let mut known =
        include_str!("arguments.txt").lines().skip_while(|line| line.strip_suffix(':') != Some(program));
    if known.next().is_none() {
        return true;
    }
    known
        .take_while(|line| line.starts_with(' '))
        .flat_map(str::split_whitespace)
        .any(|name| name == argument)
}

/// Detects incomplete OIDC arguments, with which `kube-apiserver` fails to start. Returns the first `oidc-`
/// argument and the ones that are missing.
pub fn half_of_oidc<'a>(
    arguments: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Option<(&'a str, String)> {
    let all = arguments.into_iter().filter(|(_, value)| !value.is_empty());
    let all = all.map(|(name, _)| (name, name.replace('_', "-")));
    let given: Vec<(&str, String)> = all.filter(|(_, spelled)| spelled.starts_with("oidc-")).collect();
    let (first, _) = given.first()?;
    let is_missing = |name: &&str| !given.iter().any(|(_, spelled)| spelled == name);
    let missing: Vec<&str> = OIDC.into_iter().filter(is_missing).collect();
    (!missing.is_empty()).then(|| (*first, missing.join(" and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_of_old_are_refused() {
        let check = |program: &str, minor: u64, argument: &str, expected: bool| {
            assert_eq!(takes_argument(program, minor, argument), expected, "{program} --{argument}");
        };
        check("kubelet", 37, "container-runtime", false);
        check("kubelet", 37, "network-plugin", false);
        check("kubelet", 37, "container-runtime-endpoint", true);
        check("kubelet", 37, "node_labels", true);
        check("kubelet", 34, "pod-infra-container-image", true);
        check("kubelet", 35, "pod-infra-container-image", false);
        check("kube-apiserver", 37, "insecure-port", false);
        check("kube-apiserver", 37, "secure-port", true);
        check("kube-apiserver", 37, "kubelet-read-only-port", true);
        check("kube-controller-manager", 37, "port", false);
        check("kube-scheduler", 37, "address", false);
        check("etcd", 37, "experimental-initial-corrupt-check", false);
        check("etcd", 37, "quota-backend-bytes", true);
        check("kubelet", 33, "network-plugin", true);
        check("another", 37, "anything", true);
    }

    #[test]
    fn arguments_for_signing_in_need_an_issuer_and_a_client() {
        let check = |arguments: &[(&str, &str)], expected: Option<(&str, &str)>| {
            let found = half_of_oidc(arguments.iter().copied());
            assert_eq!(found.as_ref().map(|(first, missing)| (*first, missing.as_str())), expected);
        };
        check(&[("event-ttl", "2h")], None);
        check(&[("oidc_issuer_url", "https://id"), ("oidc-client-id", "k")], None);
        check(&[("oidc-issuer-url", "https://id")], Some(("oidc-issuer-url", "oidc-client-id")));
        check(
            &[("oidc-issuer-url", ""), ("oidc-client-id", "k")],
            Some(("oidc-client-id", "oidc-issuer-url")),
        );
        check(&[("oidc-ca-file", "/a")], Some(("oidc-ca-file", "oidc-issuer-url and oidc-client-id")));
    }
}
