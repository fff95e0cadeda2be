//! Settings with which a component does not start, so that `init` would time out: unknown arguments and feature gates, and
//! labels that a kubelet may not set on its Node.
//!
//! `init`, `join`, their dry runs, upgrades and `config validate` apply the same rules.

use std::fmt;

use cluster::api::image_reference;
use cluster::api::internal::{Arg, ClusterConfiguration, Etcd, InitConfiguration, NodeRegistration};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::images::etcd_image;
use cluster::artifacts::node_labels;
use cluster::artifacts::static_pod::AUTHORIZATION_MODES;
use cluster::release::{
    EMULATED_VERSION, etcd_takes_argument, half_of_oidc, has_admission_plugin, refuses_gate, takes_argument,
};
use serde_json::Value;

use super::check::Check;
use super::extra::Extra;
use super::kube_proxy;
use crate::context::finding::Problem;

const KUBELET: &str = "kubelet";
const GATES: &str = "feature-gates";
const LABELS: &str = "node-labels";
/// The API server's arguments that list admission plugins.
const PLUGINS: [&str; 2] = ["enable-admission-plugins", "disable-admission-plugins"];

/// A setting that a component rejects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The component, such as `kubelet`.
    pub program: &'static str,
    /// The configuration field, such as `nodeRegistration.kubeletExtraArgs`.
    pub place: &'static str,
    /// The setting and why it is rejected: `the feature gate A, which was removed in v1.37`.
    pub setting: String,
    pub remedy: &'static str,
}

/// One check for each setting of the configuration that a component would reject.
pub fn checks(config: &InitConfiguration) -> Vec<Check> {
    let cluster = &config.cluster;
    let Some(minor) = minor_of(&cluster.kubernetes_version) else { return Vec::new() };
    let mut found = of_node(&config.node_registration, minor);
    found.extend(of_control_plane(cluster));
    let documents = [
        (KUBELET, "KubeletConfiguration.featureGates", &cluster.component_configs.kubelet.document),
        ("kube-proxy", "KubeProxyConfiguration.featureGates", &cluster.component_configs.kube_proxy.document),
    ];
    for (program, place, document) in documents {
        let gates = document.get("featureGates").and_then(Value::as_object).into_iter().flatten();
        found.extend(gates.filter_map(|(name, value)| gate(program, place, name, value.as_bool()?, minor)));
    }
    found.extend(kube_proxy::refused_mode(config));
    as_checks(found)
}

/// The settings that the static Pods of the control plane would reject.
pub fn of_control_plane(cluster: &ClusterConfiguration) -> Vec<Refused> {
    let Some(minor) = minor_of(&cluster.kubernetes_version) else { return Vec::new() };
    let programs = [
        ("kube-apiserver", "apiServer.extraArgs", &cluster.api_server.component.extra_args),
        ("kube-controller-manager", "controllerManager.extraArgs", &cluster.controller_manager.extra_args),
        ("kube-scheduler", "scheduler.extraArgs", &cluster.scheduler.extra_args),
    ];
    let arguments =
        programs.into_iter().flat_map(|(program, place, all)| arguments_of(program, place, all, minor));
    let mut found: Vec<Refused> = arguments.collect();
    if let Etcd::Local(etcd) = &cluster.etcd {
        let image = etcd_image(cluster);
        let unknown =
            etcd.extra_args.iter().filter(|it| !etcd_takes_argument(image_reference::tag(&image), &it.name));
        found.extend(unknown.map(|argument| unknown_argument("etcd", "etcd.local.extraArgs", argument)));
    }
    found.extend(plugins(&cluster.api_server.component.extra_args, minor));
    found.extend(authorization_modes(&cluster.api_server.component.extra_args));
    found.extend(sign_in(&cluster.api_server.component.extra_args));
    found.extend(clouds(&cluster.controller_manager.extra_args));
    found
}

/// One check for each setting that the kubelet of a joining node would reject.
pub fn checks_of_node(registration: &NodeRegistration, version: &KubernetesVersion) -> Vec<Check> {
    as_checks(of_node(registration, version.minor))
}

/// One check for each argument from a patch that a component of this minor version would reject.
pub fn checks_of_patch(program: &'static str, arguments: &[Arg], minor: u64) -> Vec<Check> {
    as_checks(arguments_of(program, "the patch", arguments, minor))
}

fn as_checks(found: Vec<Refused>) -> Vec<Check> {
    found.into_iter().map(|refused| Check::Extra(Extra::Refused(refused))).collect()
}

