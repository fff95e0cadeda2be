//! Tests that every command has the same flags as kubeadm's, in each release.

use std::iter;

use cluster::release::Release;

use super::{CalledAs, Edition, all_places};
use crate::cli::help;
use crate::cli::place::Place;
use crate::cli::tree::shared::HELP;

/// One flag that the help of a command lists under "Flags".
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub command: String,
    pub flag: String,
    pub shorthand: String,
    /// The placeholder that help shows; none for a switch.
    pub kind: String,
    pub default: String,
}

/// The flags in the help of each kubeadm release, recorded from the real program, by its minor version.
#[allow(
    clippy::disallowed_methods,
    reason = "only tests need these files, so the program does not include them"
)]
fn recordings() -> impl Iterator<Item = (u64, String)> {
    Release::all().iter().map(|release| {
        let minor = release.version.minor;
        (minor, std::fs::read_to_string(format!("{}/1.{minor}/commands.tsv", upstream::DIRECTORY)).unwrap())
    })
}

#[test]
fn equals_that_of_each_reference() {
    for (minor, recorded) in recordings() {
        let recorded: Vec<Row> = recorded.lines().map(parse_row).collect();
        let ours = inventory(edition(CalledAs::Kubeadm, minor));
        assert!(recorded.len() > 700, "the inventory of 1.{minor} has {} rows", recorded.len());
        assert_eq!(missing(&recorded, &ours), NONE, "not offered as 1.{minor}");
        assert_eq!(missing(&ours, &recorded), NONE, "offered, but not by the reference of 1.{minor}");
    }
}

