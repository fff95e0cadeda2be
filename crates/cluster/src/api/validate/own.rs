//! Rules that only `kubewright` applies, for input that kubeadm accepts but misinterprets.

use crate::api::endpoint::{join_host_port, port_without_brackets};
use crate::api::error::ConfigError;
use crate::api::finding::{Field, Kind};
use crate::api::load::InitDraft;

impl InitDraft {
    /// Refuses an IPv6 address that is followed by a port without brackets, which makes the port part of the
    /// address. Call this before completing the draft, because that adds brackets and a port.
    pub fn check_brackets(&self) -> Result<(), ConfigError> {
        let endpoint = &self.cluster.control_plane_endpoint;
        let Some((address, port)) = port_without_brackets(endpoint) else { return Ok(()) };
        let (with_port, whole) = (join_host_port(address, port), join_host_port(endpoint, "6443"));
        let detail =
            format!("write {with_port} if {port} is the port, or {whole} if it is part of the address");
        let field = Field::root(Kind::Cluster).child("controlPlaneEndpoint");
        self.origin.judge(Vec::new(), vec![field.invalid(endpoint, detail)])
    }
}
