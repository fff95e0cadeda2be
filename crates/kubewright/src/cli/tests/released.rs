//! Tests that the command lines of released programs keep working.

use super::{CalledAs, Edition, Parsed, parse_as};
use crate::cli::flag::Flag;
use crate::cli::names;
use crate::cli::place::Place;
use crate::cli::tree::shared::HELP;

/// The global flags, then one line for each command with its flags. `tests/stored/README.md` says how it was made.
const COMMANDS: [(&str, usize); 4] = [
    (include_str!("../../../../../tests/stored/v1/commands.txt"), 188),
    (include_str!("../../../../../tests/stored/v2/commands.txt"), 274),
    (include_str!("../../../../../tests/stored/v3/commands.txt"), 282),
    (include_str!("../../../../../tests/stored/v4/commands.txt"), 288),
];
/// The commands and flags of 0.3.0 and 0.4.0 that their help does not show. Units, DaemonSets and Kubewright itself run them.
const HIDDEN: [&str; 13] = [
    "alpha selfhosting pivot --force",
    "node drain w1 --force",
    "cluster agent",
    "cluster patches",
    "cluster relay 10.0.0.11:6443",
    "conformance inside /srv/tests",
    "dev provider list",
    "doctor notify /usr/bin/true --kubeconfig admin.conf",
    "endpoint proxy run",
    "etcd sandbox",
    "upgrade settle -o json",
    "windows start flannel --address 10.0.0.21 --node-name w1 --pod-network-cidr 10.244.0.0/16 --service-cidr 10.96.0.0/12",
    "windows start kube-proxy --address 10.0.0.21 --node-name w1",
];
/// The other command lines that 0.4.0 writes into services and timers.
const OF_UNITS: [&str; 12] = [
    "alpha selfhosting pivot --force --store-certs-in-secrets --cert-dir /srv/pki",
    "alpha selfhosting recover",
    "alpha selfhosting unpivot",
    "certs kubelet-serving approve",
    "certs renew due --cert-dir /srv/pki",
    "endpoint proxy refresh --if-due",
    "etcd drill --if-due",
    "etcd snapshot save --directory /srv/b --keep 28 --wait 5m --encrypt --with-pki --key-file /srv/key",
    "etcd snapshot send --if-due",
    "node patch --continue",
    "node runtime upgrade --continue",
    "upgrade settle",
];
/// The systemd service that the first release writes for scheduled snapshots.
const SERVICE: &str =
    include_str!("../../../../../tests/stored/v1/schedule/kubewright-etcd-snapshot.service");

#[test]
fn every_released_command_and_flag_is_there() {
    for (text, count) in COMMANDS {
        assert_eq!(text.lines().skip(1).count(), count);
        assert_eq!(missing(text), [""; 0]);
    }
}

#[test]
fn every_released_hidden_command_and_unit_is_understood() {
    for line in HIDDEN.into_iter().chain(OF_UNITS) {
        let words: Vec<&str> = line.split(' ').collect();
        let Parsed::Run(invocation) = parse_as(CalledAs::Kubewright, &words) else { panic!("{line}") };
        assert!(invocation.command.len() > 1, "{line}");
    }
}

fn missing(text: &str) -> Vec<String> {
    let (everywhere, commands) = text.split_once('\n').unwrap();
    let mut missing = Vec::new();
    for line in commands.lines() {
        let (flags, names): (Vec<&str>, Vec<&str>) = line.split(' ').partition(|word| word.starts_with("--"));
        let Some(place) = find(&names) else {
            missing.push(names.join(" "));
            continue;
        };
        let offered: Vec<String> = place.flags().chain([&HELP]).map(show).collect();
        let wanted = everywhere.split(' ').chain(flags);
        let lost = wanted.filter(|flag| !offered.iter().any(|offered| offered == flag));
        missing.extend(lost.map(|flag| format!("{} {flag}", names.join(" "))));
    }
    missing
}

/// Finds the command at this path. For `list|ls`, both names must exist.
fn find(names: &[&str]) -> Option<Place> {
    let root = Place::root(Edition::newest(CalledAs::Kubewright));
    names.iter().try_fold(root, |place, names| {
        let commands: Option<Vec<_>> = names.split('|').map(|name| place.child(name)).collect();
        commands?.first().map(|command| place.below(command))
    })
}

fn show(flag: &Flag) -> String {
    let letter = flag.shorthand.map(|letter| format!("|-{letter}")).unwrap_or_default();
    let kind = Some(flag.kind.placeholder()).filter(|kind| !kind.is_empty());
    format!("--{}{letter}{}", flag.name, kind.map(|kind| format!("={kind}")).unwrap_or_default())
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
