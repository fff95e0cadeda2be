//! Converts a kubeconfig into the configuration of the `kube` library.
//!
//! The library's own loader takes proxies from the environment, and rejects `NO_PROXY` lists that other clients accept.

use http::Uri;
use kube::config::{AuthInfo, Cluster, Context, ExecAuthCluster, Kubeconfig, KubeconfigError};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value as Json, json};

use super::{ConnectError, Connection, Trust, user};

/// A URL is limited to 64 KiB, and the request path is appended to the server's path.
const LONGEST_PATH: usize = 4096;

/// Reads a kubeconfig for a connection.
///
/// DIFFERS: kubeadm uses the proxies from the environment unless `NO_PROXY` lists the server. Those proxies
/// are meant for images and downloads, and the node's kubelet does not use them. A `proxy-url` in the
/// kubeconfig is honoured.
pub(super) fn read(kubeconfig: &str, connection: &Connection<'_>) -> Result<kube::Config, ConnectError> {
    let (cluster, mut identity) = current(parse(kubeconfig)?)?;
    // This conversion loads the CA certificates, whether they are embedded or in a file.
    let described = ExecAuthCluster::try_from(&cluster).map_err(|e| match e {
        KubeconfigError::LoadCertificateAuthority(e) => unusable(format!("certificate-authority: {e}")),
        other => unusable(other.to_string()),
    })?;
    let authority = described.certificate_authority_data.as_deref().filter(|pem| !pem.is_empty());
    if cluster.insecure_skip_tls_verify == Some(true) && authority.is_some() {
        return Err(unusable("specifying a root certificates file with the insecure flag is not allowed"));
    }
    let authority = authority.map(certificates).transpose()?;
    if let Some(exec) = identity.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(described);
    }
    let server = cluster.server.as_deref().ok_or_else(|| unusable("its cluster has no server"))?;
    let url = match connection.server {
        Some(server) => {
            address(server).map_err(|reason| ConnectError::Server { server: server.to_owned(), reason })?
        }
        None => address(server).map_err(|reason| unusable(format!("its server {reason}")))?,
    };
    let mut config = kube::Config::new(url);
    user::check(&identity)?;
    config.auth_info = identity;
    config.tls_server_name = cluster.tls_server_name;
    let given = cluster.proxy_url.as_deref().filter(|url| !url.is_empty());
    config.proxy_url = given.map(proxy).transpose().map_err(unusable)?;
    config.accept_invalid_certs =
        cluster.insecure_skip_tls_verify == Some(true) || connection.trust == Trust::Unverified;
    // With `None` the library would load the system's CAs, which a host may not have.
    config.root_cert = authority.or_else(|| config.accept_invalid_certs.then(Vec::new));
    config.connect_timeout = Some(connection.request_timeout);
    config.read_timeout = Some(connection.request_timeout);
    config.write_timeout = Some(connection.request_timeout);
    // `Client` does the retries, because it knows the deadline and which requests are safe to repeat.
    config.default_retry = false;
    Ok(config)
}

/// Parses with our own YAML parser, so that all files are interpreted the same way.
fn parse(kubeconfig: &str) -> Result<Kubeconfig, ConnectError> {
    let document = yaml::parse(kubeconfig).map_err(|e| unusable(e.to_string()))?;
    let kubeconfig = with_names(document.root.to_json());
    serde_json::from_value(kubeconfig).map_err(|e| unusable(without_value(&e.to_string())))
}

/// Fills in missing names with empty strings, as other clients do. An empty file is an empty kubeconfig.
fn with_names(kubeconfig: Json) -> Json {
    let mut kubeconfig = if kubeconfig.is_null() { json!({}) } else { kubeconfig };
    let name = |object: Option<&mut Json>, field: &str| {
        if let Some(object) = object.and_then(Json::as_object_mut)
            && object.get(field).is_none_or(Json::is_null)
        {
            object.insert(field.to_owned(), json!(""));
        }
    };
    for list in ["clusters", "contexts", "users"] {
        for entry in kubeconfig.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten() {
            name(entry.get_mut("context"), "cluster");
            name(Some(entry), "name");
        }
    }
    kubeconfig
}

/// serde's error message without the offending value, which may be a secret.
fn without_value(error: &str) -> String {
    match error.rsplit_once(", expected ") {
        Some((_, expected)) => format!("a value is of the wrong type, expected {expected}"),
        None if error.starts_with("missing field") => error.to_owned(),
        None => "a value cannot be used".to_owned(),
    }
}

