//! Two plain Debian machines become a cluster with a Pod network, using the commands that a user types.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use dev::cluster::kubeadm_config::{Init, PATH, render_init};
use dev::cluster::{ClusterError, IpFamilies, boot_plain, import_images};
use dev::components::{ComponentSet, Image};
use dev::machine::{Lab, Machine, Oddities};

use super::{STEP_TIMEOUT, with_ranges};
use crate::commands::installation::find_join;
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::error::Error;
use crate::progress::Progress;

const PREPARE: &str = "cd /root && tar --extract --file node.bundle root/usr/bin/kubewright && \
    root/usr/bin/kubewright node prepare --bundle node.bundle";
/// Waits for the second Node first, because it appears a moment after `join` has ended.
const STATUS: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
    kubectl wait --for=create node/second --timeout=60s && kubewright network status --wait 5m";
/// Prints the address of a CoreDNS Pod. It runs on the first machine, because the second one joined later.
const DNS_ADDRESS: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --namespace kube-system get pods \
    --selector k8s-app=kube-dns --output jsonpath='{.items[0].status.podIP}'";

pub fn run(
    lab: &Lab,
    set: &ComponentSet,
    images: &[Image],
    program: &Path,
    progress: &Progress,
) -> Result<(), Error> {
    let bundle = lab.dirs().state.join("pod-network.bundle");
    answer(Command::new(program).args(["bundle", "create", "--source", "modules", "--output"]).arg(&bundle))?;
    let name = "pod-network".parse()?;
    let (claim, machines) = boot_plain(lab, &set.rootfs, &name, &["first", "second"])?;
    let [first, second] = &machines[..] else { return Ok(()) };
    let step = |machine: &Machine, what: &str, script: &str| -> Result<String, Error> {
        let begin = Instant::now();
        let said = machine.command(&["sh", "-c", script]).timeout(STEP_TIMEOUT).succeed()?.text();
        progress.tell(&format!("plain Debian: {what}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(said)
    };
    for machine in [first, second] {
        machine.copy_in(&bundle, "/root/node.bundle", 0o600)?;
        step(machine, "node prepare", PREPARE)?;
        for image in images {
            import_images(machine, &image.archive)?;
        }
    }
    std::fs::remove_file(&bundle).map_err(|source| Error::File { path: bundle, source })?;
    let config = render_init(&Init {
        machine: first.identity(),
        version: &set.version,
        families: IpFamilies::Ipv4,
        oddities: &Oddities::observe(&lab.dirs().state).map_err(ClusterError::from)?,
    });
    first.write_file(PATH, with_ranges(&config, None).as_bytes(), 0o600)?;
    let init = format!("kubewright init --config {PATH} --network flannel");
    let join = find_join(&step(first, "init --network flannel", &init)?);
    // The second machine shares this host's kernel, which fails the system verification.
    let join = format!("{join} --ignore-preflight-errors SystemVerification");
    step(second, "what init has printed", &join)?;
    step(first, "network status --wait", STATUS)?;
    let address = step(first, "the address of CoreDNS", DNS_ADDRESS)?;
    let url = format!("http://{address}:8080/health");
    let healthy = second.command(&["curl", "--silent", "--show-error", "--max-time", "10", &url]);
    let answer = healthy.succeed()?.text();
    expect("a Pod answers the other machine", answer == "OK", &answer)?;
    drop(claim);
    lab.down(&name)?;
    Ok(())
}
