//! The features of a running cluster, as fields of a new cluster file.

use cluster::api::schema::GoDuration;
use kubeadm::context::http_proxy::STORED;
use lifecycle::encryption::ProviderChoice;
use lifecycle::settings::features::FoundFeatures;
use serde_json::json;

/// Returns the lines for the file, and notes on what it cannot take over. Secrets stay on the host.
pub fn of_features(found: &FoundFeatures) -> (String, Vec<String>) {
    let FoundFeatures { is_hardened, encryption, backups, files, registries, http_proxy } = found;
    let (mut lines, mut notes) = (Vec::new(), Vec::new());
    lines.extend(is_hardened.then(|| "hardened: true".to_owned()));
    lines.extend(encryption.iter().map(encryption_line));
    if let Some(settings) = backups {
        let named = [
            ("key", Some(&settings.key)),
            ("credentials", settings.place.credentials.as_ref()),
            ("trust", settings.place.trust.as_ref()),
        ];
        let named = || named.iter().filter_map(|(field, path)| Some((field, (*path)?)));
        let drills =
            GoDuration::from(settings.drill_every().unwrap_or(lifecycle::backup::DEFAULT_DRILL_INTERVAL));
        let fields: String = named().map(|(field, _)| format!(", {field}: backup.{field}")).collect();
        let (to, every) = (json!(settings.place.to), GoDuration::from(settings.every()));
        lines.push(format!(
            "# backup: {{to: {to}, every: {every}, keep: {}, drillEvery: {drills}{fields}}}",
            settings.keep
        ));
        let paths: Vec<String> = named().map(|(_, path)| json!(path.to_string_lossy()).to_string()).collect();
        notes.push(format!("backup is only a comment, and the nodes keep their schedule. To use it, copy these files from the host: {}", paths.join(", ")));
    }
    if !files.is_empty() {
        notes.push(format!(
            "the API server has the files {}, which a new control-plane node would lack. Copy them from /etc/kubernetes/files, and \
             move their arguments from extraArgs to the field files",
            json!(files)
        ));
    }
    if !registries.is_empty() {
        notes.push(format!("containerd has settings for the registries {}, which a new node would lack. Describe them for the field registries", json!(registries)));
    }
    if let Some(url) = http_proxy {
        lines.push(format!("# httpProxy: {{url: {}}}", json!(url)));
        notes.push(format!(
            "httpProxy is only a comment, so a new node would lack the proxy. To use it, add passwordFile and noProxy if {STORED} on \
             the host has a password or your own exemptions"
        ));
    }
    (lines.iter().flat_map(|line| ["\n", line, "\n"]).collect(), notes)
}

/// The field `encryption`. JSON keeps the texts of a host from becoming fields or lines of their own.
fn encryption_line((provider, resources): &(ProviderChoice, Vec<String>)) -> String {
    match provider {
        ProviderChoice::Static(cipher) => {
            format!("encryption: {{provider: {}, resources: {}}}", cipher.name(), json!(resources))
        }
        ProviderChoice::Kms(endpoint) => {
            format!("encryption: {{kms: {}, resources: {}}}", json!(endpoint), json!(resources))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifecycle::backup::{Place, Settings};

    use super::*;
    use crate::file::ClusterFile;

    #[test]
    fn what_the_host_says_stays_a_value() {
        let place = Place { to: "s3://b\nprovider: {program: x, cluster: y}".into(), ..Place::default() };
        let found = FoundFeatures {
            is_hardened: true,
            encryption: Some((ProviderChoice::Kms("unix:///a}\nb".into()), vec!["secrets".into()])),
            backups: Some(Settings { place, ..Settings::default() }),
            ..FoundFeatures::default()
        };
        let (lines, notes) = of_features(&found);
        let head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.3\nhosts: [{name: a, role: control-plane}]\n";
        let file = ClusterFile::parse(Path::new("cluster.yaml"), &format!("{head}{lines}")).unwrap();
        assert!(file.hardened && file.provider.is_none() && file.backup.is_none() && notes.len() == 1);
        assert_eq!(
            file.encryption.unwrap().words(),
            ["enable", "--kms=unix:///a}\nb", "--resources=secrets"]
        );
    }
}
