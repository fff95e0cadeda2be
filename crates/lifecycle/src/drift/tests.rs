use std::sync::{Arc, Mutex};

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use host::files::FileSpec;
use kubeadm::observed::node_files::NodeLayout;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::damaged_notes::damage_in_turn;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::planted_secrets::{assert_hidden, planted};
use kubeadm::testbed::{Testbed, stored};
use serde_json::json;

use super::*;

pub(super) const KUBELET: &str = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n";
const ENCRYPTION: &str = "/etc/kubernetes/encryption.yaml";
const CRICTL: &str = "/etc/crictl.yaml";
const FLAGS: &str = "/etc/default/kubelet";
const MINER: &str = "/etc/kubernetes/manifests/miner.yaml";
const PARAMETERS: &str = "/etc/sysctl.d/90-kubernetes.conf";
const PROFILES: &str = "/etc/kubernetes/scheduler-profiles.yaml";
const SCHEDULER: &str = "/etc/kubernetes/manifests/kube-scheduler.yaml";
const SERVER: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ASIDE: &str = "/var/lib/kubewright/set-aside";

fn content(text: &str) -> Content {
    Content { mode: 0o600, text: text.into() }
}

pub(super) fn told(edits: &[Edit]) -> Vec<String> {
    edits.iter().map(ToString::to_string).collect()
}

#[test]
fn what_a_run_has_written_is_right() {
    let state = |text: &str| BTreeMap::from([("/a.yaml".into(), content(&format!("{KUBELET}{text}")))]);
    let (before, edited) = (state("port: 1\nmaxPods: 2\n"), state("port: 1\nmaxPods: 4\n"));
    let theirs: BTreeSet<Edit> = compare(&before, &edited).into_iter().collect();
    assert_eq!(settled(before.clone(), edited.clone(), &theirs), before);
    assert_eq!(settled(before.clone(), edited.clone(), &BTreeSet::new()), edited);
    // An upgrade has written the file since.
    let upgraded = state("port: 2\nmaxPods: 4\n");
    assert_eq!(settled(before, upgraded.clone(), &theirs), upgraded);
    // A file that an administrator created remains drift.
    let new: BTreeSet<Edit> = compare(&BTreeMap::new(), &edited).into_iter().collect();
    assert!(settled(BTreeMap::new(), edited, &new).is_empty());
}

#[test]
fn a_change_is_told_by_its_field_and_both_values() {
    let state = |files: &[(&str, &str)]| -> BTreeMap<String, Content> {
        files.iter().map(|(place, text)| ((*place).into(), content(text))).collect()
    };
    let kubelet = |text: &str| format!("{KUBELET}{text}");
    let kubeconfig = |key: &str, token: &str| {
        format!(
            "apiVersion: v1\nkind: Config\nusers: [{{name: a, user: {{client-key-data: {key}, token: {token}}}}}]\n"
        )
    };
    let before = state(&[
        ("/a.yaml", &kubelet("maxPods: 110\nclusterDNS: [10.96.0.10]\n")),
        ("/b.conf", &kubeconfig("x", "1")),
        ("/c", "x=1\n"),
        ("/etc/kubernetes/tokens.csv", "old,admin,1\n"),
        ("/same.yaml", &kubelet("maxPods: 1\n")),
        ("/token.conf", &kubeconfig("x", "1")),
    ]);
    let now = state(&[
        ("/a.yaml", &kubelet("# by hand\nclusterDNS: [10.96.0.10]\nmaxPods: 200\nport: 4\n")),
        ("/b.conf", &kubeconfig("y", "1")),
        ("/d", ""),
        ("/etc/kubernetes/tokens.csv", "new,admin,1\n"),
        ("/same.yaml", &kubelet("maxPods:   1\n")),
        ("/token.conf", &kubeconfig("x", "2")),
    ]);
    let edits: Vec<Edit> = compare(&before, &now).iter().map(Edit::for_readers).collect();
    let expected = [
        "/a.yaml: maxPods is 200, was 110",
        "/a.yaml: port is 4, was not there",
        "/c is gone",
        "/d is new",
        "/etc/kubernetes/tokens.csv has changed",
        "/token.conf: users[a].user.token has changed",
    ];
    assert_eq!(told(&edits), expected);
}

