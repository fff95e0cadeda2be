//! `network apply`, and the checks that `init --network` runs before it begins.

use std::io::BufRead;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::addons::windows::KUBE_PROXY_WINDOWS;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath};
use serde_json::Value;

use super::agent::{Agent, CUSTOMIZED};
use super::error::NetworkError;
use super::fit::needs_range;
use super::fit::{check, fit};
use super::known::Variant;
use super::manifest::{Manifest, backend_in};
use super::objects::Applier;
use super::ranges::PodRanges;
use super::source::{LoadedManifest, Source};
use super::status::{NetworkStatus, agents, plugin};
use super::windows::{self, Installed, WindowsRequest};
use super::{Rollout, cluster_configuration, configurations, open, variant, wait_for_plugin};
use crate::config::object_file::fields_at;
use crate::context::event::NetworkNotice;
use crate::context::question::{Question, confirm};
use crate::preflight::prepare_command::prepare_command;
use crate::{Context, Event};

/// The options of `network apply`.
#[derive(Clone, Debug)]
pub struct ApplyRequest {
    pub source: Source,
    pub kubeconfig: PathBuf,
    /// `--force`: overwrite changes that others have made.
    pub takes_over: bool,
    /// How long to wait until the network works.
    pub limit: Duration,
    pub dry_run: bool,
    /// `--windows`: prepare the network for Windows nodes. A cluster that is prepared stays so without it.
    pub windows: Option<WindowsRequest>,
    /// Whether a running plugin of another version is left as it is.
    pub keeps_version: bool,
    /// `--yes`.
    pub is_agreed: bool,
}

/// The result of `network apply`.
#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "it is made once")]
pub enum Applied {
    Done {
        /// `Flannel v0.28.11`.
        title: String,
        change: Change,
        status: NetworkStatus,
        /// The image of kube-proxy for Windows nodes, if the network serves them.
        windows_image: Option<String>,
    },
    /// A dry run, with the manifest that would be applied.
    DryRun(String),
}

/// How the cluster was changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Installed,
    /// The plugin was installed already, in version `from` if that is known.
    Updated {
        from: Option<String>,
    },
    Nothing,
}

