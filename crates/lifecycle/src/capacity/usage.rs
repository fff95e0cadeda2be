//! How much of a limit a cluster uses.

use std::fmt;

use kubeadm::observed::node_limit::NEAR_PERCENT;

use super::scaled;

/// An amount and its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    pub now: u64,
    /// The amount with the wanted number of nodes; `None` if it cannot be estimated.
    pub then: Option<u64>,
    pub limit: u64,
    pub unit: Unit,
}

/// What the numbers of a [`Usage`] are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Count,
    /// A count that is estimated from a sample.
    Estimate,
    Bytes,
    /// A configured number. It does not grow, so it may equal its limit.
    Setting,
}

impl Usage {
    fn used(self) -> u64 {
        self.then.unwrap_or(self.now)
    }

    /// The used share of the limit: with the wanted number of nodes if that is known, and otherwise today.
    pub fn percent(self) -> u64 {
        scaled(self.used(), 100, self.limit)
    }

    pub fn is_exceeded(self) -> bool {
        self.used() > self.limit
    }

    /// Whether the amount is near its limit, or above it. A single node may fill a Pod range that was made for one.
    pub(super) fn needs_attention(self) -> bool {
        self.is_exceeded() || (self.unit != Unit::Setting && self.limit > 1 && self.percent() >= NEAR_PERCENT)
    }

    /// Renders `now` or `then` with its unit.
    pub fn amount(self, amount: u64) -> String {
        match self.unit {
            Unit::Count | Unit::Setting => amount.to_string(),
            Unit::Estimate => format!("~{amount}"),
            Unit::Bytes => format!("{} MiB", amount >> 20),
        }
    }

    /// Renders the limit, which is never an estimate.
    pub fn limit_text(self) -> String {
        if self.unit == Unit::Bytes { self.amount(self.limit) } else { self.limit.to_string() }
    }
}

/// `4000 of 5000 (80 %)`
impl fmt::Display for Usage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} of {} ({} %)", self.amount(self.used()), self.limit_text(), self.percent())
    }
}
