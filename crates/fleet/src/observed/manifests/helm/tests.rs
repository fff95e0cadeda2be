#![allow(clippy::disallowed_methods, reason = "a script stands in for Helm, and works on real files")]

use std::fs;
use std::path::PathBuf;

use flate2::Compression;
use flate2::write::GzEncoder;
use host::Secret;
use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::file::{ChartSource, RemoteChart};

const RELEASE: Release<'static> = Release { name: "shop", namespace: "apps" };
const MAP: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}";

/// A script that plays Helm 4.2, and notes its arguments.
struct StandIn {
    directory: TempDir,
    program: String,
}

impl StandIn {
    /// `cases` are branches of a `case` on the arguments, which come before the usual ones.
    fn new(cases: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let program = directory.path().join("helm");
        let script = format!(
            "#!/bin/sh\ncd \"${{0%/*}}\"; echo \"$*\" >>calls\ncase \"$*\" in\n{cases}\nversion*) echo v4.2.4+g1;;\n\
             pull*) touch \"$3/shop.tgz\";;\ntemplate*) echo '---\n{MAP}';;\nesac\n"
        );
        stand_in::write(&program, &script).unwrap();
        Self { directory, program: program.display().to_string() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn calls(&self) -> String {
        fs::read_to_string(self.path("calls")).unwrap()
    }

    fn template(&self, chart: &Chart) -> Result<Vec<Value>, HelmError> {
        Helm::new(&self.program).template(RELEASE, chart, "v1.37.0", &ProvidedKinds::default())
    }
}

fn chart(source: ChartSource) -> Chart {
    let mut chart = Chart::from(String::new());
    (chart.source, chart.values) = (source, Secret::new("{}\n".into()));
    chart
}

fn remote(repository: Option<&str>, name: &str) -> Chart {
    let (repository, version) = (repository.map(str::to_owned), Some("1.0.0".into()));
    chart(ChartSource::Remote(RemoteChart { repository, name: name.into(), version }))
}

fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, *content).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap()
}

#[test]
fn a_report_of_the_download_is_no_part_of_the_manifest() {
    let report =
        "Pulled: example.org/shop:1.0.0_a\nDigest: sha256:0\nshop:1.0.0_a contains an underscore.\n\n";
    let stand_in = StandIn::new(&format!("pull*) ;;\ntemplate*) echo '{report}---\n{MAP}';;"));
    assert_eq!(stand_in.template(&remote(None, "oci://example.org/shop")).unwrap().len(), 1);
    assert_eq!(without_download_report(report), "");
    assert_eq!(manifest_of_release(format!("{report}{}\n", json!({ "manifest": MAP }))).unwrap(), MAP);
    assert!(manifest_of_release(report.into()).is_err());
}

#[test]
fn a_chart_is_downloaded_once_and_never_rendered_by_its_name() {
    let (stand_in, chart) = (StandIn::new(""), remote(Some("https://example.org"), "shop"));
    let mut provided = ProvidedKinds::default();
    provided.add(&[json!({ "kind": "APIService", "spec": { "group": "example.org", "version": "v1" } })]);
    let helm = Helm::new(&stand_in.program);
    for chart in [&chart.clone(), &chart] {
        helm.template(RELEASE, chart, "v1.37.0", &provided).unwrap();
    }
    let calls = stand_in.calls();
    let verbs: Vec<&str> = calls.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(verbs, ["version", "repo", "pull", "template", "template"]);
    assert!(calls.contains(" --repo=https://example.org --version=1.0.0 -- shop\n"), "{calls}");
    assert!(calls.contains(" --api-versions=example.org/v1 ") && calls.ends_with("/shop.tgz\n"), "{calls}");
}

#[test]
fn an_added_repository_is_used_by_its_name_with_a_new_index() {
    let stand_in = StandIn::new(
        r#"'repo list'*) echo '[{"name":"other","url":"https://example.org/b"},{"name":"corp","url":"https://example.org/a/"}]';;
        'repo update -- corp') touch "${HELM_REPOSITORY_CACHE:?}/new";;
        pull*' -- corp/shop') cp "$HELM_REPOSITORY_CACHE/new" "$3/shop.tgz";;
        pull*) exit 1;;"#,
    );
    let chart = remote(Some("https://example.org/a"), "shop");
    stand_in.template(&chart).unwrap();
    let command = &chart.download.get().unwrap().as_ref().unwrap().command;
    assert_eq!(command, "helm repo update corp && helm pull --version=1.0.0 corp/shop");
}

#[test]
fn a_password_in_the_url_of_a_repository_is_in_no_argument_or_message() {
    for url in [
        "https://anna:314159@example.org",
        "https://314159@example.org",
        "https://example.org/?token=x314159",
    ] {
        let stand_in = StandIn::new(&format!(
            r#"'repo update'*) grep -q 314159 "$HELM_REPOSITORY_CONFIG" && printf 'Unable:\n\tfailed to fetch {url} : 401\n';;"#
        ));
        let reason = stand_in.template(&remote(Some(url), "shop")).unwrap_err().reason();
        assert!(reason.contains("failed to fetch"), "{reason}");
        let stand_in = StandIn::new("");
        let chart = remote(Some(url), "shop");
        stand_in.template(&chart).unwrap();
        let shown = format!("{reason} {} {:?}", stand_in.calls(), chart.download);
        assert!(!shown.contains("314159"), "{shown}");
    }
}

