//! What a new manifest inherits from the one that it replaces: manual edits, and [lifelines].

mod sorting;

use std::path::Path;

use cluster::api::image_reference;
use cluster::api::internal::{ClusterConfiguration, Etcd, InitConfiguration};
use cluster::artifacts::static_pod::{Component, Edit, EtcdUser, merge_edits};
use host::HostError;
use serde_json::Value;

use self::sorting::{Fate, Versions};
use super::artifacts::{self, Artifacts, Unrendered};
use super::list_defaults;
use super::plan::AuthorityKeys;
use crate::config::remembered::former_patches;
use crate::config::selection::Selection;
use crate::context::finding::{Finding, Severity};
use crate::observed::lifelines;
use crate::observed::manifest::Manifest;
use crate::observed::manifest_notes::{ManifestNote, ManifestNotes};
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::{Context, Difference, Event, secrets};

/// What an upgrade does with manual edits of a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Edits {
    /// Refuse to go to another version with edits that the user has not decided on.
    #[default]
    Stop,
    /// Carry the edits over to the new manifest, and remember each of them.
    Keep,
    /// Carry over only proxy variables, and the edits that the node remembers.
    Remembered,
    /// Render the new manifest from the configuration, as kubeadm does, and forget the edits.
    Drop,
}

/// The manifests that are about to be replaced, and what their successors are made from.
pub(crate) struct Succession<'a> {
    pub context: Context<'a>,
    pub old: Vec<Manifest>,
    /// The configuration of the node that has the old manifests, for the new version.
    pub config: &'a InitConfiguration,
    /// The configuration that rendered the old manifests, if the cluster has recorded a change since.
    pub former: Option<&'a ClusterConfiguration>,
}

/// The new manifests, with what they inherit.
#[derive(Default)]
pub(crate) struct Inherited {
    /// The manifests that differ from the rendered ones.
    manifests: Vec<Manifest>,
    /// What is kept or lost. An error asks the user to decide.
    pub findings: Vec<Finding>,
    /// What the node has to remember once the new manifests are in place.
    pub notes: ManifestNotes,
    /// The manifests that differ from the old ones.
    pub changes: Vec<ManifestChange>,
}

/// A manifest on the node, and its successor with all that it inherits.
pub(crate) struct ManifestChange {
    pub old: Manifest,
    pub new: Manifest,
    /// Whether the old image seems to come from a manual edit or a forgotten patch, which the user has not chosen to drop.
    pub has_own_image: bool,
}

impl Inherited {
    /// Reports the findings of a run that has no checks. Edits that nobody has decided on stay.
    pub fn warn(&self, context: Context<'_>) {
        for finding in &self.findings {
            context.tell(Event::Finding(Finding { severity: Severity::Warning, ..finding.clone() }));
        }
    }

    /// Puts the manifests in the place of the rendered ones.
    pub fn apply_to(&self, artifacts: &mut Artifacts) {
        for manifest in &self.manifests {
            let name = manifest.component().name();
            let etcd = artifacts.etcd.as_mut().filter(|_| manifest.component() == Component::Etcd);
            let others = artifacts.control_plane.iter_mut().find(|(known, _)| *known == name);
            if let Some(text) = etcd.or(others.map(|(_, text)| text)) {
                *text = yaml::to_string(manifest.pod());
            }
        }
    }
}

/// The manifests on this node, of the components that `is_replaced` selects.
pub(crate) fn present(
    context: Context<'_>,
    is_replaced: impl Fn(Component) -> bool,
) -> Result<Vec<Manifest>, HostError> {
    let components = Component::ALL.into_iter().filter(|it| is_replaced(*it));
    components.filter_map(|component| Manifest::read(context.host, component).transpose()).collect()
}

/// The notes on manifests that nobody has edited yet.
pub(crate) fn first_notes(artifacts: &Artifacts, config: &InitConfiguration) -> ManifestNotes {
    let note = |it: Manifest| {
        let note = ManifestNote {
            generated: Some(it.pod().clone()),
            is_patched: is_patched(config),
            ..ManifestNote::default()
        };
        (it.component().name().to_owned(), note)
    };
    ManifestNotes(manifests_in(artifacts).into_iter().map(note).collect())
}

