//! Lifelines: the settings of a manifest on which a cluster's data and identities depend.
//!
//! Two manifests are compared by effect. Another path to the same directory, other endpoints of the same etcd, or a file with
//! more keys lose nothing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::ca_rotation::SIGNER_FILE;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::static_pod::Component::{self, Etcd, KubeApiServer, KubeControllerManager};
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_RELOAD_ARGUMENT};
use cluster::etcd::kms::Socket;
use host::Observe;
use pki::PublicKey;

use super::encryption::{Provider, includes, providers_of};
use super::etcd::access;
use super::manifest::Manifest;

/// What a cluster loses if a lifeline is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    Data,
    Keys,
    Identities,
}

impl Loss {
    /// All kinds of loss.
    pub const ALL: [Self; 3] = [Self::Data, Self::Keys, Self::Identities];

    /// The loss in words.
    pub fn title(self) -> &'static str {
        match self {
            Self::Data => "its data in etcd",
            Self::Keys => "the means to read its Secrets",
            Self::Identities => "the trust in its certificates or tokens",
        }
    }
}

/// Arguments that belong together, and how to tell that a change of the first one loses something.
#[derive(Debug)]
pub struct Lifeline {
    pub loss: Loss,
    component: Component,
    effect: Effect,
    arguments: &'static [&'static str],
}

/// What must stay the same.
#[derive(Clone, Copy, Debug)]
enum Effect {
    /// The directory on the host.
    Directory,
    /// The ID of the etcd cluster.
    EtcdCluster,
    /// The prefix of the keys in etcd.
    Prefix,
    /// Whether there are other etcds with more than events.
    Overrides,
    /// Every value in etcd can be decrypted.
    Decryption,
    /// Every key in the files is still among them.
    PublicKeys,
    /// Every value is still among the values.
    Values,
}

const fn row(
    loss: Loss,
    component: Component,
    effect: Effect,
    arguments: &'static [&'static str],
) -> Lifeline {
    Lifeline { loss, component, effect, arguments }
}

#[rustfmt::skip]
static LIFELINES: [Lifeline; 17] = [
    row(Loss::Data, Etcd, Effect::Directory, &["data-dir"]),
    row(Loss::Data, Etcd, Effect::Directory, &["wal-dir"]),
    row(Loss::Data, KubeApiServer, Effect::EtcdCluster, &["etcd-servers", "etcd-cafile", "etcd-certfile", "etcd-keyfile"]),
    row(Loss::Data, KubeApiServer, Effect::Prefix, &["etcd-prefix"]),
    row(Loss::Data, KubeApiServer, Effect::Overrides, &["etcd-servers-overrides"]),
    row(Loss::Keys, KubeApiServer, Effect::Decryption, &[ENCRYPTION_ARGUMENT, ENCRYPTION_RELOAD_ARGUMENT]),
    row(Loss::Identities, Etcd, Effect::PublicKeys, &["trusted-ca-file", "cert-file", "key-file"]),
    row(Loss::Identities, Etcd, Effect::PublicKeys, &["peer-trusted-ca-file", "peer-cert-file", "peer-key-file"]),
    row(Loss::Identities, KubeApiServer, Effect::PublicKeys, &["client-ca-file"]),
    row(Loss::Identities, KubeApiServer, Effect::PublicKeys, &["requestheader-client-ca-file"]),
    row(Loss::Identities, KubeApiServer, Effect::PublicKeys, &["service-account-key-file", "service-account-signing-key-file"]),
    row(Loss::Identities, KubeApiServer, Effect::Values, &["service-account-signing-endpoint", "service-account-key-file", "service-account-signing-key-file"]),
    row(Loss::Identities, KubeApiServer, Effect::Values, &["service-account-issuer"]),
    row(Loss::Identities, KubeApiServer, Effect::Values, &["api-audiences"]),
    row(Loss::Identities, KubeControllerManager, Effect::PublicKeys, &["root-ca-file"]),
    row(Loss::Identities, KubeControllerManager, Effect::PublicKeys, &["cluster-signing-key-file", "cluster-signing-cert-file"]),
    row(Loss::Identities, KubeControllerManager, Effect::PublicKeys, &["service-account-private-key-file"]),
];

/// The lifelines that are cut if `new` replaces `old`. What cannot be shown to be harmless counts as cut.
pub async fn cut(host: &dyn Observe, old: &Manifest, new: &Manifest) -> Vec<&'static Lifeline> {
    let mut cut = Vec::new();
    for lifeline in LIFELINES.iter().filter(|it| it.component == old.component()) {
        if !lifeline.holds(host, old, new).await {
            cut.push(lifeline);
        }
    }
    cut
}

