//! What a reset must know of the host before it changes anything.

use std::path::{Path, PathBuf};

use cluster::api::System;
use cluster::api::feature_gates::ROOTLESS_CONTROL_PLANE;
use cluster::api::internal::{Etcd, ResetConfiguration};
use cluster::artifacts::layout::{
    CERTIFICATES_DIR, ETCD_DATA_DIR, ETCD_MANIFEST, KUBELET_DIR, KUBELET_KUBECONFIG,
};
use cluster::artifacts::static_pod::Component;
use serde_json::Value;

use super::cluster_state::ClusterState;
use super::{ResetError, ResetRequest};
use crate::Event;
use crate::observed::manifest::Manifest;
use crate::observed::this_node;
use crate::plan::Fold;
use crate::{Context, Difference};

/// The key of the certificate directory in the record of `init`.
const CERTIFICATES_FIELD: &str = "ClusterConfiguration.certificatesDir";
const ETCD_CERTIFICATES: &str = "/etc/kubernetes/pki/etcd";

/// What the planner knows of the host and the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResetFacts {
    /// The certificate directory, from the flag, the configuration, the cluster or the record.
    pub certificates_directory: PathBuf,
    pub cri_socket: String,
    /// The kubelet's directory with symbolic links resolved; `None` if it does not exist.
    pub kubelet_directory: Option<PathBuf>,
    pub etcd_data: EtcdData,
    /// The control-plane components ran as separate users.
    pub rootless: bool,
    /// The API server responded, so the etcd member can be removed with its help.
    pub cluster_known: bool,
    /// Keep foreign files, and remove everything that Kubewright added. True under the name `kubewright`.
    pub careful: bool,
    pub system: System,
}

/// Where the data of this host's etcd member is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EtcdData {
    /// The directory from the cluster's configuration.
    Configured(PathBuf),
    /// The directory from the member's manifest, or the default.
    Guessed(PathBuf),
    /// The member runs on another directory than the configured one, which may have an older copy.
    Moved { real: PathBuf, configured: PathBuf },
    /// etcd is external.
    External,
    /// This host never had a member, according to its record or its role.
    None,
    /// The member's manifest names no data directory.
    Unknown,
}

impl EtcdData {
    /// The directory on which the member runs, if there is one and it is known.
    pub fn directory(&self) -> Option<&Path> {
        match self {
            Self::Configured(directory) | Self::Guessed(directory) | Self::Moved { real: directory, .. } => {
                Some(directory)
            }
            Self::External | Self::None | Self::Unknown => None,
        }
    }
}

/// Observes the host.
pub(super) fn observe(
    context: Context<'_>,
    request: &ResetRequest<'_>,
    config: &ResetConfiguration,
    cluster: Option<&ClusterState>,
    record: Option<&Fold>,
) -> Result<ResetFacts, ResetError> {
    let configured = Some(config.certificates_dir.as_str()).filter(|directory| !directory.is_empty());
    let of_cluster = cluster.map(|cluster| cluster.config.certificates_dir.as_str());
    let recorded = record.map(|fold| fold.intent.get(CERTIFICATES_FIELD).map_or("", String::as_str));
    let recorded = recorded.filter(|directory| !directory.is_empty());
    let system = System::of(context.host);
    let given = request.certificates_directory.as_deref().map(Path::to_string_lossy);
    let certificates_directory =
        system.path(given.as_deref().or(configured).or(of_cluster).or(recorded).unwrap_or(CERTIFICATES_DIR));
    Ok(ResetFacts {
        certificates_directory,
        cri_socket: config.cri_socket.clone(),
        kubelet_directory: kubelet_directory(context, record)?,
        etcd_data: etcd_data(context, cluster, record)?,
        rootless: cluster.is_some_and(|cluster| cluster.config.has_feature(ROOTLESS_CONTROL_PLANE)),
        cluster_known: cluster.is_some(),
        careful: context.does(Difference::KeepsForeignFiles),
        system,
    })
}

