apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.38.0
network: flannel

# Gives the kubelets certificates that metrics-server can verify.
hardened: true

manifests:
- name: metrics-server
  chart: metrics-server
  repository: https://kubernetes-sigs.github.io/metrics-server
  version: 3.13.0
  namespace: kube-system
  values: {image: {tag: v0.8.1}}
- name: metallb
  from: https://raw.githubusercontent.com/metallb/metallb/v0.16.2/config/manifests/metallb-native.yaml
  sha256: e5f7c268f114c446dc60aaad71b7cabf861f637743e033e354d7d48592807c6d
- name: addresses
  from: addresses.yaml
  namespace: metallb-system

hosts:
- {name: cp1, role: control-plane, ssh: {address: 10.0.0.11}}
- {name: w1, ssh: {address: 10.0.0.21}}
