# Functions for `cluster drift`, on the operator's machine. The prelude reads them.

drift() { kubewright cluster drift cluster.yaml "$@"; }
# drifted COUNT: it reports so many edits. Prints each as HOST|PLACE|FIELD|FROM|TO|.
drifted() {
    drift -o 'jsonpath={range .hosts[*]}{.host}{"\n"}{range .edits[*]}|{.place}|{.field}|{.from}|{.to}|{"\n"}{end}{end}' >report
    awk '/^\|/ { print host $0; next } { host = $0 }' report; [ "$(grep -c '^|' report)" = "$1" ]
}
is_settled() { plan >planned; cat planned; [ "$(head -n 1 planned)" = 'No changes. All hosts match the file.' ]; }
