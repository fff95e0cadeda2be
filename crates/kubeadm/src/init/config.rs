//! Turns an `init` request into a validated configuration.

use cluster::api::defaults::KUBERNETES_VERSION;
use cluster::api::internal::{Arg, InitConfiguration};
use cluster::api::token::BootstrapTokenString;
use cluster::api::version::{KubernetesVersion, VersionRequest};
use cluster::api::{InitDraft, ignored_checks};
use cluster::artifacts::static_pod::Component;
use host::HostError;

use super::own_cluster::OwnCluster;
use super::request::InitRequest;
use crate::config::intent::Intent;
use crate::config::limits::fit_to_processor;
use crate::config::load::{self, LoadError};
use crate::network::{Source, choose_range};
use crate::observed::manifest::Manifest;
use crate::observed::shutdown_delay;
use crate::{Context, Difference};

/// The default Service CIDR.
const DEFAULT_SERVICES: &str = "10.96.0.0/12";

/// A validated configuration, and the settings that identify the run.
pub struct Loaded {
    pub config: InitConfiguration,
    /// The bootstrap tokens that were generated because the user gave none.
    pub generated_tokens: Vec<BootstrapTokenString>,
    /// The settings that the record keeps, to recognize a repeated run.
    pub intent: Intent,
    /// The Pods that this node's manifests have described last, if its cluster was asked.
    pub last_pods: Vec<Manifest>,
}

/// Loads, defaults and validates the configuration.
pub(super) async fn load(
    context: Context<'_>,
    request: &InitRequest,
    own_cluster: Option<OwnCluster>,
) -> Result<Loaded, LoadError> {
    let OwnCluster { draft: of_flags, pods: last_pods } = own_cluster.unwrap_or_else(|| OwnCluster {
        draft: InitDraft::new(context.release, request.init.clone(), request.cluster.clone()),
        pods: Vec::new(),
    });
    let mut draft = load::init_draft(context, request.config.as_deref(), of_flags)?;
    draft.cluster.proxy.disabled |= request.network.as_ref().is_some_and(Source::replaces_kube_proxy);
    let networking = &mut draft.cluster.networking;
    if request.network.is_some() && networking.pod_subnet.is_empty() {
        let services = match networking.service_subnet.as_str() {
            "" => DEFAULT_SERVICES,
            services => services,
        };
        networking.pod_subnet = choose_range(context.host, services)?;
    }
    let mut facts = load::resolve_facts(context.host, request.runtimes.sockets(context.host))?;
    facts.new_tokens = load::new_tokens(&draft)?;
    // An invalid version is reported later, together with all other validation errors.
    if let Ok(wanted) = draft.version_request() {
        facts.kubernetes_version = match present_version(context, request, &wanted)? {
            Some(present) => Some(present),
            None => load::version_for_cluster(context, wanted).await?,
        };
    }
    if context.does(Difference::RequiresBrackets) {
        draft.check_brackets()?;
    }
    let mut warnings = Vec::new();
    let completed = load::complete(context, draft, &facts, &mut warnings);
    let addressed = match &completed {
        Ok(completed) if writes_address(request) || !context.does(Difference::NeedsAddressOnlyToWriteIt) => {
            load::require_address(context, &completed.draft().init.local_api_endpoint, &mut warnings)
        }
        _ => Ok(()),
    };
    context.warn(warnings);
    let completed = completed?;
    addressed?;
    let mut choices = vec![
        ("upload-certs", request.upload_certs.to_string()),
        ("skip-phases", request.skip_phases.join(",")),
    ];
    choices.extend(request.hardened.then(|| ("hardened", true.to_string())));
    let intent = Intent::of(&completed.draft().render(), &choices)?;
    let mut config = completed.into_internal()?;
    fit_to_processor(context, &mut config.timeouts);
    if let Some(name) = &request.node_name {
        config.node_registration.name.clone_from(name);
    }
    let registration = &mut config.node_registration;
    registration.ignore_preflight_errors =
        ignored_checks(&request.ignore_preflight_errors, &registration.ignore_preflight_errors)?
            .into_iter()
            .collect();
    if let Some(dry_run) = request.dry_run {
        config.dry_run = dry_run;
    }
    if let Some(directory) = &request.patches {
        config.patches_directory = Some(directory.display().to_string());
    }
    add_shutdown_delay(context, request, &mut config);
    Ok(Loaded { config, generated_tokens: facts.new_tokens, intent, last_pods })
}

/// An endpoint and uploaded certificates show that further control-plane nodes will join. A repeated `init` leaves the API
/// server as it is.
fn add_shutdown_delay(context: Context<'_>, request: &InitRequest, config: &mut InitConfiguration) {
    let is_for_several =
        request.phase.is_none() && request.upload_certs && !config.cluster.control_plane_endpoint.is_empty();
    let arguments = &mut config.cluster.api_server.component.extra_args;
    if !is_for_several
        || !context.does(Difference::DelaysShutdown)
        || arguments.iter().any(|it| it.name == shutdown_delay::ARGUMENT)
    {
        return;
    }
    let delay = match Manifest::read(context.host, Component::KubeApiServer) {
        Ok(Some(existing)) => shutdown_delay::of(&existing),
        _ => request.shutdown_delay,
    };
    let argument = |value| Arg { name: shutdown_delay::ARGUMENT.into(), value, merge_method: None };
    arguments.extend(delay.map(shutdown_delay::render).map(argument));
}

