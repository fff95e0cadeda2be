//! `certs renew due`: renews certificates that have less than a third of their lifetime left.
//!
//! A timer runs this unattended. Therefore no renewal restarts the API server or etcd (both reload certificates from their
//! files), certificates of another CA are left alone, and one failed renewal does not stop the others.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::{Etcd, InitConfiguration, LocalEtcd};
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use host::{Diagnostic, mutation};
use jiff::{SignedDuration, Timestamp};
use pki::Certificate;

use super::catalog::{Place, Renewable, authorities, renewables};
use super::components::{self, Components, Kubelet};
use super::configuration::{self, CertsRequest, Found, Origin, Story};
use super::copies::{AdminCopies, CopyUpdate};
use super::error::CertsError;
use super::expiration::{Expiration, Expirations, KUBELET_CLIENT, State};
use super::renew::{Selection, renew_kubelet};
use super::successor::{BACKDATE, RenewalOutcome, Successors};
use super::{attention, kubelet, stored};
use crate::observed::certificates::files::{PairPaths, load_certificates};
use crate::observed::self_hosted;
use crate::situation::{Operation, Permit};
use crate::{Context, Event};

const COMMAND: &str = "certs renew due";
/// An API server talks to itself with a certificate that it makes when it starts, and that ends after three years.
const LONGEST_API_SERVER_RUN: SignedDuration = SignedDuration::from_hours(2 * 365 * 24);

/// The automatic renewal of this node's certificates.
pub struct Upkeep<'a> {
    context: Context<'a>,
    config: InitConfiguration,
}