/// Installs or updates the Pod network, and waits until it works.
pub async fn apply(
    context: Context<'_>,
    request: &ApplyRequest,
    answers: &mut dyn BufRead,
) -> Result<Applied, NetworkError> {
    let LoadedManifest { mut manifest, origin, is_published } = request.source.read(context).await?;
    let failed = |source| NetworkError::Manifest { origin: origin.clone(), source };
    let mut warnings = check(&manifest).map_err(failed)?;
    let client = open(context, &request.kubeconfig).await?;
    let cluster = cluster_configuration(context, &client).await?;
    let range = cluster.networking.pod_subnet.clone();
    let ranges = PodRanges::parse(&range)
        .or((!needs_range(&manifest)).then(PodRanges::default))
        .ok_or(NetworkError::NoPodRange)?;

    let present = agents(&client).await?;
    let earlier = present.iter().find_map(Agent::of);
    let agent = manifest.agent().map_err(failed)?;
    let (title, known) = (agent.title_with_version(), agent.known());
    if let Some(earlier) = earlier
        .filter(|it| request.keeps_version && it.path() == agent.path() && it.version() != agent.version())
    {
        let title = earlier.title_with_version();
        let status = wait_for_plugin(context, &client, &title, request.limit, Rollout::Watched).await?;
        return Ok(Applied::Done { title, change: Change::Nothing, status, windows_image: None });
    }
    // With a manifest of their own and `--force`, users can take a network over from Helm.
    if let Some(earlier) = earlier
        .filter(|it| it.path() == agent.path() && (!request.takes_over || request.source.variant().is_some()))
        && let Some(manager) = earlier.manager()
    {
        return Err(NetworkError::OfOthers { title: earlier.title_with_version(), manager });
    }
    match earlier {
        Some(earlier) => require_same(earlier, agent, &request.source)?,
        None if context.host.exists(Path::new(KUBELET_KUBECONFIG)) => {
            if let Some(path) = configurations::of_others(context.host, known)? {
                return Err(NetworkError::Configuration { path });
            }
        }
        None => {}
    }
    let installed = Installed::observe(&client, agent.namespace()).await?;
    let for_windows = request.windows.is_some() || installed.has_ours();
    let keeps_backend = request.source.variant() == Some(Variant::Usual);
    let former = if keeps_backend || for_windows { present_backend(&client, &manifest).await? } else { None };
    let mut backend = if keeps_backend { former.clone() } else { request.source.backend() };
    if for_windows {
        windows::check(agent, &cluster, &installed)?;
        backend =
            Some(windows::backend(&backend.or_else(|| manifest.flannel_backend()).unwrap_or_default())?);
    }
    if let Some(named) = known.zip(request.source.variant()) {
        let endpoint = endpoint(&cluster.control_plane_endpoint, client.address());
        variant::apply(&mut manifest, variant::choose(&client, named, earlier).await?, &endpoint)
            .map_err(failed)?;
    }
    request.source.fit_families(&mut manifest, &ranges);
    warnings.extend(fit(&mut manifest, &ranges, backend).map_err(failed)?);
    let added =
        for_windows.then(|| windows::add(&mut manifest, &cluster, &installed, request.windows.as_ref()));
    let windows_image = added.transpose().map_err(failed)?;
    warnings.into_iter().for_each(|warning| context.tell(Event::warning(warning)));
    if is_published {
        context.tell(Event::detail(1, format!("[network] {origin} is what was published as {title}")));
    } else {
        mark_customized(&mut manifest);
    }

    let mut applier = Applier::new(&client, request.takes_over);
    if request.windows.is_some() && windows_image.as_deref() != installed.image() {
        // After an upgrade, the image belongs to the field manager of `upgrade`.
        applier.forced = Some(KUBE_PROXY_WINDOWS);
    }
    let changes = applier.survey(&mut manifest).await?;
    if request.dry_run {
        return Ok(Applied::DryRun(manifest.to_yaml()));
    }
    if let Some(earlier) = earlier
        && earlier.is_customized()
        && is_published
        && changes > 0
        && !request.takes_over
    {
        return Err(NetworkError::Customized { title: earlier.title_with_version() });
    }
    let change = match earlier {
        _ if changes == 0 => Change::Nothing,
        None => Change::Installed,
        Some(earlier) => Change::Updated { from: earlier.version().map(str::to_owned) },
    };
    let mut switching = None;
    let transport = former.as_ref().filter(|_| for_windows).and_then(windows::other_transport);
    if let Some((earlier, transport)) = earlier.zip(transport) {
        applier.survey(switching.insert(windows::all_at_once(&manifest))).await?;
        let question = windows::question(&transport, plugin(earlier).wanted);
        confirm(context, &Question::new(&question), request.is_agreed, answers)?;
    }
    let deadline = || Deadline::after(request.limit).told_to(&context.reporter);
    if change != Change::Nothing {
        context.tell(Event::Notice(NetworkNotice::Applying { title: title.clone(), range }.into()));
        applier.apply(switching.as_mut().unwrap_or(&mut manifest), deadline()).await?;
    }
    let status = wait_for_plugin(context, &client, &title, request.limit, Rollout::Driven).await;
    if switching.is_some() {
        // Later updates replace one Pod at a time again, also if the network does not work yet.
        applier.apply(&mut manifest, deadline()).await?;
    }
    Ok(Applied::Done { title, change, status: status?, windows_image })
}

/// The `host:port` of the API servers. An endpoint without a port has that of the kubeconfig's server.
fn endpoint(configured: &str, of_kubeconfig: String) -> String {
    match (parse_host_port(configured), parse_host_port(&of_kubeconfig)) {
        (Ok((_, port)), _) if !port.is_empty() => configured.into(),
        (Ok((host, _)), Ok((_, port))) => join_host_port(&host, &port),
        _ => of_kubeconfig,
    }
}

/// Marks the DaemonSet, so that later runs know that applying the published manifest would drop settings.
fn mark_customized(manifest: &mut Manifest) {
    let annotations = manifest.agent_mut().and_then(|agent| fields_at(agent, &["metadata", "annotations"]));
    annotations.map(|annotations| annotations.insert(CUSTOMIZED.to_owned(), "true".into()));
}

/// Checks, before `init` begins, that this network can be installed.
pub async fn require(context: Context<'_>, source: &Source, range: &str) -> Result<(), NetworkError> {
    let LoadedManifest { mut manifest, origin, .. } = source.read(context).await?;
    let failed = |source| NetworkError::Manifest { origin: origin.clone(), source };
    check(&manifest).map_err(failed)?;
    let ranges = PodRanges::parse(range)
        .or((!needs_range(&manifest)).then(PodRanges::default))
        .ok_or(NetworkError::NoPodRange)?;
    source.fit_families(&mut manifest, &ranges);
    fit(&mut manifest, &ranges, source.backend()).map_err(failed)?;
    let known = manifest.agent().map_err(failed)?.known();
    // Only Linux has these directories, and only the module makes the second.
    let has = |path: &str| matches!(context.host.info(Path::new(path)), Ok(Some(_)));
    if known == Some(&super::known::FLANNEL) && has("/proc/sys/net/core") && !has("/proc/sys/net/bridge") {
        return Err(NetworkError::NoBridgeFilter { prepare_command: prepare_command(context.host) });
    }
    match configurations::of_others(context.host, known)? {
        Some(path) => Err(NetworkError::Configuration { path }),
        None => Ok(()),
    }
}

