//! Finds out whether an SSH server responds at the address of a host.
//!
//! `ssh` has one exit status for a machine that is off, a changed host key and a refused login. But it notes a key only if a server
//! has presented one. So the probe gives it an empty list of known hosts, offers no credentials, and looks at that list afterwards.

use std::path::Path;
use std::process::{Command, Stdio};

use super::way;
use crate::connection::lines;
use crate::file::HostSpec;

/// `ssh` uses the first value of an option, so these override those of the cluster file and of the user. The probe of a stalled
/// login ends together with that login.
const OPTIONS: [&str; 12] = [
    "-oIgnoreUnknown=*",
    "-oConnectTimeout=8",
    "-oConnectionAttempts=1",
    "-oControlPath=none",
    "-oPreferredAuthentications=none",
    "-oClearAllForwardings=yes",
    "-oPermitLocalCommand=no",
    "-oStrictHostKeyChecking=accept-new",
    "-oGlobalKnownHostsFile=/dev/null",
    "-oKnownHostsCommand=none",
    "-oVerifyHostKeyDNS=no",
    "-oNoHostAuthenticationForLocalhost=no",
];

/// Whether it is certain that no SSH server responds. `sockets` is the directory for the control sockets of jump hosts.
#[allow(clippy::disallowed_methods, reason = "ssh needs the user's environment")]
pub(crate) fn is_unresponsive(host: &HostSpec, sockets: &Path) -> bool {
    let Ok(known_hosts) = tempfile::NamedTempFile::new_in(sockets) else { return false };
    // `ssh` expands tokens that start with a percent sign.
    let path = known_hosts.path().display().to_string().replace('%', "%%");
    let mut ssh = Command::new("ssh");
    ssh.args(OPTIONS).arg(format!("-oUserKnownHostsFile=\"{path}\"")).args(way::words(host, sockets));
    ssh.arg("exit").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let Ok(mut child) = ssh.spawn() else { return false };
    lines::end(&mut child) != Some(0) && known_hosts.as_file().metadata().is_ok_and(|file| file.len() == 0)
}
