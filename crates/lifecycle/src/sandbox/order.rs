//! What the process inside the sandbox is told: the manifests, with as few changes as isolation needs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::ports::API_SERVER_PORT;
use host::{HostError, Observe};
use kubeadm::observed::encryption::{Provider, providers_by_resource};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::pod_user::PodUser;
use pki::CertificateKey;
use serde::{Deserialize, Serialize};

use super::ownership::Ownership;
use super::{Trial, Verdict};

/// The paths of the sandbox's own, inside it.
pub(super) const OWN: &str = "/sandbox";
pub(super) const DATA: &str = "/sandbox/etcd";
const TOKENS: &str = "/sandbox/tokens.csv";
const CLIENT_URL: &str = "http://127.0.0.1:2379";
const PEER_URL: &str = "http://127.0.0.1:2380";
/// The URLs at which an API server reaches the member of its own node.
const SECURE_CLIENT_URLS: [&str; 2] = ["https://127.0.0.1:2379", "https://[::1]:2379"];
const SECURE_PEER_URL: &str = "https://127.0.0.1:2380";
/// The arguments that say which member etcd is, and `etcdutl` makes.
pub(super) const MEMBER: [(&str, &str); 4] = [
    ("name", "sandbox"),
    ("data-dir", DATA),
    ("initial-cluster", "sandbox=http://127.0.0.1:2380"),
    ("initial-advertise-peer-urls", PEER_URL),
];
/// Further arguments of etcd that are replaced, or with no value left out.
const ETCD: [(&str, &str); 5] = [
    ("listen-client-http-urls", ""),
    ("listen-metrics-urls", ""),
    ("initial-cluster-state", ""),
    ("wal-dir", ""),
    ("config-file", ""),
];
/// What an API server gets if it reaches etcd without TLS.
const PLAIN_CLIENT: [(&str, &str); 4] =
    [("etcd-servers", CLIENT_URL), ("etcd-cafile", ""), ("etcd-certfile", ""), ("etcd-keyfile", "")];
const API_SERVER: [(&str, &str); 4] = [
    ("bind-address", ""),
    ("etcd-servers-overrides", ""),
    ("token-auth-file", TOKENS),
    // The cache would hold all objects once more.
    ("watch-cache", "false"),
];
/// The webhooks in the data are out of reach, and would keep the API server from writing its own objects.
const WEBHOOKS: [&str; 2] = ["MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"];
/// Arguments of the API server that lead to other servers.
const NETWORKED: [(&str, &str); 8] = [
    ("oidc-issuer-url", "whether the OIDC issuer answers"),
    ("authentication-config", "whether the issuers in the authentication configuration answer"),
    ("authentication-token-webhook-config-file", "whether the authentication webhook answers"),
    ("authorization-webhook-config-file", "whether the authorization webhook answers"),
    ("authorization-config", "whether webhooks in the authorization configuration answer"),
    ("audit-webhook-config-file", "whether the audit webhook answers"),
    ("egress-selector-config-file", "whether the egress proxy answers"),
    ("etcd-servers-overrides", "the resources that are stored in another etcd"),
];

