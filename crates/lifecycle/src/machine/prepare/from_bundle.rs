//! Plans the installation of a bundle's missing programs, units and images.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bundle::{Entry, ROOT};
use cri::{Limits, Runtime};
use host::commands::DEFAULT_SEARCH_PATH;
use host::{HostError, Observe};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::bundled::{Bundled, Package, Presence};
use kubeadm::actions::node::containerd;
use kubeadm::observed::kubewright_release::KubewrightRelease;
use kubeadm::observed::service::Service;

use super::earlier::Earlier;
use super::facts::Facts;
use super::runtime;
use super::step::{Content, Step};

/// Returns the steps that write missing or differing files.
pub(super) fn programs(
    host: &dyn Observe,
    package: &Arc<Package>,
    facts: &Facts,
    earlier: Option<&Earlier>,
) -> Result<Vec<Step>, PrepareError> {
    let has_runtime =
        has_runtime(host, package, facts, earlier) || package.obstacle_to_runtime(host)?.is_some();
    let config = Path::new(containerd::CONFIG);
    let is_configured = host.info(config)?.is_some();
    let has_config = has_runtime || facts.is_in_use || is_configured;
    let mut steps = Vec::new();
    for entry in &package.verified().manifest.files {
        let Some(path) = package.place(entry) else { continue };
        if has_runtime && package.is_of_runtime(entry) || has_config && path == config {
            continue;
        }
        let was_brought = earlier.is_some_and(|earlier| earlier.has_brought(&path));
        if package.is_itself(entry) && !was_brought && is_installed(host, &path)? {
            continue;
        }
        let is_for_people = entry.path.strip_prefix(ROOT).is_some_and(Layout::is_for_people);
        if is_for_people && host.info(&path)?.is_some() {
            continue;
        }
        steps.extend(write(host, package, facts, path, entry)?);
    }
    if has_runtime && facts.other_runtime().is_none() {
        steps.extend(runtime::limit_of_open_files(host, facts, true)?);
    }
    // Administrators edit containerd's configuration, so only missing settings are added.
    if has_config && facts.other_runtime().is_none() {
        let was_written = earlier.is_some_and(|earlier| earlier.has_written(config));
        let is_ours = is_configured && was_written && !has_runtime;
        let needs = if is_ours { facts.runtime_needs() } else { facts.needs_of_others() };
        steps.extend(runtime::configure_containerd(host, facts, needs, true)?);
    }
    Ok(steps)
}

/// Whether the machine has a container runtime that did not come from a bundle.
fn has_runtime(host: &dyn Observe, package: &Package, facts: &Facts, earlier: Option<&Earlier>) -> bool {
    let was_written = |program: PathBuf| earlier.is_some_and(|earlier| earlier.has_written(&program));
    let is_stopped = || {
        let service = Service::observe(host, "containerd").unwrap_or_default();
        service.program("containerd").is_some_and(|it| matches!(host.canonical(it), Ok(Some(_))))
            && !package.has_installed_runtime(host)
    };
    (!facts.runtimes.is_empty() || is_stopped()) && !package.place_of_runtime().is_some_and(was_written)
}

/// Returns the image archives that the runtime lacks.
pub(super) async fn images(host: &dyn Observe, package: &Arc<Package>, facts: &Facts) -> Vec<Bundled> {
    let mut archives = Vec::new();
    let Some(runtime) = runtime::image_taker(host, facts).await else { return archives };
    let package = Arc::new(Package::clone(package).with_runtime(runtime));
    let endpoint = facts.other_runtime().unwrap_or(cri::endpoint::CONTAINERD);
    let runtime = if facts.runtimes.is_empty() {
        None
    } else {
        Runtime::connect(endpoint, Limits::default()).await.ok()
    };
    for (entry, presence) in package.compare_images(host, runtime.as_ref()).await {
        let is_imported = match (presence, &runtime, entry.image()) {
            // The name has to do, or no run would find the machine prepared.
            (Presence::Unknown, Some(runtime), Some(name)) => runtime.has_image(&name).await.unwrap_or(false),
            _ => presence == Presence::Imported,
        };
        if !is_imported {
            archives.push(Bundled { package: package.clone(), entry: entry.clone() });
        }
    }
    archives
}