#[test]
fn a_password_in_the_url_of_an_archive_is_in_no_argument_or_message() {
    for url in ["https://anna:314159@example.org/shop.tgz", "https://example.org/shop.tgz?token=x314159"] {
        let stand_in = StandIn::new(
            r#"pull*) find "$HELM_REPOSITORY_CACHE" -type f -perm 600 | xargs grep -l 314159 | grep index && touch "$3/shop.tgz";;"#,
        );
        let chart = remote(None, url);
        stand_in.template(&chart).unwrap();
        // A wrapper of Helm may leave no file.
        let wrapper = StandIn::new("pull*) ;;");
        let reason = wrapper.template(&remote(None, url)).unwrap_err().reason();
        let shown = format!("{reason} {} {} {:?}", stand_in.calls(), wrapper.calls(), chart.download);
        assert!(!shown.contains("314159"), "{shown}");
    }
}

#[test]
fn a_missing_login_is_named() {
    let warning = "WARNING: the file is world-readable. This is insecure. Location: /dev/null";
    for (chart, error, help) in [
        (
            remote(Some("https://example.org"), "shop"),
            "401 Unauthorized",
            "repo add NAME https://example.org --force-update",
        ),
        (
            remote(None, "oci://example.org:5000/shop"),
            "GET: basic credential not found",
            "registry login example.org:5000",
        ),
    ] {
        let stand_in = StandIn::new(&format!("pull*) echo '{warning}\nError: {error}' >&2; exit 1;;"));
        let reason = stand_in.template(&chart).unwrap_err().reason();
        assert!(reason.starts_with("helm has failed: Error: "), "{reason}");
        assert!(reason.ends_with(&format!("run: helm {help} --username USER")), "{reason}");
    }
}

#[test]
fn a_helm_that_is_too_old_is_named() {
    let refusal = |version: &str, name: &str| {
        let rendered = StandIn::new(&format!("version*) echo {version};;")).template(&remote(None, name));
        rendered.err().map(|error| error.reason().split(';').next().unwrap().to_owned())
    };
    let (tagged, pinned) = ("oci://example.org/shop", "oci://example.org/shop@sha256:0");
    assert_eq!(
        refusal("v3.9+unreleased", tagged).unwrap(),
        "a chart needs helm 3.13 or later, and this machine has 3.9"
    );
    assert_eq!(
        refusal("v3.16.4", pinned).unwrap(),
        "a chart with a digest needs helm 3.17 or later, and this machine has 3.16"
    );
    for (version, name) in
        [("v3.13.0+g1", tagged), ("v3.17.0", pinned), ("v4.0.0", pinned), ("unknown", pinned)]
    {
        assert_eq!(refusal(version, name), None, "{version}");
    }
}

#[test]
fn output_is_read_up_to_its_limit_and_no_further() {
    let stand_in = StandIn::new("endless) exec yes;;\n[0-9]*) head -c \"$1\" /dev/zero;;");
    let length = |word: String| run(Helm::new(&stand_in.program).command([word]), "").map(|text| text.len());
    assert_eq!(length(MANIFESTS_SIZE_LIMIT.to_string()), Ok(MANIFESTS_SIZE_LIMIT));
    assert_eq!(length((MANIFESTS_SIZE_LIMIT + 1).to_string()), Err(HelmError::too_large()));
    assert_eq!(length("endless".into()), Err(HelmError::too_large()));
    let of_release =
        |length| manifest_of_release(format!(r#"{{"manifest":"{}"}}"#, "a".repeat(length))).err();
    assert_eq!(of_release(MANIFESTS_SIZE_LIMIT), None);
    assert_eq!(of_release(MANIFESTS_SIZE_LIMIT + 1), Some(HelmError::too_large()));
}

#[test]
fn definitions_are_those_of_the_subcharts_that_helm_enables() {
    // This Helm fails on any template, and enables all subcharts but `unused`.
    let stand_in = StandIn::new(
        r#"template*) for last; do :; done; ! tar -tzf "$last" | grep templates && tar --exclude=unused -xzOf "$last";;"#,
    );
    let [own, deep, used, unused] = ["own", "deep", "used", "unused"].map(|name| {
        json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": { "name": name } }).to_string()
    });
    let packed = archive(&[("used/crds/a.yaml", used.as_bytes()), ("used/templates/a.yaml", b"{{ fail }}")]);
    let files = [
        ("shop/Chart.yaml", &b"name: shop\n"[..]),
        ("shop/crds/README.md", b"text"),
        ("shop/crds/a.yaml", own.as_bytes()),
        ("shop/crds/below/b.json", deep.as_bytes()),
        ("shop/templates/crds/a.yaml", b"{{ fail }}"),
        ("shop/charts/used-1.0.0.tgz", &packed),
        ("shop/charts/unused/crds/a.yaml", unused.as_bytes()),
    ];
    let path = stand_in.path("shop.tgz");
    let definitions = |content: &[u8]| {
        fs::write(&path, content).unwrap();
        Helm::new(&stand_in.program).definitions(
            RELEASE,
            &chart(ChartSource::Archive(path.clone())),
            "v1.37.0",
        )
    };
    let ChartDefinitions { objects, update_command } = definitions(&archive(&files)).unwrap();
    assert_eq!(
        Vec::from_iter(objects.iter().map(|object| &object["metadata"]["name"])),
        ["own", "deep", "used"]
    );
    assert!(
        update_command.ends_with(
            "tar -xzf shop/charts/used-1.0.0.tgz -C shop/charts/ && \
             kubectl apply --server-side --force-conflicts -R -f shop/charts/used/crds -f shop/crds)"
        ),
        "{update_command}"
    );
    assert_eq!(definitions(&archive(&files[..5])).unwrap().objects.len(), 2);
    assert_eq!(stand_in.calls().matches("template").count(), 1, "only subcharts with CRDs need Helm");
    assert!(
        definitions(b"no archive").unwrap_err().reason().starts_with("the chart's archive cannot be read")
    );
}
