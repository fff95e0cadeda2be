//! `kubewright dev up` on a host with cgroup v2 that is not Debian: it has neither apt nor debootstrap, Go or Rust.
//!
//! A server on the machine's loopback address plays the download servers and the release of Kubewright.

use dev::components::tree_archive_name;

use super::luggage::{Item, RELEASE};
use super::sites;
use super::stage::Stage;
use crate::commands::test::expect;
use crate::error::Error;

const OTHER_DISTRIBUTION: &str = "set -e
    rm /usr/bin/apt /usr/bin/apt-* /usr/bin/dpkg /usr/bin/dpkg-* /etc/debian_version
    printf 'ID=other\\nNAME=Other\\n' >/usr/lib/os-release
    ! command -v debootstrap";
const KUBECTL: &str = "kubewright dev exec cp1 -- kubectl";
/// Lists what `dev up` may create on its host.
const TRACES: &str = "ip netns; ip --brief link | cut --delimiter ' ' --fields 1; ls /sys/fs/cgroup";

pub fn on_another_distribution(stage: &Stage<'_>) -> Result<(), Error> {
    let (_claim, machines) = stage.boot(&["laptop"], &[Item::Sites])?;
    let [host] = &machines[..] else { return Err(Error::MissingMachine) };
    stage.step(host, "the host has no apt", OTHER_DISTRIBUTION)?;
    let said = stage.step(host, "dev up says what is missing", "! kubewright dev up 2>&1")?;
    let archive = tree_archive_name("amd64");
    expect("it names the file of the release", said.contains(&archive), &said)?;

    let url = sites::serve(stage, host)?;
    let up = sites::with_mirror(&format!("kubewright dev up --machine-tree {url}/{RELEASE}/{archive}"), &url);
    stage.progress.tell(&stage.step(host, "dev up", &format!("{up} 2>&1"))?);
    let ready =
        format!("{KUBECTL} --namespace kube-system wait --for=condition=Ready pod --all --timeout=900s");
    stage.step(host, "Pods are ready", &ready)?;
    let usual = "! grep -i failCgroupV1 /var/lib/kubelet/config.yaml && test $(stat -fc %T /sys/fs/cgroup) = cgroup2fs";
    stage.step(host, "its nodes have cgroup v2", &format!("kubewright dev exec w1 -- sh -c '{usual}'"))?;
    let service = "curl --silent --fail --retry 60 --retry-all-errors --retry-delay 5 --max-time 10 http://10.96.0.10:9153/metrics";
    stage.step(host, "a Service answers", &format!("kubewright dev exec w1 -- {service}"))?;
    stage.step(host, "dev down", "kubewright dev down")?;
    let left = stage.step(host, "what is left", TRACES)?;
    expect("no namespace, link or cgroup of a machine is left", !left.contains("kw"), &left)
}
