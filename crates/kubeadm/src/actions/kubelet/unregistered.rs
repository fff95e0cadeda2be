//! The error for a kubelet that has not registered its Node, with the cause as far as this host shows it.

use std::time::Duration;

use cluster::api::schema::GoDuration;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, Observe};
use thiserror::Error;

use crate::observed::evidence;
use crate::observed::kubelet_proxy::KubeletProxy;
use crate::observed::windows_kubelet;

const READ_LOG: &str = "read the kubelet's log: journalctl -u kubelet -n 50 --no-pager";

/// The API server responds to Kubewright, but has not heard from this host's kubelet.
#[derive(Debug, Error)]
#[error("the kubelet has not registered the Node {node:?} within {}", GoDuration::from(*.waited))]
pub struct Unregistered {
    node: String,
    waited: Duration,
    source: Option<Cause>,
    help: String,
}

/// The kubelet's proxy and its last error.
#[derive(Debug, Error)]
#[error("{0}")]
struct Cause(String);

impl Unregistered {
    /// Looks for the cause on this host. `server` is the URL of the API server.
    pub(crate) fn observe(host: &dyn Observe, node: &str, server: &str, waited: Duration) -> Self {
        let proxy = proxy(host, server);
        let logged = evidence::registration_failure(host).map(|line| format!("the kubelet logged: {line}"));
        let causes = Vec::from_iter(proxy.iter().map(KubeletProxy::message).chain(logged));
        let advice = match (proxy, host.as_windows()) {
            (Some(proxy), _) => proxy.help(),
            (None, Some(_)) => {
                format!("{}\nFix the cause, and run: Restart-Service kubelet", windows_kubelet::READ_LOG)
            }
            (None, None) => format!("{READ_LOG}\nFix the cause, and run: systemctl restart kubelet"),
        };
        Self {
            node: node.to_owned(),
            waited: Duration::from_secs(waited.as_secs()),
            source: (!causes.is_empty()).then(|| Cause(causes.join("; "))),
            help: format!("{advice}\nThen run the same command again"),
        }
    }
}

/// The proxy between the kubelet and `server`. The kubelet may end while its variables are read.
pub(super) fn proxy(host: &dyn Observe, server: &str) -> Option<KubeletProxy> {
    host.failed_reads().ignore_for_hint(|| KubeletProxy::observe(host, server).ok().flatten())
}

impl Explain for Unregistered {
    fn code(&self) -> Code {
        Code("change.node-unregistered")
    }

    fn help(&self) -> Option<String> {
        Some(self.help.clone())
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Deadline
    }
}

#[cfg(test)]
mod tests {
    use host::Diagnostic;

    use super::*;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn the_error_has_the_proxy_and_the_failed_registration() {
        let mut host = FakeHost::ready();
        let journal = "E0105 \"command failed\" err=\"failed to load kubelet config file\"\n\
                       E0105 \"Unable to register node with API server\" err=\"Forbidden\"\n\
                       E0105 \"Eviction manager: failed to get summary stats\"\n";
        host.says("Journal(\"kubelet\")", output(true, journal));
        let observe = |host: &FakeHost| {
            Diagnostic::of(&Unregistered::observe(
                host,
                "w1",
                "https://10.0.0.1:6443",
                Duration::from_millis(24_100),
            ))
        };
        assert_eq!(
            observe(&host).one_line(),
            "the kubelet has not registered the Node \"w1\" within 24s: the kubelet logged: \
             E0105 \"Unable to register node with API server\" err=\"Forbidden\""
        );
        host.unit("kubelet", "/usr/bin/kubelet", "MainPID=7")
            .file("/proc/7/environ", "HTTPS_PROXY=proxy:3128\0");
        let found = observe(&host);
        assert!(found.one_line().contains("to the HTTP proxy proxy:3128"), "{found:?}");
        assert!(found.help.unwrap().starts_with("add 10.0.0.1 to NO_PROXY"));
    }
}
