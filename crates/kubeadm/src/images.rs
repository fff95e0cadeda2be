//! Lists and pulls the images of a control plane.
//!
//! Corresponds to `config images` in upstream's `cmd/kubeadm/app/cmd/config.go`.

use std::path::PathBuf;

use cluster::artifacts::images::control_plane_images;
use cri::{Limits, Runtime};
use host::Explain;
use thiserror::Error;

use crate::Context;
use crate::config::load::LoadError;
use crate::config::settings::{Flags, Labels, Runtimes, load_or_default};
use crate::context::event::Item;

/// The options of `config images`.
#[derive(Clone, Debug)]
pub struct ImagesRequest {
    pub config: Option<PathBuf>,
    /// The settings from flags. Used only without `--config`.
    pub flags: Flags,
}

/// Why images could not be listed or pulled.
#[derive(Debug, Error)]
pub enum ImagesError {
    /// The configuration for `list` cannot be loaded.
    #[error("could not convert cfg to an internal cfg")]
    List(#[source] LoadError),
    /// The configuration for `pull` cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The runtime cannot be reached.
    #[error(transparent)]
    Connect(cri::Error),
    /// The container runtime failed to pull an image.
    #[error("failed to pull image \"{image}\"")]
    Pull { image: String, source: cri::Error },
}

impl Explain for ImagesError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::List(e) | Self::Load(e) => e,
            Self::Connect(e) | Self::Pull { source: e, .. } => e,
        })
    }
}

/// The images, in kubeadm's order.
pub async fn list(context: Context<'_>, request: ImagesRequest) -> Result<Vec<String>, ImagesError> {
    let ImagesRequest { config, flags } = request;
    let runtimes = Runtimes::OfNoConsequence;
    let config = load_or_default(context, config.as_deref(), flags, Labels::Resolved, runtimes).await;
    Ok(control_plane_images(&config.map_err(ImagesError::List)?.cluster))
}

/// Pulls every image.
pub async fn pull(context: Context<'_>, request: ImagesRequest) -> Result<(), ImagesError> {
    let ImagesRequest { config, flags } = request;
    let runtimes = Runtimes::LookedFor;
    let config = load_or_default(context, config.as_deref(), flags, Labels::Resolved, runtimes).await?;
    let runtime = Runtime::connect(&config.node_registration.cri_socket, Limits::default()).await;
    let runtime = runtime.map_err(ImagesError::Connect)?;
    for image in control_plane_images(&config.cluster) {
        if let Err(source) = runtime.pull_image(&image).await {
            return Err(ImagesError::Pull { image, source });
        }
        let message = format!("[config/images] Pulled {image}");
        context.tell(Item::new("image", image, "pulled", message).into());
    }
    Ok(())
}
