//! A control plane whose certificates have expired.

use dev::cluster::kubeadm_config::add_fields;
use dev::machine::Machine;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// The lifetime is long enough for `init` on a busy host. The kubelet's certificate is shorter-lived, so that it expires
/// soon after the API server's.
const SHORT_LIVED: &str = "certificateValidityPeriod: 120s
controllerManager:
  extraArgs:
  - name: cluster-signing-duration
    value: 45s
";
/// Lists the certificates of the control plane and the kubelet that are still valid, without the CAs.
const VALID: &str = "cd /etc/kubernetes/pki && for file in *.crt etcd/*.crt /var/lib/kubelet/pki/kubelet-client-current.pem; do \
                     case $file in *ca.crt) continue;; esac; openssl x509 -checkend 0 -noout -in $file >/dev/null && echo $file; done; true";
/// Prints the serial number of the certificate that the API server serves.
const SERVED: &str =
    "openssl s_client -connect $(hostname):6443 </dev/null 2>/dev/null | openssl x509 -noout -serial";
const ON_DISK: &str = "openssl x509 -noout -serial -in /etc/kubernetes/pki/apiserver.crt";
/// Prints the lines of private keys that appear in the log.
const LEAKED: &str = "find /etc/kubernetes /var/lib/kubelet/pki -type f | xargs sed -n '/BEGIN.*PRIVATE/,/END.*PRIVATE/p' | \
                      grep --invert-match -e '-----' | grep --fixed-strings --file - /root/renewed.log; true";

/// All certificates that `init` issued have expired, so neither clients nor the kubelet can reach the API server. After
/// renewal, the cluster works as before.
pub fn renewed(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let first = cluster.first()?;
    cluster.init_with(&add_fields(&cluster.init_config()?, "ClusterConfiguration", SHORT_LIVED))?;
    stage.wait_until_ready()?;
    wait_until_expired(stage, first)?;
    stage.refused(
        first,
        &["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "get", "nodes"],
        "certificate has expired",
    )?;
    if stage.is_reference() {
        renew_by_hand(stage, first)?;
    } else {
        stage.call_by_own_name(first)?;
        stage.refused(first, &["kubewright", "certs", "check-expiration"], "certs.expired")?;
        stage.run(first, &["sh", "-c", "kubewright certs renew all -v=9 >/root/renewed.log 2>&1"])?;
        let leaked = stage.run(first, &["sh", "-c", LEAKED])?;
        expect("no key is printed", leaked.is_empty(), "some are")?;
    }
    stage.wait_until_ready()?;
    let (served, on_disk) =
        (stage.run(first, &["sh", "-c", SERVED])?, stage.run(first, &["sh", "-c", ON_DISK])?);
    expect("the API server serves the new certificate", !served.is_empty() && served == on_disk, &served)
}

fn wait_until_expired(stage: &Stage<'_>, first: &Machine) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || {
        let valid = stage.run(first, &["sh", "-c", VALID])?;
        expect("all certificates expire", valid.is_empty(), &valid)
    })
}

/// The manual steps from the Kubernetes documentation: renew, give the kubelet a new certificate, and restart the components.
fn renew_by_hand(stage: &Stage<'_>, first: &Machine) -> Result<(), Error> {
    const KUBELET: &str = "cd /etc/kubernetes && rm /var/lib/kubelet/pki/kubelet-client* && \
        kubeadm kubeconfig user --org system:nodes --client-name system:node:$(hostname) >kubelet.conf && \
        systemctl restart kubelet";
    stage.cluster.kubeadm(first, &["certs", "renew", "all"])?;
    stage.run(first, &["sh", "-c", KUBELET])?;
    stage.restart_by_hand(first)
}
