//! `config print`: default configurations.

use cluster::api::System;
use cluster::api::print::{find_component, init_defaults, join_defaults, reset_defaults, upgrade_defaults};
use host::Code;
use kubeadm::config::load::published_secrets;

use crate::cli::names;
use crate::cli::task::Defaults;
use crate::commands::{Command, Failure};
use crate::render;

/// Prints the default configuration of a workflow.
pub fn run(command: &Command<'_>, what: Defaults) -> Result<(), Failure> {
    let system = System::of(command.context.host);
    let text = match what {
        Defaults::Init => init(command, system)?,
        Defaults::Join => {
            let facts = command.context.host.facts().map_err(|e| Failure::of(&e))?;
            join_defaults(&facts.host_name, system, published_secrets(command.context))
                .map_err(|e| Failure::of(&e))?
        }
        Defaults::Reset => reset_defaults(system).map_err(|e| Failure::of(&e))?,
        Defaults::Upgrade => upgrade_defaults().map_err(|e| Failure::of(&e))?,
    };
    render::print(&text);
    Ok(())
}

fn init(command: &Command<'_>, system: System) -> Result<String, Failure> {
    let kinds = command.invocation.flags.list(names::COMPONENT_CONFIGS);
    let components = kinds.iter().map(|kind| find_component(kind)).collect::<Result<Vec<_>, _>>();
    let components = components.map_err(|e| {
        let help = "choose from: KubeProxyConfiguration, KubeletConfiguration";
        Failure::invalid(Code("usage.component"), e.to_string(), Some(help.into()))
    })?;
    Ok(init_defaults(command.context.release, &components, system, published_secrets(command.context)))
}