/// Whether a program of this name exists in the default search path or in the target directory.
pub(super) fn is_installed(host: &dyn Observe, program: &Path) -> Result<bool, HostError> {
    let Some(name) = program.file_name() else { return Ok(false) };
    for directory in DEFAULT_SEARCH_PATH.split(':').map(Path::new).chain(program.parent()) {
        if host.info(&directory.join(name))?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the step that writes one file of the bundle, or `None` if the file is up to date.
fn write(
    host: &dyn Observe,
    package: &Arc<Package>,
    facts: &Facts,
    path: PathBuf,
    entry: &Entry,
) -> Result<Option<Step>, PrepareError> {
    let bundled = || Bundled { package: package.clone(), entry: entry.clone() };
    let content = if path == Path::new(containerd::CONFIG) {
        let text = package.read(host, entry)?;
        let text = facts.runtime_needs().adapt(&String::from_utf8_lossy(&text));
        let unfit = |reason| PrepareError::RuntimeConfig { path: path.clone(), reason };
        Content::Made(text.map_err(unfit)?.into_bytes())
    } else if package.is_there(host, entry)? {
        return Ok(None);
    } else if package.is_itself(entry) {
        let Some(content) = newest_kubewright(host, bundled(), &path)? else { return Ok(None) };
        content
    } else {
        Content::Bundled(bundled())
    };
    Ok(Some(Step::Write { path, mode: entry.mode, content }))
}

/// Chooses between the bundle's Kubewright and the running one. Returns `None` if the installed one is newer than the bundle's.
///
/// A bundle is kept for years, and its release does not know all that a later one has stored. For example, 0.3 deletes the backups
/// of a former key.
fn newest_kubewright(
    host: &dyn Observe,
    bundled: Bundled,
    path: &Path,
) -> Result<Option<Content>, PrepareError> {
    let installed = KubewrightRelease::in_file(host, path)?;
    Ok(match bundled.package.kubewright_release(host, &bundled.entry)? {
        Some(offered) if installed.is_some_and(|installed| offered.is_older_than(&installed)) => None,
        Some(offered) if offered.is_older_than_running() => Some(Content::RunningBinary),
        _ => Some(Content::Bundled(bundled)),
    })
}

#[cfg(test)]
mod tests {
    use host::Host as _;
    use host::facts::architecture;
    use host::files::FileSpec;
    use kubeadm::actions::bundled::{BundleRelease, ITSELF, Pin};
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const UNIT: &str = "[Service]\nExecStart=/usr/bin/kubelet\n";

    /// Returns the planned steps for a bundle with these files.
    fn planned(machine: FakeHost, files: &[&str], layout: Layout, earlier: Option<&str>) -> Vec<Step> {
        with_bundle(machine, files, UNIT, layout, earlier, |_, steps| steps)
    }

    /// Returns the files that would be written for a bundle with these files.
    fn written(
        machine: FakeHost,
        files: &[&str],
        layout: Layout,
        earlier: Option<&str>,
    ) -> Vec<(String, Option<String>)> {
        with_bundle(machine, files, UNIT, layout, earlier, |host, steps| {
            let written = steps.into_iter().filter_map(|step| match step {
                Step::Write { path, content: Content::Bundled(it), .. } => {
                    let content = it.package.read(host, &it.entry).unwrap();
                    Some((path.display().to_string(), String::from_utf8(content).ok()))
                }
                _ => None,
            });
            written.collect()
        })
    }

    fn with_bundle<T>(
        machine: FakeHost,
        files: &[&str],
        text: &str,
        layout: Layout,
        earlier: Option<&str>,
        look: impl FnOnce(&dyn Observe, Vec<Step>) -> T,
    ) -> T {
        let directory = tempfile::tempdir().unwrap();
        let contents: Vec<_> = files
            .iter()
            .map(|path| {
                let source = directory.path().join("content");
                let text = text.as_bytes();
                host::local::LocalHost::new(None).write_file(&FileSpec::new(&source, 0o755, text)).unwrap();
                bundle::Content { path: format!("{ROOT}{path}"), mode: 0o755, source: source.into() }
            })
            .collect();
        let mut bytes = Vec::new();
        bundle::write(&mut bytes, "v1.37.0", architecture(), &contents).unwrap();
        let mut machine = machine;
        machine.file("/node.bundle", bytes);
        let testbed = Testbed::new(machine);
        let (steps, _) = testbed.run(async |context| {
            let path = Path::new("/node.bundle");
            let package = Package::open(context, path, &Pin::Unpinned, architecture(), BundleRelease::Any)?;
            let facts = Facts::observe(context.host, false)?;
            let earlier = earlier.map(|notes| serde_json::from_str(notes).unwrap());
            let steps =
                programs(context.host, &Arc::new(package.laid_out(layout)), &facts, earlier.as_ref())?;
            Ok::<_, PrepareError>(look(context.host, steps))
        });
        steps.unwrap()
    }

    fn paths(written: Vec<(String, Option<String>)>) -> Vec<String> {
        written.into_iter().map(|(path, _)| path).collect()
    }

    #[test]
    fn the_program_is_installed_where_it_is_missing() {
        let check = |installed: &[&str], earlier: Option<&str>, expected: &[&str]| {
            let mut machine = FakeHost::ready();
            installed.iter().for_each(|path| _ = machine.file(path, "old"));
            let written = written(machine, &ITSELF, Layout::default(), earlier);
            assert_eq!(paths(written), expected, "{installed:?}");
        };
        check(&[], None, &["/usr/bin/kubeadm", "/usr/bin/kubewright"]);
        check(&["/usr/local/bin/kubewright"], None, &["/usr/bin/kubeadm"]);
        check(&["/usr/bin/kubeadm", "/usr/bin/kubewright"], None, &[]);
        // A Kubewright binary from an earlier bundle is replaced.
        let notes = r#"{ "files": { "/usr/bin/kubewright": null } }"#;
        check(&["/usr/bin/kubeadm", "/usr/bin/kubewright"], Some(notes), &["/usr/bin/kubewright"]);
    }

    #[test]
    fn a_bundle_brings_no_older_kubewright() {
        const RUNNING: &str = env!("CARGO_PKG_VERSION");
        let binary = |version: &str| format!("kubewright-release({version})");
        let choice = |offered: &str, installed: Option<&str>| {
            let mut machine = FakeHost::ready();
            if let Some(version) = installed {
                machine.file("/usr/bin/kubewright", binary(version));
            }
            let notes = Some(r#"{ "files": { "/usr/bin/kubewright": null } }"#);
            with_bundle(machine, &ITSELF[..1], &binary(offered), Layout::default(), notes, |_, steps| {
                match steps[..] {
                    [] => "installed",
                    [Step::Write { content: Content::RunningBinary, .. }] => "running",
                    [Step::Write { content: Content::Bundled(_), .. }] => "bundled",
                    _ => panic!("{steps:?}"),
                }
            })
        };
        assert_eq!(choice("0.3.0", None), "running");
        assert_eq!(choice("0.3.0", Some("0.2.0")), "running");
        assert_eq!(choice("0.3.0", Some(RUNNING)), "installed");
        // A node refuses to have a binary replaced, and must still accept its own bundle.
        assert_eq!(choice("0.3.0", Some("0.3.0")), "installed");
        assert_eq!(choice(RUNNING, Some("0.3.0")), "bundled");
        assert_eq!(choice("99.0.0", None), "bundled");
    }

    #[test]
    fn files_go_apart_where_usr_cannot_be_written_to() {
        let files = ["usr/bin/kubelet", "usr/lib/systemd/system/kubelet.service"];
        let layout = Layout { programs: Some("/opt/bin".into()), has_sysconfig: false, foreign: None };
        let first = written(FakeHost::ready(), &files, layout.clone(), None);
        assert_eq!(paths(first.clone()), ["/opt/bin/kubelet", "/etc/systemd/system/kubelet.service"]);
        let unit = first[1].1.clone().unwrap();
        assert!(unit.ends_with("ExecStart=/opt/bin/kubelet\n"), "{unit}");
        let mut machine = FakeHost::ready();
        machine.file(&first[1].0, unit);
        assert_eq!(paths(written(machine, &files, layout, None)), ["/opt/bin/kubelet"]);
    }

    #[test]
    fn a_runtime_that_is_there_stays() {
        let files = ["usr/bin/kubelet", "usr/local/bin/containerd", "usr/local/bin/runc"];
        let check = |sockets: &[&'static str], earlier: Option<&str>, expected: &[&str]| {
            let mut machine = FakeHost::ready();
            machine.sockets.extend(sockets);
            assert_eq!(paths(written(machine, &files, Layout::default(), earlier)), expected, "{sockets:?}");
        };
        let all = ["/usr/bin/kubelet", "/usr/local/bin/containerd", "/usr/local/bin/runc"];
        check(&[], None, &all);
        check(&["/var/run/containerd/containerd.sock"], None, &all[..1]);
        check(&["/var/run/crio/crio.sock"], None, &all[..1]);
        // A containerd from an earlier bundle is replaced.
        let notes = r#"{ "files": { "/usr/local/bin/containerd": null } }"#;
        check(&["/var/run/containerd/containerd.sock"], Some(notes), &all);
    }

    #[test]
    fn a_configuration_of_the_runtime_that_is_there_stays() {
        let files = ["etc/containerd/config.toml"];
        let notes = r#"{ "files": { "/etc/containerd/config.toml": null } }"#;
        let mut machine = FakeHost::ready();
        machine.file(containerd::CONFIG, "version = 3\n# nvidia\n");
        let steps = |machine: FakeHost, earlier| {
            planned(machine, &files, Layout::default(), earlier)
                .iter()
                .map(Step::sentence)
                .collect::<Vec<_>>()
        };
        assert_eq!(steps(machine.clone(), Some(notes)), [] as [&str; 0]);
        // A configuration from another source may not work for Kubernetes.
        assert_eq!(steps(machine, None), ["configure containerd for Kubernetes"]);
    }

    #[test]
    fn what_people_have_told_the_kubelet_stays() {
        let files = ["etc/default/kubelet"];
        let mut machine = FakeHost::ready();
        assert_eq!(
            paths(written(machine.clone(), &files, Layout::default(), None)),
            ["/etc/default/kubelet"]
        );
        machine.file("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--v=2\n");
        assert_eq!(paths(written(machine, &files, Layout::default(), None)), [] as [&str; 0]);
    }
}