#[test]
fn a_setting_without_a_value_is_told_in_words() {
    let edit = Edit { place: "/a".into(), field: Some("log".into()), from: None, to: Some(String::new()) };
    assert_eq!(edit.to_string(), "/a: log is set without a value, was not there");
}

/// Returns a node with a baseline, on which some files have since changed.
pub(super) fn changed(files: &[(&str, Option<&str>, Option<&str>)]) -> Testbed {
    let mut machine = FakeHost::ready();
    let mut notes = Notes::default();
    notes.contents.insert(KERNEL_PARAMETER.into(), Content { mode: 0, text: parameters(&machine).unwrap() });
    for (path, before, now) in files {
        if let Some(text) = before {
            notes.contents.insert((*path).into(), Content { mode: 0o644, text: (*text).into() });
        }
        if let Some(text) = now {
            machine.file(path, text);
        }
    }
    machine.file("/var/lib/kubewright/settled.json", serde_json::to_vec(&notes).unwrap());
    Testbed::new(machine)
}

/// Lists and reverts the drift, as `drift --revert` does.
pub(super) async fn revert_listed(context: Context<'_>) -> Result<Vec<Edit>, NodeError> {
    let shown: BTreeSet<Edit> = edits(context).await?.into_iter().collect();
    judge(context, DriftDecision::Rehearse(shown.clone())).await?;
    judge(context, DriftDecision::Revert(shown)).await?;
    edits(context).await
}

/// Lists and ignores the drift, as `drift --ignore-until` does.
async fn put_off(context: Context<'_>, until: &str) {
    let shown = edits(context).await.unwrap().into_iter().collect();
    judge(context, DriftDecision::Ignore { shown, until: until.parse().unwrap() }).await.unwrap();
}

#[test]
fn earlier_keys_are_not_put_back() {
    let testbed = changed(&[
        (
            ENCRYPTION,
            Some("kind: EncryptionConfiguration\nkey: old"),
            Some("kind: EncryptionConfiguration\nkey: new"),
        ),
        ("/etc/kubernetes/new.key", None, Some("-----BEGIN PRIVATE KEY-----")),
        ("/etc/kubernetes/tokens.csv", Some("stolen,admin,1"), None),
        (PARAMETERS, Some("net.ipv4.ip_forward = 1\n"), Some("net.ipv4.ip_forward = 0\n")),
    ]);
    let (left, host) = testbed.run(async |context| revert_listed(context).await.unwrap());
    let read = |path: &str| host.read(Path::new(path)).unwrap();
    assert_eq!(read(ENCRYPTION), Some(b"kind: EncryptionConfiguration\nkey: new".to_vec()));
    assert_eq!(read(PARAMETERS), Some(b"net.ipv4.ip_forward = 1\n".to_vec()));
    let expected = [
        "/etc/kubernetes/encryption.yaml has changed",
        "/etc/kubernetes/new.key is new",
        "/etc/kubernetes/tokens.csv is gone",
    ];
    assert_eq!(told(&left), expected);
}

#[test]
fn what_is_replaced_is_kept_aside_each_time() {
    let (old, first) = ("timeout: 1\n", "timeout: 2\n");
    let testbed = changed(&[(CRICTL, Some(old), Some(first)), (MINER, None, Some("{}"))]);
    let ((), host) = testbed.run(async |context| {
        revert_listed(context).await.unwrap();
        let second = FileSpec::new(Path::new(CRICTL), 0o644, b"timeout: 3\n");
        context.host.write_file(&second).unwrap();
        assert_eq!(revert_listed(context).await.unwrap(), []);
    });
    let read =
        |path: String| host.read(Path::new(&path)).unwrap().map(|text| String::from_utf8(text).unwrap());
    assert_eq!(read(CRICTL.into()).as_deref(), Some(old));
    let aside = ["etc_crictl.yaml", "etc_crictl.yaml.2", "etc_kubernetes_manifests_miner.yaml"]
        .map(|name| read(format!("{ASIDE}/{name}")).unwrap());
    assert_eq!(aside, [first, "timeout: 3\n", "{}"]);
}

