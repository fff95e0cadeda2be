//! A plain Debian machine becomes a cluster by the README's first lines.

use std::path::Path;

use dev::cluster::import_images;
use dev::cluster::kubeadm_config::PATH;
use dev::components::ensure_flannel;
use dev::machine::Machine;

use crate::commands::{Ground, build};
use crate::error::Error;
use crate::fixture::{init_config, plain_machines, shell, step};

const PREPARE: &str = "kubewright node prepare";
const INIT: &str = "kubewright init --network flannel";
/// The flags that put the publisher in the place of the internet.
const MIRROR: &str =
    "--mirror $(cat /root/sites/url) --trusted-root /root/sites/trusted_root.json --pins /root/sites/pins";
const READY: &str = "kubewright network status --wait 5m && kubectl --kubeconfig /etc/kubernetes/admin.conf \
    --namespace kube-system wait --for=condition=Ready pod --all --timeout=300s";
/// The programs are installed before the last image is verified. This ends with a bare machine again.
const DAMAGED_LAYER: &str = include_str!("damaged_layer.sh");

/// Runs the lines with `program`. The publisher serves `sites`, but not the images of Flannel, which are imported.
pub fn follow(Ground { progress, lab, set }: &Ground, program: &Path, sites: &Path) -> Result<(), Error> {
    let flannel = ensure_flannel(&lab.dirs().cache, &set.version, &mut { progress })?;
    let (_claim, machines) = plain_machines(lab, &set.rootfs, &"readme".parse()?, &["plain"])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    machine.copy_in(program, "/usr/local/bin/kubewright", 0o755)?;
    serve(machine, sites, "")?;
    let prepare = format!("SSL_CERT_FILE=/root/sites/ca.pem {PREPARE} {MIRROR}");
    machine.write_file("/root/damaged_layer.sh", DAMAGED_LAYER.as_bytes(), 0o644)?;
    let interrupted = format!("bash /root/damaged_layer.sh env {prepare}");
    step(progress, machine, "a damaged image is not imported, and a second run finishes", &interrupted)?;
    step(progress, machine, PREPARE, &prepare)?;
    let advised = format!("{PREPARE} --kubernetes-version {}", set.version);
    let repair = format!(
        "echo 0 >/proc/sys/net/ipv4/ip_forward && kubewright node check --ignore-preflight-errors SystemVerification 2>&1 |
        grep 'run `{advised}`' && SSL_CERT_FILE=/root/sites/ca.pem {advised} {MIRROR} && grep 1 /proc/sys/net/ipv4/ip_forward"
    );
    step(progress, machine, "the advice of node check keeps the version, and works", &repair)?;
    flannel.iter().try_for_each(|image| import_images(machine, &image.archive))?;
    // The configuration has only what a machine needs that shares this host's kernel.
    let config = init_config(lab, machine, &set.version)?.replace("podSubnet:", "# podSubnet:");
    machine.write_file(PATH, config.as_bytes(), 0o600)?;
    step(progress, machine, INIT, &format!("{INIT} --config {PATH}"))?;
    step(progress, machine, "the node and all Pods are Ready", READY)?;
    let again = format!("echo >>/usr/local/bin/ctr && {prepare} | grep 'already prepared'");
    step(progress, machine, "a second run accepts a containerd that differs from the download", &again)
        .map(drop)
}

/// Starts the publisher with these further arguments on the machine, which has no other way to it.
pub(super) fn serve(machine: &Machine, sites: &Path, link: &str) -> Result<(), Error> {
    machine.copy_in(&build::tool("publisher")?, "/root/publisher", 0o755)?;
    machine.send(sites, "/root/sites")?;
    let script = format!(
        "systemd-run --quiet --unit sites sh -c 'sleep infinity | /root/publisher /root/sites {link} >/root/sites/url'
        until test -s /root/sites/url; do systemctl is-active --quiet sites || exit; sleep 1; done"
    );
    shell(machine, &script).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::{in_tree, read};

    #[test]
    fn these_are_the_lines_of_the_readme() {
        let readme = read(&in_tree("README.md")).unwrap();
        let commands = readme.lines().filter_map(|line| line.strip_prefix("    sudo ")?.split('#').next());
        let ours: Vec<_> = commands.map(str::trim).filter(|it| it.starts_with("kubewright ")).collect();
        assert_eq!(ours, [PREPARE, INIT]);
    }

    #[test]
    fn the_workflows_run_the_same_lines() {
        let script = read(&in_tree("scripts/try-package")).unwrap().replace("\"$network\"", "flannel");
        assert!(script.contains(&format!("\nsudo {PREPARE}\nsudo {INIT}\n")));
    }
}
