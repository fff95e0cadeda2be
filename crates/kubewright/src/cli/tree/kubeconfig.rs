//! `kubeconfig`: kubeconfig files for additional users.

use super::OURS;
use super::shared::CONFIG;
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Kubeconfig, Task};
use cluster::api::schema::GoDuration;

pub const KUBECONFIG: Command = Command::topic(
    "kubeconfig",
    "Work with kubeconfig files",
    &[
        Command::run(Task::Kubeconfig(Kubeconfig::User), "user", "Print a kubeconfig file for an additional user", &[USER])
            .long("Prints a kubeconfig file for an additional user, with a new client certificate or with a given token.")
            .example(
                r#"  # A kubeconfig file for the user foo
  {program} kubeconfig user --client-name=foo

  # The same with the configuration in the file bar
  {program} kubeconfig user --client-name=foo --config=bar"#,
            ),
        Command::run(Task::Kubeconfig(Kubeconfig::Make), "make FILE", "Create a kubeconfig file from an existing certificate and key", &[MAKE])
            .takes(Positionals::AtMost(1))
            .long(
                r#"Creates a kubeconfig file with an existing client certificate and key, as "kubectl config" does with set-cluster, set-credentials,
set-context and use-context. If FILE is a kubeconfig file already, its other entries stay, and so do its owner and its
permissions. A different cluster or user of the same name is replaced only if you give that name."#,
            )
            .example(
                r#"  {program} kubeconfig make scheduler.conf --server https://10.0.0.11:6443 \
    --certificate-authority ca.crt --client-certificate scheduler.crt --client-key scheduler.key"#,
            )
            .offered(OURS),
    ],
);

/// The flags have the same names as in `kubectl config`.
const MAKE: &[Flag] = &[
    Flag::text("server", "", "URL of the API server, such as https://10.0.0.11:6443.").required(),
    Flag::text("certificate-authority", "/etc/kubernetes/pki/ca.crt", "CA certificate of the cluster."),
    Flag::text("client-certificate", "", "Client certificate.").required(),
    Flag::text("client-key", "", "Key of the client certificate.").required(),
    Flag::text("cluster", "kubernetes", "Name of the cluster in the file."),
    Flag::text("user", "", "Name of the user in the file. Default: the CN of the client certificate."),
    Flag::text("context", "", "Name of the context in the file. Default: USER@CLUSTER."),
];

const USER: &[Flag] = &[
    CONFIG,
    Flag::text("token", "", "Token with which the user authenticates, instead of a client certificate."),
    Flag::text("client-name", "", "Name of the user: the CN of the client certificate.").required(),
    Flag::list("org", &[], "Organizations of the user: the Os of the client certificate."),
    Flag::duration(
        "validity-period",
        GoDuration::from_hours(24 * 365),
        "Validity period of the certificate.",
    ),
];
