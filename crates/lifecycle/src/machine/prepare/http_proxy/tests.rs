use cluster::artifacts::layout::KUBELET_CONFIG;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::FakeHost;

use super::apt::{CREDENTIALS, SETTINGS};
use super::*;
use crate::machine::prepare::step::Content;

const URL: &str = "http://ann:hunter2@proxy:3128";
const RESTART: &str = "start containerd";

/// A host with apt, on which containerd runs with these properties of its unit.
fn host_with_containerd(properties: &str) -> FakeHost {
    let mut host = FakeHost::ready();
    host.programs.insert("apt-get");
    host.sockets.insert("/var/run/containerd/containerd.sock");
    host.unit(CONTAINERD, "/usr/bin/containerd", properties);
    host
}

fn planned(host: &FakeHost, url: &str) -> ProxyPlan {
    let setting = HttpProxySetting::parse(url, None, &[]).unwrap();
    Testbed::new(host.clone()).run(async |context| ProxyPlan::observe(context, &setting)).0.unwrap()
}

fn sentences(plan: &ProxyPlan) -> Vec<String> {
    plan.steps.iter().map(Step::sentence).collect()
}

/// Gives the host the files of a plan.
fn write_files(host: &mut FakeHost, plan: &ProxyPlan) {
    for step in &plan.steps {
        if let Step::Write { path, mode, content: Content::Made(content) } = step {
            let path = path.to_string_lossy();
            host.file(&path, content).owned(&path, 0, 0, *mode);
        }
    }
}

#[test]
fn only_root_can_read_the_password() {
    let plan = planned(&host_with_containerd(""), URL);
    let mut private = Vec::new();
    for step in &plan.steps {
        if let Step::Write { path, mode, content: Content::Made(content) } = step
            && String::from_utf8_lossy(content).contains("hunter2")
        {
            private.push((path.to_str().unwrap(), *mode));
        }
    }
    assert_eq!(private, [(STORED, 0o600), (CREDENTIALS, 0o600)]);
}

#[test]
fn containerd_restarts_only_if_its_proxy_changes() {
    let mut host = host_with_containerd("");
    let first = planned(&host, URL);
    let write = |path| format!("write {path}");
    assert_eq!(
        sentences(&first),
        [write(STORED), write(DROP_IN), write(CREDENTIALS), write(SETTINGS), RESTART.into()]
    );
    write_files(&mut host, &first);
    assert_eq!(sentences(&planned(&host, URL)), [""; 0]);
    assert_eq!(
        sentences(&planned(&host, "ann:other@proxy:3128")),
        [write(STORED), write(CREDENTIALS), RESTART.into()]
    );
    let remove = |path| format!("remove {path}");
    assert_eq!(
        sentences(&planned(&host, "none")),
        [remove(STORED), remove(DROP_IN), remove(CREDENTIALS), remove(SETTINGS), RESTART.into()]
    );
    host.file(SETTINGS, "");
    assert_eq!(sentences(&planned(&host, URL)), [write(SETTINGS)]);
}

#[test]
fn the_stored_proxy_is_read_back_as_it_was_given() {
    let mut host = host_with_containerd("");
    write_files(&mut host, &planned(&host_with_containerd(""), "http://CORP%5Cann:p%22%24w@proxy:3128"));
    let (plan, _) = Testbed::new(host).run(async |context| ProxyPlan::of_stored(context));
    assert_eq!(sentences(&plan.unwrap().unwrap()), [""; 0]);
}

#[test]
fn a_proxy_that_the_administrator_has_given_to_containerd_stays() {
    let check = |host: &FakeHost| {
        let plan = planned(host, URL);
        assert_eq!(plan.exemption, Some(RuntimeExemption::OwnProxy));
        assert_eq!(sentences(&plan), [STORED, CREDENTIALS, SETTINGS].map(|path| format!("write {path}")));
    };
    check(&host_with_containerd("Environment=https_proxy=socks5://own:1080"));
    check(
        host_with_containerd("EnvironmentFiles=/etc/environment (ignore_errors=no)")
            .file("/etc/environment", "HTTPS_PROXY=own:1\n"),
    );
    check(host_with_containerd("MainPID=7").file("/proc/7/environ", "A=b\0HTTPS_PROXY=own:1\0"));
}

#[test]
fn a_public_network_of_the_host_is_reached_directly() {
    let mut host = host_with_containerd("");
    host.addresses = vec![[203, 0, 113, 5].into()];
    host.routes = vec![(([0, 0, 0, 0].into(), 0), "eth0")];
    assert_eq!(planned(&host, URL).setting.proxy().unwrap().direct().last().unwrap(), "203.0.113.0/24");
}

#[test]
fn a_node_exempts_the_endpoint_and_the_first_services_of_its_cluster() {
    let mut host = FakeHost::ready();
    host.file(KUBELET_CONFIG, "clusterDNS: [198.18.0.10]\nclusterDomain: prod.example\n").file(
        KUBELET_KUBECONFIG,
        "current-context: a\ncontexts: [{name: a, context: {cluster: b}}]\nclusters: [{name: b, cluster: {server: 'https://api.example:6443'}}]",
    );
    let setting = HttpProxySetting::parse(URL, None, &[]).unwrap().with_direct(own_cluster(&host).unwrap());
    assert_eq!(setting.proxy().unwrap().own_direct(), ["198.18.0.0/28", ".prod.example", "api.example"]);
}
