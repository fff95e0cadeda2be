# Free addresses in the network of the nodes, for Services of the type LoadBalancer.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: services}
spec:
  addresses: [10.0.0.200-10.0.0.209]
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: services}
