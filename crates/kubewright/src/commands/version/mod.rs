//! `version`: prints the kubeadm release, and under the name `kubewright` also Kubewright's version.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/version.go`.

mod sbom;

use cluster::release::Release;
use host::Code;
use host::facts::architecture;
use kubeadm::context::rule::Rule;
use kubeadm::{CalledAs, Difference};

use super::{Command, Failure};
use crate::cli::names;
use crate::render;
use crate::render::document::Document;

/// This program's own version.
const OWN_VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// The build information, with the field names of `version.Info`.
///
/// DIFFERS: these fields describe Kubewright's build, not kubeadm's. `go_version` holds the Rust version, and a value that
/// the build did not set is empty.
struct Build {
    git_commit: &'static str,
    git_tree_state: &'static str,
    build_date: &'static str,
    go_version: &'static str,
    compiler: &'static str,
    platform: String,
}

fn build() -> Build {
    Build {
        git_commit: option_env!("KUBEWRIGHT_GIT_COMMIT").unwrap_or_default(),
        git_tree_state: option_env!("KUBEWRIGHT_GIT_TREE_STATE").unwrap_or_default(),
        build_date: option_env!("KUBEWRIGHT_BUILD_DATE").unwrap_or_default(),
        go_version: concat!("rust", env!("CARGO_PKG_RUST_VERSION")),
        compiler: "rustc",
        platform: format!("{}/{}", std::env::consts::OS, architecture()),
    }
}

/// Prints the version. An installed kubelet selects the release of new clusters, but does not change the version printed here.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    // kubeadm has no such flag.
    if command.context.does(Difference::ShowsOwnVersion) && command.invocation.flags.bool(names::SBOM) {
        render::print(&sbom::document());
        return Ok(());
    }
    let text = render(
        command.context.called_as,
        if command.context.rule == Rule::Kubelet { Release::newest() } else { command.context.release },
        command.invocation.flags.string(names::OUTPUT),
        &build(),
    )?;
    render::print(&text);
    Ok(())
}

fn render(called_as: CalledAs, release: &Release, output: &str, build: &Build) -> Result<String, Failure> {
    Ok(match output {
        "" => text(called_as, release, build),
        "short" => short(called_as, release),
        "yaml" => document(called_as, release, build).to_yaml() + "\n",
        "json" => document(called_as, release, build).to_json(2) + "\n",
        other => {
            let message = format!("invalid output format: {other}");
            let help = match host::nearest(other, ["short", "json", "yaml"]) {
                Some(meant) => format!("did you mean {meant}?"),
                None => "choose one of: short, json, yaml".to_owned(),
            };
            return Err(Failure::invalid(Code("usage.output-format"), message, Some(help)));
        }
    })
}

fn short(called_as: CalledAs, release: &Release) -> String {
    if called_as.does(Difference::ShowsOwnVersion) {
        format!("{OWN_VERSION} (kubeadm {})\n", release.tag())
    } else {
        format!("{}\n", release.tag())
    }
}

fn text(called_as: CalledAs, release: &Release, build: &Build) -> String {
    let info = fields(release, build).into_iter().map(|(name, _, value)| format!("{name}:{value:?}"));
    let kubeadm = format!("kubeadm version: &version.Info{{{}}}\n", info.collect::<Vec<_>>().join(", "));
    if called_as.does(Difference::ShowsOwnVersion) {
        format!(
            "kubewright version: {OWN_VERSION}\n{kubeadm}{}",
            candidate().map(told_of).unwrap_or_default()
        )
    } else {
        kubeadm
    }
}

/// The release whose data are those of a candidate, if there is one.
fn candidate() -> Option<&'static Release> {
    Release::all().iter().find(|release| release.is_candidate())
}

fn told_of(candidate: &Release) -> String {
    let (minor, tag) = (candidate.version.minor, candidate.tag());
    format!(
        "Kubernetes 1.{minor} is known only from the release candidate {tag}, and is never the default.\n"
    )
}