impl Succession<'_> {
    /// Renders the new manifests, and works out what they inherit. Changes nothing.
    pub async fn inherit(&self, edits: Edits) -> Result<Inherited, Unrendered> {
        let rendered = if self.old.is_empty() {
            Vec::new()
        } else {
            render(self.context, self.config, self.etcd_user())?
        };
        self.inherit_into(rendered, edits).await
    }

    /// The new manifests, with what they inherit.
    pub async fn successors(&self, edits: Edits) -> Result<Vec<Manifest>, Unrendered> {
        let rendered = render(self.context, self.config, self.etcd_user())?;
        let inherited = self.inherit_into(rendered.clone(), edits).await?.manifests;
        Ok(rendered.into_iter().map(|new| of(&inherited, new.component()).cloned().unwrap_or(new)).collect())
    }

    /// Like [`Self::inherit`], for manifests that are rendered already.
    pub async fn inherit_into(&self, rendered: Vec<Manifest>, edits: Edits) -> Result<Inherited, Unrendered> {
        let Self { context, config, .. } = *self;
        let notes = ManifestNotes::load(context)
            .map_err(|e| Unrendered { phase: "control-plane", source: e.into() })?;
        let mut inherited = Inherited { notes, ..Inherited::default() };
        let mut running = config.clone();
        if let Some(version) = of(&self.old, Component::KubeApiServer).and_then(Manifest::version) {
            running.cluster.kubernetes_version = format!("v{version}");
            running.cluster.release = context.release_for(&running.cluster.kubernetes_version);
        }
        let changes_version = running.cluster.kubernetes_version != config.cluster.kubernetes_version;
        let sorts = edits != Edits::Drop && !rendered.is_empty();
        let render_if_needed =
            |config| if sorts { render(context, config, self.etcd_user()) } else { Ok(Vec::new()) };
        let (stock, former) = (stock(&running), self.former(&running));
        let (configured, stock) = (render_if_needed(&running)?, render_if_needed(&stock)?);
        let former = former.as_ref().map(render_if_needed).transpose()?.unwrap_or_default();
        for old in &self.old {
            let component = old.component();
            let Some(new) = of(&rendered, component) else { continue };
            let pod = |all| of(all, component).map(Manifest::pod);
            let note = inherited.notes.0.entry(component.name().to_owned()).or_default();
            // The note says nothing about a manifest that kubeadm has upgraded since, or whose patches were forgotten.
            let noted =
                note.generated.as_ref().filter(|_| self.former.is_none() && !note.is_rewound).filter(|it| {
                    Manifest::of((*it).clone(), component).image() == old.image()
                        && (is_patched(config) || !note.is_patched)
                });
            let generated = noted.or(pod(&former));
            let (merged, sorted) = match (pod(&configured), pod(&stock)) {
                (Some(configured), Some(stock)) => {
                    let found = list_defaults::align(
                        old,
                        &Manifest::of(generated.unwrap_or(configured).clone(), component),
                    );
                    let versions = Versions {
                        generated,
                        is_noted: noted.is_some(),
                        last: note.generated.as_ref(),
                        configured,
                        stock,
                        found: found.pod(),
                        new: new.pod(),
                    };
                    versions.sort(&note.kept, edits, changes_version)
                }
                _ => (new.pod().clone(), Vec::new()),
            };
            let mut merged = Manifest::of(merged, component);
            if context.does(Difference::KeepsListDefaults) {
                list_defaults::restore(&mut merged);
            }
            inherited.findings.extend(findings(new, &sorted, changes_version));
            inherited.findings.extend(self.hold_lifelines(old, &mut merged).await);
            if !context.does(Difference::AsksAboutManifestEdits) && !note.kept.is_empty() {
                let message = format!(
                    "{} loses the manual edits that `kubewright upgrade` has kept",
                    component.manifest()
                );
                inherited.findings.push(warning(UpgradeCheck::ManifestEdits, message));
            }
            if merged.pod() != old.pod() {
                let image = |all| of(all, component).and_then(chosen_image);
                let is_explained = [image(&configured), image(&former)].contains(&chosen_image(old));
                let is_set_by_patch = image(&configured) != image(&stock);
                let has_own_image = sorts && noted.is_none() && !is_explained && !is_set_by_patch;
                inherited.changes.push(ManifestChange {
                    old: old.clone(),
                    new: merged.clone(),
                    has_own_image,
                });
            }
            let mut kept = Vec::new();
            merge_edits(new.pod(), merged.pod(), new.pod(), |edit| {
                kept.push(edit);
                false
            });
            kept.retain(|edit| !sorted.iter().any(|(other, fate)| other == edit && *fate == Fate::Undecided));
            *note = ManifestNote {
                generated: Some(new.pod().clone()),
                is_rewound: false,
                edited: (!kept.is_empty()).then(|| merged.pod().clone()),
                is_patched: is_patched(config),
                kept,
            };
            inherited.manifests.extend((merged.pod() != new.pod()).then_some(merged));
        }
        Ok(inherited)
    }

    fn etcd_user(&self) -> Option<EtcdUser> {
        EtcdUser::of_pod(of(&self.old, Component::Etcd)?.pod())
    }

    /// The configuration behind the old manifests, if `cluster apply` has recorded other settings or patches.
    fn former(&self, running: &InitConfiguration) -> Option<InitConfiguration> {
        let patches = former_patches(self.context.host);
        if self.former.is_none() && patches.is_none() {
            return None;
        }
        let mut former = running.clone();
        former.patches_directory = patches.or(former.patches_directory);
        if let Some(cluster) = self.former {
            let (release, kubernetes_version) =
                (running.cluster.release, running.cluster.kubernetes_version.clone());
            former.cluster = ClusterConfiguration { release, kubernetes_version, ..cluster.clone() };
        }
        Some(former)
    }

    /// Carries over the lifelines that `new` would cut, unless the user has named their loss.
    async fn hold_lifelines(&self, old: &Manifest, new: &mut Manifest) -> Vec<Finding> {
        let (host, path) = (self.context.host, old.component().manifest());
        let mut findings = Vec::new();
        for lifeline in lifelines::cut(host, old, new).await {
            let check = UpgradeCheck::against(lifeline.loss);
            let (from, to, loss) = (lifeline.describe(old), lifeline.describe(new), lifeline.loss.title());
            let is_accepted = check.is_named_in(&self.config.node_registration.ignore_preflight_errors);
            findings.push(if self.context.does(Difference::HoldsLifelines) && !is_accepted {
                lifeline.carry_over(host, old, new);
                let message = format!("{path} keeps {from}: with {to}, the cluster would lose {loss}");
                let finding = warning(check, message);
                let remedy = format!(
                    "put the setting into the cluster configuration; to change it all the \
                     same: kubewright upgrade node --manifest-edits=drop --ignore-preflight-errors={}",
                    finding.check
                );
                Finding { remedy: Some(remedy), ..finding }
            } else {
                warning(check, format!("{path} gets {to} instead of {from}, so the cluster loses {loss}"))
            });
        }
        findings
    }
}