fn minor_of(version: &str) -> Option<u64> {
    version.parse().ok().map(|version: KubernetesVersion| version.minor)
}

fn of_node(registration: &NodeRegistration, minor: u64) -> Vec<Refused> {
    const PLACE: &str = "nodeRegistration.kubeletExtraArgs";
    let arguments = &registration.kubelet_extra_args;
    let labels = arguments.iter().filter(|argument| argument.name == LABELS).flat_map(|argument| {
        let keys = argument.value.split(',').map(|label| label.split('=').next().unwrap_or_default().trim());
        keys.filter(|key| !node_labels::is_allowed(key)).map(|key| Refused {
            program: KUBELET,
            place: PLACE,
            setting: format!("the label {key}, which a node cannot give itself"),
            remedy: "remove the label, and set it once the node is there: kubectl label node NAME KEY=VALUE",
        })
    });
    arguments_of(KUBELET, PLACE, arguments, minor).into_iter().chain(labels).collect()
}

/// The arguments and feature gates that a component does not know.
fn arguments_of(program: &'static str, place: &'static str, arguments: &[Arg], minor: u64) -> Vec<Refused> {
    let unknown = arguments.iter().filter(|argument| !takes_argument(program, minor, &argument.name));
    let unknown = unknown.map(|argument| unknown_argument(program, place, argument));
    let emulates = arguments.iter().any(|argument| argument.name == EMULATED_VERSION);
    let gates = arguments.iter().filter(|argument| argument.name == GATES && !emulates);
    let gates = gates.flat_map(|argument| argument.value.split(',')).filter_map(|gate| gate.split_once('='));
    // The kubelet accepts more spellings than `true` and `false`, so leave other values for it to judge.
    let gates =
        gates.filter_map(|(name, value)| Some((name.trim(), value.trim().to_lowercase().parse().ok()?)));
    unknown.chain(gates.filter_map(|(name, value)| gate(program, place, name, value, minor))).collect()
}

fn unknown_argument(program: &'static str, place: &'static str, argument: &Arg) -> Refused {
    let setting = format!("the argument {}, which it does not know", argument.name);
    Refused { program, place, setting, remedy: "remove it" }
}

fn gate(program: &'static str, place: &'static str, name: &str, value: bool, minor: u64) -> Option<Refused> {
    let reason = refuses_gate(minor, name, value)?.reason();
    Some(Refused {
        program,
        place,
        setting: format!("the feature gate {name}={value}, {reason}"),
        remedy: "remove it",
    })
}

fn plugins(arguments: &[Arg], minor: u64) -> Vec<Refused> {
    let lists = arguments.iter().filter(|argument| PLUGINS.contains(&argument.name.as_str()));
    let names =
        lists.flat_map(|argument| argument.value.split(',')).map(str::trim).filter(|name| !name.is_empty());
    let unknown = names.filter(|name| !has_admission_plugin(minor, name));
    let refused = |name: &str| Refused {
        program: "kube-apiserver",
        place: "apiServer.extraArgs",
        setting: format!("the admission plugin {name}, which does not exist"),
        remedy: "remove it from the list",
    };
    unknown.map(refused).collect()
}

/// kubeadm leaves out a mode that does not exist, so a misspelt `Webhook` would never be asked.
fn authorization_modes(arguments: &[Arg]) -> Vec<Refused> {
    let lists = arguments.iter().filter(|argument| argument.name == "authorization-mode");
    let modes = lists.flat_map(|argument| argument.value.split(','));
    let refused = |mode: &str| Refused {
        program: "kube-apiserver",
        place: "apiServer.extraArgs",
        setting: format!("the authorization mode {mode:?}, which does not exist"),
        remedy: "correct it; the default is Node,RBAC",
    };
    modes.filter(|mode| !mode.is_empty() && !AUTHORIZATION_MODES.contains(mode)).map(refused).collect()
}

/// The OIDC issuer and client ID must be set together.
fn sign_in(arguments: &[Arg]) -> Option<Refused> {
    let all = arguments.iter().map(|argument| (argument.name.as_str(), argument.value.as_str()));
    let (first, missing) = half_of_oidc(all)?;
    Some(Refused {
        program: "kube-apiserver",
        place: "apiServer.extraArgs",
        setting: format!("the argument {first} without {missing}"),
        remedy: "add what is missing, or remove all arguments that begin with oidc-",
    })
}

