//! `upgrade plan`: the versions that the cluster can be upgraded to.

use cluster::api::validate_mixed_arguments;
use cluster::api::version::KubernetesVersion;
use host::Code;
use host::diagnostic::ExitStatus;
use kubeadm::context::WithoutProgress;
use kubeadm::context::finding::{Finding, Severity};
use kubeadm::upgrade::{ComponentStep, ConfigState, PossibleUpgrade, Target, UpgradeError, UpgradePlan};
use kubeadm::{CalledAs, Context, Difference, Reporter};

use super::{NODE_STEPS, common, failure};
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render::document::Document;
use crate::render::printer::Format;
use crate::render::{self, own_voice, table};

const KUBEADM: &str = "kubeadm";
const KUBEWRIGHT: &str = "kubewright";
const HEAD: &str = "COMPONENT\tNODE\tCURRENT\tTARGET\n";
const LINE: &str = "_____________________________________________________________________\n\n";
const STATES: &str = "
The table below shows the current state of component configs as understood by this version of kubeadm.
Configs that have a \"yes\" mark in the \"MANUAL UPGRADE REQUIRED\" column require manual config upgrade or
resetting to kubeadm defaults before a successful upgrade can be performed. The version to manually
upgrade to is denoted in the \"PREFERRED VERSION\" column.

";

pub fn run(command: &Command<'_>, typed: &[&str]) -> Result<(), Failure> {
    let format = format(command)?;
    validate_mixed_arguments(typed).map_err(|e| Failure::of(&e))?;
    let warnings = WithoutProgress(command.context.reporter);
    let reporter: &dyn Reporter = if format == Format::Text { command.context.reporter } else { &warnings };
    let context = Context { reporter, ..command.context };
    let plan = wait(kubeadm::upgrade::plan(context, &common(command)))?.map_err(|e| refusal(&e))?;
    if plan.upgrades.is_empty() && plan.target.is_none() {
        if command.context.does(Difference::ChecksBeforeUpgrade) && format == Format::Text {
            render::print("There is no newer version for this cluster.\n");
        }
        return Ok(());
    }
    let rendered =
        format.render(&[document(&plan, command.context.called_as)]).map_err(|e| Failure::of(&e))?;
    let text = || match &plan.target {
        None => text(&plan, KUBEADM),
        Some(target) if plan.upgrades.is_empty() => gates(target),
        Some(target) => text(&plan, KUBEWRIGHT) + &gates(target),
    };
    render::print(&rendered.unwrap_or_else(text));
    match plan.target.as_ref().filter(|target| blockers(target) > 0) {
        // The plan has named the problems, and what to do.
        Some(_) => Err(Failure::shown(Code("preflight.failed")).with_status(ExitStatus::Preflight)),
        None => Ok(()),
    }
}

/// Converts an error. kubeadm's `upgrade plan` has no phases, so its message names none.
fn refusal(error: &UpgradeError) -> Failure {
    let reference_text = match error {
        UpgradeError::Preflight(e) => e.to_string(),
        other => return failure(other),
    };
    Failure { reference_text, ..failure(error) }
}

/// Counts the problems that block the upgrade.
fn blockers(target: &Target) -> usize {
    target.gates.iter().filter(|finding| finding.severity == Severity::Error).count()
}

/// Lists the problems that block the upgrade, or else explains the point of no return.
fn gates(target: &Target) -> String {
    let Target { version, from, gates } = target;
    let there = if from == version {
        format!(
            "\nThe control plane has {version} already. An upgrade to it applies changes of the configuration.\n"
        )
    } else {
        String::new()
    };
    let first = match blockers(target) {
        0 => format!("\nNothing blocks the upgrade from {from} to {version}.\n"),
        count => format!("\nProblems that block the upgrade from {from} to {version}: {count}\n"),
    };
    let findings: String = gates.iter().map(own_voice::finding).collect();
    if blockers(target) > 0 {
        return format!(
            "{there}{first}{findings}\nFix these problems first. Flags that they name belong to `kubewright upgrade apply {version}`, \
             which checks again.\n"
        );
    }
    format!(
        "{there}{first}{findings}\nNot tested: whether the new images can be pulled and start. `kubewright upgrade apply` tests \
         that before it changes anything.\n\nPoint of no return: once the control plane of a node is healthy in {version}, it cannot \
         be rolled back. A failure before that point is rolled back automatically; after it, run the same command \
         again to resume.\n{NODE_STEPS}"
    )
}

