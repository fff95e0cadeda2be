//! The table of the programs that are compiled from Go modules, and how each reports its version.
//!
//! The flags follow those of the projects' own release builds as far as they change what the programs do.
//! `{kubernetes}`, `{etcd}` and so on stand for the versions of a [`Release`](super::release::Release).

/// A program of a [`Build`].
#[derive(Debug)]
pub struct Program {
    pub name: &'static str,
    pub package: &'static str,
    pub probe: Probe,
}

/// How to get a program's version.
#[derive(Debug)]
pub struct Probe {
    pub arguments: &'static [&'static str],
    /// A line that the program must print, ignoring surrounding white space.
    pub line: &'static str,
}

/// Programs that one run of Go compiles, since they share a version and flags.
#[derive(Debug)]
pub struct Build {
    pub name: &'static str,
    /// Go modules, all of the same version.
    pub modules: &'static [&'static str],
    pub version: &'static str,
    pub requirements: Requirements,
    pub programs: &'static [Program],
    pub purpose: Purpose,
    pub linking: Linking,
    /// Go build tags.
    pub tags: &'static [&'static str],
    /// Variables that the linker sets.
    pub variables: &'static [&'static str],
    /// The processor time for compiling, given that Go reuses the packages of the earlier builds.
    pub seconds: u64,
}

impl Build {
    /// The first module, whose `go.mod` counts.
    pub fn module(&self) -> &'static str {
        self.modules.first().copied().unwrap_or_default()
    }
}

/// Changes to the requirements that the modules have published.
#[derive(Clone, Copy, Debug)]
pub struct Requirements {
    /// Modules with their versions, which replace older ones.
    pub newer: &'static [&'static str],
    pub left_out: &'static [LeftOut],
}

/// A module that no test needs, and the stub that replaces it.
#[derive(Debug)]
pub struct LeftOut {
    pub module: &'static str,
    /// The package of the module that others use.
    pub package: &'static str,
    pub source: &'static str,
}

const AS_PUBLISHED: Requirements = Requirements { newer: &[], left_out: &[] };

/// What packages are compiled for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The packages are programs.
    Use,
    /// The packages' tests are compiled into a program.
    Tests,
    /// The package is ours, and has these files with their texts. It can use all that the modules offer.
    Own(&'static [(&'static str, &'static str)]),
}

/// What is linked into a program. All programs are static, so they run in any root file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Linking {
    Go,
    /// Go, and C libraries of this host.
    GoAndC,
}

/// All builds, for tests that check each of them.
#[cfg(test)]
pub const BUILDS: &[Build] = &[
    KUBERNETES,
    AGNHOST,
    ETCD,
    CONTAINERD,
    RUNC,
    CNI_PLUGINS,
    COREDNS,
    FLANNEL,
    FLANNEL_PLUGIN,
    CONFORMANCE,
    TEST_PROGRAMS,
];

/// The Kubernetes components and upstream kubeadm.
pub const KUBERNETES: Build = Build {
    name: "kubernetes",
    modules: &["k8s.io/kubernetes"],
    version: "v{kubernetes}",
    requirements: AS_PUBLISHED,
    programs: &[
        REFERENCE,
        KUBELET,
        program(
            "kubectl",
            "k8s.io/kubernetes/cmd/kubectl",
            &["version", "--client"],
            "Client Version: v{kubernetes}",
        ),
        program("kube-apiserver", "k8s.io/kubernetes/cmd/kube-apiserver", VERSION, KUBERNETES_VERSION),
        program(
            "kube-controller-manager",
            "k8s.io/kubernetes/cmd/kube-controller-manager",
            VERSION,
            KUBERNETES_VERSION,
        ),
        program("kube-scheduler", "k8s.io/kubernetes/cmd/kube-scheduler", VERSION, KUBERNETES_VERSION),
        KUBE_PROXY,
    ],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: KUBERNETES_VARIABLES,
    seconds: 1450,
};

pub const REFERENCE: Program =
    program("kubeadm", "k8s.io/kubernetes/cmd/kubeadm", &["version", "-o", "short"], "v{kubernetes}");
pub const KUBELET: Program = program("kubelet", "k8s.io/kubernetes/cmd/kubelet", VERSION, KUBERNETES_VERSION);
pub const KUBE_PROXY: Program =
    program("kube-proxy", "k8s.io/kubernetes/cmd/kube-proxy", VERSION, KUBERNETES_VERSION);

