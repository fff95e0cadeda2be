//! The measurements that need no cluster: certificates and program size.

use std::collections::BTreeSet;
use std::fs;

use super::BenchError;
use super::Programs;
use super::pairs::{Arm, Pair, Sample, measure};
use super::stand::Stand;
use super::timed;
use crate::error::Error;

const CONFIG: &str = "/root/certs.yaml";
const DIRECTORY: &str = "/root/certs";

/// Measures `init phase certs all` with the given key algorithm.
pub fn certs(
    stand: &Stand<'_>,
    algorithm: &str,
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    let machine = &stand.control_plane;
    let config = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint:
  advertiseAddress: {address}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: {version}
certificatesDir: {DIRECTORY}
encryptionAlgorithm: {algorithm}
",
        address = machine.addresses().v4,
        version = stand.cluster().version(),
    );
    machine.write_file(CONFIG, config.as_bytes(), 0o600)?;
    let mut expected: Option<BTreeSet<String>> = None;
    measure(pairs, tell, |arm| {
        machine.command(&["rm", "--recursive", "--force", DIRECTORY]).succeed()?;
        let run = timed::run(machine, arm, &["init", "phase", "certs", "all", "--config", CONFIG])?;
        let list = machine.command(&["find", DIRECTORY, "-printf", "%y %m %p\n"]).succeed()?.text();
        let found: BTreeSet<String> = list.lines().map(str::to_owned).collect();
        let expected = expected.get_or_insert_with(|| found.clone());
        if found != *expected {
            let differences = super::state::describe_differences(expected, &found);
            return Err(Error::Scenario {
                fact: format!("{arm} writes the certificates of the reference"),
                found: differences,
            });
        }
        Ok(run.sample)
    })
}

/// The size in bytes of the stripped programs, as they are shipped.
pub fn size(programs: &Programs) -> Result<Vec<Pair>, Error> {
    let bytes = |arm| -> Result<Sample, Error> {
        let path = programs.of(arm);
        let metadata =
            fs::metadata(path).map_err(|source| BenchError::Io { what: format!("look at {arm}"), source })?;
        Ok(Sample::from([("bytes".to_owned(), metadata.len() as f64)]))
    };
    Ok(vec![Pair { reference: bytes(Arm::Reference)?, ours: bytes(Arm::Ours)? }])
}
