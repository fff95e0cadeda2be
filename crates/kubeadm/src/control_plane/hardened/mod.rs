//! `--hardened`: what the CIS Kubernetes Benchmark (1.12, 2.0) requires beyond a default cluster.
//!
//! Component settings go into the configuration that the cluster stores, so they also apply to later joins and upgrades.
//! Settings that the user chose are kept. `docs/guides/hardening.md` lists what is covered and what is not.

pub mod settings;

use std::path::Path;

use cluster::api::internal::{
    Arg, ClusterConfiguration, ControlPlaneComponent, HostPathMount, InitConfiguration,
};
use cluster::artifacts::layout::{CERTIFICATES_DIR_MODE, KUBELET_CONFIG, KUBERNETES_DIR};
use host::{FileKind, Host, HostError, Observe};

use super::certificate_timers::approver;
use crate::actions::act::Act;
use crate::actions::error::ChangeError;
use crate::actions::host::change::HostChange;
use crate::actions::host::etcd_user;
use crate::actions::host::files::FileContent;
use crate::actions::host::system_users::{Owner, UsersError};
use crate::change::Change;
use crate::observed::before::KUBELET_UNITS;
use crate::observed::manifest::Manifest;
use crate::observed::this_node::has_control_plane;
use crate::plan::{Step, Survey};
use crate::situation::names::{AUDIT_LOGS, AUDIT_POLICY};

/// The audit policy of a node that has none of its own.
pub const POLICY: &str = include_str!("audit-policy.yaml");
/// The kubelet's files are for root alone.
pub(crate) const KUBELET_FILE_MODE: u32 = 0o600;

/// The arguments that tell a hardened API server from one that only has an audit log.
const TELLING_ARGUMENTS: [&str; 2] = ["kubelet-certificate-authority", "tls-cipher-suites"];

/// The volumes of the API server: name, path, type, and whether it is read-only.
pub const VOLUMES: [(&str, &str, &str, bool); 2] =
    [("audit-policy", AUDIT_POLICY, "File", true), AUDIT_LOG_VOLUME];
/// The one of the [`VOLUMES`] that holds the audit log.
pub const AUDIT_LOG_VOLUME: (&str, &str, &str, bool) = ("audit-logs", AUDIT_LOGS, "DirectoryOrCreate", false);

/// Adds the hardened component settings to a configuration, except those that it already sets.
pub fn add_settings(config: &mut InitConfiguration) {
    let cluster = &mut config.cluster;
    let authority = format!("{}/ca.crt", cluster.certificates_dir);
    let api_server = &mut cluster.api_server.component;
    add(api_server, settings::API_SERVER);
    add(api_server, &[("kubelet-certificate-authority", &authority)]);
    for (name, path, path_type, read_only) in VOLUMES {
        if !api_server.extra_volumes.iter().any(|volume| volume.name == name) {
            api_server.extra_volumes.push(HostPathMount {
                name: name.to_owned(),
                host_path: path.to_owned(),
                mount_path: path.to_owned(),
                read_only,
                path_type: path_type.to_owned(),
            });
        }
    }
    add(&mut cluster.controller_manager, settings::CONTROLLER_MANAGER);
    add(&mut cluster.scheduler, settings::SCHEDULER);
    let kubelet = &mut cluster.component_configs.kubelet.document;
    for (name, value) in settings::kubelet() {
        // An unset duration is serialized as `0s`.
        if kubelet[name].is_null() || kubelet[name] == "0s" {
            kubelet[name] = value;
        }
    }
}

/// Whether a cluster's configuration was created with `--hardened`.
pub fn is_in(cluster: &ClusterConfiguration) -> bool {
    let volumes = &cluster.api_server.component.extra_volumes;
    let has = |name, path| volumes.iter().any(|volume| volume.name == name && volume.host_path == path);
    has("audit-policy", AUDIT_POLICY) && has("audit-logs", AUDIT_LOGS)
}

/// Like [`is_in`], but not for a cluster whose administrator has only chosen the same paths for auditing.
pub(crate) fn is_complete_in(cluster: &ClusterConfiguration) -> bool {
    let has =
        |name: &str| cluster.api_server.component.extra_args.iter().any(|argument| argument.name == name);
    is_in(cluster) && TELLING_ARGUMENTS.into_iter().all(has)
}

/// Like [`is_complete_in`], for the manifest of an API server.
pub(crate) fn is_in_manifest(api_server: &Manifest) -> bool {
    VOLUMES.iter().all(|(_, path, ..)| api_server.host_paths().contains(&Path::new(path)))
        && TELLING_ARGUMENTS.iter().all(|name| api_server.argument(name).is_some())
}

/// Whether `--hardened` creates this file on every control-plane node.
pub fn makes(path: &Path) -> bool {
    path == Path::new(AUDIT_POLICY)
}

