//! `completion`, `version`, `help` and other commands about the program itself.

use super::selfhosting::SELFHOSTING;
use super::{OURS, THEIRS};
use crate::cli::command::{Action, Command, Descriptions, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::Task;

pub const LONG: &str = r#"Sets up and maintains Kubernetes clusters.

On the first machine, which becomes a control-plane node:

    {program} init

On every other machine, with the arguments that init prints at its end:

    {program} join <arguments>"#;

/// What people do most, before the list of all commands.
pub const OWN_LONG: &str = r#"Sets up and maintains Kubernetes clusters.

  Prepare a machine              {program} node prepare
  Create a cluster on it         {program} init --network flannel
  Add a node                     {program} token create --print-join-command
  Set up many hosts over SSH     {program} cluster init, then: {program} cluster apply
  See what needs attention       {program} status
  Find the cause of a fault      {program} doctor
  Upgrade                        {program} upgrade plan
  Back up                        {program} etcd snapshot schedule
  Renew certificates             {program} certs renew all
  Take this node out             {program} reset

After an interruption, run the same command again. Upgrades, patches and changes of keys also have 'continue' and 'abort'."#;

pub const COMPLETION: Command = Command::special(
    "completion SHELL",
    "Print a script that completes command lines in a shell",
    Action::CompletionScript,
)
.long(
    r#"Prints a script that completes command lines of {program} in a shell. The script calls the program itself, so it also fits
later versions. Supported shells: {shells}."#,
)
.example(
    r#"  # Complete in this shell, bash or zsh
  source <({program} completion bash)
  source <({program} completion zsh)

  # Complete in every bash from now on
  {program} completion bash >> ~/.bashrc"#,
);

pub const EXPLAIN: Command = Command::run(
    Task::Explain,
    "explain [code]",
    "Explain what an error means and what to do about it",
    &[&[Flag::text(
        "output",
        "text",
        "Output format: text, json, yaml, kyaml or jsonpath=TEMPLATE.",
    )
    .shorthand('o')
    .choices(&["text", "json", "yaml", "kyaml", "jsonpath"])]],
)
.long(
    r#"Explains the code in the brackets of an error: what it means, what usually causes it, and what to do. The name of a
preflight check also works. With the first part of a code, lists all codes that start with it; without an argument, all codes."#,
)
.example(
    r#"  # What does error[preflight.port-in-use] mean?
  {program} explain preflight.port-in-use

  # The same with the name of the check
  {program} explain Port-6443

  # Everything that can go wrong while a node joins
  {program} explain join"#,
)
.takes(Positionals::AtMost(1))
.offered(OURS);

pub const NEXT: Command = Command::topic("next", "What usually follows after init", &[])
    .long(
        r#"What usually follows after 'init'. Nothing of it is done unasked.

Pod network         {program} network apply flannel
                    {program} network status
Further nodes       {program} token create --print-join-command
                    Run the printed command on each machine.
Further control-plane nodes
                    {program} endpoint set HOST, if the cluster has no control-plane endpoint yet
                    {program} init phase upload-certs --upload-certs
Verification        {program} conformance cluster
Access for others   {program} kubeconfig user --client-name NAME
Backups             {program} etcd snapshot schedule
Certificates        {program} certs check-expiration
Upgrades            {program} upgrade plan

Clusters usually also need things that Kubewright does not install: storage, an ingress controller, network policies, monitoring,
dashboards, and a place for events and logs, which Kubernetes keeps only for a short time.
See https://kubernetes.io/docs/concepts/cluster-administration/addons/"#,
    )
    .offered(OURS);

pub const MAN: Command = Command::run(
    Task::Man,
    "man [directory]",
    "Write manual pages",
    &[&[Flag::choice(
        "name",
        &["kubewright", "kubeadm"],
        "Program name in the pages: kubeadm or kubewright.",
    )]],
)
.long(
    r#"Writes a manual page for each command to a directory. Without a directory, prints the page of the program itself."#,
)
.example(
    r#"  # Read the page of the program
  {program} man | man -l -

  # Install all pages, also for the name kubeadm
  {program} man /usr/local/share/man/man1
  {program} man --name kubeadm /usr/local/share/man/man1"#,
)
.takes(Positionals::AtMost(1))
.offered(OURS);

pub const VERSION: Command = Command::run(
    Task::Version,
    "version",
    "Print the version",
    &[&[
        Flag::text("output", "", "Output format: yaml, json or short.")
            .shorthand('o')
            .choices(&["yaml", "json", "short"]),
        Flag::switch("sbom", "Print the packages that the binary is made of, as a CycloneDX document.")
            .offered(OURS),
    ]],
);

pub const ALPHA: Command = Command::topic("alpha", "Experimental commands", &[]).offered(THEIRS);

pub const EXPERIMENTS: Command =
    Command::topic("alpha", "Experimental commands", &[SELFHOSTING]).offered(OURS);

pub const HELP: Command = Command::special("help [command]", "Show the help of any command", Action::HelpFor)
    .long("Shows the help of a command.");

pub const ANSWERS: Command = answers("__complete [command-line]", Descriptions::Shown);

pub const ANSWERS_WITHOUT_DESCRIPTIONS: Command =
    answers("__completeNoDesc [command-line]", Descriptions::Hidden);

const fn answers(usage: &'static str, descriptions: Descriptions) -> Command {
    let short = "Answer a completion script";
    Command::special(usage, short, Action::CompletionAnswers(descriptions)).takes(Positionals::AtLeast(1))
}
