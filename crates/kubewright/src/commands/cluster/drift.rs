//! `cluster drift`: shows what others have changed on nodes, and accepts, reverts or ignores it.

use std::collections::BTreeSet;
use std::path::Path;

use fleet::FleetError;
use fleet::connection::hosts::Fleet;
use fleet::file::ClusterFile;
use fleet::observed::{Edited, FleetState};
use fleet::plan::{ADVICE_TO_RECORD, Plan, is_lost_with_upgrades};
use host::{Code, ShellWord};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use lifecycle::drift::{DriftDecision, Edit};

use super::operator::convergence;
use super::plan::{HELP_TO_KEEP, edited, edits, steps_field, unapplied};
use super::{
    Command, Failure, confirm, connect, file, holder, impact, left_out, read_manifests, refuse_empty,
};
use crate::cli::names;
use crate::commands::format::format;
use crate::render::document::Document;
use crate::render::{self, table};

/// What to do with the changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    Accept,
    Revert,
    Ignore(Date),
}

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let choice = choice(command)?;
    let only = command.invocation.flags.list(names::ONLY);
    refuse_empty(command, names::ONLY, only.is_empty())?;
    let (path, file) = file(command)?;
    let mut whole = file.clone();
    let (fleet, seen, mut plan) = compare(command, &path, &file, &mut whole)?;
    keep_only(&mut plan.edits, &only)?;
    if choice == Some(Choice::Accept) {
        plan.uncompared.iter_mut().for_each(|sentence| *sentence = sentence.replace(ADVICE_TO_RECORD, ""));
    }
    let width = file.hosts.iter().map(|host| host.name.len()).max().unwrap_or_default();
    let document = Document::own_kind(
        "ClusterDrift",
        [
            ("hosts", Document::List(plan.edits.iter().map(edited).collect())),
            steps_field(&plan),
            ("unapplied", Document::texts(unapplied(&plan))),
            ("uncompared", Document::texts(&plan.uncompared)),
            left_out::field(&plan.left_out),
        ],
    );
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&path, &plan, width)));
    let Some(choice) = choice else { return left_out::require_none(&plan.left_out) };
    let note = match choice {
        Choice::Accept => passing(&plan.edits, width),
        Choice::Revert => staying(&plan.edits, &only, width),
        Choice::Ignore(_) => String::new(),
    };
    render::print_error(&note);
    if choice == Choice::Revert {
        confirm(command)?;
    }
    let failed = |e| Failure::of(&e);
    let _hold = fleet.hold(&seen, &holder(command, &path)).map_err(failed)?;
    let today = command.context.clock.now().to_zoned_datetime(TimeZone::UTC).date();
    let done = match choice {
        Choice::Accept => {
            fleet.judge(&seen, |host| DriftDecision::Accept(known_to(&plan.edits, host))).map_err(failed)?;
            match seen.without_baseline.as_slice() {
                [] => "The listed changes are accepted.\n".to_owned(),
                nodes => format!(
                    "The listed changes are accepted. The settings of {} are now recorded.\n",
                    nodes.join(", ")
                ),
            }
        }
        Choice::Revert => {
            revert(&fleet, &seen, &taken_back(&plan.edits, &only)).map_err(failed)?;
            if !note.is_empty() {
                command.remaining.add("the changes that the note names are not undone");
            }
            match (only.is_empty() && !differs_from_file(&plan), note.is_empty()) {
                (true, true) => "All changes are undone.\n".into(),
                (false, true) => "The listed manual edits are undone.\n".into(),
                (_, false) => "The other listed changes are undone.\n".into(),
            }
        }
        Choice::Ignore(until) => {
            let verdict = |host: &str| DriftDecision::Ignore { shown: known_to(&plan.edits, host), until };
            fleet.judge(&seen, verdict).map_err(failed)?;
            if until > today {
                format!("These changes are not listed before {until}.\n")
            } else {
                "All changes are listed again.\n".into()
            }
        }
    };
    render::print(&done);
    left_out::require_none(&plan.left_out)
}

