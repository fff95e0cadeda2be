//! The state of a Helm release, from the labels of the Secrets in which Helm stores its revisions.

use aws_lc_rs::digest::{SHA256, digest};
use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::CREATED;

/// The label with the number of the revision that Kubewright has made. Helm copies labels to later revisions.
const REVISION: &str = "kubewright.dev/revision";
/// The label with a digest of the chart and its values. Only those who can read the values see it.
const INPUTS: &str = "kubewright.dev/inputs";

/// A Helm release that exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseState {
    /// The number of the latest revision.
    pub revision: u64,
    /// Helm's status of the latest revision, such as `deployed`.
    pub status: String,
    /// The revision from which Helm would upgrade: the last deployed one, or else the latest.
    pub base: u64,
    /// Whether a cluster file has installed the release.
    pub is_own: bool,
    /// The digest of the inputs, if a cluster file has made the latest revision.
    inputs: Option<String>,
}

impl ReleaseState {
    pub(super) async fn observe(
        client: &Client,
        name: &str,
        namespace: &str,
    ) -> Result<Option<Self>, ApiError> {
        Ok(Self::of(&revisions(client, name, namespace).await?))
    }

    /// `revisions` are the metadata of the Secrets, oldest first.
    fn of(revisions: &[Value]) -> Option<Self> {
        let latest = revisions.last().filter(|latest| latest["labels"]["status"] != "uninstalled")?;
        let labels = &latest["labels"];
        Some(Self {
            revision: number(latest),
            status: labels["status"].as_str().unwrap_or_default().into(),
            base: number(revisions.iter().rfind(|it| it["labels"]["status"] == "deployed").unwrap_or(latest)),
            is_own: revisions.iter().any(|it| it["labels"][CREATED.0] == CREATED.1),
            inputs: labels[INPUTS]
                .as_str()
                .filter(|_| labels[REVISION] == labels["version"])
                .map(str::to_owned),
        })
    }

    /// Whether Helm is changing or removing the release, or has stopped halfway. Helm upgrades no such release.
    pub fn is_pending(&self) -> bool {
        self.status.starts_with("pending-") || self.is_being_removed()
    }

    /// Whether Helm has begun to uninstall the release. It stays so if a hook fails.
    fn is_being_removed(&self) -> bool {
        self.status == "uninstalling"
    }

    /// Whether a run has left the latest revision pending. The caller's lock excludes a run that is still active.
    pub fn is_interrupted(&self) -> bool {
        if self.is_being_removed() { self.is_own } else { self.is_pending() && self.inputs.is_some() }
    }

    /// Whether the installation has failed, and no upgrade has succeeded since.
    pub fn is_failed_installation(&self) -> bool {
        self.status == "failed" && self.base == self.revision
    }

    /// Whether the next run upgrades the release, and does not install it again.
    pub fn is_upgradable(&self) -> bool {
        self.revision > 1 || !self.is_interrupted()
    }

    /// The latest revision, if Helm will not upgrade from it, and so would leave its objects behind.
    pub fn unfinished_revision(&self) -> Option<u64> {
        (self.revision != self.base || self.is_interrupted()).then_some(self.revision)
    }

    /// Whether somebody else has made the latest revision, for example by `helm rollback`.
    pub fn is_changed_by_others(&self) -> bool {
        self.inputs.is_none()
    }

    /// Whether the release is deployed from these inputs.
    pub fn is_deployed_from(&self, inputs: &str) -> bool {
        self.status == "deployed" && self.inputs == Some(label_value(inputs))
    }
}

/// The value of Helm's `--labels` for the revision that follows `present`.
pub fn release_labels(present: Option<&ReleaseState>, inputs: &str) -> String {
    let is_own = present.is_none_or(|state| state.is_own);
    let created = if is_own { format!(",{}={}", CREATED.0, CREATED.1) } else { String::new() };
    format!(
        "{REVISION}={},{INPUTS}={}{created}",
        present.map_or(0, |state| state.revision) + 1,
        label_value(inputs)
    )
}

