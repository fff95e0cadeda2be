//! A cluster with an `EncryptionConfiguration` of its own is taken over and restored. Then it gets a second control-plane node, a new
//! key, a KMS, and no encryption.

use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::Cluster;
use dev::cluster::kubeadm_config::add_fields;
use dev::machine::Machine;
use serde_json::Value;

use super::{Load, SNAPSHOT, WITNESS, expect_readable, expect_stored, kill_after, refused, shell, succeed};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

const SECRETS: usize = 100;
const WIDGETS: &str = "example.com/widgets";
const OWN_FILE: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
  - identity: {}
";
const OWN_SETTINGS: &str = "apiServer:
  extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/pki/own.yaml}]
";
const DEFINITION: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {kind: Widget, plural: widgets}
  scope: Namespaced
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";
const WIDGET: &str = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: one}, spec: {size: 3}}";
const ENABLE_KMS: &str = "encryption enable --yes --kms unix:///run/kms/kms.sock";
const START_KMS: &str = "systemd-run --unit kms witness kms /run/kms/kms.sock; until [ -S /run/kms/kms.sock ]; do sleep 0.1; done";
const STOP_KMS: &str = "systemctl stop kms; rm /run/kms/kms.sock";
const WAIT: &str = "--wait 10m";

pub fn run(cluster: &Cluster<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let (first, second) = (cluster.first()?, &cluster.machine("cp2")?);
    taken_over(cluster, first, story)?;
    restored(first, story)?;
    cluster.join(second, &cluster.join_ticket(true)?)?;
    expect_readable(second, SECRETS)?;
    story.tell("a control-plane node joins", "it has the keys, and reads all Secrets");

    let load = Load::begin(second, SECRETS)?;
    not_reloading([first, second], story)?;
    story.tell("meanwhile, on the second node", &load.end()?);
    failing_kms([first, second], story)?;
    upgraded(second, story)?;
    rotated_kms([first, second], story)?;

    let took = together([first, second], "encryption disable --yes")?;
    expect_all([first, second], "")?;
    story.tell(
        "`disable`, and `continue --wait` on the other node",
        &format!("{took} s; no value is encrypted"),
    );
    Ok(())
}

fn taken_over(cluster: &Cluster<'_>, first: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    shell(first, "mkdir -p /etc/kubernetes/pki")?;
    first.write_file("/etc/kubernetes/pki/own.yaml", OWN_FILE.as_bytes(), 0o600)?;
    cluster.init_with(&add_fields(&cluster.init_config()?, "ClusterConfiguration", OWN_SETTINGS))?;
    cluster.apply(DEFINITION)?;
    shell(first, &format!("{WITNESS} fill {SECRETS}"))?;
    cluster.kubectl(&["wait", "--for", "condition=Established", "crd/widgets.example.com"])?;
    cluster.apply(&format!("---\n{WIDGET}"))?;
    let widget = || {
        Ok::<_, Error>(
            cluster.kubectl(&["get", "widget", "one", "--output", "json", "--show-managed-fields"])?.text(),
        )
    };
    let without_version =
        |text: String| text.lines().filter(|line| !line.contains("resourceVersion")).collect::<String>();
    let before = without_version(widget()?);
    shell(first, "kubewright certs certificate-key >/root/key")?;
    succeed(first, &format!("etcd snapshot save {SNAPSHOT} --with-pki --key-file /root/key"))?;
    succeed(first, "encryption enable --yes --provider secretbox --resources widgets.example.com")?;
    expect_all([first], "secretbox")?;
    let after = without_version(widget()?);
    expect("rewriting changes nothing in an object", before == after, &after)?;
    story.tell(
        "`enable` with another provider and a custom resource, where an administrator has encrypted Secrets",
        "the file is taken over; all are under the new key",
    );
    Ok(())
}

/// The snapshot has Secrets under the key that was dropped, and a custom resource that is not encrypted.
fn restored(node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    const PROCESSES: &str = "pgrep -x 'etcd|kube-apiserver|kubelet'";
    const FILE: &str = "sha256sum /etc/kubernetes/pki/kubewright-encryption.yaml";
    let (processes, file) = (shell(node, PROCESSES)?, shell(node, FILE)?);
    refused(node, &format!("etcd restore {SNAPSHOT} --yes --force"), "encryption.snapshot-unreadable")?;
    let after = shell(node, PROCESSES)?;
    expect("nothing was stopped", after == processes, &after)?;
    story.tell("`etcd restore` of a snapshot from before, without its keys", "refused; nothing stops");

    let printed = succeed(node, &format!("etcd restore {SNAPSHOT} --yes --key-file /root/key"))?;
    expect("the borrowed key is dropped again", shell(node, FILE)? == file, &printed)?;
    expect_all([node], "secretbox")?;
    story.tell("the same with `--key-file`", "restored; all are under the current key");
    Ok(())
}

