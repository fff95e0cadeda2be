//! The machines on which runs are killed. They are recreated for each round, except for those that the rounds share.

use std::path::Path;
use std::time::Duration;

use dev::cluster::kubeadm_config::{Init, PATH, render_init};
use dev::cluster::{Cluster, ClusterError, ClusterSpec, JoinTicket, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine, MachineCommand, Oddities, Stage};
use lab::cluster::TestCluster as _;

use crate::error::Error;
use crate::fixture::Removal;

const CLUSTER: &str = "kills";
/// Long enough for a run on a busy host.
const RUN_TIMEOUT: Duration = Duration::from_secs(400);

/// The operation that is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// `init`, which also uploads certificates.
    Init,
    /// `join` of a worker.
    Join,
    /// `join` of a second control-plane node, with uploaded certificates.
    ControlPlaneJoin,
    /// `certs renew all`.
    Renew,
}

impl Operation {
    pub const ALL: [Self; 4] = [Self::Init, Self::Join, Self::ControlPlaneJoin, Self::Renew];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Init => "init",
            Self::Join => "join",
            Self::ControlPlaneJoin => "control-plane-join",
            Self::Renew => "renew",
        }
    }

    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Init => &["kubeadm", "init", "--config", PATH, "--upload-certs"],
            Self::Join | Self::ControlPlaneJoin => &["kubeadm", "join", "--config", PATH],
            Self::Renew => &["kubeadm", "certs", "renew", "all"],
        }
    }

    /// The machine on which the operation runs.
    fn place(self) -> &'static str {
        match self {
            Self::Init | Self::Renew => "cp1",
            Self::Join => "w1",
            Self::ControlPlaneJoin => "cp2",
        }
    }
}

/// What follows a killed run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Sequel {
    /// The same command again.
    Again,
    /// The same command again, after the record of the first run was deleted. The run must find its position from the actual state.
    AgainWithoutRecord,
    /// `undo`.
    Undo,
}

/// The machines and settings that all rounds of a campaign share.
pub struct Arena<'a> {
    lab: &'a Lab,
    set: &'a ComponentSet,
    spec: ClusterSpec,
    operation: Operation,
    sequel: Sequel,
    /// The credentials for `join`.
    ticket: Option<JoinTicket>,
    /// The host as it was at the start. Its free disk space changes, but all rounds must get the same configuration.
    oddities: Oddities,
    _removal: Removal,
}

/// A round's machines, on which nothing has been run yet.
pub struct Round<'a> {
    /// The cluster, or its machines.
    pub cluster: Cluster<'a>,
    /// The machine on which the operation runs.
    pub machine: Machine,
    operation: Operation,
}

impl<'a> Arena<'a> {
    /// Prepares what all rounds of an operation share: a control plane, unless the operation is `init`.
    pub fn prepare(
        lab: &'a Lab,
        set: &'a ComponentSet,
        program: &Path,
        operation: Operation,
        sequel: Sequel,
    ) -> Result<Self, Error> {
        let spec = ClusterSpec {
            control_planes: if operation == Operation::ControlPlaneJoin { 2 } else { 1 },
            workers: u8::from(operation == Operation::Join),
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.to_path_buf()))
        };
        let (removal, mut ticket) = (Removal::of(lab, &spec.name), None);
        if operation != Operation::Init {
            let cluster = Cluster::up_anew(lab, set, &spec, &mut |_: &str| {})?;
            cluster.init()?;
            cluster.claim().reached(cluster.first()?, Stage::Member).map_err(ClusterError::from)?;
            if operation != Operation::Renew {
                ticket = Some(cluster.join_ticket(operation == Operation::ControlPlaneJoin)?);
            }
        }
        let oddities = Oddities::observe(&lab.dirs().state).map_err(ClusterError::from)?;
        Ok(Self { lab, set, spec, operation, sequel, ticket, oddities, _removal: removal })
    }

    /// Returns the machines for a round, in their state before the operation.
    pub fn round(&self) -> Result<Round<'a>, Error> {
        let (lab, set, spec) = (self.lab, self.set, &self.spec);
        if self.operation == Operation::Init {
            let cluster = Cluster::up_anew(lab, set, spec, &mut |_: &str| {})?;
            let machine = cluster.first()?.clone();
            let config = render_init(&Init {
                machine: machine.identity(),
                version: &set.version,
                families: spec.families,
                oddities: &self.oddities,
            });
            machine.write_file(PATH, config.as_bytes(), 0o600)?;
            return Ok(Round { cluster, machine, operation: self.operation });
        }
        // The lab has not recorded the joining machine as a member, so `up` recreates it.
        let cluster = Cluster::up(lab, set, spec, &mut |_: &str| {})?;
        let machine = cluster.machine(self.operation.place())?;
        if let Some(ticket) = &self.ticket {
            cluster.kubectl(&["delete", "node", machine.name(), "--ignore-not-found"])?;
            cluster.kubectl(&["delete", "certificatesigningrequests", "--all"])?;
            let key = ticket.certificate_key.as_deref();
            cluster.write_join_config(&machine, cluster.discovery_by(ticket)?, key)?;
        }
        Ok(Round { cluster, machine, operation: self.operation })
    }

    pub fn operation(&self) -> Operation {
        self.operation
    }

    pub fn sequel(&self) -> Sequel {
        self.sequel
    }
}

impl Round<'_> {
    pub fn operation(&self) -> Operation {
        self.operation
    }

    /// Resets a joined control-plane node, so that etcd does not wait for a member whose machine is gone in the next round.
    pub fn leave(&self) -> Result<(), Error> {
        if self.operation == Operation::ControlPlaneJoin {
            self.machine.command(&["kubeadm", "reset", "--force"]).timeout(RUN_TIMEOUT).succeed()?;
        }
        Ok(())
    }

    /// The command that is killed and then repeated.
    pub fn command(&self) -> MachineCommand<'_> {
        self.machine.command(self.operation.arguments()).timeout(RUN_TIMEOUT)
    }
}
