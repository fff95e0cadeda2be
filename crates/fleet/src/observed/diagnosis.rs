//! Runs `doctor` on hosts. Changes nothing.

use std::collections::BTreeMap;

use host::Explain;
use host::parallel::in_parallel;
use lifecycle::doctor::requests::Diagnose;
use lifecycle::doctor::{Findings, HostDiagnosis, merge};

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{Arrival, PARALLEL_QUERIES};
use crate::file::{HostSpec, Role};
use crate::observed::refuse_other_nodes;

impl Connection {
    /// What `doctor` finds on this host.
    pub fn diagnose(&self) -> Result<HostDiagnosis, FleetError> {
        HostDiagnosis::parse(self.query(&Diagnose)?).map_err(|e| {
            FleetError::unfit(&self.name, &format!("its diagnosis is not understood: {e}"), None)
        })
    }
}

impl Arrival<'_> {
    /// One report on all hosts that should be nodes. A host that cannot be examined is a fault in it.
    pub fn diagnose(&self) -> Findings {
        let of_role = |role| {
            let hosts: Vec<&HostSpec> = self.fleet.file.present(role).collect();
            let found = in_parallel(&hosts, PARALLEL_QUERIES, |host| self.diagnose_host(&host.name));
            hosts.into_iter().map(|host| host.name.as_str()).zip(found).collect()
        };
        merge(of_role(Role::ControlPlane), of_role(Role::Worker))
    }

    fn diagnose_host(&self, name: &str) -> HostDiagnosis {
        let failed = |error: &FleetError| {
            HostDiagnosis::failed(name, self.unresponsive.contains(name), error.reason(), error.help())
        };
        let (Some(connection), Some(facts)) = (self.fleet.connections.get(name), self.hosts.get(name)) else {
            return match self.errors.iter().find(|(host, _)| host.name == name) {
                Some((_, error)) => failed(error),
                None => failed(&FleetError::unfit(name, "it is not connected", None)),
            };
        };
        // A node of another cluster would report on that one.
        refuse_other_nodes(self.fleet.file, &self.hosts, &BTreeMap::from([(name.to_owned(), facts.clone())]))
            .and_then(|()| connection.diagnose())
            .unwrap_or_else(|error| failed(&error))
    }
}
