//! Preflight checks that kubeadm does not have. They run only under the name `kubewright`.

use std::path::Path;

use cluster::api::internal::{Arg, ControlPlaneComponent, Etcd, InitConfiguration, NodeRegistration};
use cluster::api::ip::{Subnet, parse_ip};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::static_pod::{Component, EXTRA_CA_DIRECTORIES};
use cluster::artifacts::{arguments, layout};
use cluster::release::Release;
use cri::CgroupDriver;
use host::{Code, Observe};

use super::authentication_file::AuthenticationFile;
use super::check::Check;
use super::combinations::{self, BadCombination};
use super::names::{Kind, kinds};
use super::objection::Objection;
use super::patch_contents::{PROBE, PatchDirectory};
use super::port::foreign_address;
use super::refused::{self, Refused};
use super::runtime::RuntimeAnswers;
use super::unworkable::{self, Unworkable};
use super::{View, etcd_health, kube_proxy};
use crate::config::load::own_addresses;
use crate::context::finding::Problem;
use crate::context::rule::Rule;
use crate::observed::certificates::files::{PairPaths, load_certificates};
use crate::observed::kubelet_service::KubeletService;
use crate::observed::restored::is_restored;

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
    UnmountedPath {
        /// `apiServer`, `controllerManager` or `scheduler`.
        component: &'static str,
        argument: String,
        path: String,
    },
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

/// An API server points the `kubernetes` Service at its own address, and does not start if their IP families differ. The
/// address may have been detected rather than configured.
fn other_family(config: &InitConfiguration) -> Option<Extra> {
    let address = &config.local_api_endpoint.advertise_address;
    let services = config.cluster.networking.service_subnet.split(',').next()?;
    let arguments = &config.cluster.api_server.component.extra_args;
    let leads_nowhere = arguments::last(arguments, "endpoint-reconciler-type")
        .is_some_and(|argument| argument.value == "none");
    let differ = parse_ip(address)?.is_ipv4() != Subnet::parse(services)?.address.is_ipv4();
    (differ && !leads_nowhere)
        .then(|| Extra::AddressFamily { address: address.clone(), services: services.to_owned() })
}

/// The absolute paths in `extraArgs` that are outside of all volumes of the component's Pod.
pub(super) fn unmounted_paths(config: &InitConfiguration) -> impl Iterator<Item = Extra> {
    let cluster = &config.cluster;
    let components = [
        ("apiServer", &cluster.api_server.component),
        ("controllerManager", &cluster.controller_manager),
        ("scheduler", &cluster.scheduler),
    ];
    components.into_iter().flat_map(|(name, component)| {
        let arguments = unmounted_arguments(component, &cluster.certificates_dir).into_iter();
        arguments.map(move |argument| Extra::UnmountedPath {
            component: name,
            argument: argument.name.clone(),
            path: argument.value.clone(),
        })
    })
}

fn unmounted_arguments<'a>(component: &'a ControlPlaneComponent, certificates: &str) -> Vec<&'a Arg> {
    let own = component.extra_volumes.iter().map(|volume| volume.mount_path.as_str());
    let usual =
        [certificates, layout::CONTROLLER_MANAGER_KUBECONFIG, layout::SCHEDULER_KUBECONFIG, "/etc/ssl/certs"];
    let mounted: Vec<&str> = own.chain(usual).chain(EXTRA_CA_DIRECTORIES).collect();
    let is_mounted = |path: &str| mounted.iter().any(|mount| Path::new(path).starts_with(mount));
    let arguments = component.extra_args.iter();
    arguments
        .filter(|arg| {
            arg.name != "etcd-prefix"
                && arg.name != "etcd-servers-overrides"
                && arg.value.starts_with('/')
                && !is_mounted(&arg.value)
        })
        .collect()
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
        Extra::UnmountedPath { component, argument, path } => Some(
            Problem::warning(format!(
                "{component}.extraArgs refers to {path} ({argument}), which is not mounted in its Pod"
            ))
            .fixed_by(format!("add the file or its directory to {component}.extraVolumes")),
        ),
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

/// With these sysctls on, as is common with keepalived, programs can bind addresses that no interface has. With them off,
/// the port checks already detect such an address.
const FOREIGN_ADDRESSES: [&str; 2] =
    ["/proc/sys/net/ipv4/ip_nonlocal_bind", "/proc/sys/net/ipv6/ip_nonlocal_bind"];

fn check_own_address(host: &dyn Observe, address: &str) -> Option<Problem> {
    let is_on = |path: &&str| {
        let value = host.read(Path::new(path)).ok().flatten();
        value.is_some_and(|value| value.trim_ascii() == b"1")
    };
    let (wanted, network) = (parse_ip(address)?, host.network().ok()?);
    let is_foreign = FOREIGN_ADDRESSES.iter().any(is_on) && !own_addresses(&network).contains(&wanted);
    is_foreign.then(|| foreign_address(host, address))
}

/// Without its drop-in, the kubelet starts without a configuration, and `init` times out.
fn check_kubelet_flags(view: &View<'_>) -> Option<Problem> {
    KubeletService::observe(view.host).is_bare().then(|| {
        let file = layout::KUBELET_FLAGS_ENV;
        Problem::warning(format!("the kubelet's service does not read {file}: 10-kubeadm.conf is missing"))
            .fixed_by("install the package kubewright-kubeadm or kubeadm, which contains it")
    })
}

