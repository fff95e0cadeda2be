//! Lets `node prepare` install the programs and import the first images while the other images are still being downloaded.
//!
//! The host gets everything from bundles, as always: one with the programs, and then one with the images that have arrived since the last.

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, channel};
use std::{fs, io, iter, panic, thread};

use bundle::{BundleError, Content};
use kubeadm::actions::bundled::Pin;
use kubeadm::actions::bundled::error::PrepareError;
use lifecycle::machine::prepare::{LateImages, Source};

use super::downloader::DOWNLOADS;
use super::published::{Arrival, Wanted, content_of_image, fetch_in_parts};
use super::{Command, Failure, itself, private_cache, write};

/// What the download tells of its images. If it fails, the channel closes without an `End`.
enum ImageMessage {
    Verified(Content),
    End,
}

/// Downloads a release on another thread, and calls `prepare` as soon as the programs and all signatures are verified.
pub fn prepare_while_downloading<T>(
    command: &Command<'_>,
    wanted: Wanted<'_>,
    prepare: impl FnOnce(Source, LateImages<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let directory = private_cache(command.context)?.join(DOWNLOADS);
    let (program_sender, programs) = channel();
    let (image_sender, images) = channel();
    // Nobody listens after `prepare` has failed. The download still fills the cache for the next run.
    let download = move || {
        let on_arrival = |arrival: Arrival<'_>| {
            match arrival {
                Arrival::Programs(it) => _ = program_sender.send((it.version.clone(), it.contents()?)),
                Arrival::Image(it) => _ = image_sender.send(ImageMessage::Verified(content_of_image(it))),
            }
            Ok(())
        };
        let published = fetch_in_parts(command, wanted, &on_arrival)?.map_err(|e| Failure::of(&e))?;
        _ = image_sender.send(ImageMessage::End);
        Ok::<_, Failure>(published)
    };
    let Wanted { architecture, .. } = wanted;
    let path_of_programs = directory.join("programs.bundle");
    let mut late_images = ImageBundles::new(images, directory.join("images.bundle"), architecture);
    let (prepared, downloaded) = thread::scope(|scope| {
        let download = scope.spawn(download);
        let prepared = programs.recv().ok().map(|(version, mut contents)| {
            contents.extend(itself());
            let pin = Pin::Digest(write(&path_of_programs, &version, architecture, Ok(contents))?);
            prepare(Source::Bundle { path: path_of_programs.clone(), pin }, &mut late_images)
        });
        (prepared, download.join().unwrap_or_else(|reason| panic::resume_unwind(reason)))
    });
    for path in [&path_of_programs, &late_images.path] {
        #[allow(clippy::disallowed_methods, reason = "it is a file of the cache, and may as well stay")]
        let _ = fs::remove_file(path);
    }
    match prepared {
        Some(prepared) if !late_images.has_download_failed => prepared,
        _ => downloaded.and(Err(Failure::runtime(io::Error::other("the download has ended early")))),
    }
}

/// Waits for further images, and writes all that have arrived into a bundle. Each bundle replaces the one before it.
struct ImageBundles<'a> {
    /// `None` after the last image.
    messages: Option<Receiver<ImageMessage>>,
    has_download_failed: bool,
    path: PathBuf,
    architecture: &'a str,
}

impl<'a> ImageBundles<'a> {
    fn new(messages: Receiver<ImageMessage>, path: PathBuf, architecture: &'a str) -> Self {
        Self { messages: Some(messages), has_download_failed: false, path, architecture }
    }

    fn write_next(&mut self) -> Result<Option<Pin>, BundleError> {
        let Some(messages) = self.messages.take() else { return Ok(None) };
        let Ok(first) = messages.recv() else {
            self.has_download_failed = true;
            return Err(io::Error::other("the download of its images has failed").into());
        };
        let (mut images, mut is_last) = (Vec::new(), false);
        for message in iter::once(first).chain(messages.try_iter()) {
            match message {
                ImageMessage::Verified(image) => images.push(image),
                ImageMessage::End => is_last = true,
            }
        }
        self.messages = (!is_last).then_some(messages);
        if images.is_empty() {
            return Ok(None);
        }
        // Without a Kubernetes version, the bundle is not announced as that of the node.
        Ok(Some(Pin::Digest(bundle::create(&self.path, "", self.architecture, &images)?)))
    }
}

impl Iterator for ImageBundles<'_> {
    type Item = Result<(PathBuf, Pin), PrepareError>;

    fn next(&mut self) -> Option<Self::Item> {
        let (written, path) = (self.write_next().transpose()?, self.path.clone());
        Some(match written {
            Ok(pin) => Ok((path, pin)),
            Err(source) => Err(PrepareError::Bundle { path, source }),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::Sender;

    use host::local::LocalHost;
    use kubeadm::actions::bundled::VerifiedFile;

    use super::*;

    fn send(sender: &Sender<ImageMessage>, name: &str) {
        let image = super::super::image_archive(name, bundle::Source::Text(name.into()));
        sender.send(ImageMessage::Verified(image)).unwrap();
    }

    fn next_images(bundles: &mut ImageBundles<'_>) -> Vec<String> {
        let (path, pin) = bundles.next().unwrap().unwrap();
        let verified = VerifiedFile::open(&LocalHost::new(None), &path, &pin).unwrap();
        verified.contents.manifest.files.iter().filter_map(bundle::Entry::image).collect()
    }

    #[test]
    fn each_image_is_in_one_bundle_and_only_a_complete_download_ends_without_an_error() {
        for is_complete in [true, false] {
            let (directory, (sender, messages)) = (tempfile::tempdir().unwrap(), channel());
            let mut bundles = ImageBundles::new(messages, directory.path().join("images"), "amd64");
            send(&sender, "etcd:1");
            send(&sender, "pause:2");
            assert_eq!(next_images(&mut bundles), ["etcd:1", "pause:2"]);
            send(&sender, "coredns:3");
            if is_complete {
                sender.send(ImageMessage::End).unwrap();
            }
            drop(sender);
            assert_eq!(next_images(&mut bundles), ["coredns:3"]);
            assert_eq!(bundles.next().map(|it| it.is_err()), (!is_complete).then_some(true));
            assert_eq!(bundles.has_download_failed, !is_complete);
        }
    }
}
