//! A Windows machine is prepared, joins, is upgraded, leaves, and is restored.

use std::time::Instant;

use lab::cluster::TestCluster as _;
use serde_json::{Value, json};

use super::stage::{ADMINISTRATOR, KUBEADM, KUBEWRIGHT, NODE, RESTART_NEEDED, Stage, UNDO, UNPREPARE};
use super::wine::ending;
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

type Step = fn(&Stage<'_>) -> Result<(), Error>;

/// Each step needs the ones before it.
const STEPS: [(&str, Step); 8] = [
    ("`node prepare` asks for a restart, resumes after it, and then changes nothing", prepare),
    ("`version`, `config print` and `token list` work", small_commands),
    ("`join` refuses an API server that claims to be v1.16", old_server),
    ("`join`, then `undo`: the machine is as it was", join_and_undo),
    ("`kubeadm.exe join`: the fake kubelet registers its Node, also after a restart of Wine", join),
    ("`windows start` starts the fakes of Flannel and kube-proxy", |stage| stage.start_network().map(drop)),
    ("`upgrade node --drain --bundle` evicts a Pod and replaces the kubelet", upgrade),
    ("`kubeadm.exe reset` stops the kubelet and removes its files", reset),
];

pub fn run(stage: &Stage<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let plain = stage.describe()?;
    for (what, step) in STEPS {
        let begin = Instant::now();
        step(stage)?;
        story.tell(what, &format!("yes, in {:.0} s", begin.elapsed().as_secs_f64()));
    }
    stage.wine.succeed(UNPREPARE)?;
    stage.describe()?.expect("the machine is as it was before `node prepare`", &plain)?;
    story.tell("`node unprepare` removes programs, services and firewall rules, and itself", "yes");
    Ok(())
}

fn prepare(stage: &Stage<'_>) -> Result<(), Error> {
    let line = format!("{} --output=json", stage.prepare_line());
    for run in ["the first run", "a second run before the restart"] {
        let output = stage.wine.run(&[], &line)?;
        expect(&format!("{run} ends with 3010"), output.status == RESTART_NEEDED, &ending(&output))?;
    }
    stage.wine.restart()?;
    for (fact, changes) in
        [("the run after the restart changes the machine", true), ("a further run does not", false)]
    {
        let text = stage.wine.succeed(&line)?;
        let last: Value =
            text.lines().last().and_then(|line| serde_json::from_str(line).ok()).unwrap_or_default();
        expect(fact, last["report"]["changed"] == changes, &text)?;
    }
    expect_lines(
        stage,
        &[
            "service containerd runs; at boot: true;",
            "service kubelet does not run; at boot: false; needs [containerd]",
            "firewall TCP 10250; ",
            "firewall UDP 4789; ",
        ],
    )
}

fn small_commands(stage: &Stage<'_>) -> Result<(), Error> {
    for (line, expected) in [
        (format!("{KUBEADM} version --output=json"), "windows/amd64"),
        (format!("{KUBEADM} config print join-defaults"), "npipe:////./pipe/containerd-containerd"),
        (format!("{KUBEADM} token list {ADMINISTRATOR}"), stage.token.as_str()),
    ] {
        let text = stage.wine.succeed(&line)?;
        expect(&format!("`{line}` prints {expected}"), text.contains(expected), &text)?;
    }
    Ok(())
}

fn old_server(stage: &Stage<'_>) -> Result<(), Error> {
    let (before, file) = (stage.describe()?, r"C:\test\old.conf");
    let line = format!(r"C:\test\old-server.exe {file} {KUBEWRIGHT} join --discovery-file {file}");
    let output = stage.wine.run(&[], &line)?;
    let is_refused = !output.success() && output.both().contains("v1.16.15");
    expect("the refusal names the server's version", is_refused, &ending(&output))?;
    stage.describe()?.expect("a refused `join` changes nothing", &before)
}

fn join_and_undo(stage: &Stage<'_>) -> Result<(), Error> {
    let before = stage.describe()?;
    stage.wine.succeed(&stage.join_line(KUBEWRIGHT))?;
    stage.wait_for_node(&stage.versions.old)?;
    stage.wine.succeed(UNDO)?;
    stage.cluster.kubectl(&["delete", "node", "--ignore-not-found", NODE])?;
    stage.describe()?.expect("`undo` restores the machine", &before)
}

fn join(stage: &Stage<'_>) -> Result<(), Error> {
    stage.wine.succeed(&stage.join_line(KUBEADM))?;
    stage.wait_for_node(&stage.versions.old)?;
    let (node, address) = (stage.node()?, stage.cluster.machine(NODE)?.addresses().v4.to_string());
    expect(
        "the Node has the machine's address",
        node["status"]["addresses"][0]["address"] == address,
        &node.to_string(),
    )?;
    // The fake registers its Node at each start, so the Node shows that the service starts by itself.
    stage.cluster.kubectl(&["delete", "node", NODE])?;
    stage.wine.restart()?;
    stage.wait_for_node(&stage.versions.old)
}

fn upgrade(stage: &Stage<'_>) -> Result<(), Error> {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": "evicted" },
        "spec": { "nodeName": NODE, "containers": [{ "name": "never-run", "image": "never-pulled.invalid/image" }] },
    });
    stage.cluster.apply(&pod.to_string())?;
    stage.wine.succeed(&stage.upgrade_line())?;
    stage.wait_for_node(&stage.versions.new)?;
    let pods = stage.cluster.list(&["pods"])?;
    expect("the Pod was evicted", pods.is_empty(), &Value::Array(pods).to_string())
}

fn reset(stage: &Stage<'_>) -> Result<(), Error> {
    stage.wine.succeed(&format!("{KUBEADM} reset --force"))?;
    for file in ["etc/kubernetes/kubelet.conf", "etc/kubernetes/pki/ca.crt", "var/lib/kubelet/pki"] {
        expect(&format!("{file} is removed"), !stage.wine.path(file).exists(), "it exists")?;
    }
    expect_lines(stage, &["service kubelet does not run; at boot: false;"])
}

fn expect_lines(stage: &Stage<'_>, beginnings: &[&str]) -> Result<(), Error> {
    let found = stage.describe()?;
    beginnings
        .iter()
        .try_for_each(|line| expect(line, !found.line(line).is_empty(), &format!("{:#?}", found.0)))
}
