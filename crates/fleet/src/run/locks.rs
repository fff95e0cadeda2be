//! Locks the hosts and their cluster for one run.

use crate::FleetError;
use crate::connection::agent::HEARTBEAT_INTERVAL;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::connection::interrupt::Deferral;
use crate::connection::{Connection, require_free};
use crate::observed::{FleetState, member};
use host::parallel::in_parallel;
use lifecycle::agent::requests::{LockCluster, LockHost};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};

/// Keeps the locks alive until it is dropped. If this process dies, the hosts notice the missing heartbeat.
/// Meanwhile, Ctrl-C only asks the run to end, so the run has to call `interrupt::check` at its safe points.
#[derive(Debug)]
pub struct Hold {
    stop: Sender<()>,
    heartbeats: Option<JoinHandle<()>>,
    _ctrl_c: Deferral,
}

impl Drop for Hold {
    /// Waits for the thread, because it shares the connections, and their sessions have to end with the [`Fleet`].
    fn drop(&mut self) {
        let _ = self.stop.send(());
        let _ = self.heartbeats.take().map(JoinHandle::join);
    }
}

impl Fleet<'_> {
    /// Locks all hosts and the cluster. `holder` is the description of this run that other runs see.
    pub fn hold(&self, seen: &FleetState, holder: &str) -> Result<Hold, FleetError> {
        let ctrl_c = Deferral::begin()?;
        // Heartbeats begin first: a locked host must not give up while the others are still being locked.
        let (stop, end) = mpsc::channel();
        let connections = self.connections.clone();
        let heartbeats = thread::Builder::new().spawn(move || {
            while end.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                connections.values().for_each(Connection::beat);
            }
        });
        let hold =
            Hold { stop, heartbeats: Some(heartbeats.map_err(FleetError::NoClient)?), _ctrl_c: ctrl_c };
        let take = |connection: &&Connection| {
            require_free(connection.query(&LockHost { holder: holder.into() })?, &connection.name)
        };
        // Every run locks the same machine first, whatever its name in the file, so one of two competing runs gets all
        // hosts. Control-plane nodes are preferred, because a run may leave out workers.
        let identity = |connection: &&Connection| {
            seen.hosts
                .get(&connection.name)
                .map(|(facts, _)| (!facts.is_control_plane, facts.identity.iter().max()))
        };
        let mut connections: Vec<&Connection> = self.connections.values().collect();
        connections.sort_by_key(identity);
        if let Some((first, others)) = connections.split_first() {
            take(first)?;
            all(in_parallel(others, PARALLEL_QUERIES, take))?;
        }
        // If no nodes were listed, the cluster lock is not needed.
        if let Some(member) = member(self.file, &seen.hosts).filter(|_| !seen.nodes.is_empty()) {
            self.reserve(&member.name, holder)?;
        }
        Ok(hold)
    }

    /// Takes the cluster lock through a control-plane node. That also excludes runs whose file lists other hosts.
    pub fn reserve(&self, member: &str, holder: &str) -> Result<(), FleetError> {
        let Some(connection) = self.connections.get(member) else { return Ok(()) };
        require_free(connection.query(&LockCluster { holder: holder.into() })?, "the cluster")
    }
}
