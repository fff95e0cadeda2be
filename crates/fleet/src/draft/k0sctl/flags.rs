//! Converts the flags that k0sctl passes to `k0s install`.

use super::super::kubelet_arguments::{self, Outcome};
use super::super::words::words;
use crate::file::HostSpec;

/// Flags that need no note, because they configure k0s itself and not the node.
const SILENT: [&str; 24] = [
    "--api-server-stop-timeout",
    "--config",
    "--data-dir",
    "--debug",
    "--enable-dynamic-config",
    "--enable-metrics-scraper",
    "--enable-worker",
    "--env",
    "--force",
    "--ignore-pre-flight-checks",
    "--init-only",
    "--iptables-mode",
    "--logging",
    "--no-taints",
    "--single",
    "--start",
    "--status-socket",
    "--token-file",
    "--verbose",
    "-c",
    "-d",
    "-e",
    "-l",
    "-v",
];

/// A flag and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flag {
    pub name: String,
    pub value: Option<String>,
    /// The index of the flag in the list.
    pub position: usize,
}

/// Parses a list of flags: `--name=value`, `--name value`, or the value in a separate item.
pub fn parse<'a>(items: impl Iterator<Item = &'a str>) -> Vec<Flag> {
    let mut flags: Vec<Flag> = Vec::new();
    for (position, item) in items.enumerate() {
        let item = item.trim();
        match flags.last_mut() {
            Some(last) if last.value.is_none() && !item.starts_with('-') => last.value = Some(unquoted(item)),
            _ => {
                let (name, value) =
                    item.split_once(['=', ' ']).map_or((item, None), |(a, b)| (a, Some(unquoted(b))));
                flags.push(Flag { name: name.into(), value, position });
            }
        }
    }
    flags
}

fn unquoted(text: &str) -> String {
    let text = text.trim();
    let is_quoted = |quote: char| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
    let inner = (is_quoted('"') || is_quoted('\'')).then(|| words(text)).flatten();
    inner.map_or_else(|| text.to_owned(), |words| words.join(" "))
}

/// Whether a switch is on.
pub fn is_on(flags: &[Flag], name: &str) -> bool {
    flags.iter().any(|flag| flag.name == name && flag.value.as_deref() != Some("false"))
}

/// Returns the value of the last flag with this name.
pub fn value<'a>(flags: &'a [Flag], name: &str) -> Option<&'a str> {
    flags.iter().rfind(|flag| flag.name == name)?.value.as_deref()
}

/// Applies a flag to a host. Returns notes about what could not be applied.
pub fn add(flag: &Flag, host: &mut HostSpec) -> Vec<String> {
    let value = flag.value.as_deref().unwrap_or_default();
    let is_taken = match flag.name.as_str() {
        "--labels" => return kubelet_arguments::add_labels(value, host),
        "--taints" => kubelet_arguments::add_taint_list(value, host),
        "--kubelet-extra-args" => return add_arguments(value, host),
        "--enable-cloud-provider" => {
            value == "false" || kubelet_arguments::add("cloud-provider", "external", host) == Outcome::Taken
        }
        // Only the directory that kubeadm's nodes use is accepted without a note.
        "--kubelet-root-dir" => value == "/var/lib/kubelet",
        name => SILENT.contains(&name),
    };
    if is_taken { Vec::new() } else { vec![lost(&flag.name)] }
}

fn lost(name: &str) -> String {
    format!("the flag {name} has no equivalent")
}

/// Adds kubelet arguments to a host. Returns notes about those that could not be added.
fn add_arguments(list: &str, host: &mut HostSpec) -> Vec<String> {
    let words = words(list).unwrap_or_else(|| list.split_whitespace().map(str::to_owned).collect());
    let flags = parse(words.iter().map(String::as_str));
    let refused = flags.into_iter().flat_map(|flag| {
        let value = flag.value.as_deref().unwrap_or("true");
        match kubelet_arguments::add(&flag.name, value, host) {
            Outcome::Labels(reasons) => reasons,
            // The host already has this name.
            Outcome::Name(name) if name == host.name => Vec::new(),
            Outcome::Taken => Vec::new(),
            Outcome::Name(_) | Outcome::Refused => vec![lost(&flag.name)],
        }
    });
    refused.collect()
}

/// Parses the arguments of a component, `--a=b --c=d`, into names without dashes and values.
pub fn arguments(list: &str) -> Vec<(String, String)> {
    let words = words(list).unwrap_or_default();
    let flags = parse(words.iter().map(String::as_str));
    let name = |flag: &Flag| flag.name.trim_start_matches('-').to_owned();
    flags.iter().map(|flag| (name(flag), flag.value.clone().unwrap_or_else(|| "true".into()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_have_several_notations() {
        let check = |items: &[&str], expected: &[(&str, Option<&str>)]| {
            let flags = parse(items.iter().copied());
            let found: Vec<_> =
                flags.iter().map(|flag| (flag.name.as_str(), flag.value.as_deref())).collect();
            assert_eq!(found, expected, "{items:?}");
        };
        check(&["--labels=a=b", "--debug"], &[("--labels", Some("a=b")), ("--debug", None)]);
        check(&["--labels a=b"], &[("--labels", Some("a=b"))]);
        check(&["--labels", "a=b"], &[("--labels", Some("a=b"))]);
        check(&["--labels='a=b'", "--x=\"c d\""], &[("--labels", Some("a=b")), ("--x", Some("c d"))]);
        check(&["--x=--a=1 --b=2"], &[("--x", Some("--a=1 --b=2"))]);
    }

    #[test]
    fn arguments_of_the_kubelet_go_to_the_host() {
        let mut host = HostSpec { name: "w1".into(), ..HostSpec::default() };
        let flags = parse(
            ["--kubelet-extra-args=\"--node-ip=10.0.0.11 --max-pods 200 --hostname-override=w1\""]
                .into_iter(),
        );
        assert_eq!(add(&flags[0], &mut host), Vec::<String>::new());
        assert_eq!(host.internal_address, "10.0.0.11".parse().ok());
        assert_eq!(host.kubelet_extra_args.len(), 1);
        let flags = parse(["--labels=node-role.kubernetes.io/x=", "--cri-socket=x", "--debug"].into_iter());
        let lost: Vec<String> = flags.iter().flat_map(|flag| add(flag, &mut host)).collect();
        assert!(lost[0].contains("kubectl label node NAME node-role.kubernetes.io/x="), "{lost:?}");
        assert_eq!(lost[1..], ["the flag --cri-socket has no equivalent"]);
    }
}
