//! Creates a key and its certificate, either directly or as `openssl` commands.

use std::net::IpAddr;
use std::path::PathBuf;

use host::ShellWord;
use host::files::FileSpec;
use jiff::{SignedDuration, Timestamp};
use kubeadm::Context;
use kubeadm::observed::certificates::files::{load_chain, load_key};
use pki::{ExtendedUsage, Identity, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

use super::action::word;
use super::error::HardWayError;

/// The only key algorithm that every version of OpenSSL generates in the same way.
const ALGORITHM: KeyAlgorithm = KeyAlgorithm::Rsa2048;

/// A certificate to issue.
#[derive(Clone, Debug)]
pub(super) struct NewCertificate {
    /// The path of the certificate and the key, without extension.
    pub stem: PathBuf,
    pub identity: Identity,
    pub usages: &'static [ExtendedUsage],
    pub authority: PathBuf,
    pub authority_key: PathBuf,
    pub days: u32,
}

impl NewCertificate {
    pub fn file(&self) -> PathBuf {
        self.stem.with_added_extension("crt")
    }

    pub fn key_file(&self) -> PathBuf {
        self.stem.with_added_extension("key")
    }

    /// The equivalent `openssl` commands. The extensions are in the order in which this program writes them,
    /// which matters only for comparing the results.
    pub fn shell(&self) -> String {
        let Identity { common_name, organizations, dns_names, ip_addresses } = &self.identity;
        let subject: String = organizations.iter().map(|name| format!("/O={name}")).collect();
        let usages: Vec<String> = self.usages.iter().map(ToString::to_string).collect();
        let mut extensions = vec![
            "keyUsage=critical,digitalSignature,keyEncipherment".to_owned(),
            format!("extendedKeyUsage={}", usages.join(",")),
            "basicConstraints=critical,CA:FALSE".to_owned(),
            "subjectKeyIdentifier=none".to_owned(),
        ];
        let addresses = ip_addresses.iter().map(|address: &IpAddr| format!("IP:{address}"));
        let names: Vec<String> =
            dns_names.iter().map(|name| format!("DNS:{name}")).chain(addresses).collect();
        if !names.is_empty() {
            extensions.push(format!("subjectAltName={}", names.join(",")));
        }
        let extensions: String =
            extensions.iter().map(|it| format!("    -addext {} \\\n", ShellWord::new(it))).collect();
        format!(
            "(umask 077; openssl genrsa -out {key} 2048)\n\
             openssl req -new -key {key} -subj {subject} \\\n{extensions}    | \
             openssl x509 -req -CA {ca} -CAkey {ca_key} -days {days} -copy_extensions copyall -out {file}\n",
            key = word(&self.key_file()),
            subject = ShellWord::new(&format!("{subject}/CN={common_name}")),
            ca = word(&self.authority),
            ca_key = word(&self.authority_key),
            days = self.days,
            file = word(&self.file()),
        )
    }

    pub fn make(&self, context: Context<'_>) -> Result<(), HardWayError> {
        let host = context.host;
        let (authority, _) = load_chain(host, &self.authority).map_err(HardWayError::Authority)?;
        let authority_key = load_key(host, &self.authority_key).map_err(HardWayError::Authority)?;
        let key = PrivateKey::generate(ALGORITHM).map_err(|e| HardWayError::Issue(Box::new(e)))?;
        let spec = LeafSpec {
            identity: self.identity.clone(),
            usages: self.usages.to_vec(),
            validity: self.validity(context.clock.now()),
        };
        let certificate = pki::issue_leaf(&authority, &authority_key, key.public_key(), &spec)
            .map_err(|e| HardWayError::Issue(Box::new(e)))?;
        Ok(host.write_files(&[
            FileSpec::new(&self.key_file(), 0o600, key.to_pem().as_bytes()),
            FileSpec::new(&self.file(), 0o644, certificate.to_pem().as_bytes()),
        ])?)
    }

    fn validity(&self, now: Timestamp) -> Validity {
        let lifetime = SignedDuration::from_hours(24 * i64::from(self.days));
        Validity { not_before: now, not_after: now.saturating_add(lifetime).unwrap_or(Timestamp::MAX) }
    }
}
