//! Builds the arguments with which `ssh` reaches a host, directly or through jump hosts.

use std::path::Path;
use std::sync::LazyLock;
use std::time::SystemTime;

use host::ShellWord;
use sha2::{Digest, Sha256};

use crate::file::{HostSpec, Ssh};

/// Identifies this run. The next run shares no connection with it, because a name may lead to another machine by then: `~/.ssh/config`,
/// the environment of a `ProxyCommand`, or a VPN may have changed.
static THIS_RUN: LazyLock<(u32, SystemTime)> = LazyLock::new(|| (std::process::id(), SystemTime::now()));

/// Options for every connection: never prompt, and share one connection among all commands of a run.
const OPTIONS: [&str; 5] = [
    "-oBatchMode=yes",
    "-oControlMaster=auto",
    "-oControlPersist=15",
    "-oForwardX11=no",
    "-oForwardAgent=no",
];
/// Options for the target host, which jump hosts do not get.
const OF_HOST: [&str; 4] = ["-T", "-oEscapeChar=none", "-oRequestTTY=no", "-oRemoteCommand=none"];
/// Timeouts for unreachable hosts. `ssh` uses the first value of an option, so these come after the options of the
/// cluster file, which can override them.
const DEFAULTS: [&str; 4] =
    ["-oConnectTimeout=10", "-oServerAliveInterval=15", "-oServerAliveCountMax=4", "-oLogLevel=ERROR"];

/// The options that also apply to jump hosts: authentication and connection settings. The others describe the target
/// host, such as its port, or would make `ssh` trust an unknown jump host.
const SHARED: [&str; 21] = [
    "addkeystoagent",
    "addressfamily",
    "bindaddress",
    "bindinterface",
    "certificatefile",
    "ciphers",
    "connectionattempts",
    "connecttimeout",
    "globalknownhostsfile",
    "hostkeyalgorithms",
    "identitiesonly",
    "identityagent",
    "identityfile",
    "ipqos",
    "kexalgorithms",
    "macs",
    "pkcs11provider",
    "pubkeyacceptedalgorithms",
    "securitykeyprovider",
    "serveralivecountmax",
    "serveraliveinterval",
];
const KNOWN_HOSTS: &str = "UserKnownHostsFile";
/// The default known-hosts files of `ssh`, which may list the jump hosts.
const USUAL_KNOWN_HOSTS: &str = "~/.ssh/known_hosts ~/.ssh/known_hosts2";
/// The default keys of `ssh`. A jump host may accept a different key than the hosts behind it.
const USUAL_KEYS: [&str; 5] = ["id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk"];

/// Returns all arguments of `ssh` except the command. `sockets` is the directory for control sockets.
pub(super) fn words(host: &HostSpec, sockets: &Path) -> Vec<String> {
    let ssh = &host.ssh;
    let destination = ssh.address.as_ref().unwrap_or(&host.name);
    let mut words: Vec<String> = OF_HOST.iter().chain(&OPTIONS).map(|option| (*option).to_owned()).collect();
    words.push(socket(sockets, &(destination, &ssh.jump, &ssh.key, &ssh.options)));
    words.extend(ssh.options.iter().map(|(name, value)| format!("-o{name}={value}")));
    words.extend(DEFAULTS.map(str::to_owned));
    let port = ssh.port.map(|port| port.to_string());
    let options = [("-l", ssh.user.clone()), ("-p", port), ("-i", ssh.key.clone())];
    words.extend(options.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?])).flatten());
    let jumps: Vec<&str> = ssh.jump.iter().flat_map(|jump| jump.split(',')).collect();
    words.extend(through(&jumps, ssh, sockets).map(|command| format!("-oProxyCommand={command}")));
    words.extend(["--".to_owned(), destination.clone()]);
    words
}

/// Returns the `ControlPath` option. It includes a digest of `way`, because `%C` does not distinguish aliases, jump hosts
/// and keys, and hosts behind different jump hosts may have the same private address.
fn socket(sockets: &Path, way: &impl std::fmt::Debug) -> String {
    // `ssh` expands tokens that start with a percent sign.
    let sockets = sockets.display().to_string().replace('%', "%%");
    let way = Sha256::digest(format!("{:?} {way:?}", *THIS_RUN));
    let way = hex::encode(&way[..4]);
    format!("-oControlPath=\"{sockets}/kw-{way}-%C\"")
}

/// Returns the `ProxyCommand` that connects through the jump hosts. `-J` would pass them neither key nor options, and
/// would log in once for each host behind them.
fn through(jumps: &[&str], ssh: &Ssh, sockets: &Path) -> Option<String> {
    let (last, before) = jumps.split_last()?;
    let (user, host, port) = parts(last);
    let mut words: Vec<String> = std::iter::once("ssh").chain(OPTIONS).map(str::to_owned).collect();
    words.push(socket(sockets, &(jumps, &ssh.key, &ssh.options)));
    let is_shared = |name: &str| SHARED.contains(&name.to_lowercase().as_str());
    words.extend(
        ssh.options
            .iter()
            .filter(|(name, _)| is_shared(name))
            .map(|(name, value)| format!("-o{name}={value}")),
    );
    let known =
        ssh.options.iter().find(|(name, value)| name.eq_ignore_ascii_case(KNOWN_HOSTS) && *value != "none");
    words.extend(known.map(|(_, files)| format!("-o{KNOWN_HOSTS}={files} {USUAL_KNOWN_HOSTS}")));
    words.extend(DEFAULTS.map(str::to_owned));
    if let Some(key) = &ssh.key {
        words.extend(["-i".to_owned(), key.clone()]);
        words.extend(USUAL_KEYS.map(|name| format!("-oIdentityFile=~/.ssh/{name}")));
    }
    words.extend(through(before, ssh, sockets).map(|command| format!("-oProxyCommand={command}")));
    let options = [("-l", user), ("-p", port)];
    words.extend(
        options.into_iter().filter_map(|(flag, value)| Some([flag.to_owned(), value?.to_owned()])).flatten(),
    );
    // `ssh` expands the tokens of the command and then runs it in the user's shell, so it is escaped for both.
    let own = |words: &[&str]| ShellWord::line(words.iter().copied()).replace('%', "%%");
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Some(format!("{} -W '[%h]:%p' {}", own(&words), own(&["--", host])))
}

