//! Finds the cluster through a kubeconfig that the user provides.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/discovery/file` and `https`.

use std::path::Path;

use cluster::artifacts::kubeconfig::{Cluster, Kubeconfig};
use cluster::kube::{ApiError, Client, Connection, Deadline, Poll, Trust};
use host::{Observe, Secret};
use serde_json::Value;

use super::discovery::{DiscoveryError, cluster_info_path, current_cluster};
use crate::context::event::{Warning, WarningPrefix};
use crate::context::told::Told;
use crate::{Context, Difference, Event};

/// Reads the discovery file from a path or an HTTPS URL, and checks that it leads to a cluster.
pub(super) async fn use_file(
    context: Context<'_>,
    file: &str,
    dry_run: bool,
    deadline: Deadline<'_>,
) -> Result<Kubeconfig, DiscoveryError> {
    let is_fetched = file.starts_with("https://");
    let text = if is_fetched {
        context.fetch(file, deadline.left()).await?
    } else {
        let path = Path::new(file);
        context.host.read_text(path)?.ok_or_else(|| DiscoveryError::NoFile { path: path.into() })?
    };
    let kubeconfig = Kubeconfig::parse(&text).map_err(|e| malformed(e.to_string()))?;
    if kubeconfig.clusters.is_empty() {
        return Err(DiscoveryError::NoCluster);
    }
    let mut kubeconfig = if context.does(Difference::LimitsDiscoveryFiles) {
        trusted_part(&kubeconfig, is_fetched)?
    } else {
        as_the_reference(kubeconfig, dry_run)?
    };
    embed_files(context.host, &mut kubeconfig)?;
    refresh(context, &mut kubeconfig, deadline).await?;
    Ok(kubeconfig)
}

fn malformed(reason: impl Into<String>) -> DiscoveryError {
    DiscoveryError::File { reason: reason.into() }
}

/// Keeps only what describes the cluster, and refuses anything that would act on this host.
///
/// DIFFERS: kubeadm does whatever the file says: it runs exec plugins as root, trusts an unverified server, and sends it
/// the content of local files.
fn trusted_part(kubeconfig: &Kubeconfig, is_fetched: bool) -> Result<Kubeconfig, DiscoveryError> {
    if let Some(program) = kubeconfig.program() {
        return Err(DiscoveryError::Exec { program: program.to_owned() });
    }
    let essentials = kubeconfig.essentials();
    if is_fetched && let Some(file) = essentials.files().next() {
        return Err(malformed(format!(
            "it was downloaded from another host, but refers to a file on this host, {file:?}"
        )));
    }
    let proves_nothing = |(_, cluster): (_, &Cluster)| {
        cluster.is_unverified() && cluster.ca_data().is_empty() && cluster.ca_file().is_empty()
    };
    if kubeconfig.current_cluster().is_some_and(proves_nothing) {
        return Err(malformed(
            "insecure-skip-tls-verify lets anybody impersonate the cluster; use certificate-authority-data instead",
        ));
    }
    Ok(essentials)
}

/// Allows exec plugins, as kubeadm does: the author of the file chooses the cluster, and that cluster can run anything on
/// this node anyway.
///
/// DIFFERS: a dry run refuses them, because it must change nothing.
fn as_the_reference(kubeconfig: Kubeconfig, dry_run: bool) -> Result<Kubeconfig, DiscoveryError> {
    let user = kubeconfig.current_user();
    if let Some(name) = user.and_then(|user| user.auth_provider()) {
        return Err(DiscoveryError::AuthProvider { name: name.to_owned() });
    }
    match user.and_then(|user| user.program()) {
        Some(program) if dry_run => Err(DiscoveryError::Exec { program: program.to_owned() }),
        _ => Ok(kubeconfig),
    }
}

