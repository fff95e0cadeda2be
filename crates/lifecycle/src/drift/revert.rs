//! Reverts drift. Only the changes that the user was shown are reverted, and everything that is replaced is backed up.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cluster::api::internal::Timeouts;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBERNETES_DIR, MANIFESTS_DIR};
use cluster::artifacts::static_pod::Component;
use host::HostError;
use host::action::Action;
use host::service::ServiceAction;
use host::text::has_lost_bytes;
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::host::kept_file::{KEPT_BY_REVERTS, KeptFile};
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::lifelines;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted;
use kubeadm::secrets::is_kubeconfig;
use kubeadm::situation::{Operation, Permit};
use serde_json::Value;

use super::{Content, Edit, KERNEL_PARAMETER, Notes, compare, fields, look, objects};
use crate::node::NodeError;

/// The configuration directory of each container runtime, and the service to restart after a change there.
pub(super) const RUNTIME: [(&str, &str); 2] = [("/etc/containerd/", "containerd"), ("/etc/crio/", "crio")];

/// Checks whether the changes can be reverted, without changing anything.
pub(super) async fn dry_run(context: Context<'_>, shown: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
    Operation::DriftRevert.check(context).await?;
    let now = look(context, &mut notes).await?;
    found(context, &notes, &now, shown).await.map(drop)
}

/// Reverts the changes that the user was shown.
pub(super) async fn revert(context: Context<'_>, shown: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let permit = Permit::take(context, Operation::DriftRevert).await?;
    // Without a baseline, every file would look new and be removed.
    let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
    let now = look(context, &mut notes).await?;
    let edits = found(context, &notes, &now, shown).await?;
    let Some(outage) = outage(&notes, &edits) else {
        return put_back(context, None, notes, &now, &edits).await;
    };
    let disruption = Disruption::begin(context, &permit, &outage).await.map_err(failed("control plane"))?;
    let reverted = put_back(context, Some(&disruption), notes, &now, &edits).await;
    disruption.end().await;
    reverted
}

/// The components whose manifests are reverted, if there are any.
fn outage(notes: &Notes, edits: &[Edit]) -> Option<Outage> {
    let components: Vec<Component> = Component::ALL
        .into_iter()
        .filter(|it| edits.iter().any(|edit| edit.place == it.manifest()))
        .collect();
    let outage = (!components.is_empty()).then(|| Outage::of(&components))?;
    Some(
        match manifest_in(&notes.contents, Component::KubeApiServer)
            .filter(|it| components.contains(&it.component()))
        {
            Some(restored) => outage.with_overrides(EtcdOverrides::parse(&restored.arguments())),
            None => outage,
        },
    )
}

fn manifest_in(contents: &BTreeMap<String, Content>, component: Component) -> Option<Manifest> {
    Manifest::parse(&contents.get(&component.manifest())?.text, component)
}

fn failed(step: &str) -> impl FnOnce(ChangeError) -> NodeError {
    move |source| NodeError::Change { step: step.into(), source }
}

async fn put_back(
    context: Context<'_>,
    disruption: Option<&Disruption>,
    mut notes: Notes,
    now: &BTreeMap<String, Content>,
    edits: &[Edit],
) -> Result<(), NodeError> {
    let host = context.host;
    let places: BTreeSet<String> = edits.iter().map(|edit| edit.place.clone()).collect();
    for place in &places {
        set_aside(context, place, now.get(place))?;
    }
    notes.reverting.extend(places.iter().cloned());
    notes.save(context)?;
    let mut manifests: Vec<(Component, &[u8])> = Vec::new();
    for place in places.iter().filter(|place| place.starts_with('/')) {
        let component = Component::ALL.into_iter().find(|component| *place == component.manifest());
        match (notes.contents.get(place), component) {
            (Some(content), Some(component)) => manifests.push((component, content.text.as_bytes())),
            (Some(content), None) => restore(context, place, content, now.get(place))?,
            (None, _) => drop(host.remove_file(Path::new(place))?),
        }
    }
    for (name, value) in parameters(&notes, edits) {
        host.act(Action::SetParameter { name, value })?;
    }
    if notes.reverting.iter().any(|place| place.contains("/systemd/")) {
        host.act(Action::ReloadUnits)?;
    }
    for (directory, service) in RUNTIME {
        if notes.reverting.iter().any(|place| place.starts_with(directory)) {
            host.service(ServiceAction::Restart, service)?;
        }
    }
    let (limits, kubelet_config) = (Timeouts::default(), KubeletService::observe(host).config());

    if let Some(disruption) = disruption {
        let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, limits.kubernetes_api_call);
        let pods = StaticPodHost::observe(host, limits.upgrade_manifests);
        pods.put(context, disruption, &api, &manifests).await.map_err(failed("control plane"))?;
    } else if notes
        .reverting
        .iter()
        .any(|place| place.contains("kubelet") || kubelet_config == Path::new(place))
    {
        restart_kubelet(context, limits.kubelet_health_check).await.map_err(failed("kubelet"))?;
    }
    objects::revert(context, &notes.contents, now, &places).await?;
    notes.reverting.clear();
    notes.save(context)
}

