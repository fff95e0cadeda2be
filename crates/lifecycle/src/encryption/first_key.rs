//! The key of a new cluster. If it exists before the API server first starts, nothing has to be restarted or rewritten.

use std::path::Path;

use cluster::artifacts::static_pod::Component;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::host::former_copy;
use kubeadm::notes::Note;
use kubeadm::observed::encryption::{Cipher, Provider, ProviderChoice};
use kubeadm::observed::manifest::Manifest;

use super::EncryptionError;
use super::keyring::{Keyring, SECRETS};
use super::site::{SHARED_KEYS, UsedFile};

/// Writes a key for Secrets to `path`, on the host that is about to run `init`. Returns whether the API server is to start with that
/// file. An interrupted `init` resumes as it has begun.
pub(super) fn place(context: Context<'_>, path: &Path, cipher: Cipher) -> Result<bool, EncryptionError> {
    let host = context.host;
    if let Some(manifest) = Manifest::read(host, Component::KubeApiServer)? {
        return Ok(UsedFile::read(host, &manifest)?.is_some_and(|used| used.path == path));
    }
    if !matches!(Note::InitRecord.of(context).open_run(host), Ok(None)) {
        return Ok(host.try_exists(path)?);
    }
    // With the service account key of an earlier cluster, etcd may have its Secrets too, which a new key could not read.
    let [service_account_key, _] = SHARED_KEYS;
    if host.try_exists(&path.with_file_name(service_account_key))? {
        return Ok(false);
    }
    let mut keyring = Keyring::default();
    keyring.resources = vec![SECRETS.to_owned()];
    keyring.writer = Provider::generate(&ProviderChoice::Static(cipher), context.clock.now())?;
    let text = keyring.render().map_err(|fault| EncryptionError::File { path: path.into(), fault })?;
    host.create_directories(path.parent().unwrap_or(path), 0o755)?;
    // A file that an earlier cluster has left is not used, because that cluster may still run.
    former_copy::keep(host, context.reporter, path, text.expose().as_bytes())?;
    host.write_file(&FileSpec::new(path, 0o600, text.expose().as_bytes()))?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::API_SERVER_MANIFEST;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const KEYS: &str = "/pki/kubewright-encryption.yaml";

    /// Returns whether the API server gets the key file, and its content, on a host with these files.
    fn placed(files: &[(&str, &str)]) -> (bool, Option<Vec<u8>>) {
        let mut machine = FakeHost::ready();
        for (path, content) in files {
            machine.file(path, *content);
        }
        let testbed = Testbed::new(machine);
        let run = testbed.run(async |context| {
            let is_used = place(context, Path::new(KEYS), Cipher::Secretbox).unwrap();
            (is_used, context.host.read(Path::new(KEYS)).unwrap())
        });
        run.0
    }

    #[test]
    fn a_new_cluster_gets_a_new_key_and_no_other_provider() {
        for files in [&[][..], &[(KEYS, "of an earlier cluster")]] {
            let (is_used, content) = placed(files);
            let keyring = Keyring::parse(&content.unwrap()).unwrap();
            assert!(is_used && keyring.covers(SECRETS) && keyring.writer.key().encrypts());
            assert_eq!(keyring.providers().count(), 1);
        }
    }

    #[test]
    fn an_init_that_has_begun_keeps_its_key_or_its_lack_of_one() {
        let pod =
            |argument: &str| format!("spec: {{containers: [{{command: [kube-apiserver, {argument}]}}]}}");
        let with_key = pod(&format!("--encryption-provider-config={KEYS}"));
        assert_eq!(placed(&[(API_SERVER_MANIFEST, &with_key), (KEYS, "own")]), (true, Some(b"own".into())));
        assert_eq!(placed(&[(API_SERVER_MANIFEST, &pod("--v=2"))]), (false, None));
    }

    #[test]
    fn a_host_with_the_keys_of_an_earlier_cluster_starts_without_encryption() {
        assert_eq!(placed(&[("/pki/sa.key", "")]), (false, None));
    }
}
