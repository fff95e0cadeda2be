//! Downloads and verifies the contents of a bundle as the projects publish them.

mod images;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bundle::{Content, ROOT, windows};
use cluster::api::version::KubernetesVersion;
use downloads::pinned::{self, CNI_PLUGINS, OF_WINDOWS, RUNC};
use downloads::{
    DownloadError, Evidence, Image, KnownFile, Patience, Program, Signed, Source, Store, Trust,
    fetch_program, newest_patch,
};
use futures_util::future::{try_join, try_join_all, try_join3};
use host::facts::architecture;
use jiff::Timestamp;
use upstream::containerd::ContainerdVersion;
use upstream::node_files::{CNI_DIRECTORY, NodeContent, NodeFile, NodePrograms, node_files};

use super::super::{Command, Failure};
use super::downloader::Downloader;
use super::unproven::Advice;
use super::wanted_release::WantedRelease;
use super::{containerd, image_archive, usage};
use images::ReleaseImages;

/// The directory for the signatures of the files, which is installed on every node.
pub(super) const SIGNED: &str = "usr/share/kubewright/signed";
/// The limits for the first request, which quickly shows whether any server is reachable.
const FIRST_ANSWER: Patience = Patience { answer: Duration::from_secs(5), attempts: 2, ..Patience::USUAL };
/// The server that names the newest release.
const KUBERNETES: &str = "dl.k8s.io";

/// A release that has been downloaded.
pub struct Published {
    pub version: String,
    pub programs: NodePrograms,
    pub images: Vec<Image>,
    /// The `pause` image, from which Pod sandboxes are created.
    pub sandbox_image: String,
    /// The SHA-256 of each program when it was verified.
    pub(super) digests: BTreeMap<PathBuf, String>,
    /// The signatures, by the name of the program or image.
    evidence: Vec<(String, Evidence)>,
    /// The age of the release, if it is known.
    pub news: Option<News>,
    /// Holds the lock that keeps other runs from changing the files.
    _store: Store,
}

/// How old a release is.
pub struct News {
    pub signed: Timestamp,
    /// The newest patch release of its minor version.
    pub newest: Option<String>,
    /// The mirror that named the newest release in place of the project's server.
    pub mirror: Option<String>,
}

impl Published {
    /// Returns the files for a bundle, each with its verified digest, so that a file changed since then is rejected.
    pub(super) fn contents(&self) -> Result<Vec<Content>, Failure> {
        let mut files = node_files(&self.programs, &self.sandbox_image);
        let further = self.digests.keys().filter_map(|program| {
            let name = program.strip_prefix(&self.programs.cni_plugins).ok()?;
            let path = format!("{CNI_DIRECTORY}/{}", name.display());
            files
                .iter()
                .all(|file| file.path != path)
                .then(|| NodeFile { path, content: NodeContent::Program(program.clone()) })
        });
        files.extend(further.collect::<Vec<_>>());
        let mut contents: Vec<_> = files.into_iter().map(|file| self.content(file)).collect();
        contents.extend(self.images.iter().map(content_of_image));
        contents.extend(self.signatures()?);
        Ok(contents)
    }

    /// Returns the signatures as files for a bundle.
    pub(super) fn signatures(&self) -> Result<Vec<Content>, Failure> {
        let mut contents = Vec::new();
        for (name, evidence) in &self.evidence {
            let text = evidence.to_json().map_err(|e| Failure::of(&e))?;
            let source = bundle::Source::Text(String::from_utf8_lossy(&text).into_owned());
            contents.push(Content { path: format!("{ROOT}{SIGNED}/{name}.json"), mode: 0o644, source });
        }
        Ok(contents)
    }

    fn content(&self, NodeFile { path, content }: NodeFile) -> Content {
        let (mode, source) = match content {
            NodeContent::Text(text) => (0o644, bundle::Source::Text(text)),
            NodeContent::Program(path) => {
                let sha256 = self.digests.get(&path).cloned().unwrap_or_default();
                (0o755, bundle::Source::Verified { path, sha256 })
            }
        };
        Content { path: format!("{ROOT}{path}"), mode, source }
    }
}

/// Returns the archive of an image as a file for a bundle, with its verified digest.
pub(super) fn content_of_image(image: &Image) -> Content {
    let KnownFile { path, sha256 } = image.archive.clone();
    image_archive(&image.reference, bundle::Source::Verified { path, sha256 })
}

/// A part of a release that has been verified, while other parts may still be on their way.
pub(super) enum Arrival<'a> {
    /// The release without its images. All signatures have been verified, also those of the images.
    Programs(&'a Published),
    Image(&'a Image),
}

/// What to download.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    /// A value of `--kubernetes-version`.
    pub version: &'a str,
    pub architecture: &'a str,
    /// The programs of Kubernetes.
    pub programs: &'a [&'a str],
    /// Images of other projects, which the Kubernetes release team does not sign.
    pub unsigned: &'a [&'a str],
    /// The default is the newest patch release of the line with long-term support.
    pub containerd: Option<ContainerdVersion>,
}

