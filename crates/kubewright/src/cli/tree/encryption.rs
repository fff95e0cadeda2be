//! `encryption`: Secrets and other resources encrypted in etcd.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{EVENT_OUTPUT, PRINT, YES};
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::{Encryption, Task};

pub const ENCRYPTION: Command = Command::group(
    "encryption",
    "Encrypt Secrets in etcd, and rotate the key",
    &[ENABLE, CONTINUE, ABORT, ROTATE, STATUS, DISABLE],
)
.long(
    r#"Encrypts Secrets and other resources in etcd, with a key on the control-plane nodes or through a KMS v2 plugin. Run these commands
on a control-plane node.

Every change has three steps: all API servers learn the new key; all write with it, and the stored objects are rewritten; all drop the
old key. The old key is dropped only after a scan of etcd finds no value that needs it. Then etcd is compacted and defragmented, which
removes the earlier values from its database. If a run is interrupted, run it again."#,
)
.offered(OURS);

const LIMITS: &[Flag] = &[
    Flag::duration(
        "timeout",
        GoDuration::from_secs(240),
        "How long an API server may take to restart, or to load the keys.",
    ),
    Flag::duration(
        "wait",
        GoDuration::from_secs(0),
        "How long to wait in each step for the other control-plane nodes. Default: print which nodes are next, and end.",
    ),
];

const ENABLE: Command = Command::run(
    Task::Encryption(Encryption::Enable),
    "enable",
    "Encrypt Secrets, or change the provider",
    &[
        &[
            Flag::text(
                "provider",
                "",
                "Provider of a static key: secretbox, aescbc or aesgcm. Default: the provider that the cluster has, or secretbox.",
            ),
            Flag::text("kms", "", "Use the KMS v2 plugin at this endpoint on each control-plane node, instead of a static key."),
            Flag::list(
                "resources",
                &[],
                "Resources to encrypt, besides those that are encrypted already. Default: secrets, if there are none.",
            ),
            YES,
        ],
        LIMITS,
        EVENT_OUTPUT,
    ],
)
.long(
    r#"Configures the API servers, and rewrites all stored objects. The first time, each API server restarts once. If the cluster has an
EncryptionConfiguration already, its keys are taken over. Run the command again to change the provider or to add resources.

With several control-plane nodes, run 'encryption continue' on the others."#,
)
.example(
    r#"  {program} encryption enable
  {program} encryption enable --kms unix:///run/kms/kms.sock
  {program} encryption enable --resources secrets,widgets.example.com"#,
);

const ABORT: Command = Command::run(
    Task::Encryption(Encryption::Abort),
    "abort",
    "Give up an unfinished change, and keep every key",
    &[EVENT_OUTPUT],
)
.long("Removes the plan of the change from the cluster. No node loses a key, and all objects stay readable.")
.example("  {program} encryption abort");

const CONTINUE: Command =
    Command::run(Task::Encryption(Encryption::Continue), "continue", "Do this node's part of an unfinished change", &[LIMITS, EVENT_OUTPUT])
        .long(
            r#"Takes the step that is due on this node. The node that takes a step last starts the next one. Either run the command on the nodes
that the last run has named, or run it on all other control-plane nodes at the same time, with --wait."#,
        )
        .example(
            r#"  # On the first control-plane node
  {program} encryption rotate --wait 10m

  # Meanwhile, on each of the others
  {program} encryption continue --wait 10m"#,
        );

const ROTATE: Command = Command::run(Task::Encryption(Encryption::Rotate), "rotate", "Replace the key", &[&[YES], LIMITS, EVENT_OUTPUT]).long(
    r#"Generates a new key, rewrites all stored objects with it, and drops the old key. No API server restarts. The nodes keep a copy of the
old key, with which they restore earlier etcd snapshots.

With a KMS, rotate the key in the KMS first. This command then rewrites the objects that need an earlier key."#,
);

const STATUS: Command =
    Command::run(Task::Encryption(Encryption::Status), "status", "Show the keys, the API servers, and how objects are stored", &[PRINT]).long(
        "Counts the objects in etcd by the key that they need. Fails if an object, an API server or a KMS plugin has a problem.",
    );

const DISABLE: Command = Command::run(Task::Encryption(Encryption::Disable), "disable", "Store everything without encryption", &[&[YES], LIMITS, EVENT_OUTPUT])
    .long("Rewrites all stored objects without encryption, and drops the keys. The API servers keep a configuration file without keys.");