/// Selects the shown changes to revert. A place is skipped entirely if one of its changes must not be reverted.
async fn found(
    context: Context<'_>,
    notes: &Notes,
    now: &BTreeMap<String, Content>,
    shown: &BTreeSet<Edit>,
) -> Result<Vec<Edit>, NodeError> {
    let stays = |place: &str| shown.iter().any(|edit| edit.place == place && edit.is_final());
    let is_meant = |edit: &Edit| shown.iter().any(|one| one.place == edit.place) && !stays(&edit.place);
    let edits: Vec<Edit> = compare(&notes.contents, now).into_iter().filter(is_meant).collect();
    if let Some(other) = edits.iter().find(|edit| !shown.contains(edit)) {
        return Err(NodeError::NotShown { change: other.for_readers().to_string() });
    }
    refuse_without_files(notes, now, &edits)?;
    refuse_inexact_copies(notes, &edits)?;
    refuse_static_pods(context, notes, now, &edits)?;
    for component in
        Component::ALL.into_iter().filter(|it| edits.iter().any(|edit| edit.place == it.manifest()))
    {
        if let Some((present, restored)) =
            manifest_in(now, component).zip(manifest_in(&notes.contents, component))
            && let Some(lifeline) = lifelines::cut(context.host, &present, &restored).await.first()
        {
            let reason = format!(
                "with {} in {}, the cluster would lose {}",
                lifeline.describe(&restored),
                component.manifest(),
                lifeline.loss.title()
            );
            let help = "accept the change with --accept, or revert other files with --only".into();
            return Err(failed("control plane")(ChangeError::Refused { reason, help }));
        }
    }
    if let Some(outage) = outage(notes, &edits) {
        outage.check(context).await.map_err(failed("control plane"))?;
    }
    Ok(edits)
}

/// Refuses to restore a file that refers to another file that stays missing, because the component would not start.
fn refuse_without_files(
    notes: &Notes,
    now: &BTreeMap<String, Content>,
    edits: &[Edit],
) -> Result<(), NodeError> {
    let comes_back = |place: &str| edits.iter().any(|edit| edit.place == place);
    let is_away = |place: &&String| {
        place.starts_with(KUBERNETES_DIR) && !now.contains_key(*place) && !comes_back(place)
    };
    for missing in notes.contents.keys().filter(is_away) {
        let names_it = |(place, kept): &(&String, &Content)| comes_back(place) && kept.text.contains(missing);
        if let Some((place, _)) = notes.contents.iter().find(names_it) {
            return Err(NodeError::MissingFile { place: place.clone(), missing: missing.clone() });
        }
    }
    Ok(())
}

/// Refuses to write a file that was not UTF-8, because the baseline holds only text.
fn refuse_inexact_copies(notes: &Notes, edits: &[Edit]) -> Result<(), NodeError> {
    for Edit { place, field, .. } in edits.iter().filter(|edit| edit.place.starts_with('/')) {
        let is_written = field.as_deref() != Some("permissions") || place.starts_with(MANIFESTS_DIR);
        if is_written && notes.contents.get(place).is_some_and(|kept| has_lost_bytes(&kept.text)) {
            return Err(failed("files")(ChangeError::Refused {
                reason: format!("{place} was not UTF-8, so the baseline has no exact copy of it"),
                help: "restore that file yourself, accept the change with --accept, or revert other files with --only".into(),
            }));
        }
    }
    Ok(())
}

