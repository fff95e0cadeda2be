//! What `init` writes on a restored host.

use std::path::Path;

use cluster::api::render_cluster_configuration;
use cluster::artifacts::static_pod::{Component, EtcdUser};
use host::files::FileSpec;
use pki::Certificate;

use super::*;
use crate::control_plane::artifacts::render;
use crate::control_plane::hardened;
use crate::observed::manifest::Manifest;
use crate::observed::restored;
use crate::plan::overlay::Overlay;
use crate::testbed::configuration::{INIT, init};
use crate::testbed::fake_host::FakeHost;
use crate::testbed::{Testbed, stored};

const PKI: &str = "/etc/kubernetes/pki";
const UNFINISHED: &str =
    "{\"entry\":\"begin\",\"time\":\"2026-01-01T00:00:00Z\",\"pid\":1,\"program\":\"0.5.0\",\"intent\":{}}\n";

/// A backup of the node `node-1` at 10.1.2.3, on an empty host.
struct Backup {
    config: InitConfiguration,
    etcd_user: Option<EtcdUser>,
    /// Replacements in the saved manifests.
    edits: Vec<(&'static str, &'static str)>,
    machine: FakeHost,
}

impl Backup {
    fn new() -> Self {
        let mut config = init(INIT);
        config.cluster.encryption_algorithm = pki::KeyAlgorithm::EcdsaP256;
        let mut machine = FakeHost::ready();
        machine.file("/etc/passwd", "root:x:0:0:root:/root:/bin/bash\n").file("/etc/group", "root:x:0:\n");
        Self { config, etcd_user: None, edits: Vec::new(), machine }
    }

    fn hardened(etcd_user: Option<EtcdUser>) -> Self {
        let mut backup = Self { etcd_user, ..Self::new() };
        hardened::add_settings(&mut backup.config);
        backup
    }

