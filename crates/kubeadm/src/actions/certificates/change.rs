//! Changes of certificates, keys and kubeconfigs.

use std::path::{Path, PathBuf};

use cluster::artifacts::certificates::API_SERVER_KUBELET_CLIENT;
use cluster::artifacts::kubeconfig_files::CLUSTER_ADMINS;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::release::Practice;
use host::Observe;

use super::issuer::{Authority, Leaf};
use super::kubeconfig::{self, ClientKubeconfig};
use crate::Context;
use crate::actions::act::{Act, DryRun, Executor, Progress};
use crate::actions::cluster::kubelet_access;
use crate::actions::error::ChangeError;
use crate::observed::certificates::files::PairPaths;
use crate::observed::this_node;
use crate::plan::Touch;

/// Creates a certificate, key or kubeconfig, or uses the existing one.
#[derive(Clone, Debug)]
pub enum CertificateChange {
    Authority(Authority),
    /// A certificate that a CA signs.
    Leaf(Leaf),
    /// The key pair that signs the tokens of service accounts.
    ServiceAccountKeys {
        directory: PathBuf,
    },
    /// A kubeconfig with a client certificate.
    Kubeconfig(ClientKubeconfig),
}

impl CertificateChange {
    /// Whether this change will generate a key.
    pub(crate) fn needs_key(&self, host: &dyn Observe) -> bool {
        let is_absent = |path: &Path| host.info(path).is_ok_and(|info| info.is_none());
        let is_new = |directory: &Path, found_in: &Path, name: &str| {
            is_absent(&directory.join(format!("{name}.key")))
                && is_absent(&found_in.join(format!("{name}.crt")))
        };
        match self {
            Self::Authority(it) => is_new(&it.directory, &it.found_in, it.base_name),
            Self::Leaf(it) => is_new(&it.directory, &it.found_in, it.base_name),
            Self::ServiceAccountKeys { directory } => is_absent(&directory.join("sa.key")),
            Self::Kubeconfig(spec) => is_absent(&spec.path),
        }
    }

    /// Makes the change. A dry run calls this too, on an overlay of the host.
    fn ensure(&self, progress: &mut Progress<'_>) -> Result<(), ChangeError> {
        let notices = match self {
            Self::Authority(authority) => progress.issuer().ensure_authority(authority)?,
            Self::Leaf(leaf) => progress.issuer().ensure_leaf(leaf)?,
            Self::ServiceAccountKeys { directory } => {
                progress.issuer().ensure_service_account_keys(directory)?
            }
            Self::Kubeconfig(spec) => {
                let context = progress.context;
                let told = kubeconfig::ensure(context, &progress.keys, spec, context.clock.now())?;
                progress.tell_all(told);
                return Ok(());
            }
        };
        progress.tell_all(notices);
        Ok(())
    }
}

impl Act for CertificateChange {
    fn touch(&self) -> Option<Touch> {
        let issue =
            |directory: &Path, name: &str| Touch::new("issue", directory.join(name).display().to_string());
        Some(match self {
            Self::Authority(authority) => issue(&authority.directory, authority.base_name),
            Self::Leaf(leaf) => issue(&leaf.directory, leaf.base_name),
            Self::ServiceAccountKeys { directory } => issue(directory, "sa"),
            Self::Kubeconfig(spec) => Touch::new("write", spec.path.display().to_string()),
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        self.ensure(&mut run.progress)
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        match self {
            Self::Leaf(leaf) if needs_group(run.progress.context, leaf).await => {
                let mut leaf = leaf.clone();
                leaf.identity.organizations.push(CLUSTER_ADMINS.to_owned());
                Self::Leaf(leaf).ensure(&mut run.progress)
            }
            _ => self.ensure(&mut run.progress),
        }
    }
}

/// Whether this is a new kubelet client for an existing control plane whose cluster may lack the binding for it.
async fn needs_group(context: Context<'_>, leaf: &Leaf) -> bool {
    let (host, kubeconfig) = (context.host, Path::new(ADMIN_KUBECONFIG));
    leaf.base_name == API_SERVER_KUBELET_CLIENT.base_name
        && context.release.does(Practice::MayLackKubeletBinding)
        && !host.exists(&PairPaths::of(&leaf.found_in, leaf.base_name).certificate)
        && host.exists(kubeconfig)
        && this_node::has_control_plane(host)
        && !kubelet_access::is_granted(context, kubeconfig, &leaf.directory).await
}
