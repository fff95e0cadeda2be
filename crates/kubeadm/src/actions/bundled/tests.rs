use host::commands::LargeInput as _;

use super::*;
use crate::plan::overlay::Overlay;
use crate::testbed::Testbed;
use crate::testbed::fake_host::FakeHost;

const PATH: &str = "/root/node.bundle";

/// Opens a bundle of v1.37.1 for amd64. Returns the error if it is refused, and the warnings.
fn open(pin: &Pin, architecture: &'static str, wanted: BundleRelease<'_>) -> (Option<String>, Vec<String>) {
    let mut bytes = Vec::new();
    bundle::write(&mut bytes, "v1.37.1", "amd64", &[]).unwrap();
    let mut machine = FakeHost::ready();
    machine.file(PATH, bytes);
    let testbed = Testbed::new(machine);
    let (opened, _) =
        testbed.run(async |context| Package::open(context, Path::new(PATH), pin, architecture, wanted));
    (opened.err().map(|e| e.to_string()), testbed.warnings())
}

#[test]
fn a_bundle_is_used_where_it_fits() {
    let check = |architecture, wanted, expected: Option<&str>| {
        let (refused, _) = open(&Pin::Unpinned, architecture, wanted);
        assert_eq!(refused.as_deref(), expected);
    };
    check("amd64", BundleRelease::Any, None);
    check("amd64", BundleRelease::ReleaseOf("v1.37.0"), None);
    let other = "/root/node.bundle contains Kubernetes v1.37.1, but this cluster runs v1.36.3";
    check("amd64", BundleRelease::ReleaseOf("v1.36.3"), Some(other));
    let other = "/root/node.bundle is for amd64, but this machine is arm64";
    check("arm64", BundleRelease::ReleaseOf("v1.37.0"), Some(other));
}

#[test]
fn a_bundle_for_the_other_system_is_refused() {
    let check = |mut machine: FakeHost, architecture: &str, expected: Option<&str>| {
        let mut bytes = Vec::new();
        bundle::write(&mut bytes, "v1.37.1", architecture, &[]).unwrap();
        machine.file(PATH, bytes);
        let (opened, _) = Testbed::new(machine).run(async |context| {
            Package::open(context, Path::new(PATH), &Pin::Unpinned, "amd64", BundleRelease::Any)
        });
        assert_eq!(opened.err().map(|e| e.to_string()).as_deref(), expected);
    };
    check(FakeHost::plain_windows(), "windows-amd64", None);
    let other = "/root/node.bundle is for Linux, but this machine runs Windows";
    check(FakeHost::plain_windows(), "amd64", Some(other));
    let other = "/root/node.bundle is for Windows, but this machine runs Linux";
    check(FakeHost::ready(), "windows-amd64", Some(other));
}

#[test]
fn a_containerd_that_was_installed_by_hand_is_not_of_a_bundle() {
    const FILES: [&str; 2] = ["/usr/local/bin/containerd", "/usr/share/containerd/config.default.toml"];
    let content = |path: &str| bundle::Content {
        path: format!("root{path}"),
        mode: 0o644,
        source: bundle::Source::Text("x".into()),
    };
    let mut bytes = Vec::new();
    bundle::write(&mut bytes, "v1.37.1", "amd64", &FILES.map(content)).unwrap();
    for (installed, expected) in [(&FILES[..1], false), (&FILES[..], true)] {
        let mut machine = FakeHost::ready();
        machine.file(PATH, bytes.clone());
        for path in installed {
            machine.file(path, "older");
        }
        let (found, _) = Testbed::new(machine).run(async |context| {
            let package =
                Package::open(context, Path::new(PATH), &Pin::Unpinned, "amd64", BundleRelease::Any);
            package.unwrap().has_installed_runtime(context.host)
        });
        assert_eq!(found, expected, "{installed:?}");
    }
}

#[test]
fn only_programs_are_opened_to_others() {
    let mut machine = FakeHost::ready();
    machine.file("/etc/fstab", "").owned("/etc/fstab", 0, 7, 0o640);
    machine.file("/usr/bin/kubelet", "").owned("/usr/bin/kubelet", 1000, 1000, 0o600);
    let testbed = Testbed::new(machine);
    let (_, host) = testbed.run(async |context| {
        write_file(context.host, Path::new("/etc/fstab"), 0o644, b"").unwrap();
        write_file(context.host, Path::new("/usr/bin/kubelet"), 0o755, b"").unwrap();
    });
    let access = |path: &str| host.files().get(Path::new(path)).map(|file| (file.mode, file.owner));
    assert_eq!(access("/etc/fstab"), Some((0o640, Some((0, 7)))));
    assert_eq!(access("/usr/bin/kubelet"), Some((0o755, None)));
}

#[test]
fn who_pins_no_bundle_is_told_how() {
    let (_, warnings) = open(&Pin::Unpinned, "amd64", BundleRelease::Any);
    let (_, digest) = warnings[0].split_once("--digest ").unwrap();
    let pinned = |digest: &str| open(&Pin::parse(digest).unwrap(), "amd64", BundleRelease::Any);
    assert_eq!(pinned(digest), (None, Vec::new()));
    assert_eq!(pinned(&digest.to_uppercase()), (None, Vec::new()));
    let (refused, _) = pinned(&"0".repeat(64));
    assert!(refused.unwrap().starts_with("/root/node.bundle has the digest "));
}

/// An empty digest can come from an unset variable in a script.
#[test]
fn what_is_no_digest_does_not_mean_any_bundle() {
    for text in
        ["", " ", "sha256:", "abc", &"0".repeat(63), &"g".repeat(64), &format!("sha512:{}", "0".repeat(64))]
    {
        assert_eq!(Pin::parse(text), None, "{text}");
    }
}

#[test]
fn a_large_file_is_installed_or_imported_only_as_it_was_verified() {
    let text = "x".repeat(PART) + "the end";
    let content = bundle::Content {
        path: "root/usr/bin/kubelet".into(),
        mode: 0o755,
        source: bundle::Source::Text(text.clone()),
    };
    let mut bytes = Vec::new();
    bundle::write(&mut bytes, "v1.37.1", "amd64", &[content]).unwrap();
    let mut machine = FakeHost::ready();
    machine.file(PATH, bytes.clone());
    Testbed::new(machine).run(async |context| {
        let package =
            Package::open(context, Path::new(PATH), &Pin::Unpinned, "amd64", BundleRelease::Any).unwrap();
        let entry = &package.verified().manifest.files[0];
        let path = package.place(entry).unwrap();
        let host = Overlay::over(context.host);
        package.install(&host, entry, &path, 0o755).unwrap();
        assert!(
            host.read(&path).unwrap().unwrap() == text.as_bytes() && package.is_there(&host, entry).unwrap()
        );

        let longer = format!("{text}.");
        write_file(&host, &path, 0o755, longer.as_bytes()).unwrap();
        assert!(!package.is_there(&host, entry).unwrap());

        let archive = images::VerifiedArchive::of(&host, &package, entry).unwrap();
        assert!(archive.parts().flat_map(Result::unwrap).eq(text.bytes()));

        bytes[PART] ^= 1;
        write_file(&host, Path::new(PATH), 0o600, &bytes).unwrap();
        assert!(archive.parts().any(|part| part.is_err()));
        assert!(matches!(package.install(&host, entry, &path, 0o755), Err(PrepareError::Bundle { .. })));
        assert!(host.read(&path).unwrap().unwrap() == longer.as_bytes());
    });
}
