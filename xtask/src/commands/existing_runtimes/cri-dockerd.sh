# Sets up Docker Engine behind cri-dockerd, with the sandbox image configured as the Kubernetes documentation describes.
set -eu
mkdir -p /etc/docker
cat >/etc/docker/daemon.json <<END
{
  "data-root": "/var/lib/containerd/docker",
  "exec-opts": ["native.cgroupdriver=cgroupfs"],
  "default-runtime": "here",
  "runtimes": {"here": {"path": "/usr/local/bin/runc"}}
}
END
systemctl restart docker
cat >/etc/systemd/system/cri-docker.service <<END
[Unit]
After=docker.service
Requires=docker.service
[Service]
Type=notify
ExecStart=/usr/local/bin/cri-dockerd --container-runtime-endpoint unix:///run/cri-dockerd.sock \\
    --pod-infra-container-image $PAUSE --network-plugin cni
Delegate=yes
KillMode=process
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --now cri-docker
