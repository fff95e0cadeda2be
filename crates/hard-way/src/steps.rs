//! The steps as data: the name, the explanation and the actions of each.

use std::net::IpAddr;
use std::path::PathBuf;

use cluster::artifacts::kubeconfig_files::{NODE_USER_PREFIX, NODES_GROUP};
use cluster::artifacts::layout::KUBELET_DIR;
use host::service::ServiceManager;
use kubeadm::actions::bundled::layout::LOCAL_PROGRAMS;
use kubeadm::kubeconfig_user::MakeRequest;
use pki::{ExtendedUsage, Identity};

use super::action::Action;
use super::certificate::NewCertificate;
use super::check::Check;
use super::error::HardWayError;
use super::files::{
    DROP_IN, KUBE_PROXY, KUBELET, boot_link, kube_proxy_config, kube_proxy_service, kubelet_config,
    kubelet_service, service_file,
};
use super::programs::Programs;
use super::worker::{CA_CERTIFICATE, KUBE_PROXY_DIR, KUBELET_KUBECONFIG, KUBERNETES_DIR, Worker};

/// One step of setting up a worker.
#[derive(Clone, Copy, Debug)]
pub struct Step {
    /// The subcommand that runs only this step.
    pub name: &'static str,
    /// What the step does, in a few words.
    pub title: &'static str,
    /// Why a worker needs the step.
    pub why: &'static str,
    pub(super) place: Place,
    /// The file whose existence shows that the step is done.
    pub(super) made: Option<fn(&Worker) -> PathBuf>,
    pub(super) actions: fn(&Worker) -> Result<Vec<Action>, HardWayError>,
}

/// Where a step runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// On the machine that has the CA key.
    Authority,
    /// On the machine that becomes a worker.
    Worker,
}

/// The steps that set up a worker, in order, followed by the step that undoes them.
pub const STEPS: [Step; 10] = [
    Step {
        name: "cert",
        title: "Create the certificates of kubelet and kube-proxy",
        why: "\
The API server knows its clients by their certificates: CN is the name of the user, O is its group. A kubelet must be
the user system:node:NAME in the group system:nodes. Then the Node authorizer lets it read what its own Pods need, and
nothing else. The kubelet also serves logs with this certificate, which therefore contains the name and the address of
the machine. kube-proxy is another user, with other rights. This step runs where the key of the CA is.",
        place: Place::Authority,
        made: Some(|worker| worker.made("kube-proxy.crt")),
        actions: cert,
    },
    Step {
        name: "kubeconfig",
        title: "Create the kubeconfig files of kubelet and kube-proxy",
        why: "\
A kubeconfig file contains everything that a client needs: the address of the API server, the CA by which it
recognizes this server, and its own certificate and key.",
        place: Place::Authority,
        made: Some(|worker| worker.made("kube-proxy.kubeconfig")),
        actions: kubeconfig,
    },
    Step {
        name: "fetch",
        title: "Take kubelet, kube-proxy and kubectl out of a bundle",
        why: "\
All three are single files without dependencies. They should have the version of the control plane; the kubelet may be
up to three minor versions older, but never newer. A bundle has kube-proxy only as an image, so the program is taken
out of the layers of this image.",
        place: Place::Worker,
        made: Some(|worker| worker.made("kube-proxy")),
        actions: fetch,
    },
    Step {
        name: "dirs",
        title: "Create the directories",
        why: "\
The kubelet finds network plugins in /opt/cni/bin and their configuration in /etc/cni/net.d. The other directories
keep what kubelet and kube-proxy need. This step also notes what exists already, so that 'remove' keeps it.",
        place: Place::Worker,
        made: None,
        actions: dirs,
    },
    Step {
        name: "place",
        title: "Install programs, certificates and kubeconfig files",
        why: "\
Keys and kubeconfig files are readable only for root: whoever can read them can act as this node.",
        place: Place::Worker,
        made: None,
        actions: place,
    },
    Step {
        name: "kubelet",
        title: "Configure the kubelet and its service",
        why: "\
The kubelet has a port of its own, which can start programs in every container of the machine. So it refuses anonymous
clients, accepts certificates of the CA and tokens that the API server confirms, and asks the API server what each
client may do. If a package has installed a drop-in for kubeadm, it is masked: it would start the kubelet with the
files of kubeadm.",
        place: Place::Worker,
        made: None,
        actions: kubelet,
    },
    Step {
        name: "proxy",
        title: "Configure kube-proxy and its service",
        why: "\
A Service has an address that no machine has. kube-proxy writes the rules with which the kernel sends each connection
to such an address to one of the Pods behind it.",
        place: Place::Worker,
        made: None,
        actions: proxy,
    },
    Step {
        name: "start",
        title: "Start the services, now and at every boot",
        why: "\
The kubelet creates the Node object itself when it first reaches the API server. Nobody has to add the node to the
cluster.",
        place: Place::Worker,
        made: None,
        actions: start,
    },
    Step {
        name: "verify",
        title: "Check that the worker belongs to the cluster",
        why: "\
If a worker does not join, it is nearly always one of four causes: its certificate is for another name, it was signed
by another CA, the CA has expired, or the API server runs without the Node authorizer. A new node is NotReady until it
has a network plugin.",
        place: Place::Worker,
        made: None,
        actions: verify,
    },
    Step {
        name: "remove",
        title: "Remove the worker from this machine",
        why: "\
Stops both services and all Pods, and deletes what the other steps have created. What was there before stays. The Node
object remains in the cluster; an administrator deletes it with 'kubectl delete node NAME'.",
        place: Place::Worker,
        made: None,
        actions: remove,
    },
];

