//! Founds the etcd of a cluster that others may join, before the kubelet starts it.
//!
//! Only a member's first start needs `--initial-cluster-state=new`, which is [dangerous](super::founding) ever after. Changing the
//! manifest later would restart the control plane. So that start happens in a container of its own.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Deadline, Poll};
use cri::{CgroupDriver, Limits, Program, Runtime};
use host::{Diagnostic, Host, KeepTop};

use super::founding::found_no_cluster;
use super::member_host::DATA;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::{health, trial};
use crate::actions::error::ChangeError;
use crate::actions::host::etcd_user;
use crate::observed::manifest::Manifest;
use crate::{Context, Event};

/// A single member elects itself within a second.
const START_TIMEOUT: Duration = Duration::from_secs(20);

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
    if host.info(&directory.join(DATA))?.is_some() {
        return Ok(());
    }
    // A patch may mount the directory at another path, or bring files that this container lacks.
    let program = trial::program(Component::Etcd.name(), manifest.pod())
        .filter(|_| manifest.argument("data-dir").map(Path::new) == Some(&directory))
        .map(|it| Program {
            sees: vec![wanted.certificates.clone()],
            changes: vec![directory.clone()],
            ..it
        });
    let started = match program {
        Some(program) => start(host, api, wanted, &program).await?,
        None => Err("its data directory is mounted at another path".into()),
    };
    if let Err(reason) = started {
        host.remove_tree(&directory.join(DATA), KeepTop::Remove)?;
        context.tell(Event::warning(format!(
            "until this node's first upgrade, its etcd founds a new cluster if its data is lost, because it did not start outside its Pod: {reason}"
        )));
        return Ok(());
    }
    etcd_user::observe(host)?.map_or(Ok(()), |user| etcd_user::give_data(host, &directory, user))?;
    Ok(found_no_cluster(host)?)
}

/// Runs etcd until it is healthy. The inner error says why it has not become so. Afterwards, etcd is known to have stopped.
async fn start(
    host: &dyn Host,
    api: &ApiAccess,
    wanted: &FirstStart,
    program: &Program,
) -> Result<Result<(), String>, ChangeError> {
    let failed =
        |source| ChangeError::Runtime { context: "cannot start etcd for the first time".into(), source };
    let target = health::target(host, Path::new(MANIFESTS_DIR), Component::Etcd, "")?;
    let runtime = Runtime::connect(&wanted.cri_socket, Limits::default()).await.map_err(failed)?;
    let workbench = match runtime.workbench(trial::POD, Path::new(trial::LOGS), wanted.cgroup_driver).await {
        Ok(workbench) => workbench,
        Err(e) => return Ok(Err(Diagnostic::of(&e).one_line())),
    };
    let healthy = async {
        let mut poll = Poll::local();
        while !health::is_healthy(&target, api, host).await {
            poll.pause(Deadline::after(START_TIMEOUT)).await;
        }
    };
    let outcome = tokio::select! {
        () = healthy => Ok(()),
        ended = workbench.run(program, START_TIMEOUT) => Err(match ended {
            Ok(ended) => format!("it exited with {}", ended.exit_code),
            Err(e) => Diagnostic::of(&e).one_line(),
        }),
    };
    workbench.remove().await.map_err(failed)?;
    trial::clear(host);
    // Another etcd may have answered on that port.
    let has_data = program.changes.iter().all(|directory| host.exists(&directory.join(DATA)));
    Ok(outcome.and_then(|()| if has_data { Ok(()) } else { Err("it has written no data".into()) }))
}
