//! The registries of a cluster file: that part of `node prepare` alone, also for a node that it has not prepared.

use std::collections::BTreeMap;
use std::path::PathBuf;

use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::Needs;
use kubeadm::actions::node::known_runtime::CONTAINERD;
use kubeadm::situation::{Operation, Permit};

use super::earlier::Earlier;
use super::facts::Facts;
use super::step::Step;
use super::{effect, plan, registries, runtime};

/// The texts for containerd's directory of registries, by their paths in it.
pub type RegistryFiles = BTreeMap<PathBuf, String>;

/// The files of this host that would change, each with whether it stays; `None` if its runtime is not containerd.
pub fn changes(
    context: Context<'_>,
    files: &RegistryFiles,
) -> Result<Option<Vec<(PathBuf, bool)>>, PrepareError> {
    let facts = Facts::observe(context.host, false)?;
    if facts.other_runtime().is_some() {
        return Ok(None);
    }
    let awaits_restart =
        Earlier::load(context.host, context.state_directory)?.is_some_and(|it| it.awaits_restart());
    let change = |step: &Step| Some((step.file()?.to_owned(), !matches!(step, Step::Remove(_))));
    let changed: Vec<_> = steps(context, &facts, files)?.iter().filter_map(change).collect();
    Ok(Some(if changed.is_empty() && awaits_restart {
        vec![(CONTAINERD.config.into(), true)]
    } else {
        changed
    }))
}

/// The files that [`set`] has written, and those that others have put at the `wanted` paths; `None` if one of them is not text.
pub fn observe(context: Context<'_>, wanted: &[PathBuf]) -> Result<Option<RegistryFiles>, PrepareError> {
    let host = context.host;
    if Facts::observe(host, false)?.other_runtime().is_some() {
        return Ok(None);
    }
    let directory = registries::directory(context)?;
    // Without any file, the steps remove all that earlier runs have written.
    let removals = registries::writing(context, std::iter::empty())?;
    let written = removals.iter().filter_map(|step| step.file()?.strip_prefix(&directory).ok());
    let mut files = RegistryFiles::new();
    for path in written.chain(wanted.iter().map(PathBuf::as_path)) {
        let Some(content) = host.read(&directory.join(path))? else { continue };
        let Ok(text) = String::from_utf8(content) else { return Ok(None) };
        files.insert(path.to_owned(), text);
    }
    Ok(Some(files))
}

/// Writes the files, and restarts containerd, which leaves Pods running.
pub async fn set(context: Context<'_>, files: &RegistryFiles) -> Result<(), PrepareError> {
    let (host, mut facts) = (context.host, Facts::observe(context.host, false)?);
    if facts.other_runtime().is_some() {
        return Ok(());
    }
    let _permit = Permit::on_host(context, Operation::Registries)?;
    facts.containerd = runtime::containerd_release(&facts).await;
    let mut earlier = Earlier::load(host, context.state_directory)?.unwrap_or_default();
    let mut steps = steps(context, &facts, files)?;
    if earlier.awaits_restart() || steps.iter().any(Step::concerns_runtime) {
        steps.push(Step::StartRuntime(&CONTAINERD));
    }
    plan::require_places(host, &steps)?;
    effect::try_out(host, &facts, &steps)?;
    earlier.note(host, context.state_directory, &steps)?;
    effect::perform(context, &facts, &steps, &mut earlier).await
}

fn steps(context: Context<'_>, facts: &Facts, files: &RegistryFiles) -> Result<Vec<Step>, PrepareError> {
    let mut steps =
        registries::writing(context, files.iter().map(|(path, text)| (path.clone(), text.as_bytes())))?;
    let needs = Needs { has_registries: true, keeps_driver: true, ..Needs::default() };
    steps.extend(runtime::configure_containerd(context.host, facts, needs, true)?);
    Ok(steps)
}