/// DIFFERS: `kubewright` refuses a symbolic link in place of the kubelet's directory, unless the record lists the earlier
/// content of the target. kubeadm empties the target.
fn kubelet_directory(context: Context<'_>, record: Option<&Fold>) -> Result<Option<PathBuf>, ResetError> {
    let path = Path::new(KUBELET_DIR);
    let resolved = context.host.canonical(path)?;
    let before = record.and_then(|record| record.before.as_ref());
    let is_known = |target: &Path| {
        before.is_some_and(|before| before.places.contains(&host::portable::path_text(target)))
    };
    match &resolved {
        Some(target)
            if target != path && context.does(Difference::RefusesForeignLinks) && !is_known(target) =>
        {
            Err(ResetError::ForeignLink { link: path.into(), target: target.clone() })
        }
        _ => Ok(resolved),
    }
}

/// DIFFERS: kubeadm empties only the configured directory, even if the manifest was pointed at another one.
fn configured(context: Context<'_>, configured: PathBuf) -> Result<EtcdData, ResetError> {
    let real = Manifest::read(context.host, Component::Etcd)?.and_then(|etcd| etcd.file("data-dir"));
    match real.filter(|real| context.host.canonical(real).ok() != context.host.canonical(&configured).ok()) {
        Some(real) if context.does(Difference::HoldsLifelines) => {
            return Ok(EtcdData::Moved { real, configured });
        }
        Some(real) => {
            context.tell(Event::warning(format!("etcd has its data in {}, which stays", real.display())))
        }
        None => {}
    }
    Ok(EtcdData::Configured(configured))
}

fn etcd_data(
    context: Context<'_>,
    cluster: Option<&ClusterState>,
    record: Option<&Fold>,
) -> Result<EtcdData, ResetError> {
    let manifest = context.host.read(Path::new(ETCD_MANIFEST))?;
    let has_written = |record: &Fold| record.touched.iter().any(|touch| touch.target == ETCD_MANIFEST);
    // The recorded run created no member, so anything in etcd's default directory is foreign.
    if manifest.is_none() && record.is_some_and(|record| !has_written(record)) {
        return Ok(EtcdData::None);
    }
    match cluster.map(|cluster| &cluster.config.etcd) {
        Some(Etcd::Local(etcd)) => return configured(context, etcd.data_dir.clone().into()),
        // DIFFERS: kubeadm looks for etcd Pods for a minute, and then empties /var/lib/etcd.
        Some(Etcd::External(_)) => return Ok(EtcdData::External),
        None => {}
    }
    // DIFFERS: an API server without an etcd manifest beside it uses an external etcd, whose data may be on this host too.
    // kubeadm empties /var/lib/etcd.
    if manifest.is_none() && this_node::has_control_plane(context.host) {
        return Ok(EtcdData::External);
    }
    // DIFFERS: on a worker node, any etcd data belongs to another program. kubeadm empties /var/lib/etcd.
    let is_there = |path: &str| Ok::<_, ResetError>(context.host.info(Path::new(path))?.is_some());
    if manifest.is_none()
        && context.does(Difference::KeepsForeignEtcdData)
        && is_there(KUBELET_KUBECONFIG)?
        && !is_there(ETCD_CERTIFICATES)?
    {
        return Ok(EtcdData::None);
    }
    let Some(manifest) = manifest else {
        // Another phase may have removed the manifest before.
        return Ok(EtcdData::Guessed(ETCD_DATA_DIR.into()));
    };
    let Ok(pod) = yaml::parse(&host::text::lossy(&manifest)) else { return Ok(EtcdData::Unknown) };
    let pod = pod.root.to_json();
    let volumes = pod.pointer("/spec/volumes").and_then(Value::as_array);
    let data = volumes.into_iter().flatten().find(|volume| volume["name"] == "etcd-data");
    let path = data.and_then(|volume| volume.pointer("/hostPath/path")).and_then(Value::as_str);
    Ok(path.filter(|path| !path.is_empty()).map_or(EtcdData::Unknown, |path| EtcdData::Guessed(path.into())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn data_beside_an_api_server_without_a_member_are_somebody_elses() {
        let check = |manifests: &[&str], expected: EtcdData| {
            let mut machine = FakeHost::ready();
            for name in manifests {
                machine.file(&format!("/etc/kubernetes/manifests/{name}.yaml"), "spec: {}");
            }
            let (found, _) = Testbed::new(machine).run(async |context| etcd_data(context, None, None));
            assert_eq!(found.unwrap(), expected, "{manifests:?}");
        };
        check(&["kube-apiserver"], EtcdData::External);
        check(&["kube-apiserver", "etcd"], EtcdData::Unknown);
        check(&[], EtcdData::Guessed(ETCD_DATA_DIR.into()));
    }
}
