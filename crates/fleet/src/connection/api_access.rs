//! Lets a program on this machine administer the cluster through a host, with credentials that never touch this machine's disk.

use std::io::Write;
use std::process::Command;

use cluster::artifacts::kubeconfig::Kubeconfig;
use host::Secret;
use lifecycle::addons::manifests::requests::ReadApiAccess;
use serde_json::json;

use crate::connection::Connection;

/// The variable from which the kubeconfig's credential plugin takes the administrator's certificate.
const CREDENTIAL: &str = "KUBEWRIGHT_CREDENTIAL";
const PLUGIN_API_VERSION: &str = "client.authentication.k8s.io/v1";

/// Gives `command` a private `KUBECONFIG` that works while `run` runs it, and is deleted afterwards. The error says why there is none.
pub(crate) fn with_kubeconfig<T>(
    member: &Connection,
    mut command: Command,
    run: impl FnOnce(Command) -> T,
) -> Result<T, String> {
    let (address, text) = member.query(&ReadApiAccess).map_err(|e| e.to_string())?;
    let administrator = Kubeconfig::parse(Secret::new(text).expose()).map_err(|e| e.to_string())?;
    let found = administrator
        .current_cluster()
        .zip(administrator.current_user())
        .filter(|(_, user)| !user.certificate_data().is_empty());
    let ((_, cluster), user) =
        found.ok_or_else(|| format!("admin.conf on {} contains no certificate", member.name))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let status = json!({ "clientCertificateData": text(&user.certificate_data()), "clientKeyData": text(user.key_data().expose()) });
    let credential = Secret::new(
        json!({ "apiVersion": PLUGIN_API_VERSION, "kind": "ExecCredential", "status": status }).to_string(),
    );
    let through_relay = |local| {
        let mut cluster = cluster.clone();
        cluster.set_server(&format!("https://{local}"));
        cluster.expect_name("kubernetes");
        let plugin = json!({ "apiVersion": PLUGIN_API_VERSION, "command": "printenv", "args": [CREDENTIAL], "interactiveMode": "Never" });
        let not_written = |e: std::io::Error| format!("cannot write a temporary kubeconfig: {e}");
        let mut kubeconfig = tempfile::NamedTempFile::new().map_err(not_written)?;
        kubeconfig
            .write_all(Kubeconfig::with_plugin(cluster, plugin).render().as_bytes())
            .map_err(not_written)?;
        command.env("KUBECONFIG", kubeconfig.path()).env(CREDENTIAL, credential.expose());
        Ok(run(command))
    };
    member.with_relay(&address, through_relay).map_err(|e| e.to_string())?
}
