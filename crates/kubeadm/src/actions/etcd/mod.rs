//! etcd members: joining, taking turns, alarms, disk space and snapshots.

mod abandoned;
pub mod alarm;
pub mod change;
pub mod defrag;
pub mod disk;
pub mod error;
pub mod first_start;
pub mod founding;
pub mod halt;
pub mod idle_learner;
pub mod join_etcd;
pub(crate) mod leadership;
pub mod member_host;
pub mod member_service;
pub mod separate_log;
pub mod space;
pub mod take;
pub(crate) mod turn;