/// One finding for each fate that the user has to know of.
fn findings(new: &Manifest, sorted: &[(Edit, Fate)], changes_version: bool) -> Vec<Finding> {
    let path = new.component().manifest();
    let finding = |wanted: Fate, words: &str| {
        let edits = sorted.iter().filter(|(_, fate)| *fate == wanted);
        let edits: Vec<String> = edits.map(|(edit, _)| describe(edit, edit.value_in(new.pod()))).collect();
        (!edits.is_empty())
            .then(|| warning(UpgradeCheck::ManifestEdits, format!("{path} {words}: {}", edits.join(", "))))
    };
    let (severity, verb) =
        if changes_version { (Severity::Error, "has") } else { (Severity::Warning, "keeps") };
    let undecided =
        finding(Fate::Undecided, &format!("{verb} settings that are not in the cluster configuration"));
    let remedy = "add --manifest-edits=keep to keep these settings from now on, or --manifest-edits=drop \
         to replace them with the cluster configuration";
    let undecided = undecided.map(|it| Finding { severity, remedy: Some(remedy.into()), ..it });
    let overruled = finding(Fate::Overruled, "loses edits that the cluster configuration overrules");
    [undecided, overruled].into_iter().flatten().collect()
}

/// An edit in words, without secrets.
fn describe(edit: &Edit, new: Option<&Value>) -> String {
    if let Some(name) = edit.variable() {
        return format!("the variable {name}");
    }
    let text = |value: &Value| match value {
        // Another container can have any secret in it.
        _ if edit.place.len() <= 3 && value.get("image").is_some() => "a container".to_owned(),
        Value::String(text) => secrets::text(text),
        other => secrets::text(&other.to_string()),
    };
    // The text of an argument already contains its name.
    let place = if edit.is_argument() { String::new() } else { format!("{} = ", edit.place.join(".")) };
    match (edit.found.as_ref().map(text), new.map(text)) {
        (Some(found), Some(new)) => format!("{place}{found} instead of {new}"),
        (Some(found), None) => format!("{place}{found}"),
        (None, new) => format!("without {place}{}", new.unwrap_or_default()),
    }
}

