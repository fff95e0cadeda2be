# Functions for the scenarios in which something stands in the way of an upgrade. The prelude reads them.

# upgrade plan|apply FLAG...: to $TARGET. A problem may also keep Pods from starting, so the check by a Job is left out.
upgrade() { kubewright upgrade "$1" "${TARGET:-v1.34.3}" "${@:2}" $IGNORE,CreateJob; }
# says FILE TEXT...
says() { local text; cat "$1"; for text in "${@:2}"; do tr -s ' \n' ' ' <"$1" | grep -qF -- "$text" || { echo "missing: $text"; return 1; }; done; }
# is_blocked TEXT...: `plan` predicts a refusal, `apply` refuses and changes nothing, and both print these texts.
is_blocked() {
    upgrade plan &>planned || true; says planned "$@"; not grep 'Nothing blocks the upgrade' planned
    (fingerprint; ls /etc/kubernetes) >before; not upgrade apply --yes &>printed; says printed "$@"; (fingerprint; ls /etc/kubernetes) | diff before -
}
# with_edited CONFIGMAP SED-SCRIPT COMMAND...: runs the command while a ConfigMap of kube-system is changed.
with_edited() {
    k -n kube-system get configmap "$1" -o yaml | grep -v resourceVersion: >kept.yaml
    sed "$2" kept.yaml | k replace -f -; "${@:3}"; k replace -f kept.yaml
}
