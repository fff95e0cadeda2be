//! Tests a control plane with external CAs. A directory that only the signer can see simulates the owner of the CA keys.

use dev::cluster::kubeadm_config::PATH;
use dev::machine::Machine;
use lab::cluster::{TestCluster as _, add_fields};

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::observe_until;

const OWNER: &str = "/root/owner";
const ADMIN: [&str; 3] = ["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf"];

/// `init` uses certificates and kubeconfigs that were created by the owner of the CA keys, and creates none itself.
pub fn without_keys(stage: &mut Stage<'_>) -> Result<(), Error> {
    const CHECKSUMS: &str = "cd /etc/kubernetes && find . -name '*.crt' -o -name '*.key' -o -name '*.conf' | \
        sort | xargs sha256sum";
    const TAKE_KEYS: &str = "cd /etc/kubernetes/pki && mkdir --parents /root/owner/etcd && \
        for ca in ca front-proxy-ca etcd/ca; do cp $ca.crt /root/owner/$ca.crt && mv $ca.key /root/owner/$ca.key; done";
    let cluster = stage.cluster;
    let first = cluster.first()?;
    let config = with_requests_of_kubelets(cluster.init_config()?);
    first.write_file(PATH, config.as_bytes(), 0o600)?;
    for phase in ["certs", "kubeconfig"] {
        cluster.kubeadm(first, &["init", "phase", phase, "all", "--config", PATH])?;
    }
    stage.run(first, &["sh", "-c", TAKE_KEYS])?;
    let before = stage.run(first, &["sh", "-c", CHECKSUMS])?;
    cluster.init_with(&config)?;
    cluster.wait_for_pods(&["--all-namespaces"], STEP_TIMEOUT)?;
    let after = stage.run(first, &["sh", "-c", CHECKSUMS])?;
    let left = |text: &str| {
        text.lines().filter(|line| !line.ends_with("kubelet.conf")).collect::<Vec<_>>().join("\n")
    };
    expect("nothing provided is changed or added to", left(&before) == left(&after), &after)?;
    stage.captures.keep("external-ca", first)
}

/// Makes the kubelets request their serving certificates.
fn with_requests_of_kubelets(config: String) -> String {
    const KIND: &str = "KubeletConfiguration";
    let config = if config.contains(&format!("kind: {KIND}\n")) {
        config
    } else {
        config + "---\napiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
    };
    add_fields(&config, KIND, "serverTLSBootstrap: true\n")
}

/// A worker can join once a signer runs: a controller manager that only signs. It also signs the kubelets' serving certificates.
pub fn signer(stage: &mut Stage<'_>) -> Result<(), Error> {
    const MANIFEST: &str = "/etc/kubernetes/manifests/certificate-signer.yaml";
    /// Derives the signer's manifest from that of the controller manager, as the documentation describes.
    const BY_HAND: &str = "sed -e 's/\\(component\\|name\\): kube-controller-manager/\\1: certificate-signer/' \
        -e 's|--cluster-signing-cert-file=|&/root/owner/ca.crt|' -e 's|--cluster-signing-key-file=|&/root/owner/ca.key|' \
        -e 's/--controllers=.*/--controllers=csrsigning/' -e 's/--leader-elect=true/--leader-elect=false/' \
        -e 's/--kubeconfig=.*/&\\n    - --secure-port=10260/' -e 's/containerPort: 10257/containerPort: 10260/' \
        -e 's|^    volumeMounts:|&\\n    - {mountPath: /root/owner, name: owner}|' \
        -e 's|^  volumes:|&\\n  - {name: owner, hostPath: {path: /root/owner}}|' \
        /etc/kubernetes/manifests/kube-controller-manager.yaml";
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    let manifest = if stage.is_reference() {
        stage.run(first, &["sh", "-c", BY_HAND])?
    } else {
        stage.call_by_own_name(first)?;
        let (certificate, key) = (format!("{OWNER}/ca.crt"), format!("{OWNER}/ca.key"));
        let command = ["kubewright", "certs", "signer-manifest", "--ca-cert", &certificate, "--ca-key", &key];
        stage.run(first, &command)?
    };
    first.write_file(MANIFEST, manifest.as_bytes(), 0o600)?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    stage.wait_until_ready()?;
    approve_kubelets(stage, first, worker)
}

/// Approves the kubelets' CSRs, and checks that the cluster's CA signs their serving certificates.
fn approve_kubelets(stage: &Stage<'_>, first: &Machine, worker: &Machine) -> Result<(), Error> {
    const APPROVE: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf get csr --output name | \
        xargs kubectl --kubeconfig /etc/kubernetes/admin.conf certificate approve";
    const ISSUER: &str = "openssl s_client -connect $(hostname):10250 </dev/null 2>/dev/null | \
        openssl x509 -noout -issuer || true";
    let requests = stage.run(first, &[ADMIN.as_slice(), &["get", "csr"]].concat())?;
    let pending = |line: &str| line.contains("kubernetes.io/kubelet-serving") && line.contains("Pending");
    expect("kubelets wait for an approval", requests.lines().any(pending), &requests)?;
    let approve: &[&str] = if stage.is_reference() {
        &["sh", "-c", APPROVE]
    } else {
        &["kubewright", "certs", "kubelet-serving", "approve"]
    };
    for machine in [first, worker] {
        observe_until(STEP_TIMEOUT, "the cluster's CA vouches for every kubelet", || {
            let found = stage.run(first, approve)? + &stage.run(machine, &["sh", "-c", ISSUER])?;
            Ok((found.trim_end().ends_with("CN = kubernetes"), found))
        })?;
    }
    Ok(())
}

