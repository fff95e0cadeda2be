//! Errors of test clusters.

use std::io;
use std::path::PathBuf;

use super::spec::IpFamilies;
use super::template::TemplateError;
use crate::components::ComponentsError;
use crate::machine::{ClaimError, DownError, ExecError, LabError, NameError, OdditiesError};

/// A failure to create or query a test cluster.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// A machine name is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
    /// The lab does not know the cluster or the machine.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// The host cannot be inspected.
    #[error(transparent)]
    Oddities(#[from] OdditiesError),
    /// The components cannot be provided.
    #[error(transparent)]
    Components(#[from] ComponentsError),
    /// The images cannot be imported.
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// Machines can't be made.
    #[error(transparent)]
    Claim(#[from] ClaimError),
    /// An earlier cluster cannot be removed.
    #[error(transparent)]
    Down(#[from] DownError),
    /// A command inside a machine failed.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// A file of the cluster can't be read or written.
    #[error("{path} can't be read or written")]
    Io { path: PathBuf, source: io::Error },
    /// A cluster with this name and other settings exists.
    #[error(
        "the cluster {name} already exists, with other settings (version {version}, {families:?}, {etcd_hosts} etcd \
         machines); remove it with \"down\", or choose another name"
    )]
    Differs {
        name: String,
        /// The Kubernetes version of the existing cluster.
        version: String,
        /// The IP families of the existing cluster.
        families: IpFamilies,
        /// The number of etcd machines of the existing cluster.
        etcd_hosts: u8,
    },
    /// A cluster needs a control plane.
    #[error("the cluster {name} has no control-plane machine; it needs at least one")]
    NoControlPlane { name: String },
    /// A command printed unexpected output.
    #[error("\"{command}\" printed something else than expected: {found}")]
    Unexpected { command: String, found: String },
    /// A wait timed out.
    #[error("after {seconds} s still waiting for {awaited}: {state}")]
    TimedOut {
        /// What was waited for.
        awaited: String,
        seconds: u64,
        /// The last state that was observed.
        state: String,
    },
}
