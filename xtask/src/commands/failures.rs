//! `cargo xtask campaign failures`: injects faults into hosts, and records the first error for each.

use std::fmt::Write as _;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::{Discovery, PATH};
use dev::cluster::{Cluster, ClusterSpec, JoinTicket, Kubeadm};
use dev::machine::Machine;

use super::{BUILD, Ground, build};
use crate::arguments::{Arguments, Flag, SAMPLE};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::prepared_machines;

pub const FLAGS: &[Flag] = &[SAMPLE, WRITE, BUILD];

const STEP_TIMEOUT: Duration = Duration::from_secs(300);
const OWN_NAME: &str = "/usr/local/bin/kubewright";
/// Short timeouts, so that a failure does not take minutes.
const LIMITS: &str =
    "timeouts:\n  controlPlaneComponentHealthCheck: 60s\n  kubeletHealthCheck: 30s\n  discovery: 10s\n";

struct Fault {
    name: &'static str,
    /// The shell command that injects the fault on the machine.
    inject: &'static str,
    /// Replacements in the configuration, as (old text, new text).
    config: &'static [(&'static str, &'static str)],
    /// The words that the error must contain.
    says: &'static [&'static str],
}

const INIT_KIND: &str = "kind: InitConfiguration\n";
const CLUSTER_KIND: &str = "kind: ClusterConfiguration\n";
const KUBELET_KIND: &str = "kind: KubeletConfiguration\n";

/// The faults for `init`.
const OF_INIT: &[Fault] = &[
    Fault {
        name: "A port is in use",
        inject: "nohup socat TCP-LISTEN:6443,fork /dev/null >/dev/null 2>&1 & sleep 0.5",
        config: &[],
        says: &["preflight.port-in-use", "6443", "socat"],
    },
    Fault {
        name: "An image is missing",
        inject: concat!("ctr -n k8s.io images rm registry.k8s.io/kube-scheduler:", upstream::newest!()),
        config: &[],
        says: &["preflight.image-pull", concat!("kube-scheduler:", upstream::newest!())],
    },
    Fault {
        name: "The container runtime is stopped",
        inject: "systemctl stop containerd",
        config: &[],
        says: &["preflight.cri", "containerd.sock"],
    },
    Fault {
        name: "Container runtime and kubelet use different cgroup drivers",
        inject: "sed -i 's/SystemdCgroup = true/SystemdCgroup = false/' /etc/containerd/config.toml && systemctl restart containerd",
        config: &[(KUBELET_KIND, "kind: KubeletConfiguration\ncgroupDriver: systemd\n")],
        says: &["preflight.cgroup-driver"],
    },
    Fault {
        name: "The disk is full",
        inject: "mount -t tmpfs -o size=16k tmpfs /etc/kubernetes",
        config: &[],
        says: &["/etc/kubernetes/", "no space left on device", "free space"],
    },
    Fault {
        name: "kube-apiserver gets an unknown flag",
        inject: "true",
        config: &[(
            CLUSTER_KIND,
            "kind: ClusterConfiguration\napiServer:\n  extraArgs:\n  - {name: nonsense, value: \"1\"}\n",
        )],
        says: &["kube-apiserver was started", "unknown flag: --nonsense"],
    },
    Fault {
        name: "etcd exits again and again",
        inject: "true",
        config: &[(
            CLUSTER_KIND,
            "kind: ClusterConfiguration\netcd:\n  local:\n    extraArgs:\n    - {name: quota-backend-bytes, value: lots}\n",
        )],
        says: &["etcd was started", "quota-backend-bytes"],
    },
    Fault {
        name: "The kubelet never becomes healthy",
        inject: "true",
        config: &[("failCgroupV1: false\n", "failCgroupV1: true\n")],
        says: &["change.kubelet-unhealthy", "the kubelet logged", "cgroup v1"],
    },
    Fault {
        name: "The clock is behind the CA certificate",
        inject: "mkdir -p /etc/kubernetes/pki && cd /root && touch db && echo 01 >serial && openssl genrsa -out ca.key 2048 && \
            openssl req -new -key ca.key -subj /CN=kubernetes -out ca.csr && \
            printf '[ca]\\ndefault_ca=a\\n[a]\\ndatabase=db\\nserial=serial\\nnew_certs_dir=.\\ndefault_md=sha256\\npolicy=p\\n[p]\\ncommonName=supplied\\n[e]\\nbasicConstraints=critical,CA:true\\nkeyUsage=critical,keyCertSign,digitalSignature\\n' >ca.cnf && \
            openssl ca -batch -config ca.cnf -selfsign -keyfile ca.key -in ca.csr -extensions e -startdate 20400101000000Z \
            -enddate 20490101000000Z -notext -out ca.crt && cp ca.crt ca.key /etc/kubernetes/pki/",
        config: &[],
        says: &["certs.clock-skew", "2040"],
    },
];