/// The instructions, which go through a pipe because they have keys.
#[derive(Serialize, Deserialize)]
pub(super) struct Order {
    /// The directory on the host, with `programs` and the mount point `root`.
    pub directory: PathBuf,
    /// The limit that must be in force.
    pub memory: u64,
    pub etcd: Process,
    pub api_server: Process,
    pub port: u16,
    /// The administrator's token.
    pub token: String,
    pub directories: Vec<PathBuf>,
    /// Paths in the sandbox, and contents in base64.
    pub files: Vec<(PathBuf, String)>,
    /// The modes and owners of these files and directories. The last entry for a path counts.
    pub ownerships: Vec<Ownership>,
    /// The owner of etcd's data, unless all belongs to root.
    pub data_owner: Option<Ownership>,
    /// Paths in the sandbox that show a path of the host, read-only.
    pub shown: Vec<(PathBuf, PathBuf)>,
    /// The snapshot, and the text of its key.
    pub snapshot: Option<(PathBuf, String)>,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Process {
    pub arguments: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// `None` is root.
    pub user: Option<PodUser>,
}

impl Order {
    pub fn of(host: &dyn Observe, trial: &Trial<'_>, directory: &Path) -> Result<Self, Verdict> {
        let api_server = trial.api_server;
        let content = |argument| {
            let path = api_server.file(argument)?;
            Some(trial.files.iter().find(|file| file.path == path)?.content.expose().as_slice())
        };
        let providers = content(ENCRYPTION_ARGUMENT)
            .and_then(|file| providers_by_resource(file).ok())
            .unwrap_or_default();
        if providers.iter().flat_map(|(_, all)| all).any(Provider::is_kms) {
            return Err(Verdict::NotRun(
                "the API server needs a KMS plugin, which the sandbox cannot reach".into(),
            ));
        }
        if api_server.argument("service-account-signing-endpoint").is_some() {
            return Err(Verdict::NotRun(
                "the API server needs an external signer of tokens, which the sandbox cannot reach".into(),
            ));
        }
        let token =
            CertificateKey::generate().map_err(|e| Verdict::NotRun(e.to_string()))?.expose_hex().to_string();
        let administrator = format!("\n{token},kubewright-sandbox,kubewright-sandbox,system:masters\n");
        let tokens = [content("token-auth-file").unwrap_or_default(), administrator.as_bytes()].concat();
        let mut order = Self {
            directory: directory.into(),
            memory: 0,
            etcd: etcd_process(trial),
            api_server: api_server_process(trial),
            port: api_server
                .argument("secure-port")
                .and_then(|port| port.parse().ok())
                .unwrap_or(API_SERVER_PORT),
            token,
            directories: vec![OWN.into(), "/tmp".into()],
            files: vec![(TOKENS.into(), STANDARD.encode(tokens))],
            ownerships: Vec::new(),
            data_owner: None,
            shown: Vec::new(),
            snapshot: trial.data.as_ref().map(|data| (data.file.into(), data.key.expose().clone())),
        };
        [api_server]
            .into_iter()
            .chain(trial.etcd)
            .for_each(|manifest| order.add_volumes(host, manifest, trial));
        if let Some(restored) = trial.restored {
            order.add_users(restored, trial)?;
        }
        Ok(order)
    }

    /// Runs the components as their users, with the modes and owners of the restored host.
    fn add_users(&mut self, restored: &dyn Observe, trial: &Trial<'_>) -> Result<(), HostError> {
        self.api_server.user = PodUser::of(trial.api_server);
        self.etcd.user = trial.etcd.and_then(PodUser::of);
        let PodUser { user, group, .. } = self.api_server.user.clone().unwrap_or_default();
        self.ownerships.push(Ownership { path: TOKENS.into(), mode: 0o600, user, group });
        if let Some(data) = trial.etcd.and_then(|etcd| etcd.file("data-dir")) {
            self.data_owner = Ownership::observe(restored, &data, DATA.as_ref())?;
        }
        for manifest in [trial.api_server].into_iter().chain(trial.etcd) {
            for (inside, outside) in mounts(manifest).map(|(inside, outside)| (Path::new(inside), outside)) {
                // Both components share one root directory, in which a mount of etcd may lie below one of the API server.
                self.ownerships.extend(inside.ancestors().skip(1).map(Ownership::above_mount));
                let paths =
                    trial.files.iter().flat_map(|file| file.path.ancestors()).chain([outside.as_path()]);
                for path in BTreeSet::from_iter(paths) {
                    let Ok(below) = path.strip_prefix(&outside) else { continue };
                    self.ownerships.extend(Ownership::observe(restored, path, &inside.join(below))?);
                }
            }
        }
        Ok(())
    }

    fn add_volumes(&mut self, host: &dyn Observe, manifest: &Manifest, trial: &Trial<'_>) {
        for (inside, outside) in mounts(manifest) {
            let Some((_, volume)) = manifest.mount_of(inside) else { continue };
            // No backup has what belongs to the operating system.
            if outside.starts_with("/usr") && host.exists(&outside) {
                self.shown.push((inside.into(), outside));
                continue;
            }
            if volume["hostPath"]["type"].as_str().is_some_and(|kind| kind.starts_with("Directory")) {
                self.directories.push(inside.into());
            }
            self.files.extend(trial.files.iter().filter_map(|file| {
                let path =
                    Path::new(inside).join(file.path.strip_prefix(&outside).ok()?).components().collect();
                Some((path, STANDARD.encode(file.content.expose())))
            }));
        }
    }
}

/// The paths in a component's container that show a path of the host, each with that path.
fn mounts(manifest: &Manifest) -> impl Iterator<Item = (&str, PathBuf)> {
    let mounts = manifest.container()["volumeMounts"].as_array().into_iter().flatten();
    let paths = mounts.filter_map(|mount| mount["mountPath"].as_str());
    paths.filter_map(|inside| Some((inside, manifest.on_host(inside)?)))
}

/// The URL at which a restored API server reaches its own member, if it can do the same in the sandbox.
fn secure_client_url<'a>(trial: &Trial<'a>) -> Option<&'a str> {
    trial.restored.and(trial.etcd)?;
    trial.api_server.argument("etcd-servers").filter(|url| SECURE_CLIENT_URLS.contains(url))
}