/// The backend of the cluster's current Flannel, which an update keeps.
async fn present_backend(client: &Client, manifest: &Manifest) -> Result<Option<Value>, NetworkError> {
    let Some(settings) = manifest.flannel_settings() else { return Ok(None) };
    let present = client.find(&ObjectPath::of(settings).map_err(ApiError::from)?).await?;
    Ok(present.as_ref().and_then(backend_in))
}

/// A cluster has only one network. The same plugin may be applied again, but a downgrade requires a version or a manifest.
fn require_same(present: Agent<'_>, wanted: Agent<'_>, source: &Source) -> Result<(), NetworkError> {
    let titles = || (present.title_with_version(), wanted.title_with_version());
    if present.path() != wanted.path() {
        let (present_title, wanted_title) = titles();
        return Err(if present.known().is_some() && present.known() == wanted.known() {
            NetworkError::Moved {
                title: present_title,
                present: present.path(),
                wanted: wanted.path(),
                owner: present.owner().map(str::to_owned),
            }
        } else {
            NetworkError::Second { present: present_title, wanted: wanted_title }
        });
    }
    let version = |agent: Agent<'_>| agent.version()?.parse::<KubernetesVersion>().ok();
    let is_newer =
        version(present).zip(version(wanted)).is_some_and(|(present, wanted)| wanted.is_older_than(&present));
    if is_newer && matches!(source, Source::Known(_, None)) {
        let (present, wanted) = titles();
        return Err(NetworkError::Newer { present, wanted });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use serde_json::json;

    use super::*;
    use crate::network::known::CHOICES;

    #[test]
    fn a_manifest_of_the_user_is_known_again() {
        let text = "{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: a}, spec: {template: {spec: {hostNetwork: true, \
                    volumes: [{hostPath: {path: /etc/cni/net.d}}]}}}}";
        let mut manifest = Manifest::parse(text).unwrap();
        assert!(!manifest.agent().unwrap().is_customized());
        mark_customized(&mut manifest);
        assert!(manifest.agent().unwrap().is_customized());
    }

    #[test]
    fn a_cluster_has_one_network() {
        let agent = |namespace: &str, name: &str, version: &str| {
            json!({
                "metadata": { "name": name, "namespace": namespace },
                "spec": { "template": { "spec": {
                    "hostNetwork": true,
                    "volumes": [{ "hostPath": { "path": "/etc/cni/net.d" } }],
                    "containers": [{ "image": format!("r/x:{version}") }],
                } } },
            })
        };
        let file = Source::File("f".into());
        let check = |present: &Value, wanted: &Value, source: &Source, expected: Option<&str>| {
            let judged = require_same(Agent::of(present).unwrap(), Agent::of(wanted).unwrap(), source);
            assert_eq!(judged.err().map(|error| error.to_string()).as_deref(), expected);
        };
        let flannel = agent("kube-flannel", "kube-flannel-ds", "v0.28.11");
        let newer = agent("kube-flannel", "kube-flannel-ds", "v0.29.0");
        let calico = agent("kube-system", "calico-node", "v3.32.1");
        let second =
            "this cluster already has a Pod network, Flannel v0.28.11: Calico v3.32.1 would be a second one";
        check(&flannel, &calico, &file, Some(second));
        check(&flannel, &newer, &file, None);
        check(&newer, &flannel, &file, None);
        let older = "the cluster has Flannel v0.29.0, which is newer than Flannel v0.28.11";
        check(&newer, &flannel, &Source::Known(&CHOICES[0], None), Some(older));
        let moved = "Flannel v0.28.11 already runs as DaemonSet kube-system/kube-flannel-ds, but the manifest calls it \
                     kube-flannel/kube-flannel-ds: both would run";
        check(&agent("kube-system", "kube-flannel-ds", "v0.28.11"), &flannel, &file, Some(moved));

        let mut of_operator = agent("calico-system", "calico-node", "v3.32.1");
        of_operator["metadata"]["ownerReferences"] = json!([{ "kind": "Installation" }]);
        let moved = require_same(Agent::of(&of_operator).unwrap(), Agent::of(&calico).unwrap(), &file);
        assert!(moved.unwrap_err().help().unwrap().starts_with("an operator manages it"));
    }
}
