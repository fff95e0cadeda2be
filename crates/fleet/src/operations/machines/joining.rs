//! Creates machines and turns them into nodes, for `cluster up` and `scale`.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use kubeadm::Event;

use super::file_text::{announced, describe, enlist, unwritten, with_manifests, with_others};
use super::listed::{Listed, foreign_nodes, refuse_names};
use super::operator::{MachineChange, MachineOperator, MachineOutcome, MachineProposal};
use super::provider::{Answer, Machine, includes};
use super::target::{ProvidedCluster, directory};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Dated};
use crate::file::{ClusterFile, HostSpec, Hosts, State};
use crate::operations::apply::Scope;

/// The timeout for a new machine to accept SSH logins.
const FIRST_LOGIN_TIMEOUT: Duration = Duration::from_secs(300);
const LOGIN_RETRY_INTERVAL: Duration = Duration::from_secs(3);

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Fails if another cluster may own a wanted name. Returns the wanted machines that exist, and that the file does not list.
    pub(super) fn adoptable(&self, listed: &Listed, wanted: &[Machine]) -> Result<Vec<Machine>, O::Error> {
        listed.refuse_taken(&self.record.path, wanted)?;
        Ok(self.unlisted(listed.machines.iter().filter(|machine| includes(wanted, &machine.name)))?)
    }

    /// Warns if the cluster would become too large. Refuses a new cluster whose own file has too small a Pod range. Without such a
    /// file, the provider may still choose the range.
    pub(super) fn check_size(&self, wanted: &[Machine]) -> Result<(), FleetError> {
        let record = &self.record;
        let hosts: Vec<HostSpec> = wanted.iter().map(Machine::host).collect();
        let written = Hosts::read(&record.text).filter(|written| !written.is_begun());
        let text = match written {
            Some(_) => enlist(record, &hosts),
            None => Some(self.new_file(&hosts, &Answer::default())),
        };
        // Other faults of the file are reported later.
        let Some(file) = text.and_then(|text| ClusterFile::parse(&record.path, &text).ok()) else {
            return Ok(());
        };
        if written.is_some_and(|written| written.present().count() == 0) {
            file.check_pod_range(&record.path, 0)?;
        }
        file.size_warnings(None, 0)
            .into_iter()
            .for_each(|message| self.context.tell(Event::warning(message)));
        Ok(())
    }

    pub(super) fn confirm_joining(
        &self,
        change: MachineChange,
        machines: &[Machine],
        unlisted: &[Machine],
    ) -> Result<(), O::Error> {
        self.operator().confirm_machines(&MachineProposal { change, machines, unlisted, foreign: &[] })
    }

    /// Creates machines, adds them to the file, and applies it.
    pub(super) fn create_and_join(
        &mut self,
        wanted: &[Machine],
        unlisted: &[Machine],
    ) -> Result<MachineOutcome<O::Report>, O::Error> {
        // Report faults in the file before any machine is created.
        if !self.is_new()? {
            self.operator().parse(&self.record.text)?;
        }
        if let Some(batches) = self.convergence.batches {
            return self.join_in_batches(wanted, unlisted, batches).map(MachineOutcome::JoinedInBatches);
        }
        self.announce(wanted, unlisted)?;
        let mut answer = self.program().create(wanted)?;
        answer.machines.retain(|machine| includes(wanted, &machine.name));
        self.join(&answer, &[]).map(MachineOutcome::Joined)
    }

    /// Lists machines in the file before they exist, so that they are found again after a killed run.
    pub(super) fn announce(&mut self, wanted: &[Machine], unlisted: &[Machine]) -> Result<(), FleetError> {
        self.record.save(self.context, announced(&self.record, &self.provider, wanted, unlisted)?)
    }

    /// Makes the machines of `answer` hosts of the file, and applies it. `later` are the machines of further batches.
    pub(super) fn join(&mut self, answer: &Answer, later: &[Machine]) -> Result<O::Report, O::Error> {
        let new: Vec<HostSpec> = answer.machines.iter().map(Machine::host).collect();
        let hosts = self.wait_for_login(&self.file_with(&new, answer, later)?.0)?;
        // Creating the machines takes minutes, in which others may have changed the file.
        self.record.reload(self.context)?;
        let (file, text) = self.file_with(&new, answer, later)?;
        // Someone may have created machines with the same names meanwhile. The file must not list those.
        let taken = foreign_nodes(&self.record, &new, &hosts)?;
        if !taken.is_empty() {
            let without = |text: String, name: &String| Hosts::read(&text)?.remove(name);
            if let Some(text) = taken.iter().try_fold(self.record.text.clone(), without) {
                self.record.save(self.context, text)?;
            }
            refuse_names(&taken)?;
        }
        self.record.save(self.context, text)?;
        // The first batch creates the cluster, with the Pod range for all batches.
        if hosts.values().all(|(facts, _)| facts.node.is_none()) {
            file.check_pod_range(&self.record.path, later.len())?;
        }
        self.convergence.apply_confirmed(&file, &Scope::Arriving)
    }

    /// Returns the file with the `new` hosts, and its text.
    fn file_with(
        &self,
        new: &[HostSpec],
        answer: &Answer,
        later: &[Machine],
    ) -> Result<(ClusterFile, String), O::Error> {
        let record = &self.record;
        let text = if record.hosts()?.is_begun() {
            with_others(record, new, &self.new_file(new, answer))
        } else {
            enlist(record, new)
        };
        let mut text = text.ok_or_else(|| unwritten(&record.path, &answer.machines))?;
        if self.is_new()? {
            let directory = self.context.host.canonical(directory(&record.path)).map_err(FleetError::Host)?;
            text = with_manifests(text, answer, &directory.unwrap_or_default());
        }
        let mut file = self.operator().parse(&text)?;
        // Machines that were announced and not delivered have no address to connect to.
        file.hosts.retain(|host| host.state == State::Present || !includes(later, &host.name));
        Ok((file, text))
    }

    fn new_file(&self, hosts: &[HostSpec], answer: &Answer) -> String {
        describe(&self.provider, hosts, answer, self.operator().version_and_bundle())
    }

    /// Waits until all new machines accept logins, and returns the facts of all hosts.
    fn wait_for_login(&self, file: &ClusterFile) -> Result<BTreeMap<String, Dated>, O::Error> {
        let begin = Instant::now();
        loop {
            let Arrival { hosts, mut errors, .. } = self.connect(file)?;
            errors.retain(|(host, _)| host.state == State::Present);
            match errors.pop() {
                None => return Ok(hosts),
                Some((_, error)) if begin.elapsed() > FIRST_LOGIN_TIMEOUT => return Err(error.into()),
                Some((host, _)) => {
                    self.context.say(format!("waiting until somebody can log in to {}", host.name));
                }
            }
            thread::sleep(LOGIN_RETRY_INTERVAL);
        }
    }
}
