//! CoreDNS.
//!
//! Corresponds to upstream `cmd/kubeadm/app/phases/addons/dns`.

use super::corefile::{CorefilePlan, ExistingCoreDns, plan_corefile};
use super::corefile_versions::{Migration, MigrationError};
use super::{AddonError, PrintedAddon, Workload, fill, read};
use crate::api::image_reference;
use crate::api::internal::ClusterConfiguration;
use crate::artifacts::api_types::complete;
use crate::artifacts::images::coredns_image;
use crate::artifacts::object::{Object, Upsert};
use crate::artifacts::patches::{PatchTarget, Patches};
use crate::artifacts::service_addresses::cluster_dns_address;
use crate::release::Practice;

/// The number of replicas in a new cluster.
const DEFAULT_REPLICAS: i64 = 2;
/// The label selector of the CoreDNS Deployment.
pub const LABEL_SELECTOR: &str = "k8s-app=kube-dns";
/// The name of the CoreDNS ConfigMap and Deployment.
pub const COREDNS: &str = "coredns";
/// The key of the Corefile in its ConfigMap.
pub const COREFILE_KEY: &str = "Corefile";

const REPLICAS: &str = "/spec/replicas";
const DEPLOYMENT: &str = include_str!("coredns/deployment.yaml");
const CONFIG_MAP: &str = include_str!("coredns/config_map.yaml");
const SERVICE: &str = include_str!("coredns/service.yaml");
const CLUSTER_ROLE: &str = include_str!("coredns/cluster_role.yaml");
const CLUSTER_ROLE_BINDING: &str = include_str!("coredns/cluster_role_binding.yaml");
const SERVICE_ACCOUNT: &str = include_str!("coredns/service_account.yaml");

const WORKLOAD: Workload =
    Workload { name: "CoreDNS Deployment", type_name: "Deployment", target: PatchTarget::CoreDnsDeployment };

/// The desired CoreDNS addon, before it is reconciled with an installed one.
#[derive(Clone, Debug, PartialEq)]
pub struct CoreDnsAddon {
    /// The objects for a cluster without CoreDNS, in the order in which they are applied.
    pub objects: Vec<Object>,
    /// One line for each patch that was applied.
    pub log: Vec<String>,
    pub replicas: Replicas,
    /// What the Corefile is migrated to.
    pub migration: Migration,
}

/// Where the number of replicas comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replicas {
    /// The default. An existing Deployment keeps its own number.
    Default,
    /// A patch, which overrides the number of an existing Deployment.
    Patched,
}

/// The state of the CoreDNS that is already installed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Installed {
    /// The Corefile, if there is one.
    pub corefile: Option<String>,
    /// The Deployment's image, if there is one.
    pub image: Option<String>,
    /// The Deployment's replicas, if there is one.
    pub replicas: Option<i64>,
}

impl Installed {
    /// The installed version, taken from the image tag; empty if there is none.
    pub fn version(&self) -> &str {
        self.image.as_deref().map(image_reference::tag).unwrap_or_default()
    }
}

/// Builds the CoreDNS objects.
pub fn addon(cluster: &ClusterConfiguration, patches: Option<&Patches>) -> Result<CoreDnsAddon, AddonError> {
    let manifests = Manifests::new(cluster, DEFAULT_REPLICAS)?;
    let deployment = WORKLOAD.patch(manifests.deployment, patches)?;
    // Detect whether a patch sets the replicas: apply it to an improbable number and see if that survives.
    let other = i64::from(i32::MAX);
    let probe = WORKLOAD.patch(Manifests::new(cluster, other)?.deployment, patches);
    let replicas = match probe {
        Ok(probe) if probe.document.pointer(REPLICAS) == Some(&other.into()) => Replicas::Default,
        _ => Replicas::Patched,
    };
    let service = complete(cluster.release, "Service", &read("the DNS service", &manifests.service)?)
        .map_err(|reason| AddonError::Decode { workload: "the DNS service", reason })?;
    let objects = vec![
        Object::new(read("CoreDNS ConfigMap", &manifests.config_map)?),
        Object::new(read("CoreDNS ClusterRole", CLUSTER_ROLE)?),
        Object::new(read("CoreDNS ClusterRoleBinding", CLUSTER_ROLE_BINDING)?),
        Object::new(read("CoreDNS ServiceAccount", SERVICE_ACCOUNT)?),
        Object::new(WORKLOAD.decode(cluster.release, &deployment.document)?),
        Object::new(service).with(Upsert::CreateOrUpdateService),
    ];
    Ok(CoreDnsAddon { objects, log: deployment.log, replicas, migration: Migration::of(cluster) })
}

