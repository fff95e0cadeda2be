//! Tests that the commands and flags in all messages of the program exist, and that those of a node can be fitted to `cluster`.
#![allow(clippy::disallowed_methods, reason = "the program's own sources are read")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use cluster::release::Release;
use fleet::connection::advice::{COUNTERPARTS, Counterpart, NODE_COMMANDS, bare_flags, counterpart};

use super::manual::{command_lines, unknown_word};
use super::{CalledAs, Edition, all_places, place_of};
use crate::cli::ahead::KUBEADM_VERSION;
use crate::cli::place::Place;

/// The flags of other programs that messages name without a whole command.
const OF_OTHER_PROGRAMS: &[(&str, &str)] = &[
    ("any program, as an example", "flag"),
    ("container runtimes", "cgroup-manager exec-opt"),
    ("cp and mv", "backup"),
    (
        "etcd",
        "advertise-client-urls initial-cluster-state listen-client-http-urls listen-client-urls quota-backend-bytes",
    ),
    ("firewall-cmd", "add-port"),
    ("flannel", "iface"),
    ("helm", "set username"),
    ("iptables", "comment dport to-destination"),
    ("k0s", "profile"),
    (
        "kube-apiserver",
        "authorization-mode enable-admission-plugins encryption-provider-config etcd-cafile etcd-servers \
         etcd-servers-overrides kubelet-certificate-authority profiling",
    ),
    ("kubectl", "clusterrole group resource template verb"),
    (
        "kubelet",
        "cgroup-driver cloud-provider hostname-override node-ip tls-cert-file tls-private-key-file version",
    ),
    ("rpm", "queryformat"),
];

/// Sources whose strings are mostly scripts and command lines of other programs.
const SCRIPTS: [&str; 4] = [
    "dev/src/",
    "fleet/src/file/manifests/other_tools/",
    "hard-way/src/",
    "lifecycle/src/etcd/snapshot/kept.rs",
];
/// The beginnings of strings that look like a command, and are none.
const NO_COMMANDS: [&str; 2] = ["kubewright encryption plan v1", "kubewright v{"];
/// The sources of the `cluster` commands.
const OF_CLUSTER: [&str; 3] = ["fleet/src/", "importers/src/", "kubewright/src/commands/cluster/"];
/// The sources of messages that can come from a node.
const OF_NODES: [&str; 11] = [
    "cluster/",
    "cri/",
    "hard-way/",
    "host/",
    "kubeadm/",
    "lifecycle/",
    "selfhosting/",
    "simulated-nodes/",
    "storage/",
    "zones/",
    "kubewright/src/commands/",
];

/// The string literals of Rust source, with their line breaks and quotes unescaped.
fn strings_in(source: &str) -> Vec<String> {
    let (mut rest, mut found) = (source, Vec::new());
    while let Some(start) = rest.find(['"', '/', '\'']) {
        let (before, token) = rest.split_at(start);
        let hashes = before.len() - before.trim_end_matches('#').len();
        rest = &token[1..];
        if token.starts_with("//") {
            rest = token.split_once('\n').map_or("", |(_, after)| after);
        } else if let Some(after) = token.strip_prefix("'\"'").or(token.strip_prefix("'\\\"'")) {
            rest = after;
        } else if token.starts_with('"') && before.trim_end_matches('#').ends_with('r') {
            let (text, after) = rest.split_once(&format!("\"{}", "#".repeat(hashes))).unwrap_or((rest, ""));
            found.push(text.to_owned());
            rest = after;
        } else if token.starts_with('"') {
            let (mut text, mut letters) = (String::new(), rest.chars());
            while let Some(letter) = letters.next().filter(|letter| *letter != '"') {
                match (letter == '\\').then(|| letters.next()).flatten() {
                    Some('\n') => letters = letters.as_str().trim_start().chars(),
                    Some('n') => text.push('\n'),
                    escaped => text.push(escaped.unwrap_or(letter)),
                }
            }
            found.push(text);
            rest = letters.as_str();
        }
    }
    found
}