impl Lifeline {
    /// The name of the argument that is compared.
    pub fn argument(&self) -> &'static str {
        self.arguments.first().copied().unwrap_or_default()
    }

    /// The setting in a manifest, for messages: `--data-dir (/data on the host)`.
    pub fn describe(&self, manifest: &Manifest) -> String {
        let name = self.argument();
        match &manifest.values(name)[..] {
            [] => format!("no --{name}"),
            values => {
                let moved = manifest.file(name).filter(|path| values.last().map(Path::new) != Some(path));
                let moved = moved.map(|path| format!(" ({} on the host)", path.display()));
                format!("--{name}={}{}", values.join(","), moved.unwrap_or_default())
            }
        }
    }

    /// Gives `new` the arguments of `old`, and the volumes that they need.
    pub fn carry_over(&self, host: &dyn Observe, old: &Manifest, new: &mut Manifest) {
        for name in self.arguments {
            let values = old.values(name);
            if new.values(name) != values {
                new.set(name, &values);
            }
            values.iter().for_each(|path| new.mount_like(old, path));
        }
        let providers = providers_of(host, old).filter(|_| self.loss == Loss::Keys).unwrap_or_default();
        for plugin in providers.iter().flat_map(|(_, all)| all).filter_map(Provider::plugin) {
            if let Socket::File(socket) = plugin.socket {
                new.mount_like(old, &socket.to_string_lossy());
            }
        }
    }

    async fn holds(&self, host: &dyn Observe, old: &Manifest, new: &Manifest) -> bool {
        let name = self.argument();
        let files = |it: &Manifest| {
            it.values(name).into_iter().filter_map(|path| it.on_host(path)).collect::<Vec<_>>()
        };
        if old.values(name) == new.values(name) && files(old) == files(new) {
            return true;
        }
        match self.effect {
            Effect::Directory => is_same_data(host, files(old).pop(), files(new).pop()),
            Effect::EtcdCluster => {
                let (old, new) = (cluster_id(host, old).await, cluster_id(host, new).await);
                // An etcd that is gone has nothing to lose.
                new.is_some() && old.is_none_or(|old| Some(old) == new)
            }
            Effect::Prefix => old.etcd_prefix() == new.etcd_prefix(),
            Effect::Overrides => {
                let [old, new] = [old, new].map(|it| EtcdOverrides::parse(&it.arguments()));
                old.lasting_resources() == new.lasting_resources()
            }
            Effect::Decryption => decrypts_all(host, old, new).await.unwrap_or(false),
            Effect::PublicKeys => {
                let (old, new) = (files(old), files(new));
                // A rotation of CAs decides itself which key signs.
                new.iter().any(|path| path.ends_with(SIGNER_FILE))
                    || keys_in(host, &old).is_subset(&keys_in(host, &new))
            }
            Effect::Values => {
                let [old, new] = [old, new].map(|it| {
                    // Without audiences, an API server accepts its issuers as such.
                    let is_default = name == "api-audiences" && it.values(name).is_empty();
                    let values = it.values(if is_default { "service-account-issuer" } else { name });
                    values.into_iter().flat_map(|list| list.split(',')).collect::<BTreeSet<_>>()
                });
                old.is_subset(&new)
            }
        }
    }
}

/// Whether both paths lead to one directory, or the data has been moved from the first to the second.
fn is_same_data(host: &dyn Observe, old: Option<PathBuf>, new: Option<PathBuf>) -> bool {
    let (Some(old), Some(new)) = (old, new) else { return false };
    let has_data = |path: &Path| !host.list(path).is_ok_and(|names| names.unwrap_or_default().is_empty());
    let real = |path: &Path| host.canonical(path).ok().flatten();
    !has_data(&old) || (real(&old).is_some() && real(&old) == real(&new))
}

async fn cluster_id(host: &dyn Observe, api_server: &Manifest) -> Option<u64> {
    Some(access::client_of(host, api_server).ok()?.status().await.ok()?.header?.cluster_id)
}

/// The hashes of the public keys of all certificates and keys in these files.
fn keys_in(host: &dyn Observe, files: &[PathBuf]) -> BTreeSet<String> {
    let keys = files.iter().filter_map(|path| PublicKey::parse_all_pem(&host.read(path).ok()??).ok());
    keys.flatten().map(|key| key.pin().to_string()).collect()
}

