//! Compares all artifacts with kubeadm's output for the same configuration.
//!
//! `testdata/cases` has one file per configuration; see `testdata/regenerate.py`. [`cases`] builds the same
//! configurations by hand, because loading them is tested with the configuration API.

mod case;
mod cases;
mod made;
mod setup;

pub(super) use setup::cluster;

/// The release of kubeadm that has written the cases.
const RECORDED_MINOR: u64 = 37;
