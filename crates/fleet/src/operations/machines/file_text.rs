//! The text of the cluster file while machines come and go. Has no side effects.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};

use super::provider::{Answer, Machine, includes};
use super::refusal::usage;
use crate::FleetError;
use crate::file::draft::{Login, from_addresses};
use crate::file::record::{FileRecord, by_hand};
use crate::file::{API_VERSION, CA, HostSpec, Hosts, KIND, MachineProvider, State};

/// Returns the text with `absent` placeholders for the wanted machines that do not exist yet.
pub(super) fn announced(
    record: &FileRecord,
    provider: &MachineProvider,
    wanted: &[Machine],
    unlisted: &[Machine],
) -> Result<String, FleetError> {
    let text = match record.text.is_empty() {
        true => begin(provider),
        false if record.hosts()?.provider().is_none() => with_provider(record, provider)?,
        false => record.text.clone(),
    };
    let announced = Hosts::read(&text).and_then(|hosts| {
        let known: BTreeSet<&str> = hosts.names().chain(unlisted.iter().map(|it| it.name.as_str())).collect();
        let new = wanted.iter().filter(|machine| !known.contains(machine.name.as_str()));
        let new: Vec<HostSpec> =
            new.map(|machine| HostSpec { state: State::Absent, ..machine.host() }).collect();
        if new.is_empty() { Some(text.clone()) } else { hosts.add(&new) }
    });
    announced.ok_or_else(|| unwritten(&record.path, wanted))
}

/// Appends the provider's add-ons to the file of a new cluster in `directory`, unless the file has chosen its own.
pub(super) fn with_manifests(text: String, answer: &Answer, directory: &Path) -> String {
    let entries = answer.manifests(directory);
    if entries.is_empty() || yaml::parse(&text).is_ok_and(|file| file.root.get("manifests").is_some()) {
        return text;
    }
    let field = yaml::to_string(&json!({ "manifests": entries }));
    format!("{text}\n# Add-ons, in the order in which they are applied. The machines need these.\n{field}")
}

pub(super) fn unwritten(path: &Path, machines: &[Machine]) -> FleetError {
    by_hand(path, "add", &machines.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>())
}

/// Returns the placeholder file for a cluster whose machines are being created.
fn begin(provider: &MachineProvider) -> String {
    format!(
        "# The machines of this cluster are being created. If that was interrupted, run the same command again.\n\
         apiVersion: {API_VERSION}\nkind: {KIND}\n{}hosts: []\n",
        section(provider)
    )
}

fn section(provider: &MachineProvider) -> String {
    yaml::to_string(&json!({ "provider": { "program": provider.program, "cluster": provider.cluster } }))
}

/// Appends the `provider` field to a file that was written by hand.
fn with_provider(record: &FileRecord, provider: &MachineProvider) -> Result<String, FleetError> {
    let text = format!("{}\n{}", record.text, section(provider));
    if Hosts::read(&text).is_some_and(|hosts| hosts.provider().as_ref() == Some(provider)) {
        Ok(text)
    } else {
        let message = format!("{} does not say who makes its machines", record.path.display());
        Err(usage(message, format!("add this, and run the command again:\n{}", section(provider))))
    }
}

/// Returns the text of the file with these hosts, which replace their `absent` placeholders.
pub(super) fn enlist(record: &FileRecord, new: &[HostSpec]) -> Option<String> {
    let hosts = Hosts::read(&record.text)?;
    let present: BTreeSet<&str> = hosts.present().collect();
    let added: Vec<HostSpec> =
        new.iter().filter(|host| !present.contains(host.name.as_str())).cloned().collect();
    if added.is_empty() {
        return Some(record.text.clone());
    }
    let without = hosts.remove_all(&added.iter().map(|host| host.name.as_str()).collect())?;
    Hosts::read(&without)?.add(&added)
}

/// Adds to the file of a new cluster the machines that other runs are creating for it meanwhile.
pub(super) fn with_others(record: &FileRecord, new: &[HostSpec], text: &str) -> Option<String> {
    let mut others = Hosts::read(&record.text)?.file().hosts;
    others.retain(|host| new.iter().all(|it| it.name != host.name));
    Hosts::read(text)?.add(&others)
}

/// Generates the file of a new cluster.
pub(super) fn describe(
    provider: &MachineProvider,
    hosts: &[HostSpec],
    answer: &Answer,
    (version, bundle): (String, Option<String>),
) -> String {
    let mut draft = from_addresses(&[], &[], &Login::default());
    draft.origin = "new machines".into();
    draft.hosts = hosts.to_vec();
    let settings = &answer.settings;
    if let Some(network) = settings.get("network") {
        draft.network = network.as_str().map(str::to_owned);
    }
    draft.endpoint = settings.get("endpoint").and_then(Value::as_str).map(str::to_owned);
    draft.kubeadm = settings.get("kubeadm").and_then(Value::as_array).cloned().unwrap_or_default();
    (draft.kubernetes_version, draft.bundle) = (version, bundle);
    let mut text = draft.to_yaml();
    text.push_str(&format!(
        "\n# Who makes the machines, for: kubewright cluster up, scale, down\n{}",
        section(provider)
    ));
    if let Some(ignored) = settings.get("ignorePreflightErrors").filter(|it| **it != json!([])) {
        text.push_str(&yaml::to_string(&json!({ "ignorePreflightErrors": ignored })));
    }
    text
}

/// Returns the text of the file with these machines marked `absent`.
pub(super) fn marked_absent(record: &FileRecord, machines: &[Machine]) -> Result<String, FleetError> {
    let mut text = record.text.clone();
    for machine in machines {
        let absent = Hosts::read(&text).and_then(|hosts| hosts.mark_absent(&machine.host()));
        text = absent.ok_or_else(|| by_hand(&record.path, "remove", &[&machine.name]))?;
    }
    Ok(text)
}

/// Returns the text without these machines. If no present host is left, the other entries and the CA hash go too.
pub(super) fn without(record: &FileRecord, deleted: &[Machine]) -> Result<String, FleetError> {
    let (hosts, mut text) = (record.hosts()?, record.text.clone());
    let is_over = hosts.present().next().is_none();
    for name in hosts.names().filter(|name| is_over || includes(deleted, name)) {
        let without = Hosts::read(&text).and_then(|hosts| hosts.remove(name));
        text = without.ok_or_else(|| by_hand(&record.path, "remove", &[name]))?;
    }
    if is_over {
        text = Hosts::read(&text).and_then(|file| file.with_identity(CA, None)).unwrap_or(text);
    }
    Ok(text)
}
