//! What the files of a control-plane node have to contain in each phase, and what has to restart to read them. Nothing is changed here.
//!
//! With the old CA A, the new CA B, and the bridge X:
//!
//! | file | trust | sign | refuse | done |
//! |---|---|---|---|---|
//! | a CA's certificate file | B X A | B X A | B X | B |
//! | certificates that it signs, each for a new key | by B, X | by B, X | by B, X; the API server's and the front proxy's without X | by B |
//! | CAs in kubeconfigs | B X A | B X A | B X A | B |
//! | the controller manager's signer | as before | B | B | `ca.crt` again |
//! | `sa.pub` | both | both | new | new |
//! | `sa.key` | as before | new | new | new |

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use cluster::artifacts::ca_rotation::{FORMER_ROOTS_FILE, SIGNER_FILE};
use cluster::artifacts::certificates::{API_SERVER, CERTIFICATES};
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::layout::{KUBELET_KUBECONFIG, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use host::{Observe, Secret};
use jiff::{SignedDuration, Timestamp};
use kubeadm::observed::certificates::files::{PairPaths, load_certificates, load_key};
use kubeadm::observed::manifest::Manifest;
use pki::{Certificate, PrivateKey, PublicKey};

use super::credential::{Credential, Trusted, next_key};
use super::keys::{CaChange, Keys, Succession, TOKEN_KEY, TOKEN_PUBLIC_KEYS, TokenKeyChange};
use super::kubelet_keys::OwnServing;
use super::new_file::NewFile;
use super::root::SIGNER_ARGUMENTS;
use super::state::Process;
use super::{Phase, Root, RotationError};

/// If the etcd CA expires sooner than this, etcd loads the new one at once.
const LONGEST_ROTATION: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The changes that bring a node into a phase.
#[derive(Default)]
pub(super) struct Changes {
    /// The files to write, ordered so that a power loss breaks at most one pair of certificate and key, which the next run replaces.
    pub files: Vec<NewFile>,
    pub restarts: BTreeSet<Process>,
    /// Certificates that others have issued, which are left unchanged.
    pub foreign: Vec<PathBuf>,
}

/// Compares the files of this node with those of a phase. With `replaces_all`, certificates of the target CAs get new keys too.
pub(super) fn changes(
    host: &dyn Observe,
    directory: &Path,
    keys: &Keys,
    phase: Phase,
    replaces_all: bool,
) -> Result<Changes, RotationError> {
    let mut files = Files {
        host,
        directory,
        phase,
        began: keys.began,
        is_aborted: keys.is_aborted,
        replaces_all,
        changes: Changes::default(),
    };
    if phase == Phase::Received {
        return Ok(files.changes);
    }
    for ca in &keys.cas {
        // Record the old CA before it leaves `ca.crt`, so that a cluster file with its hash still recognizes the node.
        if ca.root == Root::Cluster && phase >= Phase::Refuse {
            files.changes.files.extend(former_root(host, &directory.join("ca.crt"), &ca.certificates)?);
        }
        match (ca.root, phase) {
            (Root::Cluster, Phase::Done) => {
                files.ca(ca)?;
                files.signer_arguments()?;
            }
            (Root::Cluster, _) => {
                files.signer(ca)?;
                files.signer_arguments()?;
                files.ca(ca)?;
            }
            _ => files.ca(ca)?,
        }
        files.credentials(ca)?;
    }
    if let Some(tokens) = &keys.tokens {
        files.token_keys(tokens)?;
    }
    Ok(files.changes)
}

/// The CAs that servers trust in a phase, including the kubelets of joining nodes. In `refuse` the bridge stays, so
/// that a certificate renewed meanwhile includes it, because other nodes may not have restarted yet.
pub(super) fn trusted_by_servers(succession: &Succession, phase: Phase) -> Trusted<'_> {
    let mut trusted = trusted_by_clients(succession, phase);
    trusted.cas.retain(|ca| phase < Phase::Refuse || **ca != succession.from);
    trusted
}

/// The CAs that clients trust in a phase.
fn trusted_by_clients(succession: &Succession, phase: Phase) -> Trusted<'_> {
    let Succession { from, to, bridge } = succession;
    Trusted { succession, cas: if phase == Phase::Done { vec![to] } else { vec![to, bridge, from] } }
}

/// Returns the list of former cluster CAs, stored next to `ca_file`, with the old CA added. Returns `None` if it is
/// already listed.
pub(super) fn former_root(
    host: &dyn Observe,
    ca_file: &Path,
    ca: &Succession,
) -> Result<Option<NewFile>, RotationError> {
    let path = ca_file.with_file_name(FORMER_ROOTS_FILE);
    let mut former = if host.exists(&path) { load_certificates(host, &path)? } else { Vec::new() };
    if former.contains(&ca.from) {
        return Ok(None);
    }
    former.push(ca.from.clone());
    Ok(Some(NewFile { path, content: text(Certificate::bundle_to_pem(&former)), like: ca_file.into() }))
}

