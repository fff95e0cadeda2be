# Turns a list of live objects into a map from KIND/NAMESPACE/NAME to the fields that must not depend on who has applied the object.
# The words of $kept name objects that must be in the list, and are left out.

def key: "\(.kind)/\(.metadata.namespace // "")/\(.metadata.name)";

def is_bookkeeping:
    key | test("^(ConfigMap/[^/]*/(kube-root-ca.crt|kubewright-manifests)|ServiceAccount/[^/]*/default)$");

# What the API server and the controllers choose.
def without_assigned_fields($autoscaled):
    del(.status, (.metadata | .uid, .resourceVersion, .creationTimestamp, .generation))
    | del(.metadata.annotations | .["deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation"])
    | if .kind == "Service" then
        del(.spec | .clusterIPs, .healthCheckNodePort, .ports[]?.nodePort) | del(.spec.clusterIP | select(. != "None"))
    elif .kind == "Job" then
        del(.. | objects | .["controller-uid", "batch.kubernetes.io/controller-uid"])
    elif .aggregationRule then
        del(.rules)
    elif key | IN($autoscaled[]) then
        del(.spec.replicas)
    else . end;

# The one intended difference: Kubewright marks the objects that it has created, so that it removes no others.
def without_mark:
    del(.metadata.annotations["kubewright.dev/created-by"]) | del(.metadata.annotations | select(. == {}));

map(select(.kind == "HorizontalPodAutoscaler") | .metadata.name = .spec.scaleTargetRef.name | .kind = .spec.scaleTargetRef.kind | key) as $autoscaled
| map(select(is_bookkeeping | not) | {
    # The contents of a revision have times. They are compared as `helm get` prints them.
    (key): (if .type == "helm.sh/release.v1" then .metadata.labels | {status} else without_assigned_fields($autoscaled) | without_mark end)
})
| add // {}
| reduce ($kept | scan("[^ ]+")) as $key (.; if has($key) then del(.[$key]) else error("\($key) was not kept") end)
