//! Configures an existing container runtime for Kubernetes, instead of replacing it.

use std::path::Path;
use std::time::Duration;

use cluster::kube::{Deadline, Poll};
use cluster::release::Release;
use cri::{CgroupDriver, Limits, Runtime};
use host::Observe;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::Unfit;
use kubeadm::actions::node::containerd::{self, Needs, files, open_files};
use kubeadm::actions::node::docker;
use kubeadm::actions::node::known_runtime::{CONTAINERD, KnownRuntime};
use kubeadm::observed::service::Service;

use super::elsewhere::Elsewhere;
use super::facts::Facts;
use super::step::{Content, Step};

/// The timeout for a runtime to respond after its service has started.
const RUNTIME_START_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the steps that configure a containerd from the distribution or from Docker. If it is not installed yet, its
/// configuration is unknown, so the step is always planned.
pub(super) fn configure_containerd(
    host: &dyn Observe,
    facts: &Facts,
    needs: Needs,
    is_there: bool,
) -> Result<Vec<Step>, PrepareError> {
    let usual = Path::new(containerd::CONFIG);
    if !is_there {
        return Ok(vec![Step::ConfigureRuntime(needs)]);
    }
    let Some(elsewhere) = Elsewhere::observe(host) else {
        let adapted = adapt(host, facts, needs, usual)?;
        return Ok(adapted.map(|(needs, _)| Step::ConfigureRuntime(needs)).into_iter().collect());
    };
    // A configuration that already works for Kubernetes can stay at its path.
    let Some((_, wanted)) = adapt(host, facts, needs, &elsewhere.config)? else { return Ok(Vec::new()) };
    let content = Content::Made(wanted.into_bytes());
    // Keep the original's mode, because the file may contain registry passwords.
    let mode = host.info(&elsewhere.config)?.map_or(0o644, |found| found.mode);
    Ok(vec![Step::Write { path: usual.to_owned(), mode, content }, elsewhere.tell()])
}

/// Returns the step that lets Pods open enough files, for a containerd whose unit comes from others. A node is left alone, because
/// its containerd would have to restart.
pub(super) fn limit_of_open_files(
    host: &dyn Observe,
    facts: &Facts,
    is_there: bool,
) -> Result<Option<Step>, PrepareError> {
    let service = Service::observe(host, CONTAINERD.name);
    if facts.is_in_use || is_there && service.is_none() {
        return Ok(None);
    }
    let drop_in = open_files::missing_drop_in(host, service.as_ref())?;
    Ok(drop_in.map(|(path, content)| Step::Write { path, mode: 0o644, content: Content::Made(content) }))
}

/// Returns the settings that the file itself needs (its imports may provide the rest) and the adapted text, or `None`
/// if nothing changes. Refuses a configuration that containerd would not start with.
fn adapt(
    host: &dyn Observe,
    facts: &Facts,
    needs: Needs,
    path: &Path,
) -> Result<Option<(Needs, String)>, PrepareError> {
    let found = host.read_text(path)?.unwrap_or_default();
    let unfit = |reason| PrepareError::RuntimeConfig { path: path.to_owned(), reason };
    let files = files::read(host, path, &found)?.map_err(unfit)?;
    let is_told = files.iter().any(|file| containerd::tells_of_registries(&file.document));
    let needs = Needs { has_registries: needs.has_registries && !is_told, ..needs };
    let wanted = needs.adapt(&found).map_err(unfit)?;
    if wanted == found {
        return Ok(None);
    }
    // Read the files again, because adapting may have added the `version` field.
    let files = files::read(host, path, &wanted)?.map_err(unfit)?;
    files::refuse_newer(&files, facts.containerd.as_deref()).map_err(unfit)?;
    Ok(Some((needs, wanted)))
}

/// Returns containerd's version, if it already serves the CRI.
pub(super) async fn containerd_release(facts: &Facts) -> Option<String> {
    if !facts.runtime_runs {
        return None;
    }
    let runtime = Runtime::connect(cri::endpoint::CONTAINERD, Limits::default()).await.ok()?;
    Some(runtime.version().await.ok()?.version)
}

/// Waits for a newly started runtime to respond.
pub(super) async fn await_answer(facts: &Facts) -> Result<(), cri::Error> {
    let endpoint = facts.other_runtime().unwrap_or(cri::endpoint::CONTAINERD);
    let ask = async || Runtime::connect(endpoint, Limits::default()).await?.version().await;
    // Do not retry if the runtime does not implement the CRI.
    let may_pass = |e: &cri::Error| !e.failure.is_unimplemented();
    Poll::local().retry_while(Deadline::after(RUNTIME_START_TIMEOUT), may_pass, ask).await.map(drop)
}

/// Returns this machine's runtime, if it can import image archives.
pub(super) async fn image_taker(host: &dyn Observe, facts: &Facts) -> Option<&'static KnownRuntime> {
    match facts.other_runtime() {
        // containerd's client may not be installed yet, so it is not checked.
        None => Some(&CONTAINERD),
        Some(endpoint) => {
            let runtime = KnownRuntime::on(endpoint).await.ok().flatten();
            runtime.filter(|runtime| runtime.takes_archives(host))
        }
    }
}

