//! Tests `etcd restore` with an etcd image that lacks `etcdutl`, as the images that Kubernetes itself built do.

use super::{STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;

/// A release with etcd 3.6. All images of later series include `etcdutl`.
pub const VERSION: &str = upstream::PREVIOUS;

const SNAPSHOT: &str = "/root/etcd.db";
/// Prints the node's etcd image.
const IMAGE: &str = "sed -n 's/^ *image: //p' /etc/kubernetes/manifests/etcd.yaml";
/// Switches the node to an image that contains only its etcd, named like the last image without `etcdutl`.
const REPLACE: &str = r#"
    image=registry.k8s.io/etcd:3.6.4-0
    manifest=/etc/kubernetes/manifests/etcd.yaml
    cd "$(mktemp --directory)"
    running=$(pidof etcd)
    mkdir --parents root/usr/local/bin
    cp "/proc/$running/exe" root/usr/local/bin/etcd
    tar --create --file layer.tar --directory root .
    digest=$(sha256sum layer.tar | cut --delimiter ' ' --fields 1)
    architecture=$(uname --machine | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    cat >config.json <<END
{"architecture": "$architecture", "os": "linux", "config": {"Env": ["PATH=/usr/local/bin"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$image\"], \"Layers\": [\"layer.tar\"]}]" >manifest.json
    tar --create manifest.json config.json layer.tar | ctr --namespace k8s.io images import --local -
    sed "s,image: .*,image: $image," $manifest >etcd.yaml
    mv etcd.yaml $manifest
    until [ "$(pidof etcd)" != "$running" ] && kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz; do
        sleep 1
    done"#;
/// Hides the machine's `etcdutl`, so that only another image has one. Later that image is removed and the program is put back.
const HIDE_PROGRAM: &str = "mv /usr/local/bin/etcdutl /root/etcdutl";
const SHOW_PROGRAM: &str = "mv /root/etcdutl /usr/local/bin/etcdutl";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster()?;
    let machine = cluster.first()?;
    let shell = |script: &str| machine.command(&["sh", "-ec", script]).timeout(STEP_TIMEOUT).succeed();
    cluster.kubectl(&["create", "configmap", "kept"])?;
    stand.step(machine, &["etcd", "snapshot", "save", SNAPSHOT])?;
    let complete = shell(IMAGE)?.text();
    shell(REPLACE)?;
    let remove = format!("{SHOW_PROGRAM}; ctr --namespace k8s.io images rm --sync {}", complete.trim());
    for (script, what) in [(HIDE_PROGRAM, "another image"), (&remove, "the program of the machine")] {
        shell(script)?;
        cluster.kubectl(&["create", "configmap", "lost"])?;
        stand.step(machine, &["etcd", "restore", SNAPSHOT, "--force", "--yes"])?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        let found = cluster.kubectl(&["get", "configmaps", "--output", "name"])?.text();
        let is_restored = found.contains("configmap/kept") && !found.contains("configmap/lost");
        expect("the cluster is that of the snapshot", is_restored, &found)?;
        stand.progress.tell(&format!("the image of etcd lacks etcdutl: restored with {what}"));
    }
    Ok(())
}
