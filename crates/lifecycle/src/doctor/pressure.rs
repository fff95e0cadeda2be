//! Pressure stall information: the share of time in which tasks on this machine wait for CPU, memory or disk.

use std::path::Path;

use host::Observe;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Processor,
    Memory,
    Disk,
}

/// The pressure, in percent, from which healthy servers respond too late. The kernel's `some` line counts time in which at least
/// one task waits, its `full` line time in which all do. A busy disk alone is not unusual.
const LIMITS: [(Resource, &str, &str, f64); 3] = [
    (Resource::Processor, "/proc/pressure/cpu", "some", 80.0),
    (Resource::Memory, "/proc/pressure/memory", "full", 20.0),
    (Resource::Disk, "/proc/pressure/io", "full", 60.0),
];

/// A resource that the machine is short of.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Overload {
    pub resource: Resource,
    /// The percentage of the last ten seconds in which tasks had to wait.
    pub share: f64,
}

/// Finds a resource under pressure. Returns `None` on kernels that do not measure pressure.
pub(super) fn overload(host: &dyn Observe) -> Option<Overload> {
    LIMITS.into_iter().find_map(|(resource, path, line, limit)| {
        let text = host.read(Path::new(path)).ok()??;
        let share = parse(&host::text::lossy(&text), line)?;
        (share >= limit).then_some(Overload { resource, share })
    })
}

/// Reads `some avg10=93.10 avg60=80.00 avg300=41.26 total=7`.
fn parse(text: &str, line: &str) -> Option<f64> {
    let found = text.lines().find_map(|other| other.strip_prefix(line)?.strip_prefix(' '))?;
    found.split(' ').find_map(|word| word.strip_prefix("avg10=")?.parse().ok())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn the_first_resource_that_is_short_is_told() {
        let check = |files: &[(&str, &str)], expected: Option<(Resource, f64)>| {
            let mut host = FakeHost::ready();
            for (path, text) in files {
                host.file(path, text);
            }
            let found = overload(&host).map(|found| (found.resource, found.share));
            assert_eq!(found, expected, "{files:?}");
        };
        let cpu = "some avg10=93.10 avg60=80.00 avg300=41.26 total=7\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0\n";
        let memory = "some avg10=99.00 avg60=1.00 avg300=1.00 total=7\nfull avg10=25.00 avg60=1.00 avg300=1.00 total=7\n";
        check(&[], None);
        check(&[("/proc/pressure/cpu", cpu)], Some((Resource::Processor, 93.1)));
        check(&[("/proc/pressure/cpu", "some avg10=79.99 avg60=99.00\n")], None);
        check(&[("/proc/pressure/memory", memory)], Some((Resource::Memory, 25.0)));
        check(&[("/proc/pressure/cpu", "unknown\n")], None);
    }
}
