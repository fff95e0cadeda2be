//! Creates the machines of a cluster, and reuses those of an earlier run.

use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::node_files::{hosts_file, node_files, program_files, render_hosts};
use super::spec::{ClusterSpec, IpFamilies, Kubeadm};
use super::{Cluster, ClusterError, template};
use crate::components::{ComponentSet, Image};
use crate::machine::{
    Boot, Claim, ClusterName, DataDirectory, Identity, Lab, Machine, MachineName, MachineSpec, Oddities,
    Stage, Template, ensure_bridge_filter, ensure_watch_limit,
};
use crate::progress::Progress;

/// The file in which [`Common`] is stored.
const COMMON: &str = "common.json";

/// The settings that all machines of a cluster share. They are stored so that no incompatible machine is added.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Common {
    version: String,
    families: IpFamilies,
    /// A cluster cannot change between stacked and external etcd.
    etcd_hosts: u8,
}

/// The machines to keep and the machines to create.
struct Sorted {
    kept: Vec<Machine>,
    wanted: Vec<Identity>,
}

/// A machine of an earlier run.
#[derive(Clone, Copy)]
struct Earlier {
    stage: Stage,
    /// Whether it is the first control-plane machine.
    is_first: bool,
    is_used: bool,
}

impl<'lab> Cluster<'lab> {
    /// Creates the machines of a cluster. Machines that are nodes, or that somebody has used, are kept. All others are
    /// recreated, because it is unknown how far an earlier run got with them.
    pub fn up(
        lab: &'lab Lab,
        set: &ComponentSet,
        spec: &ClusterSpec,
        progress: &mut dyn Progress,
    ) -> Result<Cluster<'lab>, ClusterError> {
        let names = spec.machine_names()?;
        if spec.control_planes == 0 {
            return Err(ClusterError::NoControlPlane { name: spec.name.to_string() });
        }
        let oddities = Oddities::observe(&lab.dirs().state)?;
        oddities.explain().iter().for_each(|line| progress.tell(&format!("host: {line}")));
        if let Err(error) = ensure_watch_limit() {
            progress.tell(&format!(
                "host: the number of watches can't be raised, kubelets may run out of them: {error}"
            ));
        }
        if let Err(error) = ensure_bridge_filter() {
            progress.tell(&format!(
                "host: the kernel module br_netfilter can't be set up, Flannel may not start: {error}"
            ));
        }
        let images: Vec<Image> = set.images.iter().chain(&spec.further_images).cloned().collect();
        let template = template::ensure(lab, set, &images, &oddities, progress)?;
        let begin = Instant::now();
        let claim = lab.claim(&spec.name)?;
        check_common(lab, &claim, set, spec)?;
        let Sorted { kept, wanted } = sort_out(&claim, &names)?;
        let known: Vec<_> =
            kept.iter().map(|machine| machine.identity().clone()).chain(wanted.clone()).collect();
        let specs = wanted
            .iter()
            .map(|identity| plan_machine(set, spec, &oddities, &template, identity, &known))
            .collect::<Result<Vec<_>, _>>()?;
        let made = boot_all(&claim, &kept, &wanted, &specs, progress)?;
        // Without a new machine, the kept ones have nothing to learn, and keep the names that somebody has added.
        for machine in kept.iter().filter(|_| !made.is_empty()) {
            machine.write_file("/etc/hosts", render_hosts(&known).as_bytes(), 0o644)?;
        }
        let seconds = begin.elapsed().as_secs_f64();
        progress.tell(&format!("machines: {} made, {} kept, in {seconds:.1} s", made.len(), kept.len()));
        let mut machines: Vec<_> = kept.into_iter().chain(made).collect();
        machines.sort_by_key(|machine| machine.identity().index);
        let version = set.version.clone();
        Ok(Cluster { lab, claim, spec: spec.clone(), version, images, oddities, machines })
    }

    /// Destroys a machine, and boots one at its addresses that is prepared for `init` or `join`.
    pub fn replace(&self, set: &ComponentSet, name: &MachineName) -> Result<Machine, ClusterError> {
        let template = template::ensure(self.lab, set, &self.images, &self.oddities, &mut |_: &str| {})?;
        let known: Vec<_> = self.machines.iter().map(|machine| machine.identity().clone()).collect();
        let identity = self.claim.announce(name)?;
        let spec = plan_machine(set, &self.spec, &self.oddities, &template, &identity, &known)?;
        Ok(self.claim.create_machine(&identity, &spec)?.0)
    }

    /// The Kubernetes version of an existing cluster.
    pub fn version_of(lab: &Lab, name: &ClusterName) -> Option<String> {
        let common = std::fs::read(lab.cluster_directory(name).join(COMMON)).ok()?;
        serde_json::from_slice::<Common>(&common).ok().map(|common| common.version)
    }
}

