//! Tests of the rule for the kubeconfig that the user's `kubectl` reads.

use std::time::Duration;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use kubeadm::testbed::api::{Api, status};

use super::this_node::{authority, kubeconfig};
use super::*;
use crate::doctor::kubectl_config::KubectlAnswer;

const OWN: &str = "/root/.kube/config";

/// A control-plane node on which `kubectl` reads these files, a week after all certificates were issued for a day.
fn a_week_later(files: &[(&str, String)]) -> Case {
    let mut case = healthy();
    case.now += jiff::SignedDuration::from_hours(7 * 24);
    case.status.has_control_plane = true;
    case.kubelet.config["staticPodPath"] = json!("/etc/kubernetes/manifests");
    let mut admin = kubeconfig(&authority(), "admin");
    admin.users.clear();
    case.machine.file(ADMIN_KUBECONFIG, admin.render());
    for (path, text) in files {
        case.machine.file(path, text);
        case.kubeconfigs.push(path.into());
    }
    case
}

#[test]
fn an_expired_copy_is_an_error_only_if_it_names_this_cluster() {
    let found = faults(a_week_later(&[(OWN, kubeconfig(&authority(), "viewer").render())]));
    assert_eq!((found[0].code.0, found[0].fix.is_some()), ("doctor.kubeconfig-expired", false));
    let mut own = kubeconfig(&authority(), "kubernetes-admin");
    let found = faults(a_week_later(&[(OWN, own.render())]));
    assert_eq!((found[0].code.0, found[0].fix.is_some()), ("doctor.kubeconfig-expired", true));
    own.clusters.values_mut().for_each(|cluster| cluster.set_server("https://elsewhere:6443"));
    assert_eq!(faults(a_week_later(&[(OWN, own.render())])), []);
}

#[test]
fn a_list_is_merged_as_kubectl_does() {
    let own = kubeconfig(&authority(), "admin");
    let (mut clusters, mut users) = (own.clone(), own);
    clusters.users.clear();
    users.clusters.clear();
    users.current_context = "ignored".into();
    let mut case = a_week_later(&[("/root/clusters", clusters.render()), ("/root/users", users.render())]);
    case.kubeconfigs.insert(0, "/root/missing".into());
    let found = faults(case);
    assert!(found[0].message.contains("/root/users has expired") && found[0].fix.is_none(), "{found:?}");
}

#[test]
fn a_plugin_is_not_run_and_not_seen() {
    let mut own = kubeconfig(&authority(), "admin");
    own.users.clear();
    let mut document = yaml::parse(&own.render()).unwrap().root.to_json();
    let exec = json!({ "apiVersion": "client.authentication.k8s.io/v1", "command": "/nowhere/plugin" });
    document["users"] = json!([{ "name": "admin", "user": { "exec": exec } }]);
    let (found, unseen) = diagnosis(a_week_later(&[(OWN, document.to_string())]));
    assert_eq!(found, []);
    assert!(matches!(&unseen[..], [line] if line.contains("plugin")), "{unseen:?}");
}

#[test]
fn credentials_that_the_server_refuses_are_found() {
    let api = Api::start(|_| status(401, "Unauthorized"));
    let mut machine = FakeHost::ready();
    machine.file(ADMIN_KUBECONFIG, api.kubeconfig("")).file(OWN, api.kubeconfig(""));
    let (answer, _) = Testbed::new(machine).run(async |context| {
        let mut own =
            KubectlConfig::load(context.host, &[OWN.into()], FileReferences::Followed).unwrap().unwrap();
        own.ask(Duration::from_secs(600)).await;
        own.answer
    });
    assert!(matches!(answer, KubectlAnswer::Refused(_)), "{answer:?}");
}

#[test]
fn under_sudo_a_kubeconfig_of_the_person_that_cannot_be_read_is_not_seen() {
    let mut machine = FakeHost::ready();
    machine.file("/etc/passwd", "person:x:1000:1000::/srv/person:/bin/sh\n");
    machine.unreadable("/srv/person/.kube/config", std::io::ErrorKind::PermissionDenied);
    let environment = kubeadm::Environment { sudo_user: Some("person".into()), ..Default::default() };
    let failed = FailedObservations::default();
    crate::doctor::kubectl_config::files(&machine, &environment, &failed);
    assert!(matches!(&failed.lines()[..], [line] if line.contains("works with /srv/person/.kube/config")));
}
