//! `certs check-expiration`: when certificates expire.

use std::path::Path;

use host::Diagnostic;
use jiff::{SignedDuration, Timestamp};
use pki::Certificate;

use super::catalog::{authorities, renewables};
use super::configuration::{self, CertsRequest, Found, Origin, Story};
use super::error::CertsError;
use super::{attention, kubelet, names, other_nodes, pairs, stored};
use crate::observed::certificates::authority::{KeyPlace, key_place_of_expired};
use crate::observed::certificates::files::PairPaths;
use crate::observed::certificates::period::PeriodWatch;
use crate::observed::certificates::rotation::cluster_cas;
use crate::{Context, Difference, Event};

/// The kubelet's client certificate for the API server.
pub(super) const KUBELET_CLIENT: &str = "kubelet.conf";
/// The kubelet's serving certificate, for logs and metrics.
pub const KUBELET_SERVING: &str = "kubelet-server";

/// When each certificate expires, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expirations {
    /// The renewable certificates.
    pub certificates: Vec<Expiration>,
    /// The CA certificates.
    pub authorities: Vec<Expiration>,
    /// The kubelet's client and serving certificates. kubeadm does not list them.
    pub kubelet: Vec<Expiration>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiration {
    pub name: &'static str,
    pub state: State,
}

/// Whether a certificate exists, and when it expires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    Missing,
    /// The file exists but cannot be read. kubeadm lists no certificate at all in this case.
    Unreadable {
        reason: String,
    },
    Present {
        /// `NotBefore`.
        begin: Timestamp,
        /// `NotAfter`.
        end: Timestamp,
        /// The time until `end`; negative if the certificate has expired.
        left: SignedDuration,
        /// The signing CA. `None` for a CA, and for a kubelet certificate that the cluster CA did not sign.
        authority: Option<&'static str>,
        /// The CA key is not on this node, so the CA's owner has to renew the certificate.
        external: bool,
    },
}

/// Reads the validity of every certificate of this node.
pub async fn check_expiration(
    context: Context<'_>,
    request: &CertsRequest,
    story: Story,
) -> Result<Expirations, CertsError> {
    let Found { config, origin } = configuration::load(context, request, "check-expiration", story).await?;
    let directory = Path::new(&config.cluster.certificates_dir);
    let now = context.clock.now();
    let mut watch = PeriodWatch::default();
    let mut look =
        |base_name: &'static str, authority, read: &dyn Fn() -> Result<Certificate, CertsError>| {
            let place = key_place_of_expired(context, &mut watch, directory, base_name)
                .map_err(|source| CertsError::Authority { base_name, source })?;
            let external = place == KeyPlace::Elsewhere;
            Ok::<_, CertsError>(State::of(&read()?, now, authority, external))
        };
    let mut state = |base_name, authority, read: &dyn Fn() -> Result<Certificate, CertsError>| match look(
        base_name, authority, read,
    ) {
        Err(error) if context.does(Difference::SkipsUnreadable) && error.is_of_one_certificate() => {
            Ok(State::Unreadable { reason: Diagnostic::of(&error).one_line() })
        }
        result => result,
    };
    let mut found = Expirations::default();
    for renewable in renewables(&config.cluster) {
        let state = if stored::exists(context.host, directory, &renewable.place) {
            let read = || Ok(stored::load(context, directory, &renewable)?.certificate);
            state(renewable.authority_base_name, Some(renewable.authority), &read)?
        } else {
            State::Missing
        };
        found.certificates.push(Expiration { name: renewable.name, state });
    }
    for spec in authorities(&config.cluster) {
        let state = if stored::is_file(context.host, &PairPaths::of(directory, spec.base_name).certificate) {
            let read = || stored::load_existing(context.host, directory, spec.base_name);
            state(spec.base_name, None, &read)?
        } else {
            State::Missing
        };
        found.authorities.push(Expiration { name: spec.name, state });
    }
    if context.does(Difference::ShowsMoreCertificates) {
        found.kubelet = kubelet_expirations(context, directory, now);
        let lacking =
            if origin == Origin::Known { names::lacking(context.host, &config) } else { Vec::new() };
        let sentences = lacking.iter().map(|lacking| lacking.sentence(&config.cluster.certificates_dir));
        let unpaired = pairs::unpaired(context.host, &config.cluster);
        let others = other_nodes::left_out(context, &request.kubeconfig).await;
        let all = attention::of(&found, now).into_iter().chain(unpaired).chain(sentences).chain(others);
        all.for_each(|sentence| context.tell(Event::warning(sentence)));
    }
    Ok(found)
}

/// The kubelet's client and serving certificates. Empty on a machine that is not a node yet.
/// The certificates of the kubelet, which are all that a worker node has. `directory` has the CA.
pub fn kubelet_expirations(context: Context<'_>, directory: &Path, now: Timestamp) -> Vec<Expiration> {
    let cas = cluster_cas(context.host, directory);
    // A broken kubelet file is only a warning, so that the other certificates are still listed.
    let readable = |found: Result<Option<Certificate>, CertsError>| {
        found.unwrap_or_else(|error| {
            context.tell(Event::warning(Diagnostic::of(&error).one_line()));
            None
        })
    };
    let client = kubelet::load_client(context.host).map(|found| found.map(|client| client.certificate));
    let known = [(KUBELET_CLIENT, client), (KUBELET_SERVING, kubelet::load_serving(context.host))];
    let expiration = |(name, found)| {
        let certificate = readable(found)?;
        let is_signed = cas.iter().any(|ca| ca.subject() == certificate.issuer());
        let authority = is_signed.then_some("ca");
        Some(Expiration { name, state: State::of(&certificate, now, authority, false) })
    };
    known.into_iter().filter_map(expiration).collect()
}

impl State {
    pub(super) fn of(
        certificate: &Certificate,
        now: Timestamp,
        authority: Option<&'static str>,
        external: bool,
    ) -> Self {
        let (begin, end) = (certificate.not_before(), certificate.not_after());
        Self::Present { begin, end, left: end.duration_since(now), authority, external }
    }
}

impl Expirations {
    pub fn all(&self) -> impl Iterator<Item = &Expiration> {
        self.certificates.iter().chain(&self.authorities).chain(&self.kubelet)
    }

    /// The name of each unreadable certificate, with the reason.
    pub fn unreadable(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.all().filter_map(|one| match &one.state {
            State::Unreadable { reason } => Some((one.name, reason.as_str())),
            _ => None,
        })
    }

    /// The names of the expired certificates.
    pub fn expired(&self) -> Vec<&'static str> {
        let expired =
            self.all().filter(|one| matches!(one.state, State::Present { left, .. } if left.is_negative()));
        expired.map(|one| one.name).collect()
    }
}
