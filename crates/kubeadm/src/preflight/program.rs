//! Checks that a program which Kubernetes needs is installed.

use super::View;
use crate::context::finding::Problem;

/// The package of each program. The names are alike across distributions.
const PACKAGES: [(&str, &str); 3] =
    [("losetup", "mount (util-linux)"), ("mount", "mount (util-linux)"), ("cp", "coreutils")];

/// Without it the kubelet silently ignores the IDs that are configured for user namespaces.
pub(super) const GETENT: &str = "getent";

/// Reports a program that is not installed.
pub(super) fn check(view: &View<'_>, name: &str) -> Option<Problem> {
    if view.host.find_program(name).is_some() {
        return None;
    }
    if name == GETENT {
        let suggestion = "Suggestion: install the package that provides getent, usually glibc or libc-bin";
        return Some(Problem::warning(format!("{name} not found in system path\n{suggestion}")));
    }
    let package = PACKAGES.iter().find(|(program, _)| *program == name).map_or(name, |(_, package)| package);
    Some(
        Problem::error(format!("{name} not found in system path"))
            .fixed_by(format!("install the package {package}")),
    )
}

#[cfg(test)]
mod tests {
    use crate::preflight::Check;
    use crate::testbed::fake_host::{FakeHost, lines};

    #[test]
    fn a_missing_program_is_an_error() {
        let mut host = FakeHost::ready();
        assert_eq!(lines(&host, Check::Program { name: "losetup" }), Vec::<String>::new());
        host.programs.remove("losetup");
        let missing = "[ERROR FileExisting-losetup]: losetup not found in system path";
        assert_eq!(lines(&host, Check::Program { name: "losetup" }), [missing]);
    }

    #[test]
    fn a_missing_getent_is_a_warning() {
        let mut host = FakeHost::ready();
        host.programs.remove("getent");
        let found = lines(&host, Check::Program { name: "getent" }).join("\n");
        assert!(
            found.starts_with("[WARNING FileExisting-getent]: getent not found in system path"),
            "{found}"
        );
    }
}
