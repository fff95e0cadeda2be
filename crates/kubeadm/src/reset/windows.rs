//! Names the networks of the Host Network Service (HNS) that a reset leaves on Windows. Removing one interrupts the machine's
//! connections, and with them the remote shell that may be running the reset.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::artifacts::layout::CNI_CONFIG_DIR;
use host::Observe;
use serde_json::Value;

/// The sentence that names the networks and the command that removes them; `None` if no Pod network was configured.
pub(super) fn networks_left(host: &dyn Observe) -> Option<String> {
    host.windows()?;
    let directory = Path::new(CNI_CONFIG_DIR);
    let files = host.list(directory).ok()??;
    let names: BTreeSet<String> =
        files.iter().filter_map(|file| network(host, &directory.join(file))).collect();
    let quoted: Vec<String> = names.iter().map(|name| format!("'{name}'")).collect();
    let list = quoted.join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "The HNS networks of Pods were kept, because removing them interrupts this machine's connections: {list}. To \
             remove them: Get-HnsNetwork | Where-Object Name -in {list} | Remove-HnsNetwork"
        )
    })
}

/// The plugins of Windows use the HNS network that has the name of their configuration.
fn network(host: &dyn Observe, path: &Path) -> Option<String> {
    let configuration: Value = serde_json::from_str(&host.read_lossy(path).ok()??).ok()?;
    // CNI allows only these characters, and none of them means anything to PowerShell between quotes.
    let is_name =
        |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    configuration["name"].as_str().filter(is_name).map(str::to_owned)
}

#[cfg(test)]
mod tests;
