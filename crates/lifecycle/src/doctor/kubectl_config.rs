//! The kubeconfig that the user's `kubectl` reads, if it names this cluster. Its credential plugins are never run.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::kubeconfig::{Cluster, Kubeconfig, User};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::kube::{ApiError, Client, Connection, Distrust};
use host::{Diagnostic, Observe, Secret};
use kubeadm::Environment;
use kubeadm::certs::copies::{IN_HOME, of_sudo_user};
use kubeadm::config::cluster_records::surviving_authorities;
use kubeadm::observed::manifest::certificates_dir;
use kubeadm::observed::node_files::kubeconfig;
use pki::Certificate;
use tokio::time::timeout;

use super::unseen::FailedObservations;

/// The common name in the certificate of `admin.conf`.
const ADMINISTRATOR: &str = "kubernetes-admin";

/// The current context of `kubectl`.
pub(super) struct KubectlConfig {
    /// The file with the cluster's entry.
    pub cluster_file: PathBuf,
    /// The file with the user's entry.
    pub user_file: PathBuf,
    /// Whether one file has both entries, and no other cluster.
    pub is_alone: bool,
    /// Whether the credentials are those of `admin.conf` by their name, and the file has no others.
    pub is_of_administrator: bool,
    /// Whether the server is one that this node uses. Otherwise only the CA is this cluster's, which a twin has too.
    pub has_own_server: bool,
    pub authorities: Vec<Certificate>,
    pub certificate: Option<Certificate>,
    pub answer: KubectlAnswer,
    /// The context alone, with all files embedded, and without anything that runs a program.
    context: Kubeconfig,
}

/// What the API server says to the credentials of `kubectl`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KubectlAnswer {
    Unasked,
    Accepted,
    /// The server refuses the credentials, or a file with them is missing.
    Refused(String),
    /// The server's certificate is not from a CA of the kubeconfig.
    Untrusted,
    /// The answer cannot be known, for this reason.
    Unknown(String),
}

/// Whether the files that a kubeconfig names are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileReferences {
    Followed,
    /// The kubeconfig is another user's, who could let root send any file as a token.
    Refused,
}

/// The files that `kubectl` merges, whether they exist or not. Under `sudo`, that is the file of the person, unless root has one.
pub(super) fn files(
    host: &dyn Observe,
    environment: &Environment,
    failed: &FailedObservations,
) -> (Vec<PathBuf>, FileReferences) {
    if let Some(list) = environment.kubeconfig.as_deref().filter(|list| !list.is_empty()) {
        let files = std::env::split_paths(list).filter(|path| !path.as_os_str().is_empty());
        return (files.collect(), FileReferences::Followed);
    }
    let own = environment.home.as_ref().map(|home| home.join(IN_HOME));
    // Root may be denied in a home on NFS.
    let content = |path: &PathBuf| {
        let subject = format_args!("whether kubectl works with {}", path.display());
        read(host, path).inspect_err(|reason| failed.add(subject, reason)).ok().flatten()
    };
    let of_person = of_sudo_user(host, environment);
    let of_person = of_person.and_then(|path| Some((content(&path)?, path, own.as_ref().and_then(content))));
    match of_person {
        Some((_, path, None)) => return (vec![path], FileReferences::Refused),
        Some((theirs, path, Some(of_root))) if theirs != of_root => {
            failed.add(
                format_args!("whether kubectl works with {}", path.display()),
                "run `doctor` without sudo too",
            );
        }
        _ => {}
    }
    (Vec::from_iter(own), FileReferences::Followed)
}

