//! Two plain Debian machines become a cluster with a Pod network, using the commands that a user types.

use std::path::Path;

use dev::cluster::import_images;
use dev::cluster::kubeadm_config::PATH;
use dev::components::{ComponentSet, Image};
use dev::machine::Lab;

use super::with_ranges;
use crate::commands::installation::find_join;
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{ensure_bundle, init_config, plain_machines, step};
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
    let bundle = ensure_bundle(program, &set.version, &[])?;
    let name = "pod-network".parse()?;
    let (_claim, machines) = plain_machines(lab, &set.rootfs, &name, &["first", "second"])?;
    let [first, second] = &machines[..] else { return Err(Error::MissingMachine) };

    for machine in [first, second] {
        machine.copy_in(&bundle, "/root/node.bundle", 0o600)?;
        step(progress, machine, "node prepare", PREPARE)?;
        for image in images {
            import_images(machine, &image.archive)?;
        }
    }

    let config = init_config(lab, first, &set.version)?;
    first.write_file(PATH, with_ranges(&config, None).as_bytes(), 0o600)?;
    let init = format!("kubewright init --config {PATH} --network flannel");
    let join = find_join(&step(progress, first, "init --network flannel", &init)?);
    // The second machine shares this host's kernel, which fails the system verification.
    let join = format!("{join} --ignore-preflight-errors SystemVerification");
    step(progress, second, "what init has printed", &join)?;
    step(progress, first, "network status --wait", STATUS)?;
    let address = step(progress, first, "the address of CoreDNS", DNS_ADDRESS)?;
    let url = format!("http://{address}:8080/health");
    let healthy = second.command(&["curl", "--silent", "--show-error", "--max-time", "10", &url]);
    let answer = healthy.succeed()?.text();
    expect("a Pod answers the other machine", answer == "OK", &answer)?;
    Ok(())
}
