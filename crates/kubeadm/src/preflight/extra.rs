//! Preflight checks that kubeadm does not have. They run only under the name `kubewright`.

use std::path::Path;

use cluster::api::internal::{Etcd, InitConfiguration, NodeRegistration};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout;
use cluster::artifacts::static_pod::Component;
use cluster::release::Release;
use cri::CgroupDriver;
use host::{Code, Observe};

use super::addresses::{check_overlap, check_own_address, other_family};
use super::authentication_file::AuthenticationFile;
use super::check::Check;
use super::combinations::{self, BadCombination};
use super::names::{Kind, kinds};
use super::objection::Objection;
use super::patch_contents::{PROBE, PatchDirectory};
use super::refused::{self, Refused};
use super::runtime::RuntimeAnswers;
use super::unmounted_paths::{UnmountedPath, unmounted_paths};
use super::unworkable::{self, Unworkable};
use super::{View, etcd_health, kube_proxy};
use crate::context::finding::Problem;
use crate::context::rule::Rule;
use crate::observed::certificates::files::{PairPaths, load_certificates};
use crate::observed::kubelet_service::KubeletService;

/// A check that kubeadm does not have. Each variant states the condition that must hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Extra {
    /// The kubelet and the container runtime use the same cgroup driver.
    CgroupDriver {
        /// The driver in the kubelet's configuration.
        configured: String,
    },
    /// A subnet of the cluster is not used by the machine's own network.
    RouteOverlap {
        /// The configuration field that has the subnet.
        field: &'static str,
        subnet: String,
        /// The advertised address of the API server.
        address: String,
    },
    /// Every path in a component's `extraArgs` is mounted in its Pod.
    UnmountedPath(UnmountedPath),
    /// The control plane is not of a later minor version than this kubeadm release.
    LaterVersion {
        /// The version of the control plane.
        target: KubernetesVersion,
        /// The version of the kubeadm release.
        program: KubernetesVersion,
        /// Why this kubeadm release was chosen.
        rule: Rule,
    },
    /// An external etcd is healthy and fast enough.
    EtcdHealth,
    /// The kubelet is started with the flags that `init` and `join` write.
    KubeletFlags,
    /// The kernel is new enough for kube-proxy's mode nftables.
    NftablesKernel,
    /// The configuration can work.
    Unworkable(Unworkable),
    /// Each component of the node accepts its settings.
    Refused(Refused),
    /// The arguments of a component fit together.
    Combination(BadCombination, PatchDirectory),
    /// The API server allows the anonymous requests of probes and joining nodes.
    AnonymousPaths(AuthenticationFile),
    /// The certificate file of an existing CA contains only one certificate.
    SigningCertificate {
        /// The certificate directory.
        directory: String,
    },
    /// Services and the API server have addresses of the same family.
    AddressFamily {
        /// The advertised address of the API server.
        address: String,
        /// The first Service CIDR, which contains the `kubernetes` Service.
        services: String,
    },
    /// A network interface has the address of the API server and of etcd.
    OwnAddress { address: String },
    /// The machine fits the other nodes of the cluster.
    Objection(Objection),
}

kinds! {
    Extra {
        CgroupDriver: "CgroupDriver", Code("preflight.cgroup-driver");
        RouteOverlap: "RouteOverlap", Code("preflight.route-overlap");
        UnmountedPath: "UnmountedPath", Code("preflight.unmounted-path");
        LaterVersion: "LaterVersion", Code("preflight.later-version");
        EtcdHealth: "ExternalEtcdHealth", Code("preflight.external-etcd-health");
        KubeletFlags: "KubeletFlags", Code("preflight.kubelet-flags");
        NftablesKernel: "NftablesKernel", Code("preflight.nftables-kernel");
        Refused: "RefusedSettings", Code("preflight.refused-settings");
        Combination: "ArgumentCombination", Code("preflight.argument-combination");
        AnonymousPaths: "AnonymousPaths", Code("preflight.anonymous-paths");
        SigningCertificate: "SigningCertificate", Code("preflight.signing-certificate");
        AddressFamily: "AddressFamily", Code("preflight.address-family");
        OwnAddress: "OwnAddress", Code("preflight.own-address");
    }
    inner Unworkable, Objection
}

