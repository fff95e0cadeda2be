//! Checks the machines that a provider lists, before any of them is adopted or deleted.

use std::collections::BTreeMap;
use std::path::Path;

use host::Explain;
use host::diagnostic::Fault;

use super::belonging::{Belonging, Evidence, Mention};
use super::operator::MachineOperator;
use super::provider::{Machine, includes, names_of};
use super::refusal::{ForeignMachines, usage};
use super::still_needed::{refuse_half, refuse_unknown};
use super::target::ProvidedCluster;
use crate::FleetError;
use crate::connection::hosts::{Arrival, Dated};
use crate::file::draft::item;
use crate::file::record::FileRecord;
use crate::file::{ClusterFile, HostSpec, Role, State};

/// The machines that a provider lists for a file.
pub(super) struct Listed {
    /// The machines that belong, or may belong, to the cluster.
    pub(super) machines: Vec<Machine>,
    /// The machines of other clusters that have the same cluster name at the provider.
    pub(super) foreign: Vec<Machine>,
    /// The machines whose owner is uncertain, by name.
    doubts: BTreeMap<String, Doubt>,
    evidence: Evidence,
}

struct Doubt {
    reason: String,
    mention: Mention,
    /// The entry to add to the file if the machine does belong to its cluster.
    missing: Option<HostSpec>,
}

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Lists the provider's machines, and examines those that the file does not list. `others` are the machines that
    /// the user has declared to belong to another cluster. With `is_whole`, the hosts of the file are always examined
    /// too.
    pub(super) fn list(&self, others: &[String], is_whole: bool) -> Result<Listed, O::Error> {
        let mut all = self.program().list()?.machines;
        // With a mistyped name, the machine that was meant to stay would be deleted.
        if let Some(name) = others.iter().find(|name| !includes(&all, name)) {
            let message = format!("{} lists no machine {name}", self.provider.program);
            return Err(usage(message, format!("its machines are: {}", names_of(&all))).into());
        }
        all.retain(|machine| !others.contains(&machine.name));
        let (written, file) = (self.record.hosts()?.file(), described(&self.record)?);
        // A group may change the SSH settings of a host, so also compare with the entry as it is written.
        let mention = |machine: &Machine| match Mention::of(machine, &file.hosts) {
            Mention::Elsewhere => Mention::of(machine, &written.hosts),
            mention => mention,
        };
        let unproven: Vec<&Machine> =
            all.iter().filter(|machine| mention(machine) != Mention::Same).collect();
        let evidence = if unproven.is_empty() && !is_whole {
            Evidence::default()
        } else {
            self.gather(file.clone(), &unproven)?
        };
        let mut listed =
            Listed { machines: Vec::new(), foreign: Vec::new(), doubts: BTreeMap::new(), evidence };
        for machine in all {
            let mention = mention(&machine);
            match listed.evidence.judge(&machine.name, mention) {
                Belonging::Ours => listed.machines.push(machine),
                Belonging::Foreign => listed.foreign.push(machine),
                Belonging::Unknown(reason) => {
                    let missing = HostSpec { state: State::Absent, ..machine.host() };
                    let is_missing = matches!(mention, Mention::None | Mention::Announced)
                        && listed.evidence.other_name(&machine.name).is_none();
                    let missing = is_missing.then_some(missing);
                    listed.doubts.insert(machine.name.clone(), Doubt { reason, mention, missing });
                    listed.machines.push(machine);
                }
            }
        }
        Ok(listed)
    }

    /// Gathers the facts of the hosts in the file, and of the machines at the addresses that the provider reports.
    fn gather(&self, mut file: ClusterFile, machines: &[&Machine]) -> Result<Evidence, O::Error> {
        // Machines that are being created have no address yet.
        file.hosts.retain(|host| host.state == State::Present || host.ssh.address.is_some());
        let is_reachable = |machine: &&&Machine| machine.ssh.is_some();
        let hosts = machines.iter().filter(is_reachable).map(|machine| machine.host()).collect();
        let others = ClusterFile { hosts, ..ClusterFile::default() };
        let Arrival { hosts: found, errors, .. } = self.connect(&others)?;
        let silent = errors.into_iter().map(|(host, error)| {
            let reasons: Vec<String> = error.faults().into_iter().map(|fault| fault.message).collect();
            (host.name.clone(), Err(reasons.join("; ")))
        });
        let machines: BTreeMap<_, _> =
            found.into_iter().map(|(name, (facts, _))| (name, Ok(facts))).chain(silent).collect();
        let (hosts, nodes) = {
            let Arrival { fleet, hosts, .. } = self.connect(&file)?;
            // An empty list of nodes also means that the cluster did not respond.
            let nodes = fleet.nodes(&hosts).ok().filter(|nodes| !nodes.is_empty());
            (hosts, nodes)
        };
        Ok(Evidence { file, hosts, machines, nodes })
    }
}

impl Listed {
    /// Fails unless all of these machines, which are to be deleted, certainly belong to the cluster.
    pub(super) fn refuse_doubtful(&self, path: &Path, machines: &[Machine]) -> Result<(), ForeignMachines> {
        let is_meant = |name: &str, _: &Doubt| includes(machines, name);
        self.refuse_unless_certain(path, is_meant, "leave those of others out with --except NAME")
    }

