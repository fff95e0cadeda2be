//! etcd as its members describe it.

pub mod access;
pub mod events;
pub mod member_data;
pub mod members;
pub mod service;
pub mod status;
