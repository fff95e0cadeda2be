//! The copies of `admin.conf` that users keep in `~/.kube/config`.
//!
//! A copy is recognized by its content, because kubeadm's upgrades renew only the original, and users edit their copies. A copy gets
//! new credentials only if it is exact, or if it holds valid credentials of the same administrator. So its owner gains no permissions.
//! The copy of a locked or expired account gets none.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::{Kubeconfig, User};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG, SUPER_ADMIN_KUBECONFIG};
use host::{Diagnostic, HostError, Observe, PinnedFile, Secret, ShellWord};
use jiff::SignedDuration;
use pki::{Certificate, PrivateKey};

use super::accounts;
use super::through_api::MASTERS;
use crate::{Context, Environment, Event};

const HOMES: &str = "/home";
const HOME_OF_ROOT: &str = "/root";
/// Where `kubectl` looks for its kubeconfig in a home directory.
pub const IN_HOME: &str = ".kube/config";
/// Larger files are assumed not to be kubeconfigs.
const LARGEST_FILE: u64 = 1 << 20;
/// The lifetime of `admin.conf` unless the configuration sets another.
const DEFAULT_LIFETIME: SignedDuration = SignedDuration::from_hours(365 * 24);

/// Returns the URL that takes the place of a server's URL, if that server is given up.
pub type ServerSuccessor<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The kubeconfigs that users copy, as they were before an operation.
pub struct AdminCopies {
    originals: Vec<(&'static str, KubeconfigFile)>,
}

/// What has become of the copies. A copy never fails an operation, because its owner controls it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CopyUpdate {
    /// The copies that were written.
    pub updated: Vec<PathBuf>,
    /// A warning for each copy that cannot be read or written.
    pub failed: Vec<String>,
    /// A warning for each outdated copy that is not safe to write, with the command that updates it.
    pub left: Vec<String>,
}

impl CopyUpdate {
    /// Prints the updated copies and all warnings.
    pub fn report(self, context: Context<'_>) {
        self.updated.iter().for_each(|path| context.say(format!("Updated {}", path.display())));
        self.failed.into_iter().chain(self.left).for_each(|warning| context.tell(Event::warning(warning)));
    }
}

impl AdminCopies {
    /// Reads the originals. Call this before they change.
    pub fn observe(context: Context<'_>) -> Self {
        let host = context.host;
        let load = |path: &'static str| Some((path, KubeconfigFile::load(host, Path::new(path)).ok()??));
        let originals = host.failed_reads().ignore_for_hint(|| match load(ADMIN_KUBECONFIG) {
            Some(admin) => [admin].into_iter().chain(load(SUPER_ADMIN_KUBECONFIG)).collect::<Vec<_>>(),
            // On a worker node, only the kubelet's kubeconfig shows where the cluster is.
            None => Vec::from_iter(load(KUBELET_KUBECONFIG)),
        });
        Self { originals }
    }

    /// Gives the copies the server, the CAs and the credentials that their originals have now.
    pub fn update(&self, context: Context<'_>) -> CopyUpdate {
        self.update_with(context, &|_| None)
    }

    /// Like [`Self::update`], and also replaces servers that the originals did not have.
    pub fn update_with(&self, context: Context<'_>, successor: ServerSuccessor<'_>) -> CopyUpdate {
        let mut outcome = CopyUpdate::default();
        context.host.failed_reads().ignore_for_hint(|| {
            let of_sudo_user = of_sudo_user(context.host, context.environment);
            for path in in_homes(context) {
                match KubeconfigFile::load(context.host, &path) {
                    Ok(Some(copy)) => _ = self.update_one(context, &path, &copy, successor, &mut outcome),
                    // Root may be denied in all homes, as on NFS. Only the caller's own home is worth a warning.
                    Err(error) if of_sudo_user.as_ref() == Some(&path) => outcome.failed.push(format!(
                        "{}; if {} is a copy of {ADMIN_KUBECONFIG}, copy that file again",
                        Diagnostic::of(&error).one_line(),
                        path.display()
                    )),
                    Ok(None) | Err(_) => {}
                }
            }
        });
        outcome
    }