/// The step that undoes the others.
pub(super) const REMOVE: &str = "remove";

const SERVING: &[ExtendedUsage] = &[ExtendedUsage::ServerAuth, ExtendedUsage::ClientAuth];
/// kube-proxy's user name, to which the default RBAC rules grant its permissions.
const KUBE_PROXY_USER: &str = "system:kube-proxy";
const KUBE_PROXY_GROUP: &str = "system:node-proxier";

fn cert(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let address: IpAddr = worker.address.ok_or(HardWayError::NoAddress)?;
    let certificate = |stem: &str, identity, usages| {
        Action::Certificate(NewCertificate {
            stem: worker.made(stem),
            identity,
            usages,
            authority: worker.authority.clone(),
            authority_key: worker.authority_key.clone(),
            days: worker.days,
        })
    };
    let node = Identity {
        common_name: format!("{NODE_USER_PREFIX}{}", worker.name),
        organizations: vec![NODES_GROUP.into()],
        dns_names: vec![worker.name.clone()],
        ip_addresses: vec![address],
    };
    let proxy = Identity {
        common_name: KUBE_PROXY_USER.into(),
        organizations: vec![KUBE_PROXY_GROUP.into()],
        ..Identity::default()
    };
    Ok(vec![
        Action::Directory { path: worker.directory.clone(), mode: 0o700 },
        Action::Install { from: worker.authority.clone(), to: worker.made("ca.crt"), mode: 0o644 },
        certificate(&worker.name, node, SERVING),
        certificate(KUBE_PROXY, proxy, &[ExtendedUsage::ClientAuth]),
    ])
}

fn kubeconfig(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let server = worker.server.as_ref().ok_or(HardWayError::NoServer)?;
    let of = |stem: &str, user: String| {
        Action::Kubeconfig(MakeRequest {
            file: worker.made(&format!("{stem}.kubeconfig")),
            server: server.clone(),
            authority: worker.made("ca.crt"),
            certificate: worker.made(&format!("{stem}.crt")),
            key: worker.made(&format!("{stem}.key")),
            cluster: "kubernetes".into(),
            cluster_is_named: true,
            user: Some(user),
            context: Some("default".into()),
        })
    };
    let node = format!("{NODE_USER_PREFIX}{}", worker.name);
    Ok(vec![of(&worker.name, node), of(KUBE_PROXY, KUBE_PROXY_USER.into())])
}

fn fetch(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let bundle = worker.bundle.clone().ok_or(HardWayError::NoBundle)?;
    let (pin, directory) = (worker.pin.clone(), worker.directory.clone());
    Ok(vec![Action::Programs(Programs { bundle, pin, directory })])
}

/// The directories to create, parents first.
const DIRECTORIES: [&str; 5] =
    ["/etc/cni/net.d", "/opt/cni/bin", KUBELET_DIR, KUBE_PROXY_DIR, "/var/run/kubernetes"];

fn dirs(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let directory = |path: &str| Action::Directory { path: path.into(), mode: 0o755 };
    let mut actions = vec![directory(KUBERNETES_DIR), Action::Note { paths: removed(worker) }];
    actions.extend(DIRECTORIES.into_iter().map(directory));
    Ok(actions)
}