/// Without these variables, programs report v0.0.0, which no version check accepts.
const KUBERNETES_VARIABLES: &[&str] = &[
    "k8s.io/component-base/version.gitVersion=v{kubernetes}",
    "k8s.io/component-base/version.gitMajor=1",
    "k8s.io/component-base/version.gitMinor={kubernetes_minor}",
    "k8s.io/component-base/version.gitTreeState=clean",
    "k8s.io/client-go/pkg/version.gitVersion=v{kubernetes}",
];

/// What Pods of end-to-end tests run.
pub const AGNHOST: Build = Build {
    name: "agnhost",
    modules: &["k8s.io/kubernetes"],
    version: "v{kubernetes}",
    requirements: AS_PUBLISHED,
    programs: &[program(
        "agnhost",
        "k8s.io/kubernetes/test/images/agnhost",
        VERSION,
        "app version {agnhost}",
    )],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &["main.Version={agnhost}"],
    seconds: 15,
};

pub const ETCD: Build = Build {
    name: "etcd",
    modules: &["go.etcd.io/etcd/server/v3", "go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/etcdutl/v3"],
    version: "v{etcd}",
    requirements: AS_PUBLISHED,
    programs: &[
        program("etcd", "go.etcd.io/etcd/server/v3", VERSION, "etcd Version: {etcd}"),
        program("etcdctl", "go.etcd.io/etcd/etcdctl/v3", &["version"], "etcdctl version: {etcd}"),
        program("etcdutl", "go.etcd.io/etcd/etcdutl/v3", &["version"], "etcdutl version: {etcd}"),
    ],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &[],
    seconds: 150,
};

pub const CONTAINERD: Build = Build {
    name: "containerd",
    modules: &["github.com/containerd/containerd/v2"],
    version: "v{containerd}",
    requirements: AS_PUBLISHED,
    programs: &[
        program(
            "containerd",
            "github.com/containerd/containerd/v2/cmd/containerd",
            VERSION,
            "containerd github.com/containerd/containerd/v2 v{containerd}",
        ),
        program(
            "containerd-shim-runc-v2",
            "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
            &["-v"],
            "Version:  v{containerd}",
        ),
        program(
            "ctr",
            "github.com/containerd/containerd/v2/cmd/ctr",
            VERSION,
            "ctr github.com/containerd/containerd/v2 v{containerd}",
        ),
    ],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &["github.com/containerd/containerd/v2/version.Version=v{containerd}"],
    seconds: 200,
};

/// runc must be able to filter system calls: without that, every Pod sandbox fails.
pub const RUNC: Build = Build {
    name: "runc",
    modules: &["github.com/opencontainers/runc"],
    version: "v{runc}",
    requirements: AS_PUBLISHED,
    programs: &[program("runc", "github.com/opencontainers/runc", VERSION, "runc version {runc}")],
    purpose: Purpose::Use,
    linking: Linking::GoAndC,
    tags: &["netgo", "osusergo", "seccomp"],
    variables: &["main.version={runc}"],
    seconds: 25,
};

pub const CNI_PLUGINS: Build = Build {
    name: "cni-plugins",
    modules: &["github.com/containernetworking/plugins"],
    version: "v{cni_plugins}",
    requirements: AS_PUBLISHED,
    programs: &[
        program(
            "bridge",
            "github.com/containernetworking/plugins/plugins/main/bridge",
            &[],
            "CNI bridge plugin v{cni_plugins}",
        ),
        program(
            "ptp",
            "github.com/containernetworking/plugins/plugins/main/ptp",
            &[],
            "CNI ptp plugin v{cni_plugins}",
        ),
        program(
            "loopback",
            "github.com/containernetworking/plugins/plugins/main/loopback",
            &[],
            "CNI loopback plugin v{cni_plugins}",
        ),
        program(
            "host-local",
            "github.com/containernetworking/plugins/plugins/ipam/host-local",
            &[],
            "CNI host-local plugin v{cni_plugins}",
        ),
        program(
            "portmap",
            "github.com/containernetworking/plugins/plugins/meta/portmap",
            &[],
            "CNI portmap plugin v{cni_plugins}",
        ),
    ],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &["github.com/containernetworking/plugins/pkg/utils/buildversion.BuildVersion=v{cni_plugins}"],
    seconds: 15,
};

pub const COREDNS: Build = Build {
    name: "coredns",
    modules: &["github.com/coredns/coredns"],
    version: "v{coredns}",
    requirements: AS_PUBLISHED,
    programs: &[program("coredns", "github.com/coredns/coredns", &["-version"], "CoreDNS-{coredns}")],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &[],
    seconds: 230,
};

