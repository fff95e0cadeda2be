//! What the phases of `init` take over from a running node.

use std::path::Path;

use cluster::api::internal::{Arg, HostPathMount, InitConfiguration};
use cluster::artifacts::layout::KUBELET_CONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::etcd::kms::Socket;
use host::HostError;

use super::InitError;
use crate::actions::components::disruption::Outage;
use crate::config::selection::Selection;
use crate::control_plane::artifacts::Artifacts;
use crate::control_plane::edits::{self, Edits, Succession};
use crate::control_plane::hardened;
use crate::observed::encryption::{Provider, providers_of};
use crate::observed::manifest::{Manifest, certificates_dir};
use crate::observed::manifest_notes::ManifestNotes;
use crate::situation::Feature;
use crate::{Context, Difference, Event};

/// Adds to the rendered manifests what they inherit. Returns what the node has to note of them after a whole run.
pub(super) async fn of_manifests(
    context: Context<'_>,
    config: &InitConfiguration,
    selection: &Selection,
    last_pods: &[Manifest],
    artifacts: &mut Artifacts,
) -> Result<ManifestNotes, InitError> {
    let (old, edits) = replaced_by_phase(context, selection, last_pods, artifacts)?;
    if old.is_empty() {
        return Ok(edits::first_notes(artifacts, config));
    }
    let succession = Succession { context, old, config, former: None };
    let inherited = succession.inherit_into(edits::manifests_in(artifacts), edits).await?;
    inherited.warn(context);
    inherited.apply_to(artifacts);
    Ok(inherited.notes)
}

/// The manifests that a phase replaces, and what happens to their edits. For one that is lost, the node's note or its last Pod
/// stands in.
fn replaced_by_phase(
    context: Context<'_>,
    selection: &Selection,
    last_pods: &[Manifest],
    artifacts: &Artifacts,
) -> Result<(Vec<Manifest>, Edits), HostError> {
    if selection.is_whole() {
        return Ok((Vec::new(), Edits::Keep));
    }
    let (host, notes) = (context.host, ManifestNotes::load(context)?);
    let choice =
        if context.does(Difference::AsksAboutManifestEdits) { Edits::Remembered } else { Edits::Drop };
    let mut old = Vec::new();
    for new in edits::manifests_in(artifacts).iter().filter(|it| replaces(context, selection, it.component()))
    {
        let component = new.component();
        let noted = notes.0.get(component.name()).and_then(|note| note.edited.clone());
        let present = Manifest::read(host, component)?;
        if present.is_none()
            && component == Component::KubeApiServer
            && new.argument(ENCRYPTION_ARGUMENT).is_none()
        {
            for keys in Feature::Encryption.keys_in(context, &certificates_dir(host)) {
                let advice = "if Secrets need these keys, run: kubewright encryption enable";
                context.tell(Event::warning(format!(
                    "the configuration does not name {}; {advice}",
                    keys.display()
                )));
            }
        }
        let last_pod = || last_pods.iter().find(|pod| pod.component() == component).cloned();
        old.extend(present.or_else(|| Some(Manifest::of(noted?, component))).or_else(last_pod));
    }
    Ok((old, choice))
}

/// Whether a phase writes a component's manifest on a node that has run.
fn replaces(context: Context<'_>, selection: &Selection, component: Component) -> bool {
    let phase = match component.name().strip_prefix("kube-") {
        Some(name) => format!("control-plane/{name}"),
        None => "etcd/local".into(),
    };
    let has_run = || {
        context.host.exists(Path::new(KUBELET_CONFIG))
            || !matches!(super::own_cluster::has_run(context), Ok(false))
    };
    !selection.is_whole() && selection.includes(&phase) && has_run()
}

/// Refuses a phase whose new manifest would make the kubelet restart a member that etcd needs for its quorum.
pub(super) async fn check_quorum(
    context: Context<'_>,
    selection: &Selection,
    manifest: &str,
) -> Result<(), InitError> {
    let etcd = Component::Etcd;
    if context.does(Difference::RefusesConflicts)
        && replaces(context, selection, etcd)
        && let (Some(old), Some(new)) = (Manifest::read(context.host, etcd)?, Manifest::parse(manifest, etcd))
        && old.pod() != new.pod()
    {
        let refused = |source| InitError::Change { phase: "etcd/local", step: "etcd/local".into(), source };
        Outage::of(&[etcd]).with_overrides(Default::default()).check(context).await.map_err(refused)?;
    }
    Ok(())
}

/// Keeps the settings of this node's features in a configuration that is about to replace the stored one.
pub(super) fn of_features(context: Context<'_>, config: &mut InitConfiguration) -> Result<(), HostError> {
    let Some(api_server) = Manifest::read(context.host, Component::KubeApiServer)? else { return Ok(()) };
    for feature in Feature::ALL.into_iter().filter(|feature| feature.is_on(context)) {
        let (owned, mut wider) = (feature.owns(), config.clone());
        let arguments = &mut wider.cluster.api_server.component.extra_args;
        for (name, value) in
            api_server.arguments().into_iter().filter(|(name, _)| owned.arguments.contains(name))
        {
            if !arguments.iter().any(|it| it.name == name && it.value == value) {
                arguments.retain(|it| it.name != name);
                arguments.push(Arg { name: name.into(), value: value.into(), merge_method: None });
            }
        }
        match feature {
            Feature::Encryption => {
                mount_sockets(context, &api_server, &mut wider.cluster.api_server.component.extra_volumes)
            }
            // Only `--hardened` has both the paths and this argument.
            Feature::Hardened
                if !hardened::is_in(&config.cluster)
                    && api_server.argument("kubelet-certificate-authority").is_some() =>
            {
                hardened::add_settings(&mut wider)
            }
            _ => {}
        }
        let is_wider = wider.cluster.api_server != config.cluster.api_server;
        let lacks_field = owned
            .kubelet_fields
            .iter()
            .any(|it| config.cluster.component_configs.kubelet.document[it] != true);
        let lacking =
            format!("the configuration lacks the settings of the feature {}, which is on", owned.name);
        if is_wider && context.does(Difference::KeepsSettingsOfFeatures) {
            context.tell(Event::warning(format!("{lacking}; the cluster keeps them")));
            *config = wider;
        } else if is_wider || (lacks_field && context.does(Difference::KeepsSettingsOfFeatures)) {
            context.tell(Event::warning(format!(
                "{lacking}; nodes that join or are upgraded will lack them too"
            )));
        }
    }
    Ok(())
}

/// Adds the volumes that `encryption` has made for the sockets of KMS plugins.
fn mount_sockets(context: Context<'_>, api_server: &Manifest, volumes: &mut Vec<HostPathMount>) {
    let providers = providers_of(context.host, api_server).unwrap_or_default();
    for plugin in providers.iter().flat_map(|(_, all)| all).filter_map(Provider::plugin) {
        if let Socket::File(socket) = plugin.socket
            && !volumes.iter().any(|volume| socket.starts_with(&volume.mount_path))
            && let Some((mount, volume)) = api_server.mount_of(&socket.to_string_lossy())
        {
            let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
            volumes.push(HostPathMount {
                name: text(&mount["name"]),
                host_path: text(&volume["hostPath"]["path"]),
                mount_path: text(&mount["mountPath"]),
                read_only: mount["readOnly"] == true,
                path_type: text(&volume["hostPath"]["type"]),
            });
        }
    }
}