/// The version of this host's existing control plane, if the user asked for no particular version. The latest version may
/// have changed since the earlier run, and repeating `init` must not upgrade.
fn present_version(
    context: Context<'_>,
    request: &InitRequest,
    wanted: &VersionRequest,
) -> Result<Option<String>, HostError> {
    let is_open = matches!(wanted, VersionRequest::Label(label) if label.label == KUBERNETES_VERSION);
    if !is_open || request.phase.is_some() || !context.does(Difference::KeepsVersion) {
        return Ok(None);
    }
    let manifest = Manifest::read(context.host, Component::KubeApiServer)?;
    let tag = manifest.as_ref().and_then(|manifest| manifest.image()?.rsplit_once(':')).map(|(_, tag)| tag);
    Ok(tag.filter(|tag| tag.parse::<KubernetesVersion>().is_ok()).map(str::to_owned))
}

/// The phases that write the node's address somewhere. Any other phase can run alone without an address.
const PHASES_WITH_ADDRESS: [&str; 17] = [
    "preflight",
    "certs",
    "certs/apiserver",
    "certs/etcd-server",
    "certs/etcd-peer",
    "kubeconfig",
    "kubeconfig/admin",
    "kubeconfig/super-admin",
    "kubeconfig/kubelet",
    "kubeconfig/controller-manager",
    "kubeconfig/scheduler",
    "etcd",
    "etcd/local",
    "control-plane",
    "control-plane/apiserver",
    "addon",
    "addon/kube-proxy",
];

fn writes_address(request: &InitRequest) -> bool {
    request.phase.as_deref().is_none_or(|phase| PHASES_WITH_ADDRESS.contains(&phase))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::plan::Record;
    use crate::testbed::fake_host::FakeHost;
    use crate::testbed::{Testbed, stored};

    fn request() -> InitRequest {
        InitRequest { config: Some("/root/kubeadm.yaml".into()), ..InitRequest::default() }
    }

    #[test]
    fn only_a_new_cluster_for_several_api_servers_gets_a_shutdown_delay() {
        use crate::CalledAs::{Kubeadm, Kubewright};
        const ENDPOINT: &str = "controlPlaneEndpoint: api:6443";
        let delays = |called_as, upload_certs, is_repeated: bool, fields: &str| {
            let mut machine = FakeHost::ready();
            let head =
                "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0";
            let node = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: 10.0.0.11}";
            machine.file("/root/kubeadm.yaml", format!("{node}\n---\n{head}\n{fields}\n"));
            if is_repeated {
                machine.file(
                    &Component::KubeApiServer.manifest(),
                    "spec: {containers: [{name: kube-apiserver, command: [kube-apiserver]}]}",
                );
            }
            let request = InitRequest {
                upload_certs,
                shutdown_delay: Some(std::time::Duration::from_secs(4)),
                ..request()
            };
            let loaded = Testbed::new(machine)
                .run(async |context| load(Context { called_as, ..context }, &request, None).await)
                .0;
            loaded
                .unwrap()
                .config
                .cluster
                .api_server
                .component
                .extra_args
                .into_iter()
                .map(|it| it.value)
                .collect::<String>()
        };
        assert_eq!(delays(Kubewright, true, false, ENDPOINT), "4s");
        let own =
            format!("{ENDPOINT}\napiServer: {{extraArgs: [{{name: shutdown-delay-duration, value: 9s}}]}}");
        assert_eq!(delays(Kubewright, true, false, &own), "9s");
        assert_eq!(delays(Kubeadm, true, false, ENDPOINT), "");
        assert_eq!(delays(Kubewright, false, false, ENDPOINT), "");
        assert_eq!(delays(Kubewright, true, true, ENDPOINT), "");
        assert_eq!(delays(Kubewright, true, false, ""), "");
    }

    #[test]
    fn an_init_that_version_1_has_begun_goes_on() {
        let mut machine = FakeHost::ready();
        machine
            .file("/root/kubeadm.yaml", stored("records/kubeadm.yaml"))
            .file("/var/lib/kubewright/records/init.jsonl", stored("records/init.jsonl"));
        let request = request();
        let testbed = Testbed::new(machine);
        let (loaded, host) = testbed.run(async |context| load(context, &request, None).await);
        let recorded = Record::of(Path::new("/var/lib/kubewright"), "init").load(&host).unwrap().intent;
        assert_eq!(loaded.unwrap().intent.differences(&recorded), [""; 0]);
    }
}
