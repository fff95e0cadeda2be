//! Decides whether a cluster can go to a version at all. `upgrade plan` and `upgrade apply` share this code, so that they
//! apply the same rules.

use cluster::api::version::{KubernetesVersion, VersionRequest};

use super::error::UpgradeError;
use super::policy::{self, Objections, Step, Unstable, objections};
use super::versions::Versions;
use crate::Context;
use crate::config::load;

/// Resolves the requested version, which may be a label such as `stable-1.37`.
pub(super) async fn resolve(context: Context<'_>, version: &str) -> Result<String, UpgradeError> {
    let wanted = VersionRequest::parse(version)?;
    let resolved = match &wanted {
        VersionRequest::Exact(version) => Some(version.clone()),
        VersionRequest::Label(_) => load::resolve_version(context, wanted).await?,
    };
    Ok(resolved.unwrap_or_else(|| version.to_owned()))
}

/// The result of checking a target version against the cluster's current one.
pub(super) struct Reach {
    /// The current version of the cluster.
    pub from: KubernetesVersion,
    /// The violations of the version skew policy.
    pub objections: Objections,
}

impl Reach {
    /// Checks a target version against the policy.
    pub fn of(
        context: Context<'_>,
        versions: &Versions,
        to: &KubernetesVersion,
        unstable: Unstable,
    ) -> Result<Self, UpgradeError> {
        let from: KubernetesVersion = versions.server.parse()?;
        let program = policy::program(&context.release.version, to);
        let objections =
            objections(&Step { from: &from, to, program, kubelets: &versions.kubelets }, unstable);
        Ok(Self { from, objections })
    }

    /// The error for an upgrade without `--force`; `None` if the upgrade is allowed.
    pub fn refusal(&self) -> Option<UpgradeError> {
        let Objections { fatal, overridable } = self.objections.clone();
        if !fatal.is_empty() {
            return Some(UpgradeError::Unreachable(fatal));
        }
        (!overridable.is_empty()).then_some(UpgradeError::Unadvisable { reasons: overridable })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn what_cannot_be_reached_is_refused_whoever_asks() {
        let check = |from: &str, to: &str, expected: Option<&str>| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = CalledAs::Kubewright;
            let versions = Versions { server: from.into(), ..Versions::default() };
            let (refusal, _) = testbed.run(async |context| {
                let context = Context { release: context.release_for(to), ..context };
                let reach = Reach::of(context, &versions, &to.parse().unwrap(), Unstable::default());
                reach.unwrap().refusal().map(|e| e.to_string())
            });
            let says = refusal.as_ref().zip(expected).is_none_or(|(refusal, words)| refusal.contains(words));
            assert!(says && refusal.is_some() == expected.is_some(), "{from} {to}: {refusal:?}");
        };
        check("v1.35.4", "v1.37.0", Some("kubeadm can upgrade only 1 minor version at a time"));
        check("v1.36.3", "v1.99.0", Some("at least one minor release higher"));
        check("v1.36.3", "v1.37.0-rc.1", Some("unstable version"));
        check("v1.36.3", "v1.37.9", None);
        check("v1.37.4", "v1.38.0", None);
    }
}