struct Files<'a> {
    host: &'a dyn Observe,
    directory: &'a Path,
    phase: Phase,
    began: Timestamp,
    is_aborted: bool,
    replaces_all: bool,
    changes: Changes,
}

impl Files<'_> {
    fn put(&mut self, file: NewFile, readers: &[Process]) {
        self.changes.files.push(file);
        self.changes.restarts.extend(readers);
    }

    /// Plans the changes to a CA's certificate file and key.
    fn ca(&mut self, ca: &CaChange) -> Result<(), RotationError> {
        let Some((spec, _)) = ca.root.ca() else { return Ok(()) };
        let paths = PairPaths::of(self.directory, spec.base_name);
        let trusted = trusted_by_servers(&ca.certificates, self.phase);
        let existing = load_certificates(self.host, &paths.certificate)?;
        let bundle = trusted.replacing(&existing);
        if bundle != existing {
            let readers = self.readers_of_ca(ca, &paths.certificate, &existing, &bundle)?;
            self.put(NewFile::new(&paths.certificate, text(Certificate::bundle_to_pem(&bundle))), &readers);
        }
        self.private_key(&paths.key, &ca.to_key, &[]);
        Ok(())
    }

    /// Returns the processes that must restart when a CA's certificate file changes. API servers reload the cluster and
    /// front-proxy client CAs by themselves.
    fn readers_of_ca(
        &self,
        ca: &CaChange,
        path: &Path,
        before: &[Certificate],
        after: &[Certificate],
    ) -> Result<Vec<Process>, RotationError> {
        let keys = |bundle: &[Certificate]| -> HashSet<PublicKey> {
            bundle.iter().map(|certificate| certificate.public_key().clone()).collect()
        };
        let (before, after) = (keys(before), keys(after));
        let original = if self.is_aborted { &ca.certificates.to } else { &ca.certificates.from };
        // A process that has loaded the original CA accepts the new one's certificates by the bridge, until that CA expires.
        let lasts = original.not_after().duration_since(self.began) > LONGEST_ROTATION;
        let is_bridged = lasts && before.contains(original.public_key()) && after.is_superset(&before);
        let verifies_kubelets = || -> Result<bool, RotationError> {
            let manifest = Manifest::read(self.host, Component::KubeApiServer)?;
            let named = manifest.as_ref().and_then(|it| it.argument("kubelet-certificate-authority"));
            Ok(named.is_some_and(|named| Path::new(named) == path))
        };
        Ok(match ca.root {
            _ if before == after => Vec::new(),
            Root::Etcd if !is_bridged => vec![Process::Etcd, Process::ApiServer],
            // Restart, because open connections would hide clients that trust only the old CA. The controller manager
            // keeps publishing both CAs to Pods.
            Root::Cluster if self.phase == Phase::Refuse => vec![Process::ApiServer],
            // Certificates that the cluster signs for kubelets have no bridge.
            Root::Cluster if verifies_kubelets()? => vec![Process::ControllerManager, Process::ApiServer],
            Root::Cluster => vec![Process::ControllerManager],
            _ => Vec::new(),
        })
    }

    /// Plans the changes to every file with a certificate from this CA.
    fn credentials(&mut self, ca: &CaChange) -> Result<(), RotationError> {
        let Some((authority, _)) = ca.root.ca() else { return Ok(()) };
        for spec in CERTIFICATES.iter().filter(|spec| spec.authority == Some(authority.name)) {
            let paths = PairPaths::of(self.directory, spec.base_name);
            let Some(credential) = Credential::pem(self.host, &paths.certificate, &paths.key)? else {
                continue;
            };
            let cuts_off =
                self.phase == Phase::Refuse && (spec.name == API_SERVER.name || ca.root == Root::FrontProxy);
            self.credential(ca, &credential, self.phase != Phase::Done && !cuts_off, &[])?;
        }
        if ca.root != Root::Cluster {
            return Ok(());
        }
        for spec in &KUBECONFIG_FILES {
            let path = Path::new(KUBERNETES_DIR).join(spec.file);
            let (credentials, readers): (_, &[Process]) = match spec.component {
                _ if path == Path::new(KUBELET_KUBECONFIG) => {
                    (Credential::of_kubelet(self.host)?, &[Process::Kubelet])
                }
                Some(Component::KubeScheduler) => {
                    (Credential::kubeconfig(self.host, &path)?, &[Process::Scheduler])
                }
                Some(_) => (Credential::kubeconfig(self.host, &path)?, &[Process::ControllerManager]),
                None => (Credential::kubeconfig(self.host, &path)?, &[]),
            };
            for credential in credentials {
                self.credential(ca, &credential, self.phase != Phase::Done, readers)?;
            }
        }
        let OwnServing { files, foreign } = OwnServing::plan(self.host, self.began)?;
        files.into_iter().for_each(|file| self.put(file, &[Process::Kubelet]));
        self.changes.foreign.extend(foreign);
        Ok(())
    }

    fn credential(
        &mut self,
        ca: &CaChange,
        credential: &Credential,
        has_bridge: bool,
        readers: &[Process],
    ) -> Result<(), RotationError> {
        let Succession { from, to, bridge } = &ca.certificates;
        let chain_of = |leaf| [leaf].into_iter().chain(has_bridge.then(|| bridge.clone())).collect();
        let (chain, new_key): (Vec<Certificate>, _) = match credential.chain.first() {
            None => (Vec::new(), None),
            Some(leaf)
                if leaf.is_signed_by(to) && !self.replaces_all && credential.has_its_key(self.host) =>
            {
                (chain_of(leaf.clone()), None)
            }
            Some(leaf) if leaf.is_signed_by(from) || leaf.is_signed_by(to) => {
                let key = next_key(leaf)?;
                (chain_of(pki::reissue(leaf, key.public_key(), to, &ca.to_key)?), Some(key))
            }
            Some(_) => {
                self.changes.foreign.push(credential.path.clone());
                (credential.chain.clone(), None)
            }
        };
        let trusted = trusted_by_clients(&ca.certificates, self.phase);
        for file in credential.with(self.host, &chain, new_key.as_ref(), &trusted)? {
            self.put(file, readers);
        }
        Ok(())
    }

    /// Plans the file with the controller manager's signing CA. The controller manager reloads it by itself.
    fn signer(&mut self, ca: &CaChange) -> Result<(), RotationError> {
        let path = self.directory.join(SIGNER_FILE);
        let existing = self.host.read(&path)?.map(Secret::new);
        let (certificate, key) = match self.phase {
            // Keep the signer, because some API server may not trust the other CA yet.
            Phase::Trust if existing.is_some() => return Ok(()),
            Phase::Trust if !self.is_aborted => (&ca.certificates.from, &ca.from_key),
            _ => (&ca.certificates.to, &ca.to_key),
        };
        let content = text(certificate.to_pem() + &key.to_pem());
        if existing.as_ref() != Some(&content) {
            self.put(NewFile { path, content, like: self.directory.join("ca.key") }, &[]);
        }
        Ok(())
    }

    /// Plans the signer arguments in the controller manager's manifest. Only the two values change, so comments and
    /// edits are kept.
    fn signer_arguments(&mut self) -> Result<(), RotationError> {
        let component = Component::KubeControllerManager;
        let path = PathBuf::from(component.manifest());
        let existing = self.host.read_text(&path)?.unwrap_or_default();
        let parse = |text: &str| Manifest::parse(text, component);
        let mut edited = existing.clone();
        for (argument, usual) in SIGNER_ARGUMENTS {
            let file = self.directory.join(if self.phase == Phase::Done { usual } else { SIGNER_FILE });
            let manifest = parse(&edited);
            let value = manifest.as_ref().and_then(|it| it.argument(argument)).unwrap_or_default();
            let known = [usual, SIGNER_FILE].map(|name| self.directory.join(name));
            if known.iter().any(|known| known == Path::new(value)) {
                edited =
                    edited.replace(&format!("{argument}={value}"), &format!("{argument}={}", file.display()));
            }
            if parse(&edited).is_none_or(|it| it.argument(argument).map(Path::new) != Some(&file)) {
                let reason =
                    format!("--{argument} in {} does not name {}", path.display(), known[0].display());
                return Err(RotationError::Unsupported { root: Root::Cluster, reason });
            }
        }
        if edited != existing {
            self.put(NewFile::new(&path, text(edited)), &[Process::ControllerManager]);
        }
        Ok(())
    }

    /// Plans `sa.pub` and `sa.key`. Other public keys in `sa.pub` are kept.
    fn token_keys(&mut self, change: &TokenKeyChange) -> Result<(), RotationError> {
        let path = self.directory.join(TOKEN_PUBLIC_KEYS);
        let existing = PublicKey::parse_all_pem(&self.host.read(&path)?.unwrap_or_default());
        let unreadable = |e: pki::PublicKeyError| RotationError::Unreadable {
            place: path.display().to_string(),
            reason: e.to_string(),
        };
        let existing = existing.map_err(unreadable)?;
        let (from, to) = (change.from.public_key(), change.to.public_key());
        let others = existing.iter().filter(|key| ![from, to].contains(key));
        let accepted = [to].into_iter().chain((self.phase < Phase::Refuse).then_some(from)).chain(others);
        let accepted: Vec<&PublicKey> = accepted.collect();
        if accepted.iter().copied().collect::<HashSet<_>>() != existing.iter().collect() {
            let content = text(accepted.iter().map(|key| key.to_pem()).collect());
            self.put(NewFile::new(&path, content), &[Process::ApiServer]);
        }
        if self.phase >= Phase::Sign {
            let readers = [Process::ApiServer, Process::ControllerManager];
            self.private_key(&self.directory.join(TOKEN_KEY), &change.to, &readers);
        }
        Ok(())
    }

    fn private_key(&mut self, path: &Path, key: &PrivateKey, readers: &[Process]) {
        if !load_key(self.host, path).is_ok_and(|existing| existing.public_key() == key.public_key()) {
            self.put(NewFile::of_key(path, key), readers);
        }
    }
}

fn text(content: String) -> Secret<Vec<u8>> {
    Secret::new(content.into_bytes())
}