    /// Restores with a changed configuration. `check` gets the host, and the saved manifests.
    fn restore(
        self,
        change: impl FnOnce(&mut InitConfiguration),
        check: impl FnOnce(&Overlay<'_>, &[String]),
    ) {
        let testbed = Testbed::new(self.machine.clone());
        let (saved, host) = testbed.run(async |context| {
            let write = |path: &Path, content: &[u8]| {
                context.host.create_directories(path.parent().unwrap(), 0o755).unwrap();
                context.host.write_file(&FileSpec::new(path, 0o600, content)).unwrap();
            };
            // A first run without saved manifests creates the CAs.
            let former = Overlay::over(context.host);
            let mut named = self.config.clone();
            named.cluster.api_server.cert_sans.push("api.example.org".into());
            write_restored_files(Context { host: &former, ..context }, named).await.unwrap();
            for (path, file) in former.files() {
                if path.file_stem().is_some_and(|it| it.to_string_lossy().ends_with("ca")) {
                    write(&path, &file.content);
                } else if path.ends_with("apiserver.crt") {
                    write(&restored::api_server_certificate(context), &file.content);
                }
            }
            let all =
                render(context, &self.config, AuthorityKeys::Here, &Selection::everything(), self.etcd_user)
                    .unwrap();
            let texts = all.control_plane.into_iter().chain(all.etcd.map(|text| ("etcd", text)));
            let mut saved = Vec::new();
            for (name, text) in texts {
                let text = self.edits.iter().fold(text, |text, (from, to)| text.replace(from, to));
                let component = Component::ALL.into_iter().find(|it| it.name() == name).unwrap();
                write(&restored::manifest(context, component), text.as_bytes());
                saved.push(text);
            }
            let cluster = render_cluster_configuration(&self.config.cluster);
            write(&restored::saved_configuration(context), cluster.as_bytes());
            context.host.create_directories(Path::new("/var/lib/etcd/member"), 0o700).unwrap();
            let mut config = self.config.clone();
            change(&mut config);
            write_restored_files(context, config).await.unwrap();
            saved
        });
        check(&host, &saved);
    }
}

fn text(host: &Overlay<'_>, component: Component) -> String {
    String::from_utf8(host.files()[Path::new(&component.manifest())].content.clone()).unwrap()
}

fn owner(host: &dyn host::Observe, path: &str) -> (u32, u32) {
    host.info(Path::new(path)).unwrap().map(|info| (info.uid, info.gid)).unwrap()
}

#[test]
fn a_cluster_that_was_hardened_later_gets_its_manifests_back_to_the_byte() {
    let mut backup = Backup::hardened(None);
    backup.edits = vec![("    - --profiling=false\n", "    # Ours.\n    - --v=4\n")];
    backup.restore(
        |_| {},
        |host, saved| {
            assert!(Component::ALL.into_iter().all(|it| saved.contains(&text(host, it))));
            assert!(text(host, Component::KubeApiServer).contains("# Ours."));
            assert_eq!(owner(host, "/var/lib/etcd"), (0, 0));
        },
    );
}

#[test]
fn another_host_changes_only_the_name_the_address_and_the_ids() {
    let mut backup = Backup::hardened(Some(EtcdUser { user: 731, group: 732 }));
    backup.edits = vec![("--initial-cluster=", "--initial-cluster=cp9=https://10.9.9.9:2380,")];
    let other_host = |config: &mut InitConfiguration| {
        config.node_registration.name = "node-2".into();
        config.local_api_endpoint.advertise_address = "10.4.5.6".into();
    };
    backup.restore(other_host, |host, saved| {
        let changes = [
            ("cp9=https://10.9.9.9:2380,", ""),
            ("10.1.2.3", "10.4.5.6"),
            ("node-1", "node-2"),
            (": 731", ": 100"),
            (": 732", ": 100"),
        ];
        let expected =
            |text: &String| changes.iter().fold(text.clone(), |text, (from, to)| text.replace(from, to));
        let expected: Vec<String> = saved.iter().map(expected).collect();
        for component in Component::ALL {
            assert!(expected.contains(&text(host, component)), "{}", text(host, component));
        }
        assert_eq!(
            ["/var/lib/etcd", "/etc/kubernetes/etcd/peer.key"].map(|it| owner(host, it)),
            [(100, 100); 2]
        );
        let served =
            Certificate::from_pem(&host.files()[&Path::new(PKI).join("apiserver.crt")].content).unwrap();
        let is_served = |name| served.dns_names().iter().any(|it| it == name);
        assert_eq!(["api.example.org", "node-2", "node-1"].map(is_served), [true, true, false]);
    });
}

#[test]
fn a_change_of_the_configuration_is_applied_on_top() {
    let mut backup = Backup::new();
    backup.edits = vec![("    - kube-scheduler\n", "    - kube-scheduler\n    - --v=4\n")];
    let change = |config: &mut InitConfiguration| {
        let argument = cluster::api::internal::Arg {
            name: "bind-address".into(),
            value: "127.0.0.2".into(),
            merge_method: None,
        };
        config.cluster.scheduler.extra_args.push(argument);
        config.cluster.image_repository = "mirror.example.org".into();
    };
    backup.restore(change, |host, _| {
        let scheduler =
            Manifest::parse(&text(host, Component::KubeScheduler), Component::KubeScheduler).unwrap();
        assert_eq!(["v", "bind-address"].map(|it| scheduler.argument(it)), [Some("4"), Some("127.0.0.2")]);
        assert!(scheduler.image().unwrap().starts_with("mirror.example.org/"));
    });
}

#[test]
fn a_resumed_run_keeps_a_corrected_manifest_but_not_the_etcd_user_of_0_5() {
    let mut backup = Backup::hardened(None);
    let corrected = "spec: {containers: [{name: kube-scheduler, command: [kube-scheduler, --corrected]}]}";
    backup.machine.file("/var/lib/kubewright/records/init.jsonl", UNFINISHED);
    backup.machine.file(&Component::KubeScheduler.manifest(), corrected);
    backup.machine.file(&Component::Etcd.manifest(), "spec: {securityContext: {runAsUser: 103}}");
    backup.restore(
        |_| {},
        |host, saved| {
            let scheduler = host::Observe::read(host, Component::KubeScheduler.manifest().as_ref()).unwrap();
            assert_eq!(scheduler.unwrap(), corrected.as_bytes());
            assert!(saved.contains(&text(host, Component::Etcd)));
        },
    );
}

#[test]
fn only_the_owners_that_a_manifest_names_are_saved() {
    let (mut machine, files) =
        (FakeHost::ready(), ["etcd/server.key", "etcd/ca.key"].map(|it| Path::new(PKI).join(it)));
    machine.file(
        &Component::Etcd.manifest(),
        format!(
            "spec: {{securityContext: {{runAsUser: 998}}, volumes: [{{hostPath: {{path: {PKI}/etcd}}}}]}}"
        ),
    );
    for (file, user) in files.iter().zip([998, 1000]) {
        machine.file(file.to_str().unwrap(), "").owned(file.to_str().unwrap(), user, 0, 0o644);
    }
    let owners =
        Testbed::new(machine).run(async |context| SavedHost::observe(context, &files, &[]).unwrap().owners).0;
    assert_eq!(
        Vec::from_iter(owners.iter().map(|it| (&it.path, it.user, it.mode))),
        [(&files[0], 998, 0o640)]
    );
}

#[test]
fn what_an_own_static_pod_mounts_keeps_its_owners() {
    let (mut machine, files) = (FakeHost::ready(), ["/etc/haproxy/haproxy.cfg".into()]);
    machine.file("/etc/haproxy/haproxy.cfg", "").owned("/etc/haproxy/haproxy.cfg", 0, 0, 0o666);
    machine.owned("/etc/haproxy", 0, 99, 0o750);
    let (saved, _) =
        Testbed::new(machine).run(async |context| SavedHost::observe(context, &files, &files).unwrap());
    assert_eq!(
        Vec::from_iter(saved.owners.iter().map(|it| (it.path.to_str().unwrap(), it.group, it.mode))),
        [("/etc/haproxy", 99, 0o750), ("/etc/haproxy/haproxy.cfg", 0, 0o664)]
    );
}

#[test]
fn a_saved_host_of_version_1_opens_whole_and_gives_files_their_owners() {
    let text = stored("../v6/backup/host.json");
    let opened: SavedHost = serde_json::from_slice(&text).unwrap();
    assert_eq!(serde_json::json!(opened), serde_json::from_slice::<serde_json::Value>(&text).unwrap());
    let mut backup = Backup::new();
    backup.machine.file("/var/lib/kubewright/restored-manifests/host.json", text);
    backup.restore(|_| {}, |host, _| assert_eq!(owner(host, "/etc/kubernetes/pki/etcd/peer.key"), (998, 0)));
}
