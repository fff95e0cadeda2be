# The steps of the campaign `add-ons`, on the only machine of its cluster. They follow the fixture's prelude.
# The add-ons are in /root/add-ons. $NAME is the one under test, $NAMESPACE that of its release, and $STAYS has the lines of
# `stays` in its description. The first `helm` in $PATH is the judge, and the one that Kubewright runs.
set -o pipefail
shopt -s inherit_errexit
CHANGES_NOTHING='No changes. All hosts match the file.'
# The resources that only controllers write.
DERIVED='^(events|endpoints|endpointslices|ipaddresses|leases|pods|replicasets|controllerrevisions|certificatesigningrequests)$'

# Writes the cluster file without entries as `base`, and notes the objects that are no add-on's.
adopt_cluster() {
    adopt cp1; echo 'ignorePreflightErrors: [SystemVerification]' >>cluster.yaml; apply_file; cp cluster.yaml base
    sed -n 's/.*client-.*-data: //p' $KUBECONFIG | while read -r pem; do base64 -d <<<"$pem"; done >admin.pem
    all_objects | gojq -s 'map({(.metadata.uid): true}) | add' >baseline.json
}
# request CURL-FLAGS...: requests each path of the input. kubectl would need ten times the processor time for all objects.
request() {
    sed "s|.*|url = https://$(address cp1):6443&|" | curl --silent --show-error --retry 9 --cacert $PKI/ca.crt --cert admin.pem --config - "$@"
}
# Prints the path of each resource that the API server stores. The Pods of aggregated APIs do not run, so those are stale.
resources() {
    printf '%s\n' /api /apis | request --fail --fail-early --header 'Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' |
        gojq -r --arg derived "$DERIVED" '.items[] | (if .metadata.name then "/apis/\(.metadata.name)" else "/api" end) as $group
            | [.versions[] | select(.freshness != "Stale") | {version} + .resources[]?] | unique_by(.resource)[]
            | select((.verbs | index("delete")) and (.resource | test($derived) | not)) | "\($group)/\(.version)/\(.resource)"'
}
all_objects() {
    resources | request --fail --fail-early | gojq -c '{apiVersion, kind: .kind[:-4]} + .items[] | del(.metadata.managedFields)'
}
new_objects() { all_objects | gojq -cs --slurpfile baseline baseline.json 'map(select($baseline[0][.metadata.uid] | not))'; }
# retry COMMAND...: repeats it for up to three minutes.
retry() { local end=$((SECONDS + 180)); until "$@"; do [ $SECONDS -lt $end ] || return; sleep 1; done; }

# Deletes the objects of all add-ons, with their releases and Kubewright's record. Succeeds if there were none.
delete_new_objects() {
    new_objects | gojq -c '{apiVersion: "v1", kind: "List", items: map({apiVersion, kind, metadata: (.metadata | {name, namespace, deletionTimestamp})})}' >left.json || return
    gojq -e '.items == []' left.json >/dev/null && return
    gojq -e 'all(.items[]; .metadata.deletionTimestamp)' left.json >/dev/null || kubectl delete --filename left.json --wait=false &>deletion.log
    false
}
empty_cluster() {
    retry delete_new_objects || { cat left.json deletion.log; false; }
    systemctl stop job-pods 2>/dev/null || true; : >jobs
    (declare -p KUBECONFIG PKI; declare -f k retry complete_jobs; echo "complete_jobs add-ons/$NAME/job.sh") >job-pods.sh
    systemd-run --quiet --collect --same-dir --unit job-pods --property Restart=always bash job-pods.sh
}
# complete_jobs SCRIPT: stands in for the Pods of Jobs. It runs the script if there is one, notes the Job in `jobs`, and reports success.
complete_jobs() {
    local -A seen; local script=$1
    kubectl get pods --all-namespaces --selector job-name --field-selector status.phase=Pending --watch \
        -o 'jsonpath={.metadata.uid} {.metadata.namespace} {.metadata.name} {.metadata.labels.job-name}{"\n"}' |
        while read -r uid namespace pod job; do
            [ -z "${seen[$uid]}" ] || continue
            seen[$uid]=1; [ ! -e "$script" ] || retry . "$script" "$job" || continue
            echo "Job $job has run" >>jobs
            k -n "$namespace" patch pod "$pod" --subresource status --type merge --patch '{"status": {"phase": "Succeeded"}}'
        done
}