/// The result of renewing the certificates that were due.
#[derive(Debug, Default)]
pub struct Renewed {
    /// The names of the renewed certificates.
    pub certificates: Vec<&'static str>,
    /// Copies of renewed kubeconfigs in home directories, which were replaced too.
    pub copies: Vec<PathBuf>,
    /// The certificates that could not be renewed, each with its error.
    pub failures: Vec<(&'static str, CertsError)>,
}

/// The certificates that are due for renewal.
#[derive(Default)]
struct Due {
    own: Vec<Renewable>,
    /// Certificates signed by another CA, or by a CA whose key is external, with their expiry.
    of_others: Vec<(&'static str, Timestamp)>,
    unreadable: Vec<(&'static str, CertsError)>,
}

impl<'a> Upkeep<'a> {
    /// Reads the configuration, from the cluster if it is reachable.
    pub async fn open(context: Context<'a>, request: &CertsRequest) -> Result<Self, CertsError> {
        self_hosted::refuse::<CertsError>(context, COMMAND)?;
        let Found { mut config, origin } =
            configuration::load(context, request, "renew", Story::Untold).await?;
        let directory = Path::new(&config.cluster.certificates_dir);
        // If the cluster is unreachable, infer its validity period from the API server's certificate.
        if origin == Origin::Default
            && let Ok(existing) = stored::load_existing(context.host, directory, "apiserver")
            && let Ok(lifetime) = Duration::try_from(span(&existing) - BACKDATE)
            && !lifetime.is_zero()
        {
            let period = &mut config.cluster.certificate_validity_period;
            *period = lifetime.min(*period);
        }
        // `etcd create` puts the CA and the client certificate of an external etcd where a local etcd has them. Missing files are skipped.
        config.cluster.etcd = Etcd::Local(LocalEtcd::default());
        Ok(Self { context, config })
    }

    pub fn certificates_dir(&self) -> &str {
        &self.config.cluster.certificates_dir
    }

    /// Whether this node has a certificate that is due and that it can renew.
    pub fn is_due(&self) -> bool {
        !self.look().own.is_empty() || self.kubelet_is_locked_out()
    }

    /// Warns about what only an administrator can renew: CAs, and certificates that are unreadable or externally signed. `event` makes the
    /// warnings about these certificates.
    pub fn warn(&self, event: fn(String) -> Event) {
        let Self { context, config } = self;
        let Due { of_others, unreadable, .. } = self.look();
        for (name, e) in unreadable {
            let reason = Diagnostic::of(&e).one_line();
            context.tell(event(format!("{name} is never renewed automatically: {reason}")));
        }
        for (name, end) in of_others {
            let sentence = format!(
                "{name} expires at {end} and cannot be renewed here: another CA signed it, or the key of its CA is elsewhere. Ask the \
                 owner of that CA for a new one"
            );
            context.tell(event(sentence));
        }
        let directory = Path::new(&config.cluster.certificates_dir);
        let now = context.clock.now();
        let state = |base_name| {
            let certificate = stored::load_existing(context.host, directory, base_name).ok()?;
            Some(State::of(&certificate, now, None, false))
        };
        let authorities = authorities(&config.cluster).into_iter();
        let authorities = authorities
            .filter_map(|spec| Some(Expiration { name: spec.name, state: state(spec.base_name)? }))
            .collect();
        let found = Expirations { authorities, ..Expirations::default() };
        attention::of(&found, now).into_iter().for_each(|sentence| context.tell(Event::warning(sentence)));
    }

    /// Renews the certificates that are due. Needs no other node and no API server, so it also repairs a control plane whose
    /// certificates have expired.
    pub async fn renew(&self) -> Result<Renewed, CertsError> {
        let Self { context, config } = self;
        let permit = Permit::on_host(*context, Operation::CertsRenewDue)?;
        let Due { own, .. } = self.look();
        let mut renewed = Renewed::default();
        let mut successors = Successors::prepare(*context, &config.cluster, &own);
        successors.secure_kubelet_access(&own, Path::new(ADMIN_KUBECONFIG)).await;
        let copies = AdminCopies::observe(*context);
        for renewable in own {
            mutation::enter(&format!("renew/{}", renewable.name));
            match successors.replace(&renewable) {
                Ok(_) => renewed.certificates.push(renewable.name),
                Err(e) => renewed.failures.push((renewable.name, e)),
            }
        }
        if !renewed.certificates.is_empty() {
            let CopyUpdate { updated, failed, left } = copies.update(*context);
            failed.into_iter().chain(left).for_each(|warning| context.tell(Event::warning(warning)));
            renewed.copies = updated;
        }
        if self.kubelet_is_locked_out() {
            match renew_kubelet(*context, &mut successors, Selection::All) {
                Ok(Some(RenewalOutcome::Renewed)) => {
                    renewed.certificates.push(KUBELET_CLIENT);
                    components::put_to_use(
                        *context,
                        &permit,
                        config,
                        Components::Restarted,
                        &[],
                        Kubelet::HasNew,
                    )
                    .await?;
                }
                Ok(_) => {}
                Err(e) => renewed.failures.push((KUBELET_CLIENT, e)),
            }
        }
        Ok(renewed)
    }

    /// The components that still use an old certificate. They read their kubeconfig only at startup.
    pub async fn outdated(&self) -> Vec<&'static str> {
        let outdated = components::started_before(self.context, &self.earliest_starts()).await;
        outdated.iter().filter_map(|renewable| Some(renewable.component?.name())).collect()
    }

    /// Restarts a component, and waits until it is healthy. Returns whether this node was able to restart it.
    pub async fn restart(&self, component: &str) -> Result<bool, CertsError> {
        let permit = Permit::on_host(self.context, Operation::CertsRenewDue)?;
        let mut used = renewables(&self.config.cluster);
        used.retain(|renewable| renewable.component.is_some_and(|user| user.name() == component));
        Ok(components::restart_users(self.context, &permit, &self.config, &used).await?.is_empty())
    }

    /// Waits until this node's API server is healthy. Returns `false` on timeout.
    pub async fn wait_for_api_server(&self, limit: Duration) -> bool {
        let component = Component::KubeApiServer;
        components::wait_until_healthy(self.context, &self.config, component, limit).await.is_ok()
    }

    /// For a certificate of each component, the time after which the component must have started: that of its kubeconfig.
    fn earliest_starts(&self) -> Vec<(Renewable, Timestamp)> {
        let directory = Path::new(&self.config.cluster.certificates_dir);
        let made = |renewable: Renewable| {
            if renewable.name == "apiserver" {
                return Some((renewable, self.context.clock.now().checked_sub(LONGEST_API_SERVER_RUN).ok()?));
            }
            let is_kubeconfig = matches!(renewable.place, Place::Kubeconfig(_));
            let stored = stored::load(self.context, directory, &renewable).ok()?;
            let made = stored.certificate.not_before().saturating_add(BACKDATE).ok()?;
            (is_kubeconfig && renewable.component.is_some()).then_some((renewable, made))
        };
        renewables(&self.config.cluster).into_iter().filter_map(made).collect()
    }

    fn look(&self) -> Due {
        let directory = Path::new(&self.config.cluster.certificates_dir);
        let mut due = Due::default();
        for renewable in renewables(&self.config.cluster) {
            if !stored::exists(self.context.host, directory, &renewable.place) {
                continue;
            }
            match stored::load(self.context, directory, &renewable) {
                Err(e) => due.unreadable.push((renewable.name, e)),
                Ok(stored) if !self.has_little_left(&stored.certificate) => {}
                Ok(stored) if self.can_sign(renewable.authority_base_name, &stored.certificate) => {
                    due.own.push(renewable);
                }
                Ok(stored) => due.of_others.push((renewable.name, stored.certificate.not_after())),
            }
        }
        due
    }

    fn has_little_left(&self, certificate: &Certificate) -> bool {
        let now = self.context.clock.now();
        let period = SignedDuration::try_from(self.config.cluster.certificate_validity_period);
        // A certificate in a kubeconfig has its CA's `NotBefore`, which may be years before it was issued.
        let life = span(certificate).min(period.unwrap_or(SignedDuration::MAX));
        certificate.validity().check(now).is_err() || certificate.not_after().duration_since(now) < life / 3
    }

    /// Whether this node has the key of the CA that signed a certificate. During a rotation, the CA's file has several
    /// certificates.
    fn can_sign(&self, base_name: &str, certificate: &Certificate) -> bool {
        let host = self.context.host;
        let paths = PairPaths::of(Path::new(&self.config.cluster.certificates_dir), base_name);
        let has_signed = |authority: &Certificate| {
            let (known, told) = (authority.subject_key_id(), certificate.authority_key_id());
            authority.subject() == certificate.issuer()
                && (known.is_empty() || told.is_empty() || known == told)
        };
        stored::is_file(host, &paths.key)
            && load_certificates(host, &paths.certificate).is_ok_and(|all| all.iter().any(has_signed))
    }

    /// Whether the kubelet's client certificate has expired, so that the kubelet cannot renew it, and this node has the CA key.
    fn kubelet_is_locked_out(&self) -> bool {
        let client = kubelet::load_client(self.context.host).ok().flatten();
        client.is_some_and(|client| {
            client.certificate.not_after() < self.context.clock.now()
                && self.can_sign("ca", &client.certificate)
        })
    }
}

/// The length of a certificate's validity period.
fn span(certificate: &Certificate) -> SignedDuration {
    certificate.not_after().duration_since(certificate.not_before())
}
