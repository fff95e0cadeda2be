//! etcd members: joining, pausing, alarms, disk space and snapshots.

mod abandoned;
pub mod alarm;
pub mod change;
pub mod error;
pub mod founding;
pub mod idle_learner;
pub mod join_etcd;
pub mod member_host;
pub mod membership_lock;
pub mod pause;
pub mod space;
pub mod take;
