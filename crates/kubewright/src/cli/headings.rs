//! The headings under which help lists commands.

use super::Difference;
use super::place::Place;

/// The headings of the commands at the top, under the name `kubewright`. The commands that are needed first come first.
const AT_THE_TOP: [(&str, &[&str]); 4] = [
    (
        "Set up clusters and nodes",
        &[
            "init", "join", "cluster", "node", "network", "token", "config", "bundle", "windows", "reset",
            "undo",
        ],
    ),
    ("Inspect and repair", &["status", "doctor", "explain", "capacity"]),
    ("Maintain", &["upgrade", "etcd", "certs", "kubeconfig", "encryption", "endpoint", "pki", "zone"]),
    ("Test and learn", &["dev", "conformance", "hard-way", "alpha"]),
];

/// Divides the names of the subcommands of `place` among headings. Those without a heading of their own keep their order.
pub(super) fn divide<'a>(place: &Place, mut names: Vec<&'a str>) -> Vec<(&'static str, Vec<&'a str>)> {
    if !place.is_root() || !place.called_as().does(Difference::ListsCommonTasks) {
        return vec![("Available Commands", names)];
    }
    let mut sections = Vec::new();
    for (heading, wanted) in AT_THE_TOP {
        sections.push((heading, wanted.iter().copied().filter(|name| names.contains(name)).collect()));
        names.retain(|name| !wanted.contains(name));
    }
    sections.push(("About Kubewright", names));
    sections
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::help::render_help;
    use crate::cli::{CalledAs, Edition};

    #[test]
    fn each_command_is_listed_once_under_its_heading() {
        let root = Place::root(Edition::newest(CalledAs::Kubewright));
        let names = Vec::from_iter(root.children().filter(|it| it.is_listed()).map(|it| it.name()));
        let sections = divide(&root, names.clone());
        for ((_, listed), (_, wanted)) in sections.iter().zip(AT_THE_TOP) {
            assert_eq!(listed, wanted);
        }
        assert_eq!(sections.last().unwrap().1, ["completion", "version", "man", "help"]);
        assert_eq!(sections.iter().map(|(_, listed)| listed.len()).sum::<usize>(), names.len());
        assert!(render_help(&root).contains("\n\nInspect and repair:\n  status      Show the state"));
    }

    #[test]
    fn kubeadm_has_one_list() {
        let help = render_help(&Place::root(Edition::newest(CalledAs::Kubeadm)));
        assert!(help.contains("\n\nAvailable Commands:\n  certs "), "{help}");
        assert!(AT_THE_TOP.iter().all(|(heading, _)| !help.contains(&format!("{heading}:"))), "{help}");
    }
}
