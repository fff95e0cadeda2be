//! One list of all certificates, keys and kubeconfigs on a control-plane node.
//!
//! The list is derived from the tables that `init` uses and from the manifests that refer to the files, so it
//! cannot disagree with `init`.

use std::time::Duration;

use pki::{ExtendedUsage, Identity};
use thiserror::Error;

use super::certificates::{CERTIFICATES, SERVICE_ACCOUNT_KEY, SubjectError};
use super::kubeconfig_files::KUBECONFIG_FILES;
use super::layout::FILES;
use super::static_pod::{self, CaKey, ControlPlaneInput, EtcdPodInput, HostFacts, StaticPod, StaticPodError};
use crate::api::endpoint::EndpointError;
use crate::api::internal::{ApiEndpoint, ClusterConfiguration, Etcd};

/// A certificate with its key, a key pair, or a kubeconfig.
#[derive(Clone, Debug, PartialEq)]
pub struct PkiEntry {
    /// The name under which it is renewed: `apiserver`, `admin.conf`.
    pub name: &'static str,
    /// The certificate; `None` for a key pair without one.
    pub certificate: Option<PlannedCertificate>,
    /// The URL of the API server, if this is a kubeconfig.
    pub server: Option<String>,
    /// The files. The certificate comes before its key.
    pub files: Vec<PkiFile>,
}

/// The contents of a certificate that `init` would issue.
#[derive(Clone, Debug, PartialEq)]
pub struct PlannedCertificate {
    /// The name of the signing CA; `None` if this is a CA.
    pub authority: Option<&'static str>,
    /// The subject and alternative names.
    pub identity: Identity,
    /// The extended key usages; empty for a CA.
    pub usages: &'static [ExtendedUsage],
    pub lifetime: Duration,
}

/// A file, and the components that read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PkiFile {
    pub path: String,
    pub mode: u32,
    pub readers: Vec<Reader>,
}

/// A component that is configured to read a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reader {
    pub component: &'static str,
    /// The argument or the field that names the file.
    pub argument: String,
}

