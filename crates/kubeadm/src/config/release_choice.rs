//! Chooses the kubeadm release that Kubewright acts as: the requested one, the cluster's, or the newest.

use std::path::{Path, PathBuf};

use cluster::api::version::{KubernetesVersion, VersionRequest, minimum_control_plane_version};
use cluster::release::Release;
use host::diagnostic::ExitStatus;
use host::service::Query;
use host::{Code, Explain, HostError, Observe, go_program};
use thiserror::Error;

use crate::context::rule::{PIN, Rule};
use crate::{CalledAs, Difference};

/// The chosen kubeadm release, and the rule that chose it.
#[derive(Clone, Copy, Debug)]
pub struct Acting {
    pub release: &'static Release,
    pub rule: Rule,
}

/// The requested kubeadm release is not supported.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("this binary cannot act as kubeadm {asked} ({rule})")]
pub struct NoSuchRelease {
    pub asked: String,
    /// Where the request came from.
    pub rule: Rule,
}

impl Explain for NoSuchRelease {
    fn code(&self) -> Code {
        Code("usage.kubeadm-version")
    }

    fn help(&self) -> Option<String> {
        let known: Vec<String> =
            Release::all().iter().map(|release| format!("1.{}", release.version.minor)).collect();
        Some(format!("choose one of {}", known.join(", ")))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

/// The inputs from the command line and the environment that can select a release.
#[derive(Clone, Debug, Default)]
pub struct ReleaseInputs<'a> {
    /// `--kubeadm-version`.
    pub option: Option<String>,
    /// `KUBEWRIGHT_KUBEADM_VERSION`.
    pub variable: Option<String>,
    /// The version in the name that the program was called by.
    pub name: Option<&'a str>,
    pub config: Option<PathBuf>,
    /// `--kubernetes-version`.
    pub kubernetes_version: Option<String>,
}

/// Chooses the release by the first [`Rule`] that applies.
pub fn choose(
    host: &dyn Observe,
    called_as: CalledAs,
    asked: &ReleaseInputs<'_>,
) -> Result<Acting, NoSuchRelease> {
    let pinned = || Some(host.read_lossy(Path::new(PIN)).ok()??.trim().to_owned());
    let demanded = [
        (Rule::Option, asked.option.clone()),
        (Rule::Variable, asked.variable.clone()),
        (Rule::Name, asked.name.map(str::to_owned)),
    ];
    let demanded = demanded.into_iter().find_map(|(rule, asked)| Some((rule, asked?)));
    if let Some((rule, asked)) = demanded.or_else(|| Some((Rule::Pin, pinned()?))) {
        let release = find(&asked).ok_or(NoSuchRelease { asked, rule })?;
        return Ok(Acting { release, rule });
    }
    let wanted = asked.config.as_ref().and_then(|path| configured_version(host, path));
    let wanted = wanted
        .map(|minor| (Rule::Configuration, minor))
        .or_else(|| Some((Rule::Flag, minor_version(asked.kubernetes_version.as_deref()?)?)));
    let kubelet = || {
        let installed =
            called_as.does(Difference::FollowsInstalledKubelet).then(|| kubelet_version(host))??;
        Some((Rule::Kubelet, installed.minor))
    };
    Ok(match wanted.or_else(kubelet) {
        Some((rule, minor)) => Acting { release: Release::nearest(minor), rule },
        None => Acting { release: Release::newest(), rule: Rule::Newest },
    })
}

/// The release of a version such as `1.36`, `v1.36` or `v1.36.9`.
fn find(asked: &str) -> Option<&'static Release> {
    let mut numbers = asked.strip_prefix('v').unwrap_or(asked).split('.');
    let (major, minor) = (numbers.next()?, numbers.next()?.parse::<u64>().ok()?);
    let release = Release::of_minor(minor).filter(|_| major == "1")?;
    let patch = numbers.next().and_then(|patch| patch.parse().ok());
    Some(patch.map_or(release, |patch| release.with_patch(patch)))
}

/// The minor version in a configuration file. Errors are ignored here, and reported when the file is loaded.
fn configured_version(host: &dyn Observe, path: &Path) -> Option<u64> {
    let documents = super::load::documents(host, path).ok()?;
    let cluster = documents.of_kind("ClusterConfiguration")?;
    minor_version(cluster.yaml.root.at("kubernetesVersion")?.as_str()?)
}

/// The minor version of `v1.36.3` or `stable-1.36`, unless it is too old for every release. A label such as `stable` has
/// none.
fn minor_version(wanted: &str) -> Option<u64> {
    let minor = match VersionRequest::parse(wanted).ok()? {
        VersionRequest::Exact(version) => version.parse::<KubernetesVersion>().ok()?.minor,
        VersionRequest::Label(label) => {
            let (_, version) = label.label.rsplit_once('-')?;
            version.strip_prefix("1.")?.parse().ok()?
        }
    };
    let oldest =
        Release::all().iter().map(|release| minimum_control_plane_version(&release.version).minor).min();
    oldest.is_some_and(|oldest| oldest <= minor).then_some(minor)
}

/// The version of the installed kubelet. Its build information is read first, because running it takes longer than most
/// commands.
pub(crate) fn kubelet_version(host: &dyn Observe) -> Option<KubernetesVersion> {
    let program = host.find_program("kubelet")?;
    let told = go_program::build_info(host, &program).ok().flatten();
    told.and_then(|info| version_in(&info)).or_else(|| asked_version(host).ok().flatten())
}