/// Splits a jump host into user, host and port. The form is `[user@]host[:port]`, optionally after `ssh://`.
fn parts(jump: &str) -> (Option<&str>, &str, Option<&str>) {
    let jump = jump.trim();
    let jump = jump.strip_prefix("ssh://").unwrap_or(jump).trim_end_matches('/');
    let (user, place) = jump.rsplit_once('@').map_or((None, jump), |(user, place)| (Some(user), place));
    if let Some((host, rest)) = place.strip_prefix('[').and_then(|place| place.split_once(']')) {
        return (user, host, rest.strip_prefix(':'));
    }
    match place.split_once(':') {
        // Several colons mean an IPv6 address without a port.
        Some((host, port)) if !port.contains(':') => (user, host, Some(port)),
        _ => (user, place, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(jump: &str, options: &[(&str, &str)]) -> HostSpec {
        let options = options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let ssh = Ssh {
            address: Some("10.0.0.1".into()),
            key: Some("/keys/a b".into()),
            jump: Some(jump.into()).filter(|jump: &String| !jump.is_empty()),
            options: options.collect(),
            ..Ssh::default()
        };
        HostSpec { name: "a".into(), ssh, ..HostSpec::default() }
    }

    fn proxy(host: &HostSpec) -> Option<String> {
        let words = words(host, Path::new("/s"));
        words.iter().find_map(|word| word.strip_prefix("-oProxyCommand=")).map(str::to_owned)
    }

    #[test]
    fn a_jump_host_gets_the_key_and_what_proves_who_somebody_is() {
        let options = [
            ("Port", "2222"),
            ("IdentityAgent", "/a"),
            ("UserKnownHostsFile", "/k"),
            ("StrictHostKeyChecking", "no"),
        ];
        let command = proxy(&host("ann@jump:22", &options)).unwrap();
        for part in [
            "-oBatchMode=yes",
            "-oIdentityAgent=/a",
            "'-oUserKnownHostsFile=/k ~/.ssh/known_hosts ~/.ssh/known_hosts2'",
            "-i '/keys/a b'",
            "'-oIdentityFile=~/.ssh/id_ed25519'",
            "-l ann -p 22 -W '[%h]:%p' -- jump",
            // The token is escaped, so that the inner `ssh` expands it and the outer one does not.
            "-%%C\"",
        ] {
            assert!(command.contains(part), "{part} in {command}");
        }
        assert!(!command.contains("2222") && !command.contains("StrictHostKeyChecking"), "{command}");
        assert_eq!(proxy(&host("", &options)), None);
    }

    #[test]
    fn two_aliases_share_no_connection_but_hosts_share_that_to_their_jump_host() {
        let socket = |text: &str| text.split_once("/kw-").unwrap().1.split_once('-').unwrap().0.to_owned();
        let of_alias = |alias: &str| {
            socket(&words(&HostSpec { name: alias.into(), ..HostSpec::default() }, Path::new("/s")).join(" "))
        };
        assert_eq!(of_alias("staging"), of_alias("staging"));
        assert_ne!(of_alias("staging"), of_alias("prod"));
        let of_jump = |jump, address: &str| {
            let mut host = host(jump, &[]);
            host.ssh.address = Some(address.into());
            socket(&proxy(&host).unwrap())
        };
        assert_eq!(of_jump("staging", "10.0.0.1"), of_jump("staging", "10.0.0.2"));
        assert_ne!(of_jump("staging", "10.0.0.1"), of_jump("prod", "10.0.0.1"));
    }

    #[test]
    fn several_jump_hosts_are_passed_one_after_the_other() {
        let command = proxy(&host("a,b", &[])).unwrap();
        assert!(command.ends_with("-W '[%h]:%p' -- b"), "{command}");
        // The inner `ssh` connects through the first jump host.
        assert!(command.contains("[%%h]:%%p") && command.contains("-- a"), "{command}");
        assert_eq!(command.matches("ProxyCommand").count(), 1);
    }

    #[test]
    fn jump_hosts_are_read_as_ssh_reads_them() {
        let check = |jump, expected| assert_eq!(parts(jump), expected, "{jump}");
        check("jump", (None, "jump", None));
        check("ann@jump:2222", (Some("ann"), "jump", Some("2222")));
        check("a@b@jump", (Some("a@b"), "jump", None));
        check("ann@[fd00::1]:2222", (Some("ann"), "fd00::1", Some("2222")));
        check("fd00::1", (None, "fd00::1", None));
        check("ssh://ann@jump:22/", (Some("ann"), "jump", Some("22")));
    }
}
