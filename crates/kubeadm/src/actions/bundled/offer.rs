//! Finds the files of a bundle that a host lacks and needs, before the bundle is sent there.

use std::collections::BTreeSet;

use bundle::{ArchivedImage, Entry, IMAGES, Manifest, ROOT, Verified};
use cluster::artifacts::static_pod::Component;
use cri::{Limits, Runtime};
use host::{HostError, Observe};
use serde::{Deserialize, Serialize};

use super::images::{Presence, compare_tables};
use super::layout::Layout;
use super::{KUBELET, VerifiedFile, has_content, is_image_of_tests, is_upgraded};
use crate::observed::kubelet_settings::KubeletSettings;

/// Files of a bundle, as far as a host needs to know them to say which it lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    programs: Vec<Entry>,
    /// The path of each archive, with its images if they are known.
    archives: Vec<(String, Option<Vec<ArchivedImage>>)>,
}

impl Offer {
    /// The images of a bundle that a node with or without a control plane needs, also for conformance tests.
    pub fn of_images(host: &dyn Observe, file: &VerifiedFile, has_control_plane: bool) -> Self {
        let bundle = &file.contents;
        let files = || bundle.manifest.files.iter();
        let is_needed =
            |entry: &&Entry| entry.path.starts_with(IMAGES) && is_needed(bundle, entry, has_control_plane);
        let archives = files().filter(is_needed).chain(files().filter(|entry| is_image_of_tests(entry)));
        let archives = archives.map(|entry| (entry.path.clone(), file.images_in(host, entry)));
        Self { programs: Vec::new(), archives: archives.collect() }
    }

    /// Adds the files that an upgrade installs.
    pub fn with_programs(self, bundle: &Verified) -> Self {
        let programs = bundle.manifest.files.iter().filter(|entry| is_upgraded(&bundle.manifest, entry));
        Self { programs: programs.cloned().collect(), ..self }
    }

    /// The paths of the files that this host lacks.
    ///
    /// The kubelet is always among them, because a rollback may still take it away. The files of the container runtime go together,
    /// because an upgrade decides about all of them at once.
    pub async fn lacking(&self, host: &dyn Observe) -> Result<BTreeSet<String>, HostError> {
        let layout = Layout::observe(host)?;
        let mut lacking = BTreeSet::new();
        for entry in &self.programs {
            let inner = entry.path.strip_prefix(ROOT).unwrap_or_default();
            let is_there = layout.place(inner).map_or(Ok(true), |path| has_content(host, &path, entry))?;
            if inner == KUBELET || !is_there {
                lacking.insert(entry.path.clone());
            }
        }
        if lacking.iter().any(|path| Layout::is_of_runtime(path)) {
            let paths = self.programs.iter().map(|entry| &entry.path);
            lacking.extend(paths.filter(|path| Layout::is_of_runtime(path)).cloned());
        }
        let socket = KubeletSettings::observe(host).cri_socket(host);
        let runtime = Runtime::connect(&socket, Limits::default()).await.ok();
        let (paths, tables): (Vec<_>, Vec<_>) = self.archives.iter().cloned().unzip();
        let presences = paths.into_iter().zip(compare_tables(&tables, runtime.as_ref()).await);
        lacking
            .extend(presences.filter(|(_, presence)| *presence != Presence::Imported).map(|(path, _)| path));
        Ok(lacking)
    }
}

/// Whether a node needs a file of a bundle. Conformance tests run etcd's image on any node.
pub fn is_needed(bundle: &Verified, entry: &Entry, has_control_plane: bool) -> bool {
    let Manifest { files, kubernetes_version, .. } = &bundle.manifest;
    has_control_plane
        || !is_of_control_plane(files, kubernetes_version, entry)
        || files.iter().any(is_image_of_tests)
}

/// Whether one of the `files` is an image of the control plane of this version. An add-on may have an etcd or a scheduler of its own,
/// so only the API server's repository counts.
pub fn is_of_control_plane(files: &[Entry], version: &str, entry: &Entry) -> bool {
    let api_server = format!("/{}/{version}.tar", Component::KubeApiServer.name());
    let mut repositories = files.iter().filter_map(|file| file.path.strip_suffix(&api_server));
    repositories.any(|repository| {
        let is_release =
            |component: &Component| entry.path == format!("{repository}/{}/{version}.tar", component.name());
        Component::CONTROL_PLANE.iter().any(is_release)
            || entry.path.starts_with(&format!("{repository}/{}/", Component::Etcd.name()))
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bundle::{Content, Source};

    use super::*;
    use crate::actions::bundled::Pin;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    const PROGRAMS: [&str; 5] =
        ["opt/cni/bin/ptp", "usr/bin/kubectl", KUBELET, "usr/local/bin/containerd", "usr/local/bin/runc"];
    const ARCHIVES: [&str; 3] =
        ["images/own/etcd/1.tar", "images/r/etcd/1.tar", "images/r/kube-apiserver/v1.37.1.tar"];

    /// The names of what a node lacks on which only the `outdated` programs differ from a bundle.
    fn lacking(outdated: &[&str], has_control_plane: bool) -> Vec<String> {
        let inner = PROGRAMS.iter().chain(&["usr/bin/kubewright", "etc/crictl.yaml"]);
        let paths = inner.map(|inner| format!("{ROOT}{inner}")).chain(ARCHIVES.map(Into::into));
        let files = Vec::from_iter(paths.map(|path| Content {
            path,
            mode: 0o755,
            source: Source::Text("new".into()),
        }));
        let mut bytes = Vec::new();
        bundle::write(&mut bytes, "v1.37.1", "amd64", &files).unwrap();
        let mut machine = FakeHost::ready();
        for inner in PROGRAMS {
            machine.file(&format!("/{inner}"), if outdated.contains(&inner) { "old" } else { "new" });
        }
        machine.file("/bundle", bytes);
        let file = VerifiedFile::open(&machine, Path::new("/bundle"), &Pin::Unpinned).unwrap();
        let offer = Offer::of_images(&machine, &file, has_control_plane).with_programs(&file.contents);
        let (lacking, _) =
            Testbed::new(machine).run(async |context| offer.lacking(context.host).await.unwrap());
        lacking.iter().map(|path| path.rsplit("bin/").next().unwrap().into()).collect()
    }

    #[test]
    fn a_node_gets_what_differs_and_a_worker_no_image_of_the_control_plane() {
        assert_eq!(lacking(&[], false), [ARCHIVES[0], "kubelet"]);
        assert_eq!(lacking(&["usr/bin/kubectl"], true), [&ARCHIVES[..], &["kubectl", "kubelet"]].concat());
        assert_eq!(lacking(&["usr/local/bin/runc"], false), [ARCHIVES[0], "kubelet", "containerd", "runc"]);
    }
}
