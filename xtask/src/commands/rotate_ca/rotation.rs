//! One whole rotation, while clients ask that know only the old CA, only the new one, or what a Pod has.

use std::time::{Duration, Instant};

use dev::cluster::KUBEWRIGHT;
use lab::cluster::{TestCluster as _, check_network};
use serde_json::{Value, json};

use super::clients::{Client, Connections, Identity};
use super::stage::{COMMAND_TIMEOUT, LATECOMER, Stage, attempt, report, rotate, script};
use super::traces::{Generation, check_gone};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{eventually, on_each};
use crate::story::Story;

/// The clients go on until they have sent so many requests.
const REQUESTS: usize = 20_000;
/// How long the only API server may be away when it restarts.
const LONGEST_RESTART: Duration = Duration::from_secs(15);
/// How long a forgotten client may be refused.
const LONGEST_REFUSAL: Duration = Duration::from_secs(70);
const FINISH: [&str; 4] = ["--trial", "20s", "--restart-workloads", "--accept-loss"];

pub fn run(stage: &Stage<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let first = stage.cluster.first()?;
    script(first, "mkdir -p /root/.kube && cp /etc/kubernetes/admin.conf /root/.kube/config")?;
    let (pod, token) = make_dependents(stage)?;
    let (old_keys, old) = (Generation::current(stage)?, Identity::of_administrator(stage, "old")?);
    let old_token = old.with_token("token", &token)?;
    expect("the search finds the CAs", old_keys.places(stage)?.len() > 10, "hardly anything")?;
    let new = replace(stage, &old, &pod, story)?;
    expect("the token of a Secret works until `finish`", old_token.ask()? == "200", "a refusal")?;
    check_listed(stage, story)?;
    forget_a_client(stage, &old, story)?;

    let begin = Instant::now();
    stage.follow(&rotate, None, Some(&FINISH))?;
    story.tell("`finish` on all control-plane nodes, with a trial of 20 s", &seconds(begin.elapsed()));
    let answers = [old.ask()?, old.ask_anybody()?, old_token.ask_anybody()?, new.ask()?];
    expect(
        "the old CA, certificate and token are refused",
        answers == ["000", "401", "401", "200"],
        &answers.join(" "),
    )?;
    check_gone(stage, &old_keys)?;
    let renewed = new.with_token("token", &secret_token(stage)?)?;
    expect("the Secret has a new token", renewed.ask()? == "200", "a refusal")?;
    script(first, "kubectl --kubeconfig /root/.kube/config get nodes")?;
    stage.cluster.wait_for_nodes(COMMAND_TIMEOUT)?;
    check_network(&stage.cluster, &mut |_: &str| {})?;
    story.tell(
        "afterwards",
        "the old CA, certificate and token are refused; no file but `former-roots.pem`, no value of etcd and no served chain has an old CA \
         or key; Services, DNS, `logs` and `exec` work",
    );
    Ok(())
}

/// Everything before `finish`. Returns a client of the new CA.
fn replace(
    stage: &Stage<'_>,
    old: &Identity,
    pod: &Identity,
    story: &mut Story<'_>,
) -> Result<Identity, Error> {
    let (first, ticket) = (stage.cluster.first()?, stage.cluster.join_ticket(false)?);
    let mut clients = Vec::new();
    let mut add = |who: &'static str, identity: &Identity| -> Result<(), Error> {
        clients.push((who, [identity.begin(Connections::Kept)?, identity.begin(Connections::New)?]));
        Ok(())
    };
    add("that know only the old CA", old)?;
    add("with a Pod's token and its CA from before, through the Service", pod)?;
    let begin = Instant::now();
    let started = rotate(first, &["start", "--yes"])?;
    stage.follow(&rotate, started["certificateKey"].as_str(), None)?;
    story.tell("`start`, and `continue` on all nodes", &seconds(begin.elapsed()));
    let new = Identity::of_administrator(stage, "new")?;
    add("that know only the new CA", &new)?;

    let latecomer = stage.cluster.machine(LATECOMER)?;
    stage.join(&latecomer, &ticket)?;
    let begin_of_worker = Instant::now();
    rotate(&latecomer, &["continue"])?;
    story.tell(
        "a worker joins with a command from before; its `continue`",
        &seconds(begin_of_worker.elapsed()),
    );
    for name in ["apiserver", "admin.conf", "etcd-peer"] {
        first.command(&[KUBEWRIGHT, "certs", "renew", name, "--restart-components=false"]).succeed()?;
    }
    script(first, "cp /etc/kubernetes/admin.conf /root/.kube/config")?;
    eventually(COMMAND_TIMEOUT, || {
        let counts = clients.iter().flat_map(|(_, pair)| pair).map(Client::count);
        expect("the clients keep asking", counts.sum::<Result<usize, _>>()? >= REQUESTS, "too few requests")
    })?;
    clients.into_iter().try_for_each(|(who, pair)| judge(stage, who, pair, story))?;
    Ok(new)
}