#[test]
fn of_our_own_voice_contains_that_of_each_reference() {
    for (minor, recorded) in recordings() {
        let ours = inventory(edition(CalledAs::Kubewright, minor));
        let renamed = |row: Row| Row { command: row.command.replacen("kubeadm", "kubewright", 1), ..row };
        let theirs: Vec<Row> = recorded.lines().map(parse_row).map(renamed).collect();
        assert_eq!(missing(&theirs, &ours), NONE, "not offered as 1.{minor}");

        let mut extensions = missing(&ours, &theirs);
        extensions.retain(|row| row.flag != "help");
        let is_theirs = |row: &Row| theirs.iter().any(|other| other.command == row.command);
        let (extended, new): (Vec<Row>, Vec<Row>) = extensions.into_iter().partition(is_theirs);
        let mut commands: Vec<&str> = new.iter().map(|row| row.command.as_str()).collect();
        commands.dedup();
        assert_eq!(
            commands,
            [
                "kubewright bundle create",
                "kubewright bundle verify",
                "kubewright bundle load",
                "kubewright capacity",
                "kubewright certs renew kubelet.conf",
                "kubewright certs renew due",
                "kubewright certs renew schedule",
                "kubewright certs renew unschedule",
                "kubewright certs import",
                "kubewright certs copy",
                "kubewright certs signer-manifest",
                "kubewright certs kubelet-serving enable",
                "kubewright certs kubelet-serving disable",
                "kubewright certs kubelet-serving list",
                "kubewright certs kubelet-serving approve",
                "kubewright certs rotate-ca start",
                "kubewright certs rotate-ca continue",
                "kubewright certs rotate-ca status",
                "kubewright certs rotate-ca finish",
                "kubewright certs rotate-ca abort",
                "kubewright cluster init",
                "kubewright cluster plan",
                "kubewright cluster apply",
                "kubewright cluster drift",
                "kubewright cluster status",
                "kubewright cluster doctor",
                "kubewright cluster exec",
                "kubewright cluster patch",
                "kubewright cluster backup",
                "kubewright cluster restore",
                "kubewright cluster rotate-ca",
                "kubewright cluster rotate-key",
                "kubewright cluster reset",
                "kubewright cluster up",
                "kubewright cluster scale",
                "kubewright cluster down",
                "kubewright conformance cluster",
                "kubewright conformance node",
                "kubewright dev up",
                "kubewright dev logs",
                "kubewright dev kubeconfig",
                "kubewright dev load",
                "kubewright dev down",
                "kubewright dev nodes",
                "kubewright doctor",
                "kubewright doctor undo",
                "kubewright doctor report",
                "kubewright doctor schedule",
                "kubewright doctor unschedule",
                "kubewright encryption enable",
                "kubewright encryption continue",
                "kubewright encryption abort",
                "kubewright encryption rotate",
                "kubewright encryption status",
                "kubewright encryption disable",
                "kubewright endpoint check",
                "kubewright endpoint set",
                "kubewright endpoint forget",
                "kubewright endpoint proxy start",
                "kubewright endpoint proxy status",
                "kubewright endpoint proxy stop",
                "kubewright endpoint proxy refresh",
                "kubewright etcd create",
                "kubewright etcd status",
                "kubewright etcd snapshot save",
                "kubewright etcd snapshot send",
                "kubewright etcd snapshot list",
                "kubewright etcd snapshot get",
                "kubewright etcd snapshot delete",
                "kubewright etcd snapshot verify",
                "kubewright etcd snapshot decrypt",
                "kubewright etcd snapshot schedule",
                "kubewright etcd snapshot unschedule",
                "kubewright etcd drill",
                "kubewright etcd restore",
                "kubewright etcd recover",
                "kubewright etcd rejoin",
                "kubewright etcd reconcile",
                "kubewright etcd defrag",
                "kubewright etcd alarm list",
                "kubewright etcd alarm disarm",
                "kubewright etcd upgrade",
                "kubewright hard-way worker cert",
                "kubewright hard-way worker kubeconfig",
                "kubewright hard-way worker fetch",
                "kubewright hard-way worker dirs",
                "kubewright hard-way worker place",
                "kubewright hard-way worker kubelet",
                "kubewright hard-way worker proxy",
                "kubewright hard-way worker start",
                "kubewright hard-way worker verify",
                "kubewright hard-way worker remove",
                "kubewright hard-way worker all",
                "kubewright network apply",
                "kubewright network status",
                "kubewright node check",
                "kubewright node prepare",
                "kubewright node unprepare",
                "kubewright node drain",
                "kubewright node patch",
                "kubewright node patch continue",
                "kubewright node patch abort",
                "kubewright node readdress",
                "kubewright node remove",
                "kubewright node runtime upgrade",
                "kubewright node runtime continue",
                "kubewright node runtime abort",
                "kubewright node runtime rollback",
                "kubewright node cgroup-driver migrate",
                "kubewright pki plan",
                "kubewright pki verify",
                "kubewright status",
                "kubewright explain",
                "kubewright man",
                "kubewright undo",
                "kubewright upgrade download",
                "kubewright upgrade rehearse",
                "kubewright upgrade continue",
                "kubewright upgrade abort",
                "kubewright windows script prepare",
                "kubewright windows script upgrade",
                "kubewright zone status",
                "kubewright zone label",
                "kubewright alpha selfhosting pivot",
                "kubewright alpha selfhosting status",
                "kubewright alpha selfhosting recover",
                "kubewright alpha selfhosting unpivot",
                "kubewright kubeconfig make",
            ]
        );
        let mut flags: Vec<(&str, &str)> =
            extended.iter().map(|row| (group(&row.command), row.flag.as_str())).collect();
        flags.sort_unstable();
        flags.dedup();
        assert_eq!(
            flags,
            [
                ("kubewright", "kubeadm-version"),
                ("kubewright certs generate-csr", "output"),
                ("kubewright certs renew", "csr-dir"),
                ("kubewright certs renew", "csr-only"),
                ("kubewright certs renew", "output"),
                ("kubewright certs renew", "restart-components"),
                ("kubewright certs renew", "signer"),
                ("kubewright certs renew", "use-api"),
                ("kubewright config images pull", "output"),
                ("kubewright init", "certificate-timers"),
                ("kubewright init", "hardened"),
                ("kubewright init", "join-file"),
                ("kubewright init", "network"),
                ("kubewright init", "output"),
                ("kubewright init phase certs", "allow-new-keys"),
                ("kubewright init phase certs", "csr-dir"),
                ("kubewright init phase certs", "csr-only"),
                ("kubewright join", "certificate-timers"),
                ("kubewright join", "hardened"),
                ("kubewright join", "output"),
                ("kubewright reset", "allow-quorum-loss"),
                ("kubewright reset", "output"),
                ("kubewright reset", "yes"),
                ("kubewright reset phase cleanup-node", "allow-quorum-loss"),
                ("kubewright reset phase preflight", "yes"),
                ("kubewright reset phase remove-etcd-member", "allow-quorum-loss"),
                ("kubewright token delete", "output"),
                ("kubewright upgrade apply", "bundle"),
                ("kubewright upgrade apply", "delete-emptydir-data"),
                ("kubewright upgrade apply", "delete-unmanaged"),
                ("kubewright upgrade apply", "digest"),
                ("kubewright upgrade apply", "drain"),
                ("kubewright upgrade apply", "drain-timeout"),
                ("kubewright upgrade apply", "manifest-edits"),
                ("kubewright upgrade apply", "output"),
                ("kubewright upgrade node", "bundle"),
                ("kubewright upgrade node", "delete-emptydir-data"),
                ("kubewright upgrade node", "delete-unmanaged"),
                ("kubewright upgrade node", "digest"),
                ("kubewright upgrade node", "drain"),
                ("kubewright upgrade node", "drain-timeout"),
                ("kubewright upgrade node", "manifest-edits"),
                ("kubewright upgrade node", "output"),
                ("kubewright upgrade node", "packages"),
                ("kubewright version", "sbom"),
            ]
        );
    }
}

