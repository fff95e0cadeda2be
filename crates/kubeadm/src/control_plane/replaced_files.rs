//! What a single phase overwrites on a node: it names the settings that go, and keeps the former files.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::artifacts::layout::{KUBELET_DIR, KUBELET_FLAGS_ENV};
use cluster::artifacts::static_pod::{Component, merge_edits};
use host::HostError;
use serde_json::Value;

use crate::actions::host::change::HostChange;
use crate::actions::host::kept_file::{KEPT_BY_PHASES, KeptFile};
use crate::change::Change;
use crate::observed::manifest::Manifest;
use crate::plan::Plan;
use crate::{Context, Difference, Event};

/// Stands for the settings of a file that cannot be parsed.
const ALL_SETTINGS: &str = "all settings";

/// Copies each manifest and each file of the kubelet in which a plan overwrites settings, and warns of them. Values can be secret,
/// and are left out.
pub(crate) fn keep(context: Context<'_>, plan: &Plan<Change>) -> Result<(), HostError> {
    if !context.does(Difference::KeepsOverwrittenFiles) {
        return Ok(());
    }
    for change in plan.steps.iter().flat_map(|step| &step.changes) {
        let Change::Host(HostChange::File(new)) = change else { continue };
        if component_of(&new.path).is_none() && new.path.parent() != Some(Path::new(KUBELET_DIR)) {
            continue;
        }
        let Some(old) = KeptFile::observe(context.host, &new.path)? else { continue };
        let (old_text, new_text) = (host::text::lossy(old.content()), host::text::lossy(&new.content));
        let settings = Vec::from_iter(overwritten_in(&new.path, &old_text, &new_text)).join(", ");
        if settings.is_empty() {
            continue;
        }
        let name =
            context.state_directory.join(KEPT_BY_PHASES).join(new.path.file_name().unwrap_or_default());
        let copy = old.save_once(context.host, |number| name.with_added_extension(number.to_string()))?;
        context.tell(Event::warning(format!(
            "the phase overwrites {settings} in {}; the former file is kept in {}",
            new.path.display(),
            copy.display()
        )));
    }
    Ok(())
}

fn component_of(path: &Path) -> Option<Component> {
    Component::ALL.into_iter().find(|component| path == Path::new(&component.manifest()))
}

/// The names of the settings that a file has, and that its successor changes or lacks.
fn overwritten_in(path: &Path, old: &str, new: &str) -> BTreeSet<String> {
    if old == new {
        return BTreeSet::new();
    }
    if path == Path::new(KUBELET_FLAGS_ENV) {
        return overwritten_flags(old, new);
    }
    let Some(component) = component_of(path) else {
        return overwritten_fields(old, new).into_iter().collect();
    };
    let (Some(old), Some(new)) = (Manifest::parse(old, component), Manifest::parse(new, component)) else {
        return BTreeSet::from([ALL_SETTINGS.to_owned()]);
    };
    // An image never counts as an edit.
    let mut settings = BTreeSet::from_iter((old.image() != new.image()).then(|| "image".to_owned()));
    merge_edits(new.pod(), old.pod(), new.pod(), |mut edit| {
        settings.extend(edit.place.pop());
        false
    });
    settings
}

fn overwritten_flags(old: &str, new: &str) -> BTreeSet<String> {
    fn words(text: &str) -> BTreeSet<&str> {
        text.split(|c: char| c.is_whitespace() || c == '"').filter(|word| !word.is_empty()).collect()
    }
    let (old, new) = (words(old), words(new));
    let names = old.difference(&new).map(|word| word.split('=').next().filter(|name| name.starts_with("--")));
    names.map(|name| name.unwrap_or("other text").to_owned()).collect()
}

/// The paths of the fields that are set in the kubelet's `old` configuration, and that `new` changes or lacks.
fn overwritten_fields(old: &str, new: &str) -> Vec<String> {
    match (yaml::parse(old), yaml::parse(new)) {
        (Ok(old), Ok(new)) => overwritten_below("", &old.root.to_json(), &new.root.to_json()),
        _ => vec![ALL_SETTINGS.to_owned()],
    }
}

fn overwritten_below(path: &str, old: &Value, new: &Value) -> Vec<String> {
    match old {
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, value)| overwritten_below(&format!("{path}.{name}"), value, &new[name]))
            .collect(),
        // kubeadm writes these values for fields that are not set.
        _ if old.is_null() || matches!(old.as_str(), Some("" | "0s")) => Vec::new(),
        _ if old == new => Vec::new(),
        _ => vec![path.trim_start_matches('.').to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::KUBELET_CONFIG;

    use super::*;
    use crate::CalledAs;
    use crate::actions::host::files::FileContent;
    use crate::plan::Step;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    /// The warnings of a phase that writes one file, and the copy that it has kept.
    fn replaced(called_as: CalledAs, path: &str, old: &str, new: &str) -> (String, Option<Vec<u8>>) {
        let mut machine = FakeHost::ready();
        machine.file(path, old);
        let file =
            FileContent { path: path.into(), mode: 0o600, content: new.into(), staging: None, notice: None };
        let step = Step::one("files", "phase", Change::Host(HostChange::File(file)));
        let (plan, mut testbed) = (Plan { operation: "init", steps: vec![step] }, Testbed::new(machine));
        testbed.called_as = called_as;
        let name = path.rsplit('/').next().unwrap();
        let (copy, _) = testbed.run(async |context| {
            keep(context, &plan).unwrap();
            context
                .host
                .read(&context.state_directory.join(KEPT_BY_PHASES).join(format!("{name}.1")))
                .unwrap()
        });
        (testbed.warnings().concat(), copy)
    }

    #[test]
    fn settings_that_go_are_named_without_their_values_and_stay_in_a_copy() {
        let pod = |flag: &str| {
            format!(
                "spec: {{containers: [{{name: kube-scheduler, command: [kube-scheduler, --v=1{flag}]}}]}}"
            )
        };
        let flags = |flag: &str| format!("KUBELET_KUBEADM_ARGS=\"--v=1{flag}\"\n");
        let manifest = Component::KubeScheduler.manifest();
        for (path, old, new, setting) in [
            (manifest.as_str(), pod(", --own=secret"), pod(""), "--own"),
            (KUBELET_FLAGS_ENV, flags(" --node-ip=secret"), flags(""), "--node-ip"),
            (KUBELET_CONFIG, "port: 1\nproviderID: secret\n".into(), "port: 1\n".into(), "providerID"),
        ] {
            let (warning, copy) = replaced(CalledAs::Kubewright, path, &old, &new);
            assert!(warning.contains(&format!("overwrites {setting} in {path}")), "{warning}");
            assert!(!warning.contains("secret"), "{warning}");
            assert_eq!(copy.as_deref(), Some(old.as_bytes()));
            assert_eq!(replaced(CalledAs::Kubewright, path, &new, &new), (String::new(), None));
            assert_eq!(replaced(CalledAs::Kubeadm, path, &old, &new), (String::new(), None));
        }
    }
}
