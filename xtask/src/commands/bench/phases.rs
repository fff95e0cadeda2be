//! Derives the duration of each phase from the time of its first line of output. Both programs print the same lines, so one
//! parser serves both.

use std::time::Duration;

use super::PHASE;
use super::pairs::Sample;

/// Each phase with the `[labels]` of its lines, in the order of execution.
///
/// kubeadm waits for the API server to respond before it prints that it is waiting for the control plane, so everything
/// between the kubelet's start and a healthy control plane is one phase here.
const PHASES: &[(&str, &[&str])] = &[
    ("preflight", &["init", "preflight"]),
    ("certs", &["certs"]),
    ("kubeconfig", &["kubeconfig"]),
    ("manifests", &["etcd", "control-plane"]),
    ("kubelet files", &["kubelet-start"]),
    ("kubelet start to healthy", &["wait-control-plane", "kubelet-check", "control-plane-check"]),
    ("upload-config, upload-certs", &["upload-config", "upload-certs"]),
    ("mark-control-plane", &["mark-control-plane"]),
    ("bootstrap-token", &["bootstrap-token"]),
    ("kubelet-finalize", &["kubelet-finalize"]),
    ("addons", &["addons"]),
];
/// The line after which the program waits for the kubelet.
const KUBELET_STARTS: &str = "[kubelet-start] Starting the kubelet";
const WAITING: &str = "wait-control-plane";

/// The phases in the order of execution.
pub fn names() -> impl Iterator<Item = &'static str> {
    PHASES.iter().map(|(name, _)| *name)
}

/// The seconds of each phase, from lines with their times since the start. The time before the first line counts towards the
/// first phase.
pub fn durations(lines: &[(Duration, String)], end: Duration) -> Sample {
    let mut sample = Sample::new();
    let mut current: Option<(usize, Duration)> = None;
    for (time, line) in lines {
        let Some(phase) = phase_of(line) else { continue };
        match current {
            // Never return to an earlier phase: `join` prints `[kubelet-start]` again later.
            Some((running, _)) if phase <= running => {}
            Some((running, begin)) => {
                add(&mut sample, running, time.saturating_sub(begin));
                current = Some((phase, *time));
            }
            None => current = Some((phase, Duration::ZERO)),
        }
    }
    if let Some((running, begin)) = current {
        add(&mut sample, running, end.saturating_sub(begin));
    }
    sample
}

fn add(sample: &mut Sample, phase: usize, time: Duration) {
    if let Some((name, _)) = PHASES.get(phase) {
        sample.insert(format!("{PHASE}{name}"), time.as_secs_f64());
    }
}

/// The index of a line's phase in `PHASES`.
fn phase_of(line: &str) -> Option<usize> {
    let label = line.strip_prefix('[')?.split(']').next()?;
    let label = if line.starts_with(KUBELET_STARTS) { WAITING } else { label };
    PHASES.iter().position(|(_, labels)| labels.contains(&label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(lines: &[(u64, &str)], expected: &[(&str, f64)]) {
        let lines: Vec<_> =
            lines.iter().map(|(at, line)| (Duration::from_millis(*at), (*line).to_owned())).collect();
        let expected: Sample =
            expected.iter().map(|(name, seconds)| (format!("{PHASE}{name}"), *seconds)).collect();
        assert_eq!(durations(&lines, Duration::from_secs(10)), expected);
    }

    #[test]
    fn a_phase_lasts_until_the_next_one_speaks() {
        check(
            &[(250, "[init] Using"), (500, "[preflight] x"), (1000, "[certs] y"), (2000, "[kubeconfig] z")],
            &[("preflight", 1.0), ("certs", 1.0), ("kubeconfig", 8.0)],
        );
    }

    #[test]
    fn other_lines_belong_to_the_phase_before() {
        check(&[(0, "[certs] x"), (3000, "Your cluster"), (4000, "[who] knows")], &[("certs", 10.0)]);
    }

    #[test]
    fn waiting_begins_when_the_kubelet_starts() {
        check(
            &[
                (0, "[kubelet-start] Writing"),
                (1000, "[kubelet-start] Starting the kubelet"),
                (4000, "[wait-control-plane] Waiting"),
                (9000, "[addons] Applied"),
            ],
            &[("kubelet files", 1.0), ("kubelet start to healthy", 8.0), ("addons", 1.0)],
        );
    }

    #[test]
    fn phases_do_not_turn_back() {
        check(
            &[
                (0, "[kubelet-start] Starting the kubelet"),
                (1000, "[kubelet-check] The kubelet is healthy"),
                (2000, "[kubelet-start] Waiting for the kubelet to perform the TLS Bootstrap"),
            ],
            &[("kubelet start to healthy", 10.0)],
        );
    }

    #[test]
    fn silence_has_no_phases() {
        check(&[], &[]);
    }
}
