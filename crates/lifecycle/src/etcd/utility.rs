//! Finds `etcdutl`, the etcd program that restores a snapshot into a data directory.
//!
//! Images built by the etcd project contain it. The older ones built by Kubernetes do not, and clusters that were not upgraded
//! since still run them. So the node's other images and the host's programs are searched too.

use std::path::{Path, PathBuf};

use cluster::api::image_reference::tag;
use cri::{Limits, Program, Runtime};
use host::service::Query;
use host::{Host, Observe};
use kubeadm::Context;
use kubeadm::actions::components::trial::{self, TrialResult};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;

use super::restore::RestoreError;

/// The name of the program, and of its log file.
const NAME: &str = "etcdutl";
/// For each series, the first `registry.k8s.io/etcd` image that the etcd project built. Its `Dockerfile-release.amd64` adds
/// `etcdutl`; `cluster/images/etcd/Dockerfile` of Kubernetes 1.34 and older does not. See kubernetes/kubernetes#134251.
const COMPLETE: [((u64, u64), u64); 2] = [((3, 5), 24), ((3, 6), 5)];

/// A version of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    series: (u64, u64),
    patch: u64,
}

/// An `etcdutl` that can be run in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Utility {
    image: String,
    /// The program's name in the image, or its path on the host.
    program: String,
    sees: Option<PathBuf>,
}

impl Utility {
    /// Describes a run with these arguments.
    pub fn run(&self, arguments: &[String], sees: Vec<PathBuf>, changes: Vec<PathBuf>) -> Program {
        Program {
            name: NAME.to_owned(),
            image: self.image.clone(),
            command: [std::slice::from_ref(&self.program), arguments].concat(),
            sees: self.sees.iter().cloned().chain(sees).collect(),
            changes,
        }
    }

    fn of_image(image: &str) -> Self {
        Self { image: image.to_owned(), program: NAME.to_owned(), sees: None }
    }
}

/// Finds `etcdutl`, and pulls an image that has it if nothing on this node does. Stops no component.
pub(crate) async fn find(
    context: Context<'_>,
    runtime: &Runtime,
    site: &EtcdMemberHost,
) -> Result<Utility, RestoreError> {
    let has_own = runtime.has_image(&site.image()).await?;
    if !has_own {
        return Err(RestoreError::NoImage { image: site.image() });
    }
    if is_complete(&site.image()) == Some(true) {
        return Ok(Utility::of_image(&site.image()));
    }
    let images = runtime.images().await?.into_iter().flat_map(|image| image.tags);
    let mut unproven = None;
    for candidate in candidates(context.host, &site.image(), images) {
        match works(context.host, runtime, site, &candidate).await? {
            Some(true) => return Ok(candidate),
            Some(false) => {}
            // The node's own image is the least likely to have the program.
            None => {
                unproven = unproven.filter(|it| *it != Utility::of_image(&site.image())).or(Some(candidate))
            }
        }
    }
    // A candidate that fails later changes nothing.
    if let Some(candidate) = unproven {
        return Ok(candidate);
    }
    let missing =
        |cause| RestoreError::NoUtility { image: site.image(), other: successor(&site.image()), cause };
    let Some(other) = successor(&site.image()) else { return Err(missing(None)) };
    runtime.pull_image(&other).await.map_err(|e| missing(Some(e)))?;
    Ok(Utility::of_image(&other))
}

/// A node's etcd image lacks `etcdutl`, and nothing else on the node has it.
pub(crate) struct UtilityShortage {
    /// What the node lacks, and what to do.
    pub advice: String,
    /// An image that has the program.
    pub image: String,
}

/// The commands that pull an image, of which a node needs one. Bundles have `ctr`, but no `crictl`.
pub(crate) fn pull_commands(image: &str) -> [String; 2] {
    ["crictl pull", "ctr --namespace k8s.io images pull"]
        .map(|pull| format!("{pull} {}", host::ShellWord::new(image)))
}

/// What keeps this node from restoring snapshots without a network. `None` if nothing is needed, or that is unknown.
pub(crate) async fn shortage(host: &dyn Observe) -> Option<UtilityShortage> {
    let site = EtcdMemberHost::observe(host).ok()??;
    if is_complete(&site.image()) != Some(false) || on_host(host, &site.image()).is_some() {
        return None;
    }
    let runtime = Runtime::connect(&site.cri_socket, Limits::default()).await.ok()?;
    let images = runtime.images().await.ok()?.into_iter().flat_map(|image| image.tags);
    if !relatives(&site.image(), images).is_empty() {
        return None;
    }
    let other = successor(&site.image())?;
    let advice = format!(
        "the image {} lacks etcdutl, which restores snapshots. To be able to do so without a network, pull one that has it",
        site.image()
    );
    Some(UtilityShortage { advice, image: other })
}

