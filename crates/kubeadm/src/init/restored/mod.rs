//! `init` on a host to which `etcd restore` has brought a backup. It puts back what was there, and derives nothing from settings.
//!
//! - The saved manifests take the place of the rendered ones (`saved_node`), with this host's name, address and user IDs (`manifests`).
//! - Files get their owners back, and the node its timers (`saved_host`).
//! - The add-ons and the Node stay as the data has them. Only an endpoint that has changed is published (`endpoint`).
//! - A practice restore holds the workloads (`workloads`).
//!
//! A drill runs the steps that write files, on a host in memory ([`write_restored_files`]).

mod endpoint;
mod manifests;
mod saved_host;
mod saved_node;
#[cfg(test)]
mod tests;
mod workloads;

use cluster::api::internal::InitConfiguration;
use cluster::kube::{ApiError, Deadline, ObjectPath, Poll};

pub use saved_host::SavedHost;
pub(super) use saved_node::SavedNode;

use super::{Init, InitError, InitRequest, external_ca};
use crate::Context;
use crate::actions::act::Executor;
use crate::actions::error::ChangeError;
use crate::actions::host::change::HostChange;
use crate::actions::kubelet::registration;
use crate::change::{Change, Run};
use crate::config::selection::Selection;
use crate::control_plane::artifacts::Artifacts;
use crate::control_plane::plan::{AuthorityKeys, Layout, Upload};
use crate::observed::node_object::is_control_plane;
use crate::observed::workload_hold::WorkloadHold;
use crate::plan::{self, Plan, RunError, Step};

const MARKING_PHASE: &str = "mark-control-plane";
/// The phases that only write files.
const FILE_PHASES: [&str; 4] = ["certs", "kubeconfig", "etcd", "control-plane"];

/// Writes the certificates, kubeconfigs, users and manifests that `init` gives a restored host, and starts nothing.
pub async fn write_restored_files(
    context: Context<'_>,
    mut config: InitConfiguration,
) -> Result<(), InitError> {
    let saved = SavedNode::load(context, &mut config)?;
    let layout =
        Layout { certificates: config.cluster.certificates_dir.clone().into(), ..Layout::of_nodes() };
    let authority_keys = AuthorityKeys::observe(context.host, &layout.certificates)?;
    // The owner of an external CA has yet to sign the kubeconfigs.
    if authority_keys == AuthorityKeys::Here {
        external_ca::detect(context, &config, &layout.kubeconfigs)?;
    }
    let (request, config) = (&InitRequest::default(), &config);
    let selection = Selection::everything().without("kubelet-start");
    let init =
        Init { context, request, config, layout, selection, authority_keys, upload: Upload::No, saved };
    let mut plan = init.plan(&init.render(&[]).await?.0, &[])?;
    plan.steps.retain(|step| FILE_PHASES.iter().any(|phase| Selection::only(phase).includes(step.phase)));
    for step in &mut plan.steps {
        step.changes.retain(|change| !matches!(change, Change::Host(HostChange::Timer(_))));
    }
    Ok(plan::run(&mut init.executor(init.forge(&plan)), &plan, None).await?)
}

