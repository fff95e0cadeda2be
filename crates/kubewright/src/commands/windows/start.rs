//! `windows start`: what the HostProcess containers of Flannel and kube-proxy run.

use cluster::api::ip::Subnet;
use host::{Code, foreground};
use kubeadm::network::windows_start::{Container, Launch, prepare_flannel, prepare_kube_proxy};

use crate::cli::names::{self, Name};
use crate::cli::task::Program;
use crate::commands::system::IS_WINDOWS;
use crate::commands::{Command, Failure};
use crate::env;

const CODE: Code = Code("windows.start");

/// Prepares the node, runs the program, and ends with its exit status.
pub fn run(command: &Command<'_>, program: Program) -> Result<(), Failure> {
    let root = if IS_WINDOWS { env::variable("CONTAINER_SANDBOX_MOUNT_POINT") } else { None };
    let Some(root) = root else {
        let message = "`windows start` runs only in the HostProcess containers of a Windows node";
        let help = "create their DaemonSets: kubewright network apply flannel --windows";
        return Err(Failure::invalid(CODE, message, Some(help.into())));
    };
    let Launch { program, arguments, variables } = prepare(command, program, &root)?;
    match foreground::run(&program, &arguments, &variables).map_err(|e| Failure::of(&e))? {
        Some(0) => Ok(()),
        status => {
            // Nothing is printed, because `doctor` and `network status` quote the last line of the log.
            let mut failure = Failure::shown(CODE);
            failure.diagnostic.exit_status = status.and_then(|status| status.try_into().ok()).unwrap_or(1);
            Err(failure)
        }
    }
}

fn prepare(command: &Command<'_>, program: Program, root: &str) -> Result<Launch, Failure> {
    let (flags, host) = (&command.invocation.flags, command.context.host);
    let invalid = |name: Name<str>, expected: &str| {
        let message = format!("--{} {:?} is not an IPv4 {expected}", name.text(), flags.string(name));
        Failure::invalid(CODE, message, Some("Windows nodes support only IPv4".into()))
    };
    let range = |name: Name<str>| {
        let range = Subnet::parse(flags.string(name)).filter(|range| range.address.is_ipv4());
        range.ok_or_else(|| invalid(name, "range"))
    };
    let address = flags.string(names::ADDRESS).parse().map_err(|_| invalid(names::ADDRESS, "address"))?;
    let container = Container { node_name: flags.string(names::NODE_NAME), address, root };
    let launch = match program {
        Program::Flannel => {
            prepare_flannel(host, &container, range(names::POD_NETWORK_CIDR)?, range(names::SERVICE_CIDR)?)
        }
        Program::KubeProxy => prepare_kube_proxy(host, &container),
    };
    launch.map_err(|e| Failure::of(&e))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use cluster::artifacts::addons::windows::{Flannel, flannel, kube_proxy};
    use kubeadm::CalledAs;

    use super::*;
    use crate::cli::{Edition, Parsed, parse};

    #[test]
    fn the_words_of_both_daemon_sets_are_understood() {
        let settings = Flannel {
            namespace: "n",
            service_account: "a",
            config_map: "c",
            pod_range: "10.244.0.0/16",
            service_range: "10.96.0.0/12",
        };
        for (daemon_set, program) in [(flannel(&settings), "flannel"), (kube_proxy("image"), "kube-proxy")] {
            let words = daemon_set["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
            let words: Vec<OsString> = words.iter().map(|word| word.as_str().unwrap().into()).collect();
            let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &words) else {
                panic!("{words:?}")
            };
            assert_eq!(invocation.command, ["windows", "start", program]);
            assert_eq!(invocation.flags.string(names::ADDRESS), "$(NODE_ADDRESS)");
        }
    }
}
