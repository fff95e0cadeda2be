//! Tests the files of each phase, which clients accept them, and how other commands handle them.

use kubeadm::CalledAs;
use kubeadm::certs::{CertsRequest, Components, Issuer, RenewRequest, Selection, check_expiration, renew};
use kubeadm::join::trust::verify_pins;
use kubeadm::join_command::cluster_address;
use kubeadm::observed::certificates::rotation::cluster_pins;
use kubeadm::testbed::Testbed;

use super::*;

const FORWARD: [Phase; 4] = [Phase::Trust, Phase::Sign, Phase::Refuse, Phase::Done];

fn admin(machine: &dyn Observe) -> Kubeconfig {
    Kubeconfig::parse(&String::from_utf8(read(machine, "/etc/kubernetes/admin.conf")).unwrap()).unwrap()
}

fn cas_of(kubeconfig: &Kubeconfig) -> Vec<Certificate> {
    Certificate::parse_all_pem(&kubeconfig.current_cluster().unwrap().1.ca_data()).unwrap()
}

fn chain_of(kubeconfig: &Kubeconfig) -> Vec<Certificate> {
    Certificate::parse_all_pem(&kubeconfig.current_user().unwrap().certificate_data()).unwrap()
}

#[test]
fn clients_of_the_old_ca_are_served_until_it_is_refused() {
    let mut machine = machine();
    let (keys, old) = (keys_for(&machine, &Root::ALL).unwrap(), admin(&machine));
    let new_ca = [keys.cas[0].certificates.to.clone()];
    for phase in FORWARD {
        enter(&mut machine, &keys, phase);
        let (served, trusted) = (certificates(&machine, "apiserver.crt"), certificates(&machine, "ca.crt"));
        let works = phase < Phase::Refuse;
        assert_eq!(
            (accepts(&cas_of(&old), &served), accepts(&trusted, &chain_of(&old))),
            (works, works),
            "{phase}"
        );
        assert!(accepts(&new_ca, &served) && accepts(&cas_of(&admin(&machine)), &served), "{phase}");
        assert!(accepts(&trusted, &chain_of(&admin(&machine))), "{phase}");
        assert!(lacking(&machine, &keys, phase).files.is_empty(), "{phase}");
    }
}

#[test]
fn etcd_members_that_have_not_restarted_accept_the_others_until_all_have() {
    let mut machine = machine();
    let (keys, loaded) = (keys_for(&machine, &Root::ALL).unwrap(), certificates(&machine, "etcd/ca.crt"));
    for phase in FORWARD {
        enter(&mut machine, &keys, phase);
        assert_eq!(
            accepts(&loaded, &certificates(&machine, "etcd/peer.crt")),
            phase != Phase::Done,
            "{phase}"
        );
    }
}

#[test]
fn only_what_reads_a_changed_file_at_its_start_restarts() {
    let restarts = |roots: &[Root], manifest: &str| {
        let mut machine = machine();
        machine.file(&Component::KubeApiServer.manifest(), manifest);
        let keys = keys_for(&machine, roots).unwrap();
        FORWARD.map(|phase| enter(&mut machine, &keys, phase).join(" ").replace("kube-", ""))
    };
    let clients = "kubelet scheduler controller-manager";
    assert_eq!(restarts(&[Root::Cluster], ""), [clients, "", "apiserver", clients]);
    assert_eq!(restarts(&[Root::FrontProxy], ""), ["", "", "", ""]);
    assert_eq!(restarts(&[Root::Etcd], ""), ["", "", "apiserver etcd", ""]);
    assert_eq!(
        restarts(&[Root::ServiceAccounts], ""),
        ["apiserver", "controller-manager apiserver", "apiserver", ""]
    );
    let hardened = "spec: {containers: [{command: [kube-apiserver, --kubelet-certificate-authority=/etc/kubernetes/pki/ca.crt]}]}";
    assert_eq!(restarts(&[Root::Cluster], hardened)[0], format!("{clients} apiserver"));
}

