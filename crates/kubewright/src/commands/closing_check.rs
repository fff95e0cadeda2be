//! Shows the smoke test that ends an operation on one node.

use lifecycle::closing_check::{ClosingCheck, ClosingOutcome};

use super::{Command, Failure, wait};

impl Command<'_> {
    /// Runs the check, and returns the operation's last `text` with the outcome. If the node does not work, the text is still shown,
    /// because it may say what is left to do.
    pub(super) fn close(&self, check: ClosingCheck, text: String) -> Result<String, Failure> {
        let ending = match wait(check.run(self.context))? {
            Ok(ClosingOutcome::Works) => "Pods, Services and DNS work on this node.\n",
            Ok(ClosingOutcome::TooEarly) => {
                "When all nodes are done, check on each that it works: kubewright doctor --with-pod\n\
                 On a worker, name a copy of admin.conf with --kubeconfig.\n"
            }
            Ok(ClosingOutcome::Doubtful | ClosingOutcome::LeftToClusterCommand) => "",
            Err(error) => {
                self.context.say(text.trim_end());
                return Err(Failure::of(&error));
            }
        };
        Ok(text + ending)
    }
}
