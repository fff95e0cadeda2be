//! Downloads and verifies the contents of a bundle as the projects publish them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bundle::{Content, ROOT, windows};
use cluster::api::v1beta4::ClusterConfiguration;
use cluster::api::version::KubernetesVersion;
use downloads::pinned::{self, CNI_PLUGINS, OF_WINDOWS, RUNC};
use downloads::{
    DownloadError, Evidence, Image, KnownFile, Patience, Program, Signed, Source, Store, Trust, fetch_image,
    fetch_program, newest_patch, unpack,
};
use futures_util::future::{try_join_all, try_join3};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use host::facts::architecture;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::config::settings::Flags as Settings;
use kubeadm::images::{ImagesRequest, list};
use upstream::containerd::ContainerdVersion;
use upstream::node_files::{CNI_DIRECTORY, NodeContent, NodeFile, NodePrograms, node_files};

use super::super::{Command, Failure};
use super::downloader::Downloader;
use super::unproven::Advice;
use super::wanted_release::WantedRelease;
use super::{containerd, image_archive, usage};

/// The directory for the signatures of the files, which is installed on every node.
pub(super) const SIGNED: &str = "usr/share/kubewright/signed";
/// The etcd tools that are extracted from the etcd image.
const ETCD_PROGRAMS: [&str; 2] = ["usr/local/bin/etcdctl", "usr/local/bin/etcdutl"];
/// The limits for the first request, which quickly shows whether any server is reachable.
const FIRST_ANSWER: Patience = Patience { answer: Duration::from_secs(5), attempts: 2, ..Patience::USUAL };
/// The server that names the newest release.
const KUBERNETES: &str = "dl.k8s.io";
/// At most this many images are looked up and downloaded at once.
const PARALLEL_IMAGES: usize = 8;

/// A release that has been downloaded.
pub struct Published {
    pub version: String,
    pub programs: NodePrograms,
    pub images: Vec<Image>,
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
        let mut files = node_files(&self.programs, self.sandbox_image());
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
        contents.extend(self.images.iter().map(|image| {
            let KnownFile { path, sha256 } = image.archive.clone();
            image_archive(&image.reference, bundle::Source::Verified { path, sha256 })
        }));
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

    /// Returns the `pause` image, from which Pod sandboxes are created.
    pub fn sandbox_image(&self) -> &str {
        let pause = self.images.iter().find(|image| image.reference.contains("/pause:"));
        pause.map_or("", |image| image.reference.as_str())
    }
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
    let release = WantedRelease::parse(wanted.version)?;
    Downloader::run(command, async |downloader| fetch_by(downloader, release, wanted).await)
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
    let all = All { downloader, store: store.root(), advice };
    let Fetched { programs, digests, images, evidence, signed } =
        all.fetch(Wanted { version: &version, ..wanted }).await?;
    let mirror = source.mirrors.instead_of(KUBERNETES).map(str::to_owned);
    let news = signed.map(|signed| News { signed: signed.at, newest, mirror });
    Ok(Ok(Published { version, programs, images, digests, evidence, news, _store: store }))
}

/// The downloaded files and their signatures.
struct Fetched {
    programs: NodePrograms,
    digests: BTreeMap<PathBuf, String>,
    images: Vec<Image>,
    evidence: Vec<(String, Evidence)>,
    signed: Option<Signed>,
}

struct All<'a> {
    downloader: &'a Downloader<'a>,
    store: &'a Path,
    advice: Advice<'a>,
}

impl All<'_> {
    async fn fetch(&self, wanted: Wanted<'_>) -> Result<Fetched, Failure> {
        let programs = try_join_all(wanted.programs.iter().map(|name| self.program(name, wanted)));
        let (programs, others, (images, etcd)) =
            try_join3(programs, self.other_projects(wanted), self.images(wanted)).await?;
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
        for image in &images {
            let name =
                image.reference.rsplit('/').next().and_then(|name| name.split(':').next()).map(str::to_owned);
            evidence.extend(name.zip(image.proof.as_ref().map(|(proof, _)| proof.clone())));
        }
        Ok(Fetched { programs, digests, images, evidence, signed })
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

    /// All images, and the tools from the image of etcd.
    async fn images(&self, wanted: Wanted<'_>) -> Result<(Vec<Image>, Vec<KnownFile>), Failure> {
        if wanted.architecture == windows::ARCHITECTURE {
            return Ok(Default::default());
        }
        let Downloader { source, pins, tell, .. } = self.downloader;
        let own = self.references(wanted.version).await?;
        let unsigned: BTreeSet<&str> =
            wanted.unsigned.iter().copied().filter(|it| own.iter().all(|own| own != it)).collect();
        let references =
            own.iter().map(|it| (it.as_str(), true)).chain(unsigned.into_iter().map(|it| (it, false)));
        let downloads = references.map(async |(reference, is_own)| {
            let trust = self.trust().filter(|_| is_own);
            let fetched = fetch_image(source, trust, pins, self.store, reference, wanted.architecture).await;
            let image = fetched.map_err(|e| self.advice.explain(&e))?;
            tell(&format!("{reference} {}", proof(image.proof.as_ref())));
            let tools = if is_own && reference.contains("/etcd:") {
                etcd_programs(&image).await?
            } else {
                Vec::new()
            };
            Ok::<_, Failure>((image, tools))
        });
        let (images, tools): (_, Vec<_>) =
            stream::iter(downloads).buffered(PARALLEL_IMAGES).try_collect().await?;
        Ok((images, tools.concat()))
    }

    /// The images that `init` needs for this version.
    async fn references(&self, version: &str) -> Result<Vec<String>, Failure> {
        let cluster = ClusterConfiguration { kubernetes_version: version.to_owned(), ..Default::default() };
        let flags = Settings { cluster, ..Settings::default() };
        let context = self.downloader.context;
        let context = Context { release: context.release_for(version), ..context };
        list(context, ImagesRequest { config: None, flags }).await.map_err(|e| Failure::of(&e))
    }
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