/// The only fault that is injected in the cluster, by deleting the token.
const ENDED: &str = "The token has expired";

/// The faults for `join`. They change the join configuration, or invalidate the token.
const OF_JOIN: &[Fault] = &[
    Fault {
        name: "The CA hash belongs to another cluster",
        inject: "sed -i 's/sha256:......../sha256:00000000/' /root/kubeadm.yaml",
        config: &[],
        says: &["join.not-pinned"],
    },
    Fault {
        name: "The control-plane endpoint cannot be resolved",
        inject: "sed -i 's/apiServerEndpoint: .*/apiServerEndpoint: nowhere.example:6443/' /root/kubeadm.yaml",
        config: &[],
        says: &["lookup nowhere.example: no such host", "resolv.conf"],
    },
    Fault { name: ENDED, inject: "true", config: &[], says: &["join.token-unknown", "token create"] },
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec::new("failures".parse()?, Kubeadm::Program(program));
    let mut body = String::new();
    let mut failed = 0;
    let mut note = |fault: &Fault, machine: &Machine, verb: &str| -> Result<(), Error> {
        machine.command(&["ln", "--symbolic", "--force", "/usr/bin/kubeadm", OWN_NAME]).succeed()?;
        machine.command(&["sh", "-c", fault.inject]).succeed()?;
        let begin = Instant::now();
        let output = machine.command(&["kubewright", verb, "--config", PATH]).timeout(STEP_TIMEOUT).run()?;
        let seconds = begin.elapsed().as_secs_f64();
        let error = output.error_text();
        let missing: Vec<_> = fault.says.iter().filter(|words| !error.contains(**words)).collect();
        let fits = missing.is_empty();
        failed += u32::from(!fits);
        let is_about =
            |line: &&str| line.starts_with("error") || fault.says.iter().any(|words| line.contains(words));
        let lines: Vec<_> = error.lines().skip_while(|line| !is_about(line)).collect();
        let end = if output.success() { "warned, and succeeded" } else { "failed" };
        let _ = write!(
            body,
            "\n## {}\n\n`{verb}` {end} after {seconds:.1} s.\n\n```text\n{}\n```\n",
            fault.name,
            lines.join("\n")
        );
        progress.tell(&if fits {
            format!("{}: {seconds:.1} s", fault.name)
        } else {
            format!("{}: status {}, without {missing:?}:\n{error}", fault.name, output.status)
        });
        Ok(())
    };
    for fault in arguments.cases(OF_INIT)? {
        let cluster = prepared_machines(&lab, &set, &spec)?;
        let first = cluster.first()?;
        let limited = cluster.init_config()?.replacen(INIT_KIND, &format!("{INIT_KIND}{LIMITS}"), 1);
        first.write_file(PATH, changed(fault, limited).as_bytes(), 0o600)?;
        note(fault, first, "init")?;
    }
    let cluster = prepared_machines(&lab, &set, &spec)?;
    cluster.init()?;
    let ticket = cluster.join_ticket(false)?;
    let worker = cluster.machine("w1")?;
    for fault in OF_JOIN {
        if fault.name == ENDED {
            cluster.kubeadm(
                cluster.first()?,
                &["token", "delete", ticket.token.split('.').next().unwrap_or_default()],
            )?;
        }
        write_join_config(&cluster, &worker, &ticket, fault)?;
        note(fault, &worker, "join")?;
    }
    publish(&arguments, "failures", "What errors say", &body)?;
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn write_join_config(
    cluster: &Cluster<'_>,
    worker: &Machine,
    ticket: &JoinTicket,
    fault: &Fault,
) -> Result<(), Error> {
    const KIND: &str = "kind: JoinConfiguration\n";
    let discovery: Discovery<'_> = cluster.discovery_by(ticket)?;
    cluster.write_join_config(worker, discovery, None)?;
    let config = String::from_utf8_lossy(&worker.read_file(PATH)?).into_owned();
    let limited = config.replacen(KIND, &format!("{KIND}{LIMITS}"), 1);
    Ok(worker.write_file(PATH, changed(fault, limited).as_bytes(), 0o600)?)
}

fn changed(fault: &Fault, config: String) -> String {
    fault.config.iter().fold(config, |config, (from, to)| config.replacen(from, to, 1))
}
