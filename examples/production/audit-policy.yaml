apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: None
  resources: [{group: coordination.k8s.io, resources: [leases]}]
- level: Metadata
  resources: [{group: "", resources: [secrets, serviceaccounts/token, pods/exec]}]
- level: None
  verbs: [get, list, watch]
- level: Metadata
