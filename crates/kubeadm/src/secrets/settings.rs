//! Redacts files that have one setting per line.

use cluster::artifacts::layout::KUBELET_FLAGS_ENV;
use serde_json::{Map, Value};
use toml_edit::DocumentMut;

use super::{Cover, REST, arguments, free_name, line};

/// The format of a file's lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    /// `net.ipv4.ip_forward = 1`
    Parameters,
    /// The names of kernel modules.
    Modules,
    /// A systemd unit.
    Unit,
    /// An environment file of the kubelet's unit.
    Variables,
    /// `/etc/os-release`.
    Release,
    /// The configuration of containerd and CRI-O.
    Toml,
    /// The configuration of CoreDNS.
    Corefile,
}

/// The syntax of each file, by the prefix of its path or name.
const PLACES: [(&str, Syntax); 12] = [
    ("/etc/containerd/", Syntax::Toml),
    ("/etc/crio/", Syntax::Toml),
    ("/etc/default/kubelet", Syntax::Variables),
    ("/etc/modules-load.d/", Syntax::Modules),
    ("/etc/os-release", Syntax::Release),
    ("/etc/sysconfig/kubelet", Syntax::Variables),
    ("/etc/sysctl.d/", Syntax::Parameters),
    ("/etc/systemd/", Syntax::Unit),
    ("/usr/lib/systemd/", Syntax::Unit),
    (KUBELET_FLAGS_ENV, Syntax::Variables),
    ("Corefile", Syntax::Corefile),
    ("kernel parameter", Syntax::Parameters),
];
/// The kernel modules that nodes need. Any other word could be a secret.
const MODULES: [&str; 9] = [
    "br_netfilter",
    "ip_tables",
    "ip_vs",
    "ip_vs_rr",
    "ip_vs_sh",
    "ip_vs_wrr",
    "nf_conntrack",
    "overlay",
    "vxlan",
];
/// The prefix of the variables that hold the kubelet's flags.
const FLAGS: &str = "KUBELET_";
/// Sections of a container runtime's configuration that may hold registry credentials or environment variables.
const CLOSED: [&str; 5] = ["auth", "env", "header", "registry", "stream_processors"];
/// The CoreDNS plugins that have no secrets, and the names of their settings.
const DNS: [&str; 40] = [
    "allow",
    "bind",
    "block",
    "bufsize",
    "cache",
    "class",
    "denial",
    "disable",
    "endpoint_pod_names",
    "errors",
    "except",
    "expire",
    "fallthrough",
    "force_tcp",
    "forward",
    "health",
    "health_check",
    "hosts",
    "import",
    "kubernetes",
    "lameduck",
    "loadbalance",
    "log",
    "loop",
    "max_concurrent",
    "max_fails",
    "multisocket",
    "namespaces",
    "noendpoints",
    "pods",
    "policy",
    "prefer_udp",
    "prefetch",
    "prometheus",
    "ready",
    "reload",
    "rewrite",
    "serve_stale",
    "success",
    "ttl",
];

impl Syntax {
    pub fn of(place: &str) -> Option<Self> {
        PLACES.iter().find(|(begin, _)| place.starts_with(begin)).map(|(_, syntax)| *syntax)
    }

    /// The settings, keyed by section and name. Lines that are not recognized are redacted.
    pub fn read(self, text: &str, cover: Cover) -> Value {
        let (mut fields, mut section, mut rest) = (Map::new(), String::new(), String::new());
        // Only the first line of a multi-line value has a name.
        let mut is_open = false;
        for line in self.lines(text) {
            let line = line.trim();
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            if self.has_sections() && line.starts_with('[') && line.ends_with(']') {
                section = format!("{} ", line::value(line));
                is_open = false;
                continue;
            }
            match self.setting(&section, line, cover).filter(|_| !is_open) {
                Some((name, value)) => {
                    let name = free_name(format!("{section}{name}"), |name| fields.contains_key(name));
                    fields.insert(name, value.into());
                }
                None => {
                    is_open |= self == Self::Toml;
                    rest.push_str(line);
                    rest.push('\n');
                }
            }
        }
        if !rest.is_empty() {
            fields.insert(REST.into(), cover.over(&rest).into());
        }
        Value::Object(fields)
    }

    fn has_sections(self) -> bool {
        matches!(self, Self::Unit | Self::Toml)
    }

    /// Splits the text into lines. In units and environment files, a trailing backslash continues a line.
    fn lines(self, text: &str) -> Vec<String> {
        match self {
            Self::Unit | Self::Variables => {
                text.replace("\r\n", "\n").replace("\\\n", " ").lines().map(str::to_owned).collect()
            }
            _ => text.lines().map(str::to_owned).collect(),
        }
    }

    /// The name and the redacted value of a line; `None` if the line is not recognized.
    fn setting(self, section: &str, line: &str, cover: Cover) -> Option<(String, String)> {
        let (name, value) = match self {
            Self::Corefile | Self::Modules => line.split_once(' ').unwrap_or((line, "")),
            _ => line.split_once('=')?,
        };
        let (name, value) = (name.trim(), value.trim());
        let is_name = |signs: &str| {
            let is_of_name = |letter: char| letter.is_ascii_alphanumeric() || signs.contains(letter);
            !name.is_empty() && name.chars().all(is_of_name)
        };
        let unquoted = value.trim_matches('"');
        let plain = || arguments::value(name, unquoted, cover);
        let value = match self {
            Self::Parameters if is_name("._/-*") => plain(),
            Self::Modules if MODULES.contains(&line) => String::new(),
            Self::Release if is_name("_") => plain(),
            Self::Variables if is_name("_") => variable(name, unquoted, cover),
            Self::Unit if is_name("") && name.starts_with("Environment") && name != "EnvironmentFile" => {
                let flags = unquoted.split_once('=').filter(|(name, _)| name.starts_with(FLAGS));
                match flags.filter(|(_, flags)| !flags.contains('"')) {
                    Some((name, flags)) => {
                        let shown = arguments::clean_text(flags, true, Cover::Remark);
                        cover.partly(unquoted, format!("{name}={shown}"))
                    }
                    None => cover.over(value),
                }
            }
            Self::Unit if is_name("") && name.starts_with("Exec") => command(value, cover),
            Self::Unit if is_name("") => plain(),
            // A line that is not valid TOML by itself starts a multi-line value.
            Self::Toml if is_name("_-.") && line.parse::<DocumentMut>().is_ok() => {
                let is_closed = |text: &str| CLOSED.iter().any(|closed| text.to_lowercase().contains(closed));
                if is_closed(section) || is_closed(name) || value.contains('{') {
                    cover.over(value)
                } else {
                    plain()
                }
            }
            // The start of a server block, such as `.:53 {`, and its closing brace.
            Self::Corefile if is_name(".:-") && value == "{" => value.to_owned(),
            Self::Corefile if name == "}" || DNS.contains(&name) => cover.partly(value, line::value(value)),
            _ => return None,
        };
        Some((name.to_owned(), value))
    }
}

fn variable(name: &str, value: &str, cover: Cover) -> String {
    if name.starts_with(FLAGS) { arguments::clean_text(value, true, cover) } else { cover.over(value) }
}

/// Redacts a unit's command line, such as `-/usr/bin/kubelet $KUBELET_CONFIG_ARGS`.
fn command(line: &str, cover: Cover) -> String {
    let program = line.split(' ').next().unwrap_or_default();
    arguments::clean_text(line, arguments::is_known_program(program), cover)
}