/// The cluster and user of the current context. As in other clients, the unnamed cluster is used if there is
/// no context, which is the case in `cluster-info`. A missing user means no credentials and is not an error.
fn current(kubeconfig: Kubeconfig) -> Result<(Cluster, AuthInfo), ConnectError> {
    let name = kubeconfig.current_context.unwrap_or_default();
    let unnamed = name.is_empty() && kubeconfig.clusters.iter().any(|cluster| cluster.name.is_empty());
    let context = match kubeconfig.contexts.into_iter().find(|context| context.name == name) {
        Some(found) => found.context,
        None if unnamed => Some(Context::default()),
        None => None,
    };
    let context = context.ok_or_else(|| match name.as_str() {
        "" => unusable("it has no current-context"),
        name => unusable(format!("it has no context {name:?}")),
    })?;
    let cluster = kubeconfig.clusters.into_iter().find(|cluster| cluster.name == context.cluster);
    let cluster = cluster
        .and_then(|found| found.cluster)
        .ok_or_else(|| unusable(format!("it has no cluster {:?}", context.cluster)))?;
    let user = context.user.unwrap_or_default();
    let user = kubeconfig.auth_infos.into_iter().find(|found| found.name == user);
    Ok((cluster, user.and_then(|found| found.auth_info).unwrap_or_default()))
}

/// Parses and checks the server URL.
///
/// The library appends paths to it and assumes that the result is always a valid URL.
///
/// DIFFERS: without a scheme, kubeadm connects unencrypted and does not use its certificates or its token.
fn address(server: &str) -> Result<Uri, String> {
    // Keep any password in the URL out of messages.
    let shown = server.rsplit_once('@').map_or(server, |(_, host)| host);
    let told = |problem: String| format!("{shown:?} is not a valid URL: {problem}");
    let url = match server.parse::<Uri>() {
        Ok(url) if url.scheme().is_some() => url,
        Ok(_) => return Err(told(format!("write it with its scheme, https://{shown}"))),
        Err(e) => return Err(told(e.to_string())),
    };
    match url.scheme_str() {
        Some("https" | "http") if url.host().is_none_or(str::is_empty) => {
            Err(told("it names no host".into()))
        }
        Some("https" | "http") if url.path().len() > LONGEST_PATH => Err(told("its path is too long".into())),
        Some("https" | "http") => Ok(url),
        _ => Err(told("it does not begin with https://".into())),
    }
}

fn certificates(pem: &[u8]) -> Result<Vec<Vec<u8>>, ConnectError> {
    let certificates = CertificateDer::pem_slice_iter(pem);
    certificates
        .map(|certificate| match certificate {
            Ok(certificate) => Ok(certificate.to_vec()),
            Err(e) => Err(unusable(format!("its certificates are not valid PEM: {e}"))),
        })
        .collect()
}

/// Parses a proxy URL. Errors do not show it, because it may contain a password.
pub(super) fn proxy(url: &str) -> Result<Uri, String> {
    let parsed: Uri = url.parse().map_err(|e| format!("the proxy's address is not a valid URL: {e}"))?;
    match parsed.scheme_str() {
        Some("http" | "https" | "socks5") => Ok(parsed),
        _ => Err("the proxy's address does not start with http://, https:// or socks5://".into()),
    }
}

