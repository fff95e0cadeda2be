//! A command of `cargo xtask`: its usage, its help, and the function that it runs.

use std::fmt::Write as _;
use std::process::ExitCode;

use crate::arguments::{Arguments, Flag, ask_for_help};
use crate::error::Error;

pub type Outcome = Result<ExitCode, Error>;

/// What a command runs.
enum Action {
    /// Takes flags from this table, and words if the usage shows some.
    Parsed(&'static [Flag], fn(Arguments) -> Outcome),
    /// Takes the unparsed arguments, and handles `--help` itself.
    Typed(fn(&Command, &[String]) -> Outcome),
}

/// A command of `cargo xtask`, or a campaign.
pub struct Command {
    /// The word before the name: nothing, or `campaign`.
    prefix: &'static str,
    pub name: &'static str,
    /// What the command does, or what a campaign demonstrates.
    pub about: &'static str,
    /// The positional arguments, as the usage line shows them.
    words: &'static str,
    /// The arguments of an example.
    example: &'static str,
    /// How long a campaign takes on two processors; empty if no time was recorded.
    pub time: &'static str,
    /// The heading of the campaign's section in `docs/results.md`; empty if it has none.
    pub results: &'static str,
    action: Action,
}

impl Command {
    /// A command with its flags.
    pub const fn new(name: &'static str, flags: &'static [Flag], run: fn(Arguments) -> Outcome) -> Self {
        Self::of("", name, Action::Parsed(flags, run))
    }

    /// A campaign with its flags.
    pub const fn campaign(name: &'static str, flags: &'static [Flag], run: fn(Arguments) -> Outcome) -> Self {
        Self::of("campaign ", name, Action::Parsed(flags, run))
    }

    /// A command that reads its arguments itself.
    pub const fn typed(name: &'static str, run: fn(&Command, &[String]) -> Outcome) -> Self {
        Self::of("", name, Action::Typed(run))
    }

    const fn of(prefix: &'static str, name: &'static str, action: Action) -> Self {
        Self { prefix, name, about: "", words: "", example: "", time: "", results: "", action }
    }

    /// Sets the description.
    pub const fn about(self, about: &'static str) -> Self {
        Self { about, ..self }
    }

    /// Sets the positional arguments of the usage line.
    pub const fn takes(self, words: &'static str) -> Self {
        Self { words, ..self }
    }

    /// Adds the arguments of an example.
    pub const fn example(self, example: &'static str) -> Self {
        Self { example, ..self }
    }

    /// Adds the time that a campaign takes.
    pub const fn time(self, time: &'static str) -> Self {
        Self { time, ..self }
    }

    /// Adds the heading of the section with the results of a campaign.
    pub const fn results(self, results: &'static str) -> Self {
        Self { results, ..self }
    }

    /// The link to the results of a campaign, relative to the directory `docs`.
    pub fn results_link(&self) -> Option<String> {
        let anchor = self.results.to_lowercase().replace(' ', "-");
        (!anchor.is_empty()).then(|| format!("results.md#{anchor}"))
    }

    /// Runs the command, or prints its help.
    pub fn run(&self, line: &[String]) -> Outcome {
        match self.action {
            Action::Typed(run) => run(self, line),
            Action::Parsed(..) if ask_for_help(line) => print(&self.help()),
            Action::Parsed(flags, run) => run(self.parse(line, flags)?),
        }
    }

    /// Whether the command has these flags, and takes words if there are any.
    #[cfg(test)]
    pub fn accepts(&self, line: &str) -> bool {
        let line: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        matches!(self.action, Action::Parsed(flags, _) if self.parse(&line, flags).is_ok())
    }

    fn parse(&self, line: &[String], flags: &'static [Flag]) -> Result<Arguments, Error> {
        let arguments = Arguments::parse(line.iter().cloned(), flags)?;
        match arguments.words.first() {
            Some(word) if self.words.is_empty() => Err(Error::UnexpectedWord { word: word.clone() }),
            _ => Ok(arguments),
        }
    }