/// The extra checks of `init`.
pub fn init(config: &InitConfiguration, rule: Rule) -> Vec<Check> {
    let networking = &config.cluster.networking;
    let lists = [
        ("networking.serviceSubnet", networking.service_subnet.as_str()),
        ("networking.podSubnet", networking.pod_subnet.as_str()),
    ];
    let overlaps = lists.into_iter().flat_map(|(field, list)| {
        list.split(',').filter(|subnet| !subnet.is_empty()).map(move |subnet| Extra::RouteOverlap {
            field,
            subnet: subnet.to_owned(),
            address: config.local_api_endpoint.advertise_address.clone(),
        })
    });
    let driver = config.cluster.component_configs.kubelet.document.get("cgroupDriver");
    let configured = driver.and_then(|driver| driver.as_str()).map(str::to_owned);
    let driver = configured.map(|configured| Extra::CgroupDriver { configured });
    let target = config.cluster.kubernetes_version.parse().ok();
    let later = target.and_then(|target| later_version(&target, &config.cluster.release.version, rule));
    let etcd = matches!(config.cluster.etcd, Etcd::External(_)).then_some(Extra::EtcdHealth);
    let mut arguments = config.cluster.controller_manager.extra_args.iter();
    let has_another = arguments.any(|argument| argument.name == "cluster-signing-cert-file");
    let signing = (!has_another)
        .then(|| Extra::SigningCertificate { directory: config.cluster.certificates_dir.clone() });
    let extras = driver.into_iter().chain(overlaps).chain(unmounted_paths(config)).chain(later).chain(etcd);
    let own = matches!(config.cluster.etcd, Etcd::Local(_))
        .then(|| Extra::OwnAddress { address: config.local_api_endpoint.advertise_address.clone() });
    let nftables = (kube_proxy::mode(config) == Some(kube_proxy::NFTABLES)).then_some(Extra::NftablesKernel);
    let extras = extras.chain(signing).chain(other_family(config)).chain(own).chain(nftables);
    let configuration = of_configuration(config).into_iter();
    configuration.chain(extras.map(Check::Extra)).chain([Check::Extra(Extra::KubeletFlags)]).collect()
}

/// The checks of a configuration that `init` and `config validate` share.
pub(super) fn of_configuration(config: &InitConfiguration) -> Vec<Check> {
    let anonymous = AuthenticationFile::of(config).map(|file| Check::Extra(Extra::AnonymousPaths(file)));
    [
        unworkable::checks(config),
        refused::checks(config),
        combinations::checks(config),
        Vec::from_iter(anonymous),
    ]
    .concat()
}

/// The extra checks of `join`.
pub fn join(registration: &NodeRegistration, release: &Release) -> Vec<Check> {
    let refused = refused::checks_of_node(registration, &release.version);
    refused.into_iter().chain([Check::Extra(Extra::KubeletFlags)]).collect()
}

fn later_version(target: &KubernetesVersion, program: &KubernetesVersion, rule: Rule) -> Option<Extra> {
    let is_later = (target.major, target.minor) > (program.major, program.minor);
    is_later.then(|| Extra::LaterVersion { target: target.clone(), program: program.clone(), rule })
}

/// Runs one of our own checks.
pub(super) fn check(view: &View<'_>, extra: &Extra) -> Vec<Problem> {
    let found = match extra {
        Extra::EtcdHealth => return etcd_health::check(view.etcd_status),
        Extra::NftablesKernel => {
            // `SystemVerification` reports facts that cannot be read.
            view.host.facts().ok().and_then(|facts| kube_proxy::check_nftables(facts.kernel_release.trim()))
        }
        Extra::KubeletFlags => check_kubelet_flags(view),
        Extra::CgroupDriver { configured } => check_cgroup_driver(view.runtime, configured),
        Extra::RouteOverlap { field, subnet, address } => check_overlap(view, field, subnet, address),
        Extra::UnmountedPath(unmounted) => Some(unmounted.problem(view.host)),
        // Patches may give the probes credentials, or make them TCP probes.
        Extra::Unworkable(Unworkable::NoAnonymous(patches))
            if patches.may_mention(view.host, Component::KubeApiServer, PROBE) => None,
        Extra::Unworkable(unworkable) => Some(unworkable.problem()),
        Extra::Refused(refused) => Some(refused.problem()),
        Extra::Combination(combination, patches) => {
            let is_patched = combination.is_resolved_by(|component, name| patches.may_mention(view.host, component, name));
            (!is_patched).then(|| combination.problem())
        }
        Extra::AnonymousPaths(file) => file.check(view.host),
        Extra::SigningCertificate { directory } => check_signing_certificate(view.host, directory),
        Extra::AddressFamily { address, services } => Some(
            Problem::error(format!(
                "the API server would not start: its address {address} and its Services {services} are not of the same \
                 IP version"
            ))
            .fixed_by(
                "name an address of the same kind as the Services, --apiserver-advertise-address ADDRESS, or other ranges: \
                 --service-cidr and --pod-network-cidr",
            ),
        ),
        Extra::OwnAddress { address } => check_own_address(view.host, address),
        Extra::Objection(objection) => Some(objection.problem()),
        Extra::LaterVersion { target, program, rule } => {
            let (major, minor) = (program.major, program.minor);
            let message =
                format!("this binary sets up control planes up to v{major}.{minor}, not v{target}");
            Some(Problem::error(message).fixed_by(match Release::newest().version.minor {
                newest if target.minor > newest => "use a release of Kubewright that supports that version".to_owned(),
                _ => format!(
                    "Kubewright acts as kubeadm {major}.{minor} because {rule}. To set up v{target}, add --kubeadm-version {major}.{}",
                    target.minor
                ),
            }))
        }
    };
    found.into_iter().collect()
}

