//! Suggests commands and flags for a mistyped name.
//!
//! Corresponds to cobra's `SuggestionsFor`.

use host::ShellWord;
use host::nearest;

use super::Difference;
use super::find::find;
use super::place::Place;

/// The largest edit distance at which a name counts as similar.
const FAR: usize = 2;

/// The maximum number of nested commands that are suggested for one word.
const MOST: usize = 3;

const TO_BACK_UP: &str = "backups are snapshots of etcd. To schedule them: kubewright etcd snapshot schedule\n\
                          To send one now: kubewright etcd snapshot send";
const TO_REPAIR: &str = "to find the cause of a fault, and fix it: kubewright doctor --fix";

/// Tasks whose names are no commands: the command below which people look for one, the word that they try, and the advice.
const TASKS: [(&str, &str, &str); 7] = [
    ("kubewright", "backup", TO_BACK_UP),
    ("kubewright etcd", "backup", TO_BACK_UP),
    ("kubewright", "repair", TO_REPAIR),
    ("kubewright etcd", "repair", TO_REPAIR),
    ("kubewright node", "repair", TO_REPAIR),
    (
        "kubewright cluster",
        "backup",
        "add the field backup to the cluster file, and run: kubewright cluster apply FILE",
    ),
    (
        "kubewright cluster",
        "upgrade",
        "change kubernetesVersion in the cluster file, and run: kubewright cluster apply FILE\n\
         Without a cluster file, begin on a control-plane node with: kubewright upgrade plan",
    ),
];

/// Says which command does the task that `typed` names. `parent` is the path of the command before that word.
pub fn for_task(parent: &str, typed: &str) -> Option<&'static str> {
    TASKS.iter().find(|(below, word, _)| (*below, *word) == (parent, typed)).map(|(.., advice)| *advice)
}

/// Suggests commands for a word that is not a subcommand of `place`.
///
/// kubeadm suggests commands only for the first word. Under the name `kubewright` there are suggestions at every level, and
/// they may be nested: `renew` suggests `certs renew`, and `certs/ca` suggests `certs ca`.
pub fn commands(place: &Place, typed: &str) -> Vec<String> {
    if !place.called_as().does(Difference::SuggestsAllCommands) {
        return if place.is_root() { similar_here(place, typed) } else { Vec::new() };
    }
    if typed.is_empty() {
        return Vec::new();
    }
    let ways = [called_so_below, similar_here, nearest_below];
    let mut found = ways.iter().map(|way| way(place, typed)).filter(|found| !found.is_empty());
    found.next().unwrap_or_default()
}

/// Looks for a command that has moved to the top level or below `init`: `alpha certs renew all` is `certs renew all`, and
/// `alpha phase certs` is `init phase certs`.
pub fn from_the_top(place: &Place, words: &[&str]) -> Vec<String> {
    let root = Place::root(place.edition());
    let ways = [words.to_vec(), [&["init"], words].concat()];
    let found = ways.iter().filter_map(|words| find(&root, words).ok());
    found.map(|(found, _)| found.path()).take(1).collect()
}

/// A hint for a surplus argument of a command that takes none.
pub fn instead(place: &Place, word: &str) -> Option<String> {
    match place.names().as_slice() {
        ["reset" | "undo"] => Some(format!(
            "this command resets only the host on which it runs; to remove another node: kubewright node remove {}",
            ShellWord::new(word)
        )),
        _ => None,
    }
}

fn similar_here(place: &Place, typed: &str) -> Vec<String> {
    let here = place.children().filter(|command| command.is_available());
    similar(typed, here.map(|command| command.name())).into_iter().map(str::to_owned).collect()
}

fn called_so_below(place: &Place, typed: &str) -> Vec<String> {
    let wanted = format!(" {}", typed.replace('/', " "));
    let below = place.paths_below().into_iter();
    below.filter(|path| format!(" {path}").ends_with(&wanted)).take(MOST).collect()
}

fn nearest_below(place: &Place, typed: &str) -> Vec<String> {
    let below = place.paths_below();
    let meant = nearest(&typed.replace('/', " "), below.iter().map(String::as_str));
    meant.map(str::to_owned).into_iter().collect()
}

/// The names that are similar to, or begin with, what was typed.
pub fn similar<'a>(typed: &str, names: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let typed = typed.to_lowercase();
    names
        .into_iter()
        .filter(|name| name.starts_with(&typed) || strsim::levenshtein(&typed, name) <= FAR)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_names_are_near_or_begin_alike() {
        let names = ["certs", "completion", "config", "init"];
        let check = |typed: &str, expected: &[&str]| assert_eq!(similar(typed, names), expected, "{typed}");
        check("c", &["certs", "completion", "config"]);
        check("CO", &["completion", "config"]);
        check("inlt", &["init"]);
        check("confg", &["config"]);
        check("upgrade", &[]);
    }
}