/// Compares the hosts with the file as `cluster plan` does. `whole` is a copy of the file, and gets all that the file names. If that
/// cannot be read or compared, manual edits can still be listed and reverted.
fn compare<'f>(
    command: &Command<'_>,
    path: &Path,
    file: &'f ClusterFile,
    whole: &'f mut ClusterFile,
) -> Result<(Fleet<'f>, FleetState, Plan), Failure> {
    let convergence = convergence(command, path, None);
    let read = whole.read_features(path, command.context.host).map_err(Failure::from);
    let failure = match read.and_then(|_| read_manifests(command, path, whole)) {
        Ok(()) => {
            let arrival = connect(command, whole)?;
            let (moves, has_reached_all) = (arrival.moves(), arrival.errors.is_empty());
            match convergence.compare(arrival).and_then(|found| Ok((found, moves?))) {
                Ok(((fleet, seen, mut plan), moves)) => {
                    plan.steps.extend(moves.into_iter().flat_map(|moves| moves.plan().steps));
                    return Ok((fleet, seen, plan));
                }
                Err(error @ (FleetError::File { .. } | FleetError::Manifests { .. })) => error.into(),
                Err(error) if has_reached_all => error.into(),
                // A second attempt would wait for the same unreachable hosts.
                Err(error) => return Err(error.into()),
            }
        }
        Err(failure) => failure,
    };
    let (fleet, seen, Plan { edits, left_out, mut uncompared, .. }) =
        convergence.compare(connect(command, file)?)?;
    let reason = failure.diagnostic.one_line();
    uncompared.push(format!(
        "the file is not compared: {reason}; see: kubewright cluster plan {}",
        ShellWord::of(path)
    ));
    Ok((fleet, seen, Plan { edits, left_out, uncompared, ..Plan::default() }))
}

fn differs_from_file(plan: &Plan) -> bool {
    !plan.steps.is_empty() || unapplied(plan).next().is_some()
}

/// Formats the manual edits, the other differences from the file, and what was not compared.
fn text(path: &Path, plan: &Plan, width: usize) -> String {
    let indented = |sentence: &str| format!("  {}\n", table::cell(sentence));
    let mut text = edits(&plan.edits, width);
    if differs_from_file(plan) {
        text.push_str(if text.is_empty() {
            "The cluster differs from the file:\n"
        } else {
            "\nThe cluster also differs from the file:\n"
        });
        text.extend(impact::steps(plan, width).lines().map(|line| format!("  {line}\n")));
        text.extend(unapplied(plan).map(|sentence| indented(&sentence)));
        let file = ShellWord::of(path);
        text.push_str(&format!(
            "  help: --accept and --revert leave these differences; run: kubewright cluster apply {file}\n"
        ));
    } else if text.is_empty() && plan.left_out.is_empty() && plan.uncompared.is_empty() {
        text.push_str("Nobody has changed settings of nodes since the last run.\n");
    } else if text.is_empty() {
        text.push_str("Nobody has changed the settings that could be compared.\n");
    }
    if !plan.uncompared.is_empty() {
        text.push_str("\nnote: not everything was compared\n");
        text.extend(plan.uncompared.iter().map(|sentence| indented(sentence)));
    }
    text + &left_out::note(&plan.left_out)
}

/// Keeps only the changes to these files and objects. An empty list keeps all.
fn keep_only(listed: &mut Vec<Edited>, places: &[String]) -> Result<(), Failure> {
    let has =
        |place: &String| listed.iter().flat_map(|edited| &edited.edits).any(|edit| edit.place == *place);
    if let Some(unknown) = places.iter().find(|place| !has(place)) {
        let message = format!("nobody has changed {unknown:?}");
        return Err(usage(
            message,
            "name a file or an object as this lists it: kubewright cluster drift FILE",
        ));
    }
    listed.iter_mut().for_each(|edited| {
        edited.edits.retain(|edit| places.is_empty() || places.contains(&edit.place));
    });
    listed.retain(|edited| !edited.edits.is_empty());
    Ok(())
}

fn usage(message: String, help: &str) -> Failure {
    Failure::invalid(Code("cluster.usage"), message, Some(help.to_owned()))
}

/// Returns the listed changes that are reverted. New files are removed only if `--only` names them: a user who wants a
/// setting back may not have thought of every file that others have added, such as the static Pod that serves the
/// control-plane endpoint.
fn taken_back(listed: &[Edited], only: &[String]) -> Vec<Edited> {
    let mut meant = listed.to_vec();
    if only.is_empty() {
        meant.iter_mut().for_each(|edited| edited.edits.retain(|edit| !edit.is_new_file()));
    }
    meant
}

/// Reverts the listed changes, after a dry run has succeeded on all hosts.
fn revert(fleet: &Fleet<'_>, seen: &FleetState, shown: &[Edited]) -> Result<(), FleetError> {
    fleet.judge(seen, |host| DriftDecision::Rehearse(of_host(shown, host)))?;
    fleet.judge(seen, |host| DriftDecision::Revert(of_host(shown, host)))
}

