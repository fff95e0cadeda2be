//! Rules for lost files. The repair's own plan says what is lost, and what it takes to bring it back.

use std::path::Path;

use host::{Code, ShellWord};
use kubeadm::observed::node_files::{FileRole, Reader};

use super::Rule;
use super::static_pods::{on, part_of};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::repair::{Damage, LostFile, Obstacle, RepairPlan};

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
        Some((reason, help)) => fault.seen(reason).decide(help),
        None => fault.advise_all(advice(&look.repair)).repaired_by(Fix::RestoreFiles),
    }
}

/// The next steps of a repair.
pub fn advice(plan: &RepairPlan) -> Vec<Step> {
    let from_backup =
        |step: Step| step.running(plan.command_with_backup()).with_placeholders(&["FILE", "KEY"]);
    let Some(command) = plan.command() else {
        return vec![from_backup(Step::decision("put the files back, or take them from a backup"))];
    };
    let exactly = plan
        .gains_by_backup()
        .then(|| from_backup(Step::alternative("or use a backup, which also has the manual edits")));
    [Step::repair("restore what is lost", command)].into_iter().chain(exactly).collect()
}

/// The command that replaces files which exist, but are wrong.
pub(super) fn replace_files<'p>(paths: impl IntoIterator<Item = &'p Path>) -> String {
    paths.into_iter().fold("kubewright doctor --fix".into(), |command, path| {
        format!("{command} --file {}", ShellWord::of(path))
    })
}

/// The same for files that nothing can issue again.
pub(super) fn replace_from_backup<'p>(text: &str, paths: impl IntoIterator<Item = &'p Path>) -> Step {
    let text = format!("{text} from a backup, or with --from-node HOST from another control-plane node");
    Step::decision(text)
        .running(replace_files(paths) + " --from-backup FILE --key-file KEY")
        .with_placeholders(&["FILE", "KEY"])
}

fn interrupted(look: &Look<'_>) -> Vec<Fault> {
    let message = "`doctor --fix` has restored files, but has not restarted the components that read them";
    let fault = || {
        Fault::cause(Part::Kubelet, Code("doctor.unfinished"), message)
            .repair("restart them", "kubewright doctor --fix")
            .repaired_by(Fix::RestoreFiles)
    };
    (look.is_restart_due && look.status.under_way.is_none()).then(fault).into_iter().collect()
}
