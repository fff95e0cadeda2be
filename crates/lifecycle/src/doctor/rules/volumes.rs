//! Rules for volumes that nothing creates, or that conflict with zones. Each volume is in one zone, and a Pod can run only where its volumes are.

use host::Code;
use jiff::SignedDuration;
use serde_json::Value;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::objects::{PendingClaim, Storage};
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[unprovided, old_claims, disks, early_volumes];

/// A driver may take this long to create a volume.
const VOLUME_GRACE_PERIOD: SignedDuration = SignedDuration::from_mins(5);
const CODE: Code = Code("doctor.volume-zone");
/// The annotation that named a claim's class in Kubernetes 1.2.
const OLD_CLASS: &str = "volume.alpha.kubernetes.io/storage-class";
const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
/// Cloud volume types that a Pod can use without a claim.
const DISKS: [&str; 5] =
    ["awsElasticBlockStore", "azureDisk", "cinder", "gcePersistentDisk", "vsphereVolume"];
/// The prefix of in-tree provisioners. They chose a volume's zone from the name of its claim.
const BUILT_IN: &str = "kubernetes.io/";

fn storage<'a>(look: &'a Look<'_>) -> Option<&'a Storage> {
    look.objects.as_ref()?.storage.as_ref()
}

fn title(object: &Value) -> String {
    let text = |name: &str| object["metadata"][name].as_str().unwrap_or_default();
    format!("{}/{}", text("namespace"), text("name"))
}

fn note(message: String, help: &str) -> Fault {
    Fault::note(Part::Pods, CODE, message).decide(help)
}

/// Claims that wait for a volume. Kubernetes itself creates none.
fn unprovided(look: &Look<'_>) -> Vec<Fault> {
    let is_overdue = |claim: &&PendingClaim| {
        claim.created.is_some_and(|it| look.now.duration_since(it) > VOLUME_GRACE_PERIOD)
    };
    let fault = |PendingClaim { name, provisioner, .. }: &PendingClaim| {
        let (reason, help) = match provisioner {
            Some(driver) => (
                format!("from {driver}"),
                "install or repair this driver; the claim's events say more: kubectl describe pvc",
            ),
            None => (
                "and has no StorageClass that would create one".into(),
                "install the CSI driver of your cloud or storage with a default StorageClass, or create a PersistentVolume",
            ),
        };
        let message = format!("PersistentVolumeClaim {name} waits for a volume {reason}");
        Fault::note(Part::Pods, Code("doctor.no-volume"), message).decide(help)
    };
    look.objects.iter().flat_map(|objects| &objects.pending_claims).filter(is_overdue).map(fault).collect()
}

fn old_claims(look: &Look<'_>) -> Vec<Fault> {
    let claims = storage(look).map(|storage| storage.claims.as_slice()).unwrap_or_default();
    let is_old = |claim: &&Value| {
        claim["metadata"]["annotations"][OLD_CLASS].is_string() && claim["spec"]["storageClassName"].is_null()
    };
    let fault = |claim: &Value| {
        let message = format!(
            "PersistentVolumeClaim {} names its class by an annotation that Kubernetes does not read any more",
            title(claim)
        );
        note(message, "create the claim again, with spec.storageClassName")
    };
    claims.iter().filter(is_old).map(fault).collect()
}

fn disks(look: &Look<'_>) -> Vec<Fault> {
    let workloads = storage(look).map(|storage| storage.workloads.as_slice()).unwrap_or_default();
    let has_disk = |workload: &&Value| {
        let volumes = workload["spec"]["template"]["spec"]["volumes"].as_array();
        volumes.into_iter().flatten().any(|volume| DISKS.iter().any(|disk| !volume[*disk].is_null()))
    };
    let fault = |workload: &Value| {
        let message = format!(
            "Pods of {} name a disk themselves, so the scheduler does not know its zone",
            title(workload)
        );
        note(message, "create a PersistentVolume for the disk, and a claim for the Pods")
    };
    workloads.iter().filter(has_disk).map(fault).collect()
}

/// Volumes that are provisioned before their Pod is scheduled.
fn early_volumes(look: &Look<'_>) -> Vec<Fault> {
    const HELP: &str = "use a StorageClass with volumeBindingMode: WaitForFirstConsumer";
    let Some(storage) = storage(look) else { return Vec::new() };
    let fault = |workload: &Value| {
        let (name, spec) = (title(workload), &workload["spec"]);
        let templates = spec["volumeClaimTemplates"].as_array().map(Vec::as_slice).unwrap_or_default();
        let early = templates.iter().filter_map(|claim| storage.early_class(claim)).next();
        if let Some(class) = early {
            let affinity = &spec["template"]["spec"]["affinity"];
            if !affinity["podAffinity"].is_null() || !affinity["podAntiAffinity"].is_null() {
                let message = format!(
                    "volumes of StatefulSet {name} are made before its rules for Pods (affinity) count, so Pods may not find a node"
                );
                return Some(note(message, HELP));
            }
            let provisioner = class["provisioner"].as_str().unwrap_or_default();
            if provisioner.starts_with(BUILT_IN) && workload["metadata"]["name"].as_str()?.contains('-') {
                let message = format!(
                    "volumes of StatefulSet {name} may be spread unevenly over zones, because its name has a dash"
                );
                return Some(note(message, HELP));
            }
            return None;
        }
        let volumes = spec["template"]["spec"]["volumes"].as_array().into_iter().flatten();
        let names = volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str());
        let claim = |name: &str| {
            let namespace = &workload["metadata"]["namespace"];
            let claims =
                || storage.claims.iter().filter(|claim| claim["metadata"]["namespace"] == *namespace);
            claims().find(|claim| claim["metadata"]["name"] == name)
        };
        let early = names.filter_map(claim).filter(|claim| storage.early_class(claim).is_some()).count();
        (early > 1).then(|| {
            let message = format!(
                "the volumes of {name} are made one by one, and may be in different zones, where no Pod can use both"
            );
            note(message, HELP)
        })
    };
    storage.workloads.iter().filter_map(fault).collect()
}

impl Storage {
    /// A claim's class, if it provisions volumes immediately and in any zone.
    fn early_class(&self, claim: &Value) -> Option<&Value> {
        let is_default = |class: &&Value| class["metadata"]["annotations"][DEFAULT_CLASS] == "true";
        let class = match claim["spec"]["storageClassName"].as_str() {
            Some(name) => self.classes.iter().find(|class| class["metadata"]["name"] == name),
            None => self.classes.iter().find(is_default),
        }?;
        let waits = class["volumeBindingMode"] == "WaitForFirstConsumer";
        let is_static = class["provisioner"] == "kubernetes.io/no-provisioner";
        let is_limited = class["allowedTopologies"].as_array().is_some_and(|all| !all.is_empty());
        (!waits && !is_static && !is_limited).then_some(class)
    }
}