impl<'a> Wanted<'a> {
    /// A version with these programs, for this machine.
    pub fn here(version: &'a str, programs: &'a [&'a str]) -> Self {
        Self { version, architecture: architecture(), programs, unsigned: &[], containerd: None }
    }
}

/// Downloads a release. Cached files are reused. The inner `Err` means that no server was reached.
pub fn fetch(command: &Command<'_>, wanted: Wanted<'_>) -> Result<Result<Published, DownloadError>, Failure> {
    fetch_in_parts(command, wanted, &|_| Ok(()))
}

/// Like [`fetch`], and hands each part to `on_arrival` as soon as it is verified.
pub(super) fn fetch_in_parts(
    command: &Command<'_>,
    wanted: Wanted<'_>,
    on_arrival: &dyn Fn(Arrival<'_>) -> Result<(), Failure>,
) -> Result<Result<Published, DownloadError>, Failure> {
    let release = WantedRelease::parse(wanted.version)?;
    Downloader::run(command, async |downloader| fetch_by(downloader, release, wanted, on_arrival).await)
}

/// Downloads these Kubernetes programs for Windows, and what Windows nodes need of other projects. There are no images.
pub(super) fn fetch_for_windows(
    command: &Command<'_>,
    named: &str,
    programs: &[&str],
) -> Result<Published, Failure> {
    let wanted = Wanted { architecture: windows::ARCHITECTURE, ..Wanted::here(named, programs) };
    fetch(command, wanted)?.map_err(|e| Failure::of(&e))
}

async fn fetch_by(
    downloader: &Downloader<'_>,
    release: WantedRelease,
    wanted: Wanted<'_>,
    on_arrival: &dyn Fn(Arrival<'_>) -> Result<(), Failure>,
) -> Result<Result<Published, DownloadError>, Failure> {
    let source = &downloader.source;
    let mut newest = newest_patch(&Source { patience: FIRST_ANSWER, ..*source }, &release.minor).await;
    if newest.as_ref().is_err_and(|e| e.is_passing() && !e.is_offline()) {
        newest = newest_patch(source, &release.minor).await;
    }
    let newest = match newest {
        Ok(newest) => Some(newest),
        Err(e) if e.is_offline() => return Ok(Err(e)),
        // A mirror may have only the wanted version, and no list of releases.
        Err(DownloadError::Status { .. } | DownloadError::Outdated { .. }) if release.patch.is_some() => None,
        Err(e) => return Err(Failure::of(&e)),
    };
    let version = release.patch.or_else(|| newest.clone()).unwrap_or_default();
    if version.parse::<KubernetesVersion>().is_err() {
        return Err(usage(format!("{version:?} is not a Kubernetes version")));
    }
    (downloader.tell)(&format!("downloading Kubernetes {version} for {}", wanted.architecture));
    let store = downloader.open_store()?;
    let advice = Advice { version: &version, newest: newest.as_deref(), mirrors: source.mirrors };
    let wanted = Wanted { version: &version, ..wanted };
    let cache = store.root().to_owned();
    let all = All { downloader, store: &cache, advice };
    let on_image = |image: &Image| on_arrival(Arrival::Image(image));
    let images = ReleaseImages::new(&all, wanted, &on_image);
    let programs = async {
        let (published, etcd) = all.programs(wanted, &images, store).await?;
        on_arrival(Arrival::Programs(&published))?;
        Ok((published, etcd))
    };
    let ((published, etcd), others) = try_join(programs, images.download_others()).await?;
    Ok(Ok(Published { images: etcd.into_iter().chain(others).collect(), ..published }))
}

struct All<'a> {
    downloader: &'a Downloader<'a>,
    store: &'a Path,
    advice: Advice<'a>,
}

impl All<'_> {
    /// Returns the release without its images, and the image of etcd, from which two of the programs come.
    async fn programs(
        &self,
        wanted: Wanted<'_>,
        images: &ReleaseImages<'_>,
        store: Store,
    ) -> Result<(Published, Option<Image>), Failure> {
        let programs = try_join_all(wanted.programs.iter().map(|name| self.program(name, wanted)));
        let (programs, others, (etcd_image, etcd)) =
            try_join3(programs, self.other_projects(wanted), images.download_etcd()).await?;
        let mut evidence = Vec::new();
        let mut signed = None;
        let mut kubernetes = Vec::new();
        for (name, program) in wanted.programs.iter().zip(programs) {
            if let Some((proof, when)) = program.proof {
                evidence.push(((*name).to_owned(), proof));
                signed = Some(when);
            }
            kubernetes.push(program.file);
        }
        let files = kubernetes.iter().chain(others.iter().flatten()).chain(&etcd);
        let digests = files.map(|file| (file.path.clone(), file.sha256.clone())).collect();
        // Only releases for Linux have these directories. Programs for Windows are found by their names.
        let [containerd, runc, cni_plugins] = <[Vec<KnownFile>; 3]>::try_from(others).unwrap_or_default();
        let programs = NodePrograms {
            kubernetes: directory(&kubernetes),
            containerd: directory(&containerd),
            runc: directory(&runc),
            etcd: directory(&etcd),
            cni_plugins: directory(&cni_plugins),
        };
        let mut sandbox_image = String::new();
        for image in images.find().await? {
            let name = image.reference.rsplit('/').next().and_then(|name| name.split(':').next());
            if sandbox_image.is_empty() && name == Some("pause") {
                sandbox_image.clone_from(&image.reference);
            }
            evidence
                .extend(name.map(str::to_owned).zip(image.proof.as_ref().map(|(proof, _)| proof.clone())));
        }
        let news = signed.map(|signed| News {
            signed: signed.at,
            newest: self.advice.newest.map(str::to_owned),
            mirror: self.advice.mirrors.instead_of(KUBERNETES).map(str::to_owned),
        });
        let (version, images) = (wanted.version.to_owned(), Vec::new());
        let published =
            Published { version, programs, images, sandbox_image, digests, evidence, news, _store: store };
        Ok((published, etcd_image))
    }

    fn trust(&self) -> Option<&Trust> {
        self.downloader.requires_signatures.then_some(&self.downloader.trust)
    }

    async fn program(&self, name: &str, wanted: Wanted<'_>) -> Result<Program, Failure> {
        let Downloader { source, tell, .. } = self.downloader;
        let fetched =
            fetch_program(source, self.trust(), self.store, name, (wanted.version, wanted.architecture))
                .await;
        let program = fetched.map_err(|e| self.advice.explain(&e))?;
        tell(&format!("{name} {}", proof(program.proof.as_ref())));
        Ok(program)
    }

    /// The binaries of each project. For Linux, the projects are containerd, runc and the CNI plugins.
    async fn other_projects(&self, wanted: Wanted<'_>) -> Result<Vec<Vec<KnownFile>>, Failure> {
        let Downloader { source, pins, .. } = self.downloader;
        let fetch = async |project| {
            let fetched = pinned::fetch(source, self.store, project, pins, wanted.architecture).await;
            fetched.map_err(|e| self.advice.explain(&e))
        };
        if wanted.architecture == windows::ARCHITECTURE {
            return try_join_all(OF_WINDOWS.map(fetch)).await;
        }
        let containerd =
            containerd::for_bundle(self.downloader, self.store, wanted.containerd, wanted.architecture);
        let (containerd, runc, plugins) = try_join3(containerd, fetch(&RUNC), fetch(&CNI_PLUGINS)).await?;
        Ok(vec![containerd, runc, plugins])
    }
}

/// Returns the directory that holds the programs of a project.
fn directory(programs: &[KnownFile]) -> PathBuf {
    programs.first().and_then(|program| program.path.parent()).map(Path::to_owned).unwrap_or_default()
}

fn proof(proof: Option<&(Evidence, Signed)>) -> String {
    match proof {
        Some((_, signed)) => format!("is there, signed on {}", signed.at.strftime("%Y-%m-%d")),
        None => "is there; its signature was not checked".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use bundle::Source as Packed;

    use super::*;

    /// Anyone who can write to the cache could replace a file after it was verified.
    #[test]
    fn a_bundle_gets_nothing_but_what_was_verified() {
        let directory = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        let programs = NodePrograms {
            kubernetes: place("kubernetes"),
            containerd: place("containerd"),
            runc: place("runc"),
            etcd: place("etcd"),
            cni_plugins: place("cni-plugins"),
        };
        let kubelet = KnownFile { path: programs.kubernetes.join("kubelet"), sha256: "1a".repeat(32) };
        let pause = KnownFile { path: place("pause.tar"), sha256: "2b".repeat(32) };
        let image = Image {
            reference: "registry.k8s.io/pause:3.10.2".into(),
            archive: pause.clone(),
            layers: Vec::new(),
            proof: None,
        };
        let published = Published {
            version: "v1.37.0".into(),
            programs,
            images: vec![image],
            sandbox_image: "registry.k8s.io/pause:3.10.2".into(),
            digests: [(kubelet.path.clone(), kubelet.sha256.clone())].into(),
            evidence: Vec::new(),
            news: None,
            _store: Store::open(place("store"), || ()).unwrap(),
        };
        let contents = published.contents().unwrap();
        let verified = |wanted: &str| {
            contents.iter().find(|content| content.path == wanted).and_then(|content| match &content.source {
                Packed::Verified { path, sha256 } => {
                    Some(KnownFile { path: path.clone(), sha256: sha256.clone() })
                }
                _ => None,
            })
        };
        assert_eq!(verified("root/usr/bin/kubelet"), Some(kubelet));
        assert_eq!(verified("images/registry.k8s.io/pause/3.10.2.tar"), Some(pause));
        // A program that was not verified gets an empty digest, which no file matches.
        assert_eq!(verified("root/usr/bin/kubectl").unwrap().sha256, "");
        assert!(contents.iter().all(|content| !matches!(content.source, Packed::File(_))));
    }
}
