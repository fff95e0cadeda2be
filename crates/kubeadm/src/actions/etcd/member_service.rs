//! Stops and starts an etcd member that is a service, without changing the files of its installer.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceAction;
use host::{Host, HostError, Observe};

use crate::actions::components::disruption::Disruption;
use crate::actions::unit::{DIRECTORY, command_line};
use crate::observed::etcd::service::EtcdService;

/// It is not in `/run`: after a power cut, a member without data must still not found a cluster.
const DROP_IN: &str = "zz-kubewright.conf";

/// The service of this host's member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberService {
    /// The name of the unit.
    pub name: &'static str,
    /// The version of etcd, if it is known.
    pub version: Option<String>,
    /// The path of `etcdutl`, if the host has it.
    pub utility: Option<PathBuf>,
    /// The configuration file, which arguments cannot override.
    pub file: Option<PathBuf>,
    command: Vec<String>,
}

impl MemberService {
    pub(super) fn of(host: &dyn Observe, found: &EtcdService) -> Self {
        Self {
            name: found.name,
            version: found.version(host),
            utility: found.utility(host),
            file: found.file.clone(),
            command: found.service.planned.clone(),
        }
    }

    /// Stops the member.
    pub fn stop(&self, host: &dyn Host, _: &Disruption) -> Result<(), HostError> {
        host.service(ServiceAction::Stop, self.name)
    }

    /// Overrides arguments until [`Self::release`]. Meanwhile a start does not wait for the member to find a leader.
    pub fn set_arguments(&self, host: &dyn Host, arguments: &[(&str, &str)]) -> Result<(), HostError> {
        host.create_directories(&self.drop_ins(), 0o755)?;
        host.write_file(&FileSpec::new(
            &self.drop_ins().join(DROP_IN),
            0o644,
            self.drop_in(arguments).as_bytes(),
        ))?;
        host.act(Action::ReloadUnits)
    }

    /// Gives the service its own arguments back. A member that has data ignores those for its first start.
    pub fn release(&self, host: &dyn Host) -> Result<(), HostError> {
        if host.remove_file(&self.drop_ins().join(DROP_IN))? {
            host.remove_if_empty(&self.drop_ins())?;
            host.act(Action::ReloadUnits)?;
        }
        Ok(())
    }

    fn drop_ins(&self) -> PathBuf {
        Path::new(DIRECTORY).join(format!("{}.service.d", self.name))
    }

    fn drop_in(&self, arguments: &[(&str, &str)]) -> String {
        let flags = arguments.iter().map(|(name, value)| format!("--{name}={value}"));
        let words: Vec<String> = self.command.iter().cloned().chain(flags).collect();
        // etcd refuses a setting that is both a flag and a variable. The command may have flags of an interrupted run.
        let names = words.iter().filter_map(|word| word.strip_prefix("--initial-cluster")?.split('=').next());
        let unset: String = names
            .map(|rest| {
                format!("UnsetEnvironment=ETCD_INITIAL_CLUSTER{}\n", rest.to_uppercase().replace('-', "_"))
            })
            .collect();
        let command = command_line(&words.iter().map(OsString::from).collect::<Vec<_>>());
        format!("[Service]\nType=simple\n{unset}ExecStart=\nExecStart={command}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_takes_the_place_of_its_variable() {
        let service = MemberService {
            name: "etcd",
            version: None,
            utility: None,
            file: None,
            command: vec!["/bin/etcd".into()],
        };
        let text = service.drop_in(&[("initial-cluster-state", "existing")]);
        assert!(text.ends_with("=ETCD_INITIAL_CLUSTER_STATE\nExecStart=\nExecStart=/bin/etcd --initial-cluster-state=existing\n"), "{text}");
    }
}
