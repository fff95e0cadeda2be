//! The terminal's side of `cluster up`, `scale` and `down`: their flags, prompts and output.

use fleet::FleetError;
use fleet::file::ClusterFile;
use fleet::operations::machines::provider::{Machine, names_of};
use fleet::operations::machines::{
    DownRequest, ForeignMachines, MachineChange, MachineOperator, MachineOutcome, MachineProposal,
    ProvidedCluster, UpRequest,
};
use fleet::plan::DrainOutlook;
use host::Code;
use pki::RandomnessError;
use serde_json::{Value, json};

use super::operator::{Terminal, convergence};
use super::{batches, confirm, drains, parse, path, refuse_empty, usage};
use crate::cli::names;
use crate::commands::bundle::release_at_hand;
use crate::commands::system::{IS_MAC, needs_linux};
use crate::commands::{Command, Failure};

pub(super) fn up(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let convergence = convergence(command, path(command), batches(command)?);
    let outcome =
        ProvidedCluster::open_or_begin(convergence, flags.string(names::PROVIDER))?.up(&UpRequest {
            place: place(command),
            control_planes: count(command, names::CONTROL_PLANES)?,
            workers: count(command, names::WORKERS)?,
            uses_existing_control_plane: flags.bool(names::USE_EXISTING_CONTROL_PLANE),
            control_plane_address: flags.string(names::CONTROL_PLANE_ADDRESS),
            is_dry_run: flags.bool(names::DRY_RUN),
        })?;
    report(command, outcome);
    Ok(())
}

pub(super) fn scale(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    // A missing number must not mean zero workers.
    if !flags.changed(names::WORKERS) {
        return Err(usage("the number of workers is missing", "add it, for example: --workers 2"));
    }
    let cluster = ProvidedCluster::open(convergence(command, path(command), batches(command)?))?;
    let workers = count(command, names::WORKERS)?;
    report(command, cluster.scale(&place(command), workers, &flags.list(names::EXCEPT))?);
    Ok(())
}

pub(super) fn down(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let cluster = ProvidedCluster::open(convergence(command, path(command), None))?;
    let zone = flags.string(names::ZONE);
    refuse_empty(command, names::ZONE, zone.is_empty())?;
    let outcome = cluster.down(&DownRequest {
        zone,
        except: &flags.list(names::EXCEPT),
        keeps_control_plane: flags.bool(names::USE_EXISTING_CONTROL_PLANE),
        allows_quorum_loss: flags.bool(names::ALLOW_QUORUM_LOSS),
    })?;
    report(command, outcome);
    Ok(())
}

/// Reads `--zone`, `--region` and `--subnet`.
fn place(command: &Command<'_>) -> Machine {
    let given = |name| {
        Some(command.invocation.flags.string(name).to_owned()).filter(|text: &String| !text.is_empty())
    };
    Machine {
        zone: given(names::ZONE),
        region: given(names::REGION),
        subnet: given(names::SUBNET),
        ..Machine::default()
    }
}

fn count(command: &Command<'_>, name: names::Name<i32>) -> Result<usize, Failure> {
    let count = command.invocation.flags.int32(name);
    usize::try_from(count)
        .map_err(|_| usage(format!("--{name} must not be negative"), "kubewright cluster up --help"))
}

fn report(command: &Command<'_>, outcome: MachineOutcome<Value>) {
    let deleted = |mut report: Value, machines: &[Machine]| {
        let names: Vec<&str> = machines.iter().map(|machine| machine.name.as_str()).collect();
        (report["result"], report["changed"], report["deleted"]) = ("done".into(), true.into(), names.into());
        report
    };
    match outcome {
        MachineOutcome::DryRun(provider, machines) => {
            let request = json!({ "cluster": provider.cluster, "machines": machines });
            let text = format!("{} create\n{request:#}\n", provider.program);
            command.report(&text, json!({ "result": "dry-run", "changed": false, "request": request }));
        }
        MachineOutcome::Joined(report) => command.report("", report),
        MachineOutcome::JoinedInBatches(reports) => {
            let done = steps_of(&reports);
            let changed = !done.is_empty();
            let result = if changed { "done" } else { "already-done" };
            command.report("", json!({ "result": result, "changed": changed, "done": done, "failed": [] }));
        }
        MachineOutcome::Removed(report, machines) => {
            let text = format!("The machines are gone: {}\n", names_of(&machines));
            command.report(&text, deleted(report, &machines));
        }
        MachineOutcome::ClusterDeleted(machines) => {
            command.report(
                "The cluster is deleted, and its machines are gone.\n",
                deleted(json!({}), &machines),
            );
        }
        MachineOutcome::NothingToDelete { foreign } => {
            let text = format!("There is no such machine.{}\n", line_of_foreign(&foreign));
            command.report(&text, json!({ "result": "already-done", "changed": false }));
        }
    }
}

/// Returns the finished steps of all batches.
fn steps_of(reports: &[Value]) -> Vec<&Value> {
    reports.iter().filter_map(|report| report["done"].as_array()).flatten().collect()
}

fn line_of_foreign(machines: &[Machine]) -> String {
    match machines {
        [] => String::new(),
        foreign => format!("\nThese are of another cluster, and stay: {}", names_of(foreign)),
    }
}

impl MachineOperator for Terminal<'_> {
    fn parse(&self, text: &str) -> Result<ClusterFile, Failure> {
        parse(self.command, self.path, text)
    }

    fn require_local_provider(&self) -> Result<(), Failure> {
        if IS_MAC { Err(needs_linux("--provider local")) } else { Ok(()) }
    }

    fn version_and_bundle(&self) -> (String, Option<String>) {
        let named = self.command.invocation.flags.string(names::BUNDLE);
        release_at_hand(self.command.context.host, self.path, named)
    }

    fn prompts(&self) -> bool {
        !self.command.invocation.flags.bool(names::YES)
    }

    fn show_losses(&self, outlook: &DrainOutlook) {
        let notes = drains::text(outlook);
        if !notes.is_empty() {
            self.command.context.say(notes.trim_start());
        }
    }

    fn confirm_machines(&self, proposal: &MachineProposal<'_>) -> Result<(), Failure> {
        let names = names_of(proposal.machines);
        let question = match proposal.change {
            MachineChange::Create => format!("Create the machines {names}, and make them nodes."),
            MachineChange::Scale => format!("These machines are to be nodes: {names}"),
            MachineChange::Remove => format!("Empty and delete the machines {names}."),
            MachineChange::DeleteCluster => {
                format!("Delete the whole cluster with all its data, and the machines {names}.")
            }
        };
        let unlisted = match proposal.unlisted {
            [] => String::new(),
            unlisted => format!("\n{} does not name: {}", self.path.display(), names_of(unlisted)),
        };
        self.command.context.say(question + &unlisted + &line_of_foreign(proposal.foreign));
        confirm(self.command)
    }

    fn end_after_batches(&self, reports: &[Value], error: FleetError) -> Failure {
        Failure { came_to: json!({ "done": steps_of(reports), "failed": [] }), ..error.into() }
    }
}

impl From<ForeignMachines> for Failure {
    fn from(ForeignMachines { faults, help }: ForeignMachines) -> Self {
        let message = "these machines are not known as machines of this cluster, and are left alone";
        let mut failure = Self::refused(Code("cluster.foreign-machines"), message, &help);
        failure.diagnostic.faults = faults;
        failure
    }
}

impl From<RandomnessError> for Failure {
    fn from(error: RandomnessError) -> Self {
        Self::plain(Code("host.randomness"), error.to_string(), None)
    }
}