/// Collects the strings of the product that have several words, each with its file.
fn collect(crates: &Path, path: &Path, texts: &mut Vec<(String, String)>) {
    let name = path.file_name().unwrap().to_str().unwrap();
    let file = path.strip_prefix(crates).unwrap().to_str().unwrap();
    if ["tests", "tests.rs", "testbed", "testbed.rs"].contains(&name) {
        return;
    }
    if path.is_dir() {
        fs::read_dir(path).unwrap().for_each(|entry| collect(crates, &entry.unwrap().path(), texts));
    } else if name.ends_with(".rs") {
        let source = fs::read_to_string(path).unwrap();
        let strings = strings_in(source.split("\nmod tests {").next().unwrap());
        texts
            .extend(strings.into_iter().filter(|text| text.trim().contains(' ')).map(|it| (file.into(), it)));
    } else if name == "codes.txt" {
        let source = fs::read_to_string(path).unwrap().replace("\n         ", " ");
        texts.extend(source.lines().map(|line| (file.into(), line.into())));
    }
}

fn all_texts() -> Vec<(String, String)> {
    let (crates, mut texts) = (Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap(), Vec::new());
    for entry in fs::read_dir(crates).unwrap() {
        collect(crates, &entry.unwrap().path().join("src"), &mut texts);
    }
    texts
}

fn is_below(file: &str, places: &[&str]) -> bool {
    places.iter().any(|place| file.starts_with(place))
}

fn flags_of(places: impl IntoIterator<Item = Place>) -> BTreeSet<&'static str> {
    places.into_iter().flat_map(|place| Vec::from_iter(place.flags().map(|flag| flag.name))).collect()
}

fn place(command: &str) -> Place {
    place_of(CalledAs::Kubewright, &format!("kubewright {command}"))
}

fn is_of_other_program(flag: &str) -> bool {
    OF_OTHER_PROGRAMS.iter().any(|(_, flags)| flags.split(' ').any(|name| name == flag))
}

/// The commands of a text, also the short ones in backticks that have a flag, such as `doctor --fix`.
fn commands_in(text: &str) -> Vec<Vec<String>> {
    let root = Place::root(Edition::newest(CalledAs::Kubewright));
    let is_short = |quoted: &&str| {
        quoted.contains(" --") && quoted.split(' ').next().is_some_and(|word| root.child(word).is_some())
    };
    let short = text.split('`').skip(1).step_by(2).filter(is_short);
    let mut lines = command_lines(text);
    lines.extend(short.flat_map(|quoted| command_lines(&format!("kubewright {quoted}"))));
    for words in &mut lines {
        // A placeholder may be a subcommand, and then it is unknown which flags follow.
        let is_flag = |word: &String| word.starts_with("--");
        let command = words.iter().take_while(|word| !is_flag(word));
        let is_open = command.clone().any(|word| word.contains('{')) && {
            let place = command.fold(root.clone(), |place, word| match place.child(word) {
                Some(child) => place.below(child),
                None => place,
            });
            place.children().next().is_some()
        };
        words.retain(|word| !(is_flag(word) && (is_open || word.starts_with("--{"))));
        for word in words.iter_mut().filter(|word| !word.starts_with('{')) {
            word.truncate(word.find(['{', '\'', '"', ']']).unwrap_or(word.len()));
        }
    }
    lines
}

#[track_caller]
fn assert_none(what: &str, wrong: &BTreeSet<String>) {
    assert!(wrong.is_empty(), "{what}:\n{}", Vec::from_iter(wrong.iter().cloned()).join("\n"));
}

#[test]
fn advice_names_only_commands_that_exist() {
    let (mut count, mut wrong) = (0, BTreeSet::new());
    let is_advice = |text: &str| !NO_COMMANDS.iter().any(|start| text.starts_with(start));
    for (file, text) in all_texts().iter().filter(|(_, text)| is_advice(text)) {
        for words in commands_in(text) {
            count += 1;
            wrong.extend(unknown_word(&words).map(|word| format!("{file}: {word} in {words:?}")));
        }
    }
    assert!(count > 500, "only {count} commands were found");
    assert_none("no such command or flag", &wrong);
}

