//! Checks that the container runtime responds and is new enough.
//!
//! [`RuntimeAnswers::observe`] queries the runtime once, and the checks evaluate its responses.

use std::io::ErrorKind;
use std::path::Path;

use cri::{Detail, Error, Failure, Limits, Runtime, RuntimeConfig, Status};
use host::{Explain, Observe};

use crate::context::finding::{PREPARE, Problem};

/// The responses of the container runtime, or the error from connecting to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuntimeAnswers(pub Result<Answers, Error>);

/// The responses of a runtime that was reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answers {
    pub status: Result<Status, Error>,
    /// The response to `RuntimeConfig`; `None` if the runtime is too old to have that method.
    pub config: Result<Option<RuntimeConfig>, Error>,
}

impl RuntimeAnswers {
    /// A placeholder for checks that do not need the runtime.
    pub fn unasked() -> Self {
        let failure = cri::Failure::Broken { reason: "not asked".into() };
        Self(Err(Error { call: cri::Call::Version, failure }))
    }

    /// Queries the runtime at an endpoint.
    pub async fn observe(endpoint: &str, limits: Limits) -> Self {
        let runtime = match Runtime::connect(endpoint, limits).await {
            Ok(runtime) => runtime,
            Err(error) => return Self(Err(error)),
        };
        let status = runtime.status(Detail::Conditions).await;
        let config = runtime.runtime_config().await;
        Self(Ok(Answers { status, config }))
    }
}

/// Reports a runtime that does not respond or is not ready.
pub(super) fn check(host: &dyn Observe, answers: &RuntimeAnswers) -> Option<Problem> {
    let answers = match &answers.0 {
        Ok(answers) => answers,
        Err(error) => return Some(unconnected(host, error)),
    };
    match &answers.status {
        Err(error) => Some(Problem::error(error.to_string()).maybe_fixed_by(error.help())),
        Ok(status) => status.not_ready().map(|condition| {
            Problem::error(format!(
                "container runtime condition \"{}\" is not true. reason: {}, message: {}",
                condition.name, condition.reason, condition.message
            ))
            .fixed_by("read the runtime's log: journalctl -u containerd -n 50")
        }),
    }
}

/// Reports a runtime that does not support `RuntimeConfig`.
pub(super) fn check_version(
    host: &dyn Observe,
    answers: &RuntimeAnswers,
    required_in: &str,
) -> Option<Problem> {
    let answers = match &answers.0 {
        Ok(answers) => answers,
        Err(error) => return Some(unconnected(host, error)),
    };
    match &answers.config {
        Ok(Some(_)) => None,
        Ok(None) => Some(
            Problem::warning(format!(
                "You must update your container runtime to a version that supports the CRI method RuntimeConfig. \
                 Falling back to using cgroupDriver from kubelet config will be removed in {required_in}. For more \
                 information, see https://git.k8s.io/enhancements/keps/sig-node/4033-group-driver-detection-over-cri"
            ))
            .fixed_by("install containerd 2.0 or later, or CRI-O 1.28 or later"),
        ),
        Err(error) => Some(
            Problem::error(format!("could not check if the runtime config is available: {error}"))
                .maybe_fixed_by(error.help()),
        ),
    }
}

fn unconnected(host: &dyn Observe, error: &Error) -> Problem {
    let problem = Problem::error(format!("could not connect to the container runtime: {error}"))
        .maybe_fixed_by(error.help());
    match &error.failure {
        // A named pipe leaves no file behind that would tell the two causes apart.
        _ if host.windows().is_some() => problem,
        Failure::Dial { socket, kind: ErrorKind::NotFound, .. } => problem.plainly(absent(host, socket)),
        Failure::Dial { socket, kind: ErrorKind::ConnectionRefused, .. } => {
            let service = service_of(socket);
            let plain = Problem::error("the container runtime is not running")
                .because(Some(format!("nothing is listening on {}", socket.display())))
                .fixed_by(format!(
                    "find out why: systemctl status {service}; then restart it: systemctl restart {service}"
                ));
            problem.plainly(plain)
        }
        _ => problem,
    }
}

