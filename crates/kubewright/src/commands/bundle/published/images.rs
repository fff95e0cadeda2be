//! Downloads the images of a release. All are looked up first, and that of etcd leads, because it also has programs for the node.

use std::collections::BTreeSet;

use bundle::windows;
use cluster::api::v1beta4::ClusterConfiguration;
use downloads::{DownloadError, FoundImage, Image, KnownFile, find_image, unpack};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use kubeadm::Context;
use kubeadm::config::settings::Flags as Settings;
use kubeadm::images::{ImagesRequest, list};
use tokio::sync::OnceCell;

use super::{All, Downloader, Failure, Wanted, proof};

/// The etcd tools that are extracted from the etcd image.
const ETCD_PROGRAMS: [&str; 2] = ["usr/local/bin/etcdctl", "usr/local/bin/etcdutl"];
/// At most this many images are looked up or downloaded at once.
const PARALLEL_IMAGES: usize = 8;

/// The images of one download. Releases for Windows have none.
pub(super) struct ReleaseImages<'a> {
    all: &'a All<'a>,
    wanted: Wanted<'a>,
    on_image: &'a dyn Fn(&Image) -> Result<(), Failure>,
    found: OnceCell<Vec<FoundImage<'a>>>,
}

impl<'a> ReleaseImages<'a> {
    /// `on_image` gets each image as soon as it is verified.
    pub fn new(
        all: &'a All<'a>,
        wanted: Wanted<'a>,
        on_image: &'a dyn Fn(&Image) -> Result<(), Failure>,
    ) -> Self {
        Self { all, wanted, on_image, found: OnceCell::new() }
    }

    /// Looks up all images, once. Those of Kubernetes come first.
    pub async fn find(&self) -> Result<&[FoundImage<'a>], Failure> {
        Ok(self.found.get_or_try_init(|| self.look_up()).await?)
    }

    /// Downloads the image of etcd, and extracts its tools.
    pub async fn download_etcd(&self) -> Result<(Option<Image>, Vec<KnownFile>), Failure> {
        let Some(found) = self.etcd().await? else { return Ok(Default::default()) };
        let image = self.download(found).await?;
        let programs = etcd_programs(&image).await?;
        Ok((Some(image), programs))
    }

    /// Downloads all images but that of etcd.
    pub async fn download_others(&self) -> Result<Vec<Image>, Failure> {
        let etcd = self.etcd().await?.map(|etcd| &etcd.reference);
        let others = self.find().await?.iter().filter(|image| Some(&image.reference) != etcd);
        stream::iter(others.map(|image| self.download(image))).buffered(PARALLEL_IMAGES).try_collect().await
    }

    async fn etcd(&self) -> Result<Option<&FoundImage<'a>>, Failure> {
        Ok(self.find().await?.iter().find(|image| image.reference.contains("/etcd:")))
    }

    async fn download(&self, found: &FoundImage<'_>) -> Result<Image, Failure> {
        let image = found.download().await.map_err(|e| self.all.advice.explain(&e))?;
        (self.all.downloader.tell)(&format!("{} {}", image.reference, proof(image.proof.as_ref())));
        (self.on_image)(&image)?;
        Ok(image)
    }

    async fn look_up(&self) -> Result<Vec<FoundImage<'a>>, Failure> {
        let Self { all, wanted, .. } = self;
        if wanted.architecture == windows::ARCHITECTURE {
            return Ok(Vec::new());
        }
        let Downloader { source, pins, context, .. } = all.downloader;
        let own = references(*context, wanted.version).await?;
        let unsigned: BTreeSet<&str> =
            wanted.unsigned.iter().copied().filter(|it| own.iter().all(|own| own != it)).collect();
        let references =
            own.iter().map(|it| (it.as_str(), all.trust())).chain(unsigned.into_iter().map(|it| (it, None)));
        let lookups = references.map(async |(reference, trust)| {
            let found = find_image(source, trust, pins, all.store, reference, wanted.architecture).await;
            found.map_err(|e| all.advice.explain(&e))
        });
        stream::iter(lookups).buffered(PARALLEL_IMAGES).try_collect().await
    }
}

/// The images that `init` needs for this version.
async fn references(context: Context<'_>, version: &str) -> Result<Vec<String>, Failure> {
    let cluster = ClusterConfiguration { kubernetes_version: version.to_owned(), ..Default::default() };
    let flags = Settings { cluster, ..Settings::default() };
    let context = Context { release: context.release_for(version), ..context };
    list(context, ImagesRequest { config: None, flags }).await.map_err(|e| Failure::of(&e))
}

async fn etcd_programs(etcd: &Image) -> Result<Vec<KnownFile>, Failure> {
    let directory = etcd.archive.path.with_extension("programs");
    let (mut missing, mut programs) = (ETCD_PROGRAMS.to_vec(), Vec::new());
    for layer in etcd.layers.iter().rev() {
        for (name, program) in unpack(layer, &missing, &directory).await.map_err(|e| Failure::of(&e))? {
            missing.retain(|missing| *missing != name);
            programs.push(program);
        }
    }
    match missing[..] {
        [] => Ok(programs),
        [name, ..] => {
            let reason = format!("it has no {name}");
            Err(Failure::of(&DownloadError::Form { url: etcd.reference.clone(), reason }))
        }
    }
}
