//! The table of images. Each has the same content as the published image, so that tests notice what would be
//! missing on real nodes.

use std::path::PathBuf;

use super::super::programs::{FlannelPrograms, Programs};
use super::tools::Tools;

/// What needs an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Kubeadm,
    EndToEndTests,
}

/// The recipe of an image. `P` holds the directories of the compiled programs.
#[derive(Debug)]
pub(super) struct Recipe<P = Programs> {
    /// A template with placeholders for the versions of the release.
    pub reference: &'static str,
    pub origin: Origin,
    pub directory: fn(&P) -> &PathBuf,
    /// Programs of that directory. The image runs the first.
    pub programs: &'static [&'static str],
    /// The directory of the programs in the image.
    pub folder: &'static str,
    pub tools: Option<&'static Tools>,
}

/// kube-proxy runs these to change the kernel's packet filters. There is no shell, and no other tool that
/// people would expect on a node.
///
/// The published image has `ipset` and `kmod` too, for the mode `ipvs`. It chooses between both kinds of
/// iptables; here that is nftables, as on the machines.
const PROXY_TOOLS: Tools = Tools {
    programs: &["usr/sbin/xtables-nft-multi", "usr/sbin/xtables-legacy-multi", "usr/sbin/nft"],
    links: &[
        ("usr/sbin/iptables", "xtables-nft-multi"),
        ("usr/sbin/iptables-restore", "xtables-nft-multi"),
        ("usr/sbin/iptables-save", "xtables-nft-multi"),
        ("usr/sbin/ip6tables", "xtables-nft-multi"),
        ("usr/sbin/ip6tables-restore", "xtables-nft-multi"),
        ("usr/sbin/ip6tables-save", "xtables-nft-multi"),
    ],
    extensions: &["xtables"],
};

/// Tests run these in Pods, to see what Pods see.
const TEST_TOOLS: Tools = Tools {
    programs: &["usr/bin/dash", "usr/bin/cat", "usr/bin/curl", "usr/bin/sleep"],
    links: &[("usr/bin/sh", "dash")],
    extensions: &[],
};

/// The comment above each recipe names the source that defines the published image.
pub(super) const RECIPES: &[Recipe] = &[
    // build/common.sh of kubernetes/kubernetes. The program go-runner is left out: kubeadm does not use it.
    kubernetes("registry.k8s.io/kube-apiserver:v{kubernetes}", &["kube-apiserver"]),
    kubernetes("registry.k8s.io/kube-controller-manager:v{kubernetes}", &["kube-controller-manager"]),
    kubernetes("registry.k8s.io/kube-scheduler:v{kubernetes}", &["kube-scheduler"]),
    // images/build/distroless-iptables of kubernetes/release.
    Recipe {
        tools: Some(&PROXY_TOOLS),
        ..kubernetes("registry.k8s.io/kube-proxy:v{kubernetes}", &["kube-proxy"])
    },
    // Dockerfile-release.amd64 of etcd-io/etcd.
    Recipe {
        reference: "registry.k8s.io/etcd:{etcd}-0",
        origin: Origin::Kubeadm,
        directory: |programs| &programs.etcd,
        programs: &["etcd", "etcdctl", "etcdutl"],
        folder: "usr/local/bin/",
        tools: None,
    },
    // Dockerfile of coredns/coredns.
    Recipe {
        reference: "registry.k8s.io/coredns/coredns:v{coredns}",
        origin: Origin::Kubeadm,
        directory: |programs| &programs.coredns,
        programs: &["coredns"],
        folder: "",
        tools: None,
    },
    // build/pause/Dockerfile of kubernetes/kubernetes.
    Recipe {
        reference: "registry.k8s.io/pause:{pause}",
        origin: Origin::Kubeadm,
        directory: |programs| &programs.pause,
        programs: &["pause"],
        folder: "",
        tools: None,
    },
    // test/images/agnhost/Dockerfile of kubernetes/kubernetes. From its Alpine base, only what the tests run
    // is included.
    Recipe {
        reference: "registry.k8s.io/e2e-test-images/agnhost:{agnhost}",
        origin: Origin::EndToEndTests,
        directory: |programs| &programs.agnhost,
        programs: &["agnhost"],
        folder: "",
        tools: Some(&TEST_TOOLS),
    },
];

