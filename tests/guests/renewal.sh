# Functions for certificates that are renewed or requested. The prelude reads them.

# Fails if a certificate of this node has expired.
are_valid() {
    local file
    for file in /etc/kubernetes/{admin,controller-manager,scheduler}.conf; do sed -n 's/.*client-certificate-data: //p' $file | base64 -d >"${file##*/}.crt"; done
    cat $PKI/{,front-proxy-,etcd/}ca.crt >authorities; openssl verify -no-CApath -no-CAstore -CAfile authorities $PKI/{,etcd/}*.crt ./*.conf.crt
}
# Notes the API server's certificate in the file `serials`, and asks with a copy of admin.conf.
ask_with_copy() { served_serial cp1:6443 >>serials; k --kubeconfig .kube/config get nodes; }
# request_serving NAME ALTERNATIVE-NAMES: asks for a serving certificate, as this node.
request_serving() {
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout request.key -subj "/O=system:nodes/CN=system:node:$HOSTNAME" -addext "subjectAltName=$2" -out request
    echo "{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: $1}, spec: {signerName: kubernetes.io/kubelet-serving,
        usages: [digital signature, server auth], request: $(base64 -w0 request)}}" | k --kubeconfig /etc/kubernetes/kubelet.conf create -f -
}
