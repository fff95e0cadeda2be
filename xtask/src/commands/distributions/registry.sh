# Sets up a registry that requires a login, with an image that no other registry has.
set -eu
mkdir -p /run/registry && cd /run/registry
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=registry \
    -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt 2>/dev/null
htpasswd -cbB users nodes "it's: #1" 2>/dev/null
cat >config.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: /run/registry/data}}
http: {addr: "127.0.0.1:5001", tls: {certificate: /run/registry/tls.crt, key: /run/registry/tls.key}}
auth: {htpasswd: {realm: registry, path: /run/registry/users}}
END
systemd-run --quiet --unit mirror docker-registry serve /run/registry/config.yml
until curl --silent --output /dev/null --cacert tls.crt https://127.0.0.1:5001/; do sleep 0.2; done
images="ctr --namespace k8s.io images"
pause=$($images list --quiet | grep '^registry.k8s.io/pause:' | head -n 1)
$images tag "$pause" 127.0.0.1:5001/mirrored:1 >/dev/null
$images push --local --tlscacert tls.crt --user "nodes:it's: #1" 127.0.0.1:5001/mirrored:1 >/dev/null
$images remove 127.0.0.1:5001/mirrored:1 >/dev/null
crictl --runtime-endpoint unix:///run/containerd/containerd.sock pull registry.k8s.io/mirrored:1
crictl --runtime-endpoint unix:///run/containerd/containerd.sock rmi registry.k8s.io/mirrored:1
systemctl stop mirror
rm -r /run/registry
