# Functions that prepare, watch and interrupt runs of the program. The prelude reads them.

# with_fields KIND FIELDS: prints kubeadm.yaml with further fields in one document.
with_fields() { sed "/^kind: $1/a $2" kubeadm.yaml; }
# start COMMAND...: runs it in the background, with its output in the file `printed`.
start() { rm -f status; : >printed; ("$@" & echo $! >started; wait $! && echo 0 >status || echo $? >status) &>printed & }
# meanwhile COMMAND...: waits until it succeeds, and fails if the started command ends first.
meanwhile() { until "$@"; do [ ! -e status ] || { cat printed; return 1; }; sleep 0.05; done; }
# Waits for the started command, and has its output and status.
finish() { until [ -s status ]; do sleep 0.2; done; cat printed; return "$(<status)"; }
# kill_after TEXT SECONDS COMMAND...: kills it so long after it has printed the text.
kill_after() { start "${@:3}"; meanwhile grep -qF -- "$1" printed; sleep "$2"; kill -KILL "$(<started)"; exits 137 finish; }
# for_seconds SECONDS COMMAND...: it succeeds again and again.
for_seconds() { local end=$((SECONDS + $1)); while [ $SECONDS -lt $end ]; do "${@:2}"; sleep 5; done; }
# The codes of the root causes that `doctor` finds.
causes() { kubewright doctor -o 'jsonpath={.causes[*].code}' || true; }
# served_serial ADDRESS:PORT
served_serial() { openssl s_client -connect "$1" </dev/null 2>/dev/null | openssl x509 -noout -serial; }
# The objects with their UIDs, which only the original cluster can have assigned.
uids() { k get configmaps,secrets,serviceaccounts,namespaces,clusterroles -A -o 'jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.uid}{"\n"}{end}'; }

pivot() { kubewright alpha selfhosting pivot --force; is_pivoted; }
is_pivoted() { [ "$(ls $MANIFESTS)" = etcd.yaml ]; }
# The manifests must be those in the directory `static` again.
unpivot() { kubewright alpha selfhosting unpivot; diff -r static $MANIFESTS; }
# One request over a new connection. Like Kubernetes' clients, it is repeated after the status 503.
request() { ask_endpoint 2>refusal || { grep 'error: 503' refusal && sleep 1 && ask_endpoint; }; }

# upstream_cluster_tests [FLAGS]: at least one test passes, and none fails.
upstream_cluster_tests() { upstream/e2e_kubeadm.test --kubeconfig $KUBECONFIG --ginkgo.no-color "$@" &>judged || true; tail -n 40 judged; grep -q '^SUCCESS! -- [1-9]' judged; }
# upstream_command_tests PROGRAM: prints the outcome and the name of each test.
upstream_command_tests() { (cd upstream; KUBEADM_PATH=$1 ./cmd.test -test.v) | tee "$1.log" | grep -oP -- '--- \K[A-Z]+: \S+'; }

# start_job COMMAND...: like `start`, in a process group of its own that takes SIGINT, as a terminal's job does.
start_job() { start setsid env --default-signal=INT "$@"; }
# within SECONDS COMMAND...: it succeeds before that time has passed.
within() { local end=$((SECONDS + $1)); until "${@:2}"; do [ $SECONDS -lt $end ] || return; sleep 0.5; done; }
# idle PATTERN NODE...: no process of the program with such arguments runs on these nodes.
idle() { local node; for node in "${@:2}"; do ssh "$node" "! pgrep -f '^[^ ]*kubewright[^ ]* .*$1'" || return; done; }
# interrupt INT|KILL: sends the signal to the job, which must not succeed. After SIGINT, it must say that it was interrupted.
interrupt() { kill "-$1" -- "-$(<started)"; not finish; [ "$1" = KILL ] || grep -i interrupted printed; }
is_checking() { k -n kube-system get jobs 2>&1 | grep -q kubewright-check; }
is_open() { [ "$(k get node "$1" -o 'jsonpath={.metadata.name}{.spec.unschedulable}')" = "$1" ]; }
# block_drain NODE: gives it the Pod `guarded`, with a budget that allows no eviction. The budget has an owner, so no plan is refused.
block_drain() {
    k get deployment guarded || guard "$1"
    k get poddisruptionbudget guarded || k create poddisruptionbudget guarded --selector app=guarded --min-available 1
    local uid; uid=$(k get deployment guarded -o 'jsonpath={.metadata.uid}')
    k patch poddisruptionbudget guarded --type merge --patch "metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: guarded, uid: $uid}]}"
    note_pod guarded
}
# note_pod DEPLOYMENT, and is_not_evicted DEPLOYMENT: it still has the Pod that was noted.
pod_of() { k get pods --selector "app=$1" -o 'jsonpath={..metadata.uid}{..metadata.deletionTimestamp}'; }
has_one_pod() { [ "$(k get pods --selector "app=$1" -o name | wc -l)" = 1 ]; }
note_pod() { kubectl rollout status deployment "$1" --timeout 2m; within 60 has_one_pod "$1"; pod_of "$1" >"$1.uid"; }
is_not_evicted() { [ "$(pod_of "$1")" = "$(<"$1.uid")" ]; }
# How many Pods the Deployments of the default namespace have created.
created_pods() { k get events --field-selector reason=SuccessfulCreate,involvedObject.kind=ReplicaSet -o name | wc -l; }
# interrupt_drain INT|KILL NODE: once the job waits for the budget of `block_drain`. The Pod then stays, even without its budget.
interrupt_drain() {
    meanwhile grep -q 'waiting for Pod default/guarded.*budget guarded' printed; not is_open "$2"; interrupt "$1"; within 30 is_open "$2"
    k delete poddisruptionbudget guarded; sleep 5; is_not_evicted guarded
}
