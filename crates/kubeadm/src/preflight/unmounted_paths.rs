//! Checks that the paths in the arguments of a component are mounted in its Pod.

use std::path::Path;

use cluster::api::internal::{Arg, ControlPlaneComponent, InitConfiguration};
use cluster::artifacts::layout;
use cluster::artifacts::static_pod::{Component, EXTRA_CA_DIRECTORIES};
use host::Observe;

use super::extra::Extra;
use super::patch_contents::PatchDirectory;
use crate::context::finding::Problem;
use crate::observed::restored::is_restored;

/// A path in `extraArgs` that no volume of the configuration has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmountedPath {
    /// `apiServer`, `controllerManager` or `scheduler`.
    component: &'static str,
    argument: String,
    path: String,
    patches: PatchDirectory,
}

impl UnmountedPath {
    /// A missing file shows when its component exits. An audit log would vanish unnoticed, so that is an error.
    pub(super) fn problem(&self, host: &dyn Observe) -> Problem {
        let Self { component, argument, path, patches } = self;
        let message =
            format!("{component}.extraArgs refers to {path} ({argument}), which is not mounted in its Pod");
        // A patch or a restored manifest may have the volume.
        let loses_log = argument == "audit-log-path"
            && !path.starts_with("/dev/")
            && !patches.may_mention(host, Component::KubeApiServer, "mountPath")
            && !is_restored(host).unwrap_or_default();
        let problem = if loses_log {
            Problem::error(format!("{message}, so each restart would delete the audit log"))
        } else {
            Problem::warning(message)
        };
        problem.fixed_by(format!("add the file or its directory to {component}.extraVolumes"))
    }
}

/// The absolute paths in `extraArgs` that are outside of all volumes of the component's Pod.
pub(super) fn unmounted_paths(config: &InitConfiguration) -> impl Iterator<Item = Extra> {
    let cluster = &config.cluster;
    let components = [
        ("apiServer", &cluster.api_server.component),
        ("controllerManager", &cluster.controller_manager),
        ("scheduler", &cluster.scheduler),
    ];
    components.into_iter().flat_map(move |(name, component)| {
        let arguments = unmounted_arguments(component, &cluster.certificates_dir).into_iter();
        arguments.map(move |argument| {
            Extra::UnmountedPath(UnmountedPath {
                component: name,
                argument: argument.name.clone(),
                path: argument.value.clone(),
                patches: PatchDirectory::of(config),
            })
        })
    })
}

fn unmounted_arguments<'a>(component: &'a ControlPlaneComponent, certificates: &str) -> Vec<&'a Arg> {
    let own = component.extra_volumes.iter().map(|volume| volume.mount_path.as_str());
    let usual =
        [certificates, layout::CONTROLLER_MANAGER_KUBECONFIG, layout::SCHEDULER_KUBECONFIG, "/etc/ssl/certs"];
    let mounted: Vec<&str> = own.chain(usual).chain(EXTRA_CA_DIRECTORIES).collect();
    let is_mounted = |path: &str| mounted.iter().any(|mount| Path::new(path).starts_with(mount));
    let arguments = component.extra_args.iter();
    arguments
        .filter(|arg| {
            arg.name != "etcd-prefix"
                && arg.name != "etcd-servers-overrides"
                && arg.value.starts_with('/')
                && !is_mounted(&arg.value)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use cluster::api::internal::HostPathMount;

    use super::*;
    use crate::preflight::check::Check;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::{FakeHost, lines};

    #[test]
    fn arguments_may_name_what_is_mounted() {
        let check = |value: &str, expected: bool| {
            let volume = HostPathMount { mount_path: "/var/log/audit".into(), ..HostPathMount::default() };
            let argument = Arg { name: "audit-log-path".into(), value: value.into(), ..Arg::default() };
            let component = ControlPlaneComponent {
                extra_args: vec![argument],
                extra_volumes: vec![volume],
                ..ControlPlaneComponent::default()
            };
            assert_eq!(!unmounted_arguments(&component, "/srv/pki").is_empty(), expected, "{value}");
        };
        check("-", false);
        check("/var/log/audit/a.log", false);
        check("/srv/pki/sa.pub", false);
        check("/etc/kubernetes/audit.yaml", true);
        check("/var/log/auditor.log", true);
        check("/home/a/audit.log", true);
    }

    #[test]
    fn an_audit_log_that_would_stay_in_its_container_is_refused() {
        let check = |argument: &str, expected: &str| {
            let config = init(&format!("{INIT}apiServer: {{extraArgs: [{argument}]}}\n"));
            let found = lines(&FakeHost::ready(), Check::Extra(unmounted_paths(&config).next().unwrap()));
            assert!(found[0].starts_with(expected), "{found:?}");
        };
        check("{name: audit-log-path, value: /var/log/audit.log}", "[ERROR UnmountedPath]");
        check("{name: audit-log-path, value: /dev/stdout}", "[WARNING UnmountedPath]");
    }
}