/// The problem of a missing socket: the runtime is not started, or not installed.
fn absent(host: &dyn Observe, socket: &Path) -> Problem {
    let (program, service, socket) = (program_of(socket), service_of(socket), socket.display());
    if host.find_program(&program).is_some() {
        return Problem::error("the container runtime is not running")
            .because(Some(format!("{program} is installed, but {socket} does not exist")))
            .fixed_by(format!("start it now and at boot: systemctl enable --now {service}"));
    }
    Problem::error("there is no container runtime on this host")
        .because(Some(format!("{socket} does not exist, and no {program} is installed")))
        .fixed_by(format!("{PREPARE}, or install one: apt-get install containerd"))
}

/// A socket is named after its runtime.
fn program_of(socket: &Path) -> String {
    socket.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

fn service_of(socket: &Path) -> String {
    cri::endpoint::service(socket).map_or_else(|| program_of(socket), str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cri::{Call, Condition, RUNTIME_READY};

    use super::*;

    use crate::testbed::fake_host::{FakeHost, runtime};

    fn version(answers: &RuntimeAnswers) -> Option<Problem> {
        check_version(&FakeHost::ready(), answers, "1.38")
    }

    fn slow(call: Call) -> Error {
        Error { call, failure: Failure::Deadline { limit: Duration::from_secs(2) } }
    }

    const SLOW: &str = "rpc error: code = DeadlineExceeded desc = context deadline exceeded";

    fn check(found: Option<Problem>, expected: Option<&str>) {
        assert_eq!(found.map(|problem| problem.message).as_deref(), expected);
    }

    #[test]
    fn a_runtime_that_cannot_be_reached_fails_both_checks() {
        let answers = RuntimeAnswers(Err(slow(Call::Address)));
        let expected = format!(
            "could not connect to the container runtime: failed to create new CRI runtime service: {SLOW}"
        );
        check(super::check(&FakeHost::ready(), &answers), Some(&expected));
        check(version(&answers), Some(&expected));
    }

    #[test]
    fn a_runtime_must_say_that_it_is_ready() {
        check(super::check(&FakeHost::ready(), &runtime()), None);
        let answers = |status| RuntimeAnswers(Ok(Answers { status, config: Ok(None) }));
        let expected = format!("container runtime is not running: {SLOW}");
        check(super::check(&FakeHost::ready(), &answers(Err(slow(Call::Status)))), Some(&expected));
        let condition = Condition {
            name: RUNTIME_READY.into(),
            holds: false,
            reason: "ContainerdNotReady".into(),
            message: "starting".into(),
        };
        let status = Status { conditions: vec![condition], info: Default::default() };
        let expected = "container runtime condition \"RuntimeReady\" is not true. reason: ContainerdNotReady, message: \
                        starting";
        check(super::check(&FakeHost::ready(), &answers(Ok(status))), Some(expected));
    }

    #[test]
    fn a_runtime_must_tell_its_configuration() {
        let answers = |config| RuntimeAnswers(Ok(Answers { status: Err(slow(Call::Status)), config }));
        check(version(&answers(Ok(Some(RuntimeConfig { cgroup_driver: None })))), None);
        let too_old = "You must update your container runtime to a version that supports the CRI method RuntimeConfig. \
                       Falling back to using cgroupDriver from kubelet config will be removed in 1.38. For more \
                       information, see \
                       https://git.k8s.io/enhancements/keps/sig-node/4033-group-driver-detection-over-cri";
        check(version(&answers(Ok(None))), Some(too_old));
        let expected = format!(
            "could not check if the runtime config is available: failed to call RuntimeConfig gRPC method: {SLOW}"
        );
        check(version(&answers(Err(slow(Call::RuntimeConfig)))), Some(&expected));
    }
}
