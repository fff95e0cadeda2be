//! A change that would keep containerd from serving the kubelet must be refused while everything still runs.

use dev::machine::Machine;

use super::stage::Stage;
use crate::commands::test::expect;
use crate::error::Error;

/// A file that containerd's configuration imports, like those that GPU toolkits install.
const IMPORTED: &str = "/etc/containerd/conf.d/99-test.toml";
/// Makes containerd's configuration import `conf.d`.
const IMPORT: &str = "set -e
    mkdir --parents /etc/containerd/conf.d
    cp --archive /etc/containerd/config.toml /root/config.toml
    sed --in-place '/^imports *=/d' /etc/containerd/config.toml
    sed --in-place '1i imports = [\"/etc/containerd/conf.d/*.toml\"]' /etc/containerd/config.toml";
const GIVE_BACK: &str =
    "rm --recursive /etc/containerd/conf.d && mv /root/config.toml /etc/containerd/config.toml";
/// Prints the PIDs of the processes that must keep running.
const RUNNING: &str = "pidof containerd kubelet etcd kube-apiserver";

struct Objection {
    what: &'static str,
    imported: &'static str,
    command: &'static str,
}

const OBJECTIONS: &[Objection] = &[
    Objection {
        what: "mirrors beside a directory for them",
        imported: "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.registry.mirrors.'docker.io']\n\
                   endpoint = ['https://mirror.example']\n",
        command: "printf 'docker.io:\\n  mirrors: [https://mirror.example]\\n' >/root/registries.yaml
            kubewright node prepare --bundle /luggage/node.bundle --registries /root/registries.yaml",
    },
    Objection {
        what: "a runtime that keeps its cgroup driver",
        imported: "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.gpu]\n\
                   runtime_type = 'io.containerd.runc.v2'\n\
                   [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.gpu.options]\nSystemdCgroup = true\n",
        command: "kubewright node cgroup-driver migrate cgroupfs --delete-emptydir-data --delete-unmanaged",
    },
];

/// Tries each entry of `OBJECTIONS` on a control-plane node.
pub fn before_anything_stops(stage: &Stage<'_>, node: &Machine) -> Result<(), Error> {
    let running = stage.step(node, "what runs", RUNNING)?;
    stage.step(node, "containerd's configuration imports files", IMPORT)?;
    for Objection { what, imported, command } in OBJECTIONS {
        node.write_file(IMPORTED, imported.as_bytes(), 0o644)?;
        let said = stage.step(node, what, &format!("({command}) 2>&1; test $? != 0"))?;
        expect("the error names the file", said.contains(IMPORTED), &said)?;
        let still = stage.step(node, "what runs", RUNNING)?;
        expect("nothing was stopped", still == running, &still)?;
    }
    stage.step(node, "the configuration is as before", GIVE_BACK).map(drop)
}
