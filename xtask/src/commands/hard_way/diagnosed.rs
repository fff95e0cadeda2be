//! Checks that `hard-way worker verify` diagnoses the faults that keep a worker from joining.

use dev::machine::Machine;

use super::super::test::expect;
use super::{STEP_TIMEOUT, Trial};
use crate::error::Error;

impl Trial<'_> {
    /// Injects four such faults, and expects the right code for each.
    pub fn diagnose(&self, worker: &Machine) -> Result<(), Error> {
        const MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
        const KUBECONFIG: &str = "/var/lib/kubelet/kubeconfig";
        /// Gives the kubelet a certificate for the name `$1`, signed by the CA `$2`.
        const RENAME: &str = "openssl req -new -key /root/$(uname -n)/$(uname -n).key -subj /O=system:nodes/CN=$1 | \
            openssl x509 -req -CA $2.crt -CAkey $2.key -days 1 -out /root/other.crt && \
            kubectl --kubeconfig /var/lib/kubelet/kubeconfig config set-credentials system:node:$(uname -n) \
                --client-certificate /root/other.crt --embed-certs";
        /// Creates the CA `$1`, valid for `$2` days.
        const AUTHORITY: &str = "openssl genrsa -out $1.key 2048 && openssl req -new -key $1.key -subj /CN=kubernetes \
            -addext basicConstraints=critical,CA:TRUE | openssl x509 -req -signkey $1.key -days $2 \
            -copy_extensions copyall -out $1.crt";
        let shell = |script: &str, words: &[&str]| {
            worker.command(&[&["sh", "-c", script, "sh"], words].concat()).succeed().map(drop)
        };
        let good = [KUBECONFIG, "/var/lib/kubernetes/ca.crt"];
        let kept = good.iter().map(|path| worker.read_file(path)).collect::<Result<Vec<_>, _>>()?;
        let restore =
            || good.iter().zip(&kept).try_for_each(|(path, content)| worker.write_file(path, content, 0o600));
        shell(AUTHORITY, &["/root/foreign", "10"])?;
        shell(AUTHORITY, &["/root/old", "-1"])?;

        shell(RENAME, &["system:node:somebody", "/root/foreign"])?;
        self.expect_diagnosis(worker, "hard-way.wrong-name")?;
        shell(RENAME, &[&format!("system:node:{}", worker.name()), "/root/foreign"])?;
        self.expect_diagnosis(worker, "hard-way.wrong-ca")?;
        shell("cp /root/old.crt /var/lib/kubernetes/ca.crt", &[])?;
        self.expect_diagnosis(worker, "hard-way.expired-ca")?;
        restore()?;

        let edit = |from: &str, to: &str| {
            let edit = format!("s/--authorization-mode={from}$/--authorization-mode={to}/");
            self.first.command(&["sed", "-i", &edit, MANIFEST]).succeed()?;
            // Wait for the new process, because the old API server keeps responding for a while.
            let begins = format!(
                "until pgrep -f 'kube-apiserver .*--authorization-mode={to}( |$)'; do sleep 0.5; done; \
                 until kubectl --kubeconfig /etc/kubernetes/super-admin.conf get --raw /readyz; do sleep 0.5; done"
            );
            self.first.command(&["sh", "-c", &begins]).timeout(STEP_TIMEOUT).succeed()
        };
        edit("Node,RBAC", "RBAC")?;
        self.expect_diagnosis(worker, "hard-way.no-node-authorizer")?;
        edit("RBAC", "Node,RBAC")?;
        self.step("everything is right again", worker, &["kubewright", "hard-way", "worker", "verify"])
            .map(drop)
    }

    fn expect_diagnosis(&self, worker: &Machine, code: &str) -> Result<(), Error> {
        let output =
            worker.command(&["kubewright", "hard-way", "worker", "verify"]).timeout(STEP_TIMEOUT).run()?;
        let said = output.both();
        expect(code, !output.success() && said.contains(&format!("[{code}]")), &said)?;
        self.progress.tell(&format!("{code} is named"));
        Ok(())
    }
}
