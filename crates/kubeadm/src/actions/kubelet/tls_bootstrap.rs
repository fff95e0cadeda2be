//! A joining node's first certificate.
//!
//! kubeadm writes the bootstrap credential to disk and lets the kubelet request its certificate; if it is killed in between, the
//! token stays on disk. Here this program makes the request. The credential never touches the disk, and the kubelet starts with
//! an identity and registers at its first attempt. The resulting files are those that the kubelet would have written.
//! Corresponds to upstream's `pkg/kubelet/certificate/bootstrap`.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_lc_rs::digest::{Context as Digest, SHA512_256};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::{Client, Connection, Deadline, Poll, Trust};
use host::files::FileSpec;
use host::windows::native;
use host::{Host, Observe};
use pki::{Certificate, CertificateRequest, Identity, KeyAlgorithm, PrivateKey};
use serde_json::json;

use super::kubelet_pair;
use crate::Reporter;
use crate::actions::certificates::pki_files;
use crate::actions::certificates::signing_request::{self, SigningRequest};
use crate::actions::error::ChangeError;

/// The signer of kubelets' client certificates.
pub const SIGNER: &str = "kubernetes.io/kube-apiserver-client-kubelet";
pub const USAGES: [&str; 2] = ["digital signature", "client auth"];
/// The connection of a joining node. When a thousand nodes join at once, the API server queues a request for up to 15 s, and a
/// CSR waits for minutes. With a short timeout, each node would connect again and again.
pub const JOIN_CONNECTION: Connection<'static> =
    Connection { server: None, trust: Trust::Verified, request_timeout: Duration::from_secs(30) };
/// Where the kubelet keeps a key whose certificate it is still waiting for.
const PENDING_KEY: &str = "kubelet-client.key.tmp";

/// What is needed to ask for a certificate.
#[derive(Clone)]
pub struct TlsBootstrap {
    pub node: String,
    /// Has the cluster's address and CA.
    pub bootstrap: Kubeconfig,
    /// A client with the credentials of `bootstrap`.
    pub client: Client,
    /// The kubelet's certificate directory, `/var/lib/kubelet/pki`.
    pub directory: PathBuf,
    /// Overrides the kubelet's API server. A control-plane node uses its local one.
    pub server: Option<String>,
    /// `/etc/kubernetes/kubelet.conf`.
    pub kubeconfig: PathBuf,
    pub limit: Duration,
}

impl fmt::Debug for TlsBootstrap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsBootstrap")
            .field("node", &self.node)
            .field("kubeconfig", &self.kubeconfig)
            .finish_non_exhaustive()
    }
}

/// Whether the kubeconfig exists and the temporary key is gone.
pub(crate) fn is_complete(host: &dyn Observe, wanted: &TlsBootstrap) -> Result<bool, ChangeError> {
    let pending = host.info(&wanted.directory.join(PENDING_KEY))?;
    Ok(pending.is_none() && host.info(&wanted.kubeconfig)?.is_some())
}

/// Asks for the certificate, waits for it, and writes what the kubelet would have written.
pub(crate) async fn perform(
    host: &dyn Host,
    wanted: &TlsBootstrap,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    let context = "failed while waiting for TLS bootstrap";
    let pending = wanted.directory.join(PENDING_KEY);
    if host.info(&wanted.kubeconfig)?.is_some() {
        // The kubeconfig is written last, so only the temporary key is left to remove.
        host.remove_file(&pending)?;
        return Ok(());
    }
    // Reuse the key of a killed run: it leads to the same CSR, not to a second one.
    let key = match pki_files::load_key(host, &pending) {
        Ok(key) => key,
        // The key is missing, or a killed run left it incomplete.
        Err(_) => {
            let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).map_err(ChangeError::pki(context))?;
            pki_files::write_key(host, &pending, &key)?;
            key
        }
    };
    let identity = identity(&wanted.node);
    let request = CertificateRequest::new(&key, &identity).map_err(ChangeError::pki(context))?;
    let asked = SigningRequest {
        name: request_name(&key, &identity),
        signer: SIGNER,
        usages: USAGES.to_vec(),
        request: &request,
        context,
    };
    let deadline = Deadline::after(wanted.limit).told_to(&reporter);
    let obtained = signing_request::obtain(&wanted.client, &asked, deadline).await;
    if let Err(ChangeError::Refused { .. }) = obtained {
        // Remove the key, or the next run would find the same denied CSR.
        host.remove_file(&pending)?;
    }
    let certificate = obtained.map_err(|e| match e {
        ChangeError::Api { source, .. } if source.is_unauthorized() => {
            ChangeError::TokenUnknown { context, source }
        }
        other => other,
    })?;
    store(host, wanted, &key, &certificate)?;
    host.remove_file(&pending)?;
    Ok(())
}

