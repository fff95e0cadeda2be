//! Checks that a worker is a working member of its cluster. Each check has its own diagnosis.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::kubeconfig_files::{NODE_USER_PREFIX, NODES_GROUP};
use cluster::artifacts::layout::KUBELET_DIR;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use cluster::ports::KUBELET_PORT;
use host::Observe;
use kubeadm::Context;
use kubeadm::certs::stored::load_kubeconfig;
use kubeadm::observed::certificates::files::load_chain;
use kubeadm::observed::node_object::is_ready;
use pki::{Certificate, ExtendedUsage};
use serde_json::Value;

use super::error::HardWayError;
use super::worker::{CA_CERTIFICATE, KUBELET_KUBECONFIG};

/// Timeout for a new kubelet to register, which normally takes seconds.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for a new kubelet to listen on its port, which it does before it registers.
const KUBELET_LISTEN_TIMEOUT: Duration = Duration::from_secs(30);

/// One check of a worker.
#[derive(Clone, Debug)]
pub(super) enum Check {
    /// The certificate is for this node.
    Name { node: String },
    /// The CA has signed the certificate, and neither has expired.
    Authority,
    /// The node is registered, and the API server authorizes it as a node.
    Member { node: String },
    /// The kubelet refuses anonymous clients.
    Port { node: String },
}

impl Check {
    pub fn shell(&self) -> String {
        match self {
            Self::Name { node } => {
                format!("openssl x509 -in {KUBELET_DIR}/{node}.crt -noout -subject -enddate\n")
            }
            Self::Authority => format!("openssl verify -CAfile {CA_CERTIFICATE} {KUBELET_DIR}/*.crt\n"),
            Self::Member { node } => {
                let seconds = REGISTRATION_TIMEOUT.as_secs();
                format!(
                    "timeout {seconds} sh -c 'until kubectl --kubeconfig {KUBELET_KUBECONFIG} get node {node}; do sleep 1; done'\n"
                )
            }
            Self::Port { node } => format!(
                "[ \"$(curl -s --retry {} --retry-delay 1 --retry-connrefused --cacert {CA_CERTIFICATE} \\\n    \
                 --resolve {node}:{KUBELET_PORT}:127.0.0.1 --output /dev/null --write-out '%{{http_code}}' https://{node}:{KUBELET_PORT}/pods)\" = 401 ]\n",
                KUBELET_LISTEN_TIMEOUT.as_secs()
            ),
        }
    }

    /// Runs the check, and returns a sentence about what it found.
    pub async fn run(&self, context: Context<'_>) -> Result<String, HardWayError> {
        match self {
            Self::Name { node } => name(context.host, node),
            Self::Authority => authority(context),
            Self::Member { node } => member(context, node).await,
            Self::Port { node } => port(context, node).await,
        }
    }
}

fn credentials(host: &dyn Observe) -> Result<(Kubeconfig, Certificate, Vec<Certificate>), HardWayError> {
    let kubeconfig = load_kubeconfig(host, Path::new(KUBELET_KUBECONFIG))?;
    let pem = kubeconfig.current_user().map(|user| user.certificate_data()).unwrap_or_default();
    let mut all = Certificate::parse_all_pem(&pem).map_err(|e| HardWayError::Credentials(Box::new(e)))?;
    let others = all.split_off(1);
    Ok((kubeconfig, all.swap_remove(0), others))
}

fn name(host: &dyn Observe, node: &str) -> Result<String, HardWayError> {
    let (_, certificate, _) = credentials(host)?;
    let wanted = format!("{NODE_USER_PREFIX}{node}");
    let is_node = certificate.organizations().any(|group| group == NODES_GROUP);
    if certificate.common_name() == wanted && is_node {
        Ok(format!("the kubelet's certificate is for {wanted}"))
    } else {
        Err(HardWayError::WrongName {
            found: certificate.subject().to_string(),
            wanted: format!("CN={wanted},O={NODES_GROUP}"),
        })
    }
}

