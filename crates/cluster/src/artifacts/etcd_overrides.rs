//! The API server's `--etcd-servers-overrides`, which stores single resources in another etcd.
//!
//! The API server adds health checks for each such etcd. So with kubeadm's probes, the kubelet restarts all API servers when the
//! etcd for events is lost, although the cluster would work without events.

use std::collections::BTreeSet;

/// The name of the argument.
pub const ARGUMENT: &str = "etcd-servers-overrides";
/// `/livez` without the check of the first overridden etcd. An API server without overrides ignores the query.
pub const LIVEZ: &str = "/livez?exclude=etcd-override-0";
/// `/readyz` without the checks of the first overridden etcd. An API server without overrides ignores the query.
pub const READYZ: &str = "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0";

/// Events in their two API groups, which share the storage of the first.
const EVENTS: [&str; 2] = ["/events", "events.k8s.io/events"];

/// The overrides of an API server: each `GROUP/RESOURCE`, with the client URLs of its etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdOverrides(Vec<(String, Vec<String>)>);

impl EtcdOverrides {
    /// Finds the overrides among the names and values of all arguments. The values of a repeated argument add up.
    pub fn parse(arguments: &[(&str, &str)]) -> Self {
        let values = arguments.iter().filter(|(name, _)| *name == ARGUMENT).map(|(_, value)| *value);
        let mut overrides = Vec::new();
        for entry in values.flat_map(|value| value.split(',')).filter(|entry| !entry.is_empty()) {
            let (resource, servers) = entry.split_once('#').unwrap_or((entry, ""));
            overrides.push((resource.to_owned(), servers.split(';').map(str::to_owned).collect()));
        }
        Self(overrides)
    }

    /// The client URLs of each overridden etcd.
    pub fn servers(&self) -> impl Iterator<Item = &[String]> {
        self.0.iter().map(|(_, servers)| servers.as_slice())
    }

    /// The client URLs of the etcd that stores events.
    pub fn events(&self) -> Option<&[String]> {
        self.0.iter().rfind(|(resource, _)| resource == EVENTS[0]).map(|(_, servers)| servers.as_slice())
    }

    /// The overridden resources other than events.
    pub fn lasting_resources(&self) -> BTreeSet<&str> {
        self.0.iter().map(|(resource, _)| resource.as_str()).filter(|it| !EVENTS.contains(it)).collect()
    }

    /// Whether there is one overridden etcd, and the cluster loses nothing but events with it.
    pub fn move_only_events(&self) -> bool {
        let Some(events) = self.events() else { return false };
        self.0.iter().all(|(resource, servers)| EVENTS.contains(&resource.as_str()) && servers == events)
    }
}

/// The value of the argument that stores events in the etcd with these client URLs.
pub fn for_events(endpoints: &[String]) -> String {
    format!("{}#{}", EVENTS[0], endpoints.join(";"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(values: &[&str]) -> EtcdOverrides {
        let overrides = values.iter().map(|value| (ARGUMENT, *value));
        EtcdOverrides::parse(&overrides.chain([("etcd-servers", "/events#main")]).collect::<Vec<_>>())
    }

    #[test]
    fn only_events_may_be_lost() {
        let check = |values: &[&str], events: Option<&str>, is_all: bool| {
            let overrides = parse(values);
            let found = overrides.events().map(|servers| servers.join(" "));
            assert_eq!((found.as_deref(), overrides.move_only_events()), (events, is_all), "{values:?}");
        };
        check(&[], None, false);
        check(&[""], None, false);
        check(&["/events#a;b"], Some("a b"), true);
        check(&["/events#a,events.k8s.io/events#a"], Some("a"), true);
        check(&["/events#a,events.k8s.io/events#b"], Some("a"), false);
        check(&["/events#a,coordination.k8s.io/leases#a"], Some("a"), false);
        check(&["/pods#b", "/events#a"], Some("a"), false);
        check(&["/events#a,nonsense"], Some("a"), false);
        check(&["/pods#b"], None, false);
    }

    #[test]
    fn the_value_for_events_names_all_members() {
        let endpoints = ["https://10.0.0.31:2379", "https://[fd00::32]:2379"].map(String::from);
        let value = for_events(&endpoints);
        assert_eq!(value, "/events#https://10.0.0.31:2379;https://[fd00::32]:2379");
        assert_eq!(parse(&[&value]).events(), Some(endpoints.as_slice()));
    }
}
