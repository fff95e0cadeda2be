//! Kubelet flags that the host's administrator sets, in addition to those that Kubewright writes.
//!
//! The packaged kubelet unit passes them last, so they take precedence.

use std::path::{Path, PathBuf};

use cluster::api::internal::NodeRegistration;
use cluster::artifacts::kubelet;
use host::{HostError, Observe};

/// The drop-in directories of the kubelet's unit. The later one takes precedence.
const DROP_INS: [&str; 2] =
    ["/usr/lib/systemd/system/kubelet.service.d", "/etc/systemd/system/kubelet.service.d"];
/// The environment files that the Debian and Red Hat packages read.
const FILES: [&str; 2] = ["/etc/default/kubelet", "/etc/sysconfig/kubelet"];
/// The files, and the directory of files, in which an administrator sets flags.
pub const PLACES: [&str; 3] = [DROP_INS[1], FILES[0], FILES[1]];

/// The value of a flag, and the file that sets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Given {
    pub path: PathBuf,
    pub value: String,
}

impl Given {
    /// Whether the value can be a node name. A value that systemd or a shell still has to expand cannot.
    pub fn is_name(&self) -> bool {
        self.value.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.'))
    }
}

/// The value of a flag, if the administrator sets it.
pub fn given(host: &dyn Observe, flag: &str) -> Result<Option<Given>, HostError> {
    let mut paths = Vec::new();
    for directory in DROP_INS.map(Path::new) {
        let names = host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
        paths.extend(names.filter(|path| path.extension().is_some_and(|extension| extension == "conf")));
    }
    paths.extend(FILES.map(PathBuf::from));
    for path in paths.into_iter().rev() {
        let text = host.read(&path)?.unwrap_or_default();
        if let Some(value) = value(&String::from_utf8_lossy(&text), flag) {
            return Ok(Some(Given { path, value }));
        }
    }
    Ok(None)
}

/// The lines in the packages' environment files that set kubelet flags, each with its file.
pub fn lines(host: &dyn Observe) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for path in FILES.map(PathBuf::from) {
        let text = host.read(&path).ok().flatten().unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let given = text.lines().map(str::trim).filter(|line| !line.starts_with('#') && line.contains("--"));
        found.extend(given.map(|line| (path.clone(), line.to_owned())));
    }
    found
}

/// The last value of a flag in a unit file or an environment file.
fn value(text: &str, flag: &str) -> Option<String> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'')));
    let mut words = words.filter(|word| !word.is_empty());
    let mut last = None;
    while let Some(word) = words.next() {
        // The first flag follows the variable's name without a space: `ARGS=--flag`.
        let Some((_, argument)) = word.split_once("--") else { continue };
        let (name, value) =
            argument.split_once('=').map_or((argument, None), |(name, value)| (name, Some(value)));
        // The kubelet accepts `_` for `-` in flag names.
        if name.replace('_', "-") == flag {
            last = value.or_else(|| words.next()).map(str::to_owned).or(last);
        }
    }
    last
}

/// The name under which this host's kubelet registers. Its certificate must be for exactly this name.
pub(crate) fn node_name(
    host: &dyn Observe,
    registration: &NodeRegistration,
    host_name: &str,
) -> Result<String, HostError> {
    let given = given(host, "hostname-override")?.filter(Given::is_name).map(|given| given.value);
    let name = given.unwrap_or_else(|| kubelet::node_name(registration, host_name).to_owned());
    let name = if name.trim().is_empty() { host_name } else { &name };
    Ok(name.trim().to_lowercase())
}

#[cfg(test)]
mod tests {
    use cluster::api::internal::Arg;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn flags_are_found_as_people_write_them() {
        let check = |text: &str, expected: Option<&str>| {
            assert_eq!(value(text, "hostname-override").as_deref(), expected, "{text}");
        };
        check("KUBELET_EXTRA_ARGS=--hostname-override=a\n", Some("a"));
        check("KUBELET_EXTRA_ARGS=\"--v=2 --hostname-override=a\"\n", Some("a"));
        check("KUBELET_EXTRA_ARGS='--hostname_override a --v=2'", Some("a"));
        check("[Service]\nEnvironment=\"KUBELET_EXTRA_ARGS=--hostname-override=a\"\n", Some("a"));
        check("X=--hostname-override=a --hostname-override=b", Some("b"));
        check("# KUBELET_EXTRA_ARGS=--hostname-override=a\n", None);
        check("KUBELET_EXTRA_ARGS=--hostname-override-not=a", None);
        check("KUBELET_EXTRA_ARGS=", None);
    }

    #[test]
    fn a_node_is_called_as_its_kubelet_will_call_it() {
        let check = |files: &[(&str, &str)], argument: Option<&str>, expected: &str| {
            let mut host = FakeHost::ready();
            for (path, value) in files {
                host.file(path, format!("KUBELET_EXTRA_ARGS=--hostname-override={value}\n"));
            }
            let argument = argument.map(|value| Arg {
                name: "hostname-override".into(),
                value: value.into(),
                ..Arg::default()
            });
            let registration = NodeRegistration {
                name: "configured".into(),
                kubelet_extra_args: argument.into_iter().collect(),
                ..NodeRegistration::default()
            };
            assert_eq!(node_name(&host, &registration, "Host-1").unwrap(), expected, "{files:?}");
        };
        let (file, drop_in) = ("/etc/default/kubelet", "/etc/systemd/system/kubelet.service.d/20-name.conf");
        check(&[], None, "configured");
        check(&[], Some("Node-1"), "node-1");
        check(&[], Some(""), "host-1");
        check(&[(file, "Other")], Some("Node-1"), "other");
        check(&[("/etc/sysconfig/kubelet", "other")], None, "other");
        check(&[(drop_in, "third")], None, "third");
        check(&[(drop_in, "third"), (file, "other")], None, "other");
        check(&[(drop_in, "%H")], None, "configured");
    }
}
