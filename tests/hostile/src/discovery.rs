//! `cluster-info`, which a joining node reads from a server that it does not trust yet.

use std::sync::LazyLock;

use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::kube::{Client, Connection};
use kubeadm::CalledAs;
use kubeadm::join::trust::{TrustError, verify_pins, verify_signature};
use pki::{BootstrapToken, Certificate, PublicKeyPin, jws};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::shown;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    Builder::new_current_thread().enable_all().build().expect("a runtime needs nothing that could be missing")
});

/// Reads an input as the whole ConfigMap, and as the kubeconfig of one that is signed.
pub fn check(input: &[u8]) {
    let token: BootstrapToken = "abcdef.0123456789abcdef".parse().expect("it is a token");
    if let Ok(config_map) = serde_json::from_slice::<Value>(input)
        && let Err(error) = verify_signature(&config_map, &token)
    {
        assert!(!shown(&error).contains(token.expose_secret()));
    }
    let Ok(text) = std::str::from_utf8(input) else { return };
    let signature = jws::detached_signature(text, &token);
    let config_map = json!({ "data": { "kubeconfig": text, "jws-kubeconfig-abcdef": signature } });
    match verify_signature(&config_map, &token) {
        Ok((signed, kubeconfig)) => {
            assert_eq!(signed, text);
            trust(&kubeconfig);
        }
        Err(TrustError::NoKubeconfig) => assert!(text.is_empty()),
        Err(error @ TrustError::Kubeconfig { .. }) => drop(shown(&error)),
        Err(error) => panic!("a good signature is refused: {error}"),
    }
}

/// Checks that the certificates are trusted if all of them are pinned, and not without pins.
fn trust(kubeconfig: &Kubeconfig) {
    let Some((_, cluster)) = kubeconfig.current_cluster() else { return };
    let voices = [CalledAs::Kubeadm, CalledAs::Kubewright];
    assert!(voices.iter().all(|called_as| verify_pins(kubeconfig.clone(), &[], *called_as).is_err()));
    let Ok(certificates) = Certificate::parse_all_pem(&cluster.ca_data()) else { return };
    let pins: Vec<PublicKeyPin> =
        certificates.iter().map(|certificate| certificate.public_key().pin()).collect();
    assert!(voices.iter().all(|called_as| verify_pins(kubeconfig.clone(), &pins, *called_as).is_ok()));
    connect(&Kubeconfig::new(
        cluster.server(),
        "kubernetes",
        "nobody",
        &cluster.ca_data(),
        &Credentials::None,
    ));
}

/// Creates a client without opening a connection. Skipped if there is no embedded CA, because the host's CAs
/// would be read.
pub(crate) fn connect(kubeconfig: &Kubeconfig) {
    if kubeconfig.current_cluster().is_some_and(|(_, cluster)| !cluster.ca_data().is_empty()) {
        let client = RUNTIME.block_on(Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()));
        drop(client.map_err(|error| shown(&error)));
    }
}
