//! The systemd timers on control-plane nodes that maintain certificates unattended.
//!
//! No Kubernetes controller renews control-plane certificates. None approves the kubelets' serving certificates either, because
//! none knows which names a node may have.

use std::ffi::OsString;
use std::time::Duration;

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, CERTIFICATES_DIR};
use host::{Diagnostic, Host, HostError, Observe};

use crate::Context;
use crate::actions::act::Executor;
use crate::actions::host::change::HostChange;
use crate::actions::kubelet::fields::with_fields;
use crate::actions::unit;
use crate::actions::unit::timer::{Timer, end as end_timer, is_there};
use crate::change::{Change, Run};
use crate::context::event::{Warning, WarningPrefix};
use crate::observed::kubelet_service::KubeletService;
use crate::plan::{Plan, RecordError, RunError, Step};
use crate::situation::IdleUnit;
use crate::situation::names::{APPROVER_TIMER, RENEWAL_TIMER, SERVER_TLS_BOOTSTRAP};

/// The interval between renewal checks, suited to certificates that are valid for a year.
pub const EVERY: Duration = Duration::from_secs(12 * 3600);

/// The timer that approves the kubelets' serving CSRs for the names of their nodes.
pub(super) fn approver() -> Timer {
    Timer {
        name: APPROVER_TIMER,
        description: "Approves serving certificates that kubelets request for the names of their nodes",
        words: ["certs", "kubelet-serving", "approve"].map(Into::into).into(),
        first: Duration::from_secs(10),
        every: Duration::from_secs(20),
        directory: None,
        needs: Some(ADMIN_KUBECONFIG),
    }
}

/// The timer that renews certificates. It first runs soon after boot, because they may have expired while the machine was off.
fn renewal(every: Duration, certificates: &str) -> Timer {
    let mut words: Vec<OsString> = ["certs", "renew", "due"].map(Into::into).into();
    // The cluster's configuration has the directory too, but it is unreachable once certificates have expired.
    if !["", CERTIFICATES_DIR].contains(&certificates) {
        words.extend(["--cert-dir".into(), certificates.into()]);
    }
    Timer {
        name: RENEWAL_TIMER,
        description: "Renews certificates that have less than a third of their life left",
        words,
        first: Duration::from_secs(60).min(every),
        every,
        directory: None,
        // Renewal works without `admin.conf`. On a machine that is no longer a node, it finds no certificates.
        needs: None,
    }
}

/// Proves both timers and sets them up, as a person has asked. Returns whether anything changed.
pub fn begin(context: Context<'_>, every: Duration, certificates: &str) -> Result<bool, HostError> {
    let renewal = renewal(every, certificates);
    // A timer that is running needs the proof too: `init` gives it none, and `etcd create` may have added hosts since.
    renewal.prove_by_check(context)?;
    let (is_approver_new, is_renewal_new) = (begin_to_approve(context)?, !renewal.is_current(context)?);
    if is_renewal_new {
        renewal.begin(context)?;
    }
    // The program that the timers run may have been moved since they were set up.
    unit::renew(context.host)?;
    Ok(is_approver_new || is_renewal_new)
}

/// Proves that the renewal timer can do its work, as it would run.
pub fn prove_renewal(context: Context<'_>, certificates: &str) -> Result<(), HostError> {
    renewal(EVERY, certificates).prove_by_check(context)
}

/// Sets up the approver timer, and returns `false` if it is already running. It needs no variables of a shell.
pub fn begin_to_approve(context: Context<'_>) -> Result<bool, HostError> {
    let approver = approver();
    if approver.is_running(context.host)? {
        return Ok(false);
    }
    // The host of `etcd create` may be no node, and its timer then does nothing.
    if context.host.exists(ADMIN_KUBECONFIG.as_ref()) {
        approver.prove_or_warn(context, &approver.words);
    }
    approver.install(context.host).map(|()| true)
}

/// Stops automatic renewal, and returns whether it was on. The approver stays if the kubelet has `serverTLSBootstrap`.
pub fn end(host: &dyn Host) -> Result<bool, HostError> {
    let config = host.read(&KubeletService::observe(host).config())?.unwrap_or_default();
    let requests = [(SERVER_TLS_BOOTSTRAP, true.into())];
    if !matches!(with_fields(&String::from_utf8_lossy(&config), &requests), Ok(None)) {
        end_timer(host, APPROVER_TIMER)?;
    }
    end_timer(host, RENEWAL_TIMER)
}

/// Whether the timer that renews certificates is installed. It may be idle.
pub fn is_scheduled(host: &dyn Observe) -> Result<bool, HostError> {
    is_there(host, RENEWAL_TIMER)
}

/// Whether certificates of this machine are renewed by a timer.
pub fn is_renewing(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(is_scheduled(host)? && IdleUnit::observe(host, RENEWAL_TIMER)?.is_none())
}

