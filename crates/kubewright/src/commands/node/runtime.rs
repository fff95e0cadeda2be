//! The commands of `node runtime`.

use downloads::ContainerdChoice;
use host::Code;
use host::facts::architecture;
use lifecycle::maintenance::runtime_upgrade::{self, RuntimeOutcome, RuntimeRequest, RuntimeSource};
use serde_json::json;
use upstream::containerd::{ContainerdVersion, LONG_TERM};

use super::prepare::NOTHING_CHANGED;
use super::{kubeconfig, losses};
use crate::cli::names;
use crate::commands::{Command, Failure, bundle, wait};

pub(super) fn upgrade(command: &Command<'_>) -> Result<(), Failure> {
    let (context, flags, request) = (command.context, &command.invocation.flags, request(command));
    let (version, path) = (command.invocation.positionals.first(), flags.string(names::BUNDLE));
    if flags.bool(names::CONTINUE) {
        if version.is_some() || !path.is_empty() || request.dry_run {
            return Err(usage(
                "an interrupted change is finished without a version, a bundle or --dry-run",
                "run: kubewright node runtime continue",
            ));
        }
        return resume(command);
    }
    let (path, pin) = match (version, path) {
        (_, "") => {
            let installed =
                wait(runtime_upgrade::replaceable_version(context))?.map_err(|e| Failure::of(&e))?;
            bundle::fetch_runtime(command, choice(version.map(String::as_str), installed)?, architecture())?
        }
        (None, path) => (path.into(), bundle::pin(flags)?),
        (Some(_), _) => return Err(usage("a version and --bundle exclude each other", "remove one of them")),
    };
    let source = RuntimeSource { path, pin };
    let outcome = wait(runtime_upgrade::upgrade(context, &source, &request))?.map_err(|e| Failure::of(&e))?;
    report(command, &outcome);
    Ok(())
}

pub(super) fn resume(command: &Command<'_>) -> Result<(), Failure> {
    let request = RuntimeRequest { kubeconfig: kubeconfig(command), ..RuntimeRequest::default() };
    let outcome = wait(runtime_upgrade::resume(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    report_interrupted(command, outcome.as_ref());
    Ok(())
}

pub(super) fn abort(command: &Command<'_>) -> Result<(), Failure> {
    let request = RuntimeRequest { kubeconfig: kubeconfig(command), ..RuntimeRequest::default() };
    let outcome = wait(runtime_upgrade::abort(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    report_interrupted(command, outcome.as_ref());
    Ok(())
}

pub(super) fn roll_back(command: &Command<'_>) -> Result<(), Failure> {
    let outcome =
        wait(runtime_upgrade::roll_back(command.context, &request(command)))?.map_err(|e| Failure::of(&e))?;
    report(command, &outcome);
    Ok(())
}

/// The release to download for the argument of the command.
fn choice(named: Option<&str>, installed: ContainerdVersion) -> Result<ContainerdChoice, Failure> {
    let Some(named) = named else { return Ok(ContainerdChoice::AtLeast(installed.usual_successor())) };
    if let Some(version) = ContainerdVersion::parse_exact(named) {
        return Ok(ContainerdChoice::Exactly(version));
    }
    let invalid =
        || usage(&format!("{named:?} is not a version of containerd"), &format!("write it like {LONG_TERM}"));
    let first = ContainerdVersion::parse_exact(&format!("{named}.0")).ok_or_else(invalid)?;
    Ok(ContainerdChoice::AtLeast(
        if first.line() == installed.line() { installed } else { first }.with_fixes(),
    ))
}

fn request(command: &Command<'_>) -> RuntimeRequest {
    let flags = &command.invocation.flags;
    RuntimeRequest {
        kubeconfig: kubeconfig(command),
        losses: losses(flags),
        drain_limit: flags.duration(names::TIMEOUT).or_zero(),
        dry_run: flags.bool(names::DRY_RUN),
    }
}

/// Reports how an interrupted change has ended, if there was one.
fn report_interrupted(command: &Command<'_>, outcome: Option<&RuntimeOutcome>) {
    match outcome {
        Some(outcome) => report(command, outcome),
        None => command.report(
            "No change of containerd is in progress.\n",
            json!({ "result": "already-done", "changed": false }),
        ),
    }
}

fn report(command: &Command<'_>, outcome: &RuntimeOutcome) {
    let (result, version, text) = match outcome {
        RuntimeOutcome::Done(version) => {
            ("done", version, format!("\nThis host now runs containerd {version}.\n"))
        }
        RuntimeOutcome::NothingToDo(version) => {
            ("already-done", version, format!("This host already runs containerd {version}.\n"))
        }
        RuntimeOutcome::DryRun(version) => ("dry-run", version, NOTHING_CHANGED.to_owned()),
    };
    let changed = matches!(outcome, RuntimeOutcome::Done(_));
    command.report(&text, json!({ "result": result, "changed": changed, "containerdVersion": version }));
}

fn usage(message: &str, help: &str) -> Failure {
    Failure::invalid(Code("node.runtime-usage"), message, Some(help.into()))
}

#[cfg(test)]
mod tests {
    use ContainerdChoice::{AtLeast, Exactly};

    use super::*;

    #[test]
    fn a_line_means_its_newest_patch_release() {
        let version = |text| ContainerdVersion::parse(text).unwrap();
        for (named, installed, expected) in [
            (None, "1.6.20", Some(AtLeast(LONG_TERM))),
            (None, "2.4.2", Some(AtLeast(version("2.4.4")))),
            (Some("v2.0.7"), "1.7.28", Some(Exactly(version("2.0.7")))),
            (Some("2.4"), "2.3.9", Some(AtLeast(version("2.4.4")))),
            (Some("2.3"), "2.3.11", Some(AtLeast(version("2.3.11")))),
            (Some("2"), "2.3.9", None),
            (Some(""), "2.3.9", None),
        ] {
            assert_eq!(choice(named, version(installed)).ok(), expected, "{named:?}");
        }
    }
}
