//! What `cluster up`, `scale` and `down` need of the program that runs them, beyond what `cluster apply` needs.

use pki::RandomnessError;

use super::provider::Machine;
use super::refusal::ForeignMachines;
use crate::FleetError;
use crate::file::{ClusterFile, MachineProvider};
use crate::operations::apply::Operator;
use crate::plan::DrainOutlook;

/// The operator's side of a change of machines: the files on this machine, and the prompts. It decides nothing.
pub trait MachineOperator: Operator<Error: From<ForeignMachines> + From<RandomnessError>> {
    /// Parses this text of the cluster file, and reads the files that it names.
    fn parse(&self, text: &str) -> Result<ClusterFile, Self::Error>;

    /// Fails if this machine cannot run the built-in provider, whose machines are Linux namespaces.
    fn require_local_provider(&self) -> Result<(), Self::Error>;

    /// Returns the Kubernetes version and the bundle for the file of a new cluster.
    fn version_and_bundle(&self) -> (String, Option<String>);

    /// Whether [`Self::confirm_machines`] will wait for an answer.
    fn prompts(&self) -> bool;

    /// Shows what is lost with the nodes that are to be removed.
    fn show_losses(&self, drains: &DrainOutlook);

    /// Says what happens to which machines, and fails unless the user agrees.
    fn confirm_machines(&self, proposal: &MachineProposal<'_>) -> Result<(), Self::Error>;

    /// Adds the reports of the finished batches to the error that has ended a run.
    fn end_after_batches(&self, reports: &[Self::Report], error: FleetError) -> Self::Error;
}

/// The change that the user is asked to agree to.
pub struct MachineProposal<'a> {
    /// What happens to the machines.
    pub change: MachineChange,
    /// The machines that are created, adopted or deleted.
    pub machines: &'a [Machine],
    /// Those of the machines that exist, and that the file does not list.
    pub unlisted: &'a [Machine],
    /// The machines of another cluster, which a deletion leaves alone.
    pub foreign: &'a [Machine],
}

/// What happens to machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineChange {
    /// The machines are created, and become nodes.
    Create,
    /// The machines become the worker nodes of a zone. Some may be nodes already.
    Scale,
    /// The nodes are drained and removed, and their machines deleted.
    Remove,
    /// The machines are deleted, and the whole cluster with them.
    DeleteCluster,
}

/// The result of a run. `R` is the report of a plan.
pub enum MachineOutcome<R> {
    /// A dry run would ask this provider for these machines.
    DryRun(MachineProvider, Vec<Machine>),
    /// The machines are nodes.
    Joined(R),
    /// The machines are nodes. Each batch has a report.
    JoinedInBatches(Vec<R>),
    /// The nodes were removed, and these machines deleted.
    Removed(R, Vec<Machine>),
    /// These machines were deleted, and the whole cluster with them.
    ClusterDeleted(Vec<Machine>),
    /// No machine of the cluster was meant.
    NothingToDelete {
        /// The listed machines that belong to another cluster.
        foreign: Vec<Machine>,
    },
}
