//! Certificate authorities, certificates and the service account keys.
//!
//! Existing files are validated and used, never overwritten. A run that was killed between writing a key and its certificate
//! leaves the key alone; the next run issues the missing certificate for that key. Corresponds to upstream's
//! `cmd/kubeadm/app/phases/certs` and the phases that call it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use pki::{CaSpec, Certificate, ExtendedUsage, Identity, LeafSpec, PrivateKey, Validity};

use super::pki_files::{self, PairPaths};
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::observed::certificates::authority::{PairError, load_authority};
use crate::observed::certificates::files::FileFault;
use crate::observed::certificates::period::PeriodWatch;
use crate::observed::certificates::rotation::{RotatingCa, bridged};
use crate::{Context, Difference};

/// Certificates are backdated by this much, for hosts whose clocks are behind.
const BACKDATE: SignedDuration = SignedDuration::from_mins(5);

/// A CA to create.
#[derive(Clone, Debug)]
pub struct Authority {
    pub directory: PathBuf,
    /// Where to look for an existing CA. In a dry run this differs from `directory`.
    pub found_in: PathBuf,
    /// `ca`, `etcd/ca`, `front-proxy-ca`.
    pub base_name: &'static str,
    pub common_name: String,
    pub lifetime: Duration,
}

/// A certificate to create.
#[derive(Clone, Debug)]
pub struct Leaf {
    pub directory: PathBuf,
    /// Where to look for an existing certificate. In a dry run this differs from `directory`.
    pub found_in: PathBuf,
    /// `apiserver`, `etcd/server`, ...
    pub base_name: &'static str,
    /// The base name of the signing CA.
    pub authority: &'static str,
    pub identity: Identity,
    pub usages: Vec<ExtendedUsage>,
    pub lifetime: Duration,
    /// The notice for an existing certificate. kubeadm words it differently where one phase creates all certificates.
    pub found_notice: fn(String) -> Notice,
    /// Whether an existing certificate must have all of this node's names. On `join`, it may be a copy from another node.
    pub has_to_fit: bool,
}

/// The validity period of a certificate that is issued at `now`.
pub fn validity(now: Timestamp, lifetime: Duration) -> Validity {
    let lifetime = SignedDuration::try_from(lifetime).unwrap_or(SignedDuration::MAX);
    Validity {
        not_before: now.saturating_sub(BACKDATE).unwrap_or(now),
        not_after: now.saturating_add(lifetime).unwrap_or(Timestamp::MAX),
    }
}

/// Checks that an existing certificate has this node's names.
fn check_names(leaf: &Leaf, found: &PairPaths, certificate: &Certificate) -> Result<(), ChangeError> {
    let Identity { dns_names, ip_addresses, .. } = &leaf.identity;
    let addresses = ip_addresses.iter().map(ToString::to_string);
    let misfit =
        dns_names.iter().cloned().chain(addresses).find_map(|name| certificate.check_host_name(&name).err());
    misfit.map_or(Ok(()), |misfit| {
        let (name, phase) = (leaf.base_name, phase_name(leaf.base_name));
        Err(ChangeError::Refused {
            reason: format!(
                "failed to write or validate certificate {phase:?}: certificate {name} is invalid: {misfit}"
            ),
            help: format!(
                "this certificate is that of another node; delete {} and {}, and a new one is made",
                found.certificate.display(),
                found.key.display()
            ),
        })
    })
}

/// Creates the certificates and keys that a host lacks.
pub(crate) struct Issuer<'a> {
    pub context: Context<'a>,
    pub keys: &'a KeyForge,
    pub watch: &'a mut PeriodWatch,
    /// When the run began. All certificates of the run are dated from this time.
    pub now: Timestamp,
}