fn judge(stage: &Stage<'_>, who: &str, clients: [Client; 2], story: &mut Story<'_>) -> Result<(), Error> {
    let (mut total, mut failed, mut outage) = (0, Vec::new(), Duration::ZERO);
    for client in clients {
        let requests = client.end()?;
        total += requests.total;
        failed.extend(requests.failed);
        outage = outage.max(requests.outage);
    }
    let seen = format!("{} of {total} requests failed; longest outage {}", failed.len(), seconds(outage));
    story.tell(&format!("clients {who}"), &seen);
    let is_alone = stage.control_planes().len() == 1;
    failed.sort();
    failed.dedup();
    let is_good = failed.is_empty() || (is_alone && outage <= LONGEST_RESTART);
    stage.aim(
        "no request fails but for 15 s while the only API server restarts",
        is_good,
        &format!("statuses {}", failed.join(", ")),
    );
    Ok(())
}

/// A Deployment on the first worker, and a Secret with a token. Both may read Namespaces.
fn make_dependents(stage: &Stage<'_>) -> Result<(Identity, String), Error> {
    let cluster = &stage.cluster;
    let image = cluster.images().iter().find(|image| image.reference.contains("/pause:"));
    let labels = json!({ "app": "client" });
    let spec = json!({ "nodeName": "w1", "containers": [{ "name": "client", "image": image.map(|it| &it.reference) }] });
    let annotations = json!({ "kubernetes.io/service-account.name": "default" });
    let items = json!([
        { "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "client" },
          "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": spec } } },
        { "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
          "metadata": { "name": "deploy-token", "annotations": annotations } },
    ]);
    cluster.kubectl(&[
        "create",
        "clusterrolebinding",
        "client",
        "--clusterrole=cluster-admin",
        "--serviceaccount=default:default",
    ])?;
    cluster.apply(&json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string())?;
    cluster.wait_for_pods(&["--selector", "app=client"], COMMAND_TIMEOUT)?;
    let uid = cluster.kubectl(&[
        "get",
        "pods",
        "--selector",
        "app=client",
        "--output=jsonpath={.items[0].metadata.uid}",
    ])?;
    Ok((Identity::of_pod(stage, "pod", uid.text().trim())?, secret_token(stage)?))
}

fn secret_token(stage: &Stage<'_>) -> Result<String, Error> {
    let template = "--output=go-template={{.data.token | base64decode}}";
    Ok(stage.cluster.kubectl(&["get", "secret", "deploy-token", template])?.text())
}

/// `finish` refuses while a Pod and a token are listed.
fn check_listed(stage: &Stage<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let status = stage.status()?;
    let is_pod = |name: &Value| name.as_str().is_some_and(|name| name.starts_with("default/client-"));
    let lists_pod =
        status["pods"].as_array().is_some_and(|pods| matches!(pods.as_slice(), [pod] if is_pod(pod)));
    let lists_both = lists_pod && status["tokenSecrets"] == json!(["default/deploy-token"]);
    expect("`status` lists the Pod and the Secret", lists_both, &status.to_string())?;
    let refusal = attempt(stage.cluster.first()?, &["finish", "--yes"], &[])?;
    expect(
        "`finish` refuses",
        report(&refusal)["error"]["code"] == "rotation.still-needed",
        &refusal.both(),
    )?;
    story.tell("`finish` with a Pod and a token from before", "refused, and both are named");
    Ok(())
}

/// A client that no list has is found by the trial.
fn forget_a_client(stage: &Stage<'_>, old: &Identity, story: &mut Story<'_>) -> Result<(), Error> {
    let client = old.begin(Connections::Kept)?;
    let words = [&["finish", "--yes"][..], &FINISH].concat();
    let outputs = on_each(stage.control_planes(), |machine| attempt(machine, &words, &[]));
    let reports =
        outputs.into_iter().map(|output| Ok(report(&output?))).collect::<Result<Vec<Value>, Error>>()?;
    let all = Value::from(reports.clone()).to_string();
    expect(
        "all nodes go back",
        reports.iter().all(|it| it["error"]["code"] == "rotation.turned-away"),
        &all,
    )?;
    let is_named = all.contains("(Node w1) does not trust");
    expect("the client is named, unless profiling is off", is_named != stage.is_hardened, &all)?;
    expect("the old CA is back", old.ask()? == "200", "a refusal")?;
    let outage = client.end()?.outage;
    let how = if is_named { "found and named" } else { "found and counted" };
    story.tell(
        "`finish` with a forgotten client",
        &format!("{how}; its longest outage was {}", seconds(outage)),
    );
    stage.aim("the old CA is back within 70 s", outage <= LONGEST_REFUSAL, &seconds(outage));
    Ok(())
}

pub fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}