impl Init<'_> {
    /// Adds the saved owners to a plan, and removes the steps that would replace restored add-ons.
    pub(super) fn adapt_plan(
        &self,
        saved: &SavedNode,
        artifacts: &Artifacts,
        plan: &mut Plan<Change>,
    ) -> Result<(), InitError> {
        let first_manifest = plan.steps.iter().position(|step| step.id.ends_with("/manifest"));
        let owners = saved.plan_owners(self.context, self.config, artifacts)?;
        if let Some(place) = first_manifest.filter(|_| !owners.changes.is_empty()) {
            plan.steps.insert(place, owners);
        }
        // The patches of this run may be newer than the backup.
        plan.steps.retain(|step| match step.phase {
            "addon/coredns" => !artifacts.coredns.log.is_empty(),
            "addon/kube-proxy" => artifacts.kube_proxy.iter().any(|made| !made.told.is_empty()),
            _ => true,
        });
        Ok(())
    }

    /// Carries out a plan that [`Self::adapt_plan`] has adapted.
    pub(super) async fn carry_out_restored(
        &self,
        saved: &SavedNode,
        run: &Run<'_>,
        executor: &mut Executor<'_>,
        (plan, artifacts): (&Plan<Change>, &Artifacts),
    ) -> Result<(), RunError<ChangeError>> {
        let marking = plan.steps.iter().position(|step| step.phase == MARKING_PHASE);
        let (start, rest) = plan.steps.split_at(marking.unwrap_or(plan.steps.len()));
        let part = |steps: &[Step<Change>]| Plan { operation: plan.operation, steps: steps.to_vec() };
        let began = self.context.clock.now();
        self.carry_out_whole(run, executor, &part(start), artifacts).await?;
        if marking.is_some() {
            // Until the kubelet has reported, the restored Node describes the lost machine.
            let (name, timeout) =
                (&self.config.node_registration.name, self.config.timeouts.kubernetes_api_call);
            registration::wait(self.context, name, began, timeout).await.map_err(failed)?;
        }

        let mut rest = part(rest);
        // The administrator may have removed the taint, and the workloads of a single node depend on that.
        if marking.is_some() && self.is_node_marked().await.map_err(failed)? {
            rest.steps.retain(|step| step.phase != MARKING_PHASE);
        }
        run.carry_out(executor, &rest).await?;
        match saved.moved_endpoint(self.config) {
            Some(url) => self.publish_endpoint(&url).await.map_err(failed),
            None => Ok(()),
        }
    }

    /// Installs the timers of the saved node. Returns `false` if the backup does not say which it had.
    pub(super) async fn restore_timers(&self) -> Result<bool, RunError<ChangeError>> {
        let Some(host) = self.saved.as_ref().and_then(|saved| saved.host.as_ref()) else { return Ok(false) };
        let client = self.api().client(self.context.host).await.map_err(failed)?;
        let hold =
            Poll::shared().retry(self.api_deadline(), async || WorkloadHold::observe(&client).await).await;
        let hold =
            hold.map_err(api_error("cannot find out whether this is a practice cluster")).map_err(failed)?;
        // A practice cluster must not alert those who watch over its original.
        host.install_timers(self.context, self.request.certificate_timers, hold.is_none());
        Ok(true)
    }

    async fn is_node_marked(&self) -> Result<bool, ChangeError> {
        let (client, name) =
            (self.api().client(self.context.host).await?, &self.config.node_registration.name);
        let find = async || client.find(&ObjectPath::collection("v1", "Node", "")?.named(name)).await;
        let node = Poll::shared().retry(self.api_deadline(), find).await;
        Ok(node.map_err(api_error("cannot read the restored Node"))?.is_some_and(|it| is_control_plane(&it)))
    }

    async fn publish_endpoint(&self, url: &str) -> Result<(), ChangeError> {
        self.context.say(format!("The cluster's endpoint is now {url}."));
        let client = self.api().client(self.context.host).await?;
        let published =
            Poll::shared().retry(self.api_deadline(), async || endpoint::publish(&client, url).await);
        published.await.map_err(api_error("cannot give kube-proxy and the Pod network the new endpoint"))
    }

    fn api_deadline(&self) -> Deadline<'static> {
        Deadline::after(self.config.timeouts.kubernetes_api_call)
    }
}

fn failed(source: ChangeError) -> RunError<ChangeError> {
    RunError::Step { step: format!("{MARKING_PHASE}/restored"), phase: MARKING_PHASE, source }
}

fn api_error(context: &'static str) -> impl FnOnce(ApiError) -> ChangeError {
    move |source| ChangeError::Api { context: context.into(), source }
}
