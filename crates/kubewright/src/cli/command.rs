//! A command as data.
//!
//! Corresponds to `cobra.Command`, with a [`Task`] in place of the `Run` function.

use super::flag::Flag;
use super::offered::Offered;
use super::task::Task;
use super::{CalledAs, Difference};

/// A command with all its subcommands.
#[derive(Clone, Copy, Debug)]
pub struct Command {
    /// The usage line without the parent commands: the name, then the arguments.
    pub usage: &'static str,
    pub aliases: &'static [&'static str],
    /// The summary for lists of commands. `{program}` stands for the program's name, also in `long` and `example`.
    pub short: &'static str,
    /// The description that help shows instead of `short`. May be empty.
    long: &'static str,
    /// Overrides `long` under the name `kubewright`.
    own_long: Option<&'static str>,
    /// Examples, indented as they are shown. May be empty.
    pub example: &'static str,
    pub action: Action,
    /// What it runs. A phase has no task of its own.
    pub task: Option<Task>,
    positionals: Positionals,
    /// Overrides `positionals` under the name `kubewright`, where kubeadm ignores surplus arguments or requires a flag instead.
    own_positionals: Option<Positionals>,
    /// Flags of this command alone, in groups that commands share.
    pub flags: &'static [&'static [Flag]],
    /// Flags that the subcommands inherit.
    pub persistent_flags: &'static [Flag],
    /// The subcommands. Phases are listed in the order in which they run.
    pub commands: &'static [Command],
    pub role: Role,
    /// Whether the usage line ends with `[flags]`.
    pub usage_shows_flags: bool,
    pub offered: Offered,
    /// Whether only other programs run the command, so that help, completion and manuals leave it out.
    is_hidden: bool,
}

/// What happens when a command line selects this command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Run the command.
    Run,
    /// Print its help; there is nothing to run.
    ShowHelp,
    /// Print its help and fail, because a subcommand is required.
    RequireSubcommand,
    /// Print the help of the command that the positional arguments name.
    HelpFor,
    CompletionScript,
    /// Print the completions of the command line in the positional arguments.
    CompletionAnswers(Descriptions),
}

/// Whether completion prints a description with each candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Descriptions {
    Shown,
    Hidden,
}

/// How many positional arguments a command takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Positionals {
    /// Any number; the command validates them itself.
    Any,
    None,
    AtMost(usize),
    AtLeast(usize),
}

/// A command's role in its workflow (`init`, `join`, ...).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// An ordinary command, not a phase.
    Command,
    /// A phase, listed in the help of the workflow.
    Phase,
    /// The `all` command, which runs its sibling phases.
    AllPhases,
}

impl Command {
    const fn new(usage: &'static str, short: &'static str, action: Action) -> Self {
        Self {
            usage,
            aliases: &[],
            short,
            long: "",
            own_long: None,
            example: "",
            action,
            task: None,
            positionals: Positionals::None,
            own_positionals: None,
            flags: &[],
            persistent_flags: &[],
            commands: &[],
            role: Role::Command,
            usage_shows_flags: true,
            offered: Offered::Always,
            is_hidden: false,
        }
    }

