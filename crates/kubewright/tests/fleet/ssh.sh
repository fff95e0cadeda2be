#!/bin/sh
# Answers as `ssh` to hosts that are directories beside it, each with files that say what the host is: `node` is the name of its node, `ca` the digest
# of its CA, `id` its machine id. Commands on a host with `delays` take so long that the host named there loses its cluster to another run. The API server
# of a host with `mute` does not respond. The first login at a host with `crowded` is refused, as by a server with too many of them. `machine` is what `uname -m`
# says there, `kubelet` and `api-server` are their versions, and `lacks` is how the host differs from a bundle. Each login prints `banner` first.
# A host with `off` does not respond and its node is not Ready, and one with `locked` refuses the login.
# Everything that hosts are told is in `log`, and how each starts its agent in its `greeting`, and what `init` got in its `configuration`.
# `doctor` finds the causes in `causes`, and a backup fails on a host with `fails`.
# The control socket of the last login is in its `socket`. A host with `volume` knows of a local volume on the node that is named there.
here=${0%/*} last= name= socket= known=
for word; do
    [ "$last" != -- ] || name=$word
    case $word in
    -oControlPath=*) socket=${word#*=} ;;
    -oUserKnownHostsFile=\"*) known=${word#*\"} ;;
    esac
    last=$word
done
# Two quotes and `%C` become 40 digits, and 17 letters are added until the socket is complete.
if [ $((${#socket} - 4 + 40 + 17)) -gt 107 ]; then
    echo "unix_listener: path $socket too long for Unix domain socket" >&2
    exit 255
fi
host=$here/hosts/$name
if [ ! -d "$host" ] || [ -e "$host/off" ]; then
    echo "ssh: connect to host $name port 22: No route to host" >&2
    exit 255
fi
printf %s "$socket" >"$host/socket"
if [ -n "$known" ] || [ -e "$host/locked" ]; then
    [ -z "$known" ] || echo "$name key" >>"${known%\"}"
    echo 'Permission denied (publickey).' >&2
    exit 255
fi
if rm "$host/crowded" 2>/dev/null; then
    echo 'kex_exchange_identification: Connection closed by remote host' >&2
    exit 255
fi
has() { cat "$host/$1" 2>/dev/null; }
text() { if [ -e "$host/$1" ]; then printf '"%s"' "$(has "$1")"; else printf null; fi; }
facts() {
    role=false server=null
    if [ -e "$host/control-plane" ]; then role=true server="\"$(has api-server || echo RELEASE)\""; fi
    printf '{"hostName":"%s","identity":["machine id: %s"],"clock":%s,"address":"127.0.0.1","kubelet":"%s","hasRuntime":true,' \
        "$name" "$(has id || echo "$name")" "$(date +%s)" "$(has kubelet || echo RELEASE)"
    printf '"node":%s,"authority":%s,"isControlPlane":%s,"apiServer":%s,"endpoint":"%s:6443",' \
        "$(text node)" "$(text ca)" $role "$server" "$name"
    printf '"proxy":%s,"reaches":%s}' "$(text proxy)" "$(text reaches)"
}
# All hosts with the same CA are nodes of one cluster.
nodes() {
    comma=
    for other in "$here"/hosts/*; do
        if [ -e "$other/node" ] && [ "$(cat "$other/ca")" = "$(has ca)" ]; then
            role=false ready=true
            [ ! -e "$other/control-plane" ] || role=true
            [ ! -e "$other/off" ] && [ ! -e "$other/locked" ] || ready=false
            marks=$(cat "$other/marks" 2>/dev/null || echo '{}')
            printf '%s{"name":"%s","machine":"%s","isReady":%s,"isControlPlane":%s,"version":"RELEASE","marks":%s,"applied":%s}' \
                "$comma" "$(cat "$other/node")" "$(cat "$other/id" 2>/dev/null || echo "${other##*/}")" $ready $role "$marks" "$marks"
            comma=,
        fi
    done
}
# A node keeps the labels and taints that it gets.
mark() {
    node=$(printf %s "$1" | sed 's/.*"node":"\([^"]*\)".*/\1/')
    for other in "$here"/hosts/*; do
        if [ "$(cat "$other/node" 2>/dev/null)" = "$node" ] && [ "$(cat "$other/ca")" = "$(has ca)" ]; then
            printf %s "$1" | sed 's/.*"applied":\(.*\)}}$/\1/' >"$other/marks"
        fi
    done
}
named() {
    sed -n 's/"kubeletExtraArgs":\[[^]]*\]//; s/.*"nodeRegistration":{[^}]*"name":"\([^"]*\)".*/\1/p' "$host/input" | tr -d '\n'
}
has banner
# The script is the last word of the line for the login shell.
eval "set -- $last"
last=$(printf %b "$6")
case $last in 'echo '*) eval "${last%%;*}" ;; esac
case $last in
*'cluster agent'*) printf %s "$last" >"$host/greeting" ;;
*'read -r part'*)
    while read -r part && [ "$part" -gt 0 ]; do head -c "$part" >/dev/null; echo; done
    echo received
    exit
    ;;