/// The Pod network Flannel, which is built on request. The version is that of the manifest in
/// `crates/kubeadm/src/network/published`.
pub const FLANNEL: Build = Build {
    name: "flannel",
    modules: &["github.com/flannel-io/flannel"],
    version: "v0.28.10",
    requirements: Requirements {
        newer: &["github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common v1.3.218"],
        left_out: &[LeftOut {
            module: "github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/vpc",
            package: "v20170312",
            source: include_str!("vpc_left_out.go"),
        }],
    },
    programs: &[program("flanneld", "github.com/flannel-io/flannel", VERSION, "v0.28.10")],
    purpose: Purpose::Use,
    linking: Linking::GoAndC,
    tags: &["netgo", "osusergo"],
    variables: &["github.com/flannel-io/flannel/pkg/version.Version=v0.28.10"],
    seconds: 120,
};

/// The CNI plugin that connects each Pod to Flannel. This is the last version that was published as a part of
/// the CNI plugins. With the newer library it understands the configuration in today's manifest.
pub const FLANNEL_PLUGIN: Build = Build {
    name: "flannel-plugin",
    modules: &["github.com/containernetworking/plugins"],
    version: "v0.9.1",
    requirements: Requirements { newer: &["github.com/containernetworking/cni v1.3.0"], left_out: &[] },
    programs: &[program(
        "flannel",
        "github.com/containernetworking/plugins/plugins/meta/flannel",
        &[],
        "CNI flannel plugin v0.9.1",
    )],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &["github.com/containernetworking/plugins/pkg/utils/buildversion.BuildVersion=v0.9.1"],
    seconds: 5,
};

/// Upstream's own tests, of clusters and of nodes. Only the first reports its version, but both know the
/// images of their release.
pub const CONFORMANCE: Build = Build {
    name: "conformance",
    modules: &["k8s.io/kubernetes"],
    version: "v{kubernetes}",
    requirements: AS_PUBLISHED,
    programs: &[
        program("e2e.test", "k8s.io/kubernetes/test/e2e", LIST_IMAGES, AGNHOST_IMAGE),
        program("e2e_node.test", "k8s.io/kubernetes/test/e2e_node", LIST_IMAGES, AGNHOST_IMAGE),
    ],
    purpose: Purpose::Tests,
    linking: Linking::Go,
    tags: &[],
    variables: KUBERNETES_VARIABLES,
    seconds: 900,
};

/// Small programs that only the Pods of those tests run. The official image has sample-apiserver v0.29.2;
/// this uses the release's own version, whose packages are compiled anyway.
pub const TEST_PROGRAMS: Build = Build {
    name: "test-programs",
    modules: &["k8s.io/kubernetes"],
    version: "v{kubernetes}",
    requirements: AS_PUBLISHED,
    programs: &[
        program("nnp", "k8s.io/kubernetes/test/images/nonewprivs", &[], "Effective uid: 0"),
        program("sample-apiserver", "k8s.io/sample-apiserver", &["--help"], "Launch a wardle API server"),
    ],
    purpose: Purpose::Use,
    linking: Linking::Go,
    tags: &[],
    variables: &[],
    seconds: 20,
};

/// The program of a build with [`Purpose::Own`]. It has no version to probe.
pub const OWN: Program = program("own", "./own", &[], "");

const LIST_IMAGES: &[&str] = &["--list-images"];
const AGNHOST_IMAGE: &str = "registry.k8s.io/e2e-test-images/agnhost:{agnhost}";
const VERSION: &[&str] = &["--version"];
const KUBERNETES_VERSION: &str = "Kubernetes v{kubernetes}";

/// A program, with the arguments and the line of its [`Probe`].
pub const fn program(
    name: &'static str,
    package: &'static str,
    arguments: &'static [&'static str],
    line: &'static str,
) -> Program {
    Program { name, package, probe: Probe { arguments, line } }
}

#[cfg(test)]
mod tests {
    use super::super::release::Release;
    use super::*;

    #[test]
    fn every_template_names_versions_that_a_release_has() {
        let release = Release::find("v1.37.0").expect("a row");
        for build in BUILDS {
            let lines = build.programs.iter().map(|program| program.probe.line);
            for template in lines.chain([build.version]).chain(build.variables.iter().copied()) {
                let expanded = release.expand(template);
                assert!(!expanded.contains(['{', '}']), "{}: {expanded}", build.name);
            }
        }
    }

    #[test]
    fn every_package_is_in_a_module_of_its_build() {
        for build in BUILDS {
            for program in build.programs {
                // Some modules are developed in the Kubernetes repository, and come in through its requirements.
                let staged =
                    |module: &str| module == "k8s.io/kubernetes" && program.package.starts_with("k8s.io/");
                let inside = |module: &&str| program.package.starts_with(*module) || staged(module);
                assert!(build.modules.iter().any(inside), "{}", program.package);
            }
        }
    }
}
