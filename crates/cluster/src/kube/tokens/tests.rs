#![allow(clippy::disallowed_methods, reason = "the tests make the files that plugins and users have")]

use std::path::Path;

use super::*;
use crate::kube::{Client, Connection};

/// The credentials of a kubeconfig user whose plugin runs this shell script.
fn ask(script: &str) -> Result<(Option<String>, AuthInfo), ConnectError> {
    let exec = json!({
        "apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": ["-c", script],
        "env": [{"name": "SECRET", "value": "hunter2"}], "interactiveMode": "Never",
    });
    prove(json!({ "exec": exec }))
}

fn prove(user: Value) -> Result<(Option<String>, AuthInfo), ConnectError> {
    let mut user: AuthInfo = serde_json::from_value(user).unwrap();
    let header = run_to_end(async {
        match Tokens::of(&mut user).await? {
            Some(tokens) => tokens.header().await,
            None => Ok(None),
        }
    })?;
    Ok((header.map(|header| header.to_str().unwrap().to_owned()), user))
}

fn run_to_end<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

fn print(status: &str) -> String {
    format!("printf %s '{{\"kind\": \"ExecCredential\", \"status\": {status}}}'")
}

#[test]
fn plugins_print_tokens_or_certificates() {
    let check = |script: &str, expected: Option<&str>| {
        assert_eq!(ask(script).unwrap().0.as_deref(), expected, "{script}");
    };
    check(&print(r#"{"token": "abc"}"#), Some("Bearer abc"));
    check(&print(r#"{"token": "abc", "expirationTimestamp": "2999-01-01T00:00:00Z"}"#), Some("Bearer abc"));
    check("echo 'status: {token: abc}'", Some("Bearer abc"));
    check(
        r#"case $KUBERNETES_EXEC_INFO in *'"interactive":false'*) echo "status: {token: $SECRET}";; esac"#,
        Some("Bearer hunter2"),
    );
    let pair = print(r#"{"clientCertificateData": "C", "clientKeyData": "K"}"#);
    let (header, user) = ask(&pair).unwrap();
    assert_eq!((header, user.client_certificate_data.as_deref()), (None, Some("Qw==")));
}

#[test]
fn plugins_that_fail_are_named_without_what_they_know() {
    let check = |script: &str, expected: &str| {
        let error = ask(script).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    };
    check(&print(r#"{"token": "hunter2\n"}"#), "\"sh\" printed a token with characters that cannot be sent");
    check(&print(r#"{"token": "hunter2", "expirationTimestamp": "soon"}"#), "that is no time");
    check(&print(r#"{"token": "", "clientKeyData": "hunter2"}"#), "neither a token nor a certificate");
    check("echo '{hunter2'", "printed no ExecCredential");
    check("echo hunter2; exit 3", "failed: exit status: 3");
    let missing = json!({ "exec": { "command": "/no/such/plugin", "installHint": "install it" } });
    let Err(error) = prove(missing) else { panic!("it is not there") };
    assert_eq!(
        error.to_string(),
        "the kubeconfig's credential plugin \"/no/such/plugin\" cannot be started: no such file or directory"
    );
    assert_eq!(host::Explain::help(&error).as_deref(), Some("install it"));
}

#[test]
fn a_token_that_expires_is_replaced() {
    let place = tempfile::tempdir().unwrap();
    let count = place.path().join("count");
    let script = |end: &str| {
        let status =
            format!(r#"{{"token": "'$(wc -c < {0})'", "expirationTimestamp": "{end}"}}"#, count.display());
        format!("printf x >> {}; {}", count.display(), print(&status))
    };
    assert_eq!(ask(&script("2999-01-01T00:00:00Z")).unwrap().0.as_deref(), Some("Bearer 1"));
    assert_eq!(ask(&script("-009999-01-02T01:59:59Z")).unwrap().0.as_deref(), Some("Bearer 3"));
}

#[test]
fn a_file_has_a_token_and_what_ends_it() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("token");
    let check = |content: Option<&str>, expected: Result<&str, &str>| {
        content.iter().for_each(|text| std::fs::write(&path, text).unwrap());
        let found = prove(json!({ "tokenFile": path })).map(|(header, _)| header.unwrap());
        match (found, expected) {
            (Ok(header), Ok(expected)) => assert_eq!(header, expected),
            (Err(e), Err(expected)) => assert!(e.to_string().contains(expected), "{e}"),
            (found, _) => panic!("{content:?}: {found:?}"),
        }
    };
    check(None, Err("cannot be read: no such file or directory"));
    check(Some("abc\n"), Ok("Bearer abc"));
    check(Some("a\nbc\n"), Err("characters that cannot be sent"));
    check(Some("\n"), Err("is empty"));
}

#[test]
fn who_asks_is_proven_by_one_thing() {
    let check = |user: Value| assert_eq!(prove(user).unwrap().0, None);
    check(json!({}));
    check(json!({ "tokenFile": "" }));
    check(json!({ "token": "abc", "tokenFile": "/no/such/file" }));
    check(json!({ "username": "a", "password": "b", "exec": { "command": "/no/such/plugin" } }));
}

/// The server receives the token whether or not its certificate is verified.
#[test]
fn the_token_is_sent() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = listener.local_addr().unwrap();
    let serving = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut head = vec![0; 4096];
        let length = io::Read::read(&mut stream, &mut head).unwrap();
        io::Write::write_all(&mut stream, b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}").unwrap();
        String::from_utf8_lossy(&head[..length]).to_lowercase()
    });
    let place = tempfile::tempdir().unwrap();
    let token = place.path().join("token");
    std::fs::write(&token, "abc\n").unwrap();
    let kubeconfig = kubeconfig(&format!("http://{server}"), &token);
    run_to_end(async {
        let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
        client.get_raw("/version").await.unwrap();
    });
    assert!(serving.join().unwrap().contains("authorization: bearer abc\r\n"));
}

fn kubeconfig(server: &str, token: &Path) -> String {
    json!({
        "clusters": [{ "name": "k", "cluster": { "server": server } }],
        "users": [{ "name": "a", "user": { "tokenFile": token } }],
        "contexts": [{ "name": "c", "context": { "cluster": "k", "user": "a" } }],
        "current-context": "c",
    })
    .to_string()
}
