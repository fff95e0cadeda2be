//! `token`: bootstrap tokens.

use super::shared::{CONFIG, DRY_RUN, EVENT_OUTPUT, KUBECONFIG_SEARCHED, PRINT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Task, Token};
use cluster::api::schema::GoDuration;

pub const TOKEN: Command = Command::group(
    "token",
    "Work with bootstrap tokens",
    &[
        Command::run(Task::Token(Token::Create), "create [token]", "Create a bootstrap token", &[CREATE])
            .long("Creates a bootstrap token in the cluster: the given one, or a random one.")
            .takes(Positionals::Any)
            .takes_as_kubewright(Positionals::AtMost(1))
            .usage_without_flags(),
        Command::run(Task::Token(Token::Generate), "generate", "Generate a bootstrap token without creating it", &[]).long(
            r#"Prints a random bootstrap token for "{program} init" or "{program} join", without adding it to a cluster."#,
        ),
        Command::run(Task::Token(Token::List), "list", "List the bootstrap tokens of the cluster", &[PRINT]),
        Command::run(Task::Token(Token::Delete), "delete [token-value] ...", "Delete bootstrap tokens", &[EVENT_OUTPUT])
            .long(r#"Deletes bootstrap tokens, given in full ("[a-z0-9]{6}.[a-z0-9]{16}") or by their ids ("[a-z0-9]{6}")."#)
            .takes(Positionals::Any)
            .usage_without_flags(),
    ],
)
.long(
    r#"Works with bootstrap tokens, which establish trust between joining nodes and the cluster.

A token has the form "[a-z0-9]{6}.[a-z0-9]{16}": an id, which is public, and a secret. The cluster keeps it in the
Secret "bootstrap-token-<id>" in the namespace kube-system."#,
)
.persistent(&[KUBECONFIG_SEARCHED, DRY_RUN]);

const CREATE: &[Flag] = &[
    CONFIG,
    Flag::switch("print-join-command", "Print the complete command that joins a node with the token."),
    Flag::text(
        "certificate-key",
        "",
        "With '--print-join-command': print the command that joins a control-plane node, with this certificate key. \
         'init phase upload-certs --upload-certs' prints one.",
    ),
    Flag::duration("ttl", GoDuration::from_hours(24), TTL_USAGE),
    Flag::list(
        "usages",
        &["signing", "authentication"],
        "Uses of the token: one or more of [signing,authentication].",
    ),
    Flag::list(
        "groups",
        &["system:bootstrappers:kubeadm:default-node-token"],
        r#"Groups that the token's user belongs to. They must match "\Asystem:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]\z"."#,
    ),
    Flag::text("description", "", "Description of the token, for people."),
];

/// The description of `--ttl` and `--token-ttl`.
pub const TTL_USAGE: &str = "Time after which the token expires, such as 1s, 2m or 3h; 0 means never.";