fn document(called_as: CalledAs, release: &Release, build: &Build) -> Document {
    let given = fields(release, build).into_iter().filter(|(_, key, _)| !key.is_empty());
    let info = Document::Object(given.map(|(_, key, value)| (key, Document::text(value))).collect());
    let mut own = vec![("version", Document::text(OWN_VERSION))];
    own.extend(candidate().map(|candidate| ("releaseCandidate", Document::text(candidate.tag()))));
    let own = called_as.does(Difference::ShowsOwnVersion).then_some(("kubewright", Document::Object(own)));
    Document::Object(own.into_iter().chain([("clientVersion", info)]).collect())
}

/// Each field's Go name, key in documents, and value. The emulation and compatibility versions apply only to servers, so
/// they are empty, and documents omit them.
fn fields(release: &Release, build: &Build) -> [(&'static str, &'static str, String); 13] {
    let own = str::to_owned;
    [
        ("Major", "major", release.version.major.to_string()),
        ("Minor", "minor", release.version.minor.to_string()),
        ("EmulationMajor", "", String::new()),
        ("EmulationMinor", "", String::new()),
        ("MinCompatibilityMajor", "", String::new()),
        ("MinCompatibilityMinor", "", String::new()),
        ("GitVersion", "gitVersion", release.tag()),
        ("GitCommit", "gitCommit", own(build.git_commit)),
        ("GitTreeState", "gitTreeState", own(build.git_tree_state)),
        ("BuildDate", "buildDate", own(build.build_date)),
        ("GoVersion", "goVersion", own(build.go_version)),
        ("Compiler", "compiler", own(build.compiler)),
        ("Platform", "platform", build.platform.clone()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// kubeadm's build information.
    fn reference() -> Build {
        Build {
            git_commit: "$Format:%H$",
            git_tree_state: "clean",
            build_date: "1970-01-01T00:00:00Z",
            go_version: "go1.26.8",
            compiler: "gc",
            platform: "linux/amd64".into(),
        }
    }

    #[track_caller]
    fn check(called_as: CalledAs, output: &str, expected: &str) {
        assert_eq!(
            render(called_as, Release::nearest(37).with_patch(0), output, &reference()).unwrap(),
            expected
        );
    }

    #[test]
    fn as_kubeadm_every_form_is_the_references() {
        check(
            CalledAs::Kubeadm,
            "",
            "kubeadm version: &version.Info{Major:\"1\", Minor:\"37\", EmulationMajor:\"\", EmulationMinor:\"\", \
             MinCompatibilityMajor:\"\", MinCompatibilityMinor:\"\", GitVersion:\"v1.37.0\", GitCommit:\"$Format:%H$\", \
             GitTreeState:\"clean\", BuildDate:\"1970-01-01T00:00:00Z\", GoVersion:\"go1.26.8\", Compiler:\"gc\", \
             Platform:\"linux/amd64\"}\n",
        );
        check(CalledAs::Kubeadm, "short", "v1.37.0\n");
        check(
            CalledAs::Kubeadm,
            "json",
            r#"{
  "clientVersion": {
    "major": "1",
    "minor": "37",
    "gitVersion": "v1.37.0",
    "gitCommit": "$Format:%H$",
    "gitTreeState": "clean",
    "buildDate": "1970-01-01T00:00:00Z",
    "goVersion": "go1.26.8",
    "compiler": "gc",
    "platform": "linux/amd64"
  }
}
"#,
        );
        check(
            CalledAs::Kubeadm,
            "yaml",
            "clientVersion:\n  buildDate: \"1970-01-01T00:00:00Z\"\n  compiler: gc\n  gitCommit: $Format:%H$\n  \
             gitTreeState: clean\n  gitVersion: v1.37.0\n  goVersion: go1.26.8\n  major: \"1\"\n  minor: \"37\"\n  \
             platform: linux/amd64\n\n",
        );
    }

    #[test]
    fn as_kubewright_its_own_version_is_named_as_well() {
        for output in ["", "short", "json", "yaml"] {
            let text = render(CalledAs::Kubewright, Release::newest(), output, &reference()).unwrap();
            assert!(text.contains(OWN_VERSION) && text.contains(upstream::NEWEST), "{text}");
        }
    }

    #[test]
    fn other_forms_are_refused() {
        let failure = render(CalledAs::Kubeadm, Release::newest(), "JSON", &reference()).unwrap_err();
        assert_eq!(failure.reference_text, "invalid output format: JSON");
    }
}
