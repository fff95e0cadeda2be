//! `cargo xtask campaign endpoint-failover`: a cluster with one control-plane node and no control-plane endpoint gets an endpoint
//! and two more control-plane nodes. It loses each of the three for a while, and finally the first one for good. A client
//! reads and writes throughout.
//!
//! The scenario runs once with a proxy on every node, and once with a virtual address.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::API_PORT;
use dev::cluster::{Cluster, ClusterError, ClusterSpec, Endpoint, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::Machine;
use lab::cluster::{EtcdMember, TestCluster as _};
use lab::machine::TestMachine as _;

use super::test::expect;
use super::writer::{Reads, Writer};
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{eventually, prepared_machines, shell};
use crate::story::Story;

pub const FLAGS: &[Flag] = &[VERSION, WRITE, BUILD];

const CLUSTER: &str = "endpoints";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);

/// The kinds of endpoint, with their names, and their titles in the results.
const KINDS: [(&str, Endpoint, &str); 2] = [
    ("proxy", Endpoint::Local, "With a proxy on every node"),
    ("virtual", Endpoint::Virtual, "With a virtual address"),
];

/// The longest allowed time without an acknowledged write when a machine or an API server fails.
const OUTAGE: Duration = Duration::from_secs(5);
/// The number of connections that are opened at once.
const CROWD: usize = 3000;