fn warning(check: UpgradeCheck, message: String) -> Finding {
    Finding { severity: Severity::Warning, ..check.kind().finding(message) }
}

/// The part of an image that shows a user's choice. The tag of etcd also varies between patch releases of kubeadm, and
/// an upgrade replaces the frozen registry.
fn chosen_image(manifest: &Manifest) -> Option<String> {
    let image = manifest.image()?;
    let chosen = match manifest.component() {
        Component::Etcd => image.strip_suffix(image_reference::tag(image)).unwrap_or(image),
        _ => image,
    };
    Some(image_reference::successor(chosen).unwrap_or_else(|| chosen.into()))
}

fn is_patched(config: &InitConfiguration) -> bool {
    config.patches_directory.as_ref().is_some_and(|directory| !directory.is_empty())
}

/// The configuration without the settings that people change in a running cluster.
fn stock(config: &InitConfiguration) -> InitConfiguration {
    let mut stock = InitConfiguration { patches_directory: None, ..config.clone() };
    let cluster = &mut stock.cluster;
    for component in
        [&mut cluster.api_server.component, &mut cluster.controller_manager, &mut cluster.scheduler]
    {
        *component = Default::default();
    }
    match &mut cluster.etcd {
        Etcd::Local(etcd) => (etcd.extra_args, etcd.extra_envs) = Default::default(),
        Etcd::External(etcd) => etcd.endpoints.clear(),
    }
    cluster.networking.pod_subnet.clear();
    // A range for documentation, which no cluster has.
    cluster.networking.service_subnet = "192.0.2.0/24".into();
    stock
}

fn render(
    context: Context<'_>,
    config: &InitConfiguration,
    user: Option<EtcdUser>,
) -> Result<Vec<Manifest>, Unrendered> {
    let unread = |e: HostError| Unrendered { phase: "control-plane", source: e.into() };
    let keys =
        AuthorityKeys::observe(context.host, Path::new(&config.cluster.certificates_dir)).map_err(unread)?;
    let context = Context { release: config.cluster.release, ..context };
    // The patches of addons and of the kubelet do not matter here, and may not apply.
    let selection = Selection::everything().without("addon").without("kubelet-start");
    Ok(manifests_in(&artifacts::render(context, config, keys, &selection, user)?))
}

/// The manifests among rendered artifacts.
pub(crate) fn manifests_in(artifacts: &Artifacts) -> Vec<Manifest> {
    let text = |component: Component| match component {
        Component::Etcd => artifacts.etcd.as_ref(),
        _ => artifacts.control_plane.iter().find(|(name, _)| *name == component.name()).map(|(_, text)| text),
    };
    Component::ALL.into_iter().filter_map(|component| Manifest::parse(text(component)?, component)).collect()
}

fn of(manifests: &[Manifest], component: Component) -> Option<&Manifest> {
    manifests.iter().find(|manifest| manifest.component() == component)
}