/// Checks that the machines of an earlier run have the same settings.
fn check_common(
    lab: &Lab,
    claim: &Claim<'_>,
    set: &ComponentSet,
    spec: &ClusterSpec,
) -> Result<(), ClusterError> {
    let path = lab.cluster_directory(&spec.name).join(COMMON);
    let failed = |source| ClusterError::Io { path: path.clone(), source };
    let wanted =
        Common { version: set.version.clone(), families: spec.families, etcd_hosts: spec.etcd_hosts };
    let found = match std::fs::read(&path) {
        // A truncated file comes from a run that created no machine.
        Ok(text) => serde_json::from_slice::<Common>(&text).ok(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(failed(error)),
    };
    match found {
        Some(found) if found == wanted => Ok(()),
        Some(Common { version, families, etcd_hosts }) if !claim.machines().is_empty() => {
            Err(ClusterError::Differs { name: spec.name.to_string(), version, families, etcd_hosts })
        }
        _ => write_common(&path, &wanted).map_err(failed),
    }
}

fn write_common(path: &Path, common: &Common) -> io::Result<()> {
    std::fs::write(path, serde_json::to_vec(common)?)
}

/// Keeps the machines of [`to_keep`]. Announces the other wanted machines, which removes their remains.
fn sort_out(claim: &Claim<'_>, names: &[MachineName]) -> Result<Sorted, ClusterError> {
    let recorded = claim.machines();
    let states = recorded.iter().map(|(machine, stage)| Earlier {
        stage: *stage,
        is_first: names.first() == Some(&machine.identity().name),
        is_used: *stage != Stage::Announced && !machine.is_unused(),
    });
    let mut kept = Vec::new();
    for ((machine, _), stays) in recorded.iter().zip(to_keep(&Vec::from_iter(states))) {
        if stays {
            kept.push(machine.clone());
        } else if !names.contains(&machine.identity().name) {
            claim.remove_machine(machine)?;
        }
    }
    let missing = names.iter().filter(|name| kept.iter().all(|machine| machine.identity().name != **name));
    let wanted = missing.map(|name| claim.announce(name)).collect::<Result<_, _>>()?;
    Ok(Sorted { kept, wanted })
}

/// Whether each machine stays. External etcd members depend on the CA of the first control-plane machine, so if that has not become
/// a node, they are recreated together or not at all.
fn to_keep(machines: &[Earlier]) -> Vec<bool> {
    let is_founder = |machine: &Earlier| machine.is_first || machine.stage == Stage::Member;
    let keeps_cluster = machines.iter().any(|machine| {
        (machine.is_first && machine.stage == Stage::Member) || (is_founder(machine) && machine.is_used)
    });
    let stays = |machine: &Earlier| {
        machine.is_used || (keeps_cluster && is_founder(machine) && machine.stage != Stage::Announced)
    };
    machines.iter().map(stays).collect()
}

fn plan_machine(
    set: &ComponentSet,
    spec: &ClusterSpec,
    oddities: &Oddities,
    template: &Template,
    identity: &Identity,
    known: &[Identity],
) -> Result<MachineSpec, ClusterError> {
    let (kubeadm, has_own_name) = match &spec.kubeadm {
        Kubeadm::Reference => (set.kubeadm_reference.clone(), false),
        Kubeadm::Program(program) => (program.clone(), true),
    };
    let mut files = node_files(set, oddities, identity, spec.families)?;
    files.push(hosts_file(known));
    files.extend(program_files(kubeadm, has_own_name));
    Ok(MachineSpec {
        layers: vec![set.node_layer.clone(), set.rootfs.clone()],
        files,
        data: vec![DataDirectory {
            target: PathBuf::from(template::CONTAINERD_STATE),
            template: Some(template.clone()),
        }],
    })
}

/// Boots, in parallel, the kept machines that are not running and the new ones. Returns the new ones.
fn boot_all(
    claim: &Claim<'_>,
    kept: &[Machine],
    wanted: &[Identity],
    specs: &[MachineSpec],
    progress: &mut dyn Progress,
) -> Result<Vec<Machine>, ClusterError> {
    let restart = |machine: &Machine| -> Result<(Machine, Option<Boot>), ClusterError> {
        let boot = if machine.is_running()? { None } else { Some(claim.start(machine)?) };
        Ok((machine.clone(), boot))
    };
    let make = |identity: &Identity, spec: &MachineSpec| -> Result<(Machine, Option<Boot>), ClusterError> {
        let (machine, boot) = claim.create_machine(identity, spec)?;
        machine.mark_unused()?;
        Ok((machine, Some(boot)))
    };
    let (restarted, made) = thread::scope(|scope| {
        let restarting: Vec<_> = kept.iter().map(|machine| scope.spawn(|| restart(machine))).collect();
        let making: Vec<_> =
            wanted.iter().zip(specs).map(|(identity, spec)| scope.spawn(|| make(identity, spec))).collect();
        (join_all(restarting), join_all(making))
    });
    let (restarted, made) = (restarted?, made?);
    for (machine, boot) in restarted.iter().chain(&made) {
        let failed = boot.as_ref().map(|boot| boot.failed_units.join(", ")).unwrap_or_default();
        if !failed.is_empty() {
            progress.tell(&format!("{machine}: units failed: {failed}"));
        }
    }
    Ok(made.into_iter().map(|(machine, _)| machine).collect())
}

/// Joins all threads, even if one has failed.
fn join_all<T, E>(handles: Vec<thread::ScopedJoinHandle<'_, Result<T, E>>>) -> Result<Vec<T>, E> {
    let results: Vec<_> = handles
        .into_iter()
        .map(|handle| handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        .collect();
    results.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_machines_that_nobody_has_used_are_recreated() {
        use Stage::{Announced, Booted, Member};
        let kept = |machines: &[(Stage, bool)]| {
            let earlier = |(place, &(stage, is_used))| Earlier { stage, is_first: place == 0, is_used };
            to_keep(&Vec::from_iter(machines.iter().enumerate().map(earlier)))
        };
        // Bare machines, and a worker that the user has joined.
        assert_eq!(kept(&[(Booted, true), (Booted, true), (Announced, false)]), [true, true, false]);
        assert_eq!(kept(&[(Member, false), (Booted, true), (Booted, false)]), [true, true, false]);
        // An interrupted `init`, after the external etcd was created.
        assert_eq!(kept(&[(Booted, false), (Member, false), (Booted, true)]), [false, false, true]);
        assert_eq!(kept(&[(Booted, false), (Member, true), (Member, false)]), [true; 3]);
    }

    #[test]
    fn what_machines_of_version_1_have_in_common_is_known() {
        let stored = include_bytes!("../../../../tests/stored/v1/dev/clusters/released/common.json");
        let expected = Common { version: "v1.37.0".into(), families: IpFamilies::Ipv4, etcd_hosts: 0 };
        assert_eq!(serde_json::from_slice::<Common>(stored).unwrap(), expected);
    }
}
