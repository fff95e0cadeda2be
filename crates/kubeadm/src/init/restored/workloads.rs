//! The first `init` on restored data: holds the workloads of a practice restore, and ends a hold that other data has brought along.
//!
//! A hold needs the API server, which only the kubelet can start, and the kubelet would start the restored Pods of its node at once.
//! So the kubelet first gets a kubeconfig that leads nowhere. The controller manager and the scheduler have no manifests until later.
//! The restore's order is removed last, so a run that is killed before then begins the same way again.

use std::path::PathBuf;

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{Deadline, Poll};
use host::Host;
use host::service::ServiceAction;

use crate::actions::act::Executor;
use crate::actions::certificates::kubeconfig;
use crate::actions::cluster::workload_hold;
use crate::actions::error::ChangeError;
use crate::actions::etcd::alarm;
use crate::actions::kubelet::change::KubeletChange;
use crate::change::{Change, Run};
use crate::control_plane::artifacts::Artifacts;
use crate::init::Init;
use crate::network;
use crate::observed::restored::{self, Workloads};
use crate::observed::workload_hold::WorkloadHold;
use crate::plan::{Plan, RunError, Step};

const KUBELET_PHASE: &str = "kubelet-start";
const WAITING_PHASE: &str = "wait-control-plane";
const KUBELET_FILE: &str = "kubelet.conf";
/// No API server listens here.
const NOWHERE: &str = "https://127.0.0.1:1";

impl Init<'_> {
    /// Carries out the plan, and what a restore has ordered for its workloads.
    pub(in crate::init) async fn carry_out_whole(
        &self,
        run: &Run<'_>,
        executor: &mut Executor<'_>,
        plan: &Plan<Change>,
        artifacts: &Artifacts,
    ) -> Result<(), RunError<ChangeError>> {
        match Workloads::observe(self.context).map_err(failed)? {
            None => run.carry_out(executor, plan).await,
            Some(Workloads::Start) => {
                run.carry_out(executor, plan).await?;
                self.release_workloads().await.map_err(failed)
            }
            Some(Workloads::Hold) => {
                let (kubeconfig, server) = self.kubelet_kubeconfig(artifacts).map_err(failed)?;
                let [files, mut start, rest] = split(plan).map_err(failed)?;
                let healthy = KubeletChange::Healthy {
                    address: artifacts.kubelet.health_address(),
                    port: artifacts.kubelet.health_port(),
                    limit: self.config.timeouts.kubelet_health_check,
                };
                start.steps.push(kubelet_step("healthy", healthy));
                let restart = kubelet_step("restart", KubeletChange::Service(ServiceAction::Restart));

                run.carry_out(executor, &files).await?;
                set_server(self.context.host, kubeconfig.clone(), NOWHERE).map_err(failed)?;
                run.carry_out(executor, &start).await?;
                self.hold_workloads().await.map_err(failed)?;
                set_server(self.context.host, kubeconfig, server).map_err(failed)?;
                run.carry_out(executor, &Plan { operation: plan.operation, steps: vec![restart] }).await?;
                self.forget_order().map_err(failed)?;
                run.carry_out(executor, &rest).await
            }
        }
    }

    /// The path of the kubelet's kubeconfig, and the server that it is to have.
    fn kubelet_kubeconfig<'a>(&self, artifacts: &'a Artifacts) -> Result<(PathBuf, &'a str), ChangeError> {
        let mut servers = KUBECONFIG_FILES.iter().zip(&artifacts.kubeconfig_servers);
        let (spec, server) = servers.find(|(spec, _)| spec.file == KUBELET_FILE).ok_or_else(lacks_phases)?;
        Ok((self.layout.kubeconfigs.join(spec.file), server))
    }

    async fn hold_workloads(&self) -> Result<(), ChangeError> {
        let (context, timeouts) = (self.context, &self.config.timeouts);
        // `admin.conf` may need a new binding, which a webhook could refuse.
        let client = self.api().super_administrator(context.host).await?;
        let deadline = Deadline::after(timeouts.control_plane_component_health_check);
        let listed = Poll::shared().retry(deadline, async || network::namespaces(&client).await);
        let (listed, ()) = tokio::join!(listed, alarm::end_inherited(context));
        let mut plugin = listed.map_err(|source| ChangeError::Api {
            context: "the restored API server does not respond".into(),
            source,
        })?;
        plugin.own.insert(KUBE_SYSTEM.into());
        let hold = WorkloadHold {
            exempt_namespaces: plugin.own.into_iter().collect(),
            exempt_prefixes: plugin.prefixes_in_default.into_iter().collect(),
        };
        workload_hold::place(context, &client, &hold, timeouts.kubernetes_api_call).await
    }

    async fn release_workloads(&self) -> Result<(), ChangeError> {
        let client = self.api().client(self.context.host).await?;
        workload_hold::release(self.context, &client, self.config.timeouts.kubernetes_api_call).await?;
        self.forget_order()
    }

    fn forget_order(&self) -> Result<(), ChangeError> {
        Ok(self.context.host.remove_file(&restored::workloads_order(self.context)).map(drop)?)
    }
}

