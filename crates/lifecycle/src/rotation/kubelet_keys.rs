//! The kubelet's keys that no CA of the cluster has signed: that of its self-signed serving certificate, and those that wait for a
//! certificate.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_DIR;
use host::{Host, HostError, Observe, Secret};
use jiff::{SignedDuration, Timestamp};
use kubeadm::observed::certificates::files::{PairPaths, load_key};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::{self, KubeletSettings};
use pki::{CaSpec, Certificate, ExtendedUsage, LeafSpec, PrivateKey, Validity};

use super::RotationError;
use super::credential::next_key;
use super::new_file::{self, NewFile};

/// The kubelet signs its serving certificate with a CA that it names `HOST-ca@TIME`, and whose key it does not store.
const OWN_CA_INFIX: &str = "-ca@";
/// The dates of that certificate, as the kubelet chooses them.
const BACKDATE: SignedDuration = SignedDuration::from_hours(1);
const LIFETIME: SignedDuration = SignedDuration::from_hours(365 * 24);
/// The names of the keys that wait for a certificate begin with this.
const PENDING_PREFIX: &str = "rotation-";

/// The kubelet's certificate directory.
pub(super) fn directory(host: &dyn Observe) -> PathBuf {
    let service = KubeletService::observe(host);
    let named = kubelet_settings::flags(host, &service)("cert-dir");
    named.map_or_else(|| Path::new(KUBELET_DIR).join("pki"), PathBuf::from)
}

/// What becomes of a serving certificate that the kubelet has not requested from the cluster.
#[derive(Default)]
pub(super) struct OwnServing {
    /// The successor of a self-signed certificate, and its key.
    pub files: Vec<NewFile>,
    /// A certificate that somebody has given to the kubelet.
    pub foreign: Option<PathBuf>,
}

impl OwnServing {
    /// Plans a new key, once for each rotation: the name of the issuer has the time at which the rotation `began`.
    pub fn plan(host: &dyn Observe, began: Timestamp) -> Result<Self, RotationError> {
        let foreign = KubeletSettings::observe(host).serving_certificate.map(PathBuf::from);
        let paths = PairPaths::of(&directory(host), "kubelet");
        let chain = Certificate::parse_all_pem(&host.read(&paths.certificate)?.unwrap_or_default());
        let chain = chain.unwrap_or_default();
        let Some(leaf) = chain.first().filter(|_| foreign.is_none()) else {
            return Ok(Self { foreign, ..Self::default() });
        };
        let issuer = chain.get(1).and_then(|ca| ca.common_name().rsplit_once(OWN_CA_INFIX));
        let Some((name, time)) = issuer else {
            return Ok(Self { foreign: Some(paths.certificate), ..Self::default() });
        };
        let second = began.as_second().to_string();
        if time == second && load_key(host, &paths.key).is_ok_and(|key| leaf.matches_key(&key)) {
            return Ok(Self::default());
        }
        let validity = Validity {
            not_before: began.saturating_sub(BACKDATE).unwrap_or(began),
            not_after: began.saturating_add(LIFETIME).unwrap_or(Timestamp::MAX),
        };
        let (ca_key, key) = (next_key(leaf)?, next_key(leaf)?);
        let ca = pki::issue_ca(
            &ca_key,
            &CaSpec { common_name: format!("{name}{OWN_CA_INFIX}{second}"), validity },
        )?;
        let spec = LeafSpec { identity: leaf.identity(), usages: vec![ExtendedUsage::ServerAuth], validity };
        let successor = pki::issue_leaf(&ca, &ca_key, key.public_key(), &spec)?;
        let content = Secret::new(Certificate::bundle_to_pem(&[successor, ca]).into_bytes());
        let files = vec![NewFile::new(&paths.certificate, content), NewFile::of_key(&paths.key, &key)];
        Ok(Self { files, foreign: None })
    }
}

/// The keys for which a worker node has requested certificates. They outlive a run, because a CSR may be approved after it.
pub(super) struct PendingKeys<'a> {
    host: &'a dyn Host,
    directory: PathBuf,
}

impl<'a> PendingKeys<'a> {
    pub fn of(host: &'a dyn Host) -> Self {
        Self { host, directory: directory(host) }
    }

    /// Returns the stored key for the successor of `leaf` that `ca` is to sign, or generates and stores one.
    pub fn for_successor(&self, leaf: &Certificate, ca: &Certificate) -> Result<PrivateKey, RotationError> {
        let usage = if is_serving(leaf) { "server" } else { "client" };
        let path =
            self.directory.join(format!("{PENDING_PREFIX}{}-{usage}.key", ca.not_before().as_second()));
        if self.host.exists(&path) {
            return Ok(load_key(self.host, &path)?);
        }
        let key = next_key(leaf)?;
        self.host.create_directories(&self.directory, 0o755)?;
        new_file::write(self.host, &[NewFile::of_key(&path, &key)])?;
        Ok(key)
    }

    /// Returns the stored key of a certificate, if there is one.
    pub fn of_certificate(&self, leaf: &Certificate) -> Result<Option<PrivateKey>, HostError> {
        let mut keys = self.paths()?.into_iter().filter_map(|path| load_key(self.host, &path).ok());
        Ok(keys.find(|key| leaf.matches_key(key)))
    }

    /// Deletes all stored keys.
    pub fn remove(&self) -> Result<(), HostError> {
        self.paths()?.iter().try_for_each(|path| self.host.remove_file(path).map(drop))
    }

    fn paths(&self) -> Result<Vec<PathBuf>, HostError> {
        let names = self.host.list(&self.directory)?.unwrap_or_default();
        let paths = names.iter().map(|name| self.directory.join(name));
        let is_pending = |path: &PathBuf| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            name.starts_with(PENDING_PREFIX) && name.ends_with(".key")
        };
        Ok(paths.filter(is_pending).collect())
    }
}

/// Whether a certificate of the kubelet is that of its server.
pub(super) fn is_serving(leaf: &Certificate) -> bool {
    leaf.extended_usages().contains(&ExtendedUsage::ServerAuth)
}