    /// The help text: usage, flags and an example.
    pub fn help(&self) -> String {
        let call = format!("cargo xtask {}{}", self.prefix, self.name);
        let flags = match self.action {
            Action::Parsed(flags, _) => flags,
            Action::Typed(_) => &[],
        };
        let call_with_flags = join(&call, if flags.is_empty() { "" } else { "[FLAGS]" });
        let mut text = format!("Usage: {}\n\n  {}\n", join(&call_with_flags, self.words), self.about);
        if !self.time.is_empty() {
            let _ = writeln!(text, "  Time: {}", self.time);
        }
        if let Some(link) = self.results_link() {
            let _ = writeln!(text, "  Results: docs/{link}");
        }
        if !flags.is_empty() {
            text.push_str("\nFlags:\n");
        }
        for flag in flags {
            let flag_and_value = join(flag.name, flag.value.unwrap_or_default());
            let _ = writeln!(text, "  {flag_and_value:26} {}", flag.help);
        }
        let _ = writeln!(text, "\nExample:\n  {}", join(&call, self.example));
        text
    }
}

fn join(first: &str, second: &str) -> String {
    format!("{first} {second}").trim_end().to_owned()
}

/// A line for each command.
pub fn list(commands: &[Command]) -> String {
    commands.iter().map(|command| format!("  {:22} {}\n", command.name, command.about)).collect()
}

/// Runs the command that a line begins with; `help NAME` is `NAME --help`. Without a name, prints the overview.
pub fn dispatch(
    line: &[String],
    overview: fn() -> String,
    find: fn(&str) -> Result<&'static Command, Error>,
) -> Outcome {
    let is_help = |word: &String| matches!(word.as_str(), "help" | "--help" | "-h");
    match line {
        [name, rest @ ..] if !is_help(name) => find(name)?.run(rest),
        [_, name, rest @ ..] if !is_help(name) => find(name)?.run(&[rest, &["--help".to_owned()]].concat()),
        _ => print(&overview()),
    }
}

fn print(text: &str) -> Outcome {
    print!("{text}");
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::CAMPAIGNS;
    use crate::commands::table::COMMANDS;

    fn words(line: &str) -> Vec<String> {
        line.split_ascii_whitespace().map(str::to_owned).collect()
    }

    fn all() -> impl Iterator<Item = &'static Command> {
        COMMANDS.iter().chain(CAMPAIGNS)
    }

    #[test]
    fn each_name_stands_for_one_command() {
        let mut names: Vec<&str> = all().map(|command| command.name).collect();
        names.sort_unstable();
        let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
        assert!(twice.is_empty(), "{twice:?}");
    }

    #[test]
    fn every_example_is_a_line_that_its_command_takes() {
        for command in all() {
            if let Action::Parsed(flags, _) = command.action {
                let parsed = command.parse(&words(command.example), flags);
                assert!(parsed.is_ok(), "{}: {parsed:?}", command.name);
            }
        }
    }

    #[test]
    fn help_shows_usage_flags_and_an_example() {
        const FLAGS: &[Flag] = &[Flag { name: "--rounds", value: Some("N"), help: "how often" }];
        let campaign = Command::campaign("joins", FLAGS, |_| Ok(ExitCode::FAILURE)).about("nodes join");
        let campaign =
            campaign.takes("[NAME...]").example("--rounds 5").time("35 min").results("High availability");
        let expected = "Usage: cargo xtask campaign joins [FLAGS] [NAME...]\n\n  nodes join\n  Time: 35 min\n  \
                        Results: docs/results.md#high-availability\n\nFlags:\n  --rounds N                 how often\n\nExample:\n  \
                        cargo xtask campaign joins --rounds 5\n";
        assert_eq!(campaign.help(), expected);
    }

    #[test]
    fn help_runs_nothing() {
        let command = Command::new("a", &[], |_| Ok(ExitCode::FAILURE)).takes("[WORD]");
        for line in ["--help", "-h", "word --help", "--no-such-flag -h"] {
            assert_eq!(command.run(&words(line)).unwrap(), ExitCode::SUCCESS, "{line}");
        }
        assert_eq!(command.run(&words("word")).unwrap(), ExitCode::FAILURE);
    }

    #[test]
    fn words_are_refused_where_none_are_taken() {
        let command = Command::new("a", &[], |_| Ok(ExitCode::SUCCESS));
        assert!(matches!(command.run(&words("word")), Err(Error::UnexpectedWord { .. })));
    }
}
