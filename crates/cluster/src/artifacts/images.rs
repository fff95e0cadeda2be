//! The images of a control-plane node, and the versions of what is not released with Kubernetes.
//!
//! Corresponds to upstream `cmd/kubeadm/app/images` and the version table of `constants`.

use crate::api::internal::{ClusterConfiguration, Etcd, ImageMeta};

/// The oldest supported version of an external etcd.
pub const MIN_EXTERNAL_ETCD_VERSION: &str = "3.5.24-0";

const DEFAULT_REPOSITORY: &str = "registry.k8s.io";

/// Every image, in the order in which `config images list` shows them.
pub fn control_plane_images(cluster: &ClusterConfiguration) -> Vec<String> {
    let kubernetes = |component| Some(kubernetes_image(component, cluster));
    [
        kubernetes("kube-apiserver"),
        kubernetes("kube-controller-manager"),
        kubernetes("kube-scheduler"),
        kubernetes("kube-proxy").filter(|_| !cluster.proxy_disabled),
        (!cluster.dns.disabled).then(|| coredns_image(cluster)),
        Some(pause_image(cluster)),
        matches!(cluster.etcd, Etcd::Local(_)).then(|| etcd_image(cluster)),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// The image of a component that is released with Kubernetes.
pub fn kubernetes_image(component: &str, cluster: &ClusterConfiguration) -> String {
    let repository = if cluster.ci_image_repository.is_empty() {
        &cluster.image_repository
    } else {
        &cluster.ci_image_repository
    };
    image(repository, component, &tag_of_version(&cluster.kubernetes_version))
}

/// The image of CoreDNS.
pub fn coredns_image(cluster: &ClusterConfiguration) -> String {
    let ImageMeta { image_repository, image_tag } = &cluster.dns.image;
    let repository = or_default(image_repository, &cluster.image_repository);
    // The official image has an extra path element, which mirrors from before 1.21 lack.
    if repository == DEFAULT_REPOSITORY {
        return image(repository, "coredns/coredns", or_default(image_tag, cluster.release.coredns));
    }
    image(repository, "coredns", or_default(image_tag, cluster.release.coredns))
}

/// The image of etcd.
pub fn etcd_image(cluster: &ClusterConfiguration) -> String {
    let ImageMeta { image_repository, image_tag } = match &cluster.etcd {
        Etcd::Local(local) => local.image.clone(),
        Etcd::External(_) => ImageMeta::default(),
    };
    let tag = or_default(&image_tag, cluster.release.etcd_for(&cluster.kubernetes_version)).to_owned();
    image(or_default(&image_repository, &cluster.image_repository), "etcd", &tag)
}

/// The sandbox image. The registry for CI builds does not have one.
pub fn pause_image(cluster: &ClusterConfiguration) -> String {
    image(&cluster.image_repository, "pause", cluster.release.pause)
}

/// Converts a version to an image tag: characters that a tag cannot have become `_`.
pub fn tag_of_version(version: &str) -> String {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    version.chars().map(|c| if allowed(c) { c } else { '_' }).collect()
}

fn or_default<'a>(given: &'a str, default: &'a str) -> &'a str {
    if given.is_empty() { default } else { given }
}

fn image(repository: &str, name: &str, tag: &str) -> String {
    format!("{repository}/{name}:{tag}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_becomes_a_tag() {
        let check = |version: &str, expected: &str| assert_eq!(tag_of_version(version), expected);
        check("v1.37.0", "v1.37.0");
        check("v1.37.1-beta.0.2+abc_d", "v1.37.1-beta.0.2_abc_d");
        check("v1/\u{e9} x", "v1___x");
    }
}