fn authority(context: Context<'_>) -> Result<String, HardWayError> {
    let now = context.clock.now();
    let path = Path::new(CA_CERTIFICATE);
    let (root, _) = load_chain(context.host, path).map_err(HardWayError::Authority)?;
    if now > root.not_after() {
        return Err(HardWayError::ExpiredAuthority { path: path.into(), end: root.not_after() });
    }
    let (_, certificate, others) = credentials(context.host)?;
    if now > certificate.not_after() {
        return Err(HardWayError::Expired { end: certificate.not_after() });
    }
    pki::verify_chain(&certificate, &others, &root, now, &[ExtendedUsage::ClientAuth]).map_err(|e| {
        HardWayError::WrongAuthority(format!(
            "the CA {CA_CERTIFICATE} has not signed the kubelet's certificate: {e}"
        ))
    })?;
    Ok(format!("it was signed by the CA, and is valid until {}", certificate.not_after()))
}

async fn member(context: Context<'_>, node: &str) -> Result<String, HardWayError> {
    let (kubeconfig, ..) = credentials(context.host)?;
    let client = Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?;
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from)?.named(node);
    let deadline = Deadline::after(REGISTRATION_TIMEOUT);
    let mut poll = Poll::shared();
    loop {
        match client.find(&path).await {
            Ok(Some(found)) => return Ok(readiness(node, &found)),
            Err(e @ ApiError::Untrusted { .. }) => {
                let server = client.address();
                return Err(HardWayError::WrongAuthority(format!(
                    "the API server {server} has a certificate of another CA: {e}"
                )));
            }
            Err(e) if e.is_unauthorized() => {
                return Err(HardWayError::WrongAuthority(
                    "the API server does not accept the kubelet's certificate: it trusts another CA".into(),
                ));
            }
            Err(e) if e.is_forbidden() => {
                return Err(HardWayError::NoNodeAuthorizer { node: node.to_owned() });
            }
            Ok(None) | Err(ApiError::Unreachable { .. }) if poll.pause(deadline).await => {}
            Ok(None) => {
                return Err(HardWayError::Unregistered {
                    node: node.to_owned(),
                    seconds: REGISTRATION_TIMEOUT.as_secs(),
                });
            }
            Err(e) => return Err(e.into()),
        }
    }
}

fn readiness(node: &str, found: &Value) -> String {
    if is_ready(found) {
        return format!("node {node} is Ready");
    }
    format!(
        "node {node} has registered. It is NotReady until it has a network plugin: kubewright network apply, on a \
         control-plane node"
    )
}

/// Checks that the kubelet refuses anonymous requests. The node's own certificate authenticates, but has no
/// permissions here.
async fn port(context: Context<'_>, node: &str) -> Result<String, HardWayError> {
    let (kubeconfig, ..) = credentials(context.host)?;
    let (deadline, mut poll) = (Deadline::after(KUBELET_LISTEN_TIMEOUT), Poll::shared());
    let answer = loop {
        match ask_kubelet(context.host, node, &Credentials::None).await? {
            Err(ApiError::Unreachable { .. }) if poll.pause(deadline).await => {}
            answer => break answer,
        }
    };
    match answer {
        Ok(_) => return Err(HardWayError::OpenKubelet),
        Err(e @ ApiError::Unreachable { .. }) => return Err(HardWayError::SilentKubelet(e)),
        Err(e) if e.is_unauthorized() => {}
        Err(e) => return Err(e.into()),
    }
    let known = kubeconfig.current_user().map_or(Credentials::None, |user| Credentials::Certificate {
        certificate: user.certificate_data(),
        key: user.key_data(),
    });
    match ask_kubelet(context.host, node, &known).await? {
        Err(e) if e.is_unauthorized() => Err(HardWayError::WrongAuthority(
            "the kubelet does not accept certificates of the CA; see authentication.x509.clientCAFile in its configuration".into(),
        )),
        Err(e) if !e.is_forbidden() => Err(e.into()),
        _ => Ok("the kubelet refuses strangers, and knows clients of the CA".into()),
    }
}

/// Requests `/pods` from the local kubelet.
async fn ask_kubelet(
    host: &dyn Observe,
    node: &str,
    credentials: &Credentials,
) -> Result<Result<Value, ApiError>, HardWayError> {
    let ca = host.read(Path::new(CA_CERTIFICATE))?.unwrap_or_default();
    let mut kubelet =
        Kubeconfig::new(&format!("https://127.0.0.1:{KUBELET_PORT}"), "kubelet", node, &ca, credentials);
    kubelet.clusters.values_mut().for_each(|cluster| cluster.expect_name(node));
    let client = Client::from_kubeconfig(&kubelet.render(), &Connection::default()).await?;
    Ok(client.get_raw("/pods").await)
}
