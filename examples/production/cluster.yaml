# Three control-plane nodes and two workers. This file and those that it names are enough to get the cluster back.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.38.0
bundle: kubernetes-v1.38.0-amd64.bundle
endpoint: proxy
network: flannel

hardened: true
encryption: true
registries: registries.yaml
files:
- {from: audit-policy.yaml, flag: audit-policy-file}

backup:
  to: s3://backups/prod
  credentials: s3.env
  key: backup.key
  every: 6h
  keep: 28

hosts:
- {name: cp1, role: control-plane, zone: a, ssh: {address: 10.0.0.11}}
- {name: cp2, role: control-plane, zone: b, ssh: {address: 10.0.0.12}}
- {name: cp3, role: control-plane, zone: c, ssh: {address: 10.0.0.13}}
- {name: w1, role: worker, zone: a, ssh: {address: 10.0.0.21}}
- {name: w2, role: worker, zone: b, ssh: {address: 10.0.0.22}}
