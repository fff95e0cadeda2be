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