/// Returns the parent command for subcommands that share their flags, and otherwise the command itself.
fn group(command: &str) -> &str {
    const GROUPS: [&str; 2] = ["kubewright certs renew", "kubewright init phase certs"];
    GROUPS.into_iter().find(|group| command.starts_with(group)).unwrap_or(command)
}

#[test]
fn can_be_read_from_help() {
    for (minor, _) in recordings() {
        for place in all_places(edition(CalledAs::Kubeadm, minor)) {
            let shown = parse_help(&place.path(), &help::render_help(&place));
            assert_eq!(shown, rows(&place), "{}", place.path());
        }
    }
}

fn edition(called_as: CalledAs, minor: u64) -> Edition {
    Edition { called_as, release: Release::nearest(minor) }
}

const NONE: [Row; 0] = [];

/// Returns the flags of all commands, from the command tables.
pub fn inventory(edition: Edition) -> Vec<Row> {
    all_places(edition).iter().flat_map(rows).collect()
}

fn rows(place: &Place) -> Vec<Row> {
    let own = help::shown(place.own_flags().chain(iter::once(&HELP)));
    let mut rows: Vec<Row> = own
        .into_iter()
        .map(|flag| Row {
            command: place.path(),
            flag: flag.name.to_owned(),
            shorthand: flag.shorthand.map(String::from).unwrap_or_default(),
            kind: flag.kind.placeholder().to_owned(),
            default: help::shown_default(flag).unwrap_or_default(),
        })
        .collect();
    rows.sort();
    // A help topic shows no flags.
    if place.command().is_topic() { Vec::new() } else { rows }
}

/// The flags that a help text lists under "Flags".
pub fn parse_help(command: &str, help: &str) -> Vec<Row> {
    let Some((_, section)) = help.split_once("\nFlags:\n") else { return Vec::new() };
    let lines: Vec<&str> = section.lines().take_while(|line| !line.is_empty()).collect();
    let mut rows: Vec<Row> = Vec::new();
    for line in lines {
        let default = line.rsplit_once(" (default ").and_then(|(_, rest)| rest.strip_suffix(')'));
        let (spec, _) = line.trim_start().split_once("   ").unwrap_or((line, ""));
        if !spec.starts_with('-') {
            // This line continues the usage of the previous flag, whose default is at the end.
            if let (Some(row), Some(default)) = (rows.last_mut(), default) {
                row.default = default.to_owned();
            }
            continue;
        }
        let (short, long) = spec.split_once(", --").unwrap_or(("", spec.trim_start_matches("--")));
        let (name, kind) = long.split_once(' ').unwrap_or((long, ""));
        rows.push(Row {
            command: command.to_owned(),
            flag: name.to_owned(),
            shorthand: short.trim_start_matches('-').to_owned(),
            kind: kind.to_owned(),
            default: default.unwrap_or_default().to_owned(),
        });
    }
    rows.sort();
    rows
}

fn missing(wanted: &[Row], offered: &[Row]) -> Vec<Row> {
    wanted.iter().filter(|row| !offered.contains(row)).cloned().collect()
}

fn parse_row(line: &str) -> Row {
    let mut fields = line.split('\t').map(str::to_owned);
    let mut field = || fields.next().unwrap_or_default();
    Row { command: field(), flag: field(), shorthand: field(), kind: field(), default: field() }
}
