//! Makes the advice of a node fit the `cluster` command that the user has typed.
//!
//! A node advises flags of its own command, which `cluster` lacks. Everything that a connection receives passes through here, and each
//! such flag becomes what the table says: a field of the cluster file, or a whole command with its host. Only Kubewright's own
//! sentences are changed, and nothing is decided by them.

mod mentions;
mod table;

use host::ShellWord;
use lifecycle::protocol::uploads;
use serde_json::Value;

use crate::error::IN_FILE;

pub use mentions::{BareFlag, bare_flags};
pub use table::{COUNTERPARTS, Counterpart, NODE_COMMANDS, counterpart};

/// The command on a host that has given advice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Adviser<'a> {
    pub(crate) host: &'a str,
    /// The arguments of the command. A request to the agent has none.
    pub(crate) words: &'a [&'a str],
    /// Whether the command has read its standard input, so that its arguments are of no use at a terminal.
    pub(crate) has_input: bool,
}

impl Adviser<'_> {
    /// Replaces each bare flag of the node's command.
    pub(crate) fn fit(self, text: &str) -> String {
        let (command, mut fitted) = (self.words.join(" "), text.to_owned());
        // From the end, so that the positions of the earlier flags stay valid.
        for flag in bare_flags(text).into_iter().rev() {
            let setting = |field: &str, value: Option<&str>| match value {
                Some(value) => format!("`{field}: {value}`{IN_FILE}"),
                None => format!("`{field}`{IN_FILE}"),
            };
            let mut range = flag.range.clone();
            let replacement = match counterpart(&command, flag.name) {
                Some(Counterpart::Switch(field)) => setting(field, Some("true")),
                Some(Counterpart::Value(field)) => setting(field, flag.value),
                Some(Counterpart::List(field)) => {
                    setting(field, flag.value.map(|values| format!("[{values}]")).as_deref())
                }
                // Without its input, the command would lack all that the cluster file says.
                Some(Counterpart::ByHand) if self.has_input => {
                    format!(
                        "{} (the cluster file has no field for it)",
                        text.get(range.clone()).unwrap_or_default()
                    )
                }
                Some(Counterpart::ByHand) if !self.words.is_empty() => {
                    let written = text.get(range.clone()).unwrap_or_default();
                    let line = format!("`{}` on {}", self.line_with(flag.name, written), self.host);
                    // A flag is added, but a command is run.
                    match text.get(..range.start).and_then(|before| before.strip_suffix("add ")) {
                        Some(before) => {
                            range.start = before.len();
                            format!("run {line}")
                        }
                        None => line,
                    }
                }
                Some(Counterpart::ByHand | Counterpart::Same(_)) | None => continue,
            };
            fitted.replace_range(range, &replacement);
        }
        fitted
    }

    /// Fits the sentences of an event. The cause of a wait or a finding quotes other programs, and stays as it is.
    pub(crate) fn fit_event(self, mut event: Value) -> Value {
        for field in ["message", "help"] {
            if let Some(Value::String(text)) = event.get_mut(field) {
                *text = self.fit(text);
            }
        }
        event
    }

    /// The command line with one more flag. It lacks `--yes`, so that the user sees the node's question, and uploads, which are
    /// gone after the run.
    fn line_with(self, name: &str, written: &str) -> String {
        let flag = format!("--{name}");
        let has_flag = self.words.iter().any(|word| word.split('=').next() == Some(flag.as_str()));
        let words = self.words.iter().copied().take_while(|word| !has_flag || !word.starts_with('-'));
        let words =
            words.map(|word| if word.starts_with(uploads::DIRECTORY) { "COPY-OF-YOUR-FILE" } else { word });
        format!("kubewright {} {written}", ShellWord::line(words.filter(|word| *word != "--yes")))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fit(command: &str, text: &str) -> String {
        let words: Vec<&str> = command.split_whitespace().collect();
        Adviser { host: "w1", words: &words, has_input: command.contains("stdin") }.fit(text)
    }

    #[test]
    fn a_flag_becomes_the_field_of_the_file() {
        assert_eq!(
            fit("node drain w1 --temporary", "add --delete-emptydir-data for them, or a longer --timeout"),
            "add `drain.deleteEmptydirData: true` in the cluster file for them, or a longer `drain.timeout` in the cluster file"
        );
        assert_eq!(
            fit("join --config /dev/stdin", "accept it: --ignore-preflight-errors=NumCPU"),
            "accept it: `ignorePreflightErrors: [NumCPU]` in the cluster file"
        );
        assert_eq!(fit("", "name it: --bundle FILE."), "name it: `bundle: FILE` in the cluster file.");
    }

    #[test]
    fn a_flag_without_a_field_becomes_a_command_with_its_host() {
        assert_eq!(
            fit("upgrade apply v1.37.0 --yes --patches /p", "to keep it, add --skip-phases=addon/coredns"),
            "to keep it, run `kubewright upgrade apply v1.37.0 --patches /p --skip-phases=addon/coredns` on w1"
        );
        assert_eq!(
            fit("join --config /dev/stdin", "join with --discovery-file FILE, a kubeconfig"),
            "join with --discovery-file FILE (the cluster file has no field for it), a kubeconfig"
        );
        assert_eq!(
            fit("network apply /var/lib/kubewright/fleet/network.yaml", "overwrite them with --force"),
            "overwrite them with `kubewright network apply COPY-OF-YOUR-FILE --force` on w1"
        );
    }

    #[test]
    fn whole_commands_and_the_flags_of_cluster_and_of_other_programs_stay() {
        for (command, text) in [
            ("init", "install it: kubewright node prepare --bundle FILE"),
            ("reset", "stop the Pods (crictl rmp --force), or raise etcd's --quota-backend-bytes"),
            ("etcd restore copy", "if the CA was replaced, add --force"),
            ("encryption rotate --yes", "only if they were saved with --with-pki"),
            ("", "accept the change with --accept, or add --yes"),
        ] {
            assert_eq!(fit(command, text), text);
        }
    }

    #[test]
    fn events_are_fitted_but_not_what_they_quote() {
        let adviser = Adviser { host: "w1", words: &["upgrade", "node"], has_input: false };
        let event =
            json!({ "message": "no --patches", "help": "--manifest-edits=keep", "cause": "bad --config" });
        let fitted = json!({
            "message": "no `hosts[].patches` in the cluster file",
            "help": "`options.manifestEdits: keep` in the cluster file",
            "cause": "bad --config",
        });
        assert_eq!(adviser.fit_event(event), fitted);
        assert_eq!(adviser.fit_event(json!("no object")), json!("no object"));
    }
}
