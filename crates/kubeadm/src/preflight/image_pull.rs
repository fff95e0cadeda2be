//! The policy and the messages of the `ImagePull` check. The pull itself is a step of the plan, after all other checks.

use cluster::api::go_text::quote;
use cri::Error;
use host::{Code, Explain};

use super::names::Kind;
use crate::context::finding::Finding;

pub(super) const KIND: Kind = Kind { name: "ImagePull", code: Code("preflight.image-pull") };

/// What a pull policy asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullPolicy {
    /// Pull every image, even if it is present.
    Always,
    /// Pull missing images.
    IfNotPresent,
    /// Pull nothing, and do not check whether images are present.
    Never,
}

/// Whether images are pulled one after the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullOrder {
    /// One after the other; each failure gets its own line.
    Serial,
    /// All at once; failures share a line.
    Parallel,
}

impl PullPolicy {
    /// Reads `imagePullPolicy`.
    pub fn parse(text: &str) -> Result<Self, Finding> {
        match text {
            "Always" => Ok(Self::Always),
            "IfNotPresent" => Ok(Self::IfNotPresent),
            "Never" => Ok(Self::Never),
            _ => Err(finding(
                format!("unsupported pull policy {}", quote(text)),
                Some("set nodeRegistration.imagePullPolicy to Always, IfNotPresent or Never".into()),
            )),
        }
    }
}

/// The finding for a container runtime that cannot be reached.
pub fn unconnected(error: &Error) -> Finding {
    finding(format!("could not connect to the container runtime: {error}"), error.help())
}

/// kubeadm's warning if the runtime's sandbox image is not the one that is pulled.
pub fn sandbox_image_warning(of_runtime: &str, pulled: &str) -> Option<String> {
    (of_runtime != pulled).then(|| {
        format!(
            "detected that the sandbox image {} of the container runtime is inconsistent with that used by kubeadm. It is \
             recommended to use {} as the CRI sandbox image.",
            quote(of_runtime),
            quote(pulled)
        )
    })
}

/// The findings for failed pulls.
pub fn failures(failures: &[(String, Error)], order: PullOrder) -> Vec<Finding> {
    let remedy = failures.iter().find_map(|(_, error)| error.help());
    let mut messages: Vec<String> =
        failures.iter().map(|(image, error)| format!("failed to pull image {image}: {error}")).collect();
    if order == PullOrder::Parallel && messages.len() > 1 {
        messages = vec![format!("[{}]", messages.join(", "))];
    }
    messages.into_iter().map(|message| finding(message, remedy.clone())).collect()
}

fn finding(message: String, remedy: Option<String>) -> Finding {
    Finding { remedy, ..KIND.finding(message) }
}

#[cfg(test)]
mod tests {
    use cri::{Call, Failure};

    use super::*;

    fn two_failures() -> Vec<(String, Error)> {
        let failure = |image: &str| {
            let call = Call::PullImage(image.into());
            (image.to_owned(), Error { call, failure: Failure::Told("connection refused".into()) })
        };
        vec![failure("r/pause:3.10"), failure("r/etcd:3.7.0-0")]
    }

    fn lines(failed: &[(String, Error)], order: PullOrder) -> Vec<String> {
        failures(failed, order).iter().map(Finding::reference_line).collect()
    }

    #[test]
    fn failed_pulls_are_a_line_each_or_share_one() {
        let pause =
            "failed to pull image r/pause:3.10: failed to pull image r/pause:3.10: connection refused";
        let etcd =
            "failed to pull image r/etcd:3.7.0-0: failed to pull image r/etcd:3.7.0-0: connection refused";
        let line = |text: &str| format!("\t[ERROR ImagePull]: {text}\n");
        assert_eq!(lines(&two_failures(), PullOrder::Serial), [line(pause), line(etcd)]);
        assert_eq!(lines(&two_failures(), PullOrder::Parallel), [line(&format!("[{pause}, {etcd}]"))]);
        assert_eq!(lines(&two_failures()[..1], PullOrder::Parallel), [line(pause)]);
        assert_eq!(lines(&[], PullOrder::Serial), Vec::<String>::new());
    }

    #[test]
    fn unknown_policies_are_an_error() {
        assert_eq!(PullPolicy::parse("Never"), Ok(PullPolicy::Never));
        let finding = PullPolicy::parse("Sometimes").unwrap_err();
        let expected = "\t[ERROR ImagePull]: unsupported pull policy \"Sometimes\"\n";
        assert_eq!(finding.reference_line(), expected);
    }

    #[test]
    fn another_sandbox_image_is_warned_about() {
        assert_eq!(sandbox_image_warning("r/pause:3.10", "r/pause:3.10"), None);
        let expected = "detected that the sandbox image \"r/pause:3.8\" of the container runtime is inconsistent with \
                        that used by kubeadm. It is recommended to use \"r/pause:3.10\" as the CRI sandbox image.";
        assert_eq!(sandbox_image_warning("r/pause:3.8", "r/pause:3.10").as_deref(), Some(expected));
    }
}
