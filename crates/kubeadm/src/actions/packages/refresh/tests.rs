//! Expired, foreign and renewed keys, and disabled and missing sources, with a package manager that is played in memory.

use std::path::Path;

use host::files::FileSpec;
use host::packages::{PackageAction, PackageManager};
use host::{Diagnostic, Explain, HostError, Observe};
use pki::OpenPgpKey;

use crate::Context;
use crate::actions::packages::keys::Trust;
use crate::actions::packages::manager::Manager;
use crate::actions::packages::refresh::{KeyRenewal, refresh_host};
use crate::actions::packages::renewal::{accept_published_key, renew_for_rpm};
use crate::actions::packages::repository::{Index, Repository};
use crate::actions::packages::source_entry::SourceEntry;
use crate::actions::packages::sources::Sources;
use crate::observed::packages::{self, DPKG};
use crate::testbed::Testbed;
use crate::testbed::fake_host::FakeHost;

const EXPIRED: &str = include_str!("../../../../../pki/testdata/openpgp/expired.asc");
const RENEWED: &str = include_str!("../../../../../pki/testdata/openpgp/renewed.asc");
const OTHER: &str = include_str!("../../../../../pki/testdata/openpgp/other.asc");
const FINGERPRINT: &str = "175987F000EC9E51ABF4BAA6BEC062AF6479F160";
const OTHER_FINGERPRINT: &str = "ACAFA7EEE1A7B9DDEBCBD7948BFE61969CF6B070";

const LIST: &str = "/etc/apt/sources.list.d/k8s-stable.list";
const KEYRING: &str = "/etc/apt/keyrings/kubernetes.asc";
/// The keys that the played repositories publish. The first one signs.
const PUBLISHED: &str = "/played/published";
/// The directory with what single minor versions publish instead, in files such as `v1.37`. An empty file cannot be downloaded.
const PUBLISHED_BY: &str = "/played/published-by";
/// What the played package manager lists. apt lists only the lines of the repositories that it has accepted.
const OFFERS: &str = "/played/offers";
const ACCEPTED: &str = "/played/accepted";
/// The addresses whose indexes are older than the renewal. Like apt 3, the played apt needs the first self-signature for them.
const OLD_INDEXES: &str = "/played/old-indexes";
const RPM_KEYS: &str = "/played/rpm-keys";
/// The name under which rpm lists the key.
const RPM_PACKAGE: &str = "/played/rpm-package";

fn keys(content: impl AsRef<[u8]>) -> Vec<OpenPgpKey> {
    OpenPgpKey::parse_all(content.as_ref()).unwrap_or_default()
}

/// The key of a host that had `first`, and has got the self-signature of `second`.
fn merged(first: &str, second: &str) -> Vec<OpenPgpKey> {
    vec![keys(first)[0].merged_with(&keys(second)).unwrap()]
}

fn text(host: &dyn Observe, path: impl AsRef<Path>) -> String {
    String::from_utf8_lossy(&host.read(path.as_ref()).unwrap().unwrap_or_default()).into()
}

