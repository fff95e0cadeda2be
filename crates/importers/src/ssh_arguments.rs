//! Converts the `ssh` arguments in the configuration of other tools.

use fleet::file::Ssh;

/// The flags that take a value, each with the equivalent option of ssh_config(5), or `None` if there is none.
const VALUES: [(char, Option<&str>); 18] = [
    ('B', Some("BindInterface")),
    ('b', Some("BindAddress")),
    ('c', Some("Ciphers")),
    ('D', None),
    ('E', None),
    ('e', None),
    ('F', None),
    ('I', Some("PKCS11Provider")),
    ('i', Some("IdentityFile")),
    ('J', Some("ProxyJump")),
    ('L', None),
    ('l', Some("User")),
    ('m', Some("MACs")),
    ('p', Some("Port")),
    ('Q', None),
    ('R', None),
    ('S', Some("ControlPath")),
    ('W', None),
];
/// The flags without a value that stand for an option and its value. The others only change the output of `ssh`.
const SWITCHES: [(char, &str, &str); 5] = [
    ('4', "AddressFamily", "inet"),
    ('6', "AddressFamily", "inet6"),
    ('A', "ForwardAgent", "yes"),
    ('C', "Compression", "yes"),
    ('K', "GSSAPIAuthentication", "yes"),
];
/// The options that keep connections open and suppress prompts. They are dropped, because this program sets its own.
const OWN: [&str; 9] = [
    "BatchMode",
    "ControlMaster",
    "ControlPath",
    "ControlPersist",
    "ConnectionAttempts",
    "LogLevel",
    "RequestTTY",
    "ServerAliveCountMax",
    "ServerAliveInterval",
];

/// Adds arguments to the SSH settings. Existing values stay, because `ssh` uses the first of several values. Returns
/// the flags that have no equivalent.
pub(super) fn add(arguments: &[String], ssh: &mut Ssh) -> Vec<String> {
    let mut lost = Vec::new();
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        let Some(flags) = argument.strip_prefix('-') else { continue };
        for (position, flag) in flags.char_indices() {
            let attached = flags.get(position + flag.len_utf8()..).unwrap_or_default();
            let mut value = || match attached {
                "" => arguments.next().cloned().unwrap_or_default(),
                attached => attached.to_owned(),
            };
            if flag == 'o' {
                let value = value();
                let (name, value) = option(&value);
                set(name, value, ssh);
                break;
            }
            if let Some((_, name)) = VALUES.iter().find(|(known, _)| *known == flag) {
                let value = value();
                match name {
                    Some(name) => set(name, &value, ssh),
                    None => lost.push(format!("-{flag}")),
                }
                break;
            }
            if let Some((_, name, value)) = SWITCHES.iter().find(|(known, ..)| *known == flag) {
                set(name, value, ssh);
            }
        }
    }
    lost
}

/// Splits an option into name and value. `ssh` accepts both `Port=22` and `Port 22`.
fn option(text: &str) -> (&str, &str) {
    let text = text.trim();
    let end = text.find(|c: char| c == '=' || c.is_whitespace()).unwrap_or(text.len());
    let (name, value) = text.split_at(end);
    let value = value.trim_start();
    (name, value.strip_prefix('=').unwrap_or(value).trim_start())
}

/// Sets an option of ssh_config(5), in its dedicated field if it has one.
pub(super) fn set(name: &str, value: &str, ssh: &mut Ssh) {
    let is = |known: &str| name.eq_ignore_ascii_case(known);
    if value.is_empty() || OWN.iter().any(|own| is(own)) {
        return;
    }
    let field = match () {
        () if is("User") => &mut ssh.user,
        () if is("IdentityFile") => &mut ssh.key,
        () if is("ProxyJump") => &mut ssh.jump,
        () if is("Port") => {
            ssh.port = ssh.port.or_else(|| value.parse().ok());
            return;
        }
        () => {
            if !ssh.options.keys().any(|known| is(known)) {
                ssh.options.insert(name.to_owned(), value.to_owned());
            }
            return;
        }
    };
    field.get_or_insert_with(|| value.to_owned());
}

/// Parses a port, or says that the text is none.
pub(super) fn port(text: &str) -> Result<u16, String> {
    text.parse().map_err(|_| format!("{text} is no port"))
}

/// Formats a jump host: `[user@]host[:port]`.
pub(super) fn jump(user: Option<&str>, address: &str, port: Option<&str>) -> String {
    let user = user.map(|user| format!("{user}@")).unwrap_or_default();
    match port.filter(|port| *port != "22") {
        Some(port) => format!("{user}{}", cluster::api::endpoint::join_host_port(address, port)),
        // Without brackets, the end of an IPv6 address would be read as a port.
        None if address.contains(':') => format!("{user}[{address}]"),
        None => format!("{user}{address}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(line: &str, expected: &str, lost: &[&str]) {
        let mut ssh = Ssh::default();
        assert_eq!(add(&shlex::split(line).unwrap(), &mut ssh), lost, "{line}");
        assert_eq!(serde_json::to_string(&ssh).unwrap(), expected, "{line}");
    }

    #[test]
    fn arguments_say_the_same_in_every_notation() {
        let command = r#"{"options":{"ProxyCommand":"ssh -W %h:%p gate"}}"#;
        for line in [
            "-o ProxyCommand='ssh -W %h:%p gate'",
            "-oProxyCommand='ssh -W %h:%p gate'",
            "-o 'ProxyCommand ssh -W %h:%p gate'",
            "-o 'ProxyCommand = ssh -W %h:%p gate'",
        ] {
            check(line, command, &[]);
        }
        let fields = r#"{"user":"admin","port":2222,"key":"k"}"#;
        check("-p 2222 -l admin -i k", fields, &[]);
        check("-qp2222 -oUser=admin -o IdentityFile=k", fields, &[]);
        check("-J gate -C -o port=23", r#"{"port":23,"options":{"Compression":"yes"},"jump":"gate"}"#, &[]);
    }

    #[test]
    fn what_has_no_equivalent_is_told_and_what_we_do_ourselves_is_not() {
        check("-F own.conf -o ControlMaster=auto -o ControlPersist=30m -vT", "{}", &["-F"]);
        check("-o", "{}", &[]);
    }

    #[test]
    fn addresses_of_jump_hosts_are_such_that_a_port_can_follow() {
        assert_eq!(jump(Some("a"), "fd00::1", Some("2222")), "a@[fd00::1]:2222");
        assert_eq!(jump(None, "fd00::1", None), "[fd00::1]");
        assert_eq!(jump(Some("a"), "gate", Some("22")), "a@gate");
    }
}