/// The subject of a kubelet's client certificate.
pub fn identity(node: &str) -> Identity {
    Identity {
        common_name: format!("system:node:{node}"),
        organizations: vec!["system:nodes".into()],
        ..Identity::default()
    }
}

/// Waits until the kubelet has its kubeconfig. After [`perform`] that is immediate. But a bootstrap credential that another tool
/// left for the kubelet must not be removed while the kubelet still uses it.
pub(crate) async fn wait_for_identity(
    host: &dyn Host,
    kubeconfig: &Path,
    limit: Duration,
) -> Result<(), ChangeError> {
    let deadline = Deadline::after(limit);
    let mut poll = Poll::local();
    while host.info(kubeconfig)?.is_none() {
        if !poll.pause(deadline).await {
            return Err(ChangeError::Deadline {
                what: format!("failed while waiting for TLS bootstrap: {}", kubeconfig.display()),
                limit,
            });
        }
    }
    Ok(())
}

/// Derives the CSR's name from key and subject, so that a repeated request finds the earlier CSR.
fn request_name(key: &PrivateKey, identity: &Identity) -> String {
    let mut digest = Digest::new(&SHA512_256);
    let mut write = |data: &[u8]| {
        digest.update(URL_SAFE_NO_PAD.encode(data).as_bytes());
        digest.update(b"|");
    };
    write(key.public_key().spki_der());
    write(identity.common_name.as_bytes());
    identity.organizations.iter().for_each(|group| write(group.as_bytes()));
    USAGES.iter().for_each(|usage| write(usage.as_bytes()));
    format!("node-csr-{}", URL_SAFE_NO_PAD.encode(digest.finish()))
}

/// Writes certificate and key into one dated file, a link to it, and a kubeconfig that refers to the link.
fn store(
    host: &dyn Host,
    wanted: &TlsBootstrap,
    key: &PrivateKey,
    certificate: &[u8],
) -> Result<(), ChangeError> {
    let issued = Certificate::from_pem(certificate).map_err(ChangeError::pki(
        "the cluster returned a response that is not a certificate signing request",
    ))?;
    let current = kubelet_pair::store(host, &wanted.directory, certificate, &issued, key)?;
    // On Windows, client-go takes a path without a drive as relative to the kubeconfig.
    let current = if host.windows().is_some() { PathBuf::from(native(&current)) } else { current };
    let Some(kubeconfig) = kubelet_kubeconfig(wanted, &current) else {
        return Err(ChangeError::Content {
            path: wanted.kubeconfig.clone(),
            reason: "the bootstrap kubeconfig has no cluster".into(),
        });
    };
    if let Some(parent) = wanted.kubeconfig.parent() {
        host.create_directories(parent, 0o755)?;
    }
    host.write_file(&FileSpec::new(&wanted.kubeconfig, 0o600, kubeconfig.as_bytes()))?;
    Ok(())
}

