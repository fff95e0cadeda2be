//! Keeps a member from starting while its cluster is restored on another host, also after a boot.
//!
//! A majority of former members would serve the former data beside the restored member. So systemd refuses to start their
//! services for as long as a mark exists. The mark lists these services, one in each line.

use std::path::{Path, PathBuf};

use host::HostError;
use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceManager;

use crate::Context;
use crate::actions::unit::DIRECTORY;
use crate::situation::names::HALTED;

const DROP_IN: &str = "zz-kubewright-halted.conf";

/// Whether this host's member is halted.
pub fn is_marked(context: Context<'_>) -> bool {
    context.host.exists(&path(context))
}

/// Marks the member as halted. The caller stops the services afterwards.
pub fn mark(context: Context<'_>, services: &[&str]) -> Result<(), HostError> {
    let (host, mark) = (context.host, path(context));
    host.create_directories(context.state_directory, 0o700)?;
    host.write_file(&FileSpec::new(&mark, 0o600, (services.join("\n") + "\n").as_bytes()))?;
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Ok(());
    }
    let text = format!(
        "# `kubewright cluster restore` has halted this host's etcd member. See: kubewright status\n[Unit]\nAssertPathExists=!{}\n",
        mark.display()
    );
    for directory in services.iter().map(|service| drop_ins(service)) {
        host.create_directories(&directory, 0o755)?;
        host.write_file(&FileSpec::new(&directory.join(DROP_IN), 0o644, text.as_bytes()))?;
    }
    host.act(Action::ReloadUnits)
}

/// Lets the services start again. Does nothing if the member is not halted.
pub fn release(context: Context<'_>) -> Result<(), HostError> {
    let (host, mark) = (context.host, path(context));
    let Some(services) = host.read(&mark)? else { return Ok(()) };
    for directory in String::from_utf8_lossy(&services).lines().map(drop_ins) {
        if host.remove_file(&directory.join(DROP_IN))? {
            host.remove_if_empty(&directory)?;
            host.act(Action::ReloadUnits)?;
        }
    }
    host.remove_file(&mark).map(drop)
}

fn path(context: Context<'_>) -> PathBuf {
    context.state_directory.join(HALTED)
}

fn drop_ins(service: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{service}.service.d"))
}