    /// A runnable command.
    pub const fn run(
        task: Task,
        usage: &'static str,
        short: &'static str,
        flags: &'static [&'static [Flag]],
    ) -> Self {
        Self { task: Some(task), flags, ..Self::new(usage, short, Action::Run) }
    }

    /// A command that requires one of its subcommands.
    pub const fn group(usage: &'static str, short: &'static str, commands: &'static [Command]) -> Self {
        Self { commands, ..Self::new(usage, short, Action::RequireSubcommand) }
    }

    /// A command that prints its help and succeeds.
    pub const fn topic(usage: &'static str, short: &'static str, commands: &'static [Command]) -> Self {
        Self { commands, ..Self::new(usage, short, Action::ShowHelp) }
            .takes(Positionals::Any)
            .takes_as_kubewright(Positionals::None)
    }

    /// A command for help or completion.
    pub const fn special(usage: &'static str, short: &'static str, action: Action) -> Self {
        Self { positionals: Positionals::Any, ..Self::new(usage, short, action) }
    }

    /// A runnable phase.
    pub const fn phase(usage: &'static str, short: &'static str, flags: &'static [&'static [Flag]]) -> Self {
        Self { role: Role::Phase, flags, ..Self::new(usage, short, Action::Run) }
    }

    /// A phase that consists of subphases.
    pub const fn phases(usage: &'static str, short: &'static str, commands: &'static [Command]) -> Self {
        Self { role: Role::Phase, ..Self::group(usage, short, commands) }
    }

    /// The `all` command, which runs its sibling phases.
    pub const fn all_phases(
        usage: &'static str,
        short: &'static str,
        flags: &'static [&'static [Flag]],
    ) -> Self {
        Self { role: Role::AllPhases, ..Self::phase(usage, short, flags) }
    }

    pub const fn long(self, long: &'static str) -> Self {
        Self { long, ..self }
    }

    /// Sets a different description for the name `kubewright`.
    pub const fn long_as_kubewright(self, long: &'static str) -> Self {
        Self { own_long: Some(long), ..self }
    }

    /// The description under a name of the program, if there is more to say than the summary.
    pub fn description(&self, called_as: CalledAs) -> Option<&'static str> {
        let own = self.own_long.filter(|_| called_as.does(Difference::ListsCommonTasks));
        Some(own.unwrap_or(self.long)).filter(|long| !long.is_empty())
    }

    pub const fn example(self, example: &'static str) -> Self {
        Self { example, ..self }
    }

    pub const fn aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    /// Sets the number of positional arguments.
    pub const fn takes(self, positionals: Positionals) -> Self {
        Self { positionals, ..self }
    }

    /// Sets a different number of positional arguments for the name `kubewright`.
    pub const fn takes_as_kubewright(self, positionals: Positionals) -> Self {
        Self { own_positionals: Some(positionals), ..self }
    }

    /// The positional arguments that the command takes under a name of the program.
    pub fn positionals(&self, called_as: CalledAs) -> Positionals {
        let own = self.own_positionals.filter(|_| called_as.does(Difference::RefusesSurplusWords));
        own.unwrap_or(self.positionals)
    }

    /// Sets the flags that the subcommands inherit.
    pub const fn persistent(self, persistent_flags: &'static [Flag]) -> Self {
        Self { persistent_flags, ..self }
    }

    pub const fn commands(self, commands: &'static [Command]) -> Self {
        Self { commands, ..self }
    }

    /// Omits `[flags]` from the usage line.
    pub const fn usage_without_flags(self) -> Self {
        Self { usage_shows_flags: false, ..self }
    }

    /// Restricts the command to one name of the program, or to some releases.
    pub const fn offered(self, offered: Offered) -> Self {
        Self { offered, ..self }
    }

    /// Leaves the command out of help, completion and manuals.
    pub const fn hidden(self) -> Self {
        Self { is_hidden: true, ..self }
    }

    /// The name: the first word of the usage line.
    pub fn name(&self) -> &'static str {
        self.usage.split(' ').next().unwrap_or(self.usage)
    }

    /// Whether `name` is the command's name or one of its aliases.
    pub fn answers_to(&self, name: &str) -> bool {
        self.name() == name || self.aliases.contains(&name)
    }

    /// The command that holds the phases, if this is a workflow.
    pub fn phases_command(&self) -> Option<&'static Command> {
        let holds_phases = |command: &Command| command.commands.iter().any(|below| below.role == Role::Phase);
        self.commands.iter().find(|command| command.role == Role::Command && holds_phases(command))
    }

    /// Whether it counts as an available command. `help`, `__complete`, hidden commands and pure help topics do not.
    pub fn is_available(&self) -> bool {
        match self.action {
            _ if self.is_hidden => false,
            Action::HelpFor | Action::CompletionAnswers(_) => false,
            Action::ShowHelp => self.commands.iter().any(Command::is_available),
            Action::Run | Action::RequireSubcommand | Action::CompletionScript => true,
        }
    }

    /// Whether lists of commands show it. They show the available commands and `help`.
    pub fn is_listed(&self) -> bool {
        self.is_available() || self.action == Action::HelpFor
    }

    /// Whether it is only a help topic: neither it nor any subcommand is runnable.
    pub fn is_topic(&self) -> bool {
        !self.runnable() && self.commands.iter().all(Command::is_topic)
    }

    /// Whether the command has an action other than showing help, even if that action only fails.
    pub fn runnable(&self) -> bool {
        self.action != Action::ShowHelp
    }
}