/// A failure to build the list.
#[derive(Debug, Error)]
pub enum PkiPlanError {
    /// The names of a certificate cannot be determined.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// The server of a kubeconfig cannot be determined.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// The manifests that refer to the files cannot be built.
    #[error(transparent)]
    StaticPod(#[from] StaticPodError),
}

/// The readers that no manifest shows: file, component and argument.
const FURTHER_READERS: [(&str, &str, &str); 7] = [
    ("ca.crt", "kubelet", "authentication.x509.clientCAFile"),
    ("etcd/ca.crt", "etcdctl", "--cacert"),
    ("etcd/healthcheck-client.crt", "etcdctl", "--cert"),
    ("etcd/healthcheck-client.key", "etcdctl", "--key"),
    ("admin.conf", "kubectl", "--kubeconfig"),
    ("super-admin.conf", "kubectl", "--kubeconfig"),
    ("kubelet.conf", "kubelet", "--kubeconfig"),
];

/// Everything that a control-plane node needs, in the order in which `init` makes it.
pub fn pki_plan(
    cluster: &ClusterConfiguration,
    node_name: &str,
    local: &ApiEndpoint,
) -> Result<Vec<PkiEntry>, PkiPlanError> {
    let named = named_files(cluster, node_name, local)?;
    let files = |phase: &str| files_of(phase, &cluster.certificates_dir, &named);
    let mut plan = Vec::new();
    for spec in CERTIFICATES.iter().filter(|spec| spec.belongs_to(cluster)) {
        let lifetime = if spec.is_authority() {
            cluster.ca_certificate_validity_period
        } else {
            cluster.certificate_validity_period
        };
        let identity = spec.identity(cluster, node_name, local)?;
        plan.push(PkiEntry {
            name: spec.name,
            certificate: Some(PlannedCertificate {
                authority: spec.authority,
                identity,
                usages: spec.usages,
                lifetime,
            }),
            server: None,
            files: files(spec.phase),
        });
    }
    let name = SERVICE_ACCOUNT_KEY;
    plan.push(PkiEntry { name, certificate: None, server: None, files: files(&format!("certs/{name}")) });
    for spec in &KUBECONFIG_FILES {
        plan.push(PkiEntry {
            name: spec.file,
            certificate: Some(PlannedCertificate {
                authority: Some("ca"),
                identity: spec.identity(node_name),
                usages: &[ExtendedUsage::ClientAuth],
                lifetime: cluster.certificate_validity_period,
            }),
            server: Some(spec.server(cluster, local)?.0),
            files: files(&format!("kubeconfig/{}", spec.name)),
        });
    }
    Ok(plan)
}

fn files_of(phase: &str, certificates_dir: &str, named: &[(String, Reader)]) -> Vec<PkiFile> {
    let files = FILES.iter().filter(|file| file.phase == phase);
    files
        .map(|file| {
            let path = file.path(certificates_dir);
            let by_manifest =
                named.iter().filter(|(named, _)| *named == path).map(|(_, reader)| reader.clone());
            let others = FURTHER_READERS.iter().filter(|(name, ..)| *name == file.name);
            let others =
                others.map(|(_, component, argument)| Reader { component, argument: (*argument).to_owned() });
            PkiFile { mode: file.mode, readers: by_manifest.chain(others).collect(), path }
        })
        .collect()
}

/// The value of every control-plane argument, with its component and argument name.
fn named_files(
    cluster: &ClusterConfiguration,
    node_name: &str,
    local: &ApiEndpoint,
) -> Result<Vec<(String, Reader)>, StaticPodError> {
    let host = HostFacts {
        ca_directories: Vec::new(),
        proxy_environment: Vec::new(),
        ca_key: CaKey::Local,
        lacks_flex_volumes: false,
    };
    // Any value will do, because no argument depends on it.
    let health_check_timeout = Duration::from_secs(240);
    let input = ControlPlaneInput { cluster, local, host: &host, health_check_timeout };
    let mut pods = vec![
        static_pod::kube_apiserver(&input)?.0,
        static_pod::kube_controller_manager(&input)?,
        static_pod::kube_scheduler(&input)?,
    ];
    if let Etcd::Local(etcd) = &cluster.etcd {
        let members = &[];
        let input = EtcdPodInput { cluster, etcd, local, node_name, members, health_check_timeout };
        pods.push(static_pod::etcd(&input)?);
    }
    Ok(pods.iter().flat_map(arguments).collect())
}

fn arguments(pod: &StaticPod) -> Vec<(String, Reader)> {
    let command = pod.document.pointer("/spec/containers/0/command").and_then(serde_json::Value::as_array);
    let words = command.into_iter().flatten().filter_map(serde_json::Value::as_str);
    let reader = |(argument, value): (&str, &str)| {
        (value.to_owned(), Reader { component: pod.component.name(), argument: argument.to_owned() })
    };
    words.filter_map(|word| word.split_once('=').map(reader)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::internal::ExternalEtcd;
    use crate::artifacts::golden::cluster;

    fn plan(cluster: &ClusterConfiguration) -> Vec<PkiEntry> {
        let local = ApiEndpoint { advertise_address: "10.0.0.11".into(), bind_port: 6443 };
        pki_plan(cluster, "node-1", &local).unwrap()
    }

    #[test]
    fn every_file_has_a_reader_and_is_there_once() {
        let plan = plan(&cluster());
        let mut paths: Vec<&str> =
            plan.iter().flat_map(|entry| &entry.files).map(|file| &*file.path).collect();
        let unread = plan.iter().flat_map(|entry| &entry.files).filter(|file| file.readers.is_empty());
        // Only `init` and `certs renew` sign with these keys.
        assert_eq!(
            unread.map(|file| &*file.path).collect::<Vec<_>>(),
            ["/etc/kubernetes/pki/front-proxy-ca.key", "/etc/kubernetes/pki/etcd/ca.key"]
        );
        assert_eq!(paths.len(), 27);
        paths.sort_unstable();
        paths.dedup();
        assert_eq!(paths.len(), 27);
    }

    #[test]
    fn readers_are_those_of_the_manifests() {
        let plan = plan(&ClusterConfiguration { certificates_dir: "/srv/pki".into(), ..cluster() });
        let readers = |path: &str| {
            let file = plan.iter().flat_map(|entry| &entry.files).find(|file| file.path == path).unwrap();
            file.readers
                .iter()
                .map(|reader| format!("{} {}", reader.component, reader.argument))
                .collect::<Vec<_>>()
        };
        assert_eq!(readers("/srv/pki/apiserver.crt"), ["kube-apiserver --tls-cert-file"]);
        assert_eq!(
            readers("/srv/pki/etcd/ca.crt"),
            [
                "kube-apiserver --etcd-cafile",
                "etcd --peer-trusted-ca-file",
                "etcd --trusted-ca-file",
                "etcdctl --cacert"
            ]
        );
        assert!(
            readers("/etc/kubernetes/scheduler.conf").contains(&"kube-scheduler --kubeconfig".to_owned())
        );
    }

    #[test]
    fn an_external_etcd_has_its_own_certificates() {
        let etcd = Etcd::External(ExternalEtcd::default());
        let plan = plan(&ClusterConfiguration { etcd, ..cluster() });
        assert!(plan.iter().all(|entry| !entry.name.contains("etcd")), "{plan:?}");
    }
}
