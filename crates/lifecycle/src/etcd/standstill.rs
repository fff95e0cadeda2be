//! Stops and starts this host's member and the components that use it, so that its data can be replaced.

use cluster::api::internal::Timeouts;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Deadline, Poll};
use cri::Runtime;
use host::service::ServiceAction;
use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::member_host::{self, EtcdMemberHost, kubelet, start_control_plane};
use kubeadm::actions::etcd::{disk, halt};
use kubeadm::actions::node::settled_notes;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node::has_control_plane;

use super::restore::RestoreError;

/// A member, whether it is a Pod or a service.
pub(super) struct Standstill<'a> {
    context: Context<'a>,
    site: &'a EtcdMemberHost,
    /// `None` if no Pod on this host is concerned. The host may then lack a kubelet.
    runtime: Option<Runtime>,
}

impl<'a> Standstill<'a> {
    /// Changes nothing.
    pub async fn prepare(context: Context<'a>, site: &'a EtcdMemberHost) -> Result<Self, RestoreError> {
        disk::require_mounted(context.host)?;
        let has_pods = site.service().is_none() || has_control_plane(context.host);
        Ok(Self { context, site, runtime: if has_pods { Some(site.runtime().await?) } else { None } })
    }

    /// Stops the kubelet. Its containers keep running.
    pub fn begin(&self) -> Result<(), RestoreError> {
        self.kubelet(ServiceAction::Stop)
    }

    /// Stops the control plane, and then the member.
    pub async fn stop(&self, disruption: &Disruption) -> Result<(), RestoreError> {
        if let Some(runtime) = &self.runtime {
            disruption.end_pods(runtime, &Component::ALL).await?;
        }
        Ok(self.site.service().map_or(Ok(()), |service| service.stop(self.context.host, disruption))?)
    }

    /// Keeps the member and its control plane from starting until [`Self::release`], also at a boot.
    pub fn hold(&self) -> Result<(), RestoreError> {
        let kubelet = self.runtime.as_ref().map(|_| "kubelet");
        let services: Vec<&str> = kubelet.into_iter().chain(self.site.service().map(|it| it.name)).collect();
        Ok(halt::mark(self.context, &services)?)
    }

    /// Lets a halted member start again. Call it once the former data is out of the way, or the restore is given up.
    pub fn release(&self) -> Result<(), RestoreError> {
        Ok(halt::release(self.context)?)
    }

    /// Keeps the member from founding a cluster when it starts without data. It joins these members, if some are given.
    pub fn expect_cluster(&self, members: Option<&str>) -> Result<(), RestoreError> {
        let mut arguments = vec![("initial-cluster-state", "existing")];
        arguments.extend(members.map(|members| ("initial-cluster", members)));
        if let Some(service) = self.site.service() {
            return Ok(service.set_arguments(self.context.host, &arguments)?);
        }
        member_host::set_arguments(self.context.host, &arguments)?;
        let change = |text: &str| Some(Manifest::parse(text, Component::Etcd)?.with_arguments(&arguments));
        Ok(settled_notes::follow(self.context, &Component::Etcd.manifest(), change)?)
    }

    /// Starts whatever is stopped, unless the member is halted.
    pub fn end(&self) -> Result<(), RestoreError> {
        if halt::is_marked(self.context) {
            return Ok(());
        }
        let kubelet = self.kubelet(ServiceAction::Start);
        if let Some(service) = self.site.service() {
            self.context.host.service(ServiceAction::Start, service.name)?;
        }
        kubelet
    }

    /// Like [`Self::end`], and waits until the member and the control plane are healthy.
    pub async fn end_in_health(&self) -> Result<(), RestoreError> {
        if let Some(service) = self.site.service() {
            self.end()?;
            let own = access::client(self.context.host)?.at(std::slice::from_ref(&self.site.client_url));
            let deadline = Deadline::after(Timeouts::default().control_plane_component_health_check);
            Poll::local().retry(deadline, async || own.members().await).await?;
            service.release(self.context.host)?;
        }
        if self.runtime.is_some() {
            start_control_plane(self.context).await?;
        }
        Ok(())
    }

    fn kubelet(&self, action: ServiceAction) -> Result<(), RestoreError> {
        if self.runtime.is_some() {
            kubelet(self.context, action)?;
        }
        Ok(())
    }
}