fn label_value(inputs: &str) -> String {
    hex::encode(&digest(&SHA256, inputs.as_bytes()).as_ref()[..16])
}

/// Helm refuses to change a release whose latest revision is pending. Without it, Helm adopts the objects that it has created.
pub(super) async fn forget_interrupted(client: &Client, name: &str, namespace: &str) -> Result<(), ApiError> {
    let revisions = revisions(client, name, namespace).await?;
    if let Some(latest) =
        revisions.last().filter(|_| ReleaseState::of(&revisions).is_some_and(|state| state.is_interrupted()))
    {
        let path = ObjectPath::collection("v1", "Secret", namespace)?
            .named(latest["name"].as_str().unwrap_or_default());
        client.delete_with_dependents(&path, &latest["uid"]).await?;
    }
    Ok(())
}

async fn revisions(client: &Client, name: &str, namespace: &str) -> Result<Vec<Value>, ApiError> {
    let (path, selector) =
        (ObjectPath::collection("v1", "Secret", namespace)?, format!("labelSelector=owner=helm,name={name}"));
    let mut found = client
        .summarize(&path, Some(&selector), |mut secret| secret.get_mut("metadata").map(Value::take))
        .await?;
    found.sort_by_key(number);
    Ok(found)
}

fn number(metadata: &Value) -> u64 {
    metadata["labels"]["version"].as_str().and_then(|text| text.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn revision(number: u64, status: &str, labels: &str) -> Value {
        let mut metadata = json!({ "labels": { "version": number.to_string(), "status": status } });
        labels
            .split(',')
            .filter_map(|label| label.split_once('='))
            .for_each(|(name, value)| metadata["labels"][name] = value.into());
        metadata
    }

    #[test]
    fn a_revision_that_has_only_inherited_the_labels_is_not_the_files() {
        let labels = release_labels(None, "inputs");
        let installed = ReleaseState::of(&[revision(1, "deployed", &labels)]).unwrap();
        assert!(
            installed.is_own && installed.is_deployed_from("inputs") && !installed.is_deployed_from("others")
        );
        let by_hand =
            ReleaseState::of(&[revision(1, "deployed", &labels), revision(2, "pending-upgrade", &labels)])
                .unwrap();
        assert!(by_hand.is_own && by_hand.is_pending() && !by_hand.is_interrupted() && by_hand.base == 1);
    }

    #[test]
    fn only_the_files_own_release_is_recovered_from_a_failed_removal() {
        let state = |labels: &str| ReleaseState::of(&[revision(1, "uninstalling", labels)]).unwrap();
        let (own, theirs) = (state(&release_labels(None, "inputs")), state(""));
        assert!(own.is_interrupted() && !own.is_deployed_from("inputs"));
        assert_eq!(own.unfinished_revision(), Some(1));
        assert!(theirs.is_pending() && !theirs.is_interrupted());
    }

    #[test]
    fn a_failed_installation_is_upgraded_so_that_its_generated_keys_stay() {
        let labels = release_labels(None, "inputs");
        let failed = ReleaseState::of(&[revision(1, "failed", &labels)]).unwrap();
        assert!(failed.is_failed_installation() && failed.is_upgradable() && !failed.is_interrupted());
        let later =
            ReleaseState::of(&[revision(1, "deployed", &labels), revision(2, "failed", &labels)]).unwrap();
        assert!(!later.is_failed_installation());
    }

    #[test]
    fn a_release_that_others_have_installed_stays_theirs() {
        let theirs = revision(1, "superseded", "");
        let labels = release_labels(ReleaseState::of(std::slice::from_ref(&theirs)).as_ref(), "inputs");
        let upgraded = ReleaseState::of(&[theirs, revision(2, "deployed", &labels)]).unwrap();
        assert!(upgraded.is_deployed_from("inputs") && !upgraded.is_own);
    }
}