/// Cloud providers are no longer built in. Only kube-controller-manager fails if one is named.
fn clouds(arguments: &[Arg]) -> Vec<Refused> {
    let arguments = arguments.iter().filter(|argument| argument.name == "cloud-provider");
    let unknown = arguments.filter(|argument| !["", "external"].contains(&argument.value.as_str()));
    let refused = |argument: &Arg| Refused {
        program: "kube-controller-manager",
        place: "controllerManager.extraArgs",
        setting: format!("the cloud provider {}, which is not built in any more", argument.value),
        remedy: "set it to external, and install the cloud controller manager of the provider",
    };
    unknown.map(refused).collect()
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { program, place, setting, .. } = self;
        write!(f, "{program} would not start: {place} has {setting}")
    }
}

impl Refused {
    pub(super) fn problem(&self) -> Problem {
        Problem::error(self.to_string()).fixed_by(self.remedy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::{FakeHost, lines};

    /// Compares the findings for a configuration, without their common prefix.
    #[track_caller]
    fn check(config: &str, expected: &[&str]) {
        let found = checks(&init(config)).into_iter().flat_map(|check| lines(&FakeHost::ready(), check));
        let found: Vec<String> =
            found.map(|line| line.trim_start_matches("[ERROR RefusedSettings]: ").to_owned()).collect();
        assert_eq!(found, expected, "{config}");
    }

    #[test]
    fn a_misspelt_authorization_mode_is_refused() {
        let config = |modes: &str| {
            format!("{INIT}apiServer: {{extraArgs: [{{name: authorization-mode, value: '{modes}'}}]}}\n")
        };
        check(&config("Node,RBAC,Webhook"), &[]);
        check(
            &config("Node,RBCA"),
            &[
                "kube-apiserver would not start: apiServer.extraArgs has the authorization mode \"RBCA\", which does not exist",
            ],
        );
    }

    #[test]
    fn what_a_kubelet_refuses_is_refused() {
        let check = |arguments: &str, expected: &[&str]| {
            let named = format!("{{name: node-1, kubeletExtraArgs: [{arguments}]}}");
            check(&INIT.replace("{name: node-1}", &named), expected);
        };
        check("{name: node-labels, value: 'disk=ssd,node.kubernetes.io/rack=1'}", &[]);
        check(
            "{name: node-labels, value: 'disk=ssd,node-role.kubernetes.io/infra='}",
            &["kubelet would not start: nodeRegistration.kubeletExtraArgs has the label \
               node-role.kubernetes.io/infra, which a node cannot give itself"],
        );
        check(
            "{name: network-plugin, value: cni}",
            &[
                "kubelet would not start: nodeRegistration.kubeletExtraArgs has the argument network-plugin, which it \
               does not know",
            ],
        );
        check(
            "{name: feature-gates, value: 'NodeSwap=true,SidecarContainers=true'}",
            &["kubelet would not start: nodeRegistration.kubeletExtraArgs has the feature gate \
               SidecarContainers=true, which was removed in v1.37"],
        );
    }

    #[test]
    fn what_the_control_plane_refuses_is_refused() {
        let component = |name: &str, argument: &str, value: &str| {
            format!("{INIT}{name}: {{extraArgs: [{{name: {argument}, value: '{value}'}}]}}\n")
        };
        check(&component("apiServer", "enable-admission-plugins", "NodeRestriction,EventRateLimit"), &[]);
        check(
            &component("apiServer", "enable-admission-plugins", "NodeRestriction,PodSecurityPolicy"),
            &[
                "kube-apiserver would not start: apiServer.extraArgs has the admission plugin PodSecurityPolicy, which \
               does not exist",
            ],
        );
        check(
            &component("apiServer", "oidc-client-id", "kubernetes"),
            &["kube-apiserver would not start: apiServer.extraArgs has the argument oidc-client-id without \
               oidc-issuer-url"],
        );
        check(&component("controllerManager", "cloud-provider", "external"), &[]);
        check(
            &component("controllerManager", "cloud-provider", "aws"),
            &[
                "kube-controller-manager would not start: controllerManager.extraArgs has the cloud provider aws, which \
               is not built in any more",
            ],
        );
        check(
            &component("scheduler", "address", "0.0.0.0"),
            &[
                "kube-scheduler would not start: scheduler.extraArgs has the argument address, which it does not know",
            ],
        );
        check(
            &format!(
                "{INIT}---\napiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nfeatureGates: {{IPv6DualStack: true}}\n"
            ),
            &[
                "kubelet would not start: KubeletConfiguration.featureGates has the feature gate IPv6DualStack=true, \
               which does not exist",
            ],
        );
    }
}
