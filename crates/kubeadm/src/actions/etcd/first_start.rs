//! Founds the etcd of a cluster that others may join, before the kubelet starts it.
//!
//! Only a member's first start needs `--initial-cluster-state=new`, which is [dangerous](super::founding) ever after. Changing the
//! manifest later would restart the control plane. So that start happens in a container of its own. Only if it fails there, the kubelet
//! makes it, and [`finish`] pays for that restart.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use cri::{CgroupDriver, Limits, Program, Runtime};
use host::{Diagnostic, Host, KeepTop};
use tokio::time::sleep;

use super::founding::{MemberArguments, found_no_cluster};
use super::member_host::{DATA, stored_members};
use super::separate_log::SeparateLog;
use crate::actions::act::Executor;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::disruption::Disruption;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::components::{health, trial};
use crate::actions::error::ChangeError;
use crate::actions::host::etcd_user;
use crate::observed::manifest::Manifest;
use crate::{Context, Event};

/// A single member elects itself within a second.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The data is written here, below the data directory, and gets its place only when it is whole.
pub(crate) const STAGING: &str = "first-start";

/// What the first start needs besides the manifest.
#[derive(Clone, Debug)]
pub struct FirstStart {
    /// The socket of the container runtime.
    pub cri_socket: String,
    /// The kubelet's cgroup driver, for a runtime that names none.
    pub cgroup_driver: Option<CgroupDriver>,
    /// The directory with the cluster's certificates.
    pub certificates: PathBuf,
}

/// Does nothing if the member has data. If etcd does not start, the manifest stays, and the kubelet's attempt shows the cause.
pub(super) async fn perform(
    context: Context<'_>,
    api: &ApiAccess,
    wanted: &FirstStart,
) -> Result<(), ChangeError> {
    let host = context.host;
    let Some(manifest) = Manifest::read(host, Component::Etcd)? else { return Ok(()) };
    let Some(directory) = manifest.file("data-dir") else { return Ok(()) };
    let (data, staging) = (directory.join(DATA), directory.join(STAGING));
    if host.info(&data)?.is_some() {
        return Ok(());
    }
    let started = match trial::program(Component::Etcd.name(), manifest.pod()) {
        Some(mut program) if SeparateLog::of(&manifest).is_none() => {
            program.command.push(format!("--data-dir={}", staging.display()));
            (program.sees, program.changes) = (vec![wanted.certificates.clone()], vec![directory.clone()]);
            start(host, api, wanted, &program, &staging).await?
        }
        _ => Err("its Pod has an unusual command".into()),
    };
    match started {
        // The manifest comes first: a run that is killed in between finds no data, and begins again.
        Ok(()) => {
            found_no_cluster(host)?;
            host.rename(&staging.join(DATA), &data)?;
            etcd_user::observe(host)?.map_or(Ok(()), |user| etcd_user::give_data(host, &directory, user))?;
        }
        Err(reason) => context
            .tell(Event::detail(1, format!("[etcd] the kubelet starts etcd for the first time: {reason}"))),
    }
    Ok(host.remove_tree(&staging, KeepTop::Remove)?)
}

/// Restarts the member that the kubelet has founded, so that it never founds another cluster.
pub(super) async fn finish(run: &Executor<'_>, pods: &StaticPodHost) -> Result<(), ChangeError> {
    let context = run.progress.context;
    let manifest = Manifest::read(context.host, Component::Etcd)?;
    if manifest.is_none_or(|it| MemberArguments::of(&it) == MemberArguments::Final) {
        return Ok(());
    }
    context.say("[etcd] Restarting etcd with --initial-cluster-state=existing");
    let disruption = Disruption::exempt(run.permit()?)?;
    found_no_cluster(context.host)?;
    pods.restart_pods(context, &disruption, &run.api, &[Component::Etcd]).await
}

/// Runs etcd until it has founded its cluster in `staging`. The inner error says why it has not. Afterwards, etcd is known to have stopped.
async fn start(
    host: &dyn Host,
    api: &ApiAccess,
    wanted: &FirstStart,
    program: &Program,
    staging: &Path,
) -> Result<Result<(), String>, ChangeError> {
    let failed =
        |source| ChangeError::Runtime { context: "cannot start etcd for the first time".into(), source };
    let target = health::target(host, Path::new(MANIFESTS_DIR), Component::Etcd, "")?;
    let runtime = match Runtime::connect(&wanted.cri_socket, Limits::default()).await {
        Ok(runtime) => runtime,
        Err(e) => return Ok(Err(Diagnostic::of(&e).one_line())),
    };
    // This ends the etcd of a killed run.
    let workbench = match runtime.workbench(trial::POD, Path::new(trial::LOGS), wanted.cgroup_driver).await {
        Ok(workbench) => workbench,
        Err(e) => return Ok(Err(Diagnostic::of(&e).one_line())),
    };
    host.remove_tree(staging, KeepTop::Remove)?;
    let founded = async {
        // `reset` reads the members from the database, which etcd writes a moment after its log.
        while !health::is_healthy(&target, api, host).await || stored_members(host, staging).is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    };
    let outcome = tokio::select! {
        () = founded => Ok(()),
        ended = workbench.run(program, START_TIMEOUT) => Err(match ended {
            Ok(ended) => format!("it exited with {}", ended.exit_code),
            Err(e) => Diagnostic::of(&e).one_line(),
        }),
    };
    workbench.remove().await.map_err(failed)?;
    trial::clear(host);
    Ok(outcome)
}
