//! `kubeconfig`: kubeconfig files for additional users.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/kubeconfig.go`.

use std::path::PathBuf;

use host::{Code, Secret, ShellWord};
use jiff::SignedDuration;
use kubeadm::kubeconfig_user::{Authentication, MakeRequest, UserRequest, make_kubeconfig, user_kubeconfig};

use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Kubeconfig;
use crate::render;

/// Dispatches the subcommands of `kubeconfig`.
pub fn run(command: &Command<'_>, task: Kubeconfig) -> Result<(), Failure> {
    match task {
        Kubeconfig::User => run_user(command),
        Kubeconfig::Make => run_make(command),
    }
}

fn run_user(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = UserRequest {
        config: Some(flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(PathBuf::from),
        name: flags.string(names::CLIENT_NAME).to_owned(),
        authentication: match flags.string(names::TOKEN) {
            "" => Authentication::Certificate { organizations: flags.list(names::ORG) },
            token => Authentication::Token(Secret::new(token.to_owned())),
        },
        lifetime: SignedDuration::from_nanos(flags.duration(names::VALIDITY_PERIOD).as_nanos()),
    };
    let kubeconfig = wait(user_kubeconfig(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    // kubeadm's output ends with an empty line.
    command.print_secret(&format!("{}\n", kubeconfig.render()));
    Ok(())
}

fn run_make(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let Some(file) = command.invocation.positionals.first() else {
        let help = "add its name: kubewright kubeconfig make FILE --server ...";
        return Err(Failure::invalid(Code("kubeconfig.file"), "no file was given", Some(help.into())));
    };
    let given = |name| Some(flags.string(name).to_owned()).filter(|text| !text.is_empty());
    let request = MakeRequest {
        file: file.into(),
        server: flags.string(names::SERVER).to_owned(),
        authority: flags.string(names::CERTIFICATE_AUTHORITY).into(),
        certificate: flags.string(names::CLIENT_CERTIFICATE).into(),
        key: flags.string(names::CLIENT_KEY).into(),
        cluster: flags.string(names::CLUSTER).to_owned(),
        cluster_is_named: flags.changed(names::CLUSTER),
        user: given(names::USER),
        context: given(names::CONTEXT),
    };
    make_kubeconfig(command.context, &request).map_err(|e| Failure::of(&e))?;
    let word = ShellWord::new(file);
    render::print(&format!("{file} is ready: kubectl --kubeconfig {word} get nodes\n"));
    Ok(())
}
