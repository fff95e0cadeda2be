//! Tests that the command lines in the units of released programs keep working.

use super::{CalledAs, Parsed, parse_as};
use crate::cli::names;

/// The command lines that releases have written into services, timers and DaemonSets.
const OF_UNITS: [&str; 17] = [
    "alpha selfhosting pivot --force --store-certs-in-secrets --cert-dir /srv/pki",
    "alpha selfhosting pivot --yes",
    "alpha selfhosting recover",
    "alpha selfhosting unpivot",
    "certs kubelet-serving approve",
    "certs renew due --cert-dir /srv/pki",
    "doctor notify /usr/bin/true --kubeconfig admin.conf",
    "endpoint proxy refresh --if-due",
    "endpoint proxy run",
    "etcd drill --if-due",
    "etcd snapshot save --directory /srv/b --keep 28 --wait 5m --encrypt --with-pki --key-file /srv/key",
    "etcd snapshot send --if-due",
    "node patch --continue",
    "node runtime upgrade --continue",
    "upgrade settle",
    "windows start flannel --address 10.0.0.21 --node-name w1 --pod-network-cidr 10.244.0.0/16 --service-cidr 10.96.0.0/12",
    "windows start kube-proxy --address 10.0.0.21 --node-name w1",
];
/// The systemd service that the first release writes for scheduled snapshots.
const SERVICE: &str =
    include_str!("../../../../../tests/stored/v1/schedule/kubewright-etcd-snapshot.service");

#[test]
fn the_command_of_every_installed_unit_is_understood() {
    for line in OF_UNITS {
        let words: Vec<&str> = line.split(' ').collect();
        let Parsed::Run(invocation) = parse_as(CalledAs::Kubewright, &words) else { panic!("{line}") };
        assert!(invocation.command.len() > 1, "{line}");
    }
}

#[test]
fn the_command_of_a_schedule_of_version_1_is_understood() {
    let (_, command) = SERVICE.trim_end().split_once("ExecStart=@/tmp/kubewright kubewright ").unwrap();
    let parts = command.split('"').enumerate();
    let words: Vec<&str> = parts
        .flat_map(|(number, part)| match number % 2 {
            0 => part.split_whitespace().collect(),
            _ => vec![part],
        })
        .collect();
    let Parsed::Run(invocation) = parse_as(CalledAs::Kubewright, &words) else { panic!("{words:?}") };
    assert_eq!(invocation.command, ["etcd", "snapshot", "save"]);
    assert_eq!(invocation.flags.string(names::DIRECTORY), "/srv/my backups");
    assert_eq!(invocation.flags.string(names::KEY_FILE), "/srv/keys/key");
    // The consumers of these snapshots expect unencrypted files.
    assert!(!invocation.flags.bool(names::ENCRYPT));
}