/// Embeds the files that the kubeconfig refers to, because their content is still needed when they are gone.
fn embed_files(host: &dyn Observe, kubeconfig: &mut Kubeconfig) -> Result<(), DiscoveryError> {
    let load = |path: &str| -> Result<Vec<u8>, DiscoveryError> {
        // Like Go, accept any bytes between the blocks of a PEM file.
        host.read_lossy(Path::new(path))?
            .map(String::into_bytes)
            .ok_or_else(|| DiscoveryError::NoFile { path: path.into() })
    };
    for cluster in kubeconfig.clusters.values_mut() {
        if cluster.ca_data().is_empty() && !cluster.ca_file().is_empty() {
            let ca = load(cluster.ca_file())?;
            cluster.embed_ca(&ca);
        }
    }
    if let Some(user) = kubeconfig.current_user_mut() {
        let embedded = |data: Vec<u8>, file: &str| {
            if data.is_empty() && !file.is_empty() { load(file) } else { Ok(data) }
        };
        let certificate = embedded(user.certificate_data(), user.certificate_file())?;
        let key = Secret::new(embedded(user.key_data().expose().clone(), user.key_file())?);
        user.embed_certificate(&certificate, key.expose());
        if user.token().expose().is_empty() && !user.token_file().is_empty() {
            let token = load(user.token_file())?;
            user.embed_token(String::from_utf8_lossy(&token).trim());
        }
    }
    Ok(())
}

/// Tests the connection. If the file has no CA, takes the one from `cluster-info`.
async fn refresh(
    context: Context<'_>,
    kubeconfig: &mut Kubeconfig,
    deadline: Deadline<'_>,
) -> Result<(), DiscoveryError> {
    let is_unverified = kubeconfig.current_cluster().is_some_and(|(_, cluster)| cluster.is_unverified());
    let trust = if is_unverified { Trust::Unverified } else { Trust::Verified };
    let connection = Connection { trust, ..Connection::default() };
    let client = Client::from_kubeconfig(&kubeconfig.render(), &connection).await?;
    let path = cluster_info_path().map_err(DiscoveryError::Unreachable)?;
    let prefix = "[discovery] Error reading the cluster-info ConfigMap, will try again: ";
    let told = Told { reporter: context.reporter, level: 1, prefix };
    let get = async |client: &Client| client.get(&path).await;
    let asked = client.persist(deadline.told_to(&told), Poll::shared(), ApiError::is_forbidden, get).await;
    let published = match asked {
        Ok(found) => found,
        Err(e) if e.is_forbidden() => {
            let message = "Could not access the cluster-info ConfigMap for refreshing the cluster-info information, \
                           but the TLS cert is valid so proceeding...";
            context.tell(warning("file.go:102", message));
            return Ok(());
        }
        Err(source) => return Err(DiscoveryError::Aborted { limit: deadline.limit(), source }),
    };
    let text = published.pointer("/data/kubeconfig").and_then(Value::as_str).unwrap_or_default();
    let Ok(refreshed) = Kubeconfig::parse(text) else { return Ok(()) };
    let Some((_, theirs)) = refreshed.current_cluster() else { return Ok(()) };
    let (name, ours) = current_cluster(kubeconfig)?;
    if ours.server() != theirs.server() {
        let message = format!(
            "the API Server endpoint {:?} in use is different from the endpoint {:?} which defined in the cluster-info \
             ConfigMap",
            ours.server(),
            theirs.server()
        );
        context.tell(warning("file.go:132", message));
    }
    if ours.ca_data().is_empty() && !theirs.ca_data().is_empty() {
        let name = name.to_owned();
        if let Some(cluster) = kubeconfig.clusters.get_mut(&name) {
            cluster.embed_ca(&theirs.ca_data());
        }
    }
    Ok(())
}

