//! containerd on Windows: its service and configuration, and whether an existing one can serve a node.

use std::path::PathBuf;
use std::time::Duration;

use cluster::artifacts::layout::{CNI_CONFIG_DIR, CNI_PLUGINS_DIR, WINDOWS_PROGRAMS_DIR};
use cluster::kube::{Deadline, Poll};
use cluster::release::Release;
use cri::endpoint::CONTAINERD_PIPE;
use cri::{Limits, Runtime};
use host::Observe;
use host::windows::{Service, native};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::{CONFIG, files};
use toml_edit::Item;

use super::WindowsPrepareError;

pub const SERVICE: &str = "containerd";
/// Without a log file, containerd's service discards its messages.
pub const LOG: &str = "/var/log/containerd/containerd.log";
/// Where containerd looks for its configuration and for network plugins, unless it is told otherwise.
const DEFAULT_DIRECTORY: &str = "/Program Files/containerd";
/// The plugin with the network settings, since version 3 of the configuration and before.
const PLUGINS: [&str; 2] = ["io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri"];
/// The timeout for containerd to respond after its service has started.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The service that `containerd.exe --register-service --config FILE --log-file FILE` would define.
pub fn service() -> Service {
    let program = native(format!("{WINDOWS_PROGRAMS_DIR}/containerd.exe"));
    let flags = ["--run-service".into(), "--config".into(), native(CONFIG), "--log-file".into(), native(LOG)];
    Service {
        name: SERVICE.into(),
        command: [program].into_iter().chain(flags).collect(),
        depends_on: Vec::new(),
        starts_at_boot: true,
    }
}

/// The settings that differ from containerd's defaults. The `pause` image is the newest for every Kubernetes version, because
/// those before 3.10.2 do not exist for Windows Server 2025.
pub fn config() -> String {
    let (pause, plugins, networks) =
        (Release::newest().pause, native(CNI_PLUGINS_DIR), native(CNI_CONFIG_DIR));
    format!(
        "version = 3

[plugins.'io.containerd.cri.v1.images'.pinned_images]
sandbox = 'registry.k8s.io/pause:{pause}'

[plugins.'io.containerd.cri.v1.runtime'.cni]
bin_dirs = ['{plugins}']
conf_dir = '{networks}'
"
    )
}

/// Refuses a containerd that would not find the Pod network, whose DaemonSets use the same directories on all nodes.
pub fn check_directories(host: &dyn Observe, service: &Service) -> Result<(), WindowsPrepareError> {
    let path = config_of(&service.command);
    let text = host.read_lossy(&path)?.unwrap_or_default();
    let unfit = |reason| PrepareError::RuntimeConfig { path: native(&path).into(), reason };
    let files = files::read(host, &path, &text)?.map_err(unfit)?;
    let directory = |key| setting(&files, key).and_then(Item::as_str).filter(|it| !it.is_empty()).map(native);
    let default = |name| native(format!("{DEFAULT_DIRECTORY}/cni/{name}"));
    let plugins = match (directory("bin_dir"), setting(&files, "bin_dirs").and_then(Item::as_array)) {
        (Some(only), _) => vec![only],
        (None, Some(several)) => several.iter().filter_map(|it| it.as_str()).map(native).collect(),
        (None, None) => vec![default("bin")],
    };
    let networks = directory("conf_dir").unwrap_or_else(|| default("conf"));
    let is = |found: &str, wanted| found.trim_end_matches('\\').eq_ignore_ascii_case(&native(wanted));
    if plugins.iter().any(|found| is(found, CNI_PLUGINS_DIR)) && is(&networks, CNI_CONFIG_DIR) {
        return Ok(());
    }
    Err(WindowsPrepareError::OtherDirectories {
        config: native(&path),
        plugins: plugins.join(", "),
        networks,
    })
}

/// A network setting. Later files override earlier ones.
fn setting<'a>(files: &'a [files::File], key: &str) -> Option<&'a Item> {
    files.iter().rev().find_map(|file| {
        PLUGINS.into_iter().find_map(|plugin| file.document.get("plugins")?.get(plugin)?.get("cni")?.get(key))
    })
}

/// The configuration that containerd reads with this command line.
fn config_of(command: &[String]) -> PathBuf {
    let words = command.iter().flat_map(|word| word.splitn(if word.starts_with('-') { 2 } else { 1 }, '='));
    let named = words.skip_while(|word| !["--config", "-c"].contains(word)).nth(1);
    let path =
        named.map_or_else(|| format!("{DEFAULT_DIRECTORY}/config.toml"), |path| path.replace('\\', "/"));
    path.strip_prefix("C:").unwrap_or(&path).into()
}

/// Waits until containerd serves the CRI.
pub async fn await_answer() -> Result<(), WindowsPrepareError> {
    let ask = async || Runtime::connect(CONTAINERD_PIPE, Limits::default()).await.map(drop);
    // Do not retry if the runtime does not implement the CRI.
    let may_pass = |e: &cri::Error| !e.failure.is_unimplemented();
    let answer = Poll::local().retry_while(Deadline::after(START_TIMEOUT), may_pass, ask).await;
    answer.map_err(WindowsPrepareError::Silent)
}