#[test]
fn after_each_single_file_the_controller_manager_can_start_and_the_phase_can_be_completed() {
    let mut machine = machine();
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    for phase in FORWARD {
        let mut count = 1;
        while let left @ 1.. = lacking(&machine, &keys, phase).files.len() {
            write_some(&mut machine, &keys, phase, count);
            // Half of a new pair is replaced again, so the next run must get further.
            count = if lacking(&machine, &keys, phase).files.len() < left { 1 } else { count + 1 };
            assert!(count < 5, "{phase} makes no progress");
            let manifest =
                String::from_utf8(read(&machine, &Component::KubeControllerManager.manifest())).unwrap();
            let (certificate, key) = if manifest.contains("ca-signer.pem") {
                ("ca-signer.pem", "ca-signer.pem")
            } else {
                ("ca.crt", "ca.key")
            };
            let [signer] = &certificates(&machine, certificate)[..] else {
                panic!("several signers in {phase}")
            };
            assert!(signer.matches_key(&PrivateKey::from_pem(&read(&machine, key)).unwrap()));
            assert_eq!(*signer == keys.cas[0].certificates.to, phase > Phase::Trust);
        }
    }
    assert_eq!(read(&machine, &Component::KubeControllerManager.manifest()), MANIFEST.as_bytes());
}

#[test]
fn an_abort_from_any_phase_gives_the_old_keys_back() {
    for reached in 1..FORWARD.len() {
        let mut machine = machine();
        let files = |machine: &FakeHost| {
            ["ca.crt", "ca.key", "etcd/ca.crt", "sa.pub", "sa.key"].map(|name| read(machine, name))
        };
        let (before, old, mut keys) =
            (files(&machine), admin(&machine), keys_for(&machine, &Root::ALL).unwrap());
        FORWARD[..reached].iter().for_each(|phase| drop(enter(&mut machine, &keys, *phase)));
        let loaded = certificates(&machine, "etcd/ca.crt");
        keys.abort().unwrap();
        let restarts = enter(&mut machine, &keys, Phase::Trust);
        assert_eq!(restarts.contains(&"etcd"), FORWARD[reached - 1] == Phase::Refuse);
        assert!(accepts(&loaded, &certificates(&machine, "etcd/peer.crt")));
        for phase in FORWARD {
            enter(&mut machine, &keys, phase);
            assert!(accepts(&cas_of(&old), &certificates(&machine, "apiserver.crt")));
            assert!(accepts(&certificates(&machine, "ca.crt"), &chain_of(&old)));
        }
        assert_eq!(files(&machine), before);
    }
}

#[test]
fn what_others_have_signed_or_added_stays() {
    let mut machine = machine();
    let (other, further_key) = (issue_ca("company", 1000), generate().public_key().to_pem());
    put_pair(&mut machine, "front-proxy-client", &issue_leaf("own", &other));
    let public_keys = [read(&machine, "sa.pub"), further_key.clone().into_bytes()].concat();
    machine.file(&format!("{PKI}/sa.pub"), public_keys);
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    assert_eq!(
        lacking(&machine, &keys, Phase::Trust).foreign,
        [Path::new(PKI).join("front-proxy-client.crt")]
    );
    FORWARD.iter().for_each(|phase| drop(enter(&mut machine, &keys, *phase)));
    assert!(accepts(&[other.0], &certificates(&machine, "front-proxy-client.crt")));
    assert!(String::from_utf8(read(&machine, "sa.pub")).unwrap().contains(&further_key));
}

fn request() -> CertsRequest {
    CertsRequest { config: Some("/config.yaml".into()), certificates: PKI.into(), kubeconfig: "/none".into() }
}

/// A node that signs with the new keys.
fn signing() -> (FakeHost, Keys) {
    let mut machine = machine();
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    enter(&mut machine, &keys, Phase::Sign);
    let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: 10.0.0.5}\n---\n\
                  apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n\
                  encryptionAlgorithm: ECDSA-P256\n";
    machine.file("/config.yaml", config);
    (machine, keys)
}

#[test]
fn certificates_that_are_renewed_meanwhile_fit_the_phase() {
    let (machine, keys) = signing();
    let (before, testbed) = (certificates(&machine, "apiserver.crt"), Testbed::new(machine));
    let all = RenewRequest {
        certificates: request(),
        selection: Selection::All,
        issuer: Issuer::Authorities,
        components: Components::Left,
    };
    let (renewed, host) = testbed.run(async |context| renew(context, &all).await);
    renewed.unwrap();
    assert_ne!(certificates(&host, "apiserver.crt"), before);
    let differing = changes(&host, Path::new(PKI), &keys, Phase::Sign, false).unwrap().files;
    assert_eq!(differing.iter().map(|file| &file.path).collect::<Vec<_>>(), [] as [&Path; 0]);
}

