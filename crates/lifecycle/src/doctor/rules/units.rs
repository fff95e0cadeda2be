//! The rule for Kubewright's own timers and services.

use host::Code;
use kubeadm::situation::names::PROXY_SERVICE;
use kubeadm::situation::{IdleState, IdleUnit};

use super::Rule;
use super::kubelet::on;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[idle];

const IDLE: Code = Code("doctor.unit-idle");

fn idle(look: &Look<'_>) -> Vec<Fault> {
    let fault = |idle: &IdleUnit| {
        let IdleUnit { unit, state, consequence } = idle;
        let (when, step) = match state {
            IdleState::Disabled => {
                ("after a reboot ", Step::repair("enable it", format!("systemctl enable {unit}")))
            }
            IdleState::Stopped { .. } => {
                ("", Step::repair("enable and start it", format!("systemctl enable --now {unit}")))
            }
        };
        let cuts_off = idle.is(PROXY_SERVICE) && *state != IdleState::Disabled;
        let part = if cuts_off { Part::Endpoint } else { Part::Administration };
        let remove = Step::alternative("or, if it is no longer wanted, see how to remove it")
            .running(format!("kubewright explain {}", IDLE.0));
        on(look, Fault::cause(part, IDLE, format!("{unit} is {state}, so {when}{consequence}")))
            .advise_all([step, remove])
    };
    look.status.situation.idle_units.iter().map(fault).collect()
}