/// Plans the timers, as the last step on a new control-plane node.
pub(crate) fn plan(operation: &'static str, certificates: &str) -> Plan<Change> {
    let timers = [approver(), renewal(EVERY, certificates)];
    let changes = timers.map(|timer| Change::Host(HostChange::Timer(timer))).into();
    Plan {
        operation,
        steps: vec![Step { id: "control-plane/timers".into(), phase: "control-plane", changes }],
    }
}

/// Runs the plan for the timers. A failed step does not stop the run, because the node works without them.
pub(crate) async fn set_up(
    context: Context<'_>,
    run: &Run<'_>,
    executor: &mut Executor<'_>,
    plan: &Plan<Change>,
) -> Result<(), RecordError> {
    match run.carry_out(executor, plan).await {
        Ok(()) => {}
        Err(RunError::Record(e)) => return Err(e),
        Err(RunError::Step { source, .. }) => {
            let reason = Diagnostic::of(&source).one_line();
            let warning = Warning::new(format!(
                "certificates are not renewed automatically: {reason}. When the cause is fixed: kubewright certs renew schedule"
            ));
            context.tell(warning.unfinished().prefixed(WarningPrefix::Phase("control-plane")).into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Environment;
    use crate::situation::{Feature, Situation};
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::{FakeHost, output};

    const UNIT: &str = "/etc/systemd/system/kubewright-certs-renewal.service";

    fn machine() -> FakeHost {
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubewright", "program").link("/proc/self/exe", "/usr/bin/kubewright");
        for name in [APPROVER_TIMER, RENEWAL_TIMER] {
            machine.says(&format!("ServiceActive(\"{name}.timer\")"), output(true, "active\n"));
        }
        machine
    }

    #[test]
    fn a_second_run_changes_nothing() {
        Testbed::new(machine()).run(async |context| {
            assert!(begin(context, EVERY, CERTIFICATES_DIR).unwrap());
            assert!(is_renewing(context.host).unwrap());
            assert!(!begin(context, EVERY, CERTIFICATES_DIR).unwrap());
            // A changed directory rewrites the unit.
            assert!(begin(context, EVERY, "/srv/pki").unwrap());
            let unit = String::from_utf8(context.host.read(Path::new(UNIT)).unwrap().unwrap()).unwrap();
            assert!(unit.ends_with(" kubewright certs renew due --cert-dir /srv/pki\n"), "{unit}");
        });
    }

    #[test]
    fn a_disabled_timer_does_not_count_and_is_enabled_again() {
        const LINK: &str = "/etc/systemd/system/timers.target.wants/kubewright-certs-renewal.timer";
        Testbed::new(machine()).run(async |context| {
            let is_listed = async || Situation::observe(context).await.features.contains(&Feature::Renewal);
            begin(context, EVERY, "").unwrap();
            assert!(is_listed().await);
            context.host.remove_file(Path::new(LINK)).unwrap();
            assert!(!is_listed().await && !is_renewing(context.host).unwrap());
            assert!(begin(context, EVERY, "").unwrap() && is_listed().await);
        });
    }

    #[test]
    fn proxies_stay_until_the_timer_goes() {
        const FILE: &str = "/var/lib/kubewright/timers/kubewright-certs-renewal.env";
        let proxies = vec![("HTTPS_PROXY".into(), "http://proxy".into())];
        let environment = &Environment { proxies, ..Environment::default() };
        Testbed::new(machine()).run(async |context| {
            let mode = || context.host.info(Path::new(FILE)).unwrap().map(|info| info.mode);
            begin(context, EVERY, "").unwrap();
            assert_eq!(mode(), None);
            assert!(begin(Context { environment, ..context }, EVERY, "").unwrap());
            assert!(!begin(context, EVERY, "").unwrap());
            assert!(begin(context, EVERY / 2, "").unwrap());
            assert_eq!(mode(), Some(0o600));
            end(context.host).unwrap();
            assert_eq!(mode(), None);
        });
    }

    #[test]
    fn approving_goes_on_where_the_kubelet_needs_it() {
        let check = |config: &str, is_needed: bool| {
            let mut machine = machine();
            machine.file(cluster::artifacts::layout::KUBELET_CONFIG, config);
            let testbed = Testbed::new(machine);
            let (_, host) = testbed.run(async |context| begin(context, EVERY, "").unwrap());
            assert!(end(&host).unwrap());
            assert!(!end(&host).unwrap());
            assert_eq!(is_there(&host, APPROVER_TIMER).unwrap(), is_needed, "{config}");
        };
        check("serverTLSBootstrap: true\n", true);
        check("serverTLSBootstrap: false\n", false);
        check("", false);
    }
}