/// The API server of the second node does not see what is written, because its host has another directory in that place.
fn not_reloading(nodes @ [first, second]: [&Machine; 2], story: &mut Story<'_>) -> Result<(), Error> {
    let (_, old) = expect_stored(first, "secrets", "secretbox")?;
    shell(second, "cp -a /etc/kubernetes/pki /root/pki; mount --bind /root/pki /etc/kubernetes/pki")?;
    let begun = report(first, "encryption rotate --yes")?;
    expect("the second node is next", begun["otherNodes"][0] == second.name(), &begun.to_string())?;
    let plan = shell(
        first,
        "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get cm kubewright-encryption -o jsonpath='{.data.*}' | base64 -d | grep -ac secret || true",
    )?;
    expect("the stored plan is not readable", plan.trim() == "0", &plan)?;
    refused(second, "encryption continue --timeout 70s", "encryption.not-loaded")?;
    refused(first, "encryption continue --wait 5s", "encryption.not-loaded")?;
    expect_all(nodes, &old)?;
    story.tell(
        "`rotate` while one API server does not reload",
        "stops in step 1; nothing is written with the new key",
    );

    shell(second, "umount --lazy /etc/kubernetes/pki")?;
    let (begin, mut runs, mut next) = (Instant::now(), 0, Some(second));
    while let Some(node) = next.filter(|_| runs < 10) {
        let ended = report(node, "encryption continue")?;
        next = nodes.into_iter().find(|node| ended["otherNodes"][0] == node.name());
        runs += 1;
    }
    expect("the change ends", next.is_none(), "further nodes are named")?;
    let (_, new) = expect_stored(first, "secrets", "secretbox")?;
    expect("the key is another one", new != old, &new)?;
    expect_all(nodes, &new)?;
    let took = begin.elapsed().as_secs();
    story.tell(
        "then `continue` on whichever node is named",
        &format!("{runs} runs, {took} s; all are under the new key"),
    );
    Ok(())
}

fn failing_kms(nodes @ [first, second]: [&Machine; 2], story: &mut Story<'_>) -> Result<(), Error> {
    refused(first, ENABLE_KMS, "encryption.kms")?;
    for node in nodes {
        node.write_file("/root/kms-keys", b"kms-key-1", 0o600)?;
        shell(node, START_KMS)?;
    }
    kill_after(first, ENABLE_KMS, "step 1 of 3", Duration::ZERO)?;
    // Both nodes want to restart their API servers now. Their runs end when the rewriting is about to begin.
    let line = format!("encryption continue {WAIT}");
    both(
        || kill_after(first, &line, "has loaded", Duration::ZERO).map(drop),
        || kill_after(second, &line, "has loaded", Duration::ZERO).map(drop),
    )?;
    shell(first, STOP_KMS)?;
    refused(first, &line, "encryption.kms")?;
    nodes.iter().try_for_each(|node| expect_readable(node, SECRETS))?;
    story.tell(
        "`enable --kms`, and the plugin of one node ends in step 2",
        "the run stops; all Secrets are readable on both nodes",
    );
    shell(first, START_KMS)?;
    together(nodes, "encryption continue")?;
    expect_all(nodes, "kms-key-1")?;
    story.tell("then the plugin starts again, and `continue`", "all are under the key of the KMS");
    Ok(())
}

fn upgraded(node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    const WIRING: &str =
        "grep -e encryption-provider -e kms /etc/kubernetes/manifests/kube-apiserver.yaml | sort";
    let before = shell(node, WIRING)?;
    let printed = succeed(node, "upgrade node phase control-plane --certificate-renewal=false")?;
    let after = shell(node, WIRING)?;
    expect(
        "an upgrade keeps arguments and volumes",
        before == after && after.lines().count() == 6,
        &format!("{after}{printed}"),
    )?;
    story.tell("`upgrade node` renders the manifests again", "arguments and the volume of the socket stay");
    Ok(())
}

fn rotated_kms(nodes @ [first, _]: [&Machine; 2], story: &mut Story<'_>) -> Result<(), Error> {
    let have = |keys: &str| {
        nodes.iter().try_for_each(|node| node.write_file("/root/kms-keys", keys.as_bytes(), 0o600))
    };
    succeed(first, &format!("etcd snapshot save {SNAPSHOT}"))?;
    have("kms-key-2 kms-key-1")?;
    let begin = Instant::now();
    succeed(first, "encryption rotate --yes")?;
    let took = begin.elapsed().as_secs();
    have("kms-key-2")?;
    expect_all(nodes, "kms-key-2")?;
    story.tell(
        "a new key in the KMS, and `rotate` on one node",
        &format!("{took} s; all are under the new key"),
    );
    refused(first, &format!("etcd restore {SNAPSHOT} --yes --force"), "encryption.snapshot-unreadable")?;
    story.tell("`etcd restore` of a snapshot whose key the KMS has deleted", "refused");
    Ok(())
}

/// Makes sure that everything is stored with a prefix, and that all nodes read it.
fn expect_all<const N: usize>(nodes: [&Machine; N], prefix: &str) -> Result<(), Error> {
    for node in nodes {
        expect_stored(node, "secrets", prefix)?;
        expect_stored(node, WIDGETS, prefix)?;
        expect_readable(node, SECRETS)?;
    }
    Ok(())
}

/// The report of a command that succeeds.
fn report(node: &Machine, line: &str) -> Result<Value, Error> {
    let printed = succeed(node, &format!("{line} --output json"))?;
    let last: Value = serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap_or_default();
    expect("the last event is the report", last["event"] == "report", &printed)?;
    Ok(last["report"].clone())
}

/// Begins a change on the first node, and lets both nodes finish it at the same time. Returns the seconds that this took.
fn together([first, second]: [&Machine; 2], line: &str) -> Result<u64, Error> {
    let (begin, resume) = (Instant::now(), format!("encryption continue {WAIT}"));
    kill_after(first, line, " of 3", Duration::ZERO)?;
    both(|| succeed(first, &resume).map(drop), || succeed(second, &resume).map(drop))?;
    succeed(second, "encryption status")?;
    Ok(begin.elapsed().as_secs())
}

fn both(
    one: impl FnOnce() -> Result<(), Error>,
    other: impl FnOnce() -> Result<(), Error> + Send,
) -> Result<(), Error> {
    thread::scope(|scope| {
        let other = scope.spawn(other);
        one().and(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
