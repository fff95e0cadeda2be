//! Tests a worker without systemd: System V init boots it, and OpenRC runs its services.

use std::path::Path;
use std::time::Duration;

use dev::cluster::{CONFLIST, ClusterError, IpFamilies, add_plain, import_images, render_conflist};
use dev::components::{
    CgroupDriver, ComponentSet, ContainerdSettings, Debian, Init, OomScores, ensure_debian,
};
use dev::machine::{ExecError, Lab, Machine};

use super::super::test::expect;
use super::{STEP_TIMEOUT, Trial, Wanted};
use crate::error::Error;
use crate::fixture::host;

/// On such a machine, the administrator has to set up the container runtime.
const CONTAINERD: &str = "\
#!/sbin/openrc-run
supervisor=supervise-daemon
command=/usr/local/bin/containerd
output_log=/var/log/containerd.log
error_log=/var/log/containerd.log
start_pre() {
    sysctl -q -w net.ipv4.ip_forward=1
}
";
const BEGIN: &str = "rc-update add containerd default && rc-service containerd start && \
                     until ctr version >/dev/null 2>&1; do sleep 0.2; done";
/// Runs the kubelet for `join`, as the drop-in of kubeadm's packages does with systemd.
const KUBELET: &str = "\
#!/sbin/openrc-run
supervisor=supervise-daemon
command=/usr/bin/kubelet
respawn_delay=1
respawn_max=0
output_log=/var/log/kubelet.log
error_log=/var/log/kubelet.log
depend() {
    need containerd
}
start_pre() {
    [ ! -e /var/lib/kubelet/kubeadm-flags.env ] || . /var/lib/kubelet/kubeadm-flags.env
    command_args=\"--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
        --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS\"
}
";
/// Runs a Pod with the image `$2` on the node `$1`, which tests its kubelet, container runtime and network.
const POD: &str = r#"
export KUBECONFIG=/etc/kubernetes/admin.conf
until kubectl get node "$1"; do sleep 1; done
kubectl wait --for=condition=Ready node "$1" --timeout=300s
kubectl run on-openrc --image="$2" --overrides="{\"spec\":{\"nodeName\":\"$1\"}}" -- netexec
kubectl wait --for=condition=Ready pod on-openrc --timeout=300s
kubectl exec on-openrc -- /agnhost help >/dev/null
kubectl delete pod on-openrc --now
"#;

/// Creates a worker with the program, cuts its power, and then recreates it with the script that the program prints.
pub fn run(
    trial: &Trial<'_>,
    lab: &Lab,
    set: &ComponentSet,
    program: &Path,
    bundle: &Path,
) -> Result<(), Error> {
    let mut progress = trial.progress;
    let debian = Debian { init: Init::OpenRc, ..Debian::USUAL };
    let rootfs = ensure_debian(&lab.dirs().cache, debian, &mut progress)?;
    let claim = trial.cluster.claim();
    let machines = add_plain(claim, &[set.node_layer.clone(), rootfs], &["w3"])?;
    let [worker] = &machines[..] else { return Err(Error::MissingMachine) };
    worker.copy_in(program, "/usr/bin/kubewright", 0o755)?;
    prepare(trial, set, worker)?;

    let before = host::describe(worker)?;
    trial.by_program(worker, bundle)?;
    let image = trial.cluster.images().iter().find(|image| image.reference.contains("/agnhost:"));
    let image = image.map(|image| image.reference.clone()).unwrap_or_default();
    let pod = ["sh", "-e", "-c", POD, "sh", worker.name(), &image];
    trial.step("OpenRC: the node is Ready, and runs a Pod", trial.first, &pod)?;
    let by_program = trial.describe(worker)?;

    worker.kill().map_err(ExecError::from)?;
    claim.start(worker).map_err(ClusterError::from)?;
    let verify = "until kubewright hard-way worker verify; do sleep 1; done";
    trial.step("OpenRC: the worker is back after a power cut", worker, &["sh", "-c", verify])?;
    trial.remove(worker, &before)?;

    let wanted = Wanted::of(worker);
    // Delete a program, so that the script has something to fetch.
    worker.command(&["rm", &format!("{}/kube-proxy", wanted.directory)]).succeed()?;
    let server = format!("https://{}:6443", trial.first.addresses().v4);
    let script = [wanted.command(), vec!["--show", "--server", &server]].concat();
    let script = worker.command(&script).succeed()?.stdout;
    worker.write_file("/root/worker.sh", &script, 0o755)?;
    trial.step("OpenRC: the script, on the worker", worker, &["/root/worker.sh"])?;
    let by_script = trial.describe(worker)?;
    expect(
        "program and script make the same files",
        by_program == by_script,
        &format!("{by_program}\n{by_script}"),
    )?;
    trial.remove(worker, &before)?;
    join(trial, worker, &image)
}

/// The same machine becomes a node by `join`.
fn join(trial: &Trial<'_>, worker: &Machine, image: &str) -> Result<(), Error> {
    worker.write_file("/etc/init.d/kubelet", KUBELET.as_bytes(), 0o755)?;
    let command =
        trial.first.command(&["kubeadm", "token", "create", "--print-join-command"]).succeed()?.text();
    let join = format!(
        "ln -sf kubewright /usr/bin/kubeadm && rc-update add kubelet default && {} --ignore-preflight-errors SystemVerification",
        command.trim()
    );
    trial.step("OpenRC: kubeadm join", worker, &["sh", "-c", &join])?;
    let pod = ["sh", "-e", "-c", POD, "sh", worker.name(), image];
    trial.step("OpenRC: the node is Ready, and runs a Pod", trial.first, &pod)?;
    trial.step("OpenRC: kubeadm reset", worker, &["kubewright", "reset", "--force"])?;
    let kubelet = worker.command(&["sh", "-c", "pidof kubelet; true"]).succeed()?.text();
    expect("no kubelet runs any more", kubelet.trim().is_empty(), &kubelet)
}

/// Gives a machine a container runtime, as an administrator would.
fn prepare(trial: &Trial<'_>, set: &ComponentSet, worker: &Machine) -> Result<(), Error> {
    let images = trial.cluster.images().iter();
    let images: Vec<_> =
        images.filter(|it| ["/pause:", "/agnhost:"].iter().any(|name| it.reference.contains(name))).collect();
    let pause = images.iter().find(|image| image.reference.contains("/pause:"));
    let settings = ContainerdSettings {
        sandbox_image: pause.map(|image| image.reference.clone()).unwrap_or_default(),
        cgroup_driver: CgroupDriver::Cgroupfs,
        oom_scores: if trial.cluster.oddities().no_sys_resource.is_odd() {
            OomScores::Restricted
        } else {
            OomScores::AsRequested
        },
    };
    let conflist = render_conflist(IpFamilies::Ipv4, &worker.identity().pod_ranges());
    worker.write_file("/etc/containerd/config.toml", set.containerd_config(&settings)?.as_bytes(), 0o644)?;
    worker.write_file("/etc/init.d/containerd", CONTAINERD.as_bytes(), 0o755)?;
    worker.command(&["mkdir", "--parents", "/etc/cni/net.d"]).succeed()?;
    worker.write_file(CONFLIST, conflist.as_bytes(), 0o644)?;
    worker.command(&["sh", "-c", BEGIN]).timeout(Duration::from_secs(60)).succeed()?;
    for image in images {
        import_images(worker, &image.archive).map_err(ClusterError::from)?;
    }
    let init = worker.command(&["cat", "/proc/1/comm"]).timeout(STEP_TIMEOUT).succeed()?.text();
    expect("there is no systemd", init.trim() == "init", &init)
}
