# The server stalls at the layer of kube-proxy, and then sends a damaged one. The arguments are the command that downloads from it.
set -euxo pipefail
cd /root
trap 'cat printed >&2' EXIT
has_image() { ctr --namespace k8s.io images list --quiet | grep "/$1:"; }
layer=$(echo sites/images/kube-proxy/*/layer)
mv "$layer" whole-layer
cp whole-layer damaged-layer
printf damaged | dd of=damaged-layer bs=1 seek=1000000 conv=notrunc status=none

# The server cannot open a pipe that has no writer, so the other images must be imported during the download.
mkfifo "$layer"
"$@" >printed 2>&1 &
until has_image kube-scheduler; do kill -0 $!; sleep 1; done
mv damaged-layer "$layer"
if wait $!; then exit 1; fi
grep 'was refused: its SHA-256' printed
grep 'the programs are installed, but images are missing' printed
if has_image kube-proxy; then exit 1; fi
kubewright node check --ignore-preflight-errors SystemVerification >checked 2>&1 || true
grep 'has not finished' checked

mv whole-layer "$layer"
"$@"
has_image kube-proxy
test ! -e .cache/kubewright/downloads/programs.bundle
kubewright node unprepare
rm -r .cache/kubewright
