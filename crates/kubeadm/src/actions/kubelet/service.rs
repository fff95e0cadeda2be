//! The kubelet as a service.
//!
//! As in kubeadm, a host without a known service manager or without a kubelet service is left to the administrator: the
//! operation reports that and continues.

use std::time::Duration;

use host::service::{self, ServiceAction, ServiceManager};
use host::{Host, HostError};

use super::windows;
use crate::actions::components::health;
use crate::actions::error::ChangeError;
use crate::context::event::{Notice, Warning, WarningPrefix};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::{CalledAs, Context, Difference, Event};

pub(super) const KUBELET: &str = "kubelet";
/// The timeout for a restarted kubelet to become healthy. With a configuration in place, it needs only seconds.
const PROOF_LIMIT: Duration = Duration::from_secs(120);

/// Starts, stops or restarts the kubelet. Returns the events to report if that was not possible.
pub fn perform(
    host: &dyn Host,
    action: ServiceAction,
    called_as: CalledAs,
) -> Result<Vec<Event>, ChangeError> {
    // A restart uses the notices of a stop.
    let starting = action == ServiceAction::Start;
    let manager = host.service_manager();
    if manager.is_none() && host.windows().is_none() {
        let notice = if starting { Notice::NoServiceManagerToStart } else { Notice::NoServiceManagerToStop };
        return Ok(vec![notice.into()]);
    }
    let Err(error) = host.service(action, KUBELET) else { return Ok(Vec::new()) };
    // Check for the service only after a failure: if the action succeeded, the service exists.
    let missing = (!service::exists(host, KUBELET).unwrap_or(true)).then_some(if starting {
        Notice::NoKubeletServiceToStart
    } else {
        Notice::NoKubeletServiceToStop
    });
    match (called_as.does(Difference::FailsWithKubeletService), missing) {
        // kubeadm does not detect a missing service under systemd.
        (false, missing) => {
            let missing = missing.filter(|_| manager != Some(ServiceManager::Systemd));
            Ok(missing.map(Event::from).into_iter().chain(failed(action, &error)).collect())
        }
        (true, Some(missing)) => Ok(vec![missing.into()]),
        (true, None) if host.windows().is_some() && action != ServiceAction::Stop => {
            Err(windows::not_started(host, &error))
        }
        // DIFFERS: under the name `kubewright` this fails at once, not with a timeout minutes later.
        (true, None) => Err(error.into()),
    }
}

/// Restarts the kubelet, which reads its kubeconfig and client certificate at startup. Containers keep running.
pub async fn restart_kubelet(context: Context<'_>, limit: Duration) -> Result<(), ChangeError> {
    context.tell(Notice::RestartingKubelet.into());
    let told = perform(context.host, ServiceAction::Restart, context.called_as)?;
    told.into_iter().for_each(|event| context.tell(event));
    let KubeletSettings { health_address, health_port, .. } = KubeletSettings::observe(context.host);
    health::wait_for_kubelet(&health_address, health_port, limit, context.reporter).await
}

/// Checks that the kubelet starts with its current binary and settings. The running process may predate changes to them.
///
/// Without a working kubelet, no stopped component would come back.
pub(crate) async fn prove_kubelet(context: Context<'_>) -> Result<(), ChangeError> {
    // Drop the notices about a missing service: the later restart for the new components reports them.
    perform(context.host, ServiceAction::Restart, context.called_as)?;
    match KubeletSettings::observe(context.host) {
        KubeletSettings { health_port: 0, .. } => Ok(()),
        settings => health::kubelet_health(&settings.health_address, settings.health_port, PROOF_LIMIT).await,
    }
}

/// Why a service action failed, in kubeadm's wording: the command's exit status, not its output.
pub(crate) fn reason(error: &HostError) -> String {
    match error {
        HostError::Failed { command, status, .. } if command.contains("daemon-reload") => {
            format!("failed to reload systemd: {status}")
        }
        HostError::Failed { status, .. } => status.clone(),
        other => other.to_string(),
    }
}

/// The events that kubeadm prints when a service action fails.
fn failed(action: ServiceAction, error: &HostError) -> Vec<Event> {
    let reason = reason(error);
    let (source, what) = match action {
        ServiceAction::Start => ("kubelet.go:43", "start the kubelet service"),
        ServiceAction::Stop => ("kubelet.go:63", "stop the kubelet service momentarily"),
        ServiceAction::Restart | ServiceAction::Reload => {
            ("kubelet.go:82", "restart the kubelet service momentarily")
        }
    };
    let warning = Warning::new(format!("unable to {what}: [{reason}]"))
        .at(source)
        .prefixed(WarningPrefix::PhaseWarning("kubelet-start"));
    let mut told = vec![warning.into()];
    if action == ServiceAction::Start {
        told.push(Notice::KubeletIsYours.into());
    }
    told
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests make the programs that they need")]
mod tests {
    use std::fs;

    use host::local::LocalHost;

    use super::*;

    /// Starts the kubelet with `script` as the service manager. Returns the result, and the calls that the script received.
    fn start(program: &str, script: &str, called_as: CalledAs) -> (Result<Vec<Event>, String>, String) {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        for name in [program, "openrc", "rc-update"] {
            let path = directory.path().join(name);
            stand_in::write(&path, &format!("#!/bin/sh\necho \"$*\" >> {}\n{script}", log.display()))
                .unwrap();
        }
        let host = LocalHost::new(directory.path().to_str());
        let told = perform(&host, ServiceAction::Start, called_as).map_err(|e| e.to_string());
        (told, fs::read_to_string(log).unwrap_or_default())
    }

    #[test]
    fn a_kubelet_is_started_whatever_its_log_says() {
        // The status includes the last log lines, and every worker's kubelet logs this one once.
        let script = "case \"$1\" in
            status) echo 'Loaded: loaded'; echo '\"Unable to read config path\" err=\"path does not exist, ignoring\"';;
            show) printf 'LoadState=loaded\\nNeedDaemonReload=no\\n';;
            esac";
        for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
            let (told, calls) = start("systemctl", script, called_as);
            assert_eq!(told, Ok(Vec::new()));
            assert!(calls.lines().any(|call| call == "start kubelet"), "{calls}");
        }
    }

    #[test]
    fn a_kubelet_that_does_not_start_is_told_by_its_cause() {
        let script =
            |state: &str| format!("case \"$1\" in start) exit 5;; show) echo LoadState={state};; esac");
        let missing: Event = Notice::NoKubeletServiceToStart.into();
        assert_eq!(
            start("systemctl", &script("not-found"), CalledAs::Kubewright).0,
            Ok(vec![missing.clone()])
        );
        assert!(start("systemctl", &script("loaded"), CalledAs::Kubewright).0.is_err());
        assert!(
            start("systemctl", "exit 1", CalledAs::Kubewright).0.is_err(),
            "who says nothing denies nothing"
        );
        let told = |program, script: &str| start(program, script, CalledAs::Kubeadm).0.unwrap();
        let [warning, yours] = &told("systemctl", &script("not-found"))[..] else { panic!("two lines") };
        assert_eq!(yours, &Notice::KubeletIsYours.into());
        let openrc = told("rc-service", "exit 1");
        assert_eq!(openrc, [missing, warning_of("exit status 1"), yours.clone()]);
        assert_eq!(warning, &warning_of("exit status 5"));
    }

    fn warning_of(status: &str) -> Event {
        Warning::new(format!("unable to start the kubelet service: [{status}]"))
            .at("kubelet.go:43")
            .prefixed(WarningPrefix::PhaseWarning("kubelet-start"))
            .into()
    }
}