    fn refuse_unless_certain(
        &self,
        path: &Path,
        is_meant: impl Fn(&str, &Doubt) -> bool,
        others: &str,
    ) -> Result<(), ForeignMachines> {
        let doubts: Vec<(&String, &Doubt)> =
            self.doubts.iter().filter(|(name, doubt)| is_meant(name, doubt)).collect();
        let faults = doubts.iter().map(|(name, doubt)| {
            let id = self.evidence.machines.get(*name).and_then(|found| found.as_ref().ok()?.machine_id());
            let id = id.map(|id| format!(" (machine id {id})")).unwrap_or_default();
            Fault::at(*name, doubt.reason.clone() + &id)
        });
        let missing: Vec<String> =
            doubts.iter().filter_map(|(_, doubt)| doubt.missing.as_ref()).map(item).collect();
        let help = if missing.is_empty() {
            "see: kubewright explain cluster.foreign-machines".to_owned()
        } else {
            format!(
                "compare their ids; {others}; those of this cluster need these lines in {}:\n{}",
                path.display(),
                missing.join("\n")
            )
        };
        refuse(faults.collect(), &help)
    }

    /// Fails if a wanted name is taken by a machine that belongs, or may belong, to another cluster.
    pub(super) fn refuse_taken(&self, path: &Path, wanted: &[Machine]) -> Result<(), ForeignMachines> {
        let is_taken = |name: &String| includes(&self.foreign, name);
        let names = wanted.iter().map(|machine| machine.name.clone());
        refuse_names(&names.filter(is_taken).collect::<Vec<_>>())?;
        let is_wanted = |name: &str| includes(wanted, name);
        // A machine that is being created may not accept logins yet.
        let is_new = |name: &str, doubt: &Doubt| {
            doubt.mention == Mention::Announced
                && self.evidence.machines.get(name).is_some_and(Result::is_err)
        };
        let is_meant = |name: &str, doubt: &Doubt| {
            is_wanted(name) && !is_new(name, doubt) || self.evidence.other_name(name).is_some_and(is_wanted)
        };
        self.refuse_unless_certain(path, is_meant, "if one is of another cluster, choose another --zone")
    }

    /// Whether the cluster has a control-plane node besides these machines, and so survives their deletion.
    pub(super) fn lives_without(&self, going: &[Machine]) -> bool {
        self.control_planes().any(|host| !includes(going, &host.name))
    }

    /// Returns the hosts of the file that may be control-plane nodes. An unreachable host counts, because it may be
    /// running.
    fn control_planes(&self) -> impl Iterator<Item = &HostSpec> {
        let is_node = |host: &&HostSpec| {
            self.evidence.hosts.get(&host.name).is_none_or(|(found, _)| found.node.is_some())
        };
        self.evidence.file.present(Role::ControlPlane).filter(is_node)
    }

    /// Refuses to delete a cluster that may have control-plane nodes besides these machines.
    pub(super) fn refuse_half(&self, path: &Path, going: &[Machine]) -> Result<(), FleetError> {
        match &self.evidence.nodes {
            Some(nodes) => refuse_half(path, nodes, |name| includes(going, name)),
            None => {
                let silent: Vec<&str> = self.control_planes().map(|host| host.name.as_str()).collect();
                refuse_unknown(&silent)
            }
        }
    }
}

/// Parses the file, or only its hosts if it is incomplete, as it is while the cluster is being created or deleted.
fn described(record: &FileRecord) -> Result<ClusterFile, FleetError> {
    let written = record.hosts()?.file();
    Ok(ClusterFile::parse(&record.path, &record.text).unwrap_or(written))
}

/// Returns the names of the machines that are new to the file but are already nodes of another cluster.
pub(super) fn foreign_nodes(
    record: &FileRecord,
    new: &[HostSpec],
    hosts: &BTreeMap<String, Dated>,
) -> Result<Vec<String>, FleetError> {
    let file = described(record)?;
    let is_new = |name: &String| {
        let is_there = |host: &HostSpec| host.state == State::Present && host.name == *name;
        new.iter().any(|host| host.name == *name) && !file.hosts.iter().any(is_there)
    };
    let (new, own): (BTreeMap<_, _>, BTreeMap<_, _>) =
        hosts.clone().into_iter().partition(|(name, _)| is_new(name));
    let evidence = Evidence { file, hosts: own, ..Evidence::default() };
    let foreign = new.into_iter().filter(|(_, (found, _))| found.node.is_some() && !evidence.is_ours(found));
    Ok(foreign.map(|(name, _)| name).collect())
}

/// Fails for these machine names, which another cluster uses.
pub(super) fn refuse_names(names: &[String]) -> Result<(), ForeignMachines> {
    let fault = |name: &String| Fault::at(name, "another cluster has a machine of this name");
    let help = "choose another zone, with which the names of machines begin: --zone NAME";
    refuse(names.iter().map(fault).collect(), help)
}

fn refuse(faults: Vec<Fault>, help: &str) -> Result<(), ForeignMachines> {
    if faults.is_empty() { Ok(()) } else { Err(ForeignMachines { faults, help: help.into() }) }
}
