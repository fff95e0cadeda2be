//! `cluster kubeconfig`: prints the administrator's kubeconfig, for use on machines other than the nodes.

use fleet::connection::hosts::Fleet;

use super::hosts::on_one_control_plane;
use super::{Command, Failure, file};

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (_, file) = file(command)?;
    let (_, _, kubeconfig) = on_one_control_plane(command, &file, Fleet::kubeconfig)?;
    command.print_secret(&kubeconfig);
    Ok(())
}