fn add(component: &mut ControlPlaneComponent, settings: &[(&str, &str)]) {
    for (name, value) in settings {
        if !component.extra_args.iter().any(|argument| argument.name == *name) {
            component.extra_args.push(Arg {
                name: (*name).to_owned(),
                value: (*value).to_owned(),
                merge_method: None,
            });
        }
    }
}

/// The step that prepares a host for `--hardened`, and restricts world-readable files.
pub(crate) fn plan(host: &dyn Observe, has_control_plane: bool) -> Result<Step<Change>, HostError> {
    let mut changes = Vec::new();
    for path in KUBELET_UNITS.map(Path::new) {
        if host.info(path)?.is_some_and(|info| info.kind == FileKind::File) {
            let owner =
                Owner { component: "kubelet", path: path.into(), user: 0, group: 0, mode: Some(0o600) };
            changes.push(Change::Host(HostChange::Own(owner)));
        }
    }
    if has_control_plane {
        changes.push(Change::Host(HostChange::Directory { path: AUDIT_LOGS.into(), mode: 0o700 }));
        // Keep an existing policy: the user chose it, or it was restored with a snapshot.
        if host.info(Path::new(AUDIT_POLICY))?.is_none() {
            // This step comes before the certificates, and only the packages of Kubernetes bring the directory.
            let directory =
                HostChange::Directory { path: KUBERNETES_DIR.into(), mode: CERTIFICATES_DIR_MODE };
            changes.push(Change::Host(directory));
            changes.push(Change::Host(HostChange::File(FileContent {
                path: AUDIT_POLICY.into(),
                mode: 0o600,
                content: POLICY.into(),
                staging: None,
                notice: None,
            })));
        }
        changes.push(Change::Host(HostChange::Timer(approver())));
    }
    let phase = if has_control_plane { "control-plane" } else { "kubelet-start" };
    Ok(Step { id: format!("{phase}/hardened"), phase, changes })
}

/// What a running node lacks of [`plan`]. Its etcd stays with the user that it has.
fn lacking(host: &dyn Observe, has_control_plane: bool) -> Result<Vec<HostChange>, ChangeError> {
    let configuration = Owner {
        component: "kubelet",
        path: KUBELET_CONFIG.into(),
        user: 0,
        group: 0,
        mode: Some(KUBELET_FILE_MODE),
    };
    let mut lacking = Vec::new();
    for change in plan(host, has_control_plane)?
        .changes
        .into_iter()
        .chain([Change::Host(HostChange::Own(configuration))])
    {
        let Change::Host(change) = change else { continue };
        let is_done = match &change {
            HostChange::Own(owner) => {
                host.info(&owner.path)?.is_none_or(|info| Some(info.mode) == owner.mode)
            }
            other => other.survey(host)? == Survey::Done,
        };
        lacking.extend((!is_done).then_some(change));
    }
    Ok(lacking)
}

/// Whether a running node has what the hardened settings need on its host.
pub fn is_on_host(host: &dyn Observe) -> Result<bool, ChangeError> {
    Ok(lacking(host, has_control_plane(host))?.is_empty())
}

/// Gives a running node what the hardened settings need on its host. Nothing restarts.
pub fn add_to_host(host: &dyn Host) -> Result<(), ChangeError> {
    lacking(host, has_control_plane(host))?.iter().try_for_each(|change| change.write(host))
}

/// Removes what `--hardened` added to a host. One failure does not stop the other removals.
pub(crate) fn remove(host: &dyn Host) -> Result<(), UsersError> {
    let removed = [
        host.remove_file(Path::new(AUDIT_POLICY)).map(drop).map_err(UsersError::from),
        etcd_user::remove(host),
    ];
    removed.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::static_pod::Component;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_hardened_control_plane_is_known_by_its_manifest() {
        let check = |paths: &[&str], expected: bool| {
            let volumes: String =
                paths.iter().map(|path| format!("{{hostPath: {{path: {path}}}}},")).collect();
            let mut machine = FakeHost::ready();
            machine.file(&Component::KubeApiServer.manifest(), format!("spec: {{volumes: [{volumes}]}}"));
            let (found, _) =
                Testbed::new(machine).run(async |context| crate::situation::Feature::Hardened.is_on(context));
            assert_eq!(found, expected, "{paths:?}");
        };
        check(&["/etc/kubernetes/pki", AUDIT_POLICY, AUDIT_LOGS], true);
        check(&["/etc/kubernetes/pki", AUDIT_POLICY], false);
        check(&[], false);
    }

    #[test]
    fn what_a_user_has_chosen_stays() {
        let mut component = ControlPlaneComponent::default();
        component.extra_args.push(Arg { name: "profiling".into(), value: "true".into(), merge_method: None });
        add(&mut component, &[("profiling", "false"), ("request-timeout", "300s")]);
        let arguments: Vec<_> = component
            .extra_args
            .iter()
            .map(|argument| (argument.name.as_str(), argument.value.as_str()))
            .collect();
        assert_eq!(arguments, [("profiling", "true"), ("request-timeout", "300s")]);
    }
}
