//! `cluster plan`: what would be done on which host.

use std::path::Path;

use fleet::file::ClusterFile;
use fleet::observed::drift::Difference;
use fleet::observed::{Edited, Note};
use fleet::plan::{Action, Basis, Foreign, Plan, Step};
use host::diagnostic::ExitStatus;
use host::{Code, ShellWord};
use kubeadm::situation::Summary;
use lifecycle::drift::Edit;
use lifecycle::maintenance::runtime_upgrade::{CHANGES_OF_CONTAINERD_2, leaves_containerd_1};
use lifecycle::settings::KnownNode;

use super::operator::convergence;
use super::status::verdicts;
use super::{Command, Failure, drains, file, impact, left_out, offline};
use crate::cli::names;
use crate::commands::format::format;
use crate::render::document::Document;
use crate::render::{self, table};

/// The help on how to keep kubelet settings across an upgrade.
pub(super) const HELP_TO_KEEP: &str =
    "  help: to keep settings of a kubelet, add them to the patches of its host ('patches' in the file)\n";
const MODE_CHANGES: &str =
    "while its kube-proxy changes the mode, a node cannot open connections to Services for a moment";
const NFTABLES_DIFFERS: &str = "with nftables, NodePorts respond only at a node's primary address, not at 127.0.0.1, and kube-proxy does \
                                not open the firewall for them";
const IPVS_CONNECTIONS_END: &str = "open connections to Services end when a node leaves IPVS";
const IPVS_STAYS: &str =
    "the mode iptables does not remove the virtual servers of IPVS; reboot the nodes afterwards";
/// The kind of the document that `cluster apply --plan` takes.
pub(super) const KIND: &str = "ClusterPlan";

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let flags = &command.invocation.flags;
    if flags.bool(names::OFFLINE) {
        return offline::run(command);
    }
    let (path, file) = file(command)?;
    let (stage, plan) = convergence(command, &path, None).first_plan(&file)?;
    let rendered = format.render(&[document(&plan)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&stage, &plan)));
    leave_unapplied(command, &plan);
    plan.require_no_obstacle(&stage)?;
    plan.drains.require_unblocked(&stage.drain)?;
    left_out::require_none(&plan.left_out)?;
    if flags.bool(names::EXIT_CODE) {
        require_no_difference(&path, &plan)?;
        not_known_to_match(&plan).for_each(|sentence| command.remaining.add(sentence));
    }
    Ok(())
}

/// Fails with the status of `--exit-code` if `apply` has something to do, or `drift` something to list.
fn require_no_difference(path: &Path, plan: &Plan) -> Result<(), Failure> {
    let file = ShellWord::of(path);
    let (what, help) = match (plan.steps.is_empty(), plan.edits.is_empty()) {
        (true, true) => return Ok(()),
        (true, false) => (
            "nodes have manual edits",
            format!("accept them, or revert them: kubewright cluster drift {file} --revert"),
        ),
        (false, _) => (
            "the plan has changes",
            format!("correct the file, or apply it: kubewright cluster apply {file}"),
        ),
    };
    let message = format!("the cluster differs from {}: {what}", path.display());
    Err(Failure::plain(Code("cluster.differs"), message, Some(help)).with_status(ExitStatus::Differs))
}

/// What was not compared, and the unfinished operations of nodes.
fn not_known_to_match(plan: &Plan) -> impl Iterator<Item = String> {
    let unfinished = plan.situations.iter().flat_map(|(host, summary)| {
        summary.unfinished.iter().map(move |remark| format!("{host}: {}", remark.message))
    });
    plan.uncompared.iter().cloned().chain(unfinished)
}

/// Counts the changes of the file that the plan cannot make as remaining work. Only the last stage of an upgrade has the whole file.
pub(super) fn leave_unapplied(command: &Command<'_>, plan: &Plan) {
    if plan.then.is_empty() {
        unapplied(plan).for_each(|sentence| command.remaining.add(sentence));
    }
}

/// A sentence for each change of the file that the plan cannot make.
pub(super) fn unapplied(plan: &Plan) -> impl Iterator<Item = String> {
    let sentence = |Note { host, field, message, .. }: &Note| {
        format!("{}{field} {message}", host.as_ref().map(|host| format!("{host}: ")).unwrap_or_default())
    };
    plan.fixed.iter().map(fixed_setting).chain(plan.notes.iter().filter(|note| !note.is_advice).map(sentence))
}