impl Issuer<'_> {
    /// Creates a CA unless it exists.
    ///
    /// That an existing certificate is not a CA, or does not match its key, is detected only when it has to sign. Neither check
    /// is needed for an external CA.
    pub fn ensure_authority(&mut self, authority: &Authority) -> Result<Vec<Notice>, ChangeError> {
        let name = authority.base_name;
        let found = PairPaths::of(&authority.found_in, name);
        let made = PairPaths::of(&authority.directory, name);
        if let Ok((certificate, _)) = pki_files::load_chain(self.context.host, &found.certificate) {
            self.watch.look_at(self.context, name, &certificate);
            let has_key = pki_files::load_key(self.context.host, &found.key).is_ok();
            if found != made {
                pki_files::copy(self.context.host, &found.certificate, &made.certificate)?;
                if has_key {
                    pki_files::copy(self.context.host, &found.key, &made.key)?;
                }
            }
            let name = name.to_owned();
            return Ok(vec![if has_key {
                Notice::ExistingAuthority(name)
            } else {
                Notice::ExistingKeylessAuthority(name)
            }]);
        }
        if found != made && self.is_complete(&made) {
            return Ok(vec![Notice::RehearsedCertificate(name.to_owned())]);
        }
        let key =
            self.remaining_key(&made, &format!("failure loading {name} certificate: failed to load"))?;
        let key = match key {
            Some(key) => key,
            None => {
                let key = self.keys.take()?;
                pki_files::write_key(self.context.host, &made.key, &key)?;
                key
            }
        };
        let spec = CaSpec {
            common_name: authority.common_name.clone(),
            validity: validity(self.now, authority.lifetime),
        };
        let certificate = self
            .context
            .release
            .encipherment()
            .issue_ca(&key, &spec)
            .map_err(ChangeError::pki("unable to create self-signed CA certificate"))?;
        pki_files::write_certificates(self.context.host, &made.certificate, &[certificate])?;
        Ok(vec![Notice::GeneratingCertificate(name.to_owned())])
    }

    /// Creates a certificate unless it exists.
    pub fn ensure_leaf(&mut self, leaf: &Leaf) -> Result<Vec<Notice>, ChangeError> {
        let name = leaf.base_name.to_owned();
        let found = PairPaths::of(&leaf.found_in, leaf.base_name);
        if let Ok((certificate, intermediates)) = pki_files::load_chain(self.context.host, &found.certificate)
        {
            self.check_leaf(leaf, &found, &certificate, &intermediates)?;
            // With an external CA the names are not checked, because this node could not issue a better certificate.
            let authority = PairPaths::of(&leaf.found_in, leaf.authority);
            if leaf.has_to_fit && pki_files::load_key(self.context.host, &authority.key).is_ok() {
                check_names(leaf, &found, &certificate)?;
            }
            return Ok(vec![(leaf.found_notice)(name)]);
        }
        let (root, root_key) = self.signer(leaf)?;
        let made = PairPaths::of(&leaf.directory, leaf.base_name);
        if found != made && self.is_complete(&made) {
            return Ok(vec![Notice::RehearsedCertificate(name)]);
        }
        let context = format!(
            "failed to write or validate certificate {:?}: failure loading {name}",
            phase_name(leaf.base_name)
        );
        let key = match self.remaining_key(&made, &context)? {
            Some(key) => key,
            None => {
                let key = self.keys.take()?;
                pki_files::write_key(self.context.host, &made.key, &key)?;
                key
            }
        };
        let spec = LeafSpec {
            identity: leaf.identity.clone(),
            usages: leaf.usages.clone(),
            validity: validity(self.now, leaf.lifetime),
        };
        let certificate = self
            .context
            .release
            .encipherment()
            .issue_leaf(&root, &root_key, key.public_key(), &spec)
            .map_err(ChangeError::pki("unable to sign certificate"))?;
        let rotating = RotatingCa::observe(self.context.host, &leaf.directory, leaf.authority);
        let chain = bridged(std::slice::from_ref(&certificate), rotating.as_ref());
        pki_files::write_certificates(self.context.host, &made.certificate, &chain)?;
        let mut notices = vec![Notice::GeneratingCertificate(name.clone())];
        if leaf.usages.contains(&ExtendedUsage::ServerAuth) {
            notices.push(Notice::ServingNames {
                name,
                dns_names: certificate.dns_names().to_vec(),
                addresses: certificate.ip_addresses().to_vec(),
            });
        }
        Ok(notices)
    }

    /// Creates `sa.key` and `sa.pub` unless they exist.
    pub fn ensure_service_account_keys(&mut self, directory: &Path) -> Result<Vec<Notice>, ChangeError> {
        let (private, public) = (directory.join("sa.key"), directory.join("sa.pub"));
        match pki_files::load_key(self.context.host, &private) {
            Ok(key) => {
                if self.context.host.info(&public)?.is_none() {
                    pki_files::write_public_key(self.context.host, &public, &key)?;
                }
                return Ok(vec![Notice::ExistingServiceAccountKey]);
            }
            Err(FileFault::Missing { .. }) => {}
            Err(source) => {
                let context = "file sa.key existed but it could not be loaded properly".to_owned();
                return Err(ChangeError::PkiFile { context, source });
            }
        }
        let key = self.keys.take()?;
        pki_files::write_key(self.context.host, &private, &key)?;
        pki_files::write_public_key(self.context.host, &public, &key)?;
        Ok(vec![Notice::GeneratingServiceAccountKeys])
    }

    /// Checks that an existing certificate is signed by the CA and is valid now.
    fn check_leaf(
        &mut self,
        leaf: &Leaf,
        found: &PairPaths,
        certificate: &Certificate,
        intermediates: &[Certificate],
    ) -> Result<(), ChangeError> {
        self.watch.look_at(self.context, leaf.base_name, certificate);
        let path = PairPaths::of(&leaf.found_in, leaf.authority).certificate;
        let (root, _) =
            pki_files::load_chain(self.context.host, &path).map_err(|source| ChangeError::PkiFile {
                context: format!(
                    "couldn't load CA certificate {}: couldn't load the certificate file {}",
                    phase_name(leaf.authority),
                    path.display()
                ),
                source,
            })?;
        self.watch.look_at(self.context, leaf.authority, &root);
        pki::verify_chain(certificate, intermediates, &root, self.now, &[ExtendedUsage::Any]).map_err(
            ChangeError::pki(format!(
                "[certs] certificate {} not signed by CA certificate {}",
                leaf.base_name, leaf.authority
            )),
        )?;
        // kubeadm does not check that the key matches; the component finds out when it starts.
        match pki_files::load_key(self.context.host, &found.key) {
            Ok(key) if self.context.does(Difference::MatchesKeys) && !certificate.matches_key(&key) => {
                Err(ChangeError::Content {
                    path: found.key.clone(),
                    reason: format!("the key does not match {}", found.certificate.display()),
                })
            }
            _ => Ok(()),
        }
    }

    /// Loads the CA certificate and key that sign `leaf`.
    fn signer(&mut self, leaf: &Leaf) -> Result<(Certificate, PrivateKey), ChangeError> {
        let name = leaf.authority;
        let context = format!("couldn't load CA certificate {}", phase_name(name));
        let paths = PairPaths::of(&leaf.directory, name);
        let refused = |reason: String| ChangeError::Refused {
            reason: format!("{context}: {reason}"),
            help: format!("create it: kubeadm init phase certs {}", phase_name(name)),
        };
        if self.context.host.info(&paths.certificate)?.is_none()
            && self.context.host.info(&paths.key)?.is_none()
        {
            let directory = leaf.directory.display();
            return Err(refused(format!("couldn't load {name} certificate authority from {directory}")));
        }
        let (root, key) = load_authority(self.context.host, &leaf.directory, name).map_err(|e| {
            let context = format!("{context}: failure loading {name} certificate authority: {e}");
            let (PairError::Certificate { source, .. } | PairError::Key { source, .. }) = e;
            ChangeError::PkiFile { context, source }
        })?;
        self.watch.look_at(self.context, name, &root);
        if !root.is_ca() {
            return Err(refused(format!("{name} certificate is not a certificate authority")));
        }
        if !root.matches_key(&key) {
            let reason =
                "unable to sign certificate: x509: provided PrivateKey doesn't match parent's PublicKey";
            let help = format!("put the key of {} into {}", paths.certificate.display(), paths.key.display());
            return Err(ChangeError::Refused { reason: reason.into(), help });
        }
        Ok((root, key))
    }

    /// Whether an earlier dry-run has left both files.
    fn is_complete(&self, paths: &PairPaths) -> bool {
        pki_files::load_chain(self.context.host, &paths.certificate).is_ok()
            && pki_files::load_key(self.context.host, &paths.key).is_ok()
    }

    /// The key that an interrupted run left, if any. A damaged key or certificate is an error, whose message is `context`
    /// followed by "certificate" or "key".
    fn remaining_key(&self, paths: &PairPaths, context: &str) -> Result<Option<PrivateKey>, ChangeError> {
        let damaged = match pki_files::load_chain(self.context.host, &paths.certificate) {
            Err(FileFault::Missing { .. }) | Ok(_) => None,
            Err(fault) => Some(fault),
        };
        let fault = |what: &str, file: &str, path: &Path, source| ChangeError::PkiFile {
            context: format!("{context} {what}: couldn't load the {file} file {}", path.display()),
            source,
        };
        match (pki_files::load_key(self.context.host, &paths.key), damaged) {
            (_, Some(source)) => Err(fault("certificate", "certificate", &paths.certificate, source)),
            (Ok(key), None) => Ok(Some(key)),
            (Err(FileFault::Missing { .. }), None) => Ok(None),
            (Err(source), None) => Err(fault("key", "private key", &paths.key, source)),
        }
    }
}

/// The name of a certificate's phase.
fn phase_name(base_name: &str) -> String {
    base_name.replace('/', "-")
}
