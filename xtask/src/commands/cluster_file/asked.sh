#!/bin/sh
# Replaces `ssh`, and counts the requests to hosts. At the chosen number, it kills the caller or has the connection cut.
here=${0%/*}
asked() {
    # The lock is needed because requests go to several hosts at once.
    number=$(flock "$here/lock" sh -c 'echo >>"$0/asked"; wc -l <"$0/asked"' "$here")
    [ "$number" -eq "$(cat "$here/chosen")" ] || return 0
    case $(cat "$here/fault") in
    kill) kill -KILL $PPID ;;
    cut)
        for word; do
            case $word in *.*.*.*) echo "$word" >"$here/line.new" ;; esac
        done
        mv "$here/line.new" "$here/line"
        until [ ! -e "$here/line" ]; do sleep 0.1; done
        ;;
    esac
}
case $* in
*'cluster agent'*)
    # The FIFO lets this process exec `ssh`, so that the caller sees it exit when `ssh` does.
    mkfifo "$here/questions.$$"
    exec 3<&0
    while IFS= read -r question <&3; do
        # An empty line is a keepalive, not a request.
        [ -z "$question" ] || asked "$@"
        printf '%s\n' "$question"
    done >"$here/questions.$$" 2>/dev/null &
    exec /usr/bin/ssh "$@" <"$here/questions.$$" 3<&-
    ;;
*)
    asked "$@"
    exec /usr/bin/ssh "$@"
    ;;
esac