fn warning(source: &'static str, message: impl Into<String>) -> Event {
    Warning::new(message).at(source).prefixed(WarningPrefix::Phase("discovery")).into()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use serde_json::json;

    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::api::{Api, status};
    use crate::testbed::fake_host::FakeHost;

    struct Lab {
        api: Api,
        called_as: CalledAs,
        dry_run: bool,
    }

    impl Lab {
        fn new(called_as: CalledAs, dry_run: bool) -> Self {
            Self { api: Api::start(|_| (200, json!({}))), called_as, dry_run }
        }

        /// Joins with a discovery file whose user has these fields.
        fn join(&self, user: &str) -> Result<Kubeconfig, String> {
            self.join_by(&self.api.kubeconfig(user), Duration::from_secs(5))
        }

        fn join_by(&self, file: &str, limit: Duration) -> Result<Kubeconfig, String> {
            let mut machine = FakeHost::ready();
            machine.file("/d.conf", file).file("/ca.crt", "authority");
            let mut testbed = Testbed::new(machine);
            testbed.called_as = self.called_as;
            let run = async |context: Context<'_>| {
                use_file(context, "/d.conf", self.dry_run, Deadline::after(limit)).await
            };
            testbed.run(run).0.map_err(|e| host::Diagnostic::of(&e).code.0.to_owned())
        }
    }

    #[test]
    fn a_discovery_file_runs_no_program() {
        let trace = std::env::temp_dir().join(format!("kubewright-discovery-{}", std::process::id()));
        let exec = format!(
            "exec: {{apiVersion: client.authentication.k8s.io/v1, command: touch, args: ['{}']}}",
            trace.display()
        );
        let former = format!(
            "auth-provider: {{name: gcp, config: {{cmd-path: touch, cmd-args: '{}'}}}}",
            trace.display()
        );
        for (called_as, dry_run) in
            [(CalledAs::Kubewright, false), (CalledAs::Kubewright, true), (CalledAs::Kubeadm, true)]
        {
            let lab = Lab::new(called_as, dry_run);
            for program in [&exec, &former] {
                assert_eq!(lab.join(program).unwrap_err(), "join.discovery-exec", "{called_as:?} {program}");
            }
            assert!(lab.api.requests().is_empty());
        }
        assert_eq!(Lab::new(CalledAs::Kubeadm, false).join(&former).unwrap_err(), "join.discovery-exec");
        assert!(!trace.exists());
    }

    #[test]
    fn as_kubeadm_a_plug_in_gives_credentials() {
        let told = r#"{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"t"}}"#;
        let exec = format!(
            "exec: {{apiVersion: client.authentication.k8s.io/v1, command: echo, args: ['{told}'], interactiveMode: Never}}"
        );
        assert!(Lab::new(CalledAs::Kubeadm, false).join(&exec).is_ok());
    }

    #[test]
    fn only_the_way_to_the_cluster_is_taken_of_a_discovery_file() {
        let lab = Lab::new(CalledAs::Kubewright, false);
        let found = lab.join("token: t, as: somebody, username: u, password: p").unwrap().render();
        assert!(
            found.contains("token: t\n") && !found.contains("somebody") && !found.contains("password"),
            "{found}"
        );
        let unverified = lab
            .api
            .kubeconfig("token: t")
            .replace("cluster: {", "cluster: {insecure-skip-tls-verify: true, ");
        let join = |file: &str| lab.join_by(file, Duration::from_secs(5));
        assert_eq!(join(&unverified).unwrap_err(), "join.discovery-file");
        let named = unverified.replace("cluster: {", "cluster: {certificate-authority: /ca.crt, ");
        assert!(!join(&named).is_ok_and(|found| found.render().contains("insecure")));
    }

    #[test]
    fn a_cluster_that_does_not_answer_is_given_up_in_time() {
        let api = Api::start(|_| {
            std::thread::sleep(Duration::from_secs(20));
            status(503, "ServiceUnavailable")
        });
        let lab = Lab { api, called_as: CalledAs::Kubeadm, dry_run: false };
        let begin = Instant::now();
        lab.join_by(&lab.api.kubeconfig("token: t"), Duration::from_millis(300)).unwrap_err();
        assert!(begin.elapsed() < Duration::from_secs(10), "{:?}", begin.elapsed());
    }
}