/// etcd opens its keys only for a URL with TLS.
fn etcd_process(trial: &Trial<'_>) -> Process {
    let client = secure_client_url(trial).unwrap_or(CLIENT_URL);
    let peer_key = trial.restored.and(trial.etcd).and_then(|etcd| etcd.argument("peer-key-file"));
    let peer = if peer_key.is_some() { SECURE_PEER_URL } else { PEER_URL };
    let urls =
        [("advertise-client-urls", client), ("listen-client-urls", client), ("listen-peer-urls", peer)];
    Process::of(trial.etcd, &[&MEMBER[..], &ETCD, &urls].concat())
}

fn api_server_process(trial: &Trial<'_>) -> Process {
    let (manifest, mut changed) = (trial.api_server, Vec::from(API_SERVER));
    if secure_client_url(trial).is_none() {
        changed.extend(PLAIN_CLIENT);
    }
    let others = |argument| {
        let plugins = manifest.values(argument).into_iter().flat_map(|list| list.split(','));
        plugins.filter(|plugin| !plugin.is_empty() && !WEBHOOKS.contains(plugin)).collect::<Vec<_>>()
    };
    let (enabled, disabled) = ("enable-admission-plugins", "disable-admission-plugins");
    let lists = [others(enabled).join(","), [others(disabled), WEBHOOKS.into()].concat().join(",")];
    if trial.data.is_some() {
        changed.extend([(enabled, lists[0].as_str()), (disabled, lists[1].as_str())]);
    }
    if manifest.argument("audit-webhook-mode").is_some_and(|mode| mode.starts_with("blocking")) {
        changed.push(("audit-webhook-mode", "batch"));
    }
    Process::of(Some(manifest), &changed)
}

impl Process {
    fn of(manifest: Option<&Manifest>, changed: &[(&str, &str)]) -> Self {
        let mut arguments = manifest.map(Manifest::arguments).unwrap_or_default();
        arguments.retain(|(name, _)| changed.iter().all(|(other, _)| other != name));
        arguments.extend(changed.iter().filter(|(_, value)| !value.is_empty()));
        let variables = manifest.and_then(|it| it.container()["env"].as_array()).into_iter().flatten();
        let variables = variables
            .filter_map(|it| Some((it["name"].as_str()?.to_owned(), it["value"].as_str()?.to_owned())));
        // etcd refuses a setting that is both an argument and a variable.
        let is_changed = |variable: &str| {
            changed
                .iter()
                .any(|(name, _)| variable == format!("ETCD_{}", name.to_uppercase().replace('-', "_")))
        };
        Self {
            arguments: arguments.iter().map(|(name, value)| format!("--{name}={value}")).collect(),
            environment: variables.filter(|(name, _)| !is_changed(name)).collect(),
            user: None,
        }
    }
}

