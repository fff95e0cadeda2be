//! A command's position in the command tree: its parents, and the flags that it inherits from them.

use std::iter;

use super::command::{Command, Role};
use super::flag::Flag;
use super::tree;
use super::{CalledAs, Edition, program};

/// A command with all its parents.
#[derive(Clone, Debug)]
pub struct Place {
    edition: Edition,
    below_root: Vec<&'static Command>,
}

impl Place {
    /// The root of the tree.
    pub fn root(edition: Edition) -> Self {
        Self { edition, below_root: Vec::new() }
    }

    pub fn edition(&self) -> Edition {
        self.edition
    }

    pub fn called_as(&self) -> CalledAs {
        self.edition.called_as
    }

    pub fn command(&self) -> &'static Command {
        self.below_root.last().copied().unwrap_or(&tree::ROOT)
    }

    /// The command's name, or the program's name for the root.
    pub fn name(&self) -> &'static str {
        self.below_root.last().map_or(program(self.called_as()), |command| command.name())
    }

    pub fn is_root(&self) -> bool {
        self.below_root.is_empty()
    }

    /// The names of the parents and the command, without the program's name.
    pub fn names(&self) -> Vec<&'static str> {
        self.below_root.iter().map(|command| command.name()).collect()
    }

    /// The full command as the user types it, such as `kubeadm init phase`.
    pub fn path(&self) -> String {
        iter::once(program(self.called_as())).chain(self.names()).collect::<Vec<_>>().join(" ")
    }

    /// The place of a subcommand.
    pub fn below(&self, command: &'static Command) -> Self {
        let mut place = self.clone();
        place.below_root.push(command);
        place
    }

    /// The place of the parent command.
    pub fn above(&self) -> Self {
        let mut place = self.clone();
        place.below_root.pop();
        place
    }

    /// The subcommands that this edition offers, in the order of the table.
    pub fn children(&self) -> impl Iterator<Item = &'static Command> + use<> {
        let edition = self.edition;
        self.command().commands.iter().filter(move |command| command.offered.to(edition))
    }

    /// The subcommands that help lists.
    pub fn children_in_help(&self) -> impl Iterator<Item = &'static Command> + use<> {
        self.children().filter(|command| command.is_listed() || command.is_topic())
    }

    /// The subcommand with this name or alias.
    pub fn child(&self, name: &str) -> Option<&'static Command> {
        self.children().find(|command| command.answers_to(name))
    }

    /// The command and its parents, nearest first.
    pub fn upward(&self) -> impl Iterator<Item = &'static Command> + '_ {
        self.below_root.iter().rev().copied().chain(iter::once(&tree::ROOT))
    }

    /// The flags declared at this command, without `--help`.
    pub fn own_flags(&self) -> impl Iterator<Item = &'static Flag> + use<> {
        let (command, edition) = (self.command(), self.edition);
        let own = command.flags.iter().copied().flatten();
        own.chain(command.persistent_flags).filter(move |flag| flag.offered.to(edition))
    }

    /// The persistent flags of the parent commands.
    pub fn inherited_flags(&self) -> impl Iterator<Item = &'static Flag> + '_ {
        let above = self.upward().skip(1).flat_map(|command| command.persistent_flags);
        above.filter(|flag| flag.offered.to(self.edition))
    }

    /// All flags that the command accepts, except `--help`.
    pub fn flags(&self) -> impl Iterator<Item = &'static Flag> + '_ {
        self.own_flags().chain(self.inherited_flags())
    }

    /// The flags of the whole workflow. For `init` or any of its phases, these are the flags of `init` and of all its phases.
    pub fn workflow_flags(&self) -> impl Iterator<Item = &'static Flag> + use<> {
        let edition = self.edition;
        let workflow = self.upward().find(|command| command.phases_command().is_some());
        let mut pending: Vec<&'static Command> = workflow.into_iter().collect();
        let commands = iter::from_fn(move || {
            let command = pending.pop()?;
            pending.extend(command.commands);
            Some(command)
        });
        commands
            .flat_map(|command| command.flags.iter().copied().flatten())
            .filter(move |f| f.offered.to(edition))
    }

    /// The command's phases with their names for `--skip-phases`: `certs`, `certs/ca`, ...
    pub fn phases(&self) -> Vec<(String, &'static Command)> {
        let phases = |commands: &'static [Command]| {
            commands.iter().filter(|command| command.role == Role::Phase && command.offered.to(self.edition))
        };
        let named = self.command().phases_command().into_iter().flat_map(|command| phases(command.commands));
        let with_parts = named.flat_map(|phase| {
            let parts =
                phases(phase.commands).map(|part| (format!("{}/{}", phase.name(), part.name()), part));
            iter::once((phase.name().to_owned(), phase)).chain(parts)
        });
        with_parts.collect()
    }

    /// This command and all descendants that help shows, parents first.
    pub fn tree(&self) -> Vec<Self> {
        let below = self.children_in_help().flat_map(|command| self.below(command).tree());
        iter::once(self.clone()).chain(below).collect()
    }

    /// The paths of all descendants, relative to this command: `certs`, `certs renew`, ...
    pub fn paths_below(&self) -> Vec<String> {
        let from = self.below_root.len();
        self.tree().iter().skip(1).map(|place| place.names().split_off(from).join(" ")).collect()
    }
}