# files_for STEP: puts the add-on's files into `files/$NAME`. After the installation, those of its directory `changed` replace them.
files_for() {
    FILES=files/$NAME; mkdir -p files; rm -rf "$FILES"; cp -r "add-ons/$NAME" files
    [ "$1" = install ] || cp "$FILES"/changed/* "$FILES"
}
is_chart() { [ -e "add-ons/$NAME/chart.tgz" ]; }
with_chart() { helm "$@" "$NAME" "$FILES/chart.tgz" --namespace "$NAMESPACE" --values "$FILES/values.yaml"; }
entry() {
    local source="from: $FILES/manifest.yaml"
    ! is_chart || source="chart: $FILES/chart.tgz, valuesFiles: [$FILES/values.yaml], namespace: $NAMESPACE"
    echo "- {name: $NAME, $source, wait: false}"
}
write_file() { cat base <(echo manifests:) - >cluster.yaml; }
apply_file() { kubewright cluster apply cluster.yaml --yes; }

# Whether Jobs have ended, and deletions are complete. Leaves the objects in objects.json.
has_settled() {
    new_objects >objects.json && gojq -e 'all(.metadata.deletionTimestamp == null and
        (.kind != "Job" or .status.succeeded == 1 and .spec.ttlSecondsAfterFinished != 0))' objects.json >/dev/null
}
# observe STEP [OBJECT...]: prints the add-on's objects, its release, and the Jobs that have run since the last call. After a removal, objects
# are only named. Those of the arguments must exist, and are left out.
observe() {
    retry has_settled || { echo 'Jobs or deletions do not end:'; kubectl get jobs,namespaces --all-namespaces; false; } >&2
    gojq --arg kept "${*:2}" -f comparable.jq objects.json >comparable.json
    if [ "$1" = remove ]; then
        gojq -r 'keys[]' comparable.json
    else
        cat comparable.json
        ! is_chart || for part in values hooks manifest; do helm get $part "$NAME" --namespace "$NAMESPACE"; done
    fi | sed -E -f "judged/$NAME/random.sed"
    sort jobs; : >jobs
}

# judge STEP...: records in `judged/$NAME` what Helm or kubectl make in each step. A kept cluster has the record of the same inputs already.
judge() {
    local record=judged/$NAME inputs step
    inputs=$( (echo "$*"; helm version; declare -f; find comparable.jq "add-ons/$NAME" -type f | sort | xargs cat) | cksum)
    [ "$(cat "$record/inputs" 2>/dev/null)" != "$inputs" ] || return 0
    rm -rf "$record"; mkdir -p "$record"; empty_cluster; files_for install
    # A key is random if two renderings give it different values.
    (! is_chart || diff <(with_chart template) <(with_chart template) || true) | sed -nE 's/^< *([^ :]+):.*/\1/p' | sort -u >"$record/random"
    sed 's/.*/s#^( *"?&"?:).*#\\1 RANDOM#/' "$record/random" >"$record/random.sed"
    for step; do
        files_for "$step"
        case $(is_chart && echo chart)-$step in
        chart-change) with_chart upgrade ;;
        chart-remove) helm uninstall "$NAME" --namespace "$NAMESPACE" ;;
        chart-*) with_chart install --create-namespace ;;
        -remove) kubectl delete --ignore-not-found --filename "$FILES/manifest.yaml" ;;
        *) kubectl apply --server-side --filename "$FILES/manifest.yaml" ;;
        esac
        observe "$step" >"$record/$step"
    done
    echo "$inputs" >"$record/inputs"
}

# perform STEP: lets Kubewright do the step, and compares the result with the judge's.
perform() {
    files_for "$1"
    if [ "$1" = remove ]; then echo "- {name: $NAME, state: absent}"; else entry; fi | write_file
    [ "$1" != install ] || { empty_cluster; kubewright cluster plan cluster.yaml; [ "$(new_objects)" = '[]' ]; }
    apply_file; observe "$1" $(sed -n "s/^$1 //p" <<<"$STAYS") >observed
    diff --unified=2 --show-function-line '^  "' "judged/$NAME/$1" observed | cut -c-300 | head -200
}
# Applies the file of the last step again, which must find nothing to do, write no object of the add-on, and run no Job.
repeat_apply() {
    local versions='map([.metadata.uid, .metadata.generation // .metadata.resourceVersion]) | sort'
    apply_file | tee printed; grep -qxF "$CHANGES_NOTHING" printed
    diff <(gojq "$versions" objects.json) <(new_objects | gojq "$versions"); diff /dev/null jobs
}
# Prints the numbers of objects and of Jobs that the installation has compared, and the keys with random values.
summary() { grep -c '^  "[A-Za-z]*/.*": {$' "judged/$NAME/install"; sed -n '/^Job .* has run$/p' "judged/$NAME/install" | wc -l; cat "judged/$NAME/random"; }

# for_each COMMAND...: runs it for each chart of $CHARTS, whose words are NAME/NAMESPACE.
for_each() { local chart; for chart in $CHARTS; do NAME=${chart%/*} NAMESPACE=${chart#*/} FILES=files/${chart%/*} "$@"; done; }
install_charts() { empty_cluster; for_each files_for install; for_each entry | write_file; apply_file; retry has_settled; }
plan_charts() { kubewright cluster plan cluster.yaml; }
# The status 1 of `kubectl diff` says that there are differences.
diff_chart() { with_chart template --no-hooks >rendered.yaml; kubectl diff --server-side --force-conflicts --filename rendered.yaml || [ $? = 1 ]; }
# Prints the peak memory in KiB of a plan, and that of Kubewright's processes on the host. The kernel's sums would include Helm.
peak_memory() {
    kubewright cluster plan cluster.yaml >printed & local plan=$! process
    while [ -e /proc/$plan ]; do
        for process in $plan $(pgrep --list-full '^kubewright' | grep -v 'cluster plan' | cut -d' ' -f1); do
            sed -n "s/^VmHWM:/$((process == plan))/p" "/proc/$process/status" 2>/dev/null || true
        done
        sleep 0.02
    done >peaks
    wait $plan; for is_plan in 1 0; do grep ^$is_plan peaks | sort -nk2 | awk 'END { print $2 }'; done
}