/// Says what stays of a setting that a running cluster cannot change.
fn fixed_setting(Edit { place, field, from, to }: &Edit) -> String {
    let [from, to] = [from, to].map(|value| value.as_deref().unwrap_or("not set"));
    format!("{place}.{} stays {from}, not {to}", field.as_deref().unwrap_or_default())
}

/// The steps as a field of a document.
pub(super) fn steps_field(plan: &Plan) -> (&'static str, Document) {
    let step = |step: &Step| {
        let mut fields = vec![
            ("host", Document::text(&step.host)),
            ("action", Document::text(step.action.name())),
            ("description", Document::text(step.to_string())),
            ("changes", Document::List(step.changes.iter().map(change).collect())),
        ];
        fields.extend(step.entry.iter().map(|entry| ("entry", Document::text(entry))));
        fields.extend(impact::fields(plan, step));
        Document::Object(fields)
    };
    ("steps", Document::List(plan.steps.iter().map(step).collect()))
}

/// The notes as a field of a document.
pub(super) fn notes_field(plan: &Plan) -> (&'static str, Document) {
    let note = |note: &Note| {
        Document::Object(vec![
            ("host", note.host.as_ref().map_or(Document::Null, Document::text)),
            ("field", Document::text(&note.field)),
            ("message", Document::text(&note.message)),
            ("help", Document::text(&note.help)),
            ("isAdvice", Document::Bool(note.is_advice)),
        ])
    };
    ("notes", Document::List(plan.notes.iter().chain(plan.key_change()).map(note).collect()))
}

fn document(plan: &Plan) -> Document {
    let foreign = |foreign: &Foreign| {
        Document::Object(vec![
            ("host", Document::text(&foreign.host)),
            ("names", Document::texts(&foreign.names)),
        ])
    };
    let host = |host: &Basis| {
        Document::Object(vec![("name", Document::text(&host.name)), ("state", Document::text(&host.state))])
    };
    Document::own_kind(
        KIND,
        [
            steps_field(plan),
            ("then", Document::texts(&plan.then)),
            left_out::field(&plan.left_out),
            ("unlisted", Document::texts(&plan.unlisted)),
            ("foreign", Document::List(plan.foreign.iter().map(foreign).collect())),
            ("edits", Document::List(plan.edits.iter().map(edited).collect())),
            ("overwritten", Document::List(plan.overwritten().iter().map(edited).collect())),
            ("fixed", Document::List(plan.fixed.iter().map(edit).collect())),
            notes_field(plan),
            ("uncompared", Document::texts(&plan.uncompared)),
            ("situations", Document::List(plan.situations.iter().map(situation).collect())),
            ("verdicts", verdicts::document(&plan.verdicts)),
            ("drains", drains::document(&plan.drains)),
            ("hosts", Document::List(plan.hosts.iter().map(host).collect())),
        ],
    )
}

fn situation((host, summary): (&String, &Summary)) -> Document {
    Document::Object(
        [("host", Document::text(host))]
            .into_iter()
            .chain(crate::commands::status::situation(summary))
            .collect(),
    )
}

/// Converts a host's drift, the changes that Kubewright did not make, into a document for structured output.
pub(super) fn edited(edited: &Edited) -> Document {
    Document::Object(vec![
        ("host", Document::text(&edited.host)),
        ("edits", Document::List(edited.edits.iter().map(edit).collect())),
    ])
}

pub fn edit(edit: &Edit) -> Document {
    let value = |value: &Option<String>| value.as_ref().map_or(Document::Null, Document::text);
    Document::Object(vec![
        ("place", Document::text(&edit.place)),
        ("field", value(&edit.field)),
        ("from", value(&edit.from)),
        ("to", value(&edit.to)),
    ])
}

/// Formats the drift of hosts as text, one change per line.
pub(super) fn edits(edited: &[Edited], width: usize) -> String {
    let lines = edited.iter().flat_map(|Edited { host, edits }| {
        edits.iter().map(move |edit| format!("  {host:width$}  {}\n", table::cell(&edit.to_string())))
    });
    lines.collect()
}

