//! Tells manual edits of a manifest from changes of the configuration, and decides what happens to each. No I/O.

use cluster::artifacts::environment::is_proxy_variable;
use cluster::artifacts::static_pod::{Edit, merge_edits};
use serde_json::Value;

use super::Edits;

/// The versions of one Pod.
pub(super) struct Versions<'a> {
    /// As it was generated, if that is known.
    pub generated: Option<&'a Value>,
    /// Whether `generated` was noted at the time, and not rendered again.
    pub is_noted: bool,
    /// As it was last noted, even if that no longer tells which settings are edits.
    pub last: Option<&'a Value>,
    /// As today's configuration makes it for the running version.
    pub configured: &'a Value,
    /// The same, without the user's settings.
    pub stock: &'a Value,
    /// As it is on the node.
    pub found: &'a Value,
    /// As today's configuration makes it for the new version.
    pub new: &'a Value,
}

/// What happens to an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It stays, because the user said so, now or earlier, or because it is a proxy variable.
    Kept,
    /// It stays for this run, but the user has not decided.
    Undecided,
    /// The configuration has changed the same setting, and wins.
    Overruled,
}

impl Versions<'_> {
    /// Returns the new Pod with the edits that stay, and all edits.
    pub fn sort(
        &self,
        remembered: &[Edit],
        choice: Edits,
        changes_version: bool,
    ) -> (Value, Vec<(Edit, Fate)>) {
        let mut sorted = Vec::new();
        let base = self.generated.unwrap_or(self.configured);
        let base = if self.is_noted { without_proxies(base) } else { base.clone() };
        let merged = merge_edits(&base, self.found, self.new, |edit| {
            let is_decided = choice == Edits::Keep || remembered.contains(&edit);
            let configured = edit.value_in(self.configured);
            let is_users = configured != edit.value_in(self.stock);
            let is_changed_since = |pod| edit.value_in(pod) != configured;
            let fate = match self.generated {
                // kubeadm copies these from its shell, so they need not be an edit.
                _ if edit.variable().is_some_and(is_proxy_variable) => match edit.value_in(self.new) {
                    Some(_) => return false,
                    None => Fate::Kept,
                },
                _ if choice == Edits::Remembered && !is_decided => return false,
                Some(generated) if is_changed_since(generated) => Fate::Overruled,
                None if is_users && remembered.contains(&edit) && self.last.is_some_and(is_changed_since) => {
                    Fate::Overruled
                }
                _ if remembered.contains(&edit) => Fate::Kept,
                // What is missing may have come since: with the configuration, or with a directory on this host.
                _ if !self.is_noted && edit.found.is_none() && (is_users || !edit.is_argument()) => {
                    return false;
                }
                _ if is_decided => Fate::Kept,
                // People upgrade to the running version in order to apply a changed configuration.
                None if is_users && !changes_version => Fate::Overruled,
                _ if is_users && edit.found.is_none() && !changes_version => Fate::Overruled,
                _ => Fate::Undecided,
            };
            sorted.push((edit, fate));
            fate != Fate::Overruled
        });
        (merged, sorted)
    }
}

/// The proxy variables in a note may come from the shell of that run, so their absence from the next run is no change of the
/// configuration.
fn without_proxies(pod: &Value) -> Value {
    let mut pod = pod.clone();
    if let Some(Value::Array(variables)) = pod.pointer_mut("/spec/containers/0/env") {
        variables.retain(|variable| !variable["name"].as_str().is_some_and(is_proxy_variable));
    }
    pod
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(arguments: &str) -> Value {
        let command: Vec<&str> = ["a"].into_iter().chain(arguments.split_whitespace()).collect();
        json!({ "spec": { "containers": [{ "name": "a", "command": command }] } })
    }

    /// Applies a configuration to the running version. `--mine=1` is remembered.
    #[track_caller]
    fn check(generated: Option<&str>, found: &str, configured: &str, expected: &str, fates: &[Fate]) {
        let (generated, new) = (generated.map(pod), &pod(configured));
        let versions = Versions {
            generated: generated.as_ref(),
            is_noted: generated.is_some(),
            last: Some(&pod("")),
            configured: new,
            stock: &pod("--stock"),
            found: &pod(found),
            new,
        };
        let place = ["spec", "containers", "a", "command", "--mine"].map(String::from).into();
        let (merged, sorted) =
            versions.sort(&[Edit { place, found: Some("--mine=1".into()) }], Edits::Stop, false);
        assert_eq!(merged, pod(expected));
        assert_eq!(sorted.iter().map(|(_, fate)| *fate).collect::<Vec<_>>(), fates);
    }

    #[test]
    fn the_configuration_changes_around_a_kept_edit() {
        check(Some(""), "--mine=1", "--b=1", "--b=1 --mine=1", &[Fate::Kept]);
        check(Some("--b=1"), "--b=1 --mine=1", "--b=2", "--b=2 --mine=1", &[Fate::Kept]);
        check(Some("--b=2"), "--b=2 --mine=1", "", "--mine=1", &[Fate::Kept]);
        check(Some(""), "--mine=1", "--mine=2", "--mine=2", &[Fate::Overruled]);
    }

    #[test]
    fn the_edit_is_remembered_and_not_the_mode() {
        check(Some(""), "--mine=1 --more", "", "--mine=1 --more", &[Fate::Kept, Fate::Undecided]);
        check(Some(""), "", "", "", &[]);
    }

    #[test]
    fn without_a_note_the_configuration_wins_where_it_speaks() {
        check(None, "--stock --b=1", "--stock --b=2 --c", "--stock --b=2 --c", &[Fate::Overruled]);
        check(None, "--b=1", "--stock", "--b=1", &[Fate::Undecided, Fate::Undecided]);
    }

    #[test]
    fn a_proxy_outlives_the_shell_that_had_it() {
        let (new, mut found) = (&pod(""), pod(""));
        found["spec"]["containers"][0]["env"] = json!([{ "name": "HTTPS_PROXY", "value": "http://proxy" }]);
        let sorted = |generated, is_noted, choice| {
            let versions =
                Versions { generated, is_noted, last: None, configured: new, stock: new, found: &found, new };
            let (merged, sorted) = versions.sort(&[], choice, true);
            (merged == found, Vec::from_iter(sorted.into_iter().map(|(_, fate)| fate)))
        };
        for choice in [Edits::Stop, Edits::Remembered] {
            assert_eq!(sorted(None, false, choice), (true, vec![Fate::Kept]));
            assert_eq!(sorted(Some(&found), true, choice), (true, vec![Fate::Kept]));
        }
        assert_eq!(sorted(Some(&found), false, Edits::Stop), (false, vec![]), "extraEnvs has lost it");
    }

    #[test]
    fn a_later_change_wins_also_after_a_restore() {
        check(None, "--mine=1", "--mine=2", "--mine=2", &[Fate::Overruled]);
    }

    #[test]
    fn a_configured_argument_that_got_lost_comes_back() {
        check(Some("--b=1"), "--mine=1", "--b=1", "--b=1 --mine=1", &[Fate::Overruled, Fate::Kept]);
    }
}
