//! The commands that `cargo xtask help` lists.

use super::{campaigns, components, docs, network_manifest, packages, release, test, through, upstream};
use crate::command::{Command, Outcome, dispatch, list};
use crate::error::Error;

pub const COMMANDS: &[Command] = &[
    Command::new("test", test::FLAGS, test::run)
        .about("run every test, as CI does: unit, differential, end to end")
        .example("--only end-to-end --scenario patches"),
    Command::typed("campaign", campaigns::run)
        .about("measure, or try faults; without a name, list all campaigns")
        .takes("[NAME]")
        .example("concurrent-joins --help"),
    Command::typed("up", through::run)
        .about("create a cluster on this machine, or resume an interrupted run")
        .takes("[CLUSTER] [--control-planes N] [--workers N] [--kubernetes-version VERSION] ...")
        .example("old --control-planes 3 --kubernetes-version v1.36.8"),
    Command::typed("ls", through::run).about("list clusters and their machines"),
    Command::typed("exec", through::run)
        .about("run a command in a machine, or a shell")
        .takes("[CLUSTER/]MACHINE [-- COMMAND...]")
        .example("cp1 -- journalctl --unit kubelet"),
    Command::typed("cp", through::run)
        .about("copy files to or from a machine")
        .takes("SOURCE TARGET")
        .example("manifests cp1:/root"),
    Command::typed("logs", through::run)
        .about("show the journal of a machine")
        .takes("[CLUSTER/]MACHINE [--unit UNIT] [--follow]")
        .example("w1 --unit kubelet"),
    Command::typed("kubeconfig", through::run)
        .about("print the administrator kubeconfig of a cluster")
        .takes("[CLUSTER] [--merge]")
        .example("--merge"),
    Command::typed("load", through::run)
        .about("import images into every machine of a cluster")
        .takes("ARCHIVE... [--cluster CLUSTER]")
        .example("image.tar"),
    Command::typed("down", through::run)
        .about("remove clusters and everything that belongs to them")
        .takes("[CLUSTER...] [--all]")
        .example("old"),
    Command::new("components", components::FLAGS, components::run)
        .about("compile the components of a Kubernetes release that the cache lacks")
        .example("--version v1.36.8"),
    Command::new("docs", docs::FLAGS, docs::run)
        .about("write the pages and tables that are made from this tree"),
    Command::new("packages", packages::FLAGS, packages::run)
        .about("make what people install: deb, rpm, an archive, and a list of digests")
        .example("--processor arm64"),
    Command::new("release", release::FLAGS, release::run)
        .about("make a release from a clean tag: packages for all processors, signed digests, notes")
        .example("--key ID"),
    Command::new("upstream", upstream::FLAGS, upstream::run)
        .about("take over a release of Kubernetes, or pin another version of a project")
        .takes("[VERSION | PROJECT VERSION]")
        .example("v1.39.0"),
    Command::new("network-manifest", network_manifest::FLAGS, network_manifest::run)
        .about("take over another version of a Pod network's manifest, or its digest")
        .takes("flannel VERSION | calico VERSION FILE")
        .example("flannel v0.28.11"),
];

/// `cargo xtask`: runs a command, or lists all.
pub fn run(line: &[String]) -> Outcome {
    dispatch(line, overview, find)
}

fn find(name: &str) -> Result<&'static Command, Error> {
    let found = COMMANDS.iter().find(|command| command.name == name);
    found.ok_or_else(|| Error::UnknownCommand { name: name.to_owned() })
}

fn overview() -> String {
    format!(
        "Chores of this repository. They need root on Debian, and install packages that they miss.\n\n{}\n\
         `cargo xtask COMMAND --help` shows flags and an example.\n\
         Components are kept in $KUBEWRIGHT_CACHE, and clusters in $KUBEWRIGHT_STATE.\n",
        list(COMMANDS)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, succeeds: bool) {
        let line: Vec<String> = line.split_ascii_whitespace().map(str::to_owned).collect();
        assert_eq!(run(&line).is_ok(), succeeds, "{line:?}");
    }

    #[test]
    fn campaigns_and_commands_have_their_own_names() {
        check("campaign concurrent-joins --help", true);
        check("concurrent-joins --help", false);
        check("help campaign concurrent-joins", true);
        check("campaign test --help", false);
        check("tests --help", false);
    }

    #[test]
    fn without_a_name_commands_are_listed() {
        for line in ["", "help", "-h", "help help", "campaign", "campaign help", "help campaign --help"] {
            check(line, true);
        }
        assert!(!overview().contains("concurrent-joins"), "campaigns have a list of their own");
    }
}
