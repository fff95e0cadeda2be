//! Arguments of a component that need or exclude each other. The component then ignores an argument, or does not start.
//!
//! The rules follow the options in `k8s.io/apiserver/pkg/server/options`, `pkg/kubeapiserver/options`, the `app` folders of
//! the controller manager and the scheduler, and etcd's `etcdserver`. In a configuration they yield only warnings, because
//! manifests can be edited.

use std::fmt;

use cluster::api::internal::{Arg, Etcd, InitConfiguration};
use cluster::artifacts::static_pod::Component;

use super::check::Check;
use super::extra::Extra;
use super::patch_contents::PatchDirectory;
use crate::context::finding::Problem;
use crate::observed::manifest::Manifest;

use Relation::{Excludes, Needs};

const API_SERVER: &str = "apiServer";
const CONTROLLER_MANAGER: &str = "controllerManager";
const SCHEDULER: &str = "scheduler";
const ETCD: &str = "etcd.local";
/// The fields of `ClusterConfiguration` that have `extraArgs`.
pub const COMPONENTS: [&str; 4] = [API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ETCD];

const NO_AUDIT: &str = "no audit event is recorded";
const IGNORED: &str = "it has no effect";
const NO_START: &str = "the component does not start";

/// What an argument requires of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    /// At least one of these arguments.
    Needs(&'static [&'static str]),
    Excludes(&'static str),
}

