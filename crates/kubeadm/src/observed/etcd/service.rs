//! An etcd member that systemd starts. To kubeadm it is external, also on a control-plane node.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot;
use host::Observe;
use host::service::Query;
use serde_json::{Value, json};

use crate::observed::manifest::Manifest;
use crate::observed::service::Service;

/// The names that etcd's documents and distributions give its unit.
const UNITS: [&str; 3] = ["etcd", "etcd-member", "etcd3"];

/// The service of a member of this cluster's etcd.
pub struct EtcdService {
    /// The name of the unit.
    pub name: &'static str,
    /// How it is started.
    pub service: Service,
    /// All settings as arguments, whether they come from flags, the environment or a file.
    pub settings: Manifest,
    /// The configuration file, beside which etcd ignores flags and the environment.
    pub file: Option<PathBuf>,
}

impl EtcdService {
    /// Returns `None` if there is no such service, or if it serves another program.
    pub fn observe(host: &dyn Observe) -> Option<Self> {
        UNITS.into_iter().filter_map(|name| Self::named(host, name)).find(|it| it.serves_cluster(host))
    }

    fn named(host: &dyn Observe, name: &'static str) -> Option<Self> {
        let service = Service::observe(host, name)?;
        let variables = service.environment.iter().filter_map(|(name, value)| {
            Some(format!("--{}={value}", name.strip_prefix("ETCD_")?.to_lowercase().replace('_', "-")))
        });
        let mut settings = with_arguments(variables.chain(service.words().iter().skip(1).cloned()));
        let file = settings.file("config-file");
        if let Some(file) = &file {
            let fields = yaml::parse(&host.read_lossy(file).ok()??).ok()?.root.to_json();
            let tables = [
                ("", &fields),
                ("", &fields["client-transport-security"]),
                ("peer-", &fields["peer-transport-security"]),
            ];
            settings = with_arguments(tables.into_iter().flat_map(|(prefix, table)| as_flags(prefix, table)));
        }
        Some(Self { name, service, settings, file })
    }

    /// Whether this node's API server names the member, or its data are those of Kubernetes. On a host without an API server,
    /// so does a member with certificates that has no data to lose.
    fn serves_cluster(&self, host: &dyn Observe) -> bool {
        let api_server = Manifest::read(host, Component::KubeApiServer).ok().flatten();
        let servers = api_server.as_ref().and_then(|it| it.argument("etcd-servers")).unwrap_or_default();
        let own = ["advertise-client-urls", "listen-client-urls"].map(|name| self.settings.argument(name));
        if own
            .into_iter()
            .flatten()
            .flat_map(|it| it.split(','))
            .any(|url| servers.split(',').any(|it| it == url))
        {
            return true;
        }
        let Some(directory) = self.settings.file("data-dir") else { return false };
        match snapshot::contents_of(host, &directory.join("member/snap/db")) {
            Ok(contents) if contents.revision > 1 => contents.has_cluster(),
            _ => api_server.is_none() && self.settings.file("peer-cert-file").is_some(),
        }
    }

    /// The version of the program, such as `3.6.5`.
    pub fn version(&self, host: &dyn Observe) -> Option<String> {
        let program = self.service.program("etcd")?;
        // A script of this name might start a member, whatever its arguments are.
        host.read_part(program, 0, 2).ok().filter(|begin| begin != b"#!")?;
        let answer = host.query(Query::ProgramVersion(program)).ok()?.stdout;
        answer.lines().find_map(|line| line.strip_prefix("etcd Version: ")).map(str::to_owned)
    }

    /// The `etcdutl` that came with the program, or else that of the search path.
    pub fn utility(&self, host: &dyn Observe) -> Option<PathBuf> {
        let beside = |program: &Path| host.canonical(&program.with_file_name("etcdutl")).ok()?;
        self.service.program("etcd").and_then(beside).or_else(|| host.find_program("etcdutl"))
    }
}

fn as_flags(prefix: &str, table: &Value) -> impl Iterator<Item = String> {
    table
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(move |(name, value)| Some(format!("--{prefix}{name}={}", value.as_str()?)))
}

fn with_arguments(arguments: impl Iterator<Item = String>) -> Manifest {
    let command: Vec<String> = ["etcd".to_owned()].into_iter().chain(arguments).collect();
    Manifest::of(json!({"spec": {"containers": [{"name": "etcd", "command": command}]}}), Component::Etcd)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    fn directory(command: &str, file: &str) -> Option<PathBuf> {
        let mut host = FakeHost::ready();
        host.unit("etcd", command, "EnvironmentFiles=/settings (ignore_errors=no)").file("/settings", file);
        EtcdService::observe(&host)?.settings.file("data-dir")
    }

    #[test]
    fn settings_are_read_in_every_form() {
        for (command, file) in [
            ("/bin/etcd", "ETCD_DATA_DIR=/srv\nETCD_PEER_CERT_FILE=/a.pem\n"),
            ("/bin/etcd --data-dir /srv --peer-cert-file=/a.pem", ""),
            (
                "/bin/etcd --config-file /settings --data-dir=/no",
                "data-dir: /srv\npeer-transport-security: {cert-file: /a.pem}",
            ),
        ] {
            assert_eq!(directory(command, file), Some("/srv".into()), "{command}");
        }
    }

    #[test]
    fn the_etcd_of_another_program_is_no_member() {
        assert_eq!(directory("/usr/bin/etcd", "ETCD_DATA_DIR=/var/lib/etcd/default"), None);
    }
}