#[test]
fn nothing_is_reverted_that_was_not_listed() {
    let testbed =
        changed(&[(CRICTL, Some("timeout: 1\ndebug: false\n"), Some("timeout: 2\ndebug: false\n"))]);
    testbed.run(async |context| {
        let read = || context.host.read(Path::new(CRICTL)).unwrap();
        put_off(context, "2999-01-01").await;
        assert_eq!(revert_listed(context).await.unwrap(), []);
        assert_eq!(read(), Some(b"timeout: 2\ndebug: false\n".to_vec()));
        // The same file gets a second change.
        let both = b"timeout: 2\ndebug: true\n";
        context.host.write_file(&FileSpec::new(Path::new(CRICTL), 0o644, both)).unwrap();
        let refused = revert_listed(context).await.unwrap_err();
        assert_eq!(refused.to_string(), "not all changes were listed: /etc/crictl.yaml: timeout is 2, was 1");
        assert_eq!(read(), Some(both.to_vec()));
        // The next run does not add the changes to the baseline either.
        settle(context, &edits(context).await.unwrap().into_iter().collect()).await.unwrap();
        put_off(context, "2000-01-01").await;
        assert_eq!(edits(context).await.unwrap().len(), 2);
    });
}

#[test]
fn nothing_is_accepted_that_was_not_listed() {
    let testbed = changed(&[
        (CRICTL, Some("timeout: 1\n"), Some("timeout: 2\n")),
        (PARAMETERS, Some("net.ipv4.ip_forward = 1\n"), Some("net.ipv4.ip_forward = 1\n")),
    ]);
    testbed.run(async |context| {
        let write = |path: &str, text: &str| {
            context.host.write_file(&FileSpec::new(Path::new(path), 0o644, text.as_bytes())).unwrap();
        };
        put_off(context, "2999-01-01").await;
        write(PARAMETERS, "net.ipv4.ip_forward = 0\n");
        let listed: BTreeSet<Edit> = edits(context).await.unwrap().into_iter().collect();
        assert_eq!(listed.len(), 1);
        write(FLAGS, "A=1\n");
        judge(context, DriftDecision::Accept(listed)).await.unwrap();
        assert_eq!(told(&edits(context).await.unwrap()), [format!("{FLAGS} is new")]);
        // An ignored change is listed again after its date.
        put_off(context, "2000-01-01").await;
        let listed = edits(context).await.unwrap();
        assert_eq!(told(&listed), ["/etc/crictl.yaml: timeout is 2, was 1", "/etc/default/kubelet is new"]);
        // The same file gets a second change.
        write(CRICTL, "timeout: 2\ndebug: true\n");
        let refused = judge(context, DriftDecision::Accept(listed.into_iter().collect())).await.unwrap_err();
        let expected = "not all changes were listed: /etc/crictl.yaml: debug is true, was not there";
        assert_eq!(refused.to_string(), expected);
        let listed = edits(context).await.unwrap();
        judge(context, DriftDecision::Accept(listed.into_iter().collect())).await.unwrap();
        assert_eq!(edits(context).await.unwrap(), []);
    });
}

#[test]
fn nothing_is_put_off_that_was_not_listed() {
    let testbed = changed(&[(CRICTL, Some("timeout: 1\n"), Some("timeout: 2\n"))]);
    testbed.run(async |context| {
        let shown: BTreeSet<Edit> = edits(context).await.unwrap().into_iter().collect();
        context.host.write_file(&FileSpec::new(Path::new(FLAGS), 0o644, b"A=1\n")).unwrap();
        judge(context, DriftDecision::Ignore { shown, until: "2999-01-01".parse().unwrap() }).await.unwrap();
        assert_eq!(told(&edits(context).await.unwrap()), [format!("{FLAGS} is new")]);
        // Ignoring the second change keeps the first one ignored.
        put_off(context, "2998-01-01").await;
        assert_eq!(edits(context).await.unwrap(), []);
        put_off(context, "2000-01-01").await;
        assert_eq!(edits(context).await.unwrap().len(), 2);
    });
}