/// The version in a Go binary's build information. Official builds set it with a linker flag; other builds have their
/// module version.
fn version_in(build_info: &str) -> Option<KubernetesVersion> {
    let marks = ["component-base/version.gitVersion=", "\tk8s.io/kubernetes\t"];
    let mut versions = marks.iter().filter_map(|mark| {
        let (_, rest) = build_info.split_once(mark)?;
        rest.split(|c: char| c.is_whitespace() || matches!(c, '\'' | '"')).next()?.parse().ok()
    });
    versions.next()
}

fn asked_version(host: &dyn Observe) -> Result<Option<KubernetesVersion>, HostError> {
    let answer = host.query(Query::KubeletVersion)?;
    Ok(answer.stdout.trim().strip_prefix("Kubernetes ").and_then(|version| version.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn a_release_is_asked_for_by_its_minor_version() {
        let minor = |asked| find(asked).map(|release| release.version.minor);
        assert_eq!(minor("1.36"), Some(36));
        assert_eq!(minor("v1.34.9"), Some(34));
        for (asked, version) in
            [("v1.37.9", "v1.37.9"), ("1.36", &Release::nearest(36).tag()), ("1.36.1", "v1.36.1")]
        {
            assert_eq!(find(asked).unwrap().tag(), version);
        }
        for asked in ["", "1", "2.36", "1.33", "1.x", "latest"] {
            assert_eq!(minor(asked), None, "{asked}");
        }
    }

    #[test]
    fn a_control_plane_decides_if_any_release_makes_it() {
        let check = |wanted, expected| assert_eq!(minor_version(wanted), expected, "{wanted}");
        check("v1.35.4", Some(35));
        check("1.33.0", Some(33));
        check("stable-1.36", Some(36));
        check("v1.99.0", Some(99));
        for undecided in ["v1.32.9", "stable", "stable-1", "latest", "1.36", ""] {
            check(undecided, None);
        }
    }

    #[test]
    fn the_first_rule_that_says_something_decides() {
        let mut host = FakeHost::ready();
        let check = |host: &FakeHost, called_as, asked: ReleaseInputs<'_>, expected: (u64, Rule)| {
            let acting = choose(host, called_as, &asked).unwrap();
            assert_eq!((acting.release.version.minor, acting.rule), expected, "{asked:?}");
        };
        let older = || output(true, "Kubernetes v1.35.2\n");
        host.says("KubeletVersion", older());
        let nothing = ReleaseInputs::default;
        // During an upgrade, kubeadm is new while the kubelet is still old.
        check(&host, CalledAs::Kubeadm, nothing(), (38, Rule::Newest));
        check(&host, CalledAs::Kubewright, nothing(), (35, Rule::Kubelet));
        let wanted = || ReleaseInputs { kubernetes_version: Some("v1.35.4".into()), ..nothing() };
        check(&host, CalledAs::Kubeadm, wanted(), (35, Rule::Flag));
        host.file(
            "/c.yaml",
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.1\n",
        );
        let configured = || ReleaseInputs { config: Some("/c.yaml".into()), ..wanted() };
        check(&host, CalledAs::Kubeadm, configured(), (36, Rule::Configuration));
        host.file(PIN, "1.34\n");
        check(&host, CalledAs::Kubeadm, configured(), (34, Rule::Pin));
        let called = || ReleaseInputs { name: Some("1.36"), ..configured() };
        check(&host, CalledAs::Kubeadm, called(), (36, Rule::Name));
        let told = || ReleaseInputs { variable: Some("v1.35".into()), ..called() };
        check(&host, CalledAs::Kubeadm, told(), (35, Rule::Variable));
        check(
            &host,
            CalledAs::Kubeadm,
            ReleaseInputs { option: Some("1.37".into()), ..told() },
            (37, Rule::Option),
        );
        host.file(PIN, "latest\n");
        let refused = choose(&host, CalledAs::Kubeadm, &nothing()).unwrap_err();
        let expected =
            "this binary cannot act as kubeadm latest (the file /etc/kubewright/kubeadm-version selects it)";
        assert_eq!(refused.to_string(), expected);
    }

    #[test]
    fn later_patch_releases_get_the_data_of_their_minor_version() {
        for (version, minor) in [("v1.37.9", 37), ("v1.38.3", 38)] {
            let mut host = FakeHost::ready();
            let flag = ReleaseInputs { kubernetes_version: Some(version.into()), ..ReleaseInputs::default() };
            let by_flag = choose(&host, CalledAs::Kubeadm, &flag).unwrap();
            host.says("KubeletVersion", output(true, &format!("Kubernetes {version}\n")));
            let by_kubelet = choose(&host, CalledAs::Kubewright, &ReleaseInputs::default()).unwrap();
            assert_eq!([by_flag.release.version.minor, by_kubelet.release.version.minor], [minor; 2]);
            assert!(!Release::is_beyond(&version.parse().unwrap()));
            assert_eq!(find(version).unwrap().tag(), version);
        }
    }

    #[test]
    fn a_kubelet_tells_its_version_by_flags_or_source() {
        let check = |info: &str, expected: Option<&str>| {
            assert_eq!(version_in(info).map(|version| version.to_string()).as_deref(), expected);
        };
        let released = "mod\tk8s.io/kubernetes\t(devel)\t\nbuild\t-ldflags=\"all=-X \
                        'k8s.io/component-base/version.gitVersion=v1.36.7' -s -w\"\n";
        check(released, Some("1.36.7"));
        check("dep\tk8s.io/kubernetes\tv1.35.4\th1:x=\n", Some("1.35.4"));
        check("mod\tk8s.io/kubernetes\t(devel)\t\n", None);
    }
}
