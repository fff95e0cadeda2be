# Sets up CRI-O as its packages do, but with the other cgroup driver and with different image storage, because test machines
# may not create the devices that `overlay` needs.
set -eu
mkdir -p /etc/crio/crio.conf.d /etc/containers
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containerd/storage"\n' \
    >/etc/containers/storage.conf
cat >/etc/crio/crio.conf.d/10-crio.conf <<END
[crio.runtime]
cgroup_manager = "cgroupfs"
conmon_cgroup = "pod"
default_runtime = "runc"
[crio.runtime.runtimes.runc]
runtime_path = "/usr/local/bin/runc"
END
cat >/etc/systemd/system/crio.service <<END
[Unit]
Before=kubelet.service
[Service]
Type=notify
ExecStart=/usr/local/bin/crio
TasksMax=infinity
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --now crio