/// With an overlap, packets for the machine's neighbours would be routed into the cluster, or the other way round.
fn check_overlap(view: &View<'_>, field: &str, subnet: &str, own_address: &str) -> Option<Problem> {
    let wanted = Subnet::parse(subnet)?;
    let remedy = format!("choose a range that your network does not use: {field}");
    // A restored cluster has its ranges already.
    if parse_ip(own_address).is_some_and(|address| wanted.contains(address))
        && !is_restored(view.host).unwrap_or_default()
    {
        let message = format!("{field} {subnet} contains {own_address}, the address of this node");
        return Some(Problem::error(message).fixed_by(remedy));
    }
    let network = view.host.network().ok()?;
    let route = network.routes.iter().flatten().find(|route| {
        let (address, prefix) = route.destination;
        let known = Subnet { address, prefix };
        prefix > 0 && (known.contains(wanted.address) || wanted.contains(address))
    })?;
    let (address, prefix) = route.destination;
    Some(
        Problem::warning(format!(
            "{field} {subnet} overlaps with {address}/{prefix}, an existing network of this machine on {}",
            route.interface
        ))
        .fixed_by(remedy),
    )
}

#[cfg(test)]
mod tests {
    use cluster::api::internal::HostPathMount;
    use cri::RuntimeConfig;

    use super::*;
    use crate::preflight::runtime::Answers;
    use crate::testbed::configuration::{INIT, init};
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
    fn the_address_is_one_of_the_machine_even_if_others_can_be_listened_on() {
        let check = |address: &str, setting: &str, expected: bool| {
            let mut host = FakeHost::ready();
            host.addresses = vec![[10, 0, 0, 5].into()];
            host.file(FOREIGN_ADDRESSES[0], setting);
            let extra = Extra::OwnAddress { address: address.into() };
            assert_eq!(!lines(&host, Check::Extra(extra)).is_empty(), expected, "{address} {setting}");
        };
        check("10.0.0.5", "1\n", false);
        check("10.0.0.9", "1\n", true);
        check("10.0.0.9", "0\n", false);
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
    fn arguments_may_name_what_is_mounted() {
        let check = |value: &str, expected: bool| {
            let volume = HostPathMount { mount_path: "/var/log/audit".into(), ..HostPathMount::default() };
            let argument = Arg { name: "audit-log-path".into(), value: value.into(), ..Arg::default() };
            let component = ControlPlaneComponent {
                extra_args: vec![argument],
                extra_volumes: vec![volume],
                ..ControlPlaneComponent::default()
            };
            assert_eq!(!unmounted_arguments(&component, "/srv/pki").is_empty(), expected, "{value}");
        };
        check("-", false);
        check("/var/log/audit/a.log", false);
        check("/srv/pki/sa.pub", false);
        check("/etc/kubernetes/audit.yaml", true);
        check("/var/log/auditor.log", true);
        check("/home/a/audit.log", true);
    }

    #[test]
    fn an_api_server_and_its_service_have_addresses_of_one_family() {
        let check = |address: &str, further: &str, is_refused: bool| {
            let config = INIT.replace("10.1.2.3", address) + further;
            assert_eq!(other_family(&init(&config)).is_some(), is_refused, "{config}");
        };
        check("10.1.2.3", "", false);
        check("'fd00::5'", "", true);
        check("'fd00::5'", "networking: {serviceSubnet: 'fd00:2::/112,10.96.0.0/12'}\n", false);
        let argument = "apiServer: {extraArgs: [{name: endpoint-reconciler-type, value: none}]}\n";
        check("'fd00::5'", argument, false);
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

    #[test]
    fn only_a_restored_cluster_may_have_a_subnet_with_the_address_of_the_node() {
        let (subnet, address) = ("10.96.0.0/12".into(), "10.100.0.5".into());
        let extra = Extra::RouteOverlap { field: "networking.serviceSubnet", subnet, address };
        let mut host = FakeHost::ready();
        let expected = "[ERROR RouteOverlap]: networking.serviceSubnet 10.96.0.0/12 contains 10.100.0.5, the address of this node";
        assert_eq!(lines(&host, Check::Extra(extra.clone())), [expected]);
        host.file(crate::observed::restored::CONFIGURATION, "");
        assert_eq!(lines(&host, Check::Extra(extra)), [""; 0]);
    }

    #[test]
    fn a_subnet_that_is_in_use_is_warned_about() {
        let check = |destination: ([u8; 4], u8), expected: &[&str]| {
            let mut host = FakeHost::ready();
            host.routes = vec![((destination.0.into(), destination.1), "eth0")];
            let extra = Extra::RouteOverlap {
                field: "networking.podSubnet",
                subnet: "10.244.0.0/16".into(),
                address: "192.0.2.1".into(),
            };
            assert_eq!(lines(&host, Check::Extra(extra)), expected, "{destination:?}");
        };
        let overlaps = |known: &str| {
            format!(
                "[WARNING RouteOverlap]: networking.podSubnet 10.244.0.0/16 overlaps with {known}, an existing \
                 network of this machine on eth0"
            )
        };
        check(([0, 0, 0, 0], 0), &[]);
        check(([192, 168, 0, 0], 16), &[]);
        check(([10, 0, 0, 0], 8), &[&overlaps("10.0.0.0/8")]);
        check(([10, 244, 7, 0], 24), &[&overlaps("10.244.7.0/24")]);
    }
}
