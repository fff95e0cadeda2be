//! Longer timeouts for slow processors.

use cluster::api::internal::Timeouts;

use crate::{Context, Difference};

/// An emulated processor is five to twenty times slower. The factor is lower, because much of a wait is idle time.
const FACTOR: u32 = 4;

/// Lengthens the default timeouts on a slow processor. Otherwise the kubelet would keep restarting components before they
/// become healthy.
// DIFFERS: only as `kubewright`.
pub(crate) fn fit_to_processor(context: Context<'_>, timeouts: &mut Timeouts) {
    if context.does(Difference::WaitsLongerOnSlowProcessors) && host::pace::is_slow() {
        *timeouts = lengthened(timeouts);
    }
}

fn lengthened(timeouts: &Timeouts) -> Timeouts {
    let usual = Timeouts::default();
    let limit = |given, usual| if given == usual { usual * FACTOR } else { given };
    Timeouts {
        control_plane_component_health_check: limit(
            timeouts.control_plane_component_health_check,
            usual.control_plane_component_health_check,
        ),
        kubelet_health_check: limit(timeouts.kubelet_health_check, usual.kubelet_health_check),
        kubernetes_api_call: limit(timeouts.kubernetes_api_call, usual.kubernetes_api_call),
        etcd_api_call: limit(timeouts.etcd_api_call, usual.etcd_api_call),
        tls_bootstrap: limit(timeouts.tls_bootstrap, usual.tls_bootstrap),
        discovery: limit(timeouts.discovery, usual.discovery),
        upgrade_manifests: limit(timeouts.upgrade_manifests, usual.upgrade_manifests),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn limits_that_somebody_has_chosen_stay() {
        let chosen = Duration::from_secs(90);
        let timeouts = Timeouts { kubelet_health_check: chosen, ..Timeouts::default() };
        let longer = lengthened(&timeouts);
        assert_eq!(longer.kubelet_health_check, chosen);
        assert_eq!(longer.control_plane_component_health_check, Duration::from_secs(16 * 60));
    }
}
