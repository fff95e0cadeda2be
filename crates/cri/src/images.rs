//! Listing and pulling images.

use host::mutation::Mutation;

use crate::connection::limited;
use crate::error::{Call, Error, Failure};
use crate::runtime::{Runtime, attempts};
use crate::v1;
use crate::v1::image_service_client::ImageServiceClient as Client;

const PULL_ATTEMPTS: usize = 5;

/// An image of the runtime's store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    /// The runtime's ID of the image.
    pub id: String,
    /// `registry.k8s.io/pause:3.10`.
    pub tags: Vec<String>,
    /// `registry.k8s.io/pause@sha256:...`.
    pub digests: Vec<String>,
    /// In bytes.
    pub size: u64,
    /// Never removed by garbage collection.
    pub pinned: bool,
}

impl Runtime {
    /// All images.
    pub async fn images(&self) -> Result<Vec<Image>, Error> {
        let request = v1::ListImagesRequest {};
        let answer = self.within(Call::ListImages, &self.image, Client::list_images, request).await?;
        Ok(answer.images.into_iter().map(Image::from).collect())
    }

    /// Whether the runtime has an image.
    pub async fn has_image(&self, reference: &str) -> Result<bool, Error> {
        Ok(self.image_id(reference).await?.is_some())
    }

    /// The identifier of an image, if the runtime has it. Some runtimes begin it with `sha256:`.
    pub async fn image_id(&self, reference: &str) -> Result<Option<String>, Error> {
        let call = Call::ImageStatus(reference.into());
        let request = v1::ImageStatusRequest { image: spec(reference) };
        let answer = self.within(call.clone(), &self.image, Client::image_status, request).await?;
        match answer.image {
            Some(image) if image.id.is_empty() || image.size == 0 => Err(Error {
                call,
                failure: Failure::Incomplete(format!("Id or size of image {reference:?} is not set")),
            }),
            image => Ok(image.map(|image| image.id)),
        }
    }

    /// Pulls an image, with as many attempts as kubeadm makes, and returns its identifier.
    pub async fn pull_image(&self, reference: &str) -> Result<String, Error> {
        attempts(PULL_ATTEMPTS, async || self.pull_once(reference).await).await
    }

    /// Like [`Self::pull_image`], with a single attempt.
    pub async fn pull_once(&self, reference: &str) -> Result<String, Error> {
        let _mutation = Mutation::begin("pull", reference);
        let call = Call::PullImage(reference.into());
        let request = v1::PullImageRequest { image: spec(reference) };
        let answer =
            limited((call.clone(), self.limits.pull), &self.image, Client::pull_image, request).await;
        match answer {
            Ok(answer) if answer.image_ref.is_empty() => {
                let failure = Failure::Incomplete(format!("imageRef of image {reference:?} is not set"));
                Err(Error { call, failure })
            }
            Ok(answer) => Ok(answer.image_ref),
            Err(Error { failure: Failure::Rpc { code, message }, .. }) if code.is_unknown() => {
                Err(Error { call, failure: Failure::Told(message) })
            }
            Err(error) => Err(error),
        }
    }
}

fn spec(reference: &str) -> Option<v1::ImageSpec> {
    Some(v1::ImageSpec { image: reference.into() })
}

impl From<v1::Image> for Image {
    fn from(image: v1::Image) -> Self {
        Self {
            id: image.id,
            tags: image.repo_tags,
            digests: image.repo_digests,
            size: image.size,
            pinned: image.pinned,
        }
    }
}
