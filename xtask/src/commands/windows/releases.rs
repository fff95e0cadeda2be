//! The API server of each release accepts the DaemonSets for Windows, and an upgrade gives kube-proxy for Windows its version.

use std::path::Path;
use std::time::Duration;

use dev::cluster::{Cluster, ClusterSpec, KUBEWRIGHT, Kubeadm};
use dev::components::{self, ComponentSet};
use dev::machine::Lab;
use lab::cluster::TestCluster as _;
use serde_json::Value;

use crate::commands::test::{expect, idle_flannel};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::progress::Progress;
use crate::story::Story;

const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const APPLY: [&str; 7] = [KUBEWRIGHT, "network", "apply", "flannel", "--windows", "--yes", "--force"];
/// These machines have cgroup v1, which the checks of newer releases reject.
const IGNORED: &str = "--ignore-preflight-errors=SystemVerification";

pub fn run(lab: &Lab, program: &Path, progress: &Progress, story: &mut Story<'_>) -> Result<(), Error> {
    let mut next: Option<ComponentSet> = None;
    for version in components::releases() {
        let set = components::ensure(&lab.dirs().cache, &version, &mut &*progress)?;
        let spec = ClusterSpec {
            workers: 0,
            further_images: next.iter().flat_map(|next| next.images.clone()).collect(),
            ..ClusterSpec::new("windows-releases".parse()?, Kubeadm::Program(program.into()))
        };
        let cluster = prepared_machines(lab, &set, &spec)?;
        cluster.first()?.copy_in(program, KUBEWRIGHT, 0o755)?;
        cluster.init()?;
        install(&cluster)?;
        story.tell(&format!("the API server of {version}"), "accepts both DaemonSets");
        if let Some(next) = &next {
            let image = upgrade(&cluster, &next.version)?;
            story.tell(
                &format!("`upgrade apply {}`", next.version),
                &format!("changes only the image, to {image}"),
            );
        }
        next = Some(set);
    }
    Ok(())
}

fn install(cluster: &Cluster<'_>) -> Result<(), Error> {
    cluster.apply(&idle_flannel())?;
    cluster.first()?.command(&APPLY).timeout(STEP_TIMEOUT).succeed()?;
    let [_, proxy] = specs(cluster)?;
    expect("kube-proxy has the cluster's version", image(&proxy).contains(cluster.version()), image(&proxy))
}

/// Returns the new image of kube-proxy for Windows.
fn upgrade(cluster: &Cluster<'_>, version: &str) -> Result<String, Error> {
    cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
    let mut expected = specs(cluster)?;
    let new = image(&expected[1]).replace(cluster.version(), version);
    expected[1]["template"]["spec"]["containers"][0]["image"] = new.as_str().into();
    let apply = ["kubeadm", "upgrade", "apply", version, "--yes", IGNORED];
    cluster.first()?.command(&apply).timeout(STEP_TIMEOUT).succeed()?;
    let found = specs(cluster)?;
    expect("only the image of kube-proxy has changed", found == expected, &format!("{found:#?}"))?;
    Ok(new)
}

/// The `spec` of Flannel and of kube-proxy for Windows, as the API server has them.
fn specs(cluster: &Cluster<'_>) -> Result<[Value; 2], Error> {
    let all = cluster.list(&["daemonsets", "--all-namespaces"])?;
    let specs = ["kube-flannel-ds-windows-amd64", "kube-proxy-windows"]
        .map(|name| all.iter().find(|it| it["metadata"]["name"] == name).map(|it| it["spec"].clone()));
    expect("the cluster has both DaemonSets", specs.iter().all(Option::is_some), &format!("{specs:#?}"))?;
    Ok(specs.map(Option::unwrap_or_default))
}

fn image(spec: &Value) -> &str {
    spec["template"]["spec"]["containers"][0]["image"].as_str().unwrap_or_default()
}