#[test]
fn what_pod_networks_write_is_theirs() {
    let (former, present) = ("/etc/cni/net.d/10-flannel.conflist", "/etc/cni/net.d/10-calico.conflist");
    // Earlier releases recorded the Flannel file in the baseline.
    let testbed = changed(&[(former, Some("{}"), None), (present, None, Some("{}"))]);
    let (shown, host) = testbed.run(async |context| {
        let shown = edits(context).await.unwrap();
        revert_listed(context).await.unwrap();
        settle(context, &BTreeSet::new()).await.unwrap();
        assert!(!Notes::load(context).unwrap().unwrap().contents.contains_key(present));
        shown
    });
    assert_eq!(shown, []);
    assert_eq!(host.read(Path::new(former)).unwrap(), None);
    assert_eq!(host.read(Path::new(present)).unwrap(), Some(b"{}".to_vec()));
}

fn scheduler(arguments: &str) -> String {
    let command = format!("[kube-scheduler{arguments}]");
    format!("{{kind: Pod, spec: {{containers: [{{name: kube-scheduler, command: {command}}}]}}}}")
}

#[test]
fn files_that_a_manifest_needs_stay() {
    let hardened = scheduler(&format!(", --config={PROFILES}, --tls-cert-file=/a"));
    let profiles = "{kind: Policy, rules: []}";
    // The manifest is not reverted because it names a certificate path. If a run wrote it, it is not drift at all.
    for kept in [&scheduler(""), &hardened] {
        let testbed = changed(&[(SCHEDULER, Some(kept), Some(&hardened)), (PROFILES, None, Some(profiles))]);
        let ((), host) = testbed.run(async |context| {
            let shown = edits(context).await.unwrap().into_iter().filter(|edit| edit.place == PROFILES);
            judge(context, DriftDecision::Revert(shown.collect())).await.unwrap();
            revert_listed(context).await.unwrap();
        });
        assert_eq!(host.read(Path::new(PROFILES)).unwrap(), Some(profiles.into()));
        assert_eq!(host.read(Path::new(SCHEDULER)).unwrap(), Some(hardened.clone().into_bytes()));
    }
}

#[test]
fn nothing_comes_back_without_a_file_that_it_needs() {
    let (kept, present) = (scheduler(&format!(", --config={PROFILES}")), scheduler(""));
    // A file that may hold secrets is not restored.
    let testbed = changed(&[(SCHEDULER, Some(&kept), Some(&present)), (PROFILES, Some("a secret"), None)]);
    let (refused, host) = testbed.run(async |context| revert_listed(context).await.unwrap_err().to_string());
    assert_eq!(refused, format!("as it was, {SCHEDULER} needs {PROFILES}, which is gone"));
    assert_eq!(host.read(Path::new(SCHEDULER)).unwrap(), Some(present.into_bytes()));
}

#[test]
fn static_pods_do_not_come_back_beside_daemon_sets() {
    let pod = "{kind: Pod}";
    let mut testbed = changed(&[(SERVER, Some(pod), None)]);
    testbed.machine.file("/var/lib/kubewright/self-hosted/kube-apiserver.yaml", pod);
    let (refused, host) = testbed.run(async |context| revert_listed(context).await.unwrap_err().to_string());
    assert!(refused.contains("self-hosted"), "{refused}");
    assert_eq!(host.read(Path::new(SERVER)).unwrap(), None);
}

