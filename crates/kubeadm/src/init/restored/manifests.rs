//! Gives a saved manifest what another host requires. All else stays as it was, to the byte if nothing changes. No I/O.

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::static_pod::{Component, EXTRA_CA_DIRECTORIES, FLEX_VOLUMES, merge_edits};
use serde_json::Value;

use crate::observed::manifest::Manifest;
use crate::observed::manifest_notes::ManifestNote;

/// The fields of a Pod's security context with the IDs of users that `init` creates.
const ID_FIELDS: [&str; 3] = ["runAsUser", "runAsGroup", "supplementalGroups"];

/// What `init` renders for a component on the new host.
pub(super) struct Rendered<'a> {
    /// From the backup's configuration and patches.
    pub of_backup: &'a Manifest,
    /// From the configuration and the patches of this run.
    pub of_run: &'a Manifest,
}

/// Returns the text of the manifest for the new host; `None` if `saved` is no manifest.
pub(super) fn relocate(
    saved: &str,
    moves: &AddressMoves,
    node: &str,
    rendered: &Rendered<'_>,
) -> Option<String> {
    let (text, component) = (moves.apply(saved), rendered.of_run.component());
    let moved = Manifest::parse(&text, component)?;
    let mut manifest = moved.clone();
    if component == Component::Etcd {
        make_only_member(&mut manifest, node);
    }
    let mut pod = with_directories_of_host(manifest, rendered.of_backup);
    for field in ID_FIELDS.map(|name| format!("/spec/securityContext/{name}")) {
        if let (Some(saved), Some(own)) = (pod.pointer_mut(&field), rendered.of_backup.pod().pointer(&field))
        {
            saved.clone_from(own);
        }
    }
    let pod = with_changes_of_run(&pod, rendered);
    Some(if pod == *moved.pod() { text } else { yaml::to_string(&pod) })
}

/// What the node has to remember, so that an upgrade keeps what the saved manifest has beyond the configuration.
pub(super) fn note(restored: &Manifest, rendered: &Manifest, is_patched: bool) -> ManifestNote {
    let mut kept = Vec::new();
    merge_edits(rendered.pod(), restored.pod(), rendered.pod(), |edit| {
        // What is missing may be a setting that the former node had not applied yet.
        kept.extend(Some(edit).filter(|edit| edit.found.is_some()));
        false
    });
    ManifestNote {
        generated: Some(rendered.pod().clone()),
        is_rewound: false,
        edited: (!kept.is_empty()).then(|| restored.pod().clone()),
        is_patched,
        kept,
    }
}

fn make_only_member(etcd: &mut Manifest, node: &str) {
    let members = etcd.argument("initial-advertise-peer-urls").map(|url| format!("{node}={url}"));
    for (name, value) in [("name", Some(node)), ("initial-cluster", members.as_deref())] {
        if let Some(value) = value.filter(|value| etcd.argument(name) != Some(value)) {
            etcd.set(name, &[value]);
        }
    }
}

/// Distributions have their trusted CAs in different directories, and some cannot create the others.
fn with_directories_of_host(mut manifest: Manifest, rendered: &Manifest) -> Value {
    for directory in EXTRA_CA_DIRECTORIES {
        if manifest.mount_of(directory).is_none() {
            manifest.mount_like(rendered, directory);
        }
    }
    let is_lacking = |directory: &&str| rendered.mount_of(directory).is_none();
    let lacking: Vec<&str> =
        EXTRA_CA_DIRECTORIES.into_iter().chain([FLEX_VOLUMES]).filter(is_lacking).collect();
    // A volume with another name is the administrator's.
    let is_generated = |volume: &Value, directory: &str| {
        let name = if directory == FLEX_VOLUMES {
            "flexvolume-dir".into()
        } else {
            directory[1..].replace('/', "-")
        };
        volume["hostPath"]["path"] == directory && volume["name"] == name
    };
    let volumes = manifest.pod()["spec"]["volumes"].as_array().into_iter().flatten();
    let dropped: Vec<&Value> = volumes
        .filter(|volume| lacking.iter().any(|directory| is_generated(volume, directory)))
        .map(|volume| &volume["name"])
        .collect();
    let mut pod = manifest.pod().clone();
    let mounts = manifest.component().container_in(&pod).map(|container| format!("{container}/volumeMounts"));
    for list in mounts.as_deref().into_iter().chain(["/spec/volumes"]) {
        if let Some(Value::Array(items)) = pod.pointer_mut(list) {
            items.retain(|item| !dropped.contains(&&item["name"]));
        }
    }
    pod
}

/// Applies the patches of this run, and what the administrator has changed in the configuration since the backup.
fn with_changes_of_run(saved: &Value, Rendered { of_backup, of_run }: &Rendered<'_>) -> Value {
    let mut pod = merge_edits(of_backup.pod(), of_run.pod(), saved, |_| true);
    let place = of_run.component().container_in(&pod).map(|container| format!("{container}/image"));
    if let Some(image) = of_run.image().filter(|image| of_backup.image() != Some(image))
        && let Some(field) = place.and_then(|place| pod.pointer_mut(&place))
    {
        *field = image.into();
    }
    pod
}