/// Renders the kubeconfig as the kubelet would, with the same entry names.
fn kubelet_kubeconfig(wanted: &TlsBootstrap, pair: &Path) -> Option<String> {
    let (_, cluster) = wanted.bootstrap.current_cluster()?;
    let pair = pair.display().to_string();
    let document = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "default-cluster", "cluster": {
            "server": wanted.server.as_deref().unwrap_or(cluster.server()),
            "certificate-authority-data": STANDARD.encode(cluster.ca_data()),
        }}],
        "users": [{"name": "default-auth", "user": {"client-certificate": pair, "client-key": pair}}],
        "contexts": [{"name": "default-context", "context": {
            "cluster": "default-cluster", "namespace": "default", "user": "default-auth",
        }}],
        "current-context": "default-context",
    });
    Some(yaml::to_string(&document))
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::kubeconfig::Credentials;
    use jiff::SignedDuration;
    use pki::{CaSpec, Validity};

    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;
    use crate::testbed::now;

    #[test]
    fn the_same_key_and_subject_give_the_same_request() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let identity = |name: &str| Identity { common_name: name.into(), ..Identity::default() };
        let name = request_name(&key, &identity("system:node:a"));
        assert_eq!(name, request_name(&key, &identity("system:node:a")));
        assert_ne!(name, request_name(&key, &identity("system:node:b")));
        assert_eq!(name.len(), "node-csr-".len() + 43);
    }

    fn wanted(authority: &Certificate) -> TlsBootstrap {
        let ca = authority.to_pem();
        let bootstrap = Kubeconfig::new("https://s:6443", "c", "u", ca.as_bytes(), &Credentials::None);
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        TlsBootstrap {
            node: "a".into(),
            client: runtime.block_on(Client::from_kubeconfig(&bootstrap.render(), &JOIN_CONNECTION)).unwrap(),
            bootstrap,
            directory: "/p".into(),
            server: None,
            kubeconfig: "/k/kubelet.conf".into(),
            limit: Duration::from_secs(1),
        }
    }

    fn authority(key: &PrivateKey) -> Certificate {
        let validity = Validity {
            not_before: now(),
            not_after: now().saturating_add(SignedDuration::from_hours(1)).unwrap(),
        };
        pki::issue_ca(key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap()
    }

    #[test]
    fn storing_the_same_certificate_again_makes_no_further_file() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let certificate = authority(&key);
        let wanted = wanted(&certificate);
        let machine = FakeHost::ready();
        let host = Overlay::over(&machine);
        for _ in 0..2 {
            store(&host, &wanted, &key, certificate.to_pem().as_bytes()).unwrap();
        }
        let written: Vec<_> = host.files().into_keys().map(|path| path.display().to_string()).collect();
        let dated = "/p/kubelet-client-2026-11-20-12-00-00.pem";
        assert_eq!(written, ["/k/kubelet.conf", dated, "/p/kubelet-client-current.pem"]);
    }

    #[test]
    fn the_kubeconfig_of_windows_names_the_link_with_its_drive() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let certificate = authority(&key);
        let wanted = wanted(&certificate);
        let machine = FakeHost::plain_windows();
        let host = Overlay::over(&machine);
        store(&host, &wanted, &key, certificate.to_pem().as_bytes()).unwrap();
        let text = String::from_utf8(host.read(&wanted.kubeconfig).unwrap().unwrap()).unwrap();
        let kubeconfig = Kubeconfig::parse(&text).unwrap();
        assert_eq!(kubeconfig.current_user().unwrap().certificate_file(), r"C:\p\kubelet-client-current.pem");
        assert!(host.exists(Path::new("/p/kubelet-client-current.pem")));
    }

    #[test]
    fn a_key_that_has_done_its_service_is_still_to_be_removed() {
        let check = |files: &[&str], expected: bool| {
            let mut machine = FakeHost::ready();
            files.iter().for_each(|file| _ = machine.file(file, ""));
            let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
            let found = is_complete(&Overlay::over(&machine), &wanted(&authority(&key))).unwrap();
            assert_eq!(found, expected, "{files:?}");
        };
        check(&[], false);
        check(&["/p/kubelet-client.key.tmp"], false);
        check(&["/k/kubelet.conf", "/p/kubelet-client.key.tmp"], false);
        check(&["/k/kubelet.conf"], true);
    }
}
