# Functions that stop `join` at one of its steps, in a build with failpoints. The prelude reads them.

# Joins by the file `invitation`, with timeouts that keep a failure short.
join_by_invitation() {
    local endpoint token hash key; read -r endpoint _ token _ hash _ _ _ key <invitation
    cat >join.yaml <<END
---
{apiVersion: kubeadm.k8s.io/v1beta4, kind: JoinConfiguration, timeouts: {etcdAPICall: 60s, discovery: 60s, tlsBootstrap: 60s},
 discovery: {bootstrapToken: {apiServerEndpoint: '$endpoint', token: $token, caCertHashes: ['$hash']}}, ${key:+"controlPlane: {certificateKey: $key}"}}
END
    kubewright join --config join.yaml $IGNORE
}
# join_until WORDS: pauses it before the step or change whose name has these words.
join_until() { KUBEWRIGHT_TRACE=/root/trace KUBEWRIGHT_PAUSE=$1 start join_by_invitation; meanwhile test -e trace.paused; }
resume() { rm trace.paused; finish; }
# filter SECONDS RULE: applies it for so long to what this machine sends and receives.
filter() {
    nft "table inet fault { chain out { type filter hook output priority 0; $2; }; chain in { type filter hook input priority 0; $2; }; }"
    (sleep "$1"; nft delete table inet fault) &>/dev/null &
}
# join_with_outage WORDS: from that step on, API servers and etcd cannot be reached for 15 seconds.
join_with_outage() { join_until "$1"; filter 15 'tcp dport {6443, 2379} drop'; resume; wait; }
# is_clean MEMBERS: etcd has so many healthy voters and no learner, and at most two certificates were requested since the last check.
is_clean() {
    voters "$1"; [ "$(etcdctl member list | wc -l)" = "$1" ]; eventually etcdctl endpoint health --cluster
    k get csr -o name >requests; [ "$(wc -l <requests)" -le 2 ]; k delete csr --all
}
# has_joined NODE MEMBERS: checks that, resets the node, and invites it again.
has_joined() { k wait --for=create "node/$1"; is_clean "$2"; ssh "$1" kubewright reset --force; k delete node "$1" --ignore-not-found; invite "$1"; }