/// Searches a node's configuration and certificates for `$address`. etcd's manifest is skipped, because its arguments for
/// the first start have no effect afterwards.
const TRACES: &str = "
for file in /etc/kubernetes/*.conf /var/lib/kubelet/*.yaml /etc/kubernetes/manifests/kube-*.yaml /etc/kubewright/*; do
    [ -e \"$file\" ] && grep --with-filename --fixed-strings --word-regexp \"$address\" \"$file\"
done
for file in $(find /etc/kubernetes/pki -name '*.crt'); do
    openssl x509 -noout -text -in \"$file\" | grep --fixed-strings --word-regexp \"$address\" | sed \"s|^|$file: |\"
done
true";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let version = &set.version;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        control_planes: 3,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let mut tables = String::new();
    for (_, kind, title) in arguments.parts(KINDS, |it| it.0)? {
        let cluster = prepared_machines(&lab, &set, &spec)?;
        let mut story = Story::begin(&progress);
        let endpoint = grow(&cluster, &program, kind, &mut story)?;
        lose_each(&cluster, &endpoint, &mut story)?;
        hang(&cluster, &endpoint, &mut story)?;
        kill_proxies(&cluster, &endpoint, &mut story)?;
        crowd(&cluster, &endpoint, &mut story)?;
        leave(&cluster, &endpoint, kind, &mut story)?;
        tables.push_str(&format!("\n{title}:\n\n| what happens | result |\n|---|---|\n{}", story.rows()));
    }
    let body = format!(
        "A cluster of {version} with one control-plane node and a worker was made without a control-plane endpoint. It gets an endpoint and two \
         more control-plane nodes, and then each of them loses power. All the while a client on the worker writes and reads back some ten times a \
         second. No acknowledged write was lost, no read returned an older value, and every failed request could be repeated.\n{tables}"
    );
    publish(&arguments, "endpoint-failover", &body, true)
}

/// Grows the cluster from one control-plane node to three. Returns the endpoint.
fn grow(
    cluster: &Cluster<'_>,
    program: &std::path::Path,
    kind: Endpoint,
    story: &mut Story<'_>,
) -> Result<String, Error> {
    let (first, worker) = (cluster.first()?, worker(cluster)?);
    cluster.init()?;
    let ticket = cluster.join_ticket(false)?;
    cluster.join(worker, &ticket)?;
    cluster.kubectl(&["create", "configmap", "clock"])?;
    let writer = Writer::begin_on(worker, first, "", Reads::Each)?;
    let begin = Instant::now();
    let endpoint = cluster.provide_endpoint(program, kind)?;
    worker.copy_in(program, KUBEWRIGHT, 0o755)?;
    timed(story, "`endpoint set` on the control-plane node", first, &["endpoint", "set", &endpoint])?;
    timed(story, "`endpoint set` on the worker", worker, &["endpoint", "set"])?;
    let ticket = cluster.join_ticket(true)?;
    for machine in cluster.machines_of(Role::ControlPlane).skip(1) {
        let begin = Instant::now();
        cluster.join(machine, &ticket)?;
        story.tell(&format!("`join --control-plane` of {}", machine.name()), &seconds(begin));
    }
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    check_members(cluster, first, 3)?;
    story.tell("all steps above, until all nodes are Ready", &seconds(begin));
    let writes = writer.end(cluster)?;
    check_refused(&writes.refused)?;
    story.tell(
        "longest time without an acknowledged write, for a client of the earlier address",
        &outage(writes.outage),
    );
    Ok(endpoint)
}

/// Cuts the power of each control-plane machine in turn, and starts it again.
fn lose_each(cluster: &Cluster<'_>, endpoint: &str, story: &mut Story<'_>) -> Result<(), Error> {
    let machines: Vec<&Machine> = cluster.machines_of(Role::ControlPlane).collect();
    for machine in &machines {
        let other = machines.iter().find(|other| other.name() != machine.name()).copied().unwrap_or(machine);
        let mut writer = Writer::begin_on(
            worker(cluster)?,
            cluster.first()?,
            &format!("https://{endpoint}"),
            Reads::Each,
        )?;
        std::thread::sleep(Duration::from_secs(2));
        machine.kill().map_err(dev::machine::ExecError::from)?;
        std::thread::sleep(Duration::from_secs(20));
        let begin = Instant::now();
        cluster.claim().start(machine).map_err(ClusterError::from)?;
        wait_for_members(other, machines.len())?;
        // The Node stays Ready during so short a loss, so only the API server can tell that it is back.
        wait_for_api_server(machine, &format!("{}:{API_PORT}", machine.addresses().v4))?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        let back = seconds(begin);
        let writes = writer.stop()?;
        check_refused(&writes.refused)?;
        within(writes.outage)?;
        let text = format!(
            "{}. The machine starts again: after {back}, its API server is ready and its etcd member votes",
            outage(writes.outage)
        );
        story.tell(
            &format!("power loss of {} for 20 s: longest time without an acknowledged write", machine.name()),
            &text,
        );
    }
    Ok(())
}

/// Suspends each API server process in turn, while its machine keeps accepting connections for it.
fn hang(cluster: &Cluster<'_>, endpoint: &str, story: &mut Story<'_>) -> Result<(), Error> {
    let mut longest = Duration::ZERO;
    for machine in cluster.machines_of(Role::ControlPlane) {
        let signal = |name: &str| {
            machine.command(&["sh", "-c", &format!("kill -{name} $(pidof kube-apiserver)")]).succeed()
        };
        let url = format!("https://{endpoint}");
        let mut writer = Writer::begin_on(worker(cluster)?, cluster.first()?, &url, Reads::Each)?;
        std::thread::sleep(Duration::from_secs(2));
        signal("STOP")?;
        std::thread::sleep(Duration::from_secs(15));
        signal("CONT")?;
        std::thread::sleep(Duration::from_secs(3));
        let writes = writer.stop()?;
        check_refused(&writes.refused)?;
        longest = longest.max(writes.outage);
    }
    story
        .tell("each API server hangs for 15 s: longest time without an acknowledged write", &outage(longest));
    within(longest)
}

/// Kills each proxy. systemd restarts it.
fn kill_proxies(cluster: &Cluster<'_>, endpoint: &str, story: &mut Story<'_>) -> Result<(), Error> {
    const KILL: &str = "! systemctl is-active --quiet kubewright-proxy.service || \
                        systemctl kill --signal=SIGKILL kubewright-proxy.service";
    let mut writer =
        Writer::begin_on(worker(cluster)?, cluster.first()?, &format!("https://{endpoint}"), Reads::Each)?;
    for machine in cluster.machines() {
        std::thread::sleep(Duration::from_secs(6));
        machine.command(&["sh", "-c", KILL]).succeed()?;
    }
    std::thread::sleep(Duration::from_secs(6));
    let writes = writer.stop()?;
    check_refused(&writes.refused)?;
    story.tell("each proxy is killed: longest time without an acknowledged write", &outage(writes.outage));
    within(writes.outage)
}

/// Holds many idle connections open at once.
fn crowd(cluster: &Cluster<'_>, endpoint: &str, story: &mut Story<'_>) -> Result<(), Error> {
    let (host, port) = endpoint.rsplit_once(':').unwrap_or_default();
    // The shell holds one descriptor for each connection. All of them must still be open after ten seconds.
    let script = format!(
        "ulimit -n 8192; for number in $(seq {CROWD}); do exec {{fd}}<>/dev/tcp/{host}/{port} || exit 1; done; sleep 10; \
         ss --no-header --tcp state established dport = :{port} | wc -l"
    );
    let count = worker(cluster)?.command(&["bash", "-c", &script]).timeout(STEP_TIMEOUT).succeed()?.text();
    let is_kept = count.trim().parse::<usize>().is_ok_and(|count| count >= CROWD);
    expect("all connections are kept", is_kept, &count)?;
    let memory = "for pid in $(systemctl show --property=MainPID --value kubewright-proxy.service); do \
                  [ \"$pid\" = 0 ] || sed -n 's/^VmHWM:[^0-9]*//p' /proc/$pid/status; done";
    let mut found = Vec::new();
    for machine in cluster.machines() {
        let text = machine.command(&["sh", "-c", memory]).succeed()?.text();
        found.extend(text.split_whitespace().next().and_then(|text| text.parse::<u64>().ok()));
    }
    let most = found.into_iter().max().unwrap_or_default();
    let text = format!("all are kept; a proxy has used at most {:.1} MiB of memory", most as f64 / 1024.0);
    story.tell(&format!("{CROWD} connections at once"), &text);
    Ok(())
}

