//! Tests of the copies of `admin.conf` in home directories.

use std::path::{Path, PathBuf};

use host::Observe;
use host::files::FileSpec;

use super::*;
use crate::CalledAs;
use crate::certs::copies::{AdminCopies, replacement_advice};
use crate::observed::certificates::authority::load_authority;

const ADMIN: &str = "/etc/kubernetes/admin.conf";
const DIRECTORY: &str = "/home/ann/.kube";
const COPY: &str = "/home/ann/.kube/config";

fn load(host: &dyn Observe, path: &str) -> Kubeconfig {
    Kubeconfig::parse(&String::from_utf8(host.read(Path::new(path)).unwrap().unwrap()).unwrap()).unwrap()
}

/// `admin.conf` with another certificate of the cluster's CA.
fn with_certificate(machine: &FakeHost, user: &str, group: &str, validity: Validity) -> Kubeconfig {
    let (root, root_key) = load_authority(machine, Path::new(PKI), "ca").unwrap();
    let identity =
        Identity { common_name: user.into(), organizations: vec![group.into()], ..Identity::default() };
    let (key, spec) = (generate(), LeafSpec { identity, usages: vec![ExtendedUsage::ClientAuth], validity });
    let certificate = pki::issue_leaf(&root, &root_key, key.public_key(), &spec).unwrap();
    let mut copy = load(machine, ADMIN);
    copy.current_user_mut()
        .unwrap()
        .embed_certificate(certificate.to_pem().as_bytes(), key.to_pem().as_bytes());
    copy
}

/// A copy from before an upgrade by kubeadm.
fn left_behind(machine: &FakeHost) -> Kubeconfig {
    with_certificate(machine, "cn-admin.conf", "system:masters", period(90, 10))
}

/// Renews `admin.conf`. Returns whether the copy has its credentials afterwards, and the warnings.
fn renew_beside(called_as: CalledAs, copy: impl FnOnce(&FakeHost) -> String) -> (bool, Vec<String>) {
    let mut node = Testbed::new(machine());
    node.called_as = called_as;
    let copy = copy(&node.machine);
    node.machine.file(COPY, copy).owned(COPY, 1000, 1001, 0o600).owned(DIRECTORY, 1000, 1001, 0o700);
    let (renewed, host) = run(&node, Selection::One("admin.conf"));
    renewed.unwrap();
    let info = host.info(Path::new(COPY)).unwrap().unwrap();
    assert_eq!((info.uid, info.gid, info.mode), (1000, 1001, 0o600));
    (load(&host, COPY).users == load(&host, ADMIN).users, node.warnings())
}

#[test]
fn a_copy_that_kubeadm_has_left_behind_follows_unless_the_name_is_kubeadm() {
    let copy = |machine: &FakeHost| left_behind(machine).render();
    assert_eq!(renew_beside(CalledAs::Kubewright, copy), (true, Vec::new()));
    assert_eq!(renew_beside(CalledAs::Kubeadm, copy), (false, Vec::new()));
}

#[test]
fn a_copy_that_is_not_safe_to_write_is_named_with_a_command() {
    let check = |copy: &dyn Fn(&FakeHost) -> String| {
        let (follows, warnings) = renew_beside(CalledAs::Kubewright, copy);
        let command = format!("sudo install --backup=numbered -m 600 -o 1000 -g 1001 {ADMIN} {COPY}");
        assert!(
            !follows && matches!(&warnings[..], [warning] if warning.ends_with(&command)),
            "{warnings:?}"
        );
    };
    check(&|machine| with_certificate(machine, "cn-admin.conf", "some:group", period(90, -1)).render());
    check(&|machine| with_certificate(machine, "cn-admin.conf", "viewers", period(90, 10)).render());
    check(&|machine| with_certificate(machine, "cn-admin.conf", "some:group", period(1, 7)).render());
    check(&|machine| format!("# mine\n{}", left_behind(machine).render()));
    check(&|machine| {
        let mut twin = left_behind(machine);
        twin.clusters.values_mut().for_each(|cluster| cluster.set_server("https://twin:1"));
        twin.render()
    });
    check(&|machine| {
        let mut without_key = left_behind(machine);
        let user = without_key.current_user_mut().unwrap();
        let certificate = user.certificate_data();
        user.embed_certificate(&certificate, generate().to_pem().as_bytes());
        without_key.render()
    });
}

