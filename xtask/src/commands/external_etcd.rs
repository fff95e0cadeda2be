//! `cargo xtask campaign external-etcd`: creates etcd on three separate machines, once with the phases from the
//! documentation and once with `etcd create`. A control plane then uses it, gains a node and is reset, without affecting
//! etcd.

use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::{PATH, add_fields};
use dev::cluster::{Cluster, ClusterSpec, ETCD_CLIENT_FILES, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::Machine;

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag, SAMPLE};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{eventually, install, prepared_machines};

pub const FLAGS: &[Flag] = &[SAMPLE, VERSION, WRITE, BUILD];

const CLUSTER: &str = "external-etcd";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
/// The members' separate port for HTTP requests, if the client port is reserved for clients.
const HTTP_PORT: u16 = 2382;

/// The steps of "Set up a High Availability etcd Cluster with kubeadm". They run on the first of three hosts, with the
/// hosts' names and addresses as arguments.
const PHASES: &str = r#"
set -eu
cluster=
for host in "$@"; do cluster="${cluster:+$cluster,}${host%=*}=https://${host#*=}:2380"; done
kubeadm init phase certs etcd-ca
for host in "$@"; do
    name=${host%=*} address=${host#*=}
    cat >"/root/$name.yaml" <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration:
  name: $name
localAPIEndpoint:
  advertiseAddress: $address
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $version
etcd:
  local:
    serverCertSANs: ["$address"]
    peerCertSANs: ["$address"]
    extraArgs:
    - {name: initial-cluster, value: "$cluster"}
    - {name: initial-cluster-state, value: new}
    - {name: name, value: $name}
    - {name: listen-peer-urls, value: "https://$address:2380"}
    - {name: listen-client-urls, value: "https://$address:2379"}
    - {name: advertise-client-urls, value: "https://$address:2379"}
    - {name: initial-advertise-peer-urls, value: "https://$address:2380"}
END
    for certificate in etcd-server etcd-peer etcd-healthcheck-client apiserver-etcd-client; do
        kubeadm init phase certs "$certificate" --config "/root/$name.yaml"
    done
    rm -rf "/root/$name" && cp -r /etc/kubernetes/pki "/root/$name" && rm "/root/$name/etcd/ca.key"
    find /etc/kubernetes/pki -not -name 'ca.*' -type f -delete
done
for host in "$@"; do
    name=${host%=*}
    tar -C /root -c "$name" "$name.yaml" etcd-kubelet.yaml 20-etcd-service-manager.conf | ssh "root@${host#*=}" "
        set -eu
        tar -C /root -x
        mkdir -p /etc/kubernetes/pki /etc/systemd/system/kubelet.service.d
        cp -r /root/$name/. /etc/kubernetes/pki
        cp /root/20-etcd-service-manager.conf /etc/systemd/system/kubelet.service.d
        kubeadm init phase etcd local --config /root/$name.yaml
        systemctl daemon-reload
        systemctl restart kubelet"
done
"#;

const DROP_IN: &str =
    "[Service]\nExecStart=\nExecStart=/usr/bin/kubelet --config=/root/etcd-kubelet.yaml\nRestart=always\n";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let version = &set.version;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        control_planes: 2,
        workers: 0,
        etcd_hosts: 3,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let mut text = String::new();
    for (way, http_port, make) in arguments.cases([
        (
            "`kubeadm init phase`, as in the Kubernetes documentation",
            None,
            by_phases as fn(&Stand<'_>) -> Result<(), Error>,
        ),
        ("`kubewright etcd create`", None, by_one_command),
        ("`kubewright etcd create --http-port`", Some(HTTP_PORT), by_one_command),
    ])? {
        let cluster = prepared_machines(&lab, &set, &spec)?;
        install(&cluster, &program)?;
        let etcd = cluster.machines_of(Role::Etcd).collect();
        let stand = Stand { cluster: &cluster, program: &program, http_port, etcd };
        let begin = Instant::now();
        make(&stand)?;
        let made = begin.elapsed().as_secs_f64();
        progress.tell(&format!("{way}: three members vote after {made:.1} s"));
        let (init, join) = stand.use_and_leave()?;
        progress.tell(&format!("init {init:.1} s, join {join:.1} s, both reset"));
        let _ = writeln!(text, "| {way} | {made:.1} s | {init:.1} s | {join:.1} s |");
    }
    let body = format!(
        "Three machines with {version} become an etcd cluster, whose CA key stays on one of them. Two further machines become a control plane that \
         uses it, the second one with certificates from `kubewright certs copy`. Then both are reset. Afterwards all three members are healthy \
         and still have their data.\n\n| etcd cluster created with | three voting members after | `init` | `join --control-plane` |\n\
         |---|---|---|---|\n{text}"
    );
    publish(&arguments, "external-etcd", "External etcd", &body)?;
    Ok(ExitCode::SUCCESS)
}

struct Stand<'a> {
    cluster: &'a Cluster<'a>,
    program: &'a Path,
    http_port: Option<u16>,
    etcd: Vec<&'a Machine>,
}