/// Returns the steps that configure a runtime other than containerd: the sandbox image and, unless the machine is in
/// use, the systemd cgroup driver. The CNI directories need no change, because all runtimes agree on them.
pub(super) async fn configure_other(
    host: &dyn Observe,
    facts: &Facts,
    endpoint: &str,
    awaits_restart: bool,
) -> Result<Vec<Step>, PrepareError> {
    let runtime = Runtime::connect(endpoint, Limits::default()).await?;
    let used = runtime.runtime_config().await?.and_then(|config| config.cgroup_driver);
    // An unknown runtime is left to the administrator, and `init` checks it.
    let Some(known) = KnownRuntime::find(&runtime.version().await?.name) else { return Ok(Vec::new()) };
    let path = Path::new(known.config);
    let found = host.read_text(path)?.unwrap_or_default();
    let unfit = |reason| PrepareError::RuntimeConfig { path: path.to_owned(), reason };
    let mut wanted = (known.with_sandbox)(host, &found, Release::newest().pause).map_err(unfit)?;
    if used != Some(CgroupDriver::Systemd) && !facts.is_in_use {
        wanted = (known.with_driver)(&wanted, CgroupDriver::Systemd).map_err(unfit)?;
    }
    let mut steps = Vec::new();
    if wanted != found {
        let content = Content::Made(wanted.into_bytes());
        steps.push(Step::Write { path: path.to_owned(), mode: 0o644, content });
    }
    if awaits_restart || !steps.is_empty() {
        if known.config == docker::CONFIG {
            docker::require_harmless_restart(host).map_err(unfit)?;
        }
        steps.push(Step::StartRuntime(known));
    }
    Ok(steps)
}

/// What is wrong with containerd's present settings, and whether `node prepare` would change the file.
pub(crate) fn fault(host: &dyn Observe, is_in_use: bool) -> Option<(Unfit, bool)> {
    let path = Elsewhere::observe(host).map_or_else(|| containerd::CONFIG.into(), |it| it.config);
    let fault = containerd::effect::check(host, &path, !is_in_use).err()?;
    let found = host.read_lossy(&path).ok()?.unwrap_or_default();
    let needs = Needs { pause: Some(Release::newest().pause), keeps_driver: is_in_use, ..Needs::default() };
    Some((fault, needs.adapt(&found).is_ok_and(|wanted| wanted != found)))
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const IMPORT: &str = "/etc/containerd/conf.d/a.toml";
    const REGISTRY: &str = "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.registry]\n";

    /// Returns the adapted containerd configuration with this import, or the reason why it is refused.
    fn configured(import: &str, release: Option<&str>) -> Result<String, String> {
        let mut host = FakeHost::ready();
        host.file(containerd::CONFIG, "version = 2\nimports = ['/etc/containerd/conf.d/*.toml']\n")
            .file(IMPORT, import)
            .file("/etc/containerd/certs.d/a.example/hosts.toml", "");
        let facts = Facts { containerd: release.map(str::to_owned), ..Facts::observe(&host, false).unwrap() };
        let adapted = adapt(&host, &facts, facts.needs_of_others(), Path::new(containerd::CONFIG));
        adapted.map(|it| it.unwrap().1).map_err(|e| {
            assert!(e.help().unwrap().starts_with("nothing was changed"));
            e.to_string()
        })
    }

    #[test]
    fn imports_that_tell_of_registries_get_no_directory_beside_them() {
        let has_directory = |import: &str| configured(import, None).unwrap().contains("config_path");
        assert!(has_directory(""));
        assert!(!has_directory(&format!("{REGISTRY}mirrors = {{a = {{endpoint = ['https://b']}}}}\n")));
        assert!(!has_directory(&format!("{REGISTRY}config_path = '/srv/registries'\n")));
    }

    #[test]
    fn imports_that_keep_containerd_from_starting_are_refused() {
        let begin = format!("{} cannot be changed: it imports {IMPORT}, which ", containerd::CONFIG);
        let refused = configured("a = ", None).unwrap_err();
        assert!(refused.starts_with(&format!("{begin}is damaged: ")), "{refused}");
        let newer = Err(format!("{begin}has version 3 instead of 2"));
        assert_eq!(configured("version = 3\n", None), newer);
        assert_eq!(configured("version = 3\n", Some("v2.3.4")), newer);
        assert!(configured("version = 3\n", Some("v2.4.0")).is_ok());
    }

    #[test]
    fn an_existing_containerd_gets_a_limit_of_open_files_unless_the_host_is_a_node() {
        let mut host = FakeHost::ready();
        host.unit("containerd", "/usr/bin/containerd", "LimitNOFILESoft=1024");
        let step = |is_in_use| {
            let facts = Facts { is_in_use, ..Facts::observe(&host, false).unwrap() };
            limit_of_open_files(&host, &facts, true).unwrap()
        };
        assert!(step(false).unwrap().concerns_runtime() && step(true).is_none());
    }
}