#[test]
fn other_credentials_stay() {
    let check = |copy: &dyn Fn(&FakeHost) -> Kubeconfig| {
        assert_eq!(renew_beside(CalledAs::Kubewright, |it| copy(it).render()), (false, Vec::new()));
    };
    check(&|machine| with_certificate(machine, "ann", "some:group", period(90, 10)));
    check(&|machine| with_certificate(machine, "cn-admin.conf", "some:group", period(90, 9000)));
    check(&|_| load(&machine(), ADMIN));
}

#[test]
fn copies_follow_a_server_also_in_the_home_of_the_user_of_sudo() {
    const OF_CALLER: &str = "/srv/bob/.kube/config";
    const COMMENTED: &str = "/root/.kube/config";
    let mut node = Testbed::new(machine());
    node.environment.sudo_user = Some("bob".into());
    let personal = with_certificate(&node.machine, "bob", "viewers", period(90, 10));
    let mut direct = personal.clone();
    direct.clusters.values_mut().for_each(|cluster| cluster.set_server("https://forgotten:1"));
    node.machine
        .file("/etc/passwd", "bob:x:1000:1000::/srv/bob:/bin/sh\n")
        .file(OF_CALLER, personal.render())
        .file(COPY, direct.render())
        .file(COMMENTED, format!("# mine\n{}", personal.render()));
    let (outcome, host) = node.run(async |context| {
        let (copies, mut admin) = (AdminCopies::observe(context), load(context.host, ADMIN));
        admin.clusters.values_mut().for_each(|cluster| cluster.set_server("https://new:1"));
        context.host.write_file(&FileSpec::new(Path::new(ADMIN), 0o600, admin.render().as_bytes())).unwrap();
        copies
            .update_with(context, &|server| (server == "https://forgotten:1").then(|| "https://new:1".into()))
    });
    assert_eq!(outcome.updated, [COPY, OF_CALLER].map(PathBuf::from));
    for path in [COPY, OF_CALLER] {
        let copy = load(&host, path);
        assert!(copy.clusters == load(&host, ADMIN).clusters && copy.users == personal.users, "{path}");
    }
    let [warning] = outcome.left.try_into().unwrap();
    assert!(
        warning.contains(&format!("kubectl --kubeconfig {COMMENTED} config set-cluster c --server")),
        "{warning}"
    );
}

#[test]
fn only_a_file_with_nothing_but_the_administrator_is_to_be_replaced() {
    let advice = |copy: &dyn Fn(&FakeHost) -> Kubeconfig| {
        let mut machine = machine();
        let text = copy(&machine).render();
        machine.file(COPY, text);
        replacement_advice(&machine, Path::new(COPY))
    };
    let merged = |machine: &FakeHost| {
        let mut merged = left_behind(machine);
        let mut other = merged.clusters["c"].clone();
        other.set_server("https://other:1");
        merged.clusters.insert("other".into(), other);
        merged
    };
    assert!(advice(&left_behind).contains("sudo install"));
    let of_merged = advice(&merged);
    assert!(of_merged.contains("client-key-data") && !of_merged.contains("install"), "{of_merged}");
    let personal = advice(&|machine| with_certificate(machine, "ann", "viewers", period(90, 10)));
    assert!(personal.ends_with("kubeconfig user") && !personal.contains("client-key-data"), "{personal}");

    let (follows, warnings) = renew_beside(CalledAs::Kubewright, |machine| merged(machine).render());
    assert!(!follows && matches!(&warnings[..], [warning] if warning.ends_with(&of_merged)), "{warnings:?}");
}

