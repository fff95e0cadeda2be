//! Gives kube-proxy for Windows nodes the new version, if `network apply --windows` has installed it.

use cluster::artifacts::addons::windows::{IMAGE, KUBE_PROXY_WINDOWS, is_ours, with_version};
use cluster::artifacts::object::{KUBE_SYSTEM, Object};
use cluster::kube::{ApiError, Client};
use serde_json::{Value, json};

use crate::context::event::Notice;
use crate::control_plane::artifacts::MadeObject;
use crate::network::find_daemon_set;
use crate::{Context, Event};

/// The DaemonSet with its new image; `None` if there is nothing to change.
pub(super) async fn upgraded(
    context: Context<'_>,
    client: &Client,
    version: &str,
) -> Result<Option<MadeObject>, ApiError> {
    match find_daemon_set(client, KUBE_SYSTEM, KUBE_PROXY_WINDOWS).await {
        // kubeadm needs no permission for this DaemonSet.
        Err(e) if e.is_forbidden() => Ok(None),
        found => Ok(found?.and_then(|present| with_new_image(context, present, version))),
    }
}

fn with_new_image(context: Context<'_>, mut present: Value, version: &str) -> Option<MadeObject> {
    if !is_ours(&present) {
        return None;
    }
    let image = present.pointer_mut(IMAGE)?;
    let former = image.as_str()?.to_owned();
    let Some(new) = with_version(&former, version) else {
        context.tell(Event::unfinished(format!(
            "{KUBE_PROXY_WINDOWS} keeps the image {former}, which has a digest or no version in its tag; name the image \
             for {version} with: kubewright network apply flannel --windows --kube-proxy-image IMAGE"
        )));
        return None;
    };
    if new == former {
        return None;
    }
    let told = format!("[addons] Windows nodes switch to {new} as soon as they can pull it");
    *image = new.into();
    // What the API server maintains must not be sent: the object has changed by the time it is replaced.
    let metadata = &present["metadata"];
    let document = json!({
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {
            "name": KUBE_PROXY_WINDOWS,
            "namespace": KUBE_SYSTEM,
            "labels": metadata["labels"],
            "annotations": metadata["annotations"],
        },
        "spec": present["spec"],
    });
    let failure = "error applying kube-proxy for Windows nodes";
    Some(MadeObject { told: vec![Notice::Line(told)], object: Object::new(document), failure })
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::addons::windows::kube_proxy;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    /// The object that an upgrade to v1.37.0 applies, and the number of warnings.
    fn upgrade(present: Value) -> (Option<Value>, usize) {
        let testbed = Testbed::new(FakeHost::ready());
        let (made, _) = testbed.run(async |context| with_new_image(context, present, "v1.37.0"));
        (made.map(|made| made.object.document), testbed.warnings().len())
    }

    #[test]
    fn only_the_tag_of_our_own_daemon_set_changes() {
        let (mut present, mut expected) =
            (kube_proxy("mirror/proxy:v1.36.3-hp"), kube_proxy("mirror/proxy:v1.37.0-hp"));
        for object in [&mut present, &mut expected] {
            object["metadata"]["annotations"] = json!({ "note": "kept" });
            object["spec"]["minReadySeconds"] = 30.into();
        }
        present["metadata"]["resourceVersion"] = "7".into();
        present["status"] = json!({ "numberReady": 2 });
        assert_eq!(upgrade(present.clone()), (Some(expected.clone()), 0));
        assert_eq!(upgrade(expected), (None, 0));
        assert_eq!(upgrade(kube_proxy("mirror/proxy:latest")), (None, 1));
        present["metadata"]["labels"] = json!({});
        assert_eq!(upgrade(present), (None, 0));
    }
}