    /// Returns `None` if there is no original to compare the copy with.
    fn update_one(
        &self,
        context: Context<'_>,
        path: &Path,
        copy: &KubeconfigFile,
        successor: ServerSuccessor<'_>,
        outcome: &mut CopyUpdate,
    ) -> Option<()> {
        let has_its_user = |(_, original): &&(&str, KubeconfigFile)| {
            original.certificate().is_some_and(|own| copy.certificates_of(&own).next().is_some())
        };
        let (source, former) = self.originals.iter().find(has_its_user).or(self.originals.first())?;
        let current = KubeconfigFile::load(context.host, Path::new(source)).ok()??;
        // The copy may be a link to its original.
        if copy.file.content.expose() == current.file.content.expose() {
            return Some(());
        }
        let change = OriginalChange { former, current: &current, successor };
        let is_exact = copy.file.content.expose() == former.file.content.expose();
        let wanted = if is_exact { current.parsed.clone() } else { change.applied_to(context, copy)? };
        let mut has_credentials_of_original = wanted.users != copy.parsed.users;
        if has_credentials_of_original && let Some(warning) = lockout_warning(context, path) {
            outcome.left.push(warning);
            return Some(());
        }
        if wanted != copy.parsed {
            // Rendering loses comments.
            if copy.is_replaceable(context.host, path)
                && (is_exact || !copy.file.content.expose().contains(&b'#'))
            {
                let rendered = Secret::new(wanted.render().into_bytes());
                let text = if wanted == current.parsed { &current.file.content } else { &rendered };
                match context.host.replace_pinned(&copy.file, text.expose()) {
                    Ok(()) => outcome.updated.push(path.into()),
                    Err(error) => {
                        let (reason, advice) =
                            (Diagnostic::of(&error).one_line(), advice(source, &current, path, copy));
                        outcome.failed.push(format!("{} is outdated: {reason}; {advice}", path.display()));
                        return Some(());
                    }
                }
            } else {
                has_credentials_of_original = false;
                outcome.left.extend(server_warnings(path, &copy.parsed, &wanted));
            }
        }
        if !has_credentials_of_original && change.outdates_certificate_in(copy) {
            let advice = advice(source, &current, path, copy);
            outcome.left.push(format!(
                "{} still contains an old administrator certificate; {advice}",
                path.display()
            ));
        }
        Some(())
    }
}

/// One original, before and after an operation.
struct OriginalChange<'a> {
    former: &'a KubeconfigFile,
    current: &'a KubeconfigFile,
    successor: ServerSuccessor<'a>,
}