/// A client certificate can be renewed without the CA key, because the signer for kubelets signs it too.
pub fn renewed_by_signer(stage: &mut Stage<'_>) -> Result<(), Error> {
    /// Requests the renewal, and approves the CSRs while it waits.
    const RENEW: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
        kubewright certs renew controller-manager.conf --use-api & \
        while kill -0 $!; do \
            kubectl get csr --output name | xargs --no-run-if-empty kubectl certificate approve; sleep 0.5; \
        done; wait $!";
    /// The same renewal with a CSR that is created and submitted by hand.
    const BY_HAND: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf && cd /etc/kubernetes && \
        kubeadm certs generate-csr --config /root/kubeadm.yaml --kubeconfig-dir /root/asked --cert-dir /root/asked/pki && \
        printf '{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: by-hand}, spec: \
            {signerName: kubernetes.io/kube-apiserver-client, usages: [client auth], request: %s}}' \
            $(base64 --wrap 0 /root/asked/controller-manager.conf.csr) | kubectl apply --filename - && \
        kubectl certificate approve by-hand && \
        kubectl wait --for jsonpath={.status.certificate} csr by-hand --timeout 60s && \
        kubectl get csr by-hand --output jsonpath={.status.certificate} | base64 --decode >/root/asked/signed.crt && \
        kubectl --kubeconfig /root/asked/controller-manager.conf config view --raw \
            --output 'jsonpath={.users[0].user.client-key-data}' | base64 --decode >/root/asked/signed.key && \
        kubectl --kubeconfig controller-manager.conf config set-credentials system:kube-controller-manager \
            --client-certificate /root/asked/signed.crt --client-key /root/asked/signed.key --embed-certs";
    const SERIAL: &str = "kubectl --kubeconfig /etc/kubernetes/controller-manager.conf config view --raw \
        --output 'jsonpath={.users[0].user.client-certificate-data}' | base64 --decode | openssl x509 -noout -serial";
    let first = stage.cluster.first()?;
    let before = stage.run(first, &["sh", "-c", SERIAL])?;
    stage.run(first, &["sh", "-c", if stage.is_reference() { BY_HAND } else { RENEW }])?;
    if stage.is_reference() {
        stage.restart_by_hand(first)?;
    } else {
        stage.refused(
            first,
            &["kubewright", "certs", "renew", "apiserver", "--use-api"],
            "built-in signers do not issue",
        )?;
    }
    let after = stage.run(first, &["sh", "-c", SERIAL])?;
    expect("the controller manager has a new certificate", before != after, &after)?;
    Ok(stage.cluster.wait_for_pods(&["--all-namespaces"], STEP_TIMEOUT)?)
}

/// The owner of the CAs signs renewals of all certificates, and the control plane keeps working with them.
pub fn renewed(stage: &mut Stage<'_>) -> Result<(), Error> {
    /// Signs the CSRs, and adds each certificate's extended key usage, which the CSRs do not contain.
    const SIGN: &str = "cd /root/requests && for request in $(find . -name '*.csr'); do \
        stem=${request%.csr}; ca=ca; usage=clientAuth; \
        case $stem in \
            *front-proxy*) ca=front-proxy-ca;; \
            */etcd/server | */etcd/peer) ca=etcd/ca; usage=serverAuth,clientAuth;; \
            *etcd*) ca=etcd/ca;; \
            */apiserver) usage=serverAuth;; \
        esac; \
        echo \"extendedKeyUsage = $usage\" >/tmp/usage && \
        openssl x509 -req -in $request -CA /root/owner/$ca.crt -CAkey /root/owner/$ca.key -CAcreateserial -days 100 \
            -copy_extensions copyall -extfile /tmp/usage -out $stem.crt || exit 1; done";
    const SERVED: &str = "openssl s_client -connect $(hostname):6443 </dev/null 2>/dev/null | \
        openssl x509 -noout -checkend 8640000 || true";
    let first = stage.cluster.first()?;
    if stage.is_reference() {
        let requests = ["certs", "generate-csr", "--config", PATH, "--kubeconfig-dir", "/root/requests"];
        stage
            .cluster
            .kubeadm(first, &[&requests, ["--cert-dir", "/root/requests/pki"].as_slice()].concat())?;
        stage.run(first, &["sh", "-c", SIGN])?;
        import_by_hand(stage, first)?;
    } else {
        stage.call_by_own_name(first)?;
        stage.run(first, &["kubewright", "certs", "renew", "all", "--csr-dir", "/root/requests"])?;
        stage.run(first, &["sh", "-c", SIGN])?;
        stage.run(first, &["kubewright", "certs", "import", "/root/requests"])?;
    }
    stage.cluster.wait_for_pods(&["--all-namespaces"], STEP_TIMEOUT)?;
    let served = stage.run(first, &["sh", "-c", SERVED])?;
    expect("the API server serves the certificate of a hundred days", served.contains("will expire"), &served)
}

fn import_by_hand(stage: &Stage<'_>, first: &Machine) -> Result<(), Error> {
    const IMPORT: &str = "cd /root/requests && cp --recursive pki/* /etc/kubernetes/pki/ && \
        for file in controller-manager.conf scheduler.conf admin.conf; do \
            export KUBECONFIG=/root/requests/$file; \
            user=$(kubectl config view --output 'jsonpath={.users[0].name}'); \
            cluster=$(kubectl config view --output 'jsonpath={.clusters[0].name}'); \
            kubectl config set-credentials $user --client-certificate $file.crt --embed-certs && \
            kubectl config set-cluster $cluster --certificate-authority /etc/kubernetes/pki/ca.crt --embed-certs && \
            cp $file /etc/kubernetes/$file || exit 1; done";
    stage.run(first, &["sh", "-c", IMPORT])?;
    stage.restart_by_hand(first)
}