/// The steps before the kubelet starts, those that start it, and the rest.
fn split(plan: &Plan<Change>) -> Result<[Plan<Change>; 3], ChangeError> {
    let first_of = |phase: &str| plan.steps.iter().position(|step| step.phase == phase);
    let (start, rest) = first_of(KUBELET_PHASE).zip(first_of(WAITING_PHASE)).ok_or_else(lacks_phases)?;
    Ok([0..start, start..rest, rest..plan.steps.len()]
        .map(|range| Plan { operation: plan.operation, steps: plan.steps[range].to_vec() }))
}

fn kubelet_step(what: &str, change: KubeletChange) -> Step<Change> {
    Step::one(format!("{KUBELET_PHASE}/{what}"), KUBELET_PHASE, Change::Kubelet(change))
}

fn set_server(host: &dyn Host, path: PathBuf, server: &str) -> Result<(), ChangeError> {
    let Some(text) = host.read_text(&path)? else {
        return Err(ChangeError::Missing { path, made_by: "kubeadm init phase kubeconfig kubelet" });
    };
    let mut file = Kubeconfig::parse(&text)
        .map_err(|e| ChangeError::Content { path: path.clone(), reason: e.to_string() })?;
    file.clusters.values_mut().for_each(|cluster| cluster.set_server(server));
    kubeconfig::write(host, &path, &file)
}

fn lacks_phases() -> ChangeError {
    ChangeError::Refused {
        reason: format!(
            "a practice restore cannot hold the workloads without the phases {KUBELET_PHASE} and {WAITING_PHASE}"
        ),
        help: "remove them from skipPhases".into(),
    }
}

fn failed(error: impl Into<ChangeError>) -> RunError<ChangeError> {
    RunError::Step { step: format!("{WAITING_PHASE}/workloads"), phase: WAITING_PHASE, source: error.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    fn plan(phases: &[&'static str]) -> Plan<Change> {
        let step = |phase: &&'static str| Step { id: String::new(), phase, changes: Vec::new() };
        Plan { operation: "init", steps: phases.iter().map(step).collect() }
    }

    #[test]
    fn the_hold_comes_between_the_start_of_the_kubelet_and_that_of_the_controllers() {
        let whole = plan(&["control-plane", KUBELET_PHASE, KUBELET_PHASE, WAITING_PHASE, "addon", "addon"]);
        assert_eq!(split(&whole).unwrap().map(|part| part.steps.len()), [1, 2, 3]);
        assert!(split(&plan(&["control-plane", KUBELET_PHASE, "addon"])).is_err());
        assert!(KUBECONFIG_FILES.iter().any(|spec| spec.file == KUBELET_FILE));
    }

    #[test]
    fn an_order_that_is_damaged_holds_the_workloads() {
        Testbed::new(FakeHost::ready()).run(async |context| {
            assert_eq!(Workloads::observe(context).unwrap(), None);
            let path = restored::workloads_order(context);
            context.host.create_directories(path.parent().unwrap(), 0o700).unwrap();
            let orders = [Workloads::Start, Workloads::Hold].map(|order| (order.word(), order));
            for (text, expected) in orders.into_iter().chain([("", Workloads::Hold)]) {
                context.host.write_file(&host::files::FileSpec::new(&path, 0o600, text.as_bytes())).unwrap();
                assert_eq!(Workloads::observe(context).unwrap(), Some(expected));
            }
        });
    }
}
