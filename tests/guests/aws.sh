# Functions for clusters on moto, an imitation of AWS. The prelude reads them. No test machine has a route to the outside.

# start_moto PORT ACCOUNT
start_moto() {
    systemd-run --unit "moto-$1" --setenv AWS_EC2_METADATA_DISABLED=true --setenv "MOTO_ACCOUNT_ID=$2" \
        /srv/cloud/tools/bin/python -m moto.server --host 127.0.0.1 --port "$1"
    until (: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null; do systemctl is-active --quiet "moto-$1"; sleep 1; done
}
# start_aws MACHINE...: starts moto on loopback, and pairs its instances with these machines. The file `paired` says what happens.
start_aws() {
    dpkg -i /srv/cloud/*.deb >/dev/null; ln -s /srv/cloud/tools/bin/tofu /usr/bin
    mkdir -p mirror; cp -rs /srv/cloud/tools/plugins/registry.terraform.io mirror/registry.opentofu.org
    printf '%s\n' 'provider_installation {' 'filesystem_mirror { path = "/root/mirror" }' '}' >tofurc
    cp bundle aws.bundle; repack aws.bundle "$NEWEST"
    ip address add 172.20.255.254/16 dev eth0
    start_moto 5000 123456789012; ./ec2 image >ami
    systemd-run --unit pairing --setenv AWS_EC2_METADATA_DISABLED=true --property StandardOutput=append:/root/paired /root/ec2 pair "$@"
}
# controller_config: with these lines of cloud.conf, the controller does not look for its own instance.
controller_config() {
    printf '%s\n' 'Region = us-west-2' 'VPC = vpc-unused' 'SubnetID = subnet-unused' \
        '[ServiceOverride "1"]' 'Service = EC2' 'Region = us-west-2' 'URL = http://127.0.0.1:5000' 'SigningRegion = us-west-2'
}
# Sets the variables of the cloud's clients, and of the module.
use_aws() {
    export AWS_ENDPOINT_URL=http://127.0.0.1:5000 AWS_ACCESS_KEY_ID=made-up AWS_SECRET_ACCESS_KEY=made-up AWS_EC2_METADATA_DISABLED=true
    export TF_CLI_CONFIG_FILE=/root/tofurc TF_VAR_admin_addresses='["172.20.255.254/32"]' TF_VAR_connect_privately=true
    export TF_VAR_ssh_key=$(ssh-keygen -yf .ssh/id_ed25519) TF_VAR_image=$(<ami) TF_VAR_controller_config=$(controller_config)
    export TF_VAR_settings=$(for_test_machines | /srv/cloud/tools/bin/python -c 'import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.stdin)))')
    export MULTIZONE=true KUBERNETES_PROVIDER=aws
}
# further_zone ZONE SUBNET: sets the variables with which kube-up added one worker in a further zone.
further_zone() { use_aws; export KUBE_USE_EXISTING_MASTER=true KUBE_AWS_ZONE=$1 NUM_NODES=1 KUBE_SUBNET_CIDR=$2 MASTER_INTERNAL_IP=172.20.0.9; }
has_instance() { ./ec2 instances | grep -q "^$1 "; }
# Whether the nodes are those of the instances, with their zones, addresses and provider IDs, and with a label that only the controller sets.
nodes_are_instances() {
    local node='{.metadata.name} {.metadata.labels.topology\.kubernetes\.io/zone} {.status.addresses[?(@.type=="InternalIP")].address} {.spec.providerID}'
    ./ec2 instances | tee instances; k get nodes -l topology.k8s.aws/zone-id -o "jsonpath={range .items[*]}$node{'\n'}{end}" | diff instances -
    [ "$(k get nodes -o name | wc -l)" = "$(wc -l <instances)" ]; k get nodes -o yaml | lacks uninitialized
}
# by_hand TAG TIMEOUT: a cluster file that names neither zone nor provider ID. It has upstream's chart with this image, after an entry that needs it.
by_hand() {
    k create deployment shop --image localhost/busybox:1 --dry-run=client -o yaml -- /busybox sleep 1d >shop.yaml
    k create configmap cloud --from-literal "cloud.conf=$(printf '%s\n' '[Global]' 'KubernetesClusterID = by-hand'; controller_config)" --dry-run=client -o yaml >cloud.yaml
    for_test_machines | cat - /dev/fd/3 >by-hand.yaml 3<<END
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: $NEWEST
bundle: aws.bundle
network: flannel
hosts:
- {name: ip-172-20-9-9.us-west-2.compute.internal, role: control-plane, ssh: {address: 172.20.9.9}, internalAddress: 172.20.9.9, taints: [],
   kubeletExtraArgs: [{name: cloud-provider, value: external}]}
manifests:
- {name: shop, from: shop.yaml}
- {name: cloud, from: cloud.yaml, namespace: kube-system}
- name: controller
  chart: /srv/cloud/controller-chart.tgz
  namespace: kube-system
  timeout: $2
  values:
    image: {tag: $1}
    hostNetworking: true
    args: [--cloud-provider=aws, --cloud-config=/etc/cloud/cloud.conf, --configure-cloud-routes=false]
    extraVolumes: [{name: cloud, configMap: {name: cloud}}]
    extraVolumeMounts: [{name: cloud, mountPath: /etc/cloud}]
END
}