/// The images that Flannel's manifest names.
pub(super) const FLANNEL: &[Recipe<FlannelPrograms>] = &[
    // images/Dockerfile of flannel-io/flannel. From its Alpine base, only what Flannel runs is included.
    Recipe {
        reference: "ghcr.io/flannel-io/flannel:v0.28.10",
        origin: Origin::EndToEndTests,
        directory: |programs| &programs.daemon,
        programs: &["flanneld"],
        folder: "opt/bin/",
        tools: Some(&FLANNEL_TOOLS),
    },
    // Dockerfile.amd64 of flannel-io/cni-plugin. From its Alpine base, only what the manifest runs is included.
    Recipe {
        reference: "ghcr.io/flannel-io/flannel-cni-plugin:v1.9.1-flannel3",
        origin: Origin::EndToEndTests,
        directory: |programs| &programs.plugin,
        programs: &["flannel"],
        folder: "",
        tools: Some(&COPY),
    },
];

/// Flannel changes packet filter rules, and copies its configuration to the node with a program that works like `cp`.
const FLANNEL_TOOLS: Tools = Tools {
    programs: &["usr/sbin/xtables-nft-multi", "usr/bin/cp"],
    links: &[
        ("usr/sbin/iptables", "xtables-nft-multi"),
        ("usr/sbin/iptables-restore", "xtables-nft-multi"),
        ("usr/sbin/ip6tables", "xtables-nft-multi"),
        ("usr/sbin/ip6tables-restore", "xtables-nft-multi"),
        ("opt/bin/install-conf", "/usr/bin/cp"),
    ],
    extensions: &["xtables"],
};

/// The manifest copies the plugin to the node with `cp`.
const COPY: Tools = Tools { programs: &["usr/bin/cp"], links: &[], extensions: &[] };

impl<P> Recipe<P> {
    /// The path of the program that the image runs.
    pub fn entrypoint(&self) -> String {
        format!("/{}{}", self.folder, self.programs.first().copied().unwrap_or_default())
    }
}

const fn kubernetes(reference: &'static str, programs: &'static [&'static str]) -> Recipe {
    Recipe {
        reference,
        origin: Origin::Kubeadm,
        directory: |programs| &programs.kubernetes,
        programs,
        folder: "usr/local/bin/",
        tools: None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::program::BUILDS;
    use super::super::super::release::Release;
    use super::*;

    #[test]
    fn a_tag_names_the_version_that_the_image_s_program_has_to_tell() {
        let programs = || BUILDS.iter().flat_map(|build| build.programs);
        let place =
            |text: &str| text.split_once('{').map(|(_, rest)| rest.split('}').next().map(str::to_owned));
        // pause is compiled separately, from C.
        for recipe in RECIPES.iter().filter(|recipe| recipe.programs != ["pause"]) {
            for name in recipe.programs {
                let program =
                    programs().find(|program| program.name == *name).expect("a program of the table");
                assert_eq!(place(recipe.reference), place(program.probe.line), "{}", recipe.reference);
            }
        }
    }

    /// Earlier etcd images lack `etcdutl`, which is needed to restore a snapshot.
    #[test]
    fn the_images_of_etcd_are_of_versions_that_have_all_its_programs() {
        for release in Release::all() {
            let mut numbers = release.etcd.split('.').map(|part| part.parse::<u32>().expect("a number"));
            let version = (numbers.next(), numbers.next(), numbers.next());
            assert!(version >= (Some(3), Some(6), Some(5)), "{}: leave out etcdutl", release.etcd);
        }
    }
}
