//! Loads the kernel module `br_netfilter`, which Flannel needs. Machines share the host's kernel, and have no modules.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// The module's parameters in this network namespace. The directory exists only if the module is loaded or built in.
const PARAMETERS: &str = "/proc/sys/net/bridge";

/// The parameters that pass bridged packets to the firewall. The module turns them on in every network namespace.
const FILTERS: [&str; 3] =
    ["bridge-nf-call-iptables", "bridge-nf-call-ip6tables", "bridge-nf-call-arptables"];

/// Loads the module if the kernel lacks it. The host's own bridges stay unfiltered, because its firewall could otherwise
/// cut off its virtual machines.
pub fn ensure_bridge_filter() -> io::Result<()> {
    ensure(Path::new(PARAMETERS), Command::new("modprobe").arg("br_netfilter"))
}

fn ensure(parameters: &Path, load: &mut Command) -> io::Result<()> {
    if parameters.try_exists()? {
        return Ok(());
    }
    let output =
        load.output().map_err(|error| io::Error::other(format!("modprobe cannot be run: {error}")))?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim_end()));
    }
    FILTERS.iter().try_for_each(|filter| fs::write(parameters.join(filter), "0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bridges_of_the_host_are_filtered_as_before() {
        let directory = tempfile::tempdir().unwrap();
        let parameters = directory.path().join("bridge");
        let filters = || FILTERS.map(|filter| fs::read_to_string(parameters.join(filter)).unwrap());
        let mut failing = Command::new("sh");
        failing.args(["-c", "echo no such module >&2; exit 1"]);
        assert_eq!(ensure(&parameters, &mut failing).unwrap_err().to_string(), "no such module");

        ensure(&parameters, Command::new("mkdir").arg(&parameters)).unwrap();
        assert_eq!(filters(), ["0", "0", "0"]);

        // A host that has the module keeps its own choice.
        fs::write(parameters.join(FILTERS[0]), "1").unwrap();
        ensure(&parameters, &mut failing).unwrap();
        assert_eq!(filters(), ["1", "0", "0"]);
    }
}