/// Whether an API server with `new` reads all that one with `old` reads. etcd is asked only if `new` lacks a provider.
async fn decrypts_all(host: &dyn Observe, old: &Manifest, new: &Manifest) -> Option<bool> {
    if let Some(path) = new.argument(ENCRYPTION_ARGUMENT).filter(|path| !path.is_empty()) {
        new.on_host(path)?;
    }
    let (before, after) = (providers_of(host, old)?, providers_of(host, new)?);
    let of = |file: &[(String, Vec<Provider>)], resource: &str| {
        let entry = file.iter().find(|(pattern, _)| includes(pattern, resource));
        entry.map_or_else(|| vec![Provider::Identity], |(_, providers)| providers.clone())
    };
    let mut lacking = BTreeSet::new();
    for (resource, _) in before.iter().chain(&after) {
        let (had, has) = (of(&before, resource), of(&after, resource));
        for (index, provider) in
            had.iter().enumerate().filter(|(_, it)| !has.iter().any(|other| other.is_same(it)))
        {
            // The first key writes, also while the manifests are being replaced.
            if index == 0 && provider.key().encrypts() {
                return Some(false);
            }
            lacking.insert((provider.key(), resource.split('.').next()?));
        }
    }
    let mut is_needed = false;
    if !lacking.is_empty() {
        let (etcd, prefix) = (access::client_of(host, old).ok()?, old.etcd_prefix());
        let scan = etcd.scan(&prefix, |key, found| {
            let is_of = |plural: &str| {
                plural == "*"
                    || key.get(prefix.len()..).unwrap_or_default().split('/').take(3).any(|it| it == plural)
            };
            is_needed |=
                lacking.iter().any(|(name, plural)| *name == found.key && (name.encrypts() || is_of(plural)));
        });
        scan.await.ok()?;
    }
    Some(!is_needed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    /// A manifest that mounts a directory of the host at `/in`.
    fn manifest(component: Component, arguments: &[&str], directory: &str) -> Manifest {
        let (command, mounts) =
            ([&[component.name()], arguments].concat(), json!([{ "name": "v", "mountPath": "/in" }]));
        let volumes = json!([{ "name": "v", "hostPath": { "path": directory } }]);
        Manifest::of(
            json!({ "spec": { "containers": [{ "command": command, "volumeMounts": mounts }], "volumes": volumes } }),
            component,
        )
    }

    /// What is lost. Carrying the lifelines over must mend it.
    fn losses(old: &Manifest, mut new: Manifest) -> Vec<Loss> {
        let file = |keys| {
            format!(
                "kind: EncryptionConfig\nresources: [{{resources: [secrets], providers: [{{aescbc: {{keys: [{keys}]}}}}]}}]"
            )
        };
        let mut machine = FakeHost::ready();
        machine.file("/live/member/db", "").file("/stale/member/db", "").link("/link", "/live");
        machine
            .file("/live/keys", file("{name: a, secret: x}"))
            .file("/stale/keys", file("{name: a, secret: z}"));
        machine.file("/live/more", file("{name: b, secret: w}, {name: a, secret: x}"));
        let (losses, _) = Testbed::new(machine).run(async |context| {
            let found = cut(context.host, old, &new).await;
            found.iter().for_each(|lifeline| lifeline.carry_over(context.host, old, &mut new));
            assert!(cut(context.host, old, &new).await.is_empty());
            found.iter().map(|lifeline| lifeline.loss).collect()
        });
        losses
    }

    #[test]
    fn data_is_where_the_volume_leads() {
        let etcd = |directory| manifest(Etcd, &["--data-dir=/in"], directory);
        assert_eq!(losses(&etcd("/live"), etcd("/stale")), [Loss::Data]);
        assert_eq!(losses(&etcd("/live"), etcd("/link")), []);
        assert_eq!(losses(&etcd("/moved-away"), etcd("/live")), []);
    }

    #[test]
    fn keys_are_compared_by_their_secrets() {
        let server =
            |file, directory| manifest(KubeApiServer, &["--encryption-provider-config", file], directory);
        let old = server("/in/keys", "/live");
        assert_eq!(losses(&old, server("/in/more", "/live")), []);
        assert_eq!(losses(&old, server("/in/keys", "/stale")), [Loss::Keys]);
        assert_eq!(losses(&old, manifest(KubeApiServer, &[], "/live")), [Loss::Keys]);
    }

    #[test]
    fn issuers_may_be_added_and_events_may_move() {
        let server = |arguments: &[&str]| manifest(KubeApiServer, arguments, "/live");
        let (a, b) = ("--service-account-issuer=a", "--service-account-issuer=b");
        assert_eq!(losses(&server(&[a]), server(&[b, a, "--etcd-prefix=/registry/"])), []);
        assert_eq!(losses(&server(&[a]), server(&[b, "--etcd-prefix=/b"])), [Loss::Data, Loss::Identities]);
        assert_eq!(losses(&server(&[a]), server(&[a, "--api-audiences=vault"])), [Loss::Identities]);
        assert_eq!(losses(&server(&[a]), server(&[a, "--api-audiences=vault,a"])), []);
        assert_eq!(losses(&server(&["--etcd-servers-overrides=/events#a"]), server(&[])), []);
        assert_eq!(losses(&server(&["--etcd-servers-overrides=/pods#a"]), server(&[])), [Loss::Data]);
    }
}
