//! Computes what remains when a zone is lost. The result is never more optimistic than the known facts allow.

use super::{Endpoint, Part, Zones};

/// Whether something survives the loss of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survival {
    Kept,
    Lost,
    /// The outcome depends on something that cannot be observed from here.
    Unknown,
}

/// How many replicas of something remain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remaining {
    /// The healthy ones in other zones.
    pub left: usize,
    /// The healthy ones whose zone is unknown.
    pub unplaced: usize,
    pub all: usize,
}

/// What is left without a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub zone: String,
    pub etcd: Remaining,
    /// Whether etcd keeps its quorum.
    pub quorum: Survival,
    pub api_servers: Remaining,
    /// Whether the endpoint leads to a remaining API server.
    pub endpoint: Survival,
    pub dns: Remaining,
    /// Nodes that take Pods.
    pub workers: Remaining,
}

/// Which zone losses the control plane survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZoneTolerance {
    /// The loss of any single zone.
    AnyZone,
    /// The loss of any single zone, provided that the endpoint leads to the remaining API servers.
    AnyZoneIfEndpoint,
    /// There is a zone without which the cluster cannot be managed.
    NotEveryZone,
    /// Zones are unknown, in whole or in part.
    Unknown,
}

impl Remaining {
    fn of<'a>(parts: impl Iterator<Item = (Option<&'a str>, bool)>, lost: &str) -> Self {
        let mut found = Self { left: 0, unplaced: 0, all: 0 };
        for (zone, is_healthy) in parts {
            found.all += 1;
            match zone {
                _ if !is_healthy => {}
                None => found.unplaced += 1,
                Some(zone) if zone != lost => found.left += 1,
                Some(_) => {}
            }
        }
        found
    }

    /// Whether at least `needed` remain.
    fn reaches(self, needed: usize) -> Survival {
        if self.left >= needed {
            Survival::Kept
        } else if self.left + self.unplaced >= needed {
            Survival::Unknown
        } else {
            Survival::Lost
        }
    }
}

fn places(parts: &[Part]) -> impl Iterator<Item = (Option<&str>, bool)> {
    parts.iter().map(|part| (part.zone.as_deref(), part.is_healthy))
}

impl Loss {
    /// Whether the control plane still works.
    pub fn control_plane(&self) -> Survival {
        let all = [self.quorum, self.api_servers.reaches(1), self.endpoint];
        let worst = [Survival::Lost, Survival::Unknown].into_iter().find(|outcome| all.contains(outcome));
        worst.unwrap_or(Survival::Kept)
    }
}

impl Zones {
    /// What is left without each zone.
    pub fn losses(&self) -> Vec<Loss> {
        self.names().into_iter().map(|zone| self.without(zone)).collect()
    }

    fn without(&self, zone: &str) -> Loss {
        let etcd = Remaining::of(places(&self.etcd), zone);
        let workers = self.nodes.iter().filter(|node| node.takes_pods);
        let workers = workers.map(|node| (node.zone.as_deref(), true));
        Loss {
            zone: zone.to_owned(),
            etcd,
            quorum: if etcd.all == 0 { Survival::Unknown } else { etcd.reaches(etcd.all / 2 + 1) },
            api_servers: Remaining::of(places(&self.api_servers), zone),
            endpoint: match &self.endpoint {
                Endpoint::EachNode(_) => Survival::Kept,
                Endpoint::Nodes(_, parts) => Remaining::of(places(parts), zone).reaches(1),
                Endpoint::Elsewhere(_) => Survival::Unknown,
            },
            dns: Remaining::of(places(&self.dns), zone),
            workers: Remaining::of(workers, zone),
        }
    }

    /// Which zone losses the control plane survives.
    pub fn verdict(&self) -> ZoneTolerance {
        let losses = self.losses();
        let is = |outcome| losses.iter().filter(move |loss| loss.control_plane() == outcome);
        let is_endpoint = |loss: &Loss| {
            loss.quorum == Survival::Kept && loss.api_servers.left > 0 && loss.endpoint == Survival::Unknown
        };
        if is(Survival::Lost).next().is_some() {
            ZoneTolerance::NotEveryZone
        } else if losses.is_empty() || !is(Survival::Unknown).all(is_endpoint) {
            ZoneTolerance::Unknown
        } else if is(Survival::Unknown).next().is_some() {
            ZoneTolerance::AnyZoneIfEndpoint
        } else {
            ZoneTolerance::AnyZone
        }
    }
}