/// Renews `admin.conf` beside an exact copy at `place`, to which [`COPY`] leads. Returns whether that copy is renewed; if not, it is named.
fn exact_copy_follows(place: &str, owner: u32) -> bool {
    let mut node = Testbed::new(machine());
    node.called_as = CalledAs::Kubewright;
    let admin = node.machine.read(Path::new(ADMIN)).unwrap().unwrap();
    node.machine.link(COPY, place).file(place, admin).owned(place, owner, owner, 0o600);
    let (renewed, host) = run(&node, Selection::One("admin.conf"));
    renewed.unwrap();
    let follows = load(&host, place).users == load(&host, ADMIN).users;
    assert_eq!(node.warnings().is_empty(), follows);
    follows
}

#[test]
fn nothing_is_written_outside_the_owner_s_own_directory() {
    assert!(exact_copy_follows(COPY, 0));
    assert!(exact_copy_follows(COPY, 1000), "`sudo mkdir` has left the directory to root");
    assert!(!exact_copy_follows("/srv/repository/config", 0));
}

#[test]
fn a_copy_behind_a_link_in_the_same_directory_follows() {
    assert!(exact_copy_follows("/home/ann/.kube/prod", 0));
}

/// Renews `admin.conf` beside an exact copy of ann, whose entry in `/etc/shadow` ends in `shadow`. Returns whether the copy follows.
fn account_follows(id: u32, shell: &str, shadow: &str, change: impl FnOnce(&mut Testbed)) -> bool {
    let mut node = Testbed::new(machine());
    node.called_as = CalledAs::Kubewright;
    let admin = node.machine.read(Path::new(ADMIN)).unwrap().unwrap();
    node.machine.file(COPY, admin).owned(COPY, id, id, 0o600);
    node.machine
        .file("/etc/passwd", format!("ann:x:{id}:{id}::/home/ann:{shell}\n"))
        .file("/etc/shadow", format!("ann:{shadow}\n"));
    change(&mut node);
    let (renewed, host) = run(&node, Selection::One("admin.conf"));
    renewed.unwrap();
    let (follows, warnings) = (load(&host, COPY).users == load(&host, ADMIN).users, node.warnings());
    assert_eq!(warnings.iter().any(|it| it.contains("gets no new credentials")), !follows, "{warnings:?}");
    follows
}

#[test]
fn locked_and_expired_accounts_get_no_credentials() {
    for (shell, shadow) in [
        ("/bin/sh", "!:19000:0:99999:7::1:"),
        ("/bin/sh", "$y$hash:19000:0:99999:7::0:"),
        ("/bin/sh", "$y$hash:100:0:90:7:30::"),
        ("/bin/sh", "!$y$hash:19000:0:99999:7:::"),
        ("/usr/sbin/nologin", "$y$hash:19000:0:99999:7:::"),
    ] {
        assert!(!account_follows(1000, shell, shadow, |_| ()), "{shell} {shadow}");
        assert!(
            !account_follows(1000, shell, shadow, |it| _ = it.machine.owned(COPY, 0, 0, 0o644)),
            "{shadow}"
        );
    }
    let unreadable = |it: &mut Testbed| _ = it.machine.unreadable("/etc/shadow", std::io::ErrorKind::Other);
    assert!(!account_follows(1000, "/bin/sh", "*:19000::::::", unreadable));
}

#[test]
fn accounts_that_work_without_a_password_get_their_credentials() {
    for shadow in ["!:19000:0:99999:7:::", "!!:19000::::::", "!*:19000::::::", "*:0:0:90:7:30:99999:"] {
        assert!(account_follows(1000, "/bin/sh", shadow, |_| ()), "{shadow}");
    }
    let locked = "!$y$hash:19000:0:99999:7:::";
    assert!(account_follows(1000, "/bin/sh", locked, |it| _ =
        it.machine.file("/home/ann/.ssh/authorized_keys", "key")));
    assert!(account_follows(1000, "/bin/sh", locked, |it| it.environment.sudo_user = Some("ann".into())));
    assert!(account_follows(0, "/bin/sh", locked, |_| ()), "root");
    assert!(account_follows(998, "/bin/false", "!:19000::::::", |_| ()), "a service");
}