#[test]
fn a_kubelet_certificate_of_the_old_ca_is_known_as_the_clusters() {
    let mut machine = machine();
    let kubelet = read(&machine, "/etc/kubernetes/kubelet.conf");
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    enter(&mut machine, &keys, Phase::Sign);
    machine
        .file("/etc/kubernetes/kubelet.conf", kubelet)
        .file("/config.yaml", read(&signing().0, "/config.yaml"));
    let mut testbed = Testbed::new(machine);
    testbed.called_as = CalledAs::Kubewright;
    let (found, _) = testbed
        .run(async |context| check_expiration(context, &request(), kubeadm::certs::Story::Untold).await);
    let kubelet =
        found.unwrap().all().find(|one| one.name == "kubelet.conf").map(|one| format!("{:?}", one.state));
    assert!(kubelet.unwrap().contains("Some(\"ca\")"));
}

#[test]
fn the_hash_of_either_ca_lets_a_node_join() {
    let (machine, keys) = signing();
    let (ca, published) = (&keys.cas[0].certificates, admin(&machine));
    let [old, new] = [&ca.from, &ca.to].map(|ca| ca.public_key().pin());
    let trusted = |published: &Kubeconfig, pin| {
        verify_pins(published.clone(), &[pin], CalledAs::Kubewright).map(|it| cas_of(&it))
    };
    assert_eq!(trusted(&published, old).unwrap(), [ca.to.clone(), ca.bridge.clone(), ca.from.clone()]);
    assert_eq!(trusted(&published, new).unwrap(), [ca.to.clone(), ca.bridge.clone()]);
    let printed = cluster_address(&machine, Path::new("/etc/kubernetes/admin.conf")).unwrap().pins;
    assert_eq!(printed, [new, old].map(|pin| pin.to_string()));

    // An attacker with a stolen token adds a CA, either next to the others or as the issuer of a bridge.
    let (own, own_key) = issue_ca("own", 100);
    let with = |cas: &[&Certificate]| {
        let mut forged = published.clone();
        let bundle: String = cas.iter().map(|ca| ca.to_pem()).collect();
        forged.clusters.values_mut().for_each(|cluster| cluster.embed_ca(bundle.as_bytes()));
        forged
    };
    assert!(trusted(&with(&[&ca.to, &ca.bridge, &ca.from, &own]), old).is_err());
    let bridge = pki::issue_bridge(&ca.to, &own, &own_key).unwrap();
    assert!(!trusted(&with(&[&ca.to, &bridge, &own]), new).unwrap().contains(&own));
    assert!(
        trusted(
            &with(&[&own, &pki::issue_bridge(&own, &ca.to, &keys.cas[0].to_key).unwrap(), &ca.from]),
            old
        )
        .is_err()
    );
}

#[test]
fn a_node_is_known_by_the_replaced_ca_too() {
    let mut machine = machine();
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    let ca = &keys.cas[0].certificates;
    let [old, new] = [&ca.from, &ca.to].map(|ca| ca.public_key().pin().to_string());
    for phase in FORWARD {
        enter(&mut machine, &keys, phase);
        let pins = cluster_pins(&machine, Path::new(PKI));
        assert!(pins[0] == new && pins.contains(&old), "{phase}");
    }
    // Clusters that trust each other's CAs are still two clusters.
    machine.file(&format!("{PKI}/ca.crt"), ca.to.to_pem() + &issue_ca("neighbour", 10).0.to_pem());
    assert_eq!(cluster_pins(&machine, Path::new(PKI)), [new, old]);
}

#[test]
fn etcd_does_not_rely_on_a_ca_that_expires_soon() {
    let mut machine = machine();
    put_pair(&mut machine, "etcd/ca", &issue_ca("etcd-ca", 30 * 24));
    let keys = keys_for(&machine, &[Root::Etcd]).unwrap();
    assert_eq!(enter(&mut machine, &keys, Phase::Trust), ["kube-apiserver", "etcd"]);
}