fn text(plan: &UpgradePlan, program: &str) -> String {
    let blocked = plan.target.as_ref().filter(|it| blockers(it) > 0).map(|it| it.version.as_str());
    let mut text: String = plan.upgrades.iter().map(|it| upgrade(it, program, blocked)).collect();
    text.push_str(STATES);
    let mut rows = "API GROUP\tCURRENT VERSION\tPREFERRED VERSION\tMANUAL UPGRADE REQUIRED\n".to_owned();
    for ConfigState { group, current, preferred } in &plan.configurations {
        rows.push_str(&format!("{group}\t{}\t{preferred}\tno\n", current.unwrap_or("-")));
    }
    text.push_str(&table::align(&rows));
    text + LINE
}

fn upgrade(upgrade: &PossibleUpgrade, program: &str, blocked_version: Option<&str>) -> String {
    let of = |name: &str| upgrade.components.iter().find(|step| step.name == name);
    let rows = |wanted: &dyn Fn(&ComponentStep) -> bool| {
        let steps = upgrade.components.iter().filter(|step| wanted(step));
        let row = |step: &ComponentStep| {
            format!("{}\t{}\t{}\t{}\n", step.name, step.node, step.current, step.target)
        };
        table::align(&format!("{HEAD}{}", steps.map(row).collect::<String>()))
    };
    let target = of("kube-apiserver").map(|step| step.target.as_str()).unwrap_or_default();
    let title =
        if program == KUBEADM { format!("the latest {}", upgrade.description) } else { target.to_owned() };
    let mut text = format!(
        "Components that must be upgraded manually after you have upgraded the control plane with '{program} upgrade \
         apply':\n{}\nUpgrade to {title}:\n\n{}\n",
        rows(&|step| step.name == "kubelet"),
        rows(&|step| !matches!(step.name, "kubelet" | "kubeadm")),
    );
    if blocked_version != Some(target) {
        text.push_str("You can now apply the upgrade by executing the following command:\n\n");
        text.push_str(&format!("\t{program} upgrade apply {target}{}\n\n", unstable_flag(target)));
    }
    if let Some(program) = of(KUBEADM).filter(|step| step.current != step.target && program == KUBEADM) {
        text.push_str(&format!(
            "Note: Before you can perform this upgrade, you have to update kubeadm to {}.\n\n",
            program.target
        ));
    }
    text + LINE
}

/// The flag that an upgrade to a pre-release version requires.
fn unstable_flag(version: &str) -> &'static str {
    match version.parse::<KubernetesVersion>() {
        Ok(version) if version.pre_release.starts_with("rc") => " --allow-release-candidate-upgrades",
        Ok(version) if !version.pre_release.is_empty() => " --allow-experimental-upgrades",
        _ => "",
    }
}

fn document(plan: &UpgradePlan, called_as: CalledAs) -> Document {
    let upgrades = plan.upgrades.iter().map(|upgrade| {
        Document::Object(vec![
            ("description", Document::text(&upgrade.description)),
            ("components", Document::List(upgrade.components.iter().map(component).collect())),
        ])
    });
    let configurations = plan.configurations.iter().map(|state| {
        Document::Object(vec![
            ("group", Document::text(state.group)),
            ("currentVersion", Document::text(state.current.unwrap_or_default())),
            ("preferredVersion", Document::text(state.preferred)),
            ("manualUpgradeRequired", Document::Bool(false)),
        ])
    });
    let mut fields = vec![
        ("availableUpgrades", Document::List(upgrades.collect())),
        ("configVersions", Document::List(configurations.collect())),
    ];
    if called_as.does(Difference::ChecksBeforeUpgrade) {
        let gates = plan.target.iter().flat_map(|target| &target.gates);
        fields.push(("gates", Document::List(gates.map(gate).collect())));
    }
    Document::kind("UpgradePlan", fields)
}