fn change(change: &Difference) -> Document {
    let value = |value: &Option<String>| value.as_ref().map_or(Document::Null, Document::text);
    Document::Object(vec![
        ("kind", Document::text(change.kind.name())),
        ("name", Document::text(&change.name)),
        ("from", value(&change.from)),
        ("to", value(&change.to)),
        ("isDrift", Document::Bool(change.is_drift)),
    ])
}

/// Returns the sentence for a cluster in which nothing is left to do.
pub(super) fn all_is_well(plan: &Plan) -> &'static str {
    match (plan.left_out.is_empty(), unapplied(plan).next().is_none()) {
        (true, true) => "All hosts match the file",
        (true, false) => "All hosts match the file, except for the notes",
        (false, true) => "The reachable hosts match the file",
        (false, false) => "The reachable hosts match the file, except for the notes",
    }
}

/// Formats the plan as text.
pub(super) fn text(file: &ClusterFile, plan: &Plan) -> String {
    let details = steps_and_notes(file, plan) + &verdicts::note(&plan.verdicts);
    let has_fault = plan.verdicts.values().any(|verdict| verdict.first_fault().is_some());
    let sentence = if has_fault {
        "No changes, but not all nodes have passed the smoke test".to_owned()
    } else if !plan.edits.is_empty() {
        format!("No changes. {}. But nodes have manual edits", all_is_well(plan))
    } else {
        format!("No changes. {}", all_is_well(plan))
    };
    if plan.steps.is_empty() { format!("{sentence}.\n{details}") } else { details }
}

