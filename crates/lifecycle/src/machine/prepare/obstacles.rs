//! Finds what `init` and `join` would still reject on a prepared machine, so that it is not wrongly reported as ready.

use kubeadm::Context;

use super::facts::serving;
use crate::machine::check::{ADAPTERS, CheckRequest, HostReadiness, Remark, check, check_windows};
use kubeadm::observed::node_address::default_address;

/// A problem that the administrator must fix first, or work around with flags for `init` and `join`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub message: String,
    /// The fix, as a command that can be copied where possible.
    pub help: Option<String>,
    /// Flags that avoid the problem without changing the machine. They are for `init`, and also for `join` if worker
    /// nodes are affected.
    pub flags: Option<String>,
    /// The problem does not affect worker nodes.
    pub spares_workers: bool,
    /// The preflight check that finds the problem.
    pub check: Option<String>,
}

impl Obstacle {
    /// Whether the machine cannot become any node before somebody changes it. Many working nodes fail `SystemVerification`, such as
    /// those with cgroup v1, and their administrators let `init` and `join` ignore it.
    pub fn needs_change(&self) -> bool {
        self.flags.is_none() && !self.spares_workers && self.check.as_deref() != Some("SystemVerification")
    }
}

/// Runs the checks of `node check`. If they cannot run, `init` and `join` will report the problem themselves.
pub(super) async fn find(context: Context<'_>) -> Vec<Obstacle> {
    // With the default IPv4 Service range, `init` accepts only an IPv4 address.
    let has_address = default_address(context.host).is_some_and(|address| address.is_ipv4());
    let refused = async |is_worker| -> Vec<Remark> {
        let request = CheckRequest { is_worker, ..CheckRequest::default() };
        let facts = check(context, &request).await.map(|checked| checked.facts).unwrap_or_default();
        let is_refused = |name, verdict| match verdict {
            // What `node prepare` should have mended counts too.
            HostReadiness::Fix | HostReadiness::Prepare => true,
            _ => name == ADAPTERS && !has_address && !is_worker,
        };
        let remarks =
            facts.into_iter().flat_map(|fact| fact.remarks.into_iter().map(move |it| (fact.name, it)));
        remarks.filter(|(name, remark)| is_refused(*name, remark.verdict)).map(|(_, remark)| remark).collect()
    };
    let of_workers = refused(true).await;
    let all = refused(false).await.into_iter();
    let found = all.map(|remark| Obstacle {
        spares_workers: !of_workers.contains(&remark),
        message: remark.message,
        help: remark.help,
        flags: remark.flags,
        check: remark.check,
    });
    found.chain(unclear_runtime(context)).collect()
}

/// Like [`find`], for Windows, where every node is a worker.
pub(super) async fn find_on_windows(context: Context<'_>) -> Vec<Obstacle> {
    let checked = check_windows(context, &CheckRequest::default()).await;
    let remarks = checked.into_iter().flat_map(|checked| checked.facts).flat_map(|fact| fact.remarks);
    let obstacle = |Remark { message, help, flags, check, .. }| Obstacle {
        message,
        help,
        flags,
        spares_workers: false,
        check,
    };
    remarks.filter(|remark| remark.verdict == HostReadiness::Fix).map(obstacle).collect()
}

fn unclear_runtime(context: Context<'_>) -> Option<Obstacle> {
    let found = cri::endpoint::listening(context.host);
    let wanted = serving(&found);
    let flag = format!("--cri-socket {wanted}");
    cri::endpoint::choose(found).err().map(|_| Obstacle {
        message: "several container runtimes are running".into(),
        help: Some(format!("name the one for Kubernetes: {flag}")),
        flags: Some(flag),
        check: None,
        spares_workers: false,
    })
}

#[cfg(test)]
mod tests {
    use kubeadm::CalledAs;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn who_cannot_be_a_control_plane_may_be_a_worker() {
        let check = |change: fn(&mut FakeHost), expected: &[(&str, bool)]| {
            let mut machine = FakeHost::ready();
            machine.addresses = vec![[10, 1, 2, 3].into()];
            machine.routes = vec![(("0.0.0.0".parse().unwrap(), 0), "eth0")];
            machine.directory("/sys/module/overlay").file("/opt/cni/bin/bridge", "");
            for family in ["ip", "ip6"] {
                machine.file(&format!("/proc/sys/net/bridge/bridge-nf-call-{family}tables"), "1");
            }
            change(&mut machine);
            let mut testbed = Testbed::new(machine);
            testbed.called_as = CalledAs::Kubewright;
            let (found, _) = testbed.run(async |context| find(context).await);
            // No runtime can answer on a host in memory.
            let found: Vec<_> = found
                .iter()
                .filter(|it| it.message != "there is no container runtime")
                .map(|it| (it.message.as_str(), it.spares_workers))
                .collect();
            assert_eq!(found, expected);
        };
        check(|_| {}, &[]);
        check(
            |machine| _ = machine.file("/proc/sys/net/ipv4/ip_forward", "0"),
            &[("net.ipv4.ip_forward has to be 1", false)],
        );
        let message = "the number of available CPUs 1 is less than the required 2";
        check(|machine| machine.facts.processors = 1, &[(message, true)]);
        check(
            |machine| {
                let sockets = ["/var/run/containerd/containerd.sock", "/var/run/cri-dockerd.sock"];
                machine.sockets.extend(sockets);
            },
            &[("several container runtimes are running", false)],
        );
        // `init` would choose an address that it cannot use.
        let unknown =
            "no adapter with an address has the default route, so the address of the node is not known";
        check(|machine| machine.routes.clear(), &[(unknown, true)]);
        check(
            |machine| {
                machine.addresses.push("fd00::5".parse().unwrap());
                machine.routes = vec![(("::".parse().unwrap(), 0), "eth0")];
            },
            &[("Kubernetes uses the IPv6 address fd00::5, because IPv4 has no default route", true)],
        );
        check(
            |machine| machine.facts.host_name = "localhost".into(),
            &[("other machines have the same name", false)],
        );
    }
}