impl KubectlConfig {
    /// Merges the files as `kubectl` does: the first one that has an entry wins. Returns `None` for another cluster's context.
    pub fn load(
        host: &dyn Observe,
        files: &[PathBuf],
        references: FileReferences,
    ) -> Result<Option<Self>, String> {
        let mut all = Vec::new();
        for path in files {
            let Some(text) = read(host, path)?.filter(|text| !text.expose().is_empty()) else { continue };
            let parsed =
                Kubeconfig::parse(&host::text::decode(path, text.expose()).map_err(|e| e.to_string())?);
            // The parser's message may quote a credential.
            all.push((path.as_path(), parsed.map_err(|_| format!("{} cannot be parsed", path.display()))?));
        }
        let current = all.iter().map(|(_, it)| &it.current_context).find(|name| !name.is_empty());
        let Some(names) = current.and_then(|name| all.iter().find_map(|(_, it)| it.contexts.get(name)))
        else {
            return all
                .first()
                .map_or(Ok(None), |(path, _)| Err(format!("{} has no current context", path.display())));
        };
        let found = all.iter().find_map(|(path, it)| Some((*path, it, it.clusters.get(names.cluster())?)));
        let Some((cluster_file, with_cluster, cluster)) = found else { return Ok(None) };
        let user = all.iter().find_map(|(path, it)| Some((*path, it.users.get(names.user())?.clone())));
        let (user_file, mut user) = user.unwrap_or_else(|| (cluster_file, User::default()));

        let named = [cluster.ca_file(), user.certificate_file(), user.key_file(), user.token_file()];
        if references == FileReferences::Refused && named.iter().any(|name| !name.is_empty()) {
            let reason =
                format!("{} names other files, which root does not read for its owner", user_file.display());
            return if is_own_server(host, cluster) { Err(reason) } else { Ok(None) };
        }
        let mut cluster = cluster.clone();
        let pem = match cluster.ca_data() {
            embedded if !embedded.is_empty() || cluster.ca_file().is_empty() => embedded,
            _ => read(host, &beside(cluster_file, cluster.ca_file()))?
                .map_or(Vec::new(), |it| it.expose().clone()),
        };
        let authorities = Certificate::parse_all_pem(&pem).unwrap_or_default();
        let own = surviving_authorities(host, &certificates_dir(host));
        let has_own_server = is_own_server(host, &cluster);
        let is_own = |theirs: &Certificate| own.iter().any(|it| it.public_key() == theirs.public_key());
        if !has_own_server && !authorities.iter().any(is_own) {
            return Ok(None);
        }
        // Credentials go only to a server that is verified, even if the kubeconfig does not ask for that.
        cluster.embed_ca(&if pem.is_empty() { Certificate::bundle_to_pem(&own).into_bytes() } else { pem });

        let answer = if user.program().is_some() || user.auth_provider().is_some() {
            KubectlAnswer::Unknown("its credentials come from a plugin, which `doctor` does not run".into())
        } else {
            embed_files(host, user_file, &mut user)?
        };
        let chain = Certificate::parse_all_pem(&user.certificate_data()).unwrap_or_default();
        let mut context = Kubeconfig::default();
        context.adopt("kubectl", cluster, user);
        Ok(Some(Self {
            cluster_file: cluster_file.into(),
            user_file: user_file.into(),
            is_alone: user_file == cluster_file && with_cluster.clusters.len() == 1,
            is_of_administrator: with_cluster.users.len() == 1
                && chain.first().is_some_and(|it| it.common_name() == ADMINISTRATOR),
            has_own_server,
            authorities,
            certificate: chain.into_iter().next(),
            answer,
            context: context.essentials(),
        }))
    }

    /// Asks for the API versions, which every user whom the server knows may see.
    pub async fn ask(&mut self, patience: Duration) {
        if self.answer != KubectlAnswer::Unasked {
            return;
        }
        let is_anonymous = !self.context.current_user().is_some_and(User::has_credentials);
        let text = Secret::new(self.context.render());
        let asked = async {
            let client = match Client::from_kubeconfig(text.expose(), &Connection::default()).await {
                Ok(client) => client,
                Err(e) => return KubectlAnswer::Unknown(Diagnostic::of(&e).one_line()),
            };
            match client.get_raw("/api").await {
                Ok(_) => KubectlAnswer::Accepted,
                Err(e) if e.is_unauthorized() || e.is_forbidden() && is_anonymous => {
                    KubectlAnswer::Refused(e.cause())
                }
                Err(e) if e.is_forbidden() => KubectlAnswer::Accepted,
                Err(ApiError::Untrusted { why: Distrust::Issuer, .. }) if !self.authorities.is_empty() => {
                    KubectlAnswer::Untrusted
                }
                Err(e) => KubectlAnswer::Unknown(e.cause()),
            }
        };
        let silent = KubectlAnswer::Unknown(format!("no response within {} s", patience.as_secs()));
        self.answer = timeout(patience, asked).await.unwrap_or(silent);
    }
}

fn is_own_server(host: &dyn Observe, cluster: &Cluster) -> bool {
    let is_same =
        |other: &Cluster| other.server().trim_end_matches('/') == cluster.server().trim_end_matches('/');
    [ADMIN_KUBECONFIG, KUBELET_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG]
        .into_iter()
        .filter_map(|path| kubeconfig(host, path))
        .any(|own| own.current_cluster().is_some_and(|(_, other)| is_same(other)))
}

/// Puts the contents of the files that a user's entry names into that entry.
fn embed_files(host: &dyn Observe, kubeconfig: &Path, user: &mut User) -> Result<KubectlAnswer, String> {
    let mut contents = [Secret::new(user.certificate_data()), user.key_data(), Secret::new(Vec::new())];
    for (name, content) in
        [user.certificate_file(), user.key_file(), user.token_file()].into_iter().zip(&mut contents)
    {
        if !name.is_empty() && content.expose().is_empty() {
            let path = beside(kubeconfig, name);
            let Some(found) = read(host, &path)? else {
                return Ok(KubectlAnswer::Refused(format!("{} does not exist", path.display())));
            };
            *content = found;
        }
    }
    let [certificate, key, token] = contents;
    if !certificate.expose().is_empty() {
        user.embed_certificate(certificate.expose(), key.expose());
    }
    if !token.expose().is_empty() {
        user.embed_token(host::text::lossy(token.expose()).trim());
    }
    Ok(KubectlAnswer::Unasked)
}

/// A relative path in a kubeconfig starts at the directory of that kubeconfig.
fn beside(kubeconfig: &Path, name: &str) -> PathBuf {
    kubeconfig.parent().unwrap_or(kubeconfig).join(name)
}

fn read(host: &dyn Observe, path: &Path) -> Result<Option<Secret<Vec<u8>>>, String> {
    // The diagnosis names this failure itself, and it must not stop the repair of other files.
    let (text, _) = host.failed_reads().during(|| host.read_at_most(path, host::TEXT_LIMIT));
    Ok(text.map_err(|e| Diagnostic::of(&e).one_line())?.map(Secret::new))
}
