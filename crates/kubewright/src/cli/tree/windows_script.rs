//! `windows script`: PowerShell for Windows machines that nobody logs in to.

use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::{Script, Task, Windows};

pub const SCRIPT: Command = Command::group(
    "script",
    "Print PowerShell that prepares or upgrades a Windows machine",
    &[PREPARE, UPGRADE],
)
.long(
    r#"Prints a script for Windows PowerShell 5.1. It downloads Kubewright and a bundle from your web server, compares their SHA-256,
and runs one command. Use it on machines that nobody logs in to, for example as user data in a cloud.

The directory on the server needs three files:
  kubewright.exe
  kubernetes-VERSION-windows-amd64.bundle    from 'bundle create --os windows'
  SHA256SUMS                                 from 'sha256sum kubewright.exe *.bundle >SHA256SUMS'"#,
);

const FILES: &[Flag] = &[
    Flag::text("from", "", "URL of the directory with kubewright.exe, the bundle and SHA256SUMS.").required(),
    Flag::text("kubernetes-version", "", "Kubernetes version of the bundle, such as v1.37.0.").required(),
    Flag::text(
        "sums-digest",
        "",
        "SHA-256 that the file SHA256SUMS must have. Without it, the server is trusted, and --from must use https.",
    ),
];

const PREPARE: Command = Command::run(Task::Windows(Windows::Script(Script::Prepare)), "prepare", "Print a script that runs 'node prepare'", &[FILES])
    .long(
        r#"Prints a script that downloads Kubewright and a bundle, compares their SHA-256, and runs 'node prepare'. If Windows has to
restart for the feature Containers, the script restarts it without a question, and a scheduled task finishes the preparation.

See 'kubewright windows script --help' for the files on the server."#,
    )
    .example("  {program} windows script prepare --from https://files.example.com/k8s --kubernetes-version v1.37.0 >prepare.ps1");

const UPGRADE: Command = Command::run(Task::Windows(Windows::Script(Script::Upgrade)), "upgrade", "Print a script that runs 'upgrade node'", &[FILES])
    .long(
        r#"Prints a script that downloads Kubewright and a bundle, compares their SHA-256, and runs 'upgrade node --drain'. Upgrade the
control plane first.

See 'kubewright windows script --help' for the files on the server."#,
    )
    .example("  {program} windows script upgrade --from https://files.example.com/k8s --kubernetes-version v1.37.0 >upgrade.ps1");