impl Stand<'_> {
    /// The etcd machines as `NAME=ADDRESS`, which both methods take.
    fn hosts(&self) -> Vec<String> {
        self.etcd.iter().map(|machine| format!("{}={}", machine.name(), machine.addresses().v4)).collect()
    }

    /// Runs `init` and `join` on this etcd, and checks that `reset` leaves it alone. Returns the seconds of `init` and `join`.
    fn use_and_leave(&self) -> Result<(f64, f64), Error> {
        let cluster = self.cluster;
        let planes: Vec<&Machine> = cluster.machines_of(Role::ControlPlane).collect();
        let [first, second] = planes.as_slice() else { return Err(Error::MissingMachine) };
        let begin = Instant::now();
        cluster.init_with(&add_fields(
            &cluster.init_config()?,
            "ClusterConfiguration",
            &cluster.external_etcd_fields(self.http_port),
        ))?;
        let init = begin.elapsed().as_secs_f64();
        let target = format!("root@{}", second.addresses().v4);
        first.command(&[KUBEWRIGHT, "certs", "copy", &target]).timeout(STEP_TIMEOUT).succeed()?;
        let ticket = cluster.join_ticket(false)?;
        let begin = Instant::now();
        cluster.write_join_config(second, cluster.discovery_by(&ticket)?, None)?;
        let address =
            format!("controlPlane: {{localAPIEndpoint: {{advertiseAddress: {}}}}}\n", second.addresses().v4);
        let config = String::from_utf8_lossy(&second.read_file(PATH)?).into_owned();
        second.write_file(PATH, add_fields(&config, "JoinConfiguration", &address).as_bytes(), 0o600)?;
        cluster.kubeadm(second, &["join", "--config", PATH])?;
        let join = begin.elapsed().as_secs_f64();
        let namespaces = self.count(first, "/registry/namespaces/")?;
        expect("etcd holds the cluster", namespaces >= 4, &namespaces.to_string())?;
        // Query from an etcd host, because `reset` deletes the client certificates on the control-plane nodes.
        let witness = self.etcd.first().copied().unwrap_or(first);
        for machine in [second, first] {
            cluster.reset(machine)?;
        }
        let kept = self.count(witness, "/registry/namespaces/")?;
        expect("reset leaves etcd alone", kept == namespaces, &format!("{namespaces} before, {kept} after"))?;
        Ok((init, join))
    }

    /// Counts keys from a machine that has a client certificate. Fails unless all members are healthy.
    fn count(&self, machine: &Machine, prefix: &str) -> Result<usize, Error> {
        let endpoints: Vec<String> =
            self.etcd.iter().map(|it| format!("https://{}:2379", it.addresses().v4)).collect();
        let script = format!(
            "cd /etc/kubernetes/pki && pair=etcd/healthcheck-client && [ -e $pair.crt ] || pair=apiserver-etcd-client; \
             ask() {{ etcdctl --endpoints {} --cacert etcd/ca.crt --cert $pair.crt --key $pair.key \"$@\"; }}; \
             ask endpoint health >&2 || exit 1; ask get --prefix --keys-only {prefix} | grep -c . || true",
            endpoints.join(",")
        );
        let output = machine.command(&["bash", "-c", &script]).succeed()?;
        Ok(output.text().trim().parse().unwrap_or_default())
    }

    /// The kubelet settings that these machines need.
    fn kubelet_fields(&self) -> Result<String, Error> {
        let config = self.cluster.init_config()?;
        let document = config.split("---\n").find(|document| document.contains("kind: KubeletConfiguration"));
        let fields = document.and_then(|document| document.split_once("kind: KubeletConfiguration\n"));
        Ok(fields.map(|(_, fields)| fields.to_owned()).unwrap_or_default())
    }

    fn wait_until_well(&self, machine: &Machine) -> Result<(), Error> {
        eventually(STEP_TIMEOUT, || self.count(machine, "/")).map(drop)
    }
}

fn by_phases(stand: &Stand<'_>) -> Result<(), Error> {
    let Some(first) = stand.etcd.first() else { return Err(Error::MissingMachine) };
    stand.cluster.let_in(first)?;
    let kubelet = format!(
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nauthentication:\n  anonymous: {{enabled: false}}\n  webhook: \
         {{enabled: false}}\nauthorization: {{mode: AlwaysAllow}}\ncgroupDriver: systemd\naddress: 127.0.0.1\ncontainerRuntimeEndpoint: \
         unix:///run/containerd/containerd.sock\nstaticPodPath: /etc/kubernetes/manifests\n{}",
        stand.kubelet_fields()?
    );
    first.write_file("/root/etcd-kubelet.yaml", kubelet.as_bytes(), 0o600)?;
    first.write_file("/root/20-etcd-service-manager.conf", DROP_IN.as_bytes(), 0o644)?;
    let hosts = stand.hosts();
    let mut command = vec!["bash", "-c", PHASES, "phases"];
    command.extend(hosts.iter().map(String::as_str));
    first.command(&command).env("version", stand.cluster.version()).timeout(STEP_TIMEOUT).succeed()?;
    // "Copy the certificates from any etcd node to the first control plane node."
    let control_plane = stand.cluster.first()?;
    for path in ETCD_CLIENT_FILES {
        control_plane.write_file(path, &first.read_file(path)?, 0o600)?;
    }
    stand.cluster.let_in(control_plane)?;
    stand.wait_until_well(control_plane)
}

fn by_one_command(stand: &Stand<'_>) -> Result<(), Error> {
    stand.cluster.provide_etcd(stand.program, stand.http_port)?;
    for machine in &stand.etcd {
        let keys = machine.command(&["find", "/etc/kubernetes/pki", "-name", "ca.key"]).succeed()?.text();
        expect("the key of the authority is on one machine only", keys.is_empty(), &keys)?;
    }
    Ok(())
}
