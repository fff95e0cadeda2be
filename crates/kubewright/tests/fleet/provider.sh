#!/bin/sh
# Makes machines that are directories for the `ssh` beside it. A cluster is a directory with a file for each of its machines.
# With the file `quota`, a cluster gets at most that many machines.
here=${0%/*}
request=$(cat)
cluster=$here/clusters/$(printf %s "$request" | sed 's/.*"cluster":"\([^"]*\)".*/\1/')
echo "provider: $1 $request" >>"$here/log"
# What somebody else does meanwhile, once.
if [ -e "$here/on-$1" ]; then
    mv "$here/on-$1" "$here/done"
    . "$here/done"
fi
machines() { printf %s "$request" | sed 's/.*"machines":\[\(.*\)\].*/\1/; s/},{/}\n{/g'; echo; }
name() { printf %s "$1" | sed 's/.*"name":"\([^"]*\)".*/\1/'; }
case $1 in
create)
    mkdir -p "$cluster"
    machines | while read -r machine; do
        name=$(name "$machine")
        if [ -e "$here/quota" ] && [ "$(ls "$cluster" | wc -l)" -ge "$(cat "$here/quota")" ]; then
            echo 'quota exceeded' >&2
            exit 1
        fi
        address=$name.${cluster##*/}
        mkdir "$here/hosts/$address"
        printf '%s,"ssh":{"address":"%s"}}' "${machine%\}}" "$address" >"$cluster/$name"
    done || exit 1
    # Whoever asks is gone.
    if [ -e "$here/kills" ]; then rm "$here/kills"; kill -KILL $PPID; fi
    ;;
delete)
    machines | while read -r machine; do
        name=$(name "$machine")
        rm -r "$cluster/$name" "$here/hosts/$name.${cluster##*/}"
    done
    ;;
esac
comma=
printf '{"machines":['
for machine in "$cluster"/*; do
    [ ! -e "$machine" ] || printf '%s%s' "$comma" "$(cat "$machine")" && comma=,
done
printf ']}'