fn gate(finding: &Finding) -> Document {
    Document::Object(vec![
        ("check", Document::text(&finding.check.0)),
        ("code", Document::text(finding.code.0)),
        ("stops", Document::Bool(finding.severity == Severity::Error)),
        ("message", Document::text(&finding.message)),
        ("help", Document::text(finding.remedy.as_deref().unwrap_or_default())),
    ])
}

fn component(step: &ComponentStep) -> Document {
    let mut fields = vec![
        ("name", Document::text(step.name)),
        ("currentVersion", Document::text(&step.current)),
        ("newVersion", Document::text(&step.target)),
    ];
    if !step.node.is_empty() {
        fields.push(("nodeName", Document::text(&step.node)));
    }
    Document::Object(fields)
}

#[cfg(test)]
mod tests {
    use host::Code;
    use kubeadm::context::finding::CheckName;

    use super::*;

    #[test]
    fn the_command_to_copy_is_of_the_program_that_was_called() {
        let step = |name, current: &str| ComponentStep {
            name,
            node: String::new(),
            current: current.into(),
            target: "v1.37.1".into(),
        };
        let components = vec![step("kube-apiserver", "v1.37.0"), step("kubeadm", "v1.37.0")];
        let upgrade = PossibleUpgrade { description: "stable version".into(), components };
        let plan = UpgradePlan { upgrades: vec![upgrade], configurations: Vec::new(), target: None };
        let check = |program: &str, other: &str| {
            let text = text(&plan, program);
            assert!(text.contains(&format!("control plane with '{program} upgrade apply':")), "{text}");
            assert!(text.contains(&format!("\n\t{program} upgrade apply v1.37.1\n")), "{text}");
            assert!(!text.contains(&format!("{other} upgrade")), "{text}");
            text
        };
        // Only kubeadm has to be updated to its next release first.
        assert!(check(KUBEADM, KUBEWRIGHT).contains("you have to update kubeadm to v1.37.1"));
        assert!(!check(KUBEWRIGHT, KUBEADM).contains("update kubeadm"));
        assert!(text(&plan, KUBEADM).contains("\nUpgrade to the latest stable version:\n"));
        assert!(text(&plan, KUBEWRIGHT).contains("\nUpgrade to v1.37.1:\n"));
    }

    #[test]
    fn a_plan_says_what_it_has_not_tested_and_what_follows() {
        let text = gates(&Target { version: "v1.37.0".into(), from: "v1.36.3".into(), gates: Vec::new() });
        assert!(text.contains("Nothing blocks the upgrade from v1.36.3 to v1.37.0"), "{text}");
        assert!(text.contains("Not tested: whether the new images can be pulled and start"), "{text}");
        assert!(text.contains("kubewright upgrade node --drain --packages\n"), "{text}");
    }

    #[test]
    fn a_blocked_plan_names_no_next_steps() {
        let finding = Finding {
            check: CheckName("Swap".into()),
            code: Code("preflight.swap"),
            severity: Severity::Error,
            message: "swap is on".into(),
            cause: None,
            remedy: None,
        };
        let target = Target { version: "v1.37.3".into(), from: "v1.36.8".into(), gates: vec![finding] };
        assert!(gates(&target).ends_with("`kubewright upgrade apply v1.37.3`, which checks again.\n"));
        let step = ComponentStep {
            name: "kube-apiserver",
            node: String::new(),
            current: target.from.clone(),
            target: target.version.clone(),
        };
        let upgrades = vec![PossibleUpgrade { description: String::new(), components: vec![step] }];
        let plan = UpgradePlan { upgrades, configurations: Vec::new(), target: Some(target) };
        assert!(!text(&plan, KUBEWRIGHT).contains("upgrade apply v1.37.3"));
    }
}
