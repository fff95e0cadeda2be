//! Rules for lost files. The repair's own plan says what is lost, and what it takes to bring it back.

use host::Code;

use super::Rule;
use super::static_pods::{on, part_of};
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::repair::{Damage, FileRole, LostFile, Obstacle, Reader, RepairPlan};

pub(super) const RULES: &[Rule] = &[manifests, files, interrupted];

const FILE_MISSING: Code = Code("doctor.file-missing");

fn manifests(look: &Look<'_>) -> Vec<Fault> {
    let fault = |lost: &LostFile| {
        let FileRole::Manifest(component) = lost.role else { return None };
        let (name, path, part) = (component.name(), lost.path.display(), part_of(component));
        let fault = match look.text(&lost.path) {
            None => Fault::cause(
                part,
                Code("doctor.manifest-missing"),
                format!("{path} is missing, so {name} does not run on this machine"),
            ),
            Some(text) => {
                let message =
                    format!("{path} does not describe a Pod with {name}, so the kubelet does not run it");
                Fault::cause(part, Code("doctor.manifest-broken"), message)
                    .seen_if(yaml::parse(&text).err().map(|e| e.to_string()))
            }
        };
        Some(advised(look, fault, &[lost]))
    };
    look.repair.lost().filter_map(fault).collect()
}

/// One fault for the files of each reader. A file that several need counts for the most basic one.
fn files(look: &Look<'_>) -> Vec<Fault> {
    let part = |reader: &Reader| match reader {
        Reader::Kubelet => Part::Kubelet,
        Reader::Component(component) => part_of(*component),
        Reader::Administrator => Part::Administration,
    };
    let first_reader = |lost: &LostFile| lost.readers.iter().copied().min_by_key(part);
    // The plan also has the half of a pair that is replaced with the lost one.
    let is_lost = |lost: &&LostFile| {
        let is_usable = || look.text(&lost.path).is_some_and(|text| lost.role.accepts(text.as_bytes()));
        !matches!(lost.role, FileRole::Manifest(_)) && !is_usable()
    };
    let mut all: Vec<&LostFile> = look.repair.lost().filter(is_lost).collect();
    all.sort_by_key(|lost| (first_reader(lost).as_ref().map(part), &lost.path));
    let fault = |group: &[&LostFile]| {
        let name = |lost: &&LostFile| match lost.damage {
            Damage::Unparsable => format!("{} (damaged)", lost.path.display()),
            Damage::Missing | Damage::Named => lost.path.display().to_string(),
        };
        let list = Vec::from_iter(group.iter().map(name)).join(", ");
        let fault = match first_reader(group.first()?) {
            None => Fault::note(
                Part::Administration,
                FILE_MISSING,
                format!("renewals or upgrades need files that are missing: {list}"),
            ),
            Some(reader) => {
                let (who, code) = match reader {
                    Reader::Kubelet => ("the kubelet needs".into(), Code("doctor.kubelet-unconfigured")),
                    Reader::Component(component) => (format!("{} needs", component.name()), FILE_MISSING),
                    Reader::Administrator => ("commands on this node need".into(), FILE_MISSING),
                };
                Fault::cause(part(&reader), code, format!("{who} files that are missing: {list}"))
            }
        };
        Some(advised(look, fault, group))
    };
    all.chunk_by(|one, next| first_reader(one) == first_reader(next)).filter_map(fault).collect()
}

fn advised(look: &Look<'_>, fault: Fault, files: &[&LostFile]) -> Fault {
    let mut gaps = look.repair.gaps.iter().filter(|gap| files.contains(&&gap.lost));
    let fault = on(look, fault);
    match gaps.find_map(|gap| match &gap.obstacle {
        Obstacle::Refused { reason, help } => Some((reason, help)),
        Obstacle::NotNamed | Obstacle::NoSource { .. } => None,
    }) {
        Some((reason, help)) => fault.seen(reason).fixed_by(help),
        None => fault.fixed_by(advice(&look.repair)).repaired_by(Fix::RestoreFiles),
    }
}

/// The next step of a repair.
pub fn advice(plan: &RepairPlan) -> String {
    match plan.command() {
        None => format!("put the files back, or take them from a backup: {}", plan.command_with_backup()),
        Some(command) if plan.gains_by_backup() => {
            format!("{command}\nA backup also has the edits by hand: {}", plan.command_with_backup())
        }
        Some(command) => command,
    }
}

fn interrupted(look: &Look<'_>) -> Vec<Fault> {
    let message = "`doctor --fix` has restored files, but has not restarted the components that read them";
    let fault = || {
        Fault::cause(Part::Kubelet, Code("doctor.unfinished"), message)
            .fixed_by("kubewright doctor --fix")
            .repaired_by(Fix::RestoreFiles)
    };
    (look.is_restart_due && look.status.under_way.is_none()).then(fault).into_iter().collect()
}
