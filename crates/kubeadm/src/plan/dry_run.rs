//! Where a dry run leaves the files that it would write.
//!
//! Corresponds to `GetDryRunDir` in upstream's `cmd/kubeadm/app/constants`.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::TEMP_DIR;

use crate::context::event::Warning;
use crate::{Context, Difference};

/// An operation whose dry run leaves files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Init,
    Join,
}

/// The directory for a dry run's files: the one that the environment names, or, under the name `kubeadm`, a new one. With
/// `None`, nothing is written, and the output shows the real paths.
pub(crate) fn directory(context: Context<'_>, operation: Operation) -> Option<PathBuf> {
    let environment = context.environment;
    let (given, name, variable) = match operation {
        Operation::Init => {
            (&environment.init_dry_run_directory, "kubeadm-init-dryrun", "KUBEADM_INIT_DRYRUN_DIR")
        }
        Operation::Join => {
            (&environment.join_dry_run_directory, "kubeadm-join-dryrun", "KUBEADM_JOIN_DRYRUN_DIR")
        }
    };
    if given.is_some() || context.does(Difference::LeavesNoDryRunFiles) {
        return given.clone();
    }
    let number = context.clock.now().as_nanosecond().rem_euclid(i128::from(u32::MAX));
    let directory = Path::new(TEMP_DIR).join(format!("{name}{number}"));
    let text = format!(
        "Using dry-run directory {}. To override it, set the environment variable {variable}",
        directory.display()
    );
    context.tell(Warning::new(text).at("constants.go:627").into());
    Some(directory)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_as_kubeadm_files_are_left_without_being_asked_for() {
        let check = |called_as, given: Option<&str>, expected: Option<&str>| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            testbed.environment.init_dry_run_directory = given.map(PathBuf::from);
            let (directory, _) = testbed.run(async |context| directory(context, Operation::Init));
            let directory = directory.map(|path| path.display().to_string());
            assert_eq!(directory.is_some(), expected.is_some());
            assert!(directory.unwrap_or_default().starts_with(expected.unwrap_or_default()));
            assert_eq!(
                testbed.warnings().len(),
                usize::from(called_as == CalledAs::Kubeadm && given.is_none())
            );
        };
        check(CalledAs::Kubeadm, None, Some("/etc/kubernetes/tmp/kubeadm-init-dryrun"));
        check(CalledAs::Kubeadm, Some("/srv"), Some("/srv"));
        check(CalledAs::Kubewright, Some("/srv"), Some("/srv"));
        check(CalledAs::Kubewright, None, None);
    }
}