impl OriginalChange<'_> {
    /// The copy with the changes that it may get. Everything else stays, such as its namespace.
    fn applied_to(&self, context: Context<'_>, copy: &KubeconfigFile) -> Option<Kubeconfig> {
        let (_, former) = self.former.parsed.current_cluster()?;
        let (_, current) = self.current.parsed.current_cluster()?;
        let mut wanted = copy.parsed.clone();
        // A restored twin has the same CA, so only the server shows which cluster an entry is for.
        let mut is_of_this_cluster = false;
        for cluster in wanted.clusters.values_mut() {
            let server = if cluster.server() == former.server() || cluster.server() == current.server() {
                Some(current.server().to_owned())
            } else {
                (self.successor)(cluster.server())
            };
            if let Some(server) = server {
                cluster.set_server(&server);
                is_of_this_cluster = true;
            }
        }
        let is_alone = wanted.clusters.len() == 1 && wanted.users.len() == 1;
        if is_of_this_cluster
            && is_alone
            && let Some(administrator) = self.current.parsed.current_user()
            && let Some(user) = wanted.users.values_mut().next()
            && self.may_renew(context, user)
        {
            user.embed_certificate(&administrator.certificate_data(), administrator.key_data().expose());
            for cluster in wanted.clusters.values_mut() {
                if !cluster.ca_data().is_empty() && !current.ca_data().is_empty() {
                    cluster.embed_ca(&current.ca_data());
                }
            }
        }
        Some(wanted)
    }

    /// Whether a user holds valid credentials of the original's administrator, and loses nothing with the current ones.
    fn may_renew(&self, context: Context<'_>, user: &User) -> bool {
        let (Some(own), Some(copied)) = (self.current.certificate(), certificate(user)) else { return false };
        let authorities = self.authorities();
        // Before v1.29, the group of `admin.conf` was `system:masters`.
        let is_administrator = copied.common_name() == own.common_name()
            && copied
                .organizations()
                .any(|group| group == MASTERS || own.organizations().any(|it| it == group));
        let lasts_longer = copied.not_after() > own.not_after()
            && authorities.iter().any(|ca| copied.is_signed_by(ca) && own.is_signed_by(ca));
        // A certificate that was issued for a short time on purpose is no copy of the original.
        let lifetime = |it: &Certificate| it.not_after().duration_since(it.not_before());
        let usual =
            self.former.certificate().iter().chain([&own]).map(lifetime).fold(DEFAULT_LIFETIME, Ord::min);
        is_administrator
            && !lasts_longer
            && lifetime(&copied).as_secs() >= usual.as_secs() / 10 * 9
            && copied.not_after() >= context.clock.now()
            && authorities.iter().any(|ca| copied.is_signed_by(ca))
            && PrivateKey::from_pem(user.key_data().expose()).is_ok_and(|key| copied.matches_key(&key))
    }

    /// Whether the original was renewed, and the copy has a predecessor of its certificate. Administrators of other clusters have
    /// the same name, so the CA decides.
    fn outdates_certificate_in(&self, copy: &KubeconfigFile) -> bool {
        let Some(own) = self.current.certificate() else { return false };
        let (former, authorities) = (self.former.certificate(), self.authorities());
        let is_predecessor = |copied: Certificate| {
            Some(&copied) == former.as_ref()
                || (copied.not_after() < own.not_after()
                    && authorities.iter().any(|ca| copied.is_signed_by(ca)))
        };
        former.as_ref() != Some(&own) && copy.certificates_of(&own).any(is_predecessor)
    }

    fn authorities(&self) -> Vec<Certificate> {
        let clusters = [self.former, self.current].into_iter().flat_map(|file| file.parsed.clusters.values());
        clusters
            .flat_map(|cluster| Certificate::parse_all_pem(&cluster.ca_data()).unwrap_or_default())
            .collect()
    }
}

struct KubeconfigFile {
    file: PinnedFile,
    parsed: Kubeconfig,
}

impl KubeconfigFile {
    /// Returns `None` if there is no kubeconfig at the path.
    fn load(host: &dyn Observe, path: &Path) -> Result<Option<Self>, HostError> {
        let Some(place) = host.canonical(path)? else { return Ok(None) };
        let Some(file) = host.pin_file(&place, LARGEST_FILE)? else { return Ok(None) };
        let text =
            Secret::new(host::text::decode(&place, file.content.expose()).map_err(HostError::NotText)?);
        let parsed = Kubeconfig::parse(text.expose()).ok();
        Ok(parsed.map(|parsed| Self { file, parsed }))
    }

    /// Whether root may replace this file, which was loaded from `path` in a home directory. A link out of `.kube` may lead into a
    /// repository that others read, or to a file that the user could not write.
    fn is_replaceable(&self, host: &dyn Observe, path: &Path) -> bool {
        let home = path.ancestors().nth(2).and_then(|home| host.canonical(home).ok()?);
        // `sudo mkdir` and `sudo cp` leave one of the two to root.
        let (of_directory, of_file) = (self.file.directory_owner, self.file.info.uid);
        home.is_some_and(|home| self.file.path.parent() == home.join(IN_HOME).parent())
            && (of_directory == of_file || of_directory == 0 || of_file == 0)
    }

    fn certificate(&self) -> Option<Certificate> {
        certificate(self.parsed.current_user()?)
    }

    /// The certificates in this file that are for the same user as `other`.
    fn certificates_of(&self, other: &Certificate) -> impl Iterator<Item = Certificate> {
        let all = self.parsed.users.values().filter_map(certificate);
        all.filter(move |it| it.common_name() == other.common_name())
    }
}

fn certificate(user: &User) -> Option<Certificate> {
    Certificate::from_pem(&user.certificate_data()).ok()
}

/// A warning for each server in a copy that differs from the wanted one.
fn server_warnings(path: &Path, copy: &Kubeconfig, wanted: &Kubeconfig) -> Vec<String> {
    let warning = |name: &String| {
        let (server, new) = (copy.clusters.get(name)?.server(), wanted.clusters.get(name)?.server());
        let file = path.to_string_lossy();
        let command = ShellWord::line([
            "kubectl",
            "--kubeconfig",
            &*file,
            "config",
            "set-cluster",
            name.as_str(),
            "--server",
            new,
        ]);
        (server != new).then(|| format!("{file} still has the server {server}; to change it: {command}"))
    };
    copy.clusters.keys().filter_map(warning).collect()
}

