//! `config`: configuration files and images.

use super::OURS;
use super::shared::{
    CONFIG as CONFIG_FILE, CRI_SOCKET, EVENT_OUTPUT, FEATURE_GATES, IMAGE_REPOSITORY, KUBECONFIG_SEARCHED,
    KUBERNETES_VERSION, PRINT,
};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::offered::Offered;
use crate::cli::task::{Config, Defaults, Task};

pub const CONFIG: Command = Command::group(
    "config",
    "Work with configuration files and images",
    &[
        PRINT_DEFAULTS,
        Command::run(Task::Config(Config::Migrate), "migrate", "Convert a configuration file to the newest API version", &[MIGRATE]).long(
            r#"Converts a configuration file from any supported API version to the newest one, which is kubeadm.k8s.io/v1beta4, and prints
it. Defaults are filled in and the result is validated. The command does not connect to a cluster."#,
        ),
        Command::run(Task::Config(Config::Validate), "validate", "Check a configuration file", &[VALIDATE]).long(
            r#"Reads a configuration file and reports what is wrong with it: unknown API versions and fields, and values that
are not valid. The exit status is 0 if there are no errors. The newest API version is kubeadm.k8s.io/v1beta4."#,
        )
        .takes_as_kubewright(Positionals::AtMost(1)),
        IMAGES,
        Command::run(Task::Config(Config::Schema), "schema [kind]", "Print the JSON Schema of a kind of document", &[])
            .long(
                r#"Prints the JSON Schema of a kind of document, for editors that check and complete YAML. Without an argument, lists
all kinds."#,
            )
            .example(
                r#"  # Check kubeadm.yaml as it is written, in editors with the YAML language server
  {program} config schema ClusterConfiguration > kubeadm.schema.json
  sed -i '1i # yaml-language-server: $schema=kubeadm.schema.json' kubeadm.yaml"#,
            )
            .takes(Positionals::AtMost(1))
            .offered(OURS),
    ],
)
.long(
    r#"Works with configuration files and with the images that a configuration needs.

A cluster stores its configuration in the ConfigMap "kubeadm-config" in the namespace kube-system."#,
)
.persistent(&[KUBECONFIG_SEARCHED]);

const PRINT_DEFAULTS: Command = Command::group(
    "print",
    "Print default configurations",
    &[
        Command::run(
            Task::Config(Config::Print(Defaults::Init)),
            "init-defaults",
            "Print the default configuration of init",
            &[&[Flag::list(
                "component-configs",
                &[],
                "Component configurations to print as well, from [KubeProxyConfiguration KubeletConfiguration].",
            )]],
        )
        .long(DEFAULTS),
        Command::run(Task::Config(Config::Print(Defaults::Join)), "join-defaults", "Print the default configuration of join", &[]).long(DEFAULTS),
        Command::run(Task::Config(Config::Print(Defaults::Reset)), "reset-defaults", "Print the default configuration of reset", &[]).long(DEFAULTS),
        Command::run(Task::Config(Config::Print(Defaults::Upgrade)), "upgrade-defaults", "Print the default configuration of upgrade", &[]).long(DEFAULTS),
    ],
);

const DEFAULTS: &str = "Prints a configuration file in which every field has its default value. Replace the placeholders, such as the \
    node's address. 'token create --print-join-command' prints the token and the CA hash for a joining node.";

const MIGRATE: &[Flag] = &[
    Flag::text("old-config", "", "Path to the file to convert. Required."),
    Flag::text("new-config", "", "Path for the result. Default: standard output."),
    Flag::switch("allow-experimental-api", "Convert to API versions that are not released."),
];

const VALIDATE: &[Flag] = &[
    CONFIG_FILE,
    Flag::switch("allow-deprecated-api", "Accept deprecated API versions.").offered(Offered::Since(36)),
    Flag::switch("allow-experimental-api", "Accept API versions that are not released."),
];

const IMAGES: Command = Command::group(
    "images",
    "Work with the images of a cluster",
    &[
        Command::run(
            Task::Config(Config::ImagesList),
            "list",
            "List the images that a cluster needs",
            &[PRINT],
        )
        .persistent(&[CONFIG_FILE, FEATURE_GATES, IMAGE_REPOSITORY, KUBERNETES_VERSION]),
        Command::run(
            Task::Config(Config::ImagesPull),
            "pull",
            "Pull the images that a cluster needs",
            &[EVENT_OUTPUT],
        )
        .persistent(&[CONFIG_FILE, CRI_SOCKET, FEATURE_GATES, IMAGE_REPOSITORY, KUBERNETES_VERSION]),
    ],
);