#[test]
fn an_object_is_replaced_as_it_was_shown() {
    const MAP: &str = "ConfigMap coredns";
    let object = |corefile: &str| json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "coredns", "namespace": "kube-system" }, "data": { "Corefile": corefile } });
    // `reads` is the number of reads before the object changes again. It is read for the listing, the dry run, the
    // revert and the replacement.
    let check = |reads: usize, expected: Result<(), &str>| {
        let present = Arc::new(Mutex::new((0, object("cache 5"))));
        let shared = Arc::clone(&present);
        let api = Api::reading(move |request, body| {
            let mut state = shared.lock().unwrap();
            match request {
                "GET configmaps/coredns" => {
                    state.0 += 1;
                    let is_other = state.0 > reads;
                    (200, if is_other { object("cache 7") } else { state.1.clone() })
                }
                "PUT configmaps/coredns" => {
                    state.1 = body.clone();
                    (200, body.clone())
                }
                _ => status(404, "NotFound"),
            }
        });
        let config = api.kubeconfig("");
        let testbed =
            changed(&[(ADMIN_KUBECONFIG, Some(&config), Some(&config)), (SERVER, Some(""), Some(""))]);
        testbed.run(async |context| {
            let mut notes = Notes::load(context).unwrap().unwrap();
            let kept = Content { mode: 0, text: json!({ "data": { "Corefile": "cache 30" } }).to_string() };
            notes.contents.insert(MAP.into(), kept);
            notes.save(context).unwrap();
            let done = revert_listed(context).await.map(drop).map_err(|e| e.to_string());
            assert_eq!(done, expected.map_err(str::to_owned));
            let aside = context.host.read(&Path::new(ASIDE).join("ConfigMap_coredns")).unwrap().unwrap();
            assert_eq!(String::from_utf8(aside).unwrap(), r#"{"data":{"Corefile":"cache 5"}}"#);
        });
        let replaced = if expected.is_ok() { "cache 30" } else { "cache 5" };
        assert_eq!(present.lock().unwrap().1, object(replaced));
    };
    check(usize::MAX, Ok(()));
    check(3, Err("not all changes were listed: ConfigMap coredns has changed just now"));
}

#[test]
fn an_earlier_kubeconfig_comes_back_with_the_present_credentials() {
    const CONFIG: &str = "/etc/kubernetes/x.conf";
    let config = |namespace: &str, key: &str| {
        format!(
            "{{kind: Config, contexts: [{{name: c, context: {{namespace: '{namespace}'}}}}], users: [{{name: u, user: {{client-key-data: {key}}}}}]}}"
        )
    };
    let testbed = changed(&[(CONFIG, Some(&config("a", "old")), Some(&config("b", "new")))]);
    let (left, host) = testbed.run(async |context| revert_listed(context).await.unwrap());
    assert_eq!(left, []);
    let text = String::from_utf8(host.read(Path::new(CONFIG)).unwrap().unwrap()).unwrap();
    assert!(text.contains("namespace: a") && text.contains("client-key-data: new"), "{text}");
}

#[test]
fn where_data_keys_and_servers_are_is_not_reverted() {
    let edit = |place: &str, field: Option<&str>, from: Option<&str>, to: Option<&str>| {
        let [field, from, to] = [field, from, to].map(|text| text.map(str::to_owned));
        Edit { place: place.into(), field, from, to }
    };
    let (etcd, server) = ("/etc/kubernetes/manifests/etcd.yaml", SERVER);
    for (place, field, is_final) in [
        (etcd, "spec.containers[etcd].command.data-dir", true),
        (etcd, "spec.volumes[etcd-data].hostPath.path", true),
        (etcd, "spec.containers[etcd].command.snapshot-count", false),
        (server, "spec.containers[kube-apiserver].command.encryption-provider-config", true),
        (server, "spec.volumes[enc].hostPath.path", true),
        (server, "spec.containers[kube-apiserver].volumeMounts[enc].mountPath", true),
        (server, "spec.containers[kube-apiserver].command.service-account-signing-key-file", true),
        (server, "spec.containers[kube-apiserver].command.etcd-servers", true),
        (server, "spec.containers[kube-apiserver].command.service-account-issuer", true),
        (server, "spec.containers[kube-apiserver].command.v", false),
        ("ConfigMap kubeadm-config", "data.ClusterConfiguration.etcd.local.dataDir", true),
        ("ConfigMap kubeadm-config", "data.ClusterConfiguration.controlPlaneEndpoint", true),
        ("ConfigMap kube-proxy", "data.kubeconfig.conf.clusters[default].cluster.server", true),
        ("/etc/kubernetes/kubelet.conf", "clusters[c].cluster.server", true),
        ("/etc/kubernetes/kubelet.conf", "clusters[c].cluster.certificate-authority-data", true),
        ("/var/lib/kubelet/config.yaml", "tlsCertFile", true),
        ("/var/lib/kubelet/config.yaml", "resolvConf", true),
        ("/var/lib/kubelet/config.yaml", "staticPodPath", true),
        ("/var/lib/kubelet/config.yaml", "maxPods", false),
        ("/etc/containerd/config.toml", "root", true),
        ("/etc/containerd/config.toml", "[debug] level", false),
        ("/etc/crio/crio.conf.d/a.conf", "[crio] runroot", true),
    ] {
        assert_eq!(edit(place, Some(field), Some("a"), Some("b")).is_final(), is_final, "{place} {field}");
    }
    // Some files hold all kubelet flags in one value, and an added subtree is reported as one change.
    let (flags, kubelet) = ("/var/lib/kubelet/kubeadm-flags.env", Some("KUBELET_KUBEADM_ARGS"));
    for (place, field, from, to, is_final) in [
        (flags, kubelet, Some("--root-dir=/a --v=2"), Some("--root-dir=/b --v=2"), true),
        (flags, kubelet, Some("--node-ip=10.0.0.1 --v=2"), Some("--node-ip=10.0.0.1 --v=4"), false),
        ("/etc/kubernetes/kubelet.conf", Some("clusters[b]"), None, Some("cluster.server: x, name: b"), true),
        (etcd, None, Some("there"), None, true),
        (SERVER, None, None, Some("there"), true),
        (MINER, None, None, Some("there"), false),
        ("DaemonSet kube-proxy", None, Some("there"), None, true),
        ("ClusterRoleBinding kubeadm:cluster-admins", Some("subjects[eve]"), Some("kind: User"), None, true),
        ("ClusterRoleBinding kubeadm:cluster-admins", Some("subjects[eve]"), None, Some("kind: User"), false),
    ] {
        assert_eq!(edit(place, field, from, to).is_final(), is_final, "{place} {from:?} {to:?}");
    }
}

