//! Switches the kubelets of a running cluster to serving certificates that the cluster signs, or back to self-signed ones.
//!
//! A switched kubelet serves nothing until its CSR is approved, so switching and approving are one operation.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::layout::KUBELET_CONFIG;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::files::FileSpec;
use host::{Diagnostic, Explain};
use kubeadm::actions::kubelet::fields::with_fields;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::actions::remote;
use kubeadm::context::WithoutProgress;
use kubeadm::control_plane::certificate_timers;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::node_object::is_windows;
use kubeadm::observed::this_node;
use kubeadm::situation::names::SERVER_TLS_BOOTSTRAP;
use kubeadm::situation::{Operation, Permit};
use kubeadm::{Context, Event};
use serde_json::{Value, json};

use super::{CsrSelection, ServingError, approve, open, verifiers};

const CONFIG_MAP: &str = "kubelet-config";
const MODE: u32 = 0o644;
/// How often an update of the ConfigMap is tried if it conflicts with another writer.
const ATTEMPTS: usize = 5;
const NO_OWN_CERTIFICATE: &str = "! grep -q '^tlsCertFile:' $config || refuse 'its kubelet serves with a certificate of your own (tlsCertFile)'\n";

/// Which kubelets to switch.
#[derive(Clone, Debug)]
pub struct SwitchRequest {
    /// Whether the cluster is to sign the certificates.
    pub is_signed: bool,
    pub kubeconfig: PathBuf,
    /// Further nodes, as `ssh` destinations.
    pub hosts: Vec<String>,
    /// The timeout for the kubelets to serve again.
    pub limit: Duration,
}

impl SwitchRequest {
    /// The state that every kubelet should reach.
    pub fn wanted(&self) -> Serving {
        if self.is_signed { Serving::Signed } else { Serving::SelfSigned }
    }
}

/// A node, and the kind of serving certificate that its kubelet uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeServing {
    pub node: String,
    pub is_windows: bool,
    pub serving: Serving,
}

/// The kind of serving certificate that a kubelet uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Serving {
    /// A certificate that the cluster has signed.
    Signed,
    SelfSigned,
    /// The kubelet does not respond to the API server.
    Silent {
        reason: String,
    },
}

/// The settings that make a kubelet request and rotate its certificates, or sign its serving certificate itself.
fn fields(is_signed: bool) -> Vec<(&'static str, Value)> {
    let rotation = is_signed.then_some(("rotateCertificates", json!(true)));
    rotation.into_iter().chain([(SERVER_TLS_BOOTSTRAP, json!(is_signed))]).collect()
}

/// Updates the `kubelet-config` ConfigMap, this node and the named hosts, and approves their CSRs. Returns the state of every
/// node.
///
/// A node that cannot be changed causes a warning, and does not keep the others from getting their certificates.
pub async fn switch(context: Context<'_>, request: &SwitchRequest) -> Result<Vec<NodeServing>, ServingError> {
    let _permit = Permit::on_host(context, Operation::KubeletServing)?;
    let client = open(context, &request.kubeconfig).await?;
    let config = config_of_this_node(context, request.is_signed)?;
    if !request.is_signed {
        verifiers::require_none(context.host, &client).await?;
    }
    change_cluster(&client, request.is_signed).await?;
    // Set up the approver: kubelets request new certificates months later, unattended.
    if request.is_signed
        && this_node::has_control_plane(context.host)
        && let Err(e) = certificate_timers::begin_to_approve(context)
    {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::unfinished(format!(
            "later requests of kubelets are not approved automatically: {reason}. Approve them: kubewright certs kubelet-serving approve"
        )));
    }
    let tell = |node: &str, error: &dyn Explain| {
        let reason = Diagnostic::of(error).one_line();
        context.tell(Event::warning(format!("the kubelet of {node} was not switched over: {reason}")));
    };
    if let Some(config) = config
        && let Err(e) = change_this_node(context, &client, &config, request.wanted()).await
    {
        tell("this node", &e);
    }
    for host in &request.hosts {
        if let Err(e) = remote::put(context.host, host, &[], "", &script(request.is_signed)) {
            tell(host, &e);
        }
    }
    let deadline = Deadline::after(request.limit);
    let mut poll = Poll::shared();
    loop {
        let nodes = approve_and_survey(context, &client, request).await;
        let has_answer = |node: &NodeServing| !matches!(node.serving, Serving::Silent { .. });
        let is_settled = nodes.as_ref().is_ok_and(|nodes| nodes.iter().all(has_answer));
        if is_settled || !poll.pause(deadline).await {
            return nodes;
        }
    }
}

