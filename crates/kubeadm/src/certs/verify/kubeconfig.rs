//! Compares kubeconfigs with the plan: the server, the trusted CA, and the client credentials.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::pki_plan::{PkiEntry, PkiFile, PlannedCertificate};
use host::Observe;
use pki::{Certificate, PrivateKey};

use super::{Checker, PkiSeverity};
use crate::certs::stored::load_kubeconfig;

impl Checker<'_> {
    /// Checks the kubeconfig of `entry` in `directory`.
    pub(super) fn kubeconfig(
        &mut self,
        entry: &PkiEntry,
        directory: &Path,
        wanted: &PlannedCertificate,
        server: &str,
    ) {
        let path = directory.join(entry.name);
        let path = path.as_path();
        if !self.host.exists(path) {
            self.add(path, "file", "missing", "a kubeconfig", self.absent(entry, wanted));
            return;
        }
        for file in &entry.files {
            self.mode(&PkiFile { path: path.display().to_string(), ..file.clone() });
        }
        let kubeconfig = match load_kubeconfig(self.host, path) {
            Ok(kubeconfig) => kubeconfig,
            Err(fault) => {
                return self.wrong(path, "file", &host::diagnostic::one_line(&fault), "a kubeconfig");
            }
        };
        self.server(path, &kubeconfig, server);
        self.credentials(path, &kubeconfig, wanted);
    }

    fn server(&mut self, path: &Path, kubeconfig: &Kubeconfig, wanted: &str) {
        let Some((_, found)) = kubeconfig.current_cluster() else {
            return self.wrong(path, "current-context", "no cluster", "the context of a cluster and a user");
        };
        if found.server() != wanted {
            self.add(path, "server", found.server(), wanted, PkiSeverity::Harmless);
        }
        let trusted = content(self.host, path, found.ca_data(), found.ca_file());
        let trusted = Certificate::parse_all_pem(&trusted).unwrap_or_default();
        let authority = self.authorities.iter().find(|authority| authority.name == "ca");
        if let Some((file, certificate)) = authority.and_then(|it| Some((&it.file, it.certificate.as_ref()?)))
            && !trusted.contains(certificate)
        {
            let found =
                trusted.first().map_or("none".into(), |first| format!("{}, another one", first.subject()));
            let wanted = format!("{}, in {}", certificate.subject(), file.display());
            self.wrong(path, "certificate-authority", &found, &wanted);
        }
    }

    fn credentials(&mut self, path: &Path, kubeconfig: &Kubeconfig, wanted: &PlannedCertificate) {
        let user = kubeconfig.current_user();
        let pem = user.map(|user| content(self.host, path, user.certificate_data(), user.certificate_file()));
        let Ok(certificates) = Certificate::parse_all_pem(&pem.unwrap_or_default()) else {
            // Tokens and exec plugins also authenticate, but their identity cannot be checked here.
            let (found, verdict) = if user.is_some_and(|user| user.has_credentials()) {
                ("other credentials", PkiSeverity::Harmless)
            } else {
                ("none", PkiSeverity::Wrong)
            };
            return self.add(path, "client-certificate", found, "a client certificate", verdict);
        };
        self.certificate(path, &certificates, wanted);
        let key =
            user.map(|user| content(self.host, path, user.key_data().expose().clone(), user.key_file()));
        let key = key.and_then(|pem| PrivateKey::from_pem(&pem).ok());
        let fits = |key: &PrivateKey| certificates.first().is_some_and(|first| first.matches_key(key));
        if !key.as_ref().is_some_and(fits) {
            let found = if key.is_some() { "the key of another certificate" } else { "none" };
            self.wrong(path, "client-key", found, "the key of its client certificate");
        }
    }
}

/// The embedded data, or else the content of `file`. A relative path starts at the kubeconfig's directory.
fn content(host: &dyn Observe, kubeconfig: &Path, embedded: Vec<u8>, file: &str) -> Vec<u8> {
    if !embedded.is_empty() || file.is_empty() {
        return embedded;
    }
    let file: PathBuf = kubeconfig.parent().unwrap_or(Path::new("")).join(file);
    host.read(&file).ok().flatten().unwrap_or_default()
}