/// kube-controller-manager does not start if its signing certificate file contains a chain.
fn check_signing_certificate(host: &dyn Observe, directory: &str) -> Option<Problem> {
    let count = certificates_of_signer(host, Path::new(directory)).filter(|count| *count > 1)?;
    let certificate = PairPaths::of(Path::new(directory), "ca").certificate;
    let text = format!(
        "{} has {count} certificates, and kube-controller-manager signs only with a single one",
        certificate.display()
    );
    Some(Problem::error(text).fixed_by("leave only the certificate that belongs to ca.key in this file"))
}

/// The number of certificates in `ca.crt`; `None` without `ca.key`, because the controller manager then does not sign.
pub(crate) fn certificates_of_signer(host: &dyn Observe, directory: &Path) -> Option<usize> {
    let PairPaths { certificate, key } = PairPaths::of(directory, "ca");
    host.info(&key).ok()??;
    Some(load_certificates(host, &certificate).ok()?.len())
}

/// The kubelet takes the cgroup driver from the container runtime and ignores its own setting, which is then misleading.
fn check_cgroup_driver(runtime: &RuntimeAnswers, configured: &str) -> Option<Problem> {
    let answers = runtime.0.as_ref().ok()?;
    let used = answers.config.as_ref().ok()?.as_ref()?.cgroup_driver?;
    let remedy = match used {
        CgroupDriver::Cgroupfs => {
            "set SystemdCgroup = true for runc in /etc/containerd/config.toml, then systemctl restart containerd"
        }
        CgroupDriver::Systemd => "set cgroupDriver: systemd in the KubeletConfiguration",
    };
    (used.name() != configured).then(|| {
        Problem::warning(format!(
            "the kubelet is configured for the cgroup driver {configured}, but will use {} because the container \
             runtime does",
            used.name()
        ))
        .fixed_by(remedy)
    })
}

/// Without its drop-in, the kubelet starts without a configuration, and `init` times out.
fn check_kubelet_flags(view: &View<'_>) -> Option<Problem> {
    KubeletService::observe(view.host).is_bare().then(|| {
        let file = layout::KUBELET_FLAGS_ENV;
        Problem::warning(format!("the kubelet's service does not read {file}: 10-kubeadm.conf is missing"))
            .fixed_by("install the package kubewright-kubeadm or kubeadm, which contains it")
    })
}

#[cfg(test)]
mod tests {
    use cri::RuntimeConfig;

    use super::*;
    use crate::preflight::runtime::Answers;
    use crate::testbed::fake_host::{FakeHost, lines, output, runtime};

    #[test]
    fn a_configured_driver_that_is_not_used_is_warned_about() {
        let check = |used: Option<CgroupDriver>, configured: &str, expected: Option<&str>| {
            let RuntimeAnswers(Ok(answers)) = runtime() else { panic!("the fake runtime answers") };
            let config = Ok(Some(RuntimeConfig { cgroup_driver: used }));
            let found = check_cgroup_driver(&RuntimeAnswers(Ok(Answers { config, ..answers })), configured);
            assert_eq!(found.map(|problem| problem.message).as_deref(), expected);
        };
        check(Some(CgroupDriver::Systemd), "systemd", None);
        check(None, "systemd", None);
        let differs = "the kubelet is configured for the cgroup driver systemd, but will use cgroupfs because the \
                       container runtime does";
        check(Some(CgroupDriver::Cgroupfs), "systemd", Some(differs));
    }

    #[test]
    fn a_kubelet_without_its_drop_in_is_warned_about() {
        let check = |answer: &str, expected: bool| {
            let mut host = FakeHost::ready();
            host.says("ServiceUnit(\"kubelet\")", output(true, answer));
            assert_eq!(!lines(&host, Check::Extra(Extra::KubeletFlags)).is_empty(), expected, "{answer}");
        };
        let files = "EnvironmentFiles=/var/lib/kubelet/kubeadm-flags.env (ignore_errors=yes)\n";
        check(&format!("{files}LoadState=loaded\n"), false);
        check("LoadState=loaded\n", true);
        check("LoadState=not-found\n", false);
    }

    #[test]
    fn control_planes_later_than_the_program_are_refused() {
        let check = |target: (u64, u64, u64), expected: &[&str]| {
            let (major, minor, patch) = target;
            let target = KubernetesVersion::new(major, minor, patch);
            let program = KubernetesVersion::new(1, 37, 0);
            let extras = later_version(&target, &program, Rule::Newest).map(Check::Extra);
            let found: Vec<_> =
                extras.into_iter().flat_map(|check| lines(&FakeHost::ready(), check)).collect();
            assert_eq!(found, expected, "{target}");
        };
        check((1, 36, 4), &[]);
        check((1, 37, 9), &[]);
        check(
            (1, 38, 0),
            &["[ERROR LaterVersion]: this binary sets up control planes up to v1.37, not v1.38.0"],
        );
    }
}