/// The possible sources of `etcdutl` on this node, for an etcd image that is not known to have it.
fn candidates(host: &dyn Observe, image: &str, images: impl Iterator<Item = String>) -> Vec<Utility> {
    // An image with a custom tag may have the program, so try it.
    let own = is_complete(image).is_none().then(|| Utility::of_image(image));
    let others = relatives(image, images).into_iter().map(|image| Utility::of_image(&image));
    own.into_iter().chain(others).chain(on_host(host, image)).collect()
}

/// Checks that a candidate runs in a container. `None` if the kubelet may have killed each attempt, as on a slow node.
async fn works(
    host: &dyn Host,
    runtime: &Runtime,
    site: &EtcdMemberHost,
    candidate: &Utility,
) -> Result<Option<bool>, cri::Error> {
    let program = candidate.run(&["version".to_owned()], Vec::new(), Vec::new());
    let outcome = trial::try_once(host, runtime, &program, site.cgroup_driver).await?;
    let works = match outcome {
        TrialResult::Done => Some(true),
        TrialResult::Refused(_) => Some(false),
        TrialResult::Unclear => None,
    };
    trial::clear(host);
    Ok(works)
}

/// Whether the host's `etcdutl` at this path is of the same series as etcd. Any fits an etcd of unknown version, as with a custom tag.
fn is_of_series(host: &dyn Observe, path: &Path, etcd: Option<Version>) -> bool {
    let series = || {
        let told = host.query(Query::EtcdUtilityVersion(path)).ok()?.stdout;
        Some(told.lines().find_map(|line| parse(line.strip_prefix("etcdutl version: ")?.trim()))?.series)
    };
    etcd.is_none_or(|etcd| series() == Some(etcd.series))
}

/// The host's `etcdutl`, from a bundle or installed by the administrator, if it fits the etcd of this image.
fn on_host(host: &dyn Observe, image: &str) -> Option<Utility> {
    let path = host.find_program(NAME).filter(|path| is_of_series(host, path, version(image)))?;
    let program = path.display().to_string();
    Some(Utility { image: image.to_owned(), program, sees: Some(path) })
}

/// Images of the same repository and series that have the program, the newest first.
fn relatives(image: &str, images: impl Iterator<Item = String>) -> Vec<String> {
    let Some(own) = version(image) else { return Vec::new() };
    let mut found: Vec<(Version, String)> = images
        .filter(|other| repository(other) == repository(image) && is_complete(other) == Some(true))
        .filter_map(|other| Some((version(&other)?, other)))
        .filter(|(version, _)| version.series == own.series)
        .collect();
    found.sort();
    found.into_iter().rev().map(|(_, image)| image).collect()
}

/// The first image of the same repository and series that has the program.
pub(crate) fn successor(image: &str) -> Option<String> {
    let own = version(image)?;
    let (series, patch) = COMPLETE.iter().find(|(series, _)| *series == own.series)?;
    Some(format!("{}:{}.{}.{patch}-0", repository(image), series.0, series.1))
}

/// Whether an image has the program; `None` if its tag is not in Kubernetes' format.
fn is_complete(image: &str) -> Option<bool> {
    let Version { series, patch } = version(image)?;
    let first = COMPLETE.iter().find(|(known, _)| *known == series);
    Some(
        first.map_or_else(|| COMPLETE.iter().all(|(known, _)| *known < series), |(_, first)| patch >= *first),
    )
}

fn repository(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or_default();
    name.strip_suffix(tag(image)).map_or(name, |name| name.trim_end_matches(':'))
}

/// The version in a tag such as `3.6.5-0`.
fn version(image: &str) -> Option<Version> {
    let (version, revision) = tag(image).trim_start_matches('v').split_once('-')?;
    revision.parse::<u64>().ok()?;
    parse(version)
}

