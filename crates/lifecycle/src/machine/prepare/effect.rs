//! Performs steps, and lets containerd and apt judge the files that were written for them. A file that fails is put back.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::service::{Query, ServiceAction};
use host::{Diagnostic, Host, Observe};
use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::{doing, write_file};
use kubeadm::actions::host::replacement::is_private;
use kubeadm::actions::node::containerd::{CONFIG, Unfit, effect};
use kubeadm::actions::packages::renewal::renew_expired_key;

use super::earlier::Earlier;
use super::facts::{CONTAINERD, Facts};
use super::runtime;
use super::step::Step;

/// It is beside the configuration, because imports may be relative.
const DRAFT: &str = "/etc/containerd/.kubewright-draft";
/// The exit status of all errors of apt.
const APT_ERROR: i32 = 100;

/// Lets an installed containerd judge its new configuration before anything changes.
pub(super) fn try_out(host: &dyn Host, facts: &Facts, steps: &[Step]) -> Result<(), PrepareError> {
    let needs = steps
        .iter()
        .find_map(|step| if let Step::ConfigureRuntime(needs) = step { Some(needs) } else { None });
    let is_replaced = steps.iter().filter_map(Step::file).any(|path| path.ends_with(CONTAINERD));
    let (Some(needs), Some(found), false) = (needs, host.read_lossy(Path::new(CONFIG))?, is_replaced) else {
        return Ok(());
    };
    let wanted = needs.adapt(&found).map_err(unfit)?;
    host.write_file(&FileSpec::new(Path::new(DRAFT), 0o600, wanted.as_bytes()))?;
    let judged = effect::check(host, Path::new(DRAFT), !facts.is_in_use);
    host.remove_file(Path::new(DRAFT))?;
    judged.map_err(|fault| match fault {
        Unfit::Effect { reason, help } => {
            unfit(Unfit::Effect { reason: reason.replace(DRAFT, CONFIG), help })
        }
        other => unfit(other),
    })
}

/// Performs the steps in order.
pub(super) async fn perform(
    context: Context<'_>,
    facts: &Facts,
    steps: &[Step],
    earlier: &mut Earlier,
) -> Result<(), PrepareError> {
    let host = context.host;
    let (mut of_apt, mut of_runtime) = (Former::default(), Former::default());
    for step in steps {
        context.tell(doing(&step.sentence()));
        match (step, step.file()) {
            (_, Some(path)) if path.starts_with("/etc/apt") => {
                of_apt.add(host, path)?;
                step.perform(context, earlier)?;
                if let Err(error) = apt_sources(host) {
                    return of_apt.put_back(host).and(Err(error));
                }
            }
            (_, Some(path))
                if path == Path::new(CONFIG)
                    || path.parent().is_some_and(|it| it.ends_with("containerd.service.d")) =>
            {
                of_runtime.add(host, path)?;
                step.perform(context, earlier)?;
            }
            (Step::StartRuntime(_), _) if !of_runtime.0.is_empty() => {
                if let Err(error) = start_containerd(context, facts, step, earlier).await {
                    of_runtime.put_back(host)?;
                    // It may have failed with the former file too.
                    let _ = host.service(ServiceAction::Restart, CONTAINERD);
                    return Err(error);
                }
            }
            (Step::StartRuntime(_), _) => {
                step.perform(context, earlier)?;
                // The checks at the end report a runtime that does not respond.
                let _ = runtime::await_answer(facts).await;
            }
            (Step::Install { manager, .. }, _) => {
                renew_expired_key(context, *manager).await?;
                step.perform(context, earlier)?;
            }
            _ => step.perform(context, earlier)?,
        }
    }
    Ok(())
}

async fn start_containerd(
    context: Context<'_>,
    facts: &Facts,
    step: &Step,
    earlier: &mut Earlier,
) -> Result<(), PrepareError> {
    effect::check(context.host, Path::new(CONFIG), !facts.is_in_use).map_err(unfit)?;
    step.perform(context, earlier)?;
    runtime::await_answer(facts).await.map_err(|e| {
        unfit(Unfit::Effect {
            reason: format!("containerd does not serve kubelets with it: {}", Diagnostic::of(&e).one_line()),
            help: "its log names the setting: journalctl --unit containerd --grep 'failed to load'".into(),
        })
    })
}

fn unfit(reason: Unfit) -> PrepareError {
    PrepareError::RuntimeConfig { path: CONFIG.into(), reason }
}

/// The URLs of apt's repositories, in whichever file and form they are written. Empty without apt.
pub(crate) fn apt_sources(host: &dyn Observe) -> Result<Vec<String>, PrepareError> {
    match host.query(Query::AptSources) {
        Ok(answer) if answer.code == Some(APT_ERROR) => {
            Err(PrepareError::Sources { said: answer.stderr.lines().collect::<Vec<_>>().join(" ") })
        }
        answer => Ok(answer.iter().flat_map(|it| it.stdout.lines()).map(str::to_owned).collect()),
    }
}

/// Files as they were before this run. The record has them as they were before the first.
#[derive(Default)]
struct Former(Vec<(PathBuf, u32, Option<Vec<u8>>)>);

impl Former {
    fn add(&mut self, host: &dyn Observe, path: &Path) -> Result<(), PrepareError> {
        let is_secret = host.info(path)?.is_some_and(|file| is_private(file.mode));
        self.0.push((path.into(), if is_secret { 0o600 } else { 0o644 }, host.read(path)?));
        Ok(())
    }

    fn put_back(&self, host: &dyn Host) -> Result<(), PrepareError> {
        self.0.iter().rev().try_for_each(|(path, mode, content)| match content {
            Some(content) => write_file(host, path, *mode, content),
            None => Ok(host.remove_file(path).map(drop)?),
        })
    }
}
