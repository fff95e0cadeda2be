//! Parses the command line. Has no side effects.

use crate::error::Error;

/// A flag of a command.
#[derive(Debug)]
pub struct Flag {
    /// The name, including the dashes.
    pub name: &'static str,
    /// The placeholder for its value in help, or `None` if it takes no value.
    pub value: Option<&'static str>,
    pub help: &'static str,
}

/// The arguments that follow the command's name.
#[derive(Debug)]
pub struct Arguments {
    flags: Vec<(&'static Flag, String)>,
    /// The positional arguments.
    pub words: Vec<String>,
}

impl Arguments {
    /// Splits the words into flags (`--flag value` or `--flag=value`) and positional arguments.
    pub fn parse(
        mut words: impl Iterator<Item = String>,
        known: &'static [Flag],
    ) -> Result<Arguments, Error> {
        let mut arguments = Arguments { flags: Vec::new(), words: Vec::new() };
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                arguments.words.push(word);
                continue;
            }
            let (name, attached) = match word.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (word.as_str(), None),
            };
            let unknown = || Error::UnknownFlag { flag: word.clone() };
            let flag = known.iter().find(|flag| flag.name == name).ok_or_else(unknown)?;
            let value = match (flag.value, attached) {
                (None, None) => String::new(),
                (None, Some(_)) => return Err(unknown()),
                (Some(_), Some(value)) => value,
                (Some(_), None) => words.next().ok_or(Error::NoValue { flag: flag.name })?,
            };
            arguments.flags.push((flag, value));
        }
        Ok(arguments)
    }

    /// Whether a flag without a value was given.
    pub fn has(&self, name: &str) -> bool {
        self.text(name).is_some()
    }

    /// The value of a flag, the last one if it was given more than once.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.flags.iter().rev().find(|(flag, _)| flag.name == name).map(|(_, value)| value.as_str())
    }

    /// The parts of a campaign that the words name, in the order of `all`. Without words, these are all parts.
    pub fn parts<T>(
        &self,
        all: impl IntoIterator<Item = T>,
        name: impl Fn(&T) -> &str,
    ) -> Result<Vec<T>, Error> {
        self.parts_where(all, |part, word| name(part) == word)
    }

    /// Like [`Self::parts`], for words that may name several. One that names none is an error, so that a typo does not pass.
    pub fn parts_where<T>(
        &self,
        all: impl IntoIterator<Item = T>,
        is_named: impl Fn(&T, &str) -> bool,
    ) -> Result<Vec<T>, Error> {
        let mut parts = Vec::from_iter(all);
        parts.retain(|part| self.words.is_empty() || self.words.iter().any(|word| is_named(part, word)));
        match self.words.iter().find(|word| !parts.iter().any(|part| is_named(part, word))) {
            Some(word) => Err(Error::UnexpectedWord { word: word.clone() }),
            None => Ok(parts),
        }
    }

    /// Like [`Self::parts`], for a campaign that runs only one. `None` without words.
    pub fn part<T>(
        &self,
        all: impl IntoIterator<Item = T>,
        name: impl Fn(&T) -> &str,
    ) -> Result<Option<T>, Error> {
        match self.words.as_slice() {
            [] => Ok(None),
            [_] => Ok(self.parts(all, name)?.pop()),
            [_, word, ..] => Err(Error::UnexpectedWord { word: word.clone() }),
        }
    }

    /// The value of a flag as a number.
    pub fn number<T: std::str::FromStr>(&self, name: &'static str, default: T) -> Result<T, Error> {
        let Some(text) = self.text(name) else { return Ok(default) };
        text.parse().map_err(|_| Error::NoNumber { flag: name, value: text.to_owned() })
    }

    /// The value of a flag as a number above zero. A campaign with no rounds would pass without having tested anything.
    pub fn count<T: std::str::FromStr + Default + PartialOrd>(
        &self,
        name: &'static str,
        default: T,
    ) -> Result<T, Error> {
        let count = self.number(name, default)?;
        if count > T::default() { Ok(count) } else { Err(Error::NoCount { flag: name }) }
    }

    /// The arguments without the flag `left_out`. Local paths are replaced by the placeholders `FILE` and `PATH`.
    pub fn retyped(&self, left_out: &str) -> Vec<String> {
        let given = self.flags.iter().filter(|(flag, _)| flag.name != left_out);
        let flags = given.flat_map(|(flag, value)| {
            let value = match flag.value {
                Some(kind @ ("FILE" | "PATH")) => Some(kind.to_owned()),
                Some(_) => Some(value.clone()),
                None => None,
            };
            [Some(flag.name.to_owned()), value].into_iter().flatten()
        });
        flags.chain(self.words.iter().cloned()).collect()
    }
}

/// Whether the words ask for help. Flags after `--` belong to another program.
pub fn ask_for_help(words: &[String]) -> bool {
    let own = words.iter().take_while(|word| *word != "--");
    own.into_iter().any(|word| matches!(word.as_str(), "--help" | "-h"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLAGS: &[Flag] = &[
        Flag { name: "--name", value: Some("NAME"), help: "" },
        Flag { name: "--all", value: None, help: "" },
        Flag { name: "--program", value: Some("FILE"), help: "" },
    ];

    fn parse(line: &str) -> Result<Arguments, Error> {
        Arguments::parse(line.split_ascii_whitespace().map(str::to_owned), FLAGS)
    }

    fn check(line: &str, name: Option<&str>, all: bool, words: &[&str]) {
        let arguments = parse(line).unwrap();
        assert_eq!((arguments.text("--name"), arguments.has("--all")), (name, all), "{line}");
        assert_eq!(arguments.words, words, "{line}");
    }

    #[test]
    fn flags_and_words_are_sorted() {
        check("", None, false, &[]);
        check("--name a", Some("a"), false, &[]);
        check("--name=a --all", Some("a"), true, &[]);
        check("--name a --name b", Some("b"), false, &[]);
        check("one --all two", None, true, &["one", "two"]);
    }

    #[test]
    fn a_command_line_can_be_told_without_names_of_files() {
        let arguments = parse("--name=a --program /tmp/x --all word").unwrap();
        assert_eq!(arguments.retyped("--name"), ["--program", "FILE", "--all", "word"]);
    }

    #[test]
    fn help_is_asked_for_anywhere_before_two_dashes() {
        let asks =
            |line: &str| ask_for_help(&line.split_ascii_whitespace().map(str::to_owned).collect::<Vec<_>>());
        assert!(asks("--help") && asks("pem -h") && asks("--all --help"));
        assert!(!asks("") && !asks("help") && !asks("cp1 -- ls --help"));
    }

    #[test]
    fn every_word_must_name_a_part() {
        let parts = |line| parse(line).unwrap().parts(["a", "b", "c"], |it| it).ok().map(|it| it.concat());
        assert_eq!(["", "c a", "a d"].map(parts), [Some("abc".into()), Some("ac".into()), None]);
    }

    #[test]
    fn wrong_flags_are_refused() {
        assert!(matches!(parse("--nam a"), Err(Error::UnknownFlag { .. })));
        assert!(matches!(parse("--all=yes"), Err(Error::UnknownFlag { .. })));
        assert!(matches!(parse("--name"), Err(Error::NoValue { flag: "--name" })));
        assert!(matches!(parse("--name x").unwrap().number::<u8>("--name", 0), Err(Error::NoNumber { .. })));
    }
}
