#!/bin/sh
# Replaces `ssh`, and answers for simulated nodes, so that only the work of the caller is measured. The hosts are named n1,
# n2, and so on. `nodes.json` in the same directory has the answer of the API server.
last=
for word; do
    [ "$last" != -- ] || host=$word
    last=$word
done
number=${host#n}
here=${0%/*}
echo end-of-banner
case $last in
*'cluster agent'*) ;;
*'read -r part'*)
    while read -r part && [ "$part" -gt 0 ]; do head -c "$part" >/dev/null; echo; done
    echo received
    exit
    ;;
*) cat >/dev/null; echo '{"event":"report","report":{}}'; exit ;;
esac
echo "kubewright-host 0 $(uname -m) /dev/sda 100000000 0 100000000 0% /var/lib"
facts="\"hostName\":\"$host\",\"identity\":[\"machine id: m$number\"],\"clock\":$(date +%s),\"address\":\"127.0.0.1\",\"kubelet\":\"v1.37.0\",\"hasRuntime\":true"
if [ "$number" -le 3 ]; then
    facts="$facts,\"isControlPlane\":true,\"apiServer\":\"v1.37.0\",\"endpoint\":\"10.0.0.$number:6443\""
else
    facts="$facts,\"isControlPlane\":false,\"apiServer\":null,\"endpoint\":null"
fi
# The last host is not a node yet.
if [ -e "$here/new-$host" ]; then
    facts="$facts,\"node\":null,\"authority\":null"
else
    facts="$facts,\"node\":\"$host\",\"authority\":\"sha256:1\""
fi
facts="{$facts,\"unfinished\":null,\"underWay\":null}"
while read -r question; do
    case $question in
    '') ;;
    '"situation"') echo '{"Ok":{}}' ;;
    '"facts"') echo "{\"Ok\":$facts}" ;;
    '"nodes"') printf '{"Ok":'; cat "$here/nodes.json"; echo '}' ;;
    '"edits"') echo '{"Ok":[]}' ;;
    '{"settings"'* | '{"fields"'* | '{"ownSettings"'*) echo '{"Ok":{}}' ;;
    '{"invite"'*) echo '{"Ok":{"token":"abcdef.0123456789abcdef","key":null}}' ;;
    '{"listen"'*) echo '{"Ok":[{"protocol":"Tcp","number":10250}]}' ;;
    '{"reach"'*)
        list=
        while case $question in *'"address"'*) true ;; *) false ;; esac do
            question=${question#*'"address"'}
            list="$list,\"Open\""
        done
        echo "{\"Ok\":[${list#,}]}"
        ;;
    *) echo '{"Ok":null}' ;;
    esac
done
