//! Does the machine have what Kubernetes needs: kernel, its build options, cgroups?
//!
//! Corresponds to `k8s.io/system-validators` as kubeadm uses it.

mod cgroups;
mod kernel;
mod spec;
mod transcript;

#[cfg(test)]
mod tests;

use cluster::api::version::KubernetesVersion;

pub use self::cgroups::{Hierarchy, hierarchy};
use self::kernel::Options;
pub(crate) use self::kernel::is_supported as is_supported_kernel;
use self::transcript::{Rating, Transcript};
use super::check::KubeletOf;
use super::run::Outcome;
use super::{View, kubelet_version};
use crate::context::finding::{Problem, Severity};

/// Verifies the system for the installed kubelet, or for the next minor version.
pub(super) fn check(view: &View<'_>, kubelet: KubeletOf) -> Outcome {
    let installed = if kubelet == KubeletOf::Nobody { None } else { Some(view.kubelet_version()) };
    let installed = match installed.transpose() {
        Ok(version) => version,
        Err(reason) => return [kubelet_version::unknown(reason)].into(),
    };
    // On Windows, kubeadm checks only that it is Server 2016 or later, which every server that runs this program is.
    if view.host.windows().is_some() {
        return Outcome::default();
    }
    let newer = u64::from(kubelet == KubeletOf::NextMinor);
    let version =
        installed.map(|installed| KubernetesVersion { minor: installed.minor + newer, ..installed.clone() });
    let facts = match view.host.facts() {
        Ok(facts) => facts,
        Err(error) => return [Problem::error(format!("failed to get kernel release: {error}"))].into(),
    };
    let mut transcript = Transcript::default();
    let options = if kubelet == KubeletOf::Nobody { Options::Common } else { Options::ForCgroups };
    let mut problems = kernel::check(view.host, facts.kernel_release.trim(), options, &mut transcript);
    problems.extend(check_system(&facts.system, &mut transcript));
    problems.extend(cgroups::check(view.host, version.as_ref(), &mut transcript));
    let failed = problems.iter().any(|problem| problem.severity == Severity::Error);
    Outcome { problems, transcript: failed.then(|| transcript.into_text()) }
}

fn check_system(system: &str, transcript: &mut Transcript) -> Option<Problem> {
    let is_supported = system == spec::SYSTEM;
    transcript.add("OS", system, if is_supported { Rating::Good } else { Rating::Bad });
    (!is_supported).then(|| Problem::error(format!("unsupported operating system: {system}")))
}
