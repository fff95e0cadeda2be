//! Reads an `EncryptionConfiguration` as the API server does.

mod decryption;
mod provider;

use std::path::{Path, PathBuf};

use aws_lc_rs::digest::{SHA256, digest};
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_FILE};
use host::{HostError, Observe, Secret};
pub use provider::{Cipher, KEY_NAME_PREFIX, Plugin, Provider, ProviderChoice};

use super::manifest::Manifest;
use super::metrics::{label, samples};
use crate::Context;

/// The `kind` of the file.
pub const KIND: &str = "EncryptionConfiguration";
/// Its name before Kubernetes 1.13, which API servers still accept.
const OLDER_KIND: &str = "EncryptionConfig";
/// The metric with the [`hash`] of the file that an API server has loaded. Kubernetes has it since 1.34.
pub const FILE_METRIC: &str = "apiserver_encryption_config_controller_last_config_info";

/// The directory, in the state directory, with the configurations whose keys a change has dropped. Plain snapshots need them.
pub const FORMER_KEYS: &str = "former-encryption-keys";

/// The files in which this host has keys: the present ones, former ones, and those that a reset has left of an earlier cluster.
pub fn key_files(context: Context<'_>, certificates: &Path) -> Result<Vec<PathBuf>, HostError> {
    let mut files = Vec::new();
    for (directory, prefix) in
        [(certificates, ENCRYPTION_FILE), (&context.state_directory.join(FORMER_KEYS), "")]
    {
        let names = context.host.list(directory)?.unwrap_or_default();
        files.extend(
            names.iter().filter(|it| it.to_string_lossy().starts_with(prefix)).map(|it| directory.join(it)),
        );
    }
    Ok(files)
}

/// The providers of each resource, as an API server with this manifest has them. `None` if its file cannot be read.
pub fn providers_of(host: &dyn Observe, api_server: &Manifest) -> Option<Vec<(String, Vec<Provider>)>> {
    let Some(path) = api_server.file(ENCRYPTION_ARGUMENT) else { return Some(Vec::new()) };
    providers_by_resource(Secret::new(host.read_at_most(&path, host::TEXT_LIMIT).ok()??).expose()).ok()
}

/// The providers of each resource that a file names. The API server joins the lists of a resource that is named twice.
pub fn providers_by_resource(file: &[u8]) -> Result<Vec<(String, Vec<Provider>)>, &'static str> {
    let text = Secret::new(host::text::lossy(file));
    let document = yaml::parse(text.expose()).map_err(|_| "it is not valid YAML")?.root.to_json();
    let entries = document["resources"]
        .as_array()
        .filter(|_| document["kind"] == KIND || document["kind"] == OLDER_KIND);
    let mut found: Vec<(String, Vec<Provider>)> = Vec::new();
    for entry in entries.ok_or("it is not an EncryptionConfiguration")? {
        let list = |field: &str| entry[field].as_array().filter(|list| !list.is_empty());
        let mut providers = Vec::new();
        for element in list("providers").ok_or("an entry has no providers")? {
            providers.extend(Provider::parse(element)?);
        }
        for resource in list("resources").ok_or("an entry has no resources")? {
            let resource = resource.as_str().ok_or("the name of a resource is not a string")?;
            // `secrets.` is `secrets` in the core group.
            let resource = if is_wildcard(resource) { resource } else { resource.trim_end_matches('.') };
            match found.iter_mut().find(|(known, _)| known == resource) {
                Some((_, known)) => known.extend(providers.clone()),
                None => found.push((resource.to_owned(), providers.clone())),
            }
        }
    }
    Ok(found)
}

/// Whether a name in the file stands for several resources.
pub fn is_wildcard(resource: &str) -> bool {
    resource.starts_with('*')
}

/// Whether a name or a wildcard includes another: `*.` is the core group, `*.apps` a group, and `*.*` everything.
pub fn includes(pattern: &str, resource: &str) -> bool {
    let group = resource.split_once('.').map_or("", |(_, group)| group);
    pattern == resource || pattern.strip_prefix("*.").is_some_and(|it| it == "*" || it == group)
}

/// The hash by which API servers name a file or a KMS key in their metrics.
pub fn hash(content: &[u8]) -> String {
    format!("sha256:{}", hex::encode(digest(&SHA256, content)))
}

/// The [`hash`] of the file that an API server has loaded, from its metrics.
pub fn loaded_file(metrics: &str) -> Option<&str> {
    samples(metrics, FILE_METRIC).find_map(|(labels, _)| label(labels, "hash"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_older_kind_has_the_same_keys() {
        let read = |kind| {
            let providers = "[{aescbc: {keys: [{name: a, secret: b}]}}]";
            providers_by_resource(
                format!("kind: {kind}\nresources: [{{resources: [secrets], providers: {providers}}}]")
                    .as_bytes(),
            )
        };
        assert_eq!(read(OLDER_KIND).unwrap(), read(KIND).unwrap());
        assert!(read("Pod").is_err());
    }
}
