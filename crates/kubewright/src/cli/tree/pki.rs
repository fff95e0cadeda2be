//! `pki`: certificates that users create themselves.

use super::OURS;
use super::shared::{CONFIG, KUBECONFIG, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Pki, Task};

const ETCD_HOST: Flag =
    Flag::switch("etcd-host", "Expect only the files of a host that runs etcd and no control plane.");

pub const PKI: Command = Command::group(
    "pki",
    "Plan and check certificates that you create yourself",
    &[
        Command::run(Task::Pki(Pki::Plan), "plan", "List the certificates, keys and kubeconfig files that a configuration needs", &[&[CONFIG, KUBECONFIG], PRINT])
            .long(
                r#"Lists the certificates, keys and kubeconfig files of a control-plane node: who signs them, for whom, for how long, with which
names and usages, where they belong, and which component reads them. "{program} init" creates the same files.

Without --config, the command uses the configuration of the cluster that this node belongs to, or else the defaults."#,
            )
            .example(
                r#"  {program} pki plan --config kubeadm.yaml

  # All names that the certificate of the API server needs
  {program} pki plan -o jsonpath='{.entries[?(@.name=="apiserver")].alternativeNames}'"#,
            ),
        Command::run(Task::Pki(Pki::Verify), "verify [DIRECTORY]", "Compare a directory of certificates with what a configuration needs", &[&[CONFIG, ETCD_HOST, KUBECONFIG], PRINT])
            .takes(Positionals::AtMost(1))
            .long(
                r#"Compares certificates, keys and kubeconfig files with "{program} pki plan", and prints every difference: file, field, what was
found, and what is needed. It also checks that keys match their certificates, that the right CA signed each certificate, and that
all of them are valid now. Nothing is changed, and no key is printed.

DIRECTORY contains ca.crt; kubeconfig files are expected in the directory above it, as in /etc/kubernetes. Default: the files of
this node.

Exit status: 0 if the cluster works with these files, 9 if "{program} init" still has to create some, 6 if some are wrong."#,
            )
            .example("  {program} pki verify /root/k8s/pki --config kubeadm.yaml"),
    ],
)
.offered(OURS);