/// Returns the changes that a host accepts or ignores: its own, and those to cluster objects, which are listed only
/// once for all control-plane nodes.
fn known_to(shown: &[Edited], host: &str) -> BTreeSet<Edit> {
    let all = shown.iter().flat_map(|edited| edited.edits.iter().map(move |edit| (&edited.host, edit)));
    all.filter(|(of, edit)| *of == host || !edit.is_of_host()).map(|(_, edit)| edit.clone()).collect()
}

/// Returns the changes that a host reverts. Control-plane nodes may have different baselines of an object, so only the
/// first node that reports the object reverts it.
fn of_host(shown: &[Edited], host: &str) -> BTreeSet<Edit> {
    let others = shown.iter().take_while(|edited| edited.host != host).flat_map(|edited| &edited.edits);
    let taken: BTreeSet<&String> = others.filter(|edit| !edit.is_of_host()).map(|edit| &edit.place).collect();
    let own = shown.iter().filter(|edited| edited.host == host).flat_map(|edited| &edited.edits);
    own.filter(|edit| !taken.contains(&edit.place)).cloned().collect()
}

/// Returns a note with the files and objects that are not reverted, one per line.
fn staying(listed: &[Edited], only: &[String], width: usize) -> String {
    let all = listed.iter().flat_map(|edited| edited.edits.iter().map(move |edit| (&edited.host, edit)));
    let lines = |stays: &dyn Fn(&Edit) -> bool| -> String {
        let places: BTreeSet<(&String, &String)> =
            all.clone().filter(|(_, edit)| stays(edit)).map(|(host, edit)| (host, &edit.place)).collect();
        places.iter().map(|(host, place)| format!("  {host:width$}  {}\n", table::cell(place))).collect()
    };
    let is_unnamed = |edit: &Edit| only.is_empty() && edit.is_new_file() && !edit.is_final();
    let (kept, new) = (lines(&Edit::is_final), lines(&is_unnamed));
    let mut text = String::new();
    if !kept.is_empty() {
        text.push_str(
            "\nnote: these stay as they are: they hold secrets or rights, say where data, keys or servers are, or may be needed\n",
        );
        text.push_str(&kept);
    }
    if !new.is_empty() {
        text.push_str("\nnote: new files stay, because others may need them\n");
        text.push_str(&new);
        text.push_str("  help: to remove one, name it: --revert --only FILE\n");
    }
    text
}

/// Returns a note with the changes that the next upgrade overwrites.
fn passing(shown: &[Edited], width: usize) -> String {
    let mut passing = shown.to_vec();
    passing.iter_mut().for_each(|edited| edited.edits.retain(is_lost_with_upgrades));
    match edits(&passing, width) {
        lines if lines.is_empty() => lines,
        lines => format!("\nnote: the next upgrade overwrites these all the same\n{lines}{HELP_TO_KEEP}"),
    }
}

