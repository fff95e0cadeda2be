//! The protective entries of list arguments. With kubeadm, a user who adds one value to such a list replaces all of it.

use cluster::artifacts::static_pod::Component;

use super::hardened;
use crate::observed::manifest::Manifest;

const ENABLED_PLUGINS: &str = "enable-admission-plugins";
const DISABLED_PLUGINS: &str = "disable-admission-plugins";
/// An API server with this former argument refuses the two above.
const ALL_PLUGINS: &str = "admission-control";

/// An entry of a list argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListDefault {
    pub argument: &'static str,
    pub entry: &'static str,
}

const NODE_RESTRICTION: ListDefault = ListDefault { argument: ENABLED_PLUGINS, entry: "NodeRestriction" };
const NO_EXTERNAL_IPS: ListDefault =
    ListDefault { argument: ENABLED_PLUGINS, entry: "DenyServiceExternalIPs" };
/// `*` includes neither. Without the second, expired tokens stay, and with them the uploaded CA keys.
const TOKEN_CONTROLLERS: [ListDefault; 2] = [
    ListDefault { argument: "controllers", entry: "bootstrapsigner" },
    ListDefault { argument: "controllers", entry: "tokencleaner" },
];
const CORRUPTION_CHECK: ListDefault =
    ListDefault { argument: "feature-gates", entry: "InitialCorruptCheck=true" };

impl ListDefault {
    fn all_of(manifest: &Manifest) -> &'static [Self] {
        match manifest.component() {
            Component::KubeApiServer if manifest.argument(ALL_PLUGINS).is_some() => &[],
            Component::KubeApiServer if hardened::is_in_manifest(manifest) => {
                &[NODE_RESTRICTION, NO_EXTERNAL_IPS]
            }
            Component::KubeApiServer => &[NODE_RESTRICTION],
            Component::KubeControllerManager => &TOKEN_CONTROLLERS,
            Component::Etcd => &[CORRUPTION_CHECK],
            Component::KubeScheduler => &[],
        }
    }

    fn is_disabled_in(self, manifest: &Manifest) -> bool {
        self.argument == ENABLED_PLUGINS && entries(manifest, DISABLED_PLUGINS).contains(&self.entry)
    }

    /// Whether the manifest turns the entry neither on nor off, as `-tokencleaner` and `InitialCorruptCheck=false` would.
    fn is_missing_in(self, manifest: &Manifest) -> bool {
        let is_named =
            entries(manifest, self.argument).into_iter().any(|entry| name(entry) == name(self.entry));
        !is_named && !self.is_disabled_in(manifest)
    }
}

fn name(entry: &str) -> &str {
    entry.split_once('=').map_or(entry, |(name, _)| name).trim_start_matches('-')
}

fn entries<'a>(manifest: &'a Manifest, argument: &str) -> Vec<&'a str> {
    let all = manifest.values(argument).into_iter().flat_map(|list| list.split(','));
    all.map(str::trim).filter(|entry| !entry.is_empty()).collect()
}

/// The defaults that the lists of a manifest have replaced.
pub fn replaced_in(manifest: &Manifest) -> Vec<ListDefault> {
    let all = ListDefault::all_of(manifest).iter().copied();
    all.filter(|it| manifest.argument(it.argument).is_some() && it.is_missing_in(manifest)).collect()
}

/// Adds the defaults that the manifest does not turn off by name. Returns whether it has changed.
pub(crate) fn restore(manifest: &mut Manifest) -> bool {
    let mut has_changed = false;
    for default in ListDefault::all_of(manifest) {
        let mut list = entries(manifest, default.argument);
        // A new list of controllers would turn off all others, and not every etcd has feature gates.
        let may_extend = default.argument == ENABLED_PLUGINS || manifest.argument(default.argument).is_some();
        if may_extend && default.is_missing_in(manifest) {
            list.push(default.entry);
        } else if default.is_disabled_in(manifest) && list.contains(&default.entry) {
            // The API server does not start with a plugin in both lists.
            list.retain(|entry| *entry != default.entry);
        } else {
            continue;
        }
        let list = list.join(",");
        manifest.set(default.argument, &[&list]);
        has_changed = true;
    }
    has_changed
}