/// Refuses to restore static Pod manifests if the control plane has since been upgraded or become self-hosted.
fn refuse_static_pods(
    context: Context<'_>,
    notes: &Notes,
    now: &BTreeMap<String, Content>,
    edits: &[Edit],
) -> Result<(), NodeError> {
    for component in Component::ALL {
        let place = component.manifest();
        if !edits.iter().any(|edit| edit.place == place) {
            continue;
        }
        // Static Pods would take the ports of a self-hosted control plane's DaemonSets.
        self_hosted::refuse::<NodeError>(context, "cluster drift --revert")?;
        // An upgrade cannot be reverted: etcd and the API server have stored data that earlier versions cannot read.
        let image = |contents: &BTreeMap<String, Content>| {
            Some(manifest_in(contents, component)?.image()?.to_owned())
        };
        if let (Some(kept), Some(present)) = (image(&notes.contents), image(now))
            && kept != present
        {
            return Err(NodeError::OtherImage { component: component.name(), kept, present });
        }
    }
    Ok(())
}

/// Restores a file. If only its mode differs, the content is kept, because credentials in it may have been renewed.
fn restore(
    context: Context<'_>,
    place: &str,
    kept: &Content,
    present: Option<&Content>,
) -> Result<(), NodeError> {
    let (host, path) = (context.host, Path::new(place));
    let is_same = |present: &&Content| fields::of(place, &present.text) == fields::of(place, &kept.text);
    if present.filter(is_same).is_some() {
        return Ok(host.set_mode(path, kept.mode)?);
    }
    let text = match present {
        Some(present) if is_kubeconfig(&kept.text) => with_users(&kept.text, &present.text),
        _ => kept.text.clone(),
    };
    let mut file = KeptFile::new(kept.mode, text.into_bytes());
    file.owner = host.info(path)?.map(|info| (info.uid, info.gid));
    Ok(file.restore(host, path)?)
}

/// Returns the earlier kubeconfig with the credentials of the current one.
fn with_users(earlier: &str, present: &str) -> String {
    let document = |text: &str| yaml::parse(text).map(|document| document.root.to_json()).unwrap_or_default();
    let (mut earlier, mut present) = (document(earlier), document(present));
    if let Value::Object(fields) = &mut earlier {
        fields.insert("users".into(), present["users"].take());
    }
    yaml::to_string(&earlier)
}

/// Returns the kernel parameters to revert, with their baseline values.
fn parameters<'n>(notes: &'n Notes, edits: &[Edit]) -> Vec<(&'n str, &'n str)> {
    let lines = notes.contents.get(KERNEL_PARAMETER).into_iter().flat_map(|content| content.text.lines());
    let is_meant = |name: &str| {
        edits.iter().any(|edit| edit.place == KERNEL_PARAMETER && edit.field.as_deref() == Some(name))
    };
    lines.filter_map(|line| line.split_once(" = ")).filter(|(name, _)| is_meant(name)).collect()
}

/// Backs up the content that a revert will replace. Never overwrites an earlier backup.
fn set_aside(context: Context<'_>, place: &str, present: Option<&Content>) -> Result<(), HostError> {
    let file = if place.starts_with('/') { KeptFile::observe(context.host, Path::new(place))? } else { None };
    let object = || present.map(|content| KeptFile::new(0o600, content.text.clone().into_bytes()));
    let Some(kept) = file.or_else(object) else { return Ok(()) };
    let name = place.trim_start_matches('/').replace(['/', ' '], "_");
    let first = context.state_directory.join(KEPT_BY_REVERTS).join(name);
    let numbered = |number: u32| match number {
        1 => first.clone(),
        _ => first.with_added_extension(number.to_string()),
    };
    kept.save_once(context.host, numbered).map(drop)
}