fn parse(version: &str) -> Option<Version> {
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    Some(Version { series: (numbers.next()??, numbers.next()??), patch: numbers.next()?? })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::{FakeHost, output};

    use super::*;

    const OLD: &str = "registry.k8s.io/etcd:3.6.4-0";

    /// A host whose `etcdutl` names this version.
    fn host_with(version: &str) -> FakeHost {
        let mut host = FakeHost::ready();
        host.programs.insert("etcdutl");
        let query = Query::EtcdUtilityVersion(Path::new("/usr/bin/etcdutl"));
        host.says(&format!("{query:?}"), output(true, &format!("etcdutl version: {version}\n")));
        host
    }

    /// The candidates on a node that has `others` besides the etcd image.
    fn found(host: &FakeHost, image: &str, others: &[&str]) -> Vec<Utility> {
        candidates(host, image, [image].iter().chain(others).map(|image| (*image).to_owned()))
    }

    #[test]
    fn a_newer_image_on_the_node_serves_before_a_program_of_the_host() {
        let host = host_with("3.6.8");
        let newer = "registry.k8s.io/etcd:3.6.8-0";
        let candidates = found(&host, OLD, &[newer]);
        assert_eq!(candidates.first(), Some(&Utility::of_image(newer)));
        assert_eq!(candidates.len(), 2, "the image may turn out to be of no use");
    }

    #[test]
    fn a_program_of_the_host_runs_in_the_image_of_etcd() {
        let host = host_with("3.6.8");
        let program = PathBuf::from("/usr/bin/etcdutl");
        let expected = Utility { image: OLD.into(), program: "/usr/bin/etcdutl".into(), sees: Some(program) };
        // An `etcdutl` of another series would produce unusable data.
        assert_eq!(found(&host, OLD, &["registry.k8s.io/etcd:3.7.0-0"]), [expected]);
    }

    #[test]
    fn without_either_an_image_is_pulled_or_named() {
        let host = FakeHost::ready();
        assert!(found(&host, OLD, &[]).is_empty());
        assert_eq!(successor(OLD).as_deref(), Some("registry.k8s.io/etcd:3.6.5-0"));
        // An image with a custom tag is tried.
        assert_eq!(found(&host, "example.org/etcd:ours", &[]), [Utility::of_image("example.org/etcd:ours")]);
    }

    #[test]
    fn only_images_of_etcd_s_own_project_have_the_program() {
        let check = |tag: &str, expected: Option<bool>| {
            assert_eq!(is_complete(&format!("registry.k8s.io/etcd:{tag}")), expected, "{tag}");
        };
        check("3.4.13-0", Some(false));
        check("3.5.21-0", Some(false));
        check("3.5.24-0", Some(true));
        check("3.6.4-0", Some(false));
        check("3.6.5-0", Some(true));
        check("3.7.0-0", Some(true));
        check("v3.6.4", None);
        check("ours", None);
    }

    #[test]
    fn another_image_of_the_same_series_serves_as_well() {
        let old = "localhost:5000/mirror/etcd:3.6.4-0";
        assert_eq!(successor(old).as_deref(), Some("localhost:5000/mirror/etcd:3.6.5-0"));
        assert_eq!(successor("registry.k8s.io/etcd:3.4.13-0"), None);
        let images = ["etcd:3.7.0-0", "etcd:3.6.6-0", "etcd:3.6.8-0", "etcd:3.6.4-0", "pause:3.6.9-0"];
        let images = images.map(|image| format!("localhost:5000/mirror/{image}"));
        let found = relatives(old, images.into_iter());
        assert_eq!(found, ["localhost:5000/mirror/etcd:3.6.8-0", "localhost:5000/mirror/etcd:3.6.6-0"]);
    }

    #[test]
    fn a_program_of_the_host_is_seen_in_the_container() {
        let utility = Utility { image: "a".into(), program: "/b".into(), sees: Some("/b".into()) };
        let program = utility.run(&["version".into()], vec!["/c".into()], Vec::new());
        assert_eq!(
            (program.command, program.sees),
            (vec!["/b".into(), "version".into()], vec!["/b".into(), "/c".into()])
        );
    }

    #[test]
    fn a_program_of_the_host_must_name_the_series_of_etcd() {
        for told in ["3.5.21", "3.7.0", ""] {
            assert!(found(&host_with(told), OLD, &[]).is_empty(), "{told}");
        }
        assert_eq!(
            found(&host_with("3.7.0"), "example.org/etcd:ours", &[]).len(),
            2,
            "whoever has built it knows"
        );
    }
}