#[test]
fn notes_of_earlier_releases_still_count() {
    let mut machine = FakeHost::ready();
    machine
        .file("/var/lib/kubewright/settled.json", stored("settled.json"))
        .file(
            "/etc/kubernetes/user.kubeconfig",
            "apiVersion: v1\nkind: Config\nusers:\n- name: a\n  user:\n    token: new\n",
        )
        .file("/etc/crictl.yaml", "timeout: 2\n")
        .file("/var/lib/kubelet/config.yaml", format!("{KUBELET}maxPods: 60\nport: 1\n"));
    Testbed::new(machine).run(async |context| {
        let found = told(&edits(context).await.unwrap());
        // The other changes are ignored.
        assert_eq!(found, ["/var/lib/kubelet/config.yaml: port is 1, was not there"]);
    });
}

#[test]
fn a_damaged_baseline_is_what_its_row_says() {
    damage_in_turn(Note::Baseline, &stored("settled.json"), async |context| {
        Notes::load(context).map(|notes| notes.is_some())
    });
}

#[test]
fn no_change_shows_a_secret() {
    let layout = NodeLayout::observe(&FakeHost::ready());
    let mut places: Vec<String> = layout.places().map(|place| place.path.display().to_string()).collect();
    let files = ["/etc/kubernetes/a", "/etc/kubernetes/a.conf", "/etc/kubernetes/manifests/a.yaml"];
    places.extend(files.map(String::from));
    let objects = ["ConfigMap coredns", "ConfigMap kube-proxy"];
    for (text, secret) in planted() {
        let state = |text: &str| -> BTreeMap<String, Content> {
            let files = places.iter().map(|place| ((*place).to_owned(), content(text)));
            let object = json!({ "data": { "Corefile": text, "config.conf": text, "a": text } });
            let objects =
                objects.map(|name| (name.to_owned(), Content { mode: 0, text: object.to_string() }));
            files.chain(objects).collect()
        };
        for (before, now) in [(state(&text), state("a: 1\n")), (state("a = 1\n"), state(&text))] {
            let edits: Vec<Edit> = compare(&before, &now).iter().map(Edit::for_readers).collect();
            assert!(edits.len() > places.len(), "{edits:?}");
            let shown = format!("{}\n{}", told(&edits).join("\n"), serde_json::to_string(&edits).unwrap());
            assert_hidden(&shown, &text, &secret);
        }
    }
}
