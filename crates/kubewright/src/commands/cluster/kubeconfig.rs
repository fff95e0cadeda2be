//! `cluster kubeconfig`: prints the administrator's kubeconfig, for use on machines other than the nodes.

use fleet::observed::member;
use host::Code;

use super::{Command, Failure, connect, file};

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (_, file) = file(command)?;
    let arrival = connect(command, &file)?;
    let Some(member) = member(&file, &arrival.hosts) else {
        // If a host was not reached, its error is the likely reason why no control-plane node was found.
        if let Some((_, error)) = arrival.errors.into_iter().next() {
            return Err(Failure::of(&error));
        }
        let help = "create it: kubewright cluster apply FILE";
        return Err(Failure::plain(
            Code("cluster.none"),
            "no host is a control-plane node yet",
            Some(help.into()),
        ));
    };
    let kubeconfig = arrival.fleet.kubeconfig(&member.name).map_err(|e| Failure::of(&e))?;
    command.print_secret(&kubeconfig);
    Ok(())
}
