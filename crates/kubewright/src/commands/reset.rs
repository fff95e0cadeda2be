//! `reset` and its phases, and `undo`.

use std::io;

use cluster::api::v1beta4::ResetConfiguration;
use cluster::api::validate_mixed_arguments;
use host::Code;
use kubeadm::Difference;
use kubeadm::config::settings::Runtimes;
use kubeadm::context::event::Notice;
use kubeadm::reset::{ResetError, ResetReport, ResetRequest};

use serde_json::json;

use super::{Command, Failure, Output, wait};
use crate::cli::names::{self, Name};
use crate::cli::task::Task;
use crate::render;

/// Runs `reset` or one of its phases.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let typed: Vec<&str> = flags.typed().collect();
    validate_mixed_arguments(&typed).map_err(|e| Failure::of(&e))?;
    let given = |name: Name<str>| flags.changed(name).then(|| flags.string(name).to_owned());
    let switch = |name: Name<bool>| flags.changed(name).then(|| flags.bool(name));
    let mut reset = ResetConfiguration::default();
    reset.set_defaults();
    let cri_socket = given(names::CRI_SOCKET).filter(|socket| !socket.is_empty());
    reset.cri_socket = cri_socket.clone().unwrap_or_default();
    let mut answers = io::stdin().lock();
    let mut request = ResetRequest {
        config: given(names::CONFIG).map(Into::into),
        reset,
        // As `kubewright`, --force stands for --yes.
        force: switch(names::FORCE).or_else(|| switch(names::YES)),
        dry_run: switch(names::DRY_RUN),
        allow_quorum_loss: flags.defines(names::ALLOW_QUORUM_LOSS) && flags.bool(names::ALLOW_QUORUM_LOSS),
        cleanup_tmp_dir: switch(names::CLEANUP_TMP_DIR),
        certificates_directory: given(names::CERT_DIR).map(Into::into),
        cri_socket,
        ignore_preflight_errors: flags.list(names::IGNORE_PREFLIGHT_ERRORS),
        kubeconfig: flags.string(names::KUBECONFIG).into(),
        // `undo` has no phases.
        skip_phases: if flags.defines(names::SKIP_PHASES) {
            flags.list(names::SKIP_PHASES)
        } else {
            Vec::new()
        },
        phase: match command.invocation.command.as_slice() {
            ["reset", "phase", phase @ ..] => Some(phase.join("/")),
            _ => None,
        },
        runtimes: if flags.defines(names::CRI_SOCKET) {
            Runtimes::LookedFor
        } else {
            Runtimes::OfNoConsequence
        },
        only_recorded: matches!(command.invocation.task, Task::Undo),
        answers: &mut answers,
    };
    let report = wait(kubeadm::reset::run(command.context, &mut request))?.map_err(|e| failure(&e))?;
    let text = if !report.whole {
        String::new()
    } else if command.context.does(Difference::NamesWhatIsLeft) {
        closing_words(&report)
    } else {
        command.context.tell(Notice::ResetLeaves.into());
        String::new()
    };
    if !command.context.does(Difference::FailsIfIncomplete) || !report.incomplete {
        command.report(
            &text,
            json!({ "result": "done", "left": report.left, "kept": report.kept, "node": report.node }),
        );
        return Ok(());
    }
    if command.output == Output::Text {
        render::print(&text);
    }
    let failure = Failure::plain(
        Code("reset.incomplete"),
        "some changes on this host could not be undone",
        Some("fix what the warnings above report, then run the same command again".into()),
    );
    Err(Failure {
        came_to: json!({ "left": report.left, "kept": report.kept, "node": report.node }),
        ..failure
    })
}

fn closing_words(report: &ResetReport) -> String {
    let node = report.node.as_ref().map(|node| {
        format!("\nThe cluster still has a Node for this host. To delete it: kubectl delete node {node}\n")
    });
    format!(
        "{}\nUsers' own kubeconfig files, and what is left in /etc/cni/net.d, were not changed.\n",
        node.unwrap_or_default()
    )
}

fn failure(error: &ResetError) -> Failure {
    match error {
        ResetError::Preflight(e) => Failure::preflight("preflight", e),
        other => Failure::of(other),
    }
}