/// A component, an argument, what the argument requires, and what happens otherwise. `name-*` stands for all arguments that
/// begin so, and `name=item` for an argument whose value lists the item.
type Rule = (&'static str, &'static str, Relation, &'static str);

#[rustfmt::skip]
const RULES: &[Rule] = &[
    (API_SERVER, "audit-policy-file", Needs(&["audit-log-path", "audit-webhook-config-file"]), NO_AUDIT),
    (API_SERVER, "audit-log-path", Needs(&["audit-policy-file"]), NO_AUDIT),
    (API_SERVER, "audit-webhook-config-file", Needs(&["audit-policy-file"]), NO_AUDIT),
    (API_SERVER, "audit-log-*", Needs(&["audit-log-path"]), IGNORED),
    (API_SERVER, "audit-webhook-*", Needs(&["audit-webhook-config-file"]), IGNORED),
    (API_SERVER, "authentication-token-webhook-*", Needs(&["authentication-token-webhook-config-file"]), IGNORED),
    (API_SERVER, "oidc-*", Excludes("authentication-config"), NO_START),
    (API_SERVER, "authorization-mode", Excludes("authorization-config"), NO_START),
    (API_SERVER, "authorization-webhook-*", Excludes("authorization-config"), NO_START),
    (API_SERVER, "authorization-mode=Webhook", Needs(&["authorization-webhook-config-file"]), NO_START),
    (API_SERVER, "authorization-webhook-config-file", Needs(&["authorization-mode=Webhook"]), NO_START),
    (API_SERVER, "authorization-mode=ABAC", Needs(&["authorization-policy-file"]), NO_START),
    (API_SERVER, "authorization-policy-file", Needs(&["authorization-mode=ABAC"]), NO_START),
    (API_SERVER, "enable-admission-plugins=EventRateLimit", Needs(&["admission-control-config-file"]), NO_START),
    (API_SERVER, "enable-admission-plugins=ImagePolicyWebhook", Needs(&["admission-control-config-file"]), NO_START),
    (API_SERVER, "encryption-provider-config-automatic-reload=true", Needs(&["encryption-provider-config"]), NO_START),
    (CONTROLLER_MANAGER, "node-cidr-mask-size-*", Excludes("node-cidr-mask-size"), "the component cannot give nodes their ranges"),
    (CONTROLLER_MANAGER, "cluster-signing-kubelet-serving-cert-file", Needs(&["cluster-signing-kubelet-serving-key-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-kubelet-serving-key-file", Needs(&["cluster-signing-kubelet-serving-cert-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-kubelet-client-cert-file", Needs(&["cluster-signing-kubelet-client-key-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-kubelet-client-key-file", Needs(&["cluster-signing-kubelet-client-cert-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-kube-apiserver-client-cert-file", Needs(&["cluster-signing-kube-apiserver-client-key-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-kube-apiserver-client-key-file", Needs(&["cluster-signing-kube-apiserver-client-cert-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-legacy-unknown-cert-file", Needs(&["cluster-signing-legacy-unknown-key-file"]), NO_START),
    (CONTROLLER_MANAGER, "cluster-signing-legacy-unknown-key-file", Needs(&["cluster-signing-legacy-unknown-cert-file"]), NO_START),
    (SCHEDULER, "profiling", Excludes("config"), "only enableProfiling in that file counts"),
    (SCHEDULER, "contention-profiling", Excludes("config"), "only enableContentionProfiling in that file counts"),
    (SCHEDULER, "kube-api-*", Excludes("config"), "only clientConnection in that file counts"),
    (ETCD, "auto-compaction-mode", Needs(&["auto-compaction-retention"]), IGNORED),
];

/// An argument that lacks another one, or stands beside one that it excludes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadCombination {
    component: &'static str,
    argument: String,
    relation: Relation,
    consequence: &'static str,
}

/// Checks the arguments of one of the [`COMPONENTS`].
pub fn find(component: &str, arguments: &[Arg]) -> Vec<BadCombination> {
    let is_met = |pattern: &&str| matching(pattern, arguments).is_some();
    let broken = |&(component, pattern, relation, consequence): &Rule| {
        let argument = matching(pattern, arguments)?;
        let is_broken = match relation {
            Needs(others) => !others.iter().any(is_met),
            Excludes(other) => matching(other, arguments).is_some(),
        };
        is_broken.then_some(BadCombination { component, argument, relation, consequence })
    };
    RULES.iter().filter(|(owner, ..)| *owner == component).filter_map(broken).collect()
}

/// Checks the arguments in a manifest.
pub(crate) fn of_manifest(manifest: &Manifest) -> Vec<BadCombination> {
    let argument =
        |(name, value): (&str, &str)| Arg { name: name.into(), value: value.into(), merge_method: None };
    let arguments: Vec<Arg> = manifest.arguments().into_iter().map(argument).collect();
    let field = COMPONENTS.into_iter().find(|field| component_of(field) == manifest.component());
    field.map(|field| find(field, &arguments)).unwrap_or_default()
}

fn component_of(field: &str) -> Component {
    match field {
        API_SERVER => Component::KubeApiServer,
        CONTROLLER_MANAGER => Component::KubeControllerManager,
        SCHEDULER => Component::KubeScheduler,
        _ => Component::Etcd,
    }
}

/// The first argument that fits a pattern, as messages name it. An empty value turns an argument off.
fn matching(pattern: &str, arguments: &[Arg]) -> Option<String> {
    arguments.iter().filter(|argument| !argument.value.is_empty()).find_map(|argument| {
        // The components read an underscore as a dash.
        let name = argument.name.replace('_', "-");
        match (pattern.split_once('='), pattern.strip_suffix('*')) {
            (Some((wanted, item)), _) => (name == wanted
                && argument.value.split(',').any(|it| it.trim() == item))
            .then(|| pattern.into()),
            (None, Some(start)) => name.starts_with(start).then_some(name),
            (None, None) => (name == pattern).then_some(name),
        }
    })
}

/// One check for each bad combination in a configuration.
pub(super) fn checks(config: &InitConfiguration) -> Vec<Check> {
    let cluster = &config.cluster;
    let of_etcd = match &cluster.etcd {
        Etcd::Local(etcd) => etcd.extra_args.as_slice(),
        Etcd::External(_) => &[],
    };
    let all = [
        (API_SERVER, cluster.api_server.component.extra_args.as_slice()),
        (CONTROLLER_MANAGER, &cluster.controller_manager.extra_args),
        (SCHEDULER, &cluster.scheduler.extra_args),
        (ETCD, of_etcd),
    ];
    let found = all.into_iter().flat_map(|(component, arguments)| find(component, arguments));
    found
        .map(|combination| Check::Extra(Extra::Combination(combination, PatchDirectory::of(config))))
        .collect()
}

impl fmt::Display for BadCombination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { component, argument, relation, consequence } = self;
        let others = match relation {
            Needs(others) => format!("without {}", others.join(" or ")),
            Excludes(other) => format!("together with {other}"),
        };
        write!(f, "{component} has the argument {argument} {others}, so {consequence}")
    }
}

impl BadCombination {
    /// Whether the component gets an argument that it needs in another way, such as by a patch.
    pub fn is_resolved_by(&self, is_set_elsewhere: impl Fn(Component, &str) -> bool) -> bool {
        let component = component_of(self.component);
        let is_set =
            |pattern: &&str| is_set_elsewhere(component, pattern.split('=').next().unwrap_or_default());
        matches!(self.relation, Needs(others) if others.iter().any(is_set))
    }

    pub(crate) fn prevents_start(&self) -> bool {
        self.consequence == NO_START
    }

    /// What the user can do about it.
    pub fn remedy(&self) -> String {
        match self.relation {
            Needs(others) => format!("add {}, or remove {}", others.join(" or "), self.argument),
            Excludes(other) => format!("remove {} or {other}", self.argument),
        }
    }

    pub(super) fn problem(&self) -> Problem {
        Problem::warning(self.to_string()).fixed_by(self.remedy())
    }
}

#[cfg(test)]
mod tests {
    use cluster::release::{Release, etcd_takes_argument, takes_argument};

    use super::*;
    use crate::control_plane::hardened;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::{FakeHost, lines};

    fn warnings(component: &str, arguments: &str) -> Vec<String> {
        let argument = |(name, value): (&str, &str)| format!("{{name: {name}, value: '{value}'}},");
        let arguments: String =
            arguments.split(' ').filter_map(|it| it.split_once('=')).map(argument).collect();
        let config = init(&format!("{INIT}{component}: {{extraArgs: [{arguments}]}}\n"));
        checks(&config).into_iter().flat_map(|check| lines(&FakeHost::ready(), check)).collect()
    }

    #[test]
    fn arguments_that_need_or_exclude_each_other_are_named() {
        for (component, arguments, expected) in [
            (
                API_SERVER,
                "audit-policy-file=/a",
                "audit-policy-file without audit-log-path or audit-webhook-config-file",
            ),
            (API_SERVER, "audit_log_path=-", "audit-log-path without audit-policy-file, so no audit event"),
            (API_SERVER, "audit-log-maxage=3 audit-log-path=", "audit-log-maxage without audit-log-path"),
            (
                API_SERVER,
                "oidc-client-id=a authentication-config=/a",
                "oidc-client-id together with authentication-config",
            ),
            (
                API_SERVER,
                "authorization-mode=Node,Webhook",
                "authorization-mode=Webhook without authorization-webhook",
            ),
            (SCHEDULER, "config=/a kube-api-qps=9", "kube-api-qps together with config"),
        ] {
            let found = warnings(component, arguments);
            assert!(
                matches!(&found[..], [one] if one.starts_with("[WARNING") && one.contains(expected)),
                "{found:?}"
            );
        }
    }

    #[test]
    fn ordinary_settings_get_no_warning() {
        for arguments in [
            "audit-policy-file=/a audit-webhook-config-file=/b audit-webhook-mode=batch",
            "authorization-mode=Node,RBAC,Webhook authorization-webhook-config-file=/a",
            "encryption-provider-config-automatic-reload=false",
        ] {
            assert_eq!(warnings(API_SERVER, arguments), [""; 0]);
        }
        let mut config = init(INIT);
        hardened::add_settings(&mut config);
        assert_eq!(checks(&config), []);
    }

    #[test]
    fn the_rules_name_arguments_that_exist() {
        let release = Release::newest();
        for (component, pattern, relation, _) in RULES {
            let others = match relation {
                Needs(others) => others,
                Excludes(other) => std::slice::from_ref(other),
            };
            for name in others.iter().chain([pattern]).filter(|it| !it.ends_with('*')) {
                let (name, minor) = (name.split('=').next().unwrap(), release.version.minor);
                let exists = match *component {
                    API_SERVER => takes_argument("kube-apiserver", minor, name),
                    CONTROLLER_MANAGER => takes_argument("kube-controller-manager", minor, name),
                    SCHEDULER => takes_argument("kube-scheduler", minor, name),
                    _ => etcd_takes_argument(release.etcd_for(&release.tag()), name),
                };
                assert!(exists, "{component} {name}");
            }
        }
    }
}
