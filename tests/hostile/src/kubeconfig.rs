//! Kubeconfigs: those of a node, those that users bring, and discovery files.

use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::kubeconfig::Kubeconfig;

use crate::discovery::connect;
use crate::documents::READ_OTHERWISE;
use crate::secrets::Secrets;
use crate::shown;

/// The fields that make a client run programs, read files or use a proxy. No client is created from an input
/// that has one.
const REACHING_OUT: [&str; 7] = [
    "exec",
    "auth-provider",
    "tokenFile",
    "certificate-authority:",
    "client-certificate:",
    "client-key:",
    "proxy-url",
];

/// Reads a kubeconfig, changes it as `init` and `join` do, and makes a client of it.
pub fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let mut config = match Kubeconfig::parse(&text) {
        Ok(config) => config,
        Err(error) => {
            if let Ok(document) = yaml::parse(&text) {
                Secrets::of(&document.root, &text).assert_hidden(&shown(&error));
            }
            return;
        }
    };
    if let Ok(document) = yaml::parse(&text) {
        Secrets::of(&document.root, &text)
            .assert_hidden(&format!("{config:?}{:?}{:?}", config.users, config.clusters));
    }
    assert_reads_back(&config);
    look_at(&config);
    let rendered = config.render();
    if !REACHING_OUT.iter().any(|word| rendered.contains(word)) {
        connect(&config);
    }
    config.point_to(&ApiEndpoint { advertise_address: "10.0.0.5".to_owned(), bind_port: 6443 });
    let _ = config.use_rotated_certificate("kubelet.conf", "/var/lib/kubelet/pki/current.pem");
    assert_reads_back(&config);
}

fn assert_reads_back(config: &Kubeconfig) {
    let rendered = config.render();
    if rendered.contains(READ_OTHERWISE) {
        return;
    }
    match Kubeconfig::parse(&rendered) {
        Ok(again) => assert_eq!(again.render(), rendered),
        Err(error) => panic!("{error}: {rendered}"),
    }
}

fn look_at(config: &Kubeconfig) {
    for user in config.users.values() {
        let _ = (user.certificate_data(), user.key_data(), user.token(), user.program());
        let _ = user.has_credentials();
    }
    let essentials = config.essentials();
    assert_eq!(essentials.program(), None);
    assert_reads_back(&essentials);
    if let Some((name, cluster)) = config.current_cluster() {
        assert_eq!(config.clusters.get(name), Some(cluster));
    }
    let _ = config.current_user();
}