fn play(context: Context<'_>, kind: PackageManager, action: PackageAction<'_>) -> Result<String, HostError> {
    let host = context.host;
    let write = |path: &Path, content: &str| {
        host.write_file(&FileSpec::new(path, 0o644, content.as_bytes())).map(|()| String::new())
    };
    let failed = || HostError::Failed { command: "apt".into(), status: "100".into(), stderr: String::new() };
    let (entries, action) = match action {
        PackageAction::WithSources(directory, action) => {
            let files =
                host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
            (files.flat_map(|file| SourceEntry::parse_all(&file, &text(host, &file))).collect(), *action)
        }
        action => (Sources::load(host, kind)?.enabled(), action),
    };
    let entries: Vec<SourceEntry> = entries.into_iter().filter(|it| it.switched_off.is_none()).collect();
    match action {
        PackageAction::RefreshAll => {
            let signer = keys(text(host, PUBLISHED))[0].fingerprint();
            let verifies = |entry: &&SourceEntry| {
                let trusted = Trust::load(host, kind, entry).unwrap().with(&[]);
                let is_old = text(host, OLD_INDEXES).contains(&entry.address);
                trusted.iter().filter(|key| key.fingerprint() == signer).any(|key| {
                    if is_old {
                        key.merged_with(&keys(EXPIRED)).is_none()
                    } else {
                        !key.is_expired(context.clock.now())
                    }
                })
            };
            let accepted: Vec<&str> = entries.iter().filter(verifies).map(|it| it.address.as_str()).collect();
            write(Path::new(ACCEPTED), &(text(host, ACCEPTED) + &accepted.join(" ")))?;
            if accepted.len() == entries.len() { Ok(String::new()) } else { Err(failed()) }
        }
        PackageAction::ListVersions(_) => {
            let (offers, accepted) = (text(host, OFFERS), text(host, ACCEPTED));
            let is_known = |line: &&str| {
                entries.iter().any(|it| accepted.contains(&it.address) && line.contains(&it.address))
            };
            Ok(offers.lines().filter(is_known).collect::<Vec<_>>().join("\n"))
        }
        PackageAction::Fetch { url, to } => {
            assert!(url.starts_with("https://") && url.ends_with("/Release.key"), "{url}");
            let own = url.split('/').find(|part| part.starts_with("v1.")).unwrap_or("none");
            match host.read_lossy(&Path::new(PUBLISHED_BY).join(own))? {
                Some(content) if content.is_empty() => Err(failed()),
                content => write(to, &content.unwrap_or_else(|| text(host, PUBLISHED))),
            }
        }
        PackageAction::ListKeys => Ok(format!("{}\n{}\x0c", text(host, RPM_PACKAGE), text(host, RPM_KEYS))),
        PackageAction::ListKubeletSignatures => Ok(format!("8901{}", FINGERPRINT[24..].to_lowercase())),
        PackageAction::EraseKey(name) => {
            assert_eq!(name, text(host, RPM_PACKAGE));
            write(Path::new(RPM_KEYS), "")
        }
        PackageAction::ImportKey(path) => {
            write(Path::new(RPM_KEYS), &(text(host, RPM_KEYS) + &text(host, path)))
        }
        other => panic!("{other:?}"),
    }
}

