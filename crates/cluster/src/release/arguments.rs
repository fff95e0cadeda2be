//! The arguments that the components of a node accept. With any other argument they fail to start.

use super::Release;

/// `kube-apiserver` requires both of these if any `oidc-` argument is set.
const OIDC: [&str; 2] = ["oidc-issuer-url", "oidc-client-id"];

/// Whether a component accepts an argument in a Kubernetes minor version, be it deprecated or hidden. True for
/// components and versions that this program does not know.
pub fn takes_argument(program: &str, minor: u64, argument: &str) -> bool {
    // Kubernetes components treat `_` and `-` in flag names alike.
    is_listed(minor, &format!("flags of {program}"), &argument.replace('_', "-"))
}

/// Whether the API server of a minor version has an admission plugin. True for versions that this program does not know.
pub fn has_admission_plugin(minor: u64, name: &str) -> bool {
    is_listed(minor, "admission plugins", name)
}

fn is_listed(minor: u64, section: &str, name: &str) -> bool {
    let Some(release) = Release::of_minor(minor) else { return true };
    let mut known = release.facts.section(section).peekable();
    known.peek().is_none() || known.any(|known| known == name)
}

/// Whether the etcd of an image tag accepts an argument. True for versions that no release of kubeadm installs by default.
pub fn etcd_takes_argument(tag: &str, argument: &str) -> bool {
    let release = Release::all().iter().find(|release| release.facts.etcd() == tag);
    release.is_none_or(|release| is_listed(release.version.minor, "flags of etcd", argument))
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
        check("kube-apiserver", 37, "watch-cache-max-events", false);
        check("kube-apiserver", 38, "watch-cache-max-events", true);
        check("kubelet", 33, "network-plugin", true);
        check("another", 37, "anything", true);
    }

    #[test]
    fn the_arguments_of_etcd_follow_its_own_version() {
        let check = |tag, argument, expected| {
            assert_eq!(etcd_takes_argument(tag, argument), expected, "{tag} {argument}")
        };
        check("3.7.0-0", "experimental-initial-corrupt-check", false);
        check("3.6.8-0", "experimental-initial-corrupt-check", true);
        check("3.7.0-0", "quota-backend-bytes", true);
        check("3.6.8-0", "quota-bytes", false);
        check("3.5.24-0", "enable-v2", true);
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