async fn approve_and_survey(
    context: Context<'_>,
    client: &Client,
    request: &SwitchRequest,
) -> Result<Vec<NodeServing>, ServingError> {
    if !request.is_signed {
        return survey(client).await;
    }
    let quiet = Context { reporter: &WithoutProgress(context.reporter), ..context };
    match approve(quiet, &request.kubeconfig, &CsrSelection::Pending).await {
        // If the refused CSR is a kubelet's, the survey shows which node is affected.
        Ok(_) | Err(ServingError::Refused { .. }) => survey(client).await,
        Err(e) => Err(e),
    }
}

/// Updates the kubelet configuration that joining nodes get.
async fn change_cluster(client: &Client, is_signed: bool) -> Result<(), ServingError> {
    let path =
        ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM).map_err(ApiError::from)?.named(CONFIG_MAP);
    let mut attempt = 1;
    loop {
        let mut map = client.get(&path).await?;
        let stored = map.pointer("/data/kubelet").and_then(Value::as_str).unwrap_or_default();
        let changed = with_fields(stored, &fields(is_signed))
            .map_err(|source| ServingError::Config { place: format!("ConfigMap {CONFIG_MAP}"), source })?;
        let Some(changed) = changed else { return Ok(()) };
        map["data"]["kubelet"] = changed.into();
        match client.replace(&map).await {
            Err(e) if e.is_conflict() && attempt < ATTEMPTS => attempt += 1,
            settled => return Ok(settled.map(|_| ())?),
        }
    }
}

/// The new configuration for this node's kubelet. `None` if there is no kubelet here, as on an administrator's workstation.
fn config_of_this_node(context: Context<'_>, is_signed: bool) -> Result<Option<String>, ServingError> {
    KubeletService::observe(context.host).require_config()?;
    let Some(config) = context.host.read_text(Path::new(KUBELET_CONFIG))? else { return Ok(None) };
    if let Some(certificate) =
        KubeletSettings::observe(context.host).serving_certificate.filter(|_| is_signed)
    {
        return Err(ServingError::OwnCertificate { certificate });
    }
    let changed = with_fields(&config, &fields(is_signed))
        .map_err(|source| ServingError::Config { place: KUBELET_CONFIG.into(), source })?;
    Ok(Some(changed.unwrap_or(config)))
}

async fn change_this_node(
    context: Context<'_>,
    client: &Client,
    config: &str,
    wanted: Serving,
) -> Result<(), ServingError> {
    let path = Path::new(KUBELET_CONFIG);
    let is_written = context.host.read(path)?.as_deref() == Some(config.as_bytes());
    if !is_written {
        context.host.write_file(&FileSpec::new(path, MODE, config.as_bytes()))?;
    }
    // A killed run may have written the file without restarting the kubelet.
    let is_other = |found: Serving| found != wanted && !matches!(found, Serving::Silent { .. });
    if !is_written || is_other(serving(client, &this_node::name(context).await).await) {
        restart_kubelet(context, Timeouts::default().kubelet_health_check).await?;
    }
    Ok(())
}

