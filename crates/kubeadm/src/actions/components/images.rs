//! Images in the container runtime.
//!
//! Corresponds to `ImagePullCheck` in upstream's `cmd/kubeadm/app/preflight/checks.go`.

use cri::{Detail, Limits, Runtime};
use tokio::task::{JoinSet, LocalSet};

use crate::actions::error::ChangeError;
use crate::context::event::Warning;
use crate::context::finding::Finding;
use crate::preflight::image_pull::{self, PullOrder, PullPolicy};
use crate::preflight::{IgnoredChecks, Report};
use crate::{Event, Reporter};

/// Images that must be present.
#[derive(Clone, Debug)]
pub struct PullImages {
    pub cri_socket: String,
    /// References, in the order they are pulled.
    pub images: Vec<String>,
    /// The image that Pod sandboxes should use.
    pub sandbox_image: String,
    /// `Always`, `IfNotPresent` or `Never`.
    pub policy: String,
    /// Whether images are pulled one at a time. As with kubeadm, the failures of parallel pulls share a line.
    pub order: PullOrder,
    /// The checks whose errors are only warnings.
    pub ignored: IgnoredChecks,
}

/// Pulls the images. The error lists every image that failed.
pub(crate) async fn perform(pull: &PullImages, reporter: &dyn Reporter) -> Result<(), ChangeError> {
    let mut report = Report { findings: try_pull(pull, reporter).await, verification: None };
    report.ignore(&pull.ignored);
    report.warnings().for_each(|finding| reporter.event(&Event::Finding(finding.clone())));
    report.error().map_or(Ok(()), |error| Err(ChangeError::Preflight(error)))
}

async fn try_pull(pull: &PullImages, reporter: &dyn Reporter) -> Vec<Finding> {
    let policy = match PullPolicy::parse(&pull.policy) {
        Ok(policy) => policy,
        Err(finding) => return vec![finding],
    };
    let runtime = match Runtime::connect(&pull.cri_socket, Limits::default()).await {
        Ok(runtime) => runtime,
        Err(error) => return vec![image_pull::unconnected(&error)],
    };
    if policy == PullPolicy::Never {
        return Vec::new();
    }
    if let Some(warning) = other_sandbox_image(&runtime, &pull.sandbox_image).await {
        reporter.event(&warning);
    }
    let wanted = wanted(&runtime, &pull.images, policy).await;
    image_pull::failures(&pull_all(&runtime, wanted, pull.order).await, pull.order)
}

/// The warning for a runtime that uses another sandbox image. Most runtimes do not report theirs.
async fn other_sandbox_image(runtime: &Runtime, wanted: &str) -> Option<Event> {
    let used = runtime.status(Detail::Configuration).await.ok()?.sandbox_image()?;
    let message = image_pull::sandbox_image_warning(&used, wanted)?;
    Some(Warning::new(message).at("checks.go:920").into())
}

/// The images that are to be pulled.
async fn wanted(runtime: &Runtime, images: &[String], policy: PullPolicy) -> Vec<String> {
    let mut wanted = Vec::new();
    for image in images {
        // As in kubeadm, an image is also pulled if the runtime cannot say whether it is present.
        if policy == PullPolicy::Always || !runtime.has_image(image).await.unwrap_or(false) {
            wanted.push(image.clone());
        }
    }
    wanted
}

/// Pulls images, and returns the failures in the order of the images.
async fn pull_all(runtime: &Runtime, images: Vec<String>, order: PullOrder) -> Vec<(String, cri::Error)> {
    let mut ended = Vec::new();
    let mut pulls = JoinSet::new();
    let all = async {
        for (index, image) in images.into_iter().enumerate() {
            let runtime = runtime.clone();
            pulls.spawn_local(async move {
                let failure = runtime.pull_image(&image).await.err();
                (index, failure.map(|error| (image, error)))
            });
            if order == PullOrder::Serial {
                ended.extend(pulls.join_next().await);
            }
        }
        while let Some(pull) = pulls.join_next().await {
            ended.push(pull);
        }
    };
    LocalSet::new().run_until(all).await;
    // Join errors cannot occur: a pull does not panic, and is never cancelled.
    let mut ended: Vec<_> = ended.into_iter().filter_map(Result::ok).collect();
    ended.sort_by_key(|(index, _)| *index);
    ended.into_iter().filter_map(|(_, failure)| failure).collect()
}
