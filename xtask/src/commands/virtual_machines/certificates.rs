//! Renews the certificates of a single control-plane node, and then replaces its CAs.

use dev::machine::Machine;

use super::stage::Stage;
use crate::commands::test::expect;
use crate::error::Error;

/// Prints the serial number of the certificate that the API server presents.
const SERVED: &str =
    "openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -serial";
/// Starts the service that the timer starts, with the restrictions of its unit.
const TIMER: &str = "systemctl start kubewright-certs-renewal.service";
const KEEP_OLD: &str = "cp /etc/kubernetes/admin.conf /root/old.conf";
const OLD_CLIENT: &str = "kubectl --kubeconfig /root/old.conf get --raw /api";
const FINISH: &str = "kubewright certs rotate-ca finish --yes --trial 30s --restart-workloads";

pub fn renew(stage: &Stage<'_>, node: &Machine) -> Result<(), Error> {
    stage.step(node, "the service of the renewal timer runs", TIMER)?;
    let before = stage.step(node, "the served certificate", SERVED)?;
    stage.step(node, "certs renew all", "kubewright certs renew all")?;
    let after = stage.step(node, "the served certificate", SERVED)?;
    expect("the API server presents a new certificate", after != before, &after)
}

pub fn rotate(stage: &Stage<'_>, node: &Machine) -> Result<(), Error> {
    stage.step(node, "a kubeconfig file of the old CA", KEEP_OLD)?;
    stage.step(node, "certs rotate-ca start", "kubewright certs rotate-ca start --yes")?;
    stage.step(node, "a client of the old CA is served", OLD_CLIENT)?;
    stage.step(node, "certs rotate-ca finish", FINISH)?;
    stage
        .step(node, "a client of the old CA is refused", &format!("! {OLD_CLIENT} && rm /root/old.conf"))
        .map(drop)
}
