//! A flag as data: its name, what values it takes, its default and how help shows it.
//!
//! Corresponds to `pflag.Flag`. The values from the command line are in [`super::flags`].

use super::offered::Offered;
use cluster::api::schema::GoDuration;

/// A flag of one command, or of a command and all its subcommands.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// The name without dashes.
    pub name: &'static str,
    /// The ASCII letter of the short form, such as `f` for `-f`.
    pub shorthand: Option<char>,
    /// The description in help. A flag with an empty description is hidden.
    pub usage: &'static str,
    pub kind: Kind,
    /// The default that help shows if the real default is determined at run time.
    pub shown_default: Option<&'static str>,
    /// What to use instead. A deprecated flag works, prints a warning and is hidden from help.
    pub deprecated: Option<&'static str>,
    /// Makes this flag an alias for another flag of the same command.
    pub stands_for: Option<&'static str>,
    pub required: bool,
    /// The possible values, if they are few and known.
    pub choices: &'static [&'static str],
    pub offered: Offered,
}

/// The type of a flag's value together with its default.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// A switch, which needs no value.
    Bool(bool),
    Text(&'static str),
    /// One of these words; the first is the default.
    Choice(&'static [&'static str]),
    Int32(i32),
    Int(i64),
    /// A duration such as `24h0m0s`.
    Duration(GoDuration),
    /// Comma-separated words. Repeating the flag appends to them.
    List(&'static [&'static str]),
    /// Comma-separated `name=value` pairs. Repeating the flag appends to them.
    Pairs,
    /// klog's `-v`.
    Verbosity,
    /// klog's `--vmodule`.
    ModuleLevels,
}

impl Flag {
    const fn new(name: &'static str, kind: Kind, usage: &'static str) -> Self {
        Self {
            name,
            shorthand: None,
            usage,
            kind,
            shown_default: None,
            deprecated: None,
            stands_for: None,
            required: false,
            choices: &[],
            offered: Offered::Always,
        }
    }

    /// A switch that is off by default.
    pub const fn switch(name: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::Bool(false), usage)
    }

    /// A switch that is on by default; `=false` turns it off.
    pub const fn switch_on(name: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::Bool(true), usage)
    }

    pub const fn text(name: &'static str, default: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::Text(default), usage)
    }

    /// One of a few words, the first of which is the default.
    pub const fn choice(name: &'static str, choices: &'static [&'static str], usage: &'static str) -> Self {
        Self::new(name, Kind::Choice(choices), usage).choices(choices)
    }

    pub const fn int32(name: &'static str, default: i32, usage: &'static str) -> Self {
        Self::new(name, Kind::Int32(default), usage)
    }

    pub const fn int(name: &'static str, default: i64, usage: &'static str) -> Self {
        Self::new(name, Kind::Int(default), usage)
    }

    pub const fn duration(name: &'static str, default: GoDuration, usage: &'static str) -> Self {
        Self::new(name, Kind::Duration(default), usage)
    }

    pub const fn list(name: &'static str, default: &'static [&'static str], usage: &'static str) -> Self {
        Self::new(name, Kind::List(default), usage)
    }

    /// `name=value` pairs.
    pub const fn pairs(name: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::Pairs, usage)
    }

    /// klog's verbosity.
    pub const fn verbosity(name: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::Verbosity, usage)
    }

    /// klog's verbosity by source file.
    pub const fn module_levels(name: &'static str, usage: &'static str) -> Self {
        Self::new(name, Kind::ModuleLevels, usage)
    }

    pub const fn shorthand(self, letter: char) -> Self {
        Self { shorthand: Some(letter), ..self }
    }

    /// Sets the default that help shows, without changing the flag's value.
    pub const fn showing(self, default: &'static str) -> Self {
        Self { shown_default: Some(default), ..self }
    }

    /// Deprecates the flag. `instead` says what to use.
    pub const fn deprecated(self, instead: &'static str) -> Self {
        Self { deprecated: Some(instead), ..self }
    }

    /// Makes the flag an alias for another flag of the command.
    pub const fn standing_for(self, name: &'static str) -> Self {
        Self { stands_for: Some(name), ..self }
    }

    pub const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    /// Sets the values that completion offers.
    pub const fn choices(self, choices: &'static [&'static str]) -> Self {
        Self { choices, ..self }
    }

    /// Restricts the flag to one name of the program, or to some releases.
    pub const fn offered(self, offered: Offered) -> Self {
        Self { offered, ..self }
    }

    /// The value that the flag gets if none is given. `None` means that the flag needs a value.
    pub fn implied_value(&self) -> Option<&'static str> {
        matches!(self.kind, Kind::Bool(_)).then_some("true")
    }

    /// The flag's name in messages: `--name`, or `-x, --name`.
    pub fn label(&self) -> String {
        match self.shorthand {
            Some(letter) => format!("-{letter}, --{}", self.name),
            None => format!("--{}", self.name),
        }
    }

    pub fn has_shorthand(&self, letter: u8) -> bool {
        self.shorthand == Some(char::from(letter))
    }

    /// Whether help and completion omit the flag.
    pub fn hidden(&self) -> bool {
        self.deprecated.is_some() || self.usage.is_empty()
    }

    /// Whether completion offers the flag again after it was used, because a repetition appends to the value.
    pub fn repeats(&self) -> bool {
        matches!(self.kind, Kind::List(_))
    }
}

impl Kind {
    /// What help shows in place of a value.
    pub fn placeholder(self) -> &'static str {
        match self {
            Kind::Bool(_) => "",
            Kind::Text(_) | Kind::Choice(_) => "string",
            Kind::Int32(_) => "int32",
            Kind::Int(_) => "int",
            Kind::Duration(_) => "duration",
            Kind::List(_) => "strings",
            Kind::Pairs => "[]kubeadmapiv1.Arg",
            Kind::Verbosity => "Level",
            Kind::ModuleLevels => "moduleSpec",
        }
    }
}