#[test]
fn advice_names_only_flags_that_exist_and_for_cluster_only_its_own() {
    let all = flags_of(all_places(Edition::newest(CalledAs::Kubewright)));
    let of_cluster = flags_of(place("cluster").tree());
    let mut wrong = BTreeSet::new();
    for (file, text) in all_texts().iter().filter(|(file, _)| !is_below(file, &SCRIPTS)) {
        // A string that begins with a space and a flag is the end of a whole command.
        let known = if is_below(file, &OF_CLUSTER) && !text.starts_with(" --") { &of_cluster } else { &all };
        let is_known = |name: &str| known.contains(name) || ["help", KUBEADM_VERSION].contains(&name);
        let unknown =
            bare_flags(text).into_iter().filter(|it| !is_known(it.name) && !is_of_other_program(it.name));
        wrong.extend(unknown.map(|flag| format!("{file}: --{}", flag.name)));
    }
    assert_none("correct these flags, write their whole command, or list them in OF_OTHER_PROGRAMS", &wrong);
}

#[test]
fn advice_of_nodes_has_no_flag_without_a_counterpart() {
    let texts = all_texts();
    let of_nodes = texts.iter().filter(|(file, _)| is_below(file, &OF_NODES) && !is_below(file, &OF_CLUSTER));
    let of_nodes = of_nodes.filter(|(file, _)| file.ends_with(".rs") && !is_below(file, &SCRIPTS));
    let advised: BTreeSet<&str> = of_nodes.flat_map(|(_, text)| bare_flags(text)).map(|it| it.name).collect();
    assert!(advised.contains("ignore-preflight-errors"));
    let mut wrong = BTreeSet::new();
    for command in NODE_COMMANDS {
        let place = place(command);
        let flags = place.own_flags().filter(|flag| advised.contains(flag.name));
        let uncovered = flags.filter(|flag| counterpart(command, flag.name).is_none());
        wrong.extend(uncovered.map(|flag| format!("{command} --{}", flag.name)));
    }
    assert_none("give these a row in fleet/src/connection/advice/table.rs", &wrong);
}

#[test]
fn advice_is_fitted_to_real_flags_and_fields() {
    let schema = fleet::file::schema(Release::newest()).to_string();
    let mut wrong = BTreeSet::new();
    for (commands, flag, counterpart) in COUNTERPARTS {
        let places = NODE_COMMANDS.iter().filter(|it| it.starts_with(commands)).map(|it| place(it));
        let exists = match counterpart {
            Counterpart::Switch(field) | Counterpart::Value(field) | Counterpart::List(field) => {
                field.split('.').all(|name| schema.contains(&format!("\"{}\":", name.trim_end_matches("[]"))))
            }
            Counterpart::Same(command) => flags_of([place(command)]).contains(flag),
            Counterpart::ByHand => true,
        };
        if !exists || !flags_of(places).contains(flag) {
            wrong.insert(format!("{commands} --{flag}: {counterpart:?}"));
        }
    }
    assert_none("the flag or its counterpart does not exist", &wrong);
}

#[test]
fn advice_is_found_in_strings_and_not_in_comments() {
    let source = "// \"a\"\nf('\"', \"b \\\n   \\\"c\\\" //\", r#\"d \"e\" \\\"#)";
    assert_eq!(strings_in(source), ["b \"c\" //", "d \"e\" \\"]);
    let text = "run `doctor --mend`, kubewright init{flags}, kubewright {verb} --x, or kubewright node drain {node} --x";
    let lines = commands_in(text);
    let found: Vec<_> = lines.iter().map(|words| unknown_word(words).map(String::as_str)).collect();
    assert_eq!(found, [None, None, Some("--x"), Some("--mend")]);
}