/// Formats the plan without the sentence that nothing is left to do.
pub(super) fn steps_and_notes(file: &ClusterFile, plan: &Plan) -> String {
    let width = file.hosts.iter().map(|host| host.name.len()).max().unwrap_or_default();
    let mut text = impact::steps(plan, width);
    if file.ca_cert_hash.is_some() && plan.steps.iter().any(|step| step.action == Action::Init) {
        text.push_str("\nnote: no host is a control-plane node of the cluster that caCertHash names; this creates a new one\n");
        text.extend(
            file.backup
                .as_ref()
                .map(|_| "  help: to restore the former one instead: kubewright cluster restore FILE\n"),
        );
    }
    if plan.steps.iter().any(|step| step.action == Action::Readdress) {
        text.push_str("\nnote: the rest of the file is compared after these steps\n");
    }
    if plan.takes_over {
        text.push_str(
            "\nnote: this cluster takes over the backups; another instance of it then no longer sends any\n",
        );
    }
    if !plan.then.is_empty() {
        text.push_str(&format!(
            "then all nodes get {}\n\nnote: the steps above lead to {}\n",
            plan.then.join(", then "),
            file.kubernetes_version
        ));
    }
    text.push_str(&impact::outages(plan, width));
    let runtimes =
        plan.steps.iter().filter(|step| step.action == Action::UpgradeRuntime).flat_map(|step| &step.changes);
    if runtimes
        .filter_map(|it| it.from.as_deref().zip(it.to.as_deref()))
        .any(|(from, to)| leaves_containerd_1(from, to))
    {
        text.push_str(&format!("\nnote: {CHANGES_OF_CONTAINERD_2}\n"));
    }
    let modes = plan
        .steps
        .iter()
        .flat_map(|step| &step.changes)
        .filter(|change| change.name == "KubeProxyConfiguration.mode");
    for Difference { from, to, .. } in modes {
        let (leaves_ipvs, gets_nftables) =
            (from.as_deref() == Some("ipvs"), to.as_deref() == Some("nftables"));
        let notes = [
            (true, MODE_CHANGES),
            (gets_nftables, NFTABLES_DIFFERS),
            (leaves_ipvs, IPVS_CONNECTIONS_END),
            (leaves_ipvs && !gets_nftables, IPVS_STAYS),
        ];
        text.extend(
            notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| format!("\nnote: {note}\n")),
        );
    }
    text.push_str(&left_out::note(&plan.left_out));
    if !plan.forgotten.is_empty() {
        text.push_str(
            "\nnote: these nodes are removed; make sure that no new machine has got one of their names\n",
        );
        for KnownNode { name, machine, created, .. } in &plan.forgotten {
            let machine = table::cell(machine);
            text.push_str(&format!(
                "  {name:width$}  machine id {machine}, in the cluster since {created}\n"
            ));
        }
    }
    if !plan.fixed.is_empty() {
        text.push_str("\nnote: a running cluster cannot change these settings of the file\n");
        text.extend(plan.fixed.iter().map(|edit| format!("  {}\n", fixed_setting(edit))));
    }
    let (advice, unmade): (Vec<&Note>, Vec<&Note>) = plan.notes.iter().partition(|note| note.is_advice);
    for (heading, notes) in
        [("these changes in the file are not applied", unmade), ("for your information", advice)]
    {
        text.extend(notes.first().map(|_| format!("\nnote: {heading}\n")));
        for Note { host, field, message, help, .. } in notes {
            let host = host.as_ref().map(|host| format!("{host:width$}  ")).unwrap_or_default();
            text.push_str(&format!("  {host}{field} {}\n    help: {help}\n", table::cell(message)));
        }
    }
    let remarks = plan.situations.iter().flat_map(|(host, it)| {
        it.unfinished.iter().chain(&it.disagreements).chain(&it.own_kubelet).map(move |remark| (host, remark))
    });
    let remarks: String = remarks
        .map(|(host, it)| {
            format!("  {host:width$}  {}\n    help: {}\n", table::cell(&it.message), table::cell(&it.help))
        })
        .collect();
    if !remarks.is_empty() {
        text.push_str(&format!(
            "\nnote: this is unfinished, or does not fit the cluster's configuration\n{remarks}"
        ));
    }
    let (windows, unlisted): (Vec<String>, Vec<String>) =
        plan.unlisted.iter().cloned().partition(|name| plan.windows.contains(name));
    if !windows.is_empty() {
        let names = windows.join(", ");
        text.push_str(&format!(
            "\nnote: a cluster file does not manage Windows nodes: {names}\n  help: they stay; after an upgrade or a change of \
             kubelet settings, run there: kubewright upgrade node\n"
        ));
    }
    if !unlisted.is_empty() {
        let names = unlisted.join(", ");
        text.push_str(&format!(
            "\nnote: the cluster has nodes that the file does not name: {names}\n  help: they stay; to remove one, name it with state: absent\n"
        ));
    }
    if !plan.foreign.is_empty() {
        text.push_str("\nnote: nodes have labels or taints that the file does not name; they stay\n");
        for Foreign { host, names } in &plan.foreign {
            text.push_str(&format!("  {host:width$}  {}\n", names.join(", ")));
        }
    }
    let (overwritten, staying) = (plan.overwritten(), plan.staying());
    if !overwritten.is_empty() {
        text.push_str("\nnote: these node settings have drifted; the steps above overwrite them\n");
        text.push_str(&edits(&overwritten, width));
        text.push_str(HELP_TO_KEEP);
    }
    if !staying.is_empty() {
        text.push_str("\nnote: node settings have drifted; this plan leaves them as they are\n");
        text.push_str(&edits(&staying, width));
        text.push_str("  help: accept or revert them: kubewright cluster drift --help\n");
    }
    text.push_str(&drains::text(&plan.drains));
    // This note comes last, because the question refers to it.
    if let Some(Note { field, message, help, .. }) = plan.key_change() {
        text.push_str(&format!("\nnote: {field} {}\n  help: {help}\n", table::cell(message)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_agrees_sees_which_machine_a_node_had() {
        let node = KnownNode {
            name: "w2".into(),
            machine: "4f1d".into(),
            created: "2026-11-20T12:00:00Z".into(),
            ..KnownNode::default()
        };
        let plan = Plan { forgotten: vec![node], ..Plan::default() };
        let text = text(&ClusterFile::default(), &plan);
        assert!(
            text.contains("  w2  machine id 4f1d, in the cluster since 2026-11-20T12:00:00Z\n"),
            "{text}"
        );
    }

    #[test]
    fn steps_and_manual_edits_are_differences_and_other_nodes_are_none() {
        let status =
            |plan| require_no_difference(Path::new("c"), &plan).err().map(|it| it.diagnostic.exit_status);
        assert_eq!(status(Plan { unlisted: vec!["w2".into()], ..Plan::default() }), None);
        assert_eq!(status(Plan { steps: vec![Step::new("w1", Action::Join)], ..Plan::default() }), Some(11));
        assert_eq!(status(Plan { edits: vec![Edited::default()], ..Plan::default() }), Some(11));
    }

    #[test]
    fn nobody_is_advised_to_list_a_windows_node() {
        let unlisted = vec!["w2".to_owned(), "win1".to_owned()];
        let plan = Plan { unlisted, windows: ["win1".to_owned()].into(), ..Plan::default() };
        let text = text(&ClusterFile::default(), &plan);
        assert!(text.contains("does not manage Windows nodes: win1\n"), "{text}");
        assert!(text.contains("that the file does not name: w2\n"), "{text}");
    }

    #[test]
    fn whoever_agrees_knows_what_is_overwritten() {
        let file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts:\n- {name: cp1, role: control-plane}\n";
        let file = ClusterFile::parse(Path::new("c"), file).unwrap();
        let edit = |place: &str| Edit {
            place: place.into(),
            field: Some("a".into()),
            from: Some("1".into()),
            to: Some("2".into()),
        };
        let edits = vec![edit("/var/lib/kubelet/config.yaml"), edit("/etc/crictl.yaml")];
        let plan = |steps| Plan {
            steps,
            edits: vec![Edited { host: "cp1".into(), edits: edits.clone() }],
            ..Plan::default()
        };
        let upgrade = text(&file, &plan(vec![Step::new("cp1", Action::UpgradeNode)]));
        let (lost, stays) = upgrade.split_once("leaves them as they are\n").unwrap();
        assert!(
            lost.contains("overwrite them\n  cp1  /var/lib/kubelet/config.yaml: a is 2, was 1\n"),
            "{lost}"
        );
        assert!(stays.starts_with("  cp1  /etc/crictl.yaml: a is 2, was 1\n  help"), "{stays}");
        assert!(!text(&file, &plan(Vec::new())).contains("overwrite"));
    }

    #[test]
    fn a_worker_that_is_off_is_named_and_is_not_what_the_file_says() {
        let worker = serde_json::json!({ "host": "w2", "reason": "cannot connect" });
        let plan = Plan { left_out: vec![serde_json::from_value(worker).unwrap()], ..Plan::default() };
        assert_eq!(
            text(&ClusterFile::default(), &plan),
            "No changes. The reachable hosts match the file.\n\n\
             note: these workers are down, and are skipped\n  w2  cannot connect\n"
        );
    }

    #[test]
    fn a_change_that_is_not_made_remains_but_advice_does_not() {
        let note = |field: &str| Note::new(Some("w1"), field, "stays a", "");
        let (field, from, to) = (Some("networking.serviceSubnet".into()), Some("a".into()), Some("b".into()));
        let plan = Plan {
            fixed: vec![Edit { place: "ClusterConfiguration".into(), field, from, to }],
            notes: vec![note("zone"), note("httpProxy").advice()],
            ..Plan::default()
        };
        assert_eq!(
            Vec::from_iter(unapplied(&plan)),
            ["ClusterConfiguration.networking.serviceSubnet stays a, not b", "w1: zone stays a"]
        );
    }

    #[test]
    fn advice_is_not_shown_as_a_change_that_is_not_made() {
        let note = Note::new(None, "httpProxy", "will be used", "list them");
        let text = |note| text(&ClusterFile::default(), &Plan { notes: vec![note], ..Plan::default() });
        let lines = "  httpProxy will be used\n    help: list them\n";
        let informs = "No changes. All hosts match the file.\n\nnote: for your information\n";
        assert_eq!(text(note.clone().advice()), format!("{informs}{lines}"));
        let remains = "except for the notes.\n\nnote: these changes in the file are not applied\n";
        assert!(text(note).ends_with(&format!("{remains}{lines}")));
    }

    #[test]
    fn a_part_of_a_run_does_not_report_that_all_is_done() {
        let (file, plan) = (ClusterFile::default(), Plan::default());
        assert_eq!(text(&file, &plan), "No changes. All hosts match the file.\n");
        assert_eq!(steps_and_notes(&file, &plan), "");
    }
}
