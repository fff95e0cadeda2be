//! Waits with the nodes that the cloud controller manager of `manifests` has yet to initialize.

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::file::ManifestEntry;
use crate::observed::manifests::CloudController;
use crate::plan::{Action, Initialization, Plan, Step};
use host::{Diagnostic, ShellWord};
use lifecycle::addons::manifests::Obstacle;
use lifecycle::addons::manifests::requests::CheckReadiness;
use lifecycle::settings::requests::ListNodes;

impl Initialization {
    /// The nodes that still wait, in words.
    fn observe_waiting(&self, member: &Connection) -> Result<Vec<String>, FleetError> {
        let listed = member.query(&ListNodes)?;
        let in_words = |name: &String| match listed.iter().find(|node| node.name == *name) {
            // A controller deletes the Node of a machine that it does not find.
            None => Some(format!("{name} (its Node was deleted)")),
            Some(node) if !Initialization::is_due(node) => None,
            Some(node) if node.is_ready => Some(name.clone()),
            Some(_) => Some(format!("{name} (not Ready)")),
        };
        Ok(self.nodes.iter().filter_map(in_words).collect())
    }

    fn observe_obstacle(&self, member: &Connection) -> Result<Option<Obstacle>, FleetError> {
        let waiting = self.observe_waiting(member)?;
        if waiting.is_empty() {
            return Ok(None);
        }
        let state = member.query(&CheckReadiness(vec![self.controller.workload.clone()]))?;
        let state = state.map_or_else(|| "none of its Pods reports a fault".into(), |it| it.reason);
        Ok(Some(self.obstacle(format!("it has not initialized {}; {state}", waiting.join(", ")))))
    }

    fn obstacle(&self, reason: String) -> Obstacle {
        Obstacle { object: self.controller.workload.clone(), reason, is_lasting: false }
    }
}

impl Fleet<'_> {
    /// Applies the controller and the entries that it may need, and waits for the nodes. Does nothing unless `step` is that of the first
    /// entry, and the controller's entry has a step too.
    pub(crate) fn start_cloud_controller(
        &self,
        site: Site<'_>,
        plan: &Plan,
        step: &Step,
    ) -> Result<(), FleetError> {
        let Some(initialization) = &plan.initialization else { return Ok(()) };
        let CloudController { entry, early_entries, .. } = &initialization.controller;
        let steps = plan.steps.iter().filter(|it| it.action == Action::ApplyManifests);
        let due: Vec<&String> = steps.filter_map(|it| it.entry.as_ref()).collect();
        if due.first().copied() != step.entry.as_ref() || !due.contains(&entry) {
            return Ok(());
        }
        early_entries
            .iter()
            .filter(|name| due.contains(name))
            .try_for_each(|name| self.apply_early(site, name))?;
        self.wait_until_initialized(site, initialization)
    }

    /// Fails unless the controller initializes the nodes within the timeout of its entry.
    pub(crate) fn wait_until_initialized(
        &self,
        site: Site<'_>,
        initialization: &Initialization,
    ) -> Result<(), FleetError> {
        let timeout = ManifestEntry::timeout_of(self.manifest_entry(&initialization.controller.entry));
        site.begin("waiting until the cloud controller manager has initialized the nodes");
        // An API server may fail for a while when many nodes have just joined.
        let unknown = |error| Some(initialization.obstacle(Diagnostic::of(&error).one_line()));
        let Some(Obstacle { object, reason, .. }) = site
            .wait(timeout, || Ok(initialization.observe_obstacle(site.connection).unwrap_or_else(unknown)))?
        else {
            return Ok(());
        };
        let workload = format!("{}/{}", object.kind.to_lowercase(), object.name);
        Err(FleetError::Uninitialized {
            reason: format!("{object}: {reason}, after {} s", timeout.as_secs()),
            log_command: ShellWord::line(["kubectl", "--namespace", &object.namespace, "logs", &workload]),
        })
    }
}
