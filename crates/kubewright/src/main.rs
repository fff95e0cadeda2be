//! Kubewright: a drop-in `kubeadm`, and the cluster life cycle that kubeadm leaves to people.
//!
//! This is the only crate that knows argv, the terminal and the environment. It parses, runs, prints and exits.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

mod cli;
mod commands;
mod env;
mod render;

use std::path::PathBuf;
use std::process::ExitCode;

use cluster::artifacts::layout::WINDOWS_PROGRAMS_DIR;
use host::Code;
use host::local::LocalHost;
use host::watched::WatchedHost;
use kubeadm::Difference;
use kubeadm::actions::bundled::layout;
use kubeadm::config::release_choice;
use kubeadm::config::release_choice::ReleaseInputs;
use kubeadm::context::http_proxy::without_superseded;

use cli::{Edition, Parsed};
use commands::Failure;
use commands::system::{self, IS_WINDOWS};
use env::Surroundings;

/// musl's allocator returns each large block to the kernel at once. With it, a backup takes twice as long to verify.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

fn main() -> ExitCode {
    system::exit(run())
}

fn run() -> ExitCode {
    #[cfg(target_os = "linux")]
    dev::machine::run_hidden_helper_if_asked();
    #[cfg(feature = "failpoints")]
    if let Err(refused) = env::arm_failpoints() {
        render::print_error(&format!("{refused}\n"));
        return ExitCode::FAILURE;
    }
    host::portable::prepare_terminal();
    let mut arguments = std::env::args_os();
    let name = PathBuf::from(arguments.next().unwrap_or_default());
    let name = if IS_WINDOWS { cli::windows_name(&name) } else { name };
    let (called_as, release) = cli::called(&name);
    let mut arguments: Vec<_> = arguments.collect();
    let mut surroundings = Surroundings::read();
    let mut host = LocalHost::new(surroundings.search_path.as_deref());
    if IS_WINDOWS {
        host = host.also_searching(WINDOWS_PROGRAMS_DIR);
    } else if called_as.does(Difference::SearchesOptBin) {
        // `node prepare` installs programs there, and the `PATH` of `sudo` may lack both directories.
        host = host.also_searching(layout::LOCAL_PROGRAMS).also_searching(layout::APART);
    }
    let host = WatchedHost::new(&host);
    if called_as.does(Difference::PrefersStoredProxy) {
        // If a file cannot be read, the host has noted that, and the run stops before its first change.
        surroundings.environment.proxies =
            without_superseded(&host, surroundings.environment.proxies).unwrap_or_default();
    }
    let asked = ReleaseInputs {
        option: cli::take_kubeadm_version(&mut arguments),
        variable: surroundings.kubeadm_version.clone(),
        name: release,
        config: cli::config_file(called_as, &arguments),
        kubernetes_version: cli::kubernetes_version(&arguments),
    };
    let acting = match release_choice::choose(&host, called_as, &asked) {
        Ok(acting) => acting,
        Err(error) => return render::errors::failure(called_as, &Failure::of(&error), 0),
    };
    let edition = Edition { called_as, release: acting.release };
    match cli::parse(edition, &arguments) {
        Parsed::Print(printout) => {
            render::print_error(&printout.stderr);
            render::print(&printout.stdout);
            let is_script = arguments.first().is_some_and(|word| word == "completion");
            render::errors::delivered(called_as, is_script)
        }
        Parsed::Failed(error) => render::errors::usage(called_as, &error),
        Parsed::Run(mut invocation) => match invocation.read_variables(&surroundings.kube_up) {
            Ok(()) => commands::run(called_as, acting, &invocation, &host, &surroundings),
            Err(message) => {
                let failure = Failure::invalid(Code("cluster.usage"), message, None);
                render::errors::failure(called_as, &failure, 0)
            }
        },
    }
}