/// Says how a copy gets what its original has. Replacing the whole file would delete other clusters, or turn a limited user into an
/// administrator, so that is advised only for a file that has nothing but one cluster and the original's user.
fn advice(source: &str, original: &KubeconfigFile, path: &Path, copy: &KubeconfigFile) -> String {
    let administrators = original.certificate().map_or(0, |own| copy.certificates_of(&own).count());
    if administrators == 0 {
        return advice_for_other_user(source);
    }
    if copy.parsed.clusters.len() != 1 || copy.parsed.users.len() != administrators {
        return format!(
            "in the entries of this cluster and its administrator, take over server, certificate-authority-data, \
             client-certificate-data and client-key-data from {source}"
        );
    }
    format!(
        "if its owner is an administrator, replace it and keep the former file: \
         sudo install --backup=numbered -m 600 -o {} -g {} {source} {}",
        copy.file.info.uid,
        copy.file.info.gid,
        ShellWord::of(path)
    )
}

fn advice_for_other_user(source: &str) -> String {
    format!(
        "in the entry of this cluster, take over server and certificate-authority-data from {source}; \
         if its user needs a new certificate, issue one: kubewright kubeconfig user"
    )
}

/// The warning about a kubeconfig in a home directory, if its owner's account is locked or has expired.
pub fn lockout_warning(context: Context<'_>, path: &Path) -> Option<String> {
    let host = context.host;
    let reason = host.failed_reads().ignore_for_hint(|| {
        let owner = host.canonical(path).and_then(|place| host.info(place.as_deref().unwrap_or(path)));
        accounts::lockout(context, path.ancestors().nth(2)?, owner.ok().flatten().map_or(0, |info| info.uid))
    })?;
    Some(format!("{} gets no new credentials, because {reason}", path.display()))
}

/// Says how a user's kubeconfig gets the current CA, and credentials of it.
pub fn replacement_advice(host: &dyn Observe, path: &Path) -> String {
    let load = |path: &Path| host.failed_reads().ignore_for_hint(|| KubeconfigFile::load(host, path).ok()?);
    let for_copy_of = |source: &str| {
        let (original, copy) = (load(Path::new(source))?, load(path)?);
        let own = original.certificate()?;
        let has_its_user = copy.certificates_of(&own).next().is_some();
        has_its_user.then(|| advice(source, &original, path, &copy))
    };
    for_copy_of(ADMIN_KUBECONFIG)
        .or_else(|| for_copy_of(SUPER_ADMIN_KUBECONFIG))
        .unwrap_or_else(|| advice_for_other_user(&format!("{ADMIN_KUBECONFIG} of a control-plane node")))
}

/// The places of all users' kubeconfigs, whether they exist or not.
pub fn in_homes(context: Context<'_>) -> BTreeSet<PathBuf> {
    let host = context.host;
    host.failed_reads().ignore_for_hint(|| {
        let names = host.list(Path::new(HOMES)).ok().flatten().unwrap_or_default();
        let homes = names.iter().map(|name| Path::new(HOMES).join(name));
        let homes = homes.chain([PathBuf::from(HOME_OF_ROOT)]).chain(context.environment.home.clone());
        homes.map(|home| home.join(IN_HOME)).chain(of_sudo_user(host, context.environment)).collect()
    })
}

/// The place of the kubeconfig of the user who has called `sudo`. A user of a directory service is in no local table, and usually has a
/// home in `/home`.
pub fn of_sudo_user(host: &dyn Observe, environment: &Environment) -> Option<PathBuf> {
    let user = environment.sudo_user.as_deref()?;
    let table = host::text::lossy(&host.read(Path::new("/etc/passwd")).ok()??);
    let listed = table.lines().find_map(|line| line.strip_prefix(user)?.strip_prefix(':')?.split(':').nth(4));
    Some(listed.map_or_else(|| Path::new(HOMES).join(user), PathBuf::from).join(IN_HOME))
}