/// Returns the choice that the flags make, or `None` if changes are only shown.
fn choice(command: &Command<'_>) -> Result<Option<Choice>, Failure> {
    let flags = &command.invocation.flags;
    let usage = |message: String| usage(message, "see: kubewright cluster drift --help");
    let until = match flags.string(names::IGNORE_UNTIL) {
        "" => None,
        text => {
            let day =
                text.parse().map_err(|_| usage(format!("{text:?} is no date; write it like 2027-01-31")))?;
            Some(Choice::Ignore(day))
        }
    };
    let accept = flags.bool(names::ACCEPT).then_some(Choice::Accept);
    let revert = flags.bool(names::REVERT).then_some(Choice::Revert);
    if revert.is_none() && !flags.list(names::ONLY).is_empty() {
        return Err(usage("--only needs --revert".into()));
    }
    let mut chosen = [until, accept, revert].into_iter().flatten();
    match (chosen.next(), chosen.next()) {
        (choice, None) => Ok(choice),
        _ => Err(usage("only one of --accept, --revert and --ignore-until can be used".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(host: &str, edits: &[(&str, &str)]) -> Edited {
        let edit = |(place, to): &(&str, &str)| Edit {
            place: (*place).into(),
            field: Some("a".into()),
            from: Some("x".into()),
            to: Some((*to).into()),
        };
        Edited { host: host.into(), edits: edits.iter().map(edit).collect() }
    }

    #[test]
    fn each_host_takes_back_what_was_listed_of_it() {
        let shown = [
            edited("cp1", &[("/a", "1"), ("ConfigMap kube-proxy", "1")]),
            edited("cp2", &[("/a", "2"), ("ConfigMap kube-proxy", "2")]),
        ];
        let values = |host: &str| -> Vec<String> {
            of_host(&shown, host)
                .iter()
                .map(|edit| format!("{}={}", edit.place, edit.to.as_ref().unwrap()))
                .collect()
        };
        assert_eq!(values("cp1"), ["/a=1", "ConfigMap kube-proxy=1"]);
        assert_eq!(values("cp2"), ["/a=2"]);
        assert!(values("cp3").is_empty());
    }

    #[test]
    fn all_control_plane_nodes_accept_a_changed_object() {
        let shown =
            [edited("cp1", &[("/a", "1"), ("ConfigMap kube-proxy", "1")]), edited("cp2", &[("/a", "2")])];
        let places = |host: &str| -> Vec<String> {
            known_to(&shown, host).into_iter().map(|edit| edit.place + "=" + &edit.to.unwrap()).collect()
        };
        assert_eq!(places("cp1"), ["/a=1", "ConfigMap kube-proxy=1"]);
        assert_eq!(places("cp2"), ["/a=2", "ConfigMap kube-proxy=1"]);
        assert_eq!(places("cp3"), ["ConfigMap kube-proxy=1"]);
    }

    #[test]
    fn only_a_complete_comparison_without_steps_says_that_nothing_has_changed() {
        use fleet::plan::{Action, Step};
        let said = |plan| text(Path::new("c"), &plan, 2);
        assert_eq!(said(Plan::default()), "Nobody has changed settings of nodes since the last run.\n");
        let with_step = said(Plan { steps: vec![Step::new("w1", Action::StartUnits)], ..Plan::default() });
        assert!(with_step.starts_with("The cluster differs from the file:\n  w1  "), "{with_step}");
        let partial = said(Plan { uncompared: vec!["a is missing".into()], ..Plan::default() });
        assert!(
            partial.contains("that could be compared") && partial.ends_with("  a is missing\n"),
            "{partial}"
        );
    }

    #[test]
    fn one_place_can_be_named() {
        let shown = [edited("cp1", &[("/a", "1"), ("/b", "1")]), edited("cp2", &[("/b", "1")])];
        let mut listed = shown.to_vec();
        keep_only(&mut listed, &["/a".into()]).map_err(|_| ()).unwrap();
        assert_eq!(listed, [edited("cp1", &[("/a", "1")])]);
        assert!(keep_only(&mut listed, &["/b".into()]).is_err());
        assert!(keep_only(&mut listed, &[]).is_ok());
    }

    #[test]
    fn whoever_agrees_knows_what_stays() {
        let shown = [edited("cp1", &[("/a", "1"), ("/etc/kubernetes/encryption.yaml", "(hidden)")])];
        let text = staying(&shown, &[], 4);
        assert!(text.ends_with("be needed\n  cp1   /etc/kubernetes/encryption.yaml\n"), "{text}");
        assert_eq!(staying(&[edited("cp1", &[("/a", "1")])], &[], 4), "");
    }

    #[test]
    fn new_files_go_only_if_they_are_named() {
        const POD: &str = "/etc/kubernetes/manifests/kube-vip.yaml";
        let mut listed = vec![edited("cp1", &[("/a", "1"), (POD, "there")])];
        (listed[0].edits[1].field, listed[0].edits[1].from) = (None, None);
        assert_eq!(taken_back(&listed, &[]), [edited("cp1", &[("/a", "1")])]);
        let text = staying(&listed, &[], 3);
        assert!(text.contains("need them\n  cp1  /etc/kubernetes/manifests/kube-vip.yaml\n  help"), "{text}");
        let only = [POD.to_owned()];
        keep_only(&mut listed, &only).map_err(|_| ()).unwrap();
        assert_eq!((taken_back(&listed, &only), staying(&listed, &only, 3).as_str()), (listed.clone(), ""));
    }

    #[test]
    fn whoever_accepts_knows_what_the_next_upgrade_overwrites() {
        let shown = [edited("w1", &[("/a", "1"), ("/var/lib/kubelet/config.yaml", "1")])];
        let text = passing(&shown, 2);
        assert!(text.contains("same\n  w1  /var/lib/kubelet/config.yaml: a is 1, was x\n  help"), "{text}");
        assert_eq!(passing(&[edited("w1", &[("/a", "1")])], 2), "");
    }
}