impl CoreDnsAddon {
    /// The objects, adjusted to keep the user's choices in the installed CoreDNS: the number of replicas, and
    /// a customized Corefile. If that cannot be migrated, some releases leave CoreDNS as it is, and return why.
    pub fn beside(
        &self,
        installed: &Installed,
    ) -> Result<(Vec<Object>, Option<MigrationError>), MigrationError> {
        let corefile = installed.corefile.as_deref();
        let plan = |version| {
            plan_corefile(corefile.map(|corefile| ExistingCoreDns { corefile, version }), &self.migration)
        };
        let (plan, obstacle) = match plan(installed.version()) {
            Err(error) if self.migration.release.does(Practice::MigratesToConfiguredCoreDns) => {
                // A default Corefile needs no migration.
                let plan = plan("")?;
                (plan, (plan == CorefilePlan::Retain).then_some(error))
            }
            plan => (plan?, None),
        };
        let corefile = match plan {
            CorefilePlan::Replace => Upsert::CreateOrUpdate,
            CorefilePlan::Retain => Upsert::CreateOrRetain,
        };
        let mut objects = self.objects.clone();
        for object in &mut objects {
            match object.kind() {
                "ConfigMap" => object.upsert = corefile,
                "Deployment" if obstacle.is_some() => object.upsert = Upsert::CreateOrRetain,
                "Deployment" if self.replicas == Replicas::Default => {
                    if let (Some(replicas), Some(field)) =
                        (installed.replicas, object.document.pointer_mut(REPLICAS))
                    {
                        *field = replicas.into();
                    }
                }
                _ => {}
            }
        }
        Ok((objects, obstacle))
    }
}

/// The manifests of CoreDNS, as `init phase addon coredns --print-manifest` shows them.
pub fn print(cluster: &ClusterConfiguration, patches: Option<&Patches>) -> Result<PrintedAddon, AddonError> {
    let manifests = Manifests::new(cluster, DEFAULT_REPLICAS)?;
    let deployment = WORKLOAD.patch(manifests.deployment, patches)?;
    let mut text = format!("---{}", deployment.text);
    let others =
        [&manifests.config_map, &manifests.service, CLUSTER_ROLE, CLUSTER_ROLE_BINDING, SERVICE_ACCOUNT];
    for manifest in others {
        text.push_str("---\n");
        text.push_str(manifest);
    }
    Ok(PrintedAddon { text, log: deployment.log, warnings: Vec::new() })
}

/// The manifests that depend on the configuration.
struct Manifests {
    deployment: String,
    config_map: String,
    service: String,
}

impl Manifests {
    fn new(cluster: &ClusterConfiguration, replicas: i64) -> Result<Self, AddonError> {
        let address = cluster_dns_address(&cluster.networking.service_subnet)?.to_string();
        let (image, replicas) = (coredns_image(cluster), replicas.to_string());
        Ok(Self {
            deployment: fill(DEPLOYMENT, &[("${IMAGE}", &image), ("${REPLICAS}", &replicas)]),
            config_map: fill(CONFIG_MAP, &[("${DOMAIN}", &cluster.networking.dns_domain)]),
            service: fill(SERVICE, &[("${CLUSTER_IP}", &address)]),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn addon(replicas: Replicas) -> CoreDnsAddon {
        let object = |kind: &str, spec| {
            Object::new(json!({"kind": kind, "metadata": {"name": COREDNS}, "spec": spec}))
        };
        let objects =
            vec![object("ConfigMap", json!({})), object("Deployment", json!({"replicas": DEFAULT_REPLICAS}))];
        CoreDnsAddon {
            objects,
            log: Vec::new(),
            replicas,
            migration: Migration::to_default_of(crate::release::Release::nearest(37)),
        }
    }

    #[track_caller]
    fn check(by: Replicas, installed: &Installed, corefile: Upsert, replicas: i64) {
        let (objects, _) = addon(by).beside(installed).unwrap();
        assert_eq!(objects[0].upsert, corefile);
        assert_eq!(objects[1].document.pointer(REPLICAS), Some(&replicas.into()));
    }

    #[test]
    fn what_somebody_chose_stays() {
        let installed = |corefile: &str, replicas| Installed {
            corefile: Some(corefile.into()),
            image: Some("localhost:5000/coredns:v1.12.1".into()),
            replicas,
        };
        check(Replicas::Default, &Installed::default(), Upsert::CreateOrUpdate, DEFAULT_REPLICAS);
        check(Replicas::Default, &installed("", Some(5)), Upsert::CreateOrUpdate, 5);
        check(Replicas::Default, &installed(".:53 {\n  whoami\n}\n", None), Upsert::CreateOrRetain, 2);
        check(Replicas::Patched, &installed("", Some(5)), Upsert::CreateOrUpdate, DEFAULT_REPLICAS);
    }

    #[test]
    fn a_version_that_nobody_knows_is_an_error() {
        let installed =
            Installed { corefile: Some("x".into()), image: Some("coredns:v9".into()), replicas: None };
        let error = addon(Replicas::Default).beside(&installed).unwrap_err();
        assert_eq!(error, MigrationError::UnknownVersion { version: "9".into() });
    }

    #[test]
    fn the_tag_of_an_image_is_its_version() {
        let check = |image: &str, tag: &str| assert_eq!(image_reference::tag(image), tag, "{image}");
        check("registry.k8s.io/coredns/coredns:v1.14.6", "v1.14.6");
        check("localhost:5000/coredns", "");
        check("coredns:v1@sha256:00", "v1");
        check("", "");
    }

    #[test]
    fn a_version_that_the_tables_lack_fails_the_addon_only_up_to_1_37() {
        let installed = Installed {
            corefile: Some(".:53 {\n whoami\n}\n".into()),
            image: Some("coredns:v9".into()),
            replicas: None,
        };
        let check = |minor, expected: Option<Upsert>| {
            let migration = Migration::to_default_of(crate::release::Release::nearest(minor));
            let objects = CoreDnsAddon { migration, ..addon(Replicas::Default) }.beside(&installed);
            assert_eq!(objects.ok().map(|(objects, _)| objects[1].upsert), expected, "{minor}");
        };
        check(37, None);
        check(38, Some(Upsert::CreateOrRetain));
    }
}