/// What the arguments ask for, and the sandbox cannot judge.
pub(super) fn unjudged(trial: &Trial<'_>) -> impl Iterator<Item = String> {
    let named = NETWORKED
        .into_iter()
        .filter(|(argument, _)| trial.api_server.argument(argument).is_some_and(|it| !it.is_empty()));
    named.map(|(_, what)| what.into())
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::static_pod::Component;
    use cluster::etcd::snapshot::archive::SavedFile;
    use host::Secret;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;
    use crate::sandbox::Data;

    const MANIFEST: &str = "spec: {containers: [{name: kube-apiserver, command: [kube-apiserver, --bind-address=10.0.0.1,
        --etcd-servers=https://10.0.0.1:2379, '--enable-admission-plugins=NodeRestriction,MutatingAdmissionWebhook',
        --oidc-issuer-url=https://id, --encryption-provider-config=/in/keys.yaml],
        volumeMounts: [{name: a, mountPath: /in}, {name: b, mountPath: /var/log/audit}]}],
        volumes: [{name: a, hostPath: {path: /out}}, {name: b, hostPath: {path: /var/log/audit, type: DirectoryOrCreate}}]}";

    fn order(provider: &str) -> Result<(Order, Vec<String>), Verdict> {
        let keys = format!(
            "{{kind: EncryptionConfiguration, apiVersion: apiserver.config.k8s.io/v1, resources: [{{resources: [secrets], providers: [{provider}]}}]}}"
        );
        let file = |path: &str| SavedFile {
            path: path.into(),
            mode: 0o600,
            content: Secret::new(keys.clone().into()),
        };
        let trial = Trial {
            api_server: &Manifest::parse(MANIFEST, Component::KubeApiServer).unwrap(),
            etcd: None,
            api_server_image: "",
            etcd_image: "",
            files: &[file("/out/keys.yaml"), file("/elsewhere")],
            restored: None,
            data: Some(Data { file: Path::new("copy"), key: &Secret::new(String::new()), size: 0 }),
        };
        Order::of(&FakeHost::ready(), &trial, Path::new("/")).map(|order| (order, unjudged(&trial).collect()))
    }

    #[test]
    fn the_api_server_sees_its_volumes_and_nothing_of_the_node() {
        let (order, unjudged) = order("{identity: {}}").unwrap();
        let arguments = order.api_server.arguments.join(" ");
        assert!(
            !arguments.contains("10.0.0.1")
                && arguments.contains("--enable-admission-plugins=NodeRestriction "),
            "{arguments}"
        );
        assert_eq!(order.files.iter().map(|(path, _)| path).collect::<Vec<_>>(), [TOKENS, "/in/keys.yaml"]);
        assert!(order.directories.contains(&"/var/log/audit".into()) && order.shown.is_empty());
        assert_eq!(unjudged, ["whether the OIDC issuer answers"]);
    }

    #[test]
    fn a_restored_etcd_runs_as_its_user_and_meets_the_real_owner_of_its_key() {
        const ETCD: &str = "spec: {securityContext: {runAsUser: 103}, containers: [{name: etcd, command: [etcd,
            --peer-key-file=/in/etcd/peer.key, --data-dir=/data], volumeMounts: [{name: a, mountPath: /in/etcd}]}],
            volumes: [{name: a, hostPath: {path: /keys}}]}";
        let mut restored = FakeHost::ready();
        restored.file("/keys/peer.key", "").owned("/keys/peer.key", 0, 0, 0o600);
        restored.directory("/data").owned("/data", 103, 104, 0o700);
        let api_server = MANIFEST.replace("10.0.0.1:2379", "127.0.0.1:2379");
        let trial = Trial {
            api_server: &Manifest::parse(&api_server, Component::KubeApiServer).unwrap(),
            etcd: Some(&Manifest::parse(ETCD, Component::Etcd).unwrap()),
            api_server_image: "",
            etcd_image: "",
            files: &[SavedFile {
                path: "/keys/peer.key".into(),
                mode: 0o600,
                content: Secret::new(Vec::new()),
            }],
            restored: Some(&restored),
            data: None,
        };
        let order = Order::of(&FakeHost::ready(), &trial, Path::new("/")).unwrap();
        assert_eq!((order.etcd.user.unwrap().user, order.api_server.user), (103, None));
        assert_eq!(order.data_owner.unwrap().group, 104);
        let key = Ownership { path: "/in/etcd/peer.key".into(), mode: 0o600, user: 0, group: 0 };
        assert_eq!(order.ownerships.last(), Some(&key));
        assert!(order.etcd.arguments.contains(&"--listen-peer-urls=https://127.0.0.1:2380".into()));
        assert!(order.api_server.arguments.contains(&"--etcd-servers=https://127.0.0.1:2379".into()));
    }

    #[test]
    fn with_a_kms_it_does_not_run() {
        let found = order("{kms: {apiVersion: v2, name: a, endpoint: 'unix:///run/kms.sock'}}");
        assert!(matches!(found, Err(Verdict::NotRun(_))));
    }
}