/// Removes the first control-plane node for good, and checks that its address appears nowhere.
fn leave(cluster: &Cluster<'_>, endpoint: &str, kind: Endpoint, story: &mut Story<'_>) -> Result<(), Error> {
    let (first, worker) = (cluster.first()?, worker(cluster)?);
    let address = first.addresses().v4.to_string();
    let staying: Vec<&Machine> = cluster.machines_of(Role::ControlPlane).skip(1).collect();
    let [second, ..] = staying.as_slice() else { return Err(Error::MissingMachine) };
    let mut writer = Writer::begin_on(worker, second, &format!("https://{endpoint}"), Reads::Each)?;
    let begin = Instant::now();
    first.command(&[KUBEWRIGHT, "reset", "--force"]).timeout(STEP_TIMEOUT).succeed()?;
    first.command(&[KUBEWRIGHT, "endpoint", "proxy", "stop"]).succeed()?;
    first.stop()?;
    removed(second, first.name())?;
    for machine in &staying {
        machine.command(&[KUBEWRIGHT, "endpoint", "forget", &address]).timeout(STEP_TIMEOUT).succeed()?;
    }
    story.tell("the first control-plane node leaves", &seconds(begin));
    // Check the worker only if it has no proxy: a proxy keeps trying a missing API server for another hour.
    let workers = [worker].into_iter().filter(|_| kind == Endpoint::Virtual);
    for machine in staying.iter().copied().chain(workers) {
        let traces = machine.command(&["sh", "-c", TRACES]).env("address", &address).succeed()?.text();
        expect(&format!("{} knows nothing of {address}", machine.name()), traces.is_empty(), &traces)?;
    }
    let maps = kubectl(second, &["get", "configmaps", "--all-namespaces", "--output", "yaml"])?;
    let traces: String = maps.lines().filter(|line| line.contains(&address)).collect();
    expect("no ConfigMap has the former address", traces.is_empty(), &traces)?;
    check_members(cluster, second, 2)?;
    let writes = writer.stop()?;
    check_refused(&writes.refused)?;
    story.tell("longest time without an acknowledged write meanwhile", &outage(writes.outage));
    Ok(())
}

/// Retries `node remove`, which succeeds once the node has stopped reporting.
fn removed(machine: &Machine, node: &str) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || shell(machine, &format!("{KUBEWRIGHT} node remove {node}"))).map(drop)
}

fn worker<'a>(cluster: &'a Cluster<'_>) -> Result<&'a Machine, Error> {
    let missing = || Error::Scenario { fact: "there is a worker".into(), found: String::new() };
    cluster.machines_of(Role::Worker).next().ok_or_else(missing)
}

fn timed(story: &mut Story<'_>, what: &str, machine: &Machine, arguments: &[&str]) -> Result<(), Error> {
    let begin = Instant::now();
    machine.command(&[&[KUBEWRIGHT], arguments].concat()).timeout(STEP_TIMEOUT).succeed()?;
    story.tell(what, &seconds(begin));
    Ok(())
}

fn kubectl(machine: &Machine, arguments: &[&str]) -> Result<String, Error> {
    let command = [&["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf"], arguments].concat();
    Ok(machine.command(&command).succeed()?.text())
}

fn members(machine: &Machine) -> Result<Vec<EtcdMember>, Error> {
    Ok(lab::cluster::etcd_members(machine)?)
}

fn check_members(cluster: &Cluster<'_>, machine: &Machine, wanted: usize) -> Result<(), Error> {
    let members = members(machine)?;
    let voters = members.iter().filter(|member| member.votes()).count();
    expect(&format!("{} has {wanted} voters", cluster.spec().name), voters == wanted, &format!("{members:?}"))
}

/// Waits until `machine` reaches a ready API server at this host and port.
fn wait_for_api_server(machine: &Machine, address: &str) -> Result<(), Error> {
    let server = format!("--server=https://{address}");
    let arguments = [&server, "--tls-server-name=kubernetes", "get", "--raw=/readyz"];
    eventually(STEP_TIMEOUT, || kubectl(machine, &arguments)).map(drop)
}

/// Waits until `machine` sees all etcd members healthy and voting.
fn wait_for_members(machine: &Machine, wanted: usize) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || {
        let status = machine.command(&[KUBEWRIGHT, "etcd", "status"]).succeed()?.both();
        let voters = members(machine)?.iter().filter(|member| member.votes()).count();
        expect("all members are healthy", voters == wanted, &status)
    })
}

/// Fails if an outage was longer than `OUTAGE`.
fn within(longest: Duration) -> Result<(), Error> {
    expect("writes are acknowledged again in time", longest <= OUTAGE, &outage(longest))
}

/// Fails if any request got an HTTP status that a retry would not have fixed.
fn check_refused(refused: &[String]) -> Result<(), Error> {
    expect("no request is refused for good", refused.is_empty(), &refused.join(" "))
}

fn seconds(begin: Instant) -> String {
    format!("{:.1} s", begin.elapsed().as_secs_f64())
}

fn outage(longest: Duration) -> String {
    format!("{:.1} s", longest.as_secs_f64())
}
