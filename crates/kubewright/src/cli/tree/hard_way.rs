//! `hard-way`: nodes without kubeadm's help. The steps and their explanations come from `lifecycle`.

use hard_way::{Chosen, STEPS, Step};

use super::OURS;
use super::shared::{BUNDLE_DIGEST, CONFIG, EVENT_OUTPUT};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::Task;
use cluster::api::schema::GoDuration;

pub const HARD_WAY: Command = Command::group(
    "hard-way",
    "Create a worker node step by step, without kubeadm's help",
    &[Command::group(
        "worker",
        "Create a worker node from a certificate, a few files and two services",
        &[
            step("cert [NAME]", &STEPS[0]),
            step("kubeconfig [NAME]", &STEPS[1]),
            step("fetch [NAME]", &STEPS[2]),
            step("dirs [NAME]", &STEPS[3]),
            step("place [NAME]", &STEPS[4]),
            step("kubelet [NAME]", &STEPS[5]),
            step("proxy [NAME]", &STEPS[6]),
            step("start [NAME]", &STEPS[7]),
            step("verify [NAME]", &STEPS[8]),
            step("remove [NAME]", &STEPS[9]),
            ALL,
        ],
    )
    .long(
        r#"Creates a worker node in steps that you can run one by one. With --show, a step prints the shell commands that do the same, and
changes nothing. With --explain, it prints why a worker needs it.

The machine needs a container runtime, and a kernel that forwards packets: 'node prepare' does both."#,
    )],
)
.offered(OURS);

const ALL: Command = Command::run(Task::HardWay(Chosen::All), "all [NAME]", "Run all steps that create a worker", &[OF_WORKER, EVENT_OUTPUT])
    .takes(Positionals::AtMost(1))
    .long(
        r#"Runs all steps in order and skips what is done already. The first two steps need the key of the CA, the others run on the worker: run
the command on a control-plane node, copy the directory that it names to the worker, and run the command there."#,
    )
    .example(
        r#"  # On a control-plane node
  {program} hard-way worker all w1 --address 10.0.0.21
  scp -r w1 root@10.0.0.21:

  # On the worker w1
  {program} hard-way worker all --bundle kubernetes-v1.37.0-amd64.bundle

  # The same as a shell script
  {program} hard-way worker all w1 --address 10.0.0.21 --bundle kubernetes-v1.37.0-amd64.bundle --show > w1.sh"#,
    );

const fn step(usage: &'static str, step: &'static Step) -> Command {
    Command::run(Task::HardWay(Chosen::One(step)), usage, step.title, &[OF_WORKER, EVENT_OUTPUT])
        .takes(Positionals::AtMost(1))
        .long(step.why)
}

const OF_WORKER: &[Flag] = &[
    Flag::switch("show", "Print the shell commands that do the same, and change nothing."),
    Flag::switch("explain", "Print why a worker needs this, and change nothing."),
    Flag::text("address", "", "IP address of the worker, for its certificate."),
    Flag::text("server", "", "URL of the API server. Default: the one in /etc/kubernetes/admin.conf."),
    Flag::text("ca-cert", "/etc/kubernetes/pki/ca.crt", "CA certificate of the cluster."),
    Flag::text("ca-key", "/etc/kubernetes/pki/ca.key", "Key of this CA."),
    Flag::duration(
        "validity-period",
        GoDuration::from_hours(24 * 1000),
        "Validity period of the certificates.",
    ),
    Flag::text(
        "directory",
        "",
        "Directory for everything that the worker needs. Default: its name, in the current directory.",
    ),
    Flag::text("bundle", "", "Bundle with the programs; 'bundle create' creates one."),
    BUNDLE_DIGEST,
    CONFIG,
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_step_is_a_command() {
        let steps: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
        let commands: Vec<&str> = HARD_WAY.commands[0].commands.iter().map(Command::name).collect();
        assert_eq!(commands[..steps.len()], steps);
        assert_eq!(commands[steps.len()..], ["all"]);
    }
}
