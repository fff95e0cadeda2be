//! `cluster up`, `scale` and `down`: the machines of a provider become nodes, and leave again.

pub mod belonging;
pub mod provider;