fn place(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let install = |from: PathBuf, to: String, mode| Action::Install { from, to: to.into(), mode };
    let name = &worker.name;
    let mut actions = vec![
        install(worker.made("ca.crt"), CA_CERTIFICATE.into(), 0o644),
        install(worker.own("crt"), format!("{KUBELET_DIR}/{name}.crt"), 0o644),
        install(worker.own("key"), format!("{KUBELET_DIR}/{name}.key"), 0o600),
        install(worker.own("kubeconfig"), KUBELET_KUBECONFIG.into(), 0o600),
        install(worker.made("kube-proxy.kubeconfig"), format!("{KUBE_PROXY_DIR}/kubeconfig"), 0o600),
    ];
    actions.extend(
        PLACED.map(|program| install(worker.made(program), format!("{LOCAL_PROGRAMS}/{program}"), 0o755)),
    );
    Ok(actions)
}

const PLACED: [&str; 3] = [KUBELET, KUBE_PROXY, "kubectl"];

fn kubelet(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let path = format!("{KUBELET_DIR}/kubelet-config.yaml").into();
    let config = Action::Write { path, mode: 0o644, content: kubelet_config(worker) };
    Ok(std::iter::once(config).chain(kubelet_service(worker)).collect())
}

fn proxy(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let path = format!("{KUBE_PROXY_DIR}/kube-proxy-config.yaml").into();
    let config = Action::Write { path, mode: 0o644, content: kube_proxy_config(worker) };
    Ok(vec![config, kube_proxy_service(worker)])
}

fn start(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let manager = worker.manager;
    Ok([KUBELET, KUBE_PROXY].map(|service| Action::Start { service, manager }).into())
}

fn verify(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let name = &worker.name;
    let checks = [
        Check::Name { node: name.clone() },
        Check::Authority,
        Check::Member { node: name.clone() },
        Check::Port { node: name.clone() },
    ];
    Ok(checks.map(Action::Check).into())
}

fn remove(worker: &Worker) -> Result<Vec<Action>, HardWayError> {
    let manager = worker.manager;
    let mut actions = vec![Action::RequireNote];
    actions.extend([KUBELET, KUBE_PROXY].map(|service| Action::Stop { service, manager }));
    actions.extend([
        Action::EndPods { cri_socket: worker.cri_socket.clone() },
        Action::Unmount(KUBELET_DIR),
        Action::RemoveCgroups { manager },
        Action::RemoveRules,
        Action::Remove { paths: removed(worker) },
    ]);
    actions.push(Action::GiveBack { service: KUBELET, manager, link: boot_link(manager, KUBELET) });
    actions.push(Action::Forget { directory: KUBERNETES_DIR });
    Ok(actions)
}

/// The state that the kubelet leaves in its directory. It is removed separately if the directory existed before.
const STATE: [&str; 11] = [
    "*_state",
    "checkpoints",
    "device-plugins",
    "image_manager",
    "pki",
    "plugins",
    "plugins_registry",
    "pod-resources",
    "pods",
    "pods-api",
    "usernamespaces",
];

/// The parents of the steps' directories, and the directories that the kubelet and network plugins create.
const BY_SERVICES: [&str; 4] = ["/opt/cni", "/etc/cni", "/var/lib/cni", "/usr/libexec/kubernetes"];

/// Everything that the steps and the services create, with the content of a directory before the directory.
fn removed(worker: &Worker) -> Vec<PathBuf> {
    let name = &worker.name;
    let own =
        [format!("{name}.crt"), format!("{name}.key"), "kubeconfig".into(), "kubelet-config.yaml".into()];
    let in_kubelet = own.map(|file| format!("{KUBELET_DIR}/{file}"));
    let state = STATE.map(|file| format!("{KUBELET_DIR}/{file}"));
    let programs = PLACED.map(|program| format!("{LOCAL_PROGRAMS}/{program}"));
    let files = in_kubelet.into_iter().chain(state).chain(programs).chain([CA_CERTIFICATE.to_owned()]);
    let mut paths: Vec<PathBuf> = files.map(PathBuf::from).collect();
    for service in [KUBELET, KUBE_PROXY] {
        paths.extend([service_file(worker.manager, service), boot_link(worker.manager, service)]);
    }
    if worker.manager == ServiceManager::Systemd {
        let drop_in = PathBuf::from(DROP_IN);
        let directory = drop_in.parent().map(PathBuf::from);
        paths.push(drop_in);
        paths.extend(directory);
    }
    paths.extend(DIRECTORIES.map(PathBuf::from));
    paths.extend(BY_SERVICES.map(PathBuf::from));
    paths
}