*)
    command=${last#*kubewright-}
    echo "$name: ${command#* }" >>"$here/log"
    cat >"$host/input"
    [ ! -e "$host/fails" ] || exit 1
    [ ! -e "$host/delays" ] || : >"$here/hosts/$(has delays)/lost"
    case $command in
    *' init --config'*)
        cp "$host/input" "$host/configuration"
        named >"$host/node"
        : >"$host/control-plane"
        printf 'sha256:%064d' "$(cat "$here"/hosts/*/ca 2>/dev/null | wc -w)" >"$host/ca"
        ;;
    *' join --config'*)
        sed -n 's/.*"caCertHashes":\["\([^"]*\)".*/\1/p' "$host/input" | tr -d '\n' >"$host/ca"
        named >"$host/node"
        ! grep -q '"controlPlane"' "$host/input" || : >"$host/control-plane"
        ;;
    *' endpoint set '*) address=${command#*' endpoint set '}; printf %s "${address%% *}" >"$host/reaches" ;;
    *' reset '*) rm -f "$host/node" "$host/ca" "$host/control-plane" ;;
    esac
    echo '{"event":"report","report":{}}'
    exit
    ;;
esac
echo "kubewright-host 0 $(has machine || uname -m) /dev/sda 100000000 0 100000000 0% /var/lib"
# The requests of one line have tabs between them.
tab=$(printf '\t') line=
while [ -n "$line" ] || read -r line; do
    question=${line%%"$tab"*}
    line=${line#"$question"}
    line=${line#"$tab"}
    case $question in
    '') continue ;;
    '"facts"') echo "{\"Ok\":$(facts)}"; continue ;;
    '{"foreseeDrains"'*)
        finding='{"effect":"Loses","concern":"LocalVolume","node":'$(text volume)',"message":"the volume disk"}'
        if [ -e "$host/volume" ]; then echo "{\"Ok\":{\"findings\":[$finding]}}"; else echo '{"Ok":{}}'; fi
        continue
        ;;
    '"situation"' | '"function/listUnchecked"' | '{"function/allTargets"'* | '{"nodeService"'* | '{"features"'*) echo '{"Ok":{}}'; continue ;;
    '"function/choosePod"') echo '{"Ok":{"name":"check","image":{"Ok":"pause"}}}'; continue ;;
    '{"function/targets"'*) echo '{"Ok":{"podRanges":[],"policy":"None"}}'; continue ;;
    '{"function/probe"'*) echo '{"Ok":{"Service":"Works"}}'; continue ;;
    '{"function/room"'*) echo '{"Ok":{"allocatable":{},"requested":{}}}'; continue ;;
    '{"function/'*) echo '{"Ok":null}'; continue ;;
    '"former/patches"' | '"former/edits"') echo '{"Ok":{}}'; continue ;;
    '"renewUnits"' | '"backupKey"') echo '{"Ok":null}'; continue ;;
    '"diagnose"') echo "{\"Ok\":{\"findings\":{\"causes\":[$(has causes)],\"unseen\":[]},\"isNoNode\":false}}"; continue ;;
    '"nodes"')
        if [ -e "$host/mute" ]; then
            echo '{"Err":{"reason":"the API server does not respond","help":null}}'
        else
            echo "{\"Ok\":[$(nodes)]}"
        fi
        continue
        ;;
    esac
    echo "$name? $question" >>"$here/log"
    case $question in
    '"edits"' | '{"listen"'* | '{"former/objects"'*) echo '{"Ok":[]}' ;;
    '"kubeconfig"') echo "{\"Ok\":\"kubeconfig of $name\"}" ;;
    '{"takeBackup"'*)
        if [ -e "$host/fails" ]; then
            echo '{"Err":{"reason":"etcd has no leader","help":null}}'
        else
            echo '{"Ok":{"name":"/backups/a/1.tar.age","warnings":[]}}'
        fi
        ;;
    '"listLocalBackups"')
        echo '{"Ok":[{"name":"a/1.tar.age","time":"2027-01-01T00:00:00Z","file":"/backups/a/1.tar.age","size":3,"is_newest":true}]}'
        ;;
    '{"readLocalBackup"'*) echo '{"Ok":"YWJj"}' ;;
    '{"localBackupKey"'*) printf '{"Ok":"%064d"}\n' 2 ;;
    '{"fields"'*) echo '{"Ok":{"plugin":"Flannel"}}' ;;
    '{"settings"'* | '{"ownSettings"'* | '{"addons"'*) echo '{"Ok":{}}' ;;
    '{"drainNode"'*) echo '{"Ok":{"Drained":[]}}' ;;
    '{"placePatches"'*) echo '{"Ok":"/patches"}' ;;
    '{"proxy/start"'*) printf 127.0.0.1:7443 >"$host/proxy"; echo '{"Ok":null}' ;;
    '{"firstKey"'*) echo '{"Ok":true}' ;;
    '{"bundle"'*) echo "{\"Ok\":$(has lacks || echo '{}')}" ;;
    '{"offerBundle"'*) echo '{"Ok":[]}' ;;
    '{"mark"'*) mark "$question"; echo '{"Ok":null}' ;;
    '"confirm"') if [ -e "$host/lost" ]; then echo '{"Ok":"another run"}'; else echo '{"Ok":null}'; fi ;;
    '{"invite"'*) echo '{"Ok":{"token":"abcdef.0123456789abcdef","key":null}}' ;;
    '{"reach"'*)
        list=
        while case $question in *'"address"'*) true ;; *) false ;; esac do
            question=${question#*'"address"'} list="$list,\"Open\""
        done
        echo "{\"Ok\":[${list#,}]}"
        ;;
    *) echo '{"Ok":null}' ;;
    esac
done
