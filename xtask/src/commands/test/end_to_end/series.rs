//! The table of scenarios, and the machines on which they run.

use dev::cluster::IpFamilies;

use super::stage::Stage;
use super::{
    again, certificates, cgroup_driver, control_planes, diagnosed, discovery, edited, encryption,
    external_ca, external_etcd, init_phases, join_phases, moved, named_by_hand, ordinary, outlived, patches,
    printed, restarted, secrets, serving, shared_certificates, unattended, windows_nodes,
};
use crate::error::Error;

/// Scenarios that run one after the other on the same machines.
pub struct Series {
    pub control_planes: u8,
    pub workers: u8,
    pub families: IpFamilies,
    /// Creates the cluster that the other scenarios need.
    pub founding: Scenario,
    /// The remaining scenarios. None may depend on something that an earlier one breaks.
    pub others: &'static [Scenario],
}

/// A test that a program must pass on real machines.
pub struct Scenario {
    /// The name used in reports.
    pub name: &'static str,
    pub run: Run,
    /// Whether the files that it leaves are compared with those of kubeadm, which must then run it too.
    pub is_compared: bool,
}

type Run = fn(&mut Stage<'_>) -> Result<(), Error>;

const fn scenario(name: &'static str, run: Run) -> Scenario {
    Scenario { name, run, is_compared: false }
}

const fn compared(name: &'static str, run: Run) -> Scenario {
    Scenario { name, run, is_compared: true }
}

impl Series {
    /// All scenarios in order.
    pub fn all(&self) -> impl Iterator<Item = &Scenario> {
        std::iter::once(&self.founding).chain(self.others)
    }
}

/// The series, the longest first.
pub const SERIES: &[Series] = &[
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: compared("cluster", ordinary::cluster),
        others: &[
            scenario("network", ordinary::network),
            scenario("windows-nodes", windows_nodes::made_up),
            scenario("diagnosed", diagnosed::named),
            scenario("name-taken", discovery::name_taken),
            compared("discovery-token", discovery::token),
            compared("discovery-token-unpinned", discovery::token_unpinned),
            compared("discovery-file", discovery::file),
            compared("discovery-file-without-credentials", discovery::file_without_credentials),
            compared("discovery-https", discovery::https),
            compared("join-phase-by-phase", join_phases::one_by_one),
            scenario("reset-and-join-again", again::leave_and_join),
            scenario("join-named-by-hand", named_by_hand::worker),
            scenario("reset-and-init-again", again::reset_and_init),
            compared("init-phase-by-phase", init_phases::one_by_one),
            scenario("printed-commands", printed::commands),
            scenario("join-before-init", unattended::join_before_init),
            scenario("secrets", secrets::stay_secret),
        ],
    },
    Series {
        control_planes: 3,
        workers: 2,
        families: IpFamilies::Ipv4,
        founding: compared("control-plane-join", control_planes::join),
        others: &[
            scenario("control-plane-leave", control_planes::leave),
            scenario("control-plane-join-dry-run", control_planes::dry_run),
            scenario("control-plane-join-phase-by-phase", control_planes::join_phase_by_phase),
            scenario("control-planes-at-once", control_planes::join_at_once),
            scenario("control-plane-lost", control_planes::lose_one),
            scenario("control-plane-printed", shared_certificates::printed),
            scenario("control-plane-copied", shared_certificates::copied),
            scenario("control-plane-awaited", shared_certificates::awaited),
        ],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: compared("external-ca", external_ca::without_keys),
        others: &[
            scenario("external-ca-signer", external_ca::signer),
            scenario("external-ca-renewal-by-signer", external_ca::renewed_by_signer),
            scenario("external-ca-renewal", external_ca::renewed),
        ],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: scenario("manifests-edited-before", edited::manifests),
        others: &[
            scenario("machines-restarted", restarted::machines),
            scenario("token-outlived", outlived::token),
            scenario("kubelet-flags-by-hand", named_by_hand::last_word),
            scenario("api-server-names", certificates::names),
            scenario("certificates-by-hop", certificates::hops),
            scenario("kubelet-serving", serving::switched_on),
            scenario("reset-without-runtime", again::reset_without_runtime),
        ],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: scenario("authority-below-a-root", moved::below_a_root),
        others: &[scenario("endpoint-moved", moved::to_a_balancer)],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: scenario("kubelet-certificate-outlived", outlived::kubelet_certificate),
        others: &[],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv4,
        founding: compared("ecdsa-p384", encryption::ecdsa_p384),
        others: &[scenario("patches", patches::applied), scenario("cgroup-driver", cgroup_driver::migrated)],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::DualStack,
        founding: compared("external-etcd", external_etcd::on_another_machine),
        others: &[scenario("dual-stack", ordinary::network)],
    },
    Series {
        control_planes: 1,
        workers: 1,
        families: IpFamilies::Ipv6,
        founding: compared("ipv6", ordinary::cluster_with_network),
        others: &[],
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scenario_has_a_name_of_its_own() {
        let mut names: Vec<_> = SERIES.iter().flat_map(Series::all).map(|scenario| scenario.name).collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all);
    }
}
