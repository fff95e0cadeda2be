# Starts the SSH server of one thin host. If the script NAME.sh exists, it runs first and can damage the host.
set -e
name=$1 root=$PWD/$1/root
hostname "$name"
mount -t overlay -o "lowerdir=/,upperdir=$PWD/$name/upper,workdir=$PWD/$name/work" overlay "$root"
mount --rbind /dev "$root/dev"
mount --bind /proc "$root/proc"
mount -t sysfs sysfs "$root/sys"
mount -t tmpfs tmpfs "$root/run"
mkdir "$root/run/sshd"
if test -e "$name.sh"; then . "./$name.sh"; fi
exec chroot "$root" /usr/sbin/sshd -D -oUsePAM=no -oUseDNS=no
