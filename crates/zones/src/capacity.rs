//! The resources that nodes offer to Pods.

use std::iter::Sum;

use serde_json::Value;

use cluster::kube::quantity::thousandths;

/// The allocatable resources of one or more nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// In thousandths of a processor.
    pub cpu: u64,
    /// In bytes.
    pub memory: u64,
    /// The maximum number of Pods.
    pub pods: u64,
}

impl Capacity {
    /// Reads `status.allocatable` of a Node.
    pub(super) fn of(node: &Value) -> Self {
        let amount = |name: &str| thousandths(&node["status"]["allocatable"][name]);
        Self { cpu: amount("cpu"), memory: amount("memory") / 1000, pods: amount("pods") / 1000 }
    }
}

/// The sum saturates, because a kubelet can report any value.
impl Sum for Capacity {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            cpu: sum.cpu.saturating_add(one.cpu),
            memory: sum.memory.saturating_add(one.memory),
            pods: sum.pods.saturating_add(one.pods),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn amounts_are_read_as_kubelets_write_them() {
        let node =
            json!({ "status": { "allocatable": { "cpu": "3920m", "memory": "16336Ki", "pods": "110" } } });
        assert_eq!(Capacity::of(&node), Capacity { cpu: 3920, memory: 16336 << 10, pods: 110 });
    }

    #[test]
    fn sums_end_at_the_largest_number() {
        let most = Capacity { cpu: u64::MAX, memory: u64::MAX, pods: u64::MAX };
        assert_eq!([most, most].into_iter().sum::<Capacity>(), most);
    }
}
