//! Can kube-proxy run in its configured mode? If not, `init` would succeed, and no Service would work.

use cluster::api::internal::InitConfiguration;

use super::refused::Refused;
use crate::context::finding::Problem;

/// The modes of all supported releases on Linux. The empty one is the default.
const MODES: [&str; 4] = ["", "iptables", "ipvs", NFTABLES];
pub(super) const NFTABLES: &str = "nftables";
/// The oldest kernel for the mode nftables.
const NFTABLES_KERNEL: [u64; 2] = [5, 13];

/// The configured mode; `None` if there is none, or if the cluster gets no kube-proxy.
pub(super) fn mode(config: &InitConfiguration) -> Option<&str> {
    let is_skipped = config.skip_phases.iter().any(|phase| phase == "addon" || phase == "addon/kube-proxy");
    config.cluster.component_configs.kube_proxy.document["mode"]
        .as_str()
        .filter(|_| !is_skipped && !config.cluster.proxy_disabled)
}

pub(super) fn refused_mode(config: &InitConfiguration) -> Option<Refused> {
    mode(config).filter(|mode| !MODES.contains(mode)).map(|mode| Refused {
        program: "kube-proxy",
        place: "KubeProxyConfiguration.mode",
        setting: format!("the mode {mode:?}, which it does not have on Linux"),
        remedy: "choose iptables or nftables",
    })
}

/// Whether a kernel release such as `5.10.0-28-amd64` is too old for the mode nftables.
pub fn is_too_old_for_nftables(kernel: &str) -> bool {
    kernel
        .split(|c: char| !c.is_ascii_digit())
        .map_while(|number| number.parse::<u64>().ok())
        .lt(NFTABLES_KERNEL)
}

pub(super) fn check_nftables(kernel: &str) -> Option<Problem> {
    is_too_old_for_nftables(kernel).then(|| {
        Problem::error(format!("kube-proxy's mode nftables needs Linux 5.13, and this machine runs {kernel}"))
            .fixed_by("boot a later kernel, or set mode: iptables in the KubeProxyConfiguration")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::rule::Rule;
    use crate::preflight::check::Check;
    use crate::preflight::extra::{self, Extra};
    use crate::testbed::configuration::{INIT, init};

    #[test]
    fn a_mode_must_exist_and_fit_the_kernel() {
        for (mode, is_refused) in [
            ("''", false),
            ("iptables", false),
            ("ipvs", false),
            (NFTABLES, false),
            ("userspace", true),
            ("kernelspace", true),
        ] {
            let kind = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration";
            let mut config = init(&format!("{INIT}---\n{kind}\nmode: {mode}\n"));
            let checks = extra::init(&config, Rule::Newest);
            assert_eq!(
                checks.iter().any(|it| matches!(it, Check::Extra(Extra::Refused(_)))),
                is_refused,
                "{mode}"
            );
            assert_eq!(checks.contains(&Check::Extra(Extra::NftablesKernel)), mode == NFTABLES);
            config.skip_phases.push("addon/kube-proxy".into());
            assert_eq!(refused_mode(&config), None);
        }
        for (kernel, is_refused) in
            [("4.18.0-553.el8", true), ("5.12.19", true), ("5.13", false), ("6.1.0-28-amd64", false)]
        {
            assert_eq!(check_nftables(kernel).is_some(), is_refused, "{kernel}");
        }
    }
}