/// Returns `old` with the lists of `configured` where its own lack only the defaults. kubeadm writes such lists, so they are
/// no manual edits.
pub(crate) fn align(old: &Manifest, configured: &Manifest) -> Manifest {
    let mut restored = old.clone();
    restore(&mut restored);
    let mut aligned = old.clone();
    for ListDefault { argument, .. } in ListDefault::all_of(old) {
        let values = configured.values(argument);
        if old.values(argument) != values && restored.values(argument) == values {
            aligned.set(argument, &values);
        }
    }
    aligned
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::situation::names::{AUDIT_LOGS, AUDIT_POLICY};

    fn manifest(component: Component, arguments: &str) -> Manifest {
        let command = Vec::from_iter([component.name()].into_iter().chain(arguments.split_whitespace()));
        let volumes = [AUDIT_POLICY, AUDIT_LOGS].map(|path| json!({ "hostPath": { "path": path } }));
        let containers = [json!({ "name": component.name(), "command": command })];
        Manifest::of(json!({ "spec": { "containers": containers, "volumes": volumes } }), component)
    }

    #[track_caller]
    fn check(component: Component, arguments: &str, name: &str, expected: Option<&str>) {
        let mut manifest = manifest(component, arguments);
        restore(&mut manifest);
        assert_eq!(manifest.argument(name), expected);
        assert!(replaced_in(&manifest).is_empty() && !restore(&mut manifest), "a second run has work");
    }

    #[test]
    fn admission_plugins_stay_unless_they_are_disabled() {
        let check =
            |arguments: &str, expected| check(Component::KubeApiServer, arguments, ENABLED_PLUGINS, expected);
        check("--enable-admission-plugins=A", Some("A,NodeRestriction"));
        check("--enable-admission-plugins=NodeRestriction,A", Some("NodeRestriction,A"));
        check("--enable-admission-plugins=A --enable_admission_plugins=B", Some("A,B,NodeRestriction"));
        check("--enable-admission-plugins=", Some("NodeRestriction"));
        check("", Some("NodeRestriction"));
        check("--admission-control=A", None);
        check("--enable-admission-plugins=A --disable-admission-plugins=B,NodeRestriction", Some("A"));
        check(
            "--enable-admission-plugins=NodeRestriction --disable-admission-plugins=NodeRestriction",
            Some(""),
        );
        let hardened =
            "--kubelet-certificate-authority=ca --tls-cipher-suites=a --enable-admission-plugins=A";
        check(hardened, Some("A,NodeRestriction,DenyServiceExternalIPs"));
        check(
            &format!("{hardened} --disable-admission-plugins=DenyServiceExternalIPs"),
            Some("A,NodeRestriction"),
        );
    }

    #[test]
    fn controllers_and_gates_stay_unless_their_list_turns_them_off() {
        let controllers =
            |arguments, expected| check(Component::KubeControllerManager, arguments, "controllers", expected);
        controllers("--controllers=*,-ttl", Some("*,-ttl,bootstrapsigner,tokencleaner"));
        controllers("--controllers=*,-tokencleaner", Some("*,-tokencleaner,bootstrapsigner"));
        controllers("", None);
        let gates = |arguments, expected| check(Component::Etcd, arguments, "feature-gates", expected);
        gates("--feature-gates=A=true", Some("A=true,InitialCorruptCheck=true"));
        gates("--feature-gates=InitialCorruptCheck=false", Some("InitialCorruptCheck=false"));
        gates("", None);
    }

    #[test]
    fn a_list_that_only_lacks_its_defaults_is_no_manual_edit() {
        let of = |list: &str| manifest(Component::KubeApiServer, &format!("--{ENABLED_PLUGINS}={list}"));
        let configured = of("A,NodeRestriction");
        assert_eq!(replaced_in(&of("A")), [NODE_RESTRICTION]);
        assert_eq!(align(&of("A"), &configured).pod(), configured.pod());
        assert_eq!(align(&of("B"), &configured).pod(), of("B").pod());
    }
}
