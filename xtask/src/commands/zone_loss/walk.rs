//! Follows the documentation for multi-zone clusters step by step, on new machines.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::error::Error;
use crate::progress::Progress;

/// A manually provisioned volume.
const DISK: &str = r#"
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  capacity: {storage: 5Gi}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: manual
  hostPath: {path: /tmp}
"#;
/// Three identical Pods, and one that uses the volume.
const PODS: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: frontend}
spec:
  replicas: 3
  selector: {matchLabels: {app: frontend}}
  template:
    metadata: {labels: {app: frontend}}
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{name: frontend, image: IMAGE}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: claim1}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: manual
  resources: {requests: {storage: 5Gi}}
---
apiVersion: v1
kind: Pod
metadata: {name: mypod}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: mypod
    image: IMAGE
    volumeMounts: [{mountPath: /var/www/html, name: data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: claim1}}]
"#;
/// An image that every node already has.
const IMAGE: &str = "registry.k8s.io/pause:3.10.2";
const FIRST: &str = "us-central1-a";
const OTHERS: [&str; 2] = ["us-central1-b", "us-central1-f"];

struct Walk<'a> {
    program: &'a Path,
    place: PathBuf,
}

impl Walk<'_> {
    fn command(&self, words: &[&str], zone: &str) -> Command {
        let mut command = Command::new(self.program);
        command.current_dir(&self.place).args(words);
        if !zone.is_empty() {
            command.env("KUBE_GCE_ZONE", zone);
        }
        command
    }

    /// Runs a script on the control-plane node.
    fn first(&self, script: &str) -> Result<String, Error> {
        let host = format!("{FIRST}-cp1");
        let script = format!("export KUBECONFIG=/etc/kubernetes/admin.conf; {script}");
        answer(
            &mut self.command(
                &["cluster", "exec", "cluster.yaml", "--hosts", &host, "--", "sh", "-c", &script],
                "",
            ),
        )
    }

    fn create(&self, objects: &str) -> Result<(), Error> {
        let objects = objects.replace("IMAGE", IMAGE);
        self.first(&format!("kubectl create -f - <<'END'\n{objects}\nEND")).map(drop)
    }

    /// The zones in which Pods run, sorted.
    fn zones_of(&self, pods: &str) -> Result<String, Error> {
        let nodes =
            format!("kubectl get pods {pods} -o jsonpath='{{.items[*].spec.nodeName}}' | tr ' ' '\\n'");
        let zone = "kubectl get node $node -o jsonpath='{.metadata.labels.topology\\.kubernetes\\.io/zone}{\"\\n\"}'";
        self.first(&format!("for node in $({nodes}); do {zone}; done | sort"))
    }
}

/// Creates a cluster zone by zone, uses it, and removes it zone by zone.
pub fn walk(program: &Path, bundle: &Path, progress: &Progress) -> Result<(), Error> {
    let place = std::env::temp_dir().join("kubewright-zones");
    let failed = |source| Error::File { path: place.clone(), source };
    let _ = fs::remove_dir_all(&place);
    fs::create_dir_all(&place).map_err(failed)?;
    let walk = Walk { program, place: place.clone() };
    let bundle = bundle.display().to_string();
    let up = ["cluster", "up", "--yes", "--provider", "local", "--bundle", &bundle];
    answer(walk.command(&up, FIRST).env("NUM_NODES", "1"))?;
    progress.tell(&format!("{FIRST}: a control-plane node and a worker"));
    for zone in OTHERS {
        answer(walk.command(&["cluster", "up", "--yes"], zone).env("NUM_NODES", "1"))?;
        progress.tell(&format!("{zone}: one more worker"));
    }
    walk.create(DISK)?;
    walk.first(&format!("kubewright zone label --volume disk --zone {}", OTHERS[0]))?;
    walk.create(PODS)?;
    walk.first("kubectl wait --for=condition=Ready pod --all --timeout=180s && kubectl rollout status deployment frontend")?;
    let zones = walk.zones_of("--selector app=frontend")?;
    expect(
        "Pods are in all zones",
        [FIRST, OTHERS[0], OTHERS[1]].iter().all(|zone| zones.contains(zone)),
        &zones,
    )?;
    let zone = walk.zones_of("--field-selector metadata.name=mypod")?;
    expect("a Pod is where its disk is", zone.contains(OTHERS[0]), &zone)?;
    progress.tell("Pods are spread over the zones, and one is where its disk is");
    // Delete the Pod first, because no controller would recreate it elsewhere.
    walk.first("kubectl delete pod mypod")?;
    let refused = walk.command(&["cluster", "down", "--yes"], FIRST).output().map_err(failed)?;
    expect("the zone of the control plane goes last", !refused.status.success(), "it went")?;
    for zone in OTHERS.into_iter().rev() {
        answer(&mut walk.command(&["cluster", "down", "--yes"], zone))?;
        progress.tell(&format!("{zone} is gone"));
    }
    answer(&mut walk.command(&["cluster", "down", "--yes"], FIRST))?;
    progress.tell("everything is gone");
    fs::remove_dir_all(&place).map_err(failed)
}
