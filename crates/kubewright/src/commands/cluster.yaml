apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0

# Upgrades containerd on all nodes.
# containerdVersion: 2.3.9

# Installs new hosts from packages, in place of a bundle. Write {} for the public repository.
# packages: {repository: https://mirror.example.com/kubernetes, repositoryKey: mirror.asc}

# For hosts without Internet access: `kubewright bundle create` makes it. Without it, nodes that have packages are upgraded by them, and
# everything else is downloaded.
# For hosts with different architectures, name one for each: [kubernetes-v1.37.0-amd64.bundle, kubernetes-v1.37.0-arm64.bundle]
# bundle: kubernetes-v1.37.0-amd64.bundle

# With a bundle, for a cluster that is several minor versions behind: the bundles of the versions between.
upgradeThrough: []

# Where all API servers are reached. proxy: every node has a proxy to all of them. {virtualAddress: 10.0.0.100}: an address that moves
# between control-plane nodes. api.example.org:6443: a load balancer or DNS name that you provide.
endpoint: proxy

# The Pod network: `kubewright network apply --help` lists them.
network: flannel

# Add-ons, in the order in which they are applied. What an entry no longer has is removed; without the whole field, nothing is.
# manifests:
# - {name: policies, from: policies/, namespace: apps, timeout: 10m}
# - {name: metallb, from: "https://example.org/metallb-native.yaml", sha256: DIGEST}
# - name: metrics-server
#   chart: metrics-server
#   repository: https://kubernetes-sigs.github.io/metrics-server
#   version: 3.13.0
#   valuesFiles: [metrics-server.yaml]
#   values: {replicas: 2}
#   wait: false

# Sizes of CoreDNS, kube-proxy, or any other Deployment or DaemonSet. What an autoscaler or a person has set stays.
addons: []
# - {name: coredns, replicas: 4, memory: 340Mi, memoryRequest: 140Mi}
# - {name: kube-proxy, maxUnavailable: 10%}
# - {name: fluentd, namespace: logging, container: fluentd, cpu: 500m, cpuRequest: 100m}

# What several hosts have in common. A group can say whatever a host can say, except its name, its state and its address.
groups:
  storage:
    # ssh can also have port: 2222, key: FILE, jump: admin@bastion, options: {Compression: "yes"}. ~/.ssh/config counts too.
    ssh: {user: admin}
    labels: {disk: ssd}
    taints: [{key: storage, effect: NoSchedule}]
    kubeletExtraArgs: [{name: max-pods, value: "200"}]
    # patches: patches/storage    # a directory beside this file, with patches for kubeadm

# A zone is what fails together, such as a room. It becomes a label of the node.
hosts:
- name: cp1
  role: control-plane
  zone: a
  ssh: {address: 10.0.0.11}
- name: cp2
  role: control-plane
  zone: b
  ssh: {address: 10.0.0.12}
- name: cp3
  role: control-plane
  zone: c
  ssh: {address: 10.0.0.13}
- name: w1
  group: storage
  zone: a
  # region: north                 # where the zone is
  # internalAddress: 192.168.0.21 # where the other nodes reach this one, if it has several addresses
  # state: absent                 # takes the host out of the cluster
  ssh: {address: 10.0.0.21}

# What may be lost when a node is drained, and how long its Pods may take to leave it. waitFor is a command that must
# succeed before each drain, such as [./storage-is-healthy]. deleteLocalVolumes concerns machines that a provider deletes.
drain: {deleteEmptydirData: false, deleteUnmanaged: false, deleteLocalVolumes: false, timeout: 10m, waitFor: []}

# How many worker nodes are upgraded at once, how many hosts may fail before the run ends, and what an upgrade
# does with manifests that were edited by hand: stop, keep or drop.
options: {maxUnavailable: 1, failures: 1, manifestEdits: stop}

# Preflight checks whose errors count as warnings, such as HostPorts.
ignorePreflightErrors: []

# Timers on the control-plane nodes renew certificates before they expire, and approve those of kubelets.
renewCertificates: true

# Each control-plane node keeps its five newest backups, one from every twelve hours.
localBackups: true

# The settings of `init --hardened`.
hardened: false

# Secrets encrypted in etcd: true, or {provider: secretbox, resources: [secrets]}, or {kms: unix:///run/kms.sock}. Without the field,
# the cluster stays as it is.
encryption: true

# Encrypted remote backups, for `kubewright cluster restore`. The files stand beside this one; `age-keygen` makes a key.
# backup: {to: s3://backups/prod, key: backup.key, credentials: s3.env, trust: s3-ca.crt, every: 6h, keep: 28, drillEvery: 24h}

# The HTTP proxy through which the hosts reach the internet. The file with the password stands beside this one.
# httpProxy: {url: "http://alice@proxy.example.com:3128", passwordFile: proxy-password, noProxy: [.example.com]}

# Mirrors and credentials of image registries: `kubewright node prepare --help` shows such a file.
# registries: registries.yaml

# Files for the API server. It finds them in /etc/kubernetes/files.
files: []
# - {from: audit-policy.yaml, flag: audit-policy-file}

# The hosts of an external etcd that `kubewright etcd create` has made, for `kubewright cluster restore`.
etcdHosts: []
# - {name: etcd1, ssh: {address: 10.0.0.31}}

# Documents of kubeadm, for everything else: ClusterConfiguration, KubeletConfiguration, KubeProxyConfiguration.
kubeadm: []

# Written by Kubewright:
# caCertHash: sha256:...                            # by `cluster apply`: the cluster to which this file belongs
# clusterUID: 6f1c...                               # by `cluster apply`: the folder with its backups
# newClusterUIDs: [9a2e...]                         # by `cluster apply`: clusters that have taken its place since
# provider: {program: local, cluster: dev-x7k2pa}   # by `cluster up`: who makes the machines
