//! Creates CSRs from existing certificates, for renewal by an external CA.
//!
//! The names come from the existing certificate, as in a renewal. Corresponds to `certs renew --csr-only` of earlier kubeadm
//! releases, which overwrote the keys in use if no directory was given.

use std::path::{Path, PathBuf};

use cluster::api::internal::ClusterConfiguration;

use super::catalog::{Place, Renewable, purpose, renewables};
use super::configuration::{self, CertsRequest, Found, Story};
use super::error::CertsError;
use super::renew::Selection;
use super::requests::{Holder, RequestsError, Wanted, check_absent, make, say_directory};
use super::successor::{Renewal, RenewalOutcome};
use super::{private_place, stored};
use crate::Context;
use crate::actions::certificates::key_forge::KeyForge;
use crate::observed::certificates::files::{PairPaths, load_key};
use crate::situation::{Operation, Permit};

/// Which CSRs to create, and where.
#[derive(Clone, Debug)]
pub struct RenewalCsrRequest {
    pub certificates: CertsRequest,
    pub selection: Selection,
    /// The directory for new keys and their CSRs. With `None`, the CSRs are for the keys in use and are written beside them.
    pub directory: Option<PathBuf>,
}

/// Creates CSRs for existing certificates. The certificates are not changed.
pub async fn request_renewal(context: Context<'_>, request: &RenewalCsrRequest) -> Result<(), RequestsError> {
    let loaded = configuration::load(context, &request.certificates, "renew", Story::Told).await;
    let Found { config, .. } = loaded?;
    let _permit = Permit::for_part(context, Operation::CertsRenew)?;
    let directory = Path::new(&config.cluster.certificates_dir);
    let tell_missing = |name, purpose| {
        context.tell(Renewal { name, purpose, outcome: RenewalOutcome::Missing }.item().into());
    };
    let mut selected = renewables(&config.cluster);
    if let Selection::One(name) = request.selection {
        selected.retain(|renewable| renewable.name == name);
        if selected.is_empty() {
            tell_missing(name, purpose(name));
        }
    }
    let target = request.directory.as_deref();
    let mut wanted = Vec::new();
    for renewable in &selected {
        if stored::exists(context.host, directory, &renewable.place) {
            wanted.push(plan(context, directory, target, renewable)?);
        } else {
            tell_missing(renewable.name, renewable.purpose);
        }
    }
    write_requests(context, &config.cluster, &wanted, target)
}

/// Writes CSRs: with new keys into `target`, or else beside the keys in use.
pub(super) fn write_requests(
    context: Context<'_>,
    cluster: &ClusterConfiguration,
    wanted: &[Wanted],
    target: Option<&Path>,
) -> Result<(), RequestsError> {
    if target.is_some() {
        wanted.iter().try_for_each(|wanted| private_place::require_around(context, &wanted.path))?;
    }
    check_absent(context.host, wanted.iter())?;
    let count = if target.is_some() { wanted.len() } else { 0 };
    let keys = KeyForge::ahead(cluster.key_algorithm(), count, 2);
    match target {
        Some(target) => say_directory(context, target),
        None => context.say("generating CSRs beside the existing keys"),
    }
    for wanted in wanted {
        make(context, &cluster.cluster_name, wanted, &keys)?;
    }
    Ok(())
}

pub(super) fn plan(
    context: Context<'_>,
    directory: &Path,
    target: Option<&Path>,
    renewable: &Renewable,
) -> Result<Wanted, CertsError> {
    let (host, name) = (context.host, renewable.name);
    let stored = stored::load(context, directory, renewable)?;
    let identity = stored.certificate.identity();
    let (path, holder) = match (target, &renewable.place) {
        (Some(target), Place::Pki(base_name)) => (target.join(base_name), Holder::KeyFile),
        (Some(target), Place::Kubeconfig(_)) => {
            (target.join(name), Holder::Kubeconfig { server: stored.server().to_owned() })
        }
        (None, Place::Pki(base_name)) => {
            let key = load_key(host, &PairPaths::of(directory, base_name).key);
            let key = key.map_err(|source| CertsError::Key { name, source })?;
            (directory.join(base_name), Holder::InUse(key))
        }
        (None, Place::Kubeconfig(path)) => {
            (path.into(), Holder::InUse(stored.embedded_key(Path::new(path))?))
        }
    };
    Ok(Wanted { path, name, identity, holder })
}