/// A shell script that makes the same change on another node. It expects a file written by kubeadm or Kubewright, with one field
/// on each line. A marker file beside it shows that the kubelet has not been restarted yet.
fn script(is_signed: bool) -> String {
    let fields = fields(is_signed);
    let names: String = fields.iter().map(|(name, _)| format!(" -e '^{name}:'")).collect();
    let lines: String = fields.iter().map(|(name, value)| format!("{name}: {value}\\n")).collect();
    let (guard, negation) = if is_signed { (NO_OWN_CERTIFICATE, "! ") } else { ("", "") };
    format!(
        "config={KUBELET_CONFIG}\n\
         grep -qs '^kind: KubeletConfiguration' $config || refuse \"$config is not there: that host is not a node\"\n\
         {guard}\
         if {negation}grep -q '^{SERVER_TLS_BOOTSTRAP}: true' $config; then\n\
         {{ grep -v{names} $config; printf '{lines}'; }} >$config.new\n\
         chmod {MODE:o} $config.new\n\
         : >$config.unread\n\
         mv $config.new $config\n\
         fi\n\
         [ -e $config.unread ] || exit 0\n\
         if command -v systemctl >/dev/null; then systemctl restart kubelet; else rc-service kubelet restart; fi\n\
         rm $config.unread\n"
    )
}

/// Reads the active configuration of every kubelet through the API server.
async fn survey(client: &Client) -> Result<Vec<NodeServing>, ServingError> {
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from)?;
    let mut found = Vec::new();
    let summary = |node: Value| Some((node["metadata"]["name"].as_str()?.to_owned(), is_windows(&node)));
    for (node, is_windows) in client.summarize(&path, None, summary).await? {
        let serving = serving(client, &node).await;
        found.push(NodeServing { node, is_windows, serving });
    }
    Ok(found)
}

async fn serving(client: &Client, node: &str) -> Serving {
    match client.get_raw(&format!("/api/v1/nodes/{node}/proxy/configz")).await {
        Ok(config) if config["kubeletconfig"][SERVER_TLS_BOOTSTRAP] == true => Serving::Signed,
        Ok(_) => Serving::SelfSigned,
        Err(e) => Serving::Silent { reason: e.cause() },
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test looks at what a shell has done")]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    /// Runs the script, optionally after an interrupted run. Returns the resulting configuration, and whether the kubelet was
    /// restarted.
    fn run(config: &str, is_signed: bool, is_interrupted: bool) -> (String, bool) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config.yaml");
        fs::write(&path, config).unwrap();
        let script = script(is_signed).replace(KUBELET_CONFIG, path.to_str().unwrap());
        let run = |restart: &str| {
            let script = format!(
                "set -eu\nrefuse() {{ echo \"$1\" >&2; exit 1; }}\nsystemctl() {{ {restart}; }}\n{script}"
            );
            Command::new("sh").args(["-c", &script]).output().unwrap().stdout
        };
        if is_interrupted {
            run("exit 1");
        }
        let output = run("echo restarted");
        (fs::read_to_string(&path).unwrap(), !output.is_empty())
    }

    const CONFIG: &str =
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nserverTLSBootstrap: false\n";

    #[test]
    fn a_shell_on_another_node_changes_the_same_fields() {
        let (made, restarted) = run(CONFIG, true, false);
        assert!(restarted);
        assert_eq!(with_fields(&made, &fields(true)).unwrap(), None, "{made}");
        assert_eq!(run(CONFIG, true, true), (made.clone(), true));
        assert_eq!(run(&made, true, false), (made.clone(), false));
        let own = format!("{CONFIG}tlsCertFile: /a.crt\n");
        assert_eq!(run(&own, true, false), (own.clone(), false));
    }

    #[test]
    fn a_shell_on_another_node_switches_back() {
        let (made, restarted) = run(&run(CONFIG, true, false).0, false, false);
        assert!(restarted && made.contains("rotateCertificates: true"), "{made}");
        assert_eq!(with_fields(&made, &fields(false)).unwrap(), None, "{made}");
        assert_eq!(run(&made, false, false), (made.clone(), false));
    }
}