fn unusable(reason: impl Into<String>) -> ConnectError {
    ConnectError::Kubeconfig { reason: reason.into() }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::prelude::BASE64_STANDARD;

    use super::*;

    fn kubeconfig(cluster: &str) -> String {
        format!("clusters: [{{name: '', cluster: {{server: 'https://10.0.0.1:6443', {cluster}}}}}]")
    }

    #[test]
    fn values_that_do_not_fit_are_not_shown() {
        let check = |text: &str, expected: &str| {
            let ConnectError::Kubeconfig { reason } = parse(text).unwrap_err() else { panic!("{text}") };
            assert_eq!(reason, expected);
        };
        check(
            "users: [{name: u, user: abcdef.0123456789abcdef}]",
            "a value is of the wrong type, expected struct AuthInfo",
        );
        check("users: [{user: {auth-provider: {}}}]", "missing field `name`");
        assert!(parse("").is_ok());
    }

    #[test]
    fn kubeconfigs_that_leave_something_out_are_completed() {
        let check = |rest: &str, server: Option<&str>| {
            let text = format!("apiVersion: v1\nkind: Config\n{rest}");
            let config = read(&text, &Connection::default()).ok();
            assert_eq!(config.map(|config| config.cluster_url.to_string()).as_deref(), server, "{rest}");
        };
        let cluster = |name: &str| {
            format!("clusters:\n- cluster: {{server: 'https://10.0.0.1:6443'}}\n  name: '{name}'\n")
        };
        let context = "contexts:\n- context: {cluster: it, user: me}\n  name: c\ncurrent-context: c\n";
        let none = "contexts: null\ncurrent-context: ''\nusers: null\n";
        check(&format!("{}{none}", cluster("")), Some("https://10.0.0.1:6443/"));
        check(&format!("{}{context}users: null\n", cluster("it")), Some("https://10.0.0.1:6443/"));
        let without_names = "clusters: [{cluster: {server: 'https://10.0.0.1:6443'}}]\nusers: [{user: {}}]\n";
        check(without_names, Some("https://10.0.0.1:6443/"));
        check(
            &format!("{without_names}contexts: [{{name: c, context: {{}}}}]\ncurrent-context: c"),
            Some("https://10.0.0.1:6443/"),
        );
        check(&format!("{}{none}", cluster("it")), None);
        check(&format!("{}{context}", cluster("another")), None);
    }

    #[test]
    fn an_address_is_a_url_to_which_paths_can_be_added() {
        let check = |server: &str, expected: Result<&str, &str>| {
            let found = address(server).map(|url| url.to_string());
            match (&found, expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected),
                (Err(found), Err(expected)) => assert!(found.contains(expected), "{found}"),
                _ => panic!("{server}: {found:?}"),
            }
        };
        check("https://10.0.0.1:6443", Ok("https://10.0.0.1:6443/"));
        check("https://rancher.example/k8s/clusters/c-1", Ok("https://rancher.example/k8s/clusters/c-1"));
        check("10.0.0.1:6443", Err("write it with its scheme, https://10.0.0.1:6443"));
        check("localhost", Err("write it with its scheme"));
        check("ftp://10.0.0.1", Err("does not begin with https://"));
        check("unix:///run/api.sock", Err("not a valid URL"));
        check("/api", Err("write it with its scheme"));
        check("", Err("not a valid URL"));
        check("https://", Err("not a valid URL"));
        check("https://:6443", Err("names no host"));
        check(&format!("https://a/{}", "b".repeat(60_000)), Err("too long"));
        assert!(!address("ftp://me:secret@10.0.0.1").unwrap_err().contains("secret"));
    }

    #[test]
    fn a_client_can_be_made_of_whatever_is_accepted() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let check = |cluster: &str, user: &str, expected: Option<&str>| {
            let text = format!(
                "clusters: [{{name: k, cluster: {{{cluster}}}}}]\nusers: [{{name: a, user: {{{user}}}}}]\n\
                 contexts: [{{name: c, context: {{cluster: k, user: a}}}}]\ncurrent-context: c\n"
            );
            let asked = runtime.block_on(async {
                let client = crate::kube::Client::from_kubeconfig(&text, &Connection::default()).await?;
                // Nothing listens at this address.
                assert!(client.get_raw("/version").await.is_err());
                Ok::<_, ConnectError>(())
            });
            let refused = asked.err().map(|e| e.to_string()).unwrap_or_default();
            assert!(refused.contains(expected.unwrap_or_default()), "{refused}");
            assert_eq!(refused.is_empty(), expected.is_none(), "{refused}");
        };
        let here = "server: 'https://127.0.0.1:1', insecure-skip-tls-verify: true";
        check("server: '127.0.0.1:1'", "token: x", Some("write it with its scheme"));
        check(here, "token: \"x\\n\"", Some("such as a line break"));
        check(
            here,
            "auth-provider: {name: oidc, config: {id-token: \"x\\n\"}}",
            Some("such as a line break"),
        );
        check(here, "username: \"a\\n\", password: \"b\\n\"", None);
        check(here, "as: \"x\\n\"", Some("as of its user has characters that cannot be sent"));
        check(here, "as: x, as-groups: [b, \"z\\n\"]", Some("as-groups of its user"));
        check(here, "as: x, as-user-extra: {b: [\"z\\n\"]}", Some("as-user-extra of its user"));
        check(
            here,
            "exec: {command: sh, args: [-c, \"printf %s 'status: {token: \\\"x\\\\n\\\"}'\"]}",
            Some("printed a token"),
        );
        // The command of an auth provider can print anything.
        let provider = "auth-provider: {name: gcp, config: {cmd-path: echo, cmd-args: x";
        check(here, &format!("{provider}}}}}"), Some("needs token-key and expiry-key"));
        let data = |pem: &[u8]| BASE64_STANDARD.encode(pem);
        let (certificate, key) = (
            data(include_bytes!("../../../pki/testdata/reference/rsa-2048-client.crt")),
            data(include_bytes!("../../../pki/testdata/openssl/rsa-1024.key")),
        );
        let short = format!("client-certificate-data: {certificate}, client-key-data: {key}");
        check(here, &short, Some("the RSA private key has 1024 bits, but at least 2048 are needed"));
        let (ca, with_ca) = (
            "certificate-authority-data: ''",
            "certificate-authority-data: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg==",
        );
        check(&format!("{here}, {ca}"), "", None);
        check(&format!("{here}, {with_ca}"), "", Some("with the insecure flag is not allowed"));
    }

    #[test]
    fn who_verifies_nothing_needs_no_authorities_of_the_system() {
        let check = |trust: Trust, cluster: &str, expected: Option<usize>| {
            let connection = Connection { trust, ..Connection::default() };
            let config = read(&kubeconfig(cluster), &connection).unwrap();
            assert_eq!(config.root_cert.map(|found| found.len()), expected, "{trust:?} {cluster}");
        };
        check(Trust::Unverified, "", Some(0));
        check(Trust::Verified, "insecure-skip-tls-verify: true", Some(0));
        check(Trust::Verified, "", None);
    }

    #[test]
    fn a_proxy_is_that_of_the_kubeconfig() {
        let check = |cluster: &str, expected: Option<&str>| {
            let config = read(&kubeconfig(cluster), &Connection::default()).unwrap();
            assert_eq!(config.proxy_url.map(|url| url.to_string()).as_deref(), expected);
        };
        check("", None);
        check("proxy-url: ''", None);
        check("proxy-url: 'http://10.0.0.9:3128'", Some("http://10.0.0.9:3128/"));
    }
}