fn played(context: Context<'_>, kind: PackageManager) -> Manager<'_> {
    Manager { context, kind, perform: play }
}

/// A node with the packages of v1.35, and the expired key.
fn node(published: &str) -> FakeHost {
    let mut host = FakeHost::ready();
    host.directory("/run")
        .file(DPKG, "Package: kubelet\nStatus: hold ok installed\nVersion: 1.35.12-1.1\n")
        .file(LIST, format!("deb [signed-by={KEYRING}] https://m/v1.35/deb/ /\n"))
        .file(KEYRING, EXPIRED)
        .file(PUBLISHED, published)
        .file(OFFERS, "kubelet | 1.36.8-1.1 | https://m/v1.36/deb/ Packages\n");
    host
}

fn said(error: &dyn Explain) -> String {
    format!("{}\n{}", Diagnostic::of(error).message, error.help().unwrap_or_default())
}

/// Looks for v1.36. Returns the version or the error, and the keys in the keyring afterwards.
fn find(host: FakeHost, kind: PackageManager, renewal: KeyRenewal) -> (String, Vec<OpenPgpKey>) {
    let testbed = Testbed::new(host);
    let (found, after) = testbed.run(async |context| {
        let found = Repository::find(played(context, kind), (36, None), Index::Refreshed(renewal));
        found.map_or_else(|error| said(&error), |repository| repository.version.to_string())
    });
    assert_eq!(text(&after, LIST), text(&testbed.machine, LIST));
    (found, keys(text(&after, KEYRING)))
}

#[test]
fn an_upgrade_renews_the_key_without_a_second_one_and_a_plan_does_not() {
    let host = node(&format!("{RENEWED}{OTHER}"));
    assert_eq!(find(host.clone(), PackageManager::Apt, KeyRenewal::Trial), ("1.36.8".into(), keys(EXPIRED)));
    assert_eq!(
        find(host, PackageManager::Apt, KeyRenewal::Lasting),
        ("1.36.8".into(), merged(EXPIRED, RENEWED))
    );
}

#[test]
fn a_later_minor_version_renews_the_key_and_brings_no_other() {
    let check = |of_next: &str, of_last: &str, expected: &str, after_all: Vec<OpenPgpKey>| {
        let mut host = node(EXPIRED);
        host.file(&format!("{PUBLISHED_BY}/v1.37"), of_next).file(&format!("{PUBLISHED_BY}/v1.38"), of_last);
        let (found, after) = find(host, PackageManager::Apt, KeyRenewal::Lasting);
        assert!(found.contains(expected), "{found}");
        assert_eq!(after, after_all);
    };
    for of_next in [EXPIRED, OTHER, "<html>", ""] {
        check(of_next, &format!("{OTHER}{RENEWED}"), "1.36.8", merged(EXPIRED, RENEWED));
    }
    check(OTHER, "", "no renewed copy was found", keys(EXPIRED));
}

#[test]
fn apt_3_still_accepts_an_old_index_after_the_renewal() {
    let mut host = node(RENEWED);
    host.file(OLD_INDEXES, "https://m/v1.35/deb/");
    let (ended, _) = Testbed::new(host).run(async |context| {
        let manager = played(context, PackageManager::Apt);
        Repository::find(manager, (36, None), Index::Refreshed(KeyRenewal::Lasting)).unwrap();
        manager.run(PackageAction::RefreshAll)
    });
    ended.unwrap();
}

#[test]
fn a_key_that_was_renewed_by_hand_gets_its_first_self_signature_back() {
    let mut host = node(EXPIRED);
    host.file(KEYRING, RENEWED).file(OLD_INDEXES, "https://m/v1.35/deb/ https://m/v1.36/deb/");
    assert_eq!(
        find(host, PackageManager::Apt, KeyRenewal::Lasting),
        ("1.36.8".into(), merged(RENEWED, EXPIRED))
    );
}

#[test]
fn the_key_is_renewed_wherever_apt_has_it() {
    const SOURCES: &str = "/etc/apt/sources.list.d/k8s.sources";
    let binary = OpenPgpKey::render(&keys(format!("{OTHER}{EXPIRED}")));
    let inline = EXPIRED.trim().replace("\n\n", "\n.\n").replace('\n', "\n ");
    let paragraph = |key: &str| format!("Types: deb\nURIs: https://m/deb/\nSigned-By:\n {key}\nSuites: /\n");
    for (source, entry, file, content) in [
        (LIST, "deb [signed-by=/k.gpg] https://m/deb/ /".into(), "/k.gpg", binary.clone()),
        (LIST, "deb https://m/deb/ /".into(), "/etc/apt/trusted.gpg", binary),
        (LIST, "deb https://m/deb/ /".into(), "/etc/apt/trusted.gpg.d/a.asc", EXPIRED.into()),
        (SOURCES, paragraph(KEYRING), KEYRING, EXPIRED.into()),
        (SOURCES, paragraph(&inline), SOURCES, paragraph(&inline).into()),
    ] {
        let mut host = node(RENEWED);
        host.without_file(LIST).file(source, &entry).file(file, &content);
        let testbed = Testbed::new(host);
        let refresh = |renewal| {
            testbed.run(async |context| refresh_host(played(context, PackageManager::Apt), renewal))
        };
        let (remark, after) = refresh(KeyRenewal::Trial);
        assert!(remark.unwrap().is_some_and(|remark| remark.contains("renews it")), "{entry}");
        assert_eq!(after.read(Path::new(file)).unwrap().as_ref(), Some(&content), "{entry}");
        let (remark, after) = refresh(KeyRenewal::Lasting);
        let renewed = keys(after.read(Path::new(file)).unwrap().unwrap());
        assert_eq!((remark.unwrap(), renewed.len()), (None, keys(&content).len()), "{entry}");
        assert_eq!(renewed.last(), merged(EXPIRED, RENEWED).last(), "{entry}");
    }
}

#[test]
fn a_key_that_cannot_be_renewed_is_named_first_and_stays() {
    let check = |host: FakeHost, expected: &[&str]| {
        let (error, after) = find(host, PackageManager::Apt, KeyRenewal::Lasting);
        assert!(error.starts_with(expected[0]) && expected.iter().all(|it| error.contains(it)), "{error}");
        assert_eq!(after, keys(EXPIRED));
    };
    let expired = "the key of the Kubernetes repository expired on 2026-01-01";
    check(node(EXPIRED), &[expired, "no renewed copy was found", "https://m/v1.36/deb/Release.key"]);
    let accept = format!(
        "download-file https://m/v1.36/deb/Release.key Release.key && install -D -m 644 Release.key {KEYRING}"
    );
    let other = ["the Kubernetes repository publishes another key", OTHER_FINGERPRINT, FINGERPRINT, &accept];
    check(node(OTHER), &other);
    check(node(&format!("{OTHER}{RENEWED}")), &other);
    let mut plain = node(RENEWED);
    plain.file(LIST, format!("deb [signed-by={KEYRING}] http://m/v1.35/deb/ /\n"));
    check(plain, &[expired, "is not an https address", "in a way that you trust"]);
}

#[test]
fn the_expired_key_of_another_source_is_named_and_not_renewed() {
    let mut host = node(OTHER);
    host.file(KEYRING, OTHER)
        .file("/k.asc", EXPIRED)
        .file("/etc/apt/sources.list", "deb [signed-by=/k.asc] https://tools/ /\n");
    let testbed = Testbed::new(host.clone());
    let (ended, _) =
        testbed.run(async |context| refresh_host(played(context, PackageManager::Apt), KeyRenewal::Lasting));
    assert_eq!(
        ended.unwrap_err().to_string(),
        "the key of the package source https://tools/ expired on 2026-01-01"
    );
    assert_eq!(find(host, PackageManager::Apt, KeyRenewal::Lasting).0, "1.36.8");
}

#[test]
fn a_dead_leftover_does_not_stop_the_renewal() {
    let mut host = node(RENEWED);
    host.file("/k.asc", EXPIRED)
        .file("/etc/apt/sources.list", "deb [signed-by=/k.asc] http://old/ kubernetes-xenial main\n");
    assert_eq!(
        find(host, PackageManager::Apt, KeyRenewal::Lasting),
        ("1.36.8".into(), merged(EXPIRED, RENEWED))
    );
}

#[test]
fn a_disabled_a_missing_and_a_fixed_source_are_named() {
    const REPO: &str = "/etc/yum.repos.d/k.repo";
    let check = |kind, path: &str, source: &str, expected: &str| {
        let mut host = node(RENEWED);
        host.file(KEYRING, RENEWED)
            .file(path, source)
            .file(OFFERS, "kubelet | 1.35.12 | https://m/1-35 Packages");
        let (error, _) = find(host, kind, KeyRenewal::Trial);
        assert!(error.contains(expected), "{error}");
    };
    let (apt, line) = (PackageManager::Apt, format!("deb [signed-by={KEYRING}] https://m/1-35 /"));
    check(
        apt,
        LIST,
        &format!("# {line}"),
        &format!("is disabled in {LIST}\nin that file, remove the # at the start of line 1"),
    );
    check(apt, LIST, "", "apt-get has no source of the Kubernetes packages");
    check(apt, LIST, "", "node prepare --packages --kubernetes-version v1.35.12");
    check(apt, LIST, &line, "offers the kubelet v1.36; the newest at https://m/1-35 is v1.35.12");
    let disabled = "[kubernetes]\nbaseurl=http://m/v1.35/rpm/\nenabled=0";
    check(
        PackageManager::Dnf,
        REPO,
        disabled,
        &format!("is disabled in {REPO}\nin that file, set `enabled=1`"),
    );
}

#[test]
fn the_plugins_and_crictl_follow_but_never_go_back_or_ahead() {
    let check = |installed: &[(&str, &str)], expected: &[&str]| {
        let mut host = node(RENEWED);
        let offers =
            ["kubelet | 1.36.8", "cri-tools | 1.36.0", "cri-tools | 1.37.0", "kubernetes-cni | 1.9.1"];
        let paragraph = |(name, version): &(&str, &str)| {
            format!("Package: {name}\nStatus: hold ok installed\nVersion: {version}-1.1\n\n")
        };
        host.file(
            OFFERS,
            offers.map(|offer| format!("{offer}-1.1 | https://m/v1.36/deb/ Packages\n")).concat(),
        )
        .file(DPKG, installed.iter().map(paragraph).collect::<String>());
        let (due, _) = Testbed::new(host).run(async |context| {
            let index = Index::Refreshed(KeyRenewal::Trial);
            let repository = Repository::find(played(context, PackageManager::Apt), (36, None), index)?;
            repository.companions(&packages::companions(context.host)?)
        });
        assert_eq!(due.unwrap(), expected);
    };
    check(
        &[("cri-tools", "1.35.0"), ("kubernetes-cni", "1.8.0")],
        &["cri-tools=1.36.0-*", "kubernetes-cni=1.9.1-*"],
    );
    check(&[("cri-tools", "1.36.0"), ("kubernetes-cni", "1.10.0")], &[]);
    check(&[], &[]);
}

#[test]
fn rpm_4_gets_the_renewed_key_and_no_other() {
    check_rpm("gpg-pubkey-6479f160");
}

#[test]
fn rpm_6_names_a_key_by_its_whole_fingerprint() {
    check_rpm("gpg-pubkey-175987f000ec9e51abf4baa6bec062af6479f160");
}

fn check_rpm(package: &str) {
    let check = |[in_file, published, later]: [&str; 3], expected: &str, after_all: Vec<OpenPgpKey>| {
        let mut host = node(published);
        host.file("/k", in_file)
            .file(RPM_KEYS, EXPIRED)
            .file("/srv/v1.34/repodata/repomd.xml.key", published);
        host.file("/srv/v1.36/repodata/repomd.xml.key", later).file(RPM_PACKAGE, package);
        let entries =
            SourceEntry::parse_all(Path::new("k.repo"), "[k]\nbaseurl=file:///srv/v1.34\ngpgkey=file:///k\n");
        let testbed = Testbed::new(host);
        let (ended, after) = testbed
            .run(async |context| renew_for_rpm(played(context, PackageManager::Dnf), &entries[0]).await);
        let outcome = match ended {
            Ok(None) => "fine".into(),
            Ok(Some(expired)) => format!("warning: {expired}"),
            Err(error) => said(&error),
        };
        assert!(outcome.contains(expected), "{outcome}");
        assert_eq!([keys(text(&after, RPM_KEYS)), keys(text(&after, "/k"))], [after_all.clone(), after_all]);
    };
    check([EXPIRED, EXPIRED, RENEWED], "fine", merged(EXPIRED, RENEWED));
    check([EXPIRED, &format!("{RENEWED}{OTHER}"), ""], "fine", merged(EXPIRED, RENEWED));
    check([RENEWED, "", ""], "fine", merged(EXPIRED, RENEWED));
    check(
        [EXPIRED, EXPIRED, OTHER],
        "warning: the key of the Kubernetes repository expired on 2026-01-01",
        keys(EXPIRED),
    );
    check(
        [EXPIRED, OTHER, RENEWED],
        &format!("/k && rpm --erase --allmatches {package} && rpm --import Release.key"),
        keys(EXPIRED),
    );
}

#[test]
fn a_prepared_host_takes_only_copies_of_its_key() {
    let accepted = |own: &str, address: &str, published: &str| {
        let mut host = node(published);
        host.file(KEYRING, own);
        let accept = async |context: Context<'_>| {
            accept_published_key(context, PackageManager::Apt, address, published.into())
        };
        Testbed::new(host).run(accept).0.map(keys).map_err(|error| error.to_string())
    };
    let next = "https://m/v1.36/deb/";
    assert_eq!(accepted(EXPIRED, next, &format!("{OTHER}{RENEWED}")), Ok(merged(EXPIRED, RENEWED)));
    assert_eq!(accepted(RENEWED, next, EXPIRED), Ok(merged(RENEWED, EXPIRED)));
    assert_eq!(accepted(RENEWED, next, "<html>"), Ok(keys(RENEWED)));
    assert!(accepted(RENEWED, next, OTHER).unwrap_err().contains(OTHER_FINGERPRINT));
    assert_eq!(accepted(RENEWED, "https://named/v1.36/deb/", OTHER), Ok(keys(OTHER)));
}
