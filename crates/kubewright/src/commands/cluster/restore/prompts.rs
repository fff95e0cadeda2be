//! The terminal's side of `cluster restore`.

use fleet::connection::hosts::Fleet;
use fleet::file::ClusterFile;
use fleet::operations::apply::Purpose;
use fleet::operations::restore::{Proposal, Remains, RestoreOperator, RestoreWish};
use host::Code;
use kubeadm::context::question::{self, Question};

use super::fetch::{Fetched, fetch};
use super::{again, texts};
use crate::cli::names;
use crate::commands::Failure;
use crate::commands::cluster::Output;
use crate::commands::cluster::operator::Terminal;

impl<'a> RestoreOperator for Terminal<'a> {
    type Backup = Fetched<'a>;

    fn fetch(
        &self,
        nodes: &Fleet<'_>,
        remains: &Remains,
        wish: &RestoreWish,
    ) -> Result<Fetched<'a>, Failure> {
        fetch(self.command, nodes, remains, wish)
    }

    /// `--yes` does not answer this question.
    fn prefers_survivor(&self, host: &str, revision: u64, backup_revision: u64) -> Result<bool, Failure> {
        let command = self.command;
        let found =
            format!("{host} has newer data than the backup: revision {revision}, not {backup_revision}");
        if self.is_agreed() || command.output == Output::Json {
            return Err(Failure::refused(
                Code("etcd.not-freshest"),
                found,
                "to continue from its data, add --recover. To discard it, add --force",
            ));
        }
        let text = format!("{found}.\nRecover the cluster from {host}, and keep that data?");
        Ok(question::confirm(command.context, &Question::new(&text), false, &mut command.answers()).is_ok())
    }

    fn confirm_restore(&self, proposal: &Proposal<'_, Fetched<'a>>) -> Result<(), Failure> {
        let (command, consequences) = (self.command, texts::consequences(proposal));
        if self.is_agreed() {
            command.context.say(&consequences);
        }
        let question = Question { word: Some("restore"), ..Question::new(&consequences) };
        let asked = question::confirm(command.context, &question, self.is_agreed(), &mut command.answers());
        asked.map_err(|e| Failure::refused(Code("cluster.not-confirmed"), e.to_string(), &e.help))
    }

    fn is_agreed(&self) -> bool {
        self.command.invocation.flags.bool(names::YES)
    }

    fn begin(&self, file: &ClusterFile) -> Self::Story {
        (self.story(file), Purpose::PartOfCommand)
    }

    fn advise(error: Failure, advice: &str) -> Failure {
        again(error, advice)
    }
}
