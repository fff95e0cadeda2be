# Functions for the examples of automation. The prelude reads them.

# Installs cloud-init, and with it Python. It reads only its local seed directory.
install_cloud_init() {
    mkdir -p /etc/cloud/cloud.cfg.d; printf '%s\n' 'datasource_list: [NoCloud]' 'network: {config: disabled}' 'locale: false' 'ssh_deletekeys: false' 'disable_root: false' >/etc/cloud/cloud.cfg.d/99-seed.cfg
    DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends /srv/automation/*.deb >/dev/null
}
archive_digest() { sha256sum /srv/www/kubewright.tar.gz | cut -d' ' -f1; }
# user_data first-node|further-node [JOIN-COMMAND]: the example, with the values that users have to set.
user_data() { sed "s|url=''|url='https://ops/kubewright.tar.gz'|; s|sha256=''|sha256='$(archive_digest)'|; s|^\( *\)kubewright join .*|\1$2|" "examples/cloud-init/$1.yaml"; }
# tofu_apply JOIN-COMMAND
tofu_apply() { tofu -chdir=examples/terraform apply -auto-approve -no-color -var url=https://ops/kubewright.tar.gz -var "sha256=$(archive_digest)" -var "join_command=$1"; }
# Runs the file `user-data` as a first boot does, with the flags that only test machines need.
first_boot() {
    local seed=/var/lib/cloud/seed/nocloud; mkdir -p $seed; printf '%s: %s\n' instance-id "$HOSTNAME" local-hostname "$HOSTNAME" >$seed/meta-data
    sed "s|kubewright node prepare|& --bundle /root/bundle|; s|kubewright init|& --config /root/kubeadm.yaml $IGNORE|; s|^ *kubewright join|& $IGNORE|" user-data >$seed/user-data
    cloud-init schema --config-file $seed/user-data
    cloud-init init --local; cloud-init init; cloud-init modules --mode config; cloud-init modules --mode final
    grep '"errors": \[\]' /run/cloud-init/result.json
}
playbook() {
    LC_ALL=C.UTF-8 PYTHONPATH=/srv/automation/ansible python3 -m ansible playbook --inventory inventory.ini examples/ansible/cluster.yaml --extra-vars \
        "kubewright_archive=/srv/www/kubewright.tar.gz prepare_options='--bundle /root/bundle' init_options='--config /root/kubeadm.yaml --network flannel $IGNORE' join_options='$IGNORE'"
}
