//! The values of the flags of one command line, defaults included.

use std::fmt;

use super::flag::{Flag, Kind};
use super::names::Name;
use super::place::Place;
use super::tree::shared::EVENT_OUTPUT;
use super::values::{Value, ValueError, parse_value};
use cluster::api::schema::GoDuration;

/// The flags of one command line.
///
/// If the command does not have a flag, the flag keeps its default from elsewhere in the same workflow. This lets each phase
/// read the same flags as its workflow, although it offers only some of them.
///
/// Asking for a flag that is nowhere in the workflow is a bug: debug builds panic, and other builds return an empty value.
#[derive(Clone)]
pub struct Flags {
    place: Place,
    typed: Vec<(&'static Flag, Value)>,
}

impl Flags {
    pub(super) fn new(place: Place) -> Self {
        Self { place, typed: Vec::new() }
    }

    /// Parses and stores a flag's value. If `text` is invalid, an earlier value stays unchanged.
    pub(super) fn set(&mut self, flag: &'static Flag, text: &str) -> Result<(), ValueError> {
        let value = parse_value(flag.kind, text)?;
        match self.typed.iter_mut().find(|(typed, _)| typed.name == flag.name) {
            Some((_, earlier)) => earlier.follow_with(value),
            None => self.typed.push((flag, value)),
        }
        Ok(())
    }

    /// Whether the command has such a flag.
    pub fn defines<T: ?Sized>(&self, name: Name<T>) -> bool {
        self.place.flags().any(|flag| flag.name == name.text())
    }

    /// Whether the command can print its progress as JSON events, that is, whether it has [`EVENT_OUTPUT`].
    pub fn offer_events(&self) -> bool {
        let is_story =
            |flag: &Flag| EVENT_OUTPUT.iter().any(|it| (it.name, it.kind) == (flag.name, flag.kind));
        self.place.flags().any(is_story)
    }

    /// Whether the flag was given on the command line.
    pub fn changed<T: ?Sized>(&self, name: Name<T>) -> bool {
        self.is_typed(name.text())
    }

    /// Sets a flag by name. Does nothing if the command has no such flag.
    pub(super) fn give(&mut self, name: &str, text: &str) -> Result<(), ValueError> {
        let flag = self.place.flags().find(|flag| flag.name == name);
        flag.map_or(Ok(()), |flag| self.set(flag, text))
    }

    pub(super) fn is_typed(&self, name: &str) -> bool {
        self.value(name).is_some()
    }

    /// The names of the flags that were given.
    pub fn typed(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.typed.iter().map(|(flag, _)| flag.name)
    }

    pub fn string(&self, name: Name<str>) -> &str {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::Text(text)), _) => text,
            (None, Some(Kind::Text(default))) => default,
            (None, Some(Kind::Choice([default, ..]))) => default,
            (None, Some(Kind::ModuleLevels)) => "",
            _ => misread(name.text()),
        }
    }

    pub fn bool(&self, name: Name<bool>) -> bool {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::Bool(value)), _) => *value,
            (None, Some(Kind::Bool(default))) => default,
            _ => misread(name.text()),
        }
    }

    pub fn int32(&self, name: Name<i32>) -> i32 {
        match (self.value(name.text()), self.default(name.text())) {
            // Parsing has made sure that it fits.
            (Some(Value::Int(value)), Some(Kind::Int32(_) | Kind::Verbosity)) => *value as i32,
            (None, Some(Kind::Int32(default))) => default,
            (None, Some(Kind::Verbosity)) => 0,
            _ => misread(name.text()),
        }
    }

    pub fn int(&self, name: Name<i64>) -> i64 {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::Int(value)), Some(Kind::Int(_))) => *value,
            (None, Some(Kind::Int(default))) => default,
            _ => misread(name.text()),
        }
    }

    pub fn duration(&self, name: Name<GoDuration>) -> GoDuration {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::Duration(value)), _) => *value,
            (None, Some(Kind::Duration(default))) => default,
            _ => misread(name.text()),
        }
    }

    pub fn list(&self, name: Name<[String]>) -> Vec<String> {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::List(items)), _) => items.clone(),
            (None, Some(Kind::List(default))) => default.iter().map(|item| (*item).to_owned()).collect(),
            _ => misread(name.text()),
        }
    }

    /// The `name=value` pairs, in command-line order.
    pub fn pairs(&self, name: Name<[(String, String)]>) -> &[(String, String)] {
        match (self.value(name.text()), self.default(name.text())) {
            (Some(Value::Pairs(pairs)), _) => pairs,
            (None, Some(Kind::Pairs)) => &[],
            _ => misread(name.text()),
        }
    }

    pub(super) fn value(&self, name: &str) -> Option<&Value> {
        self.typed.iter().find(|(flag, _)| flag.name == name).map(|(_, value)| value)
    }

    fn default(&self, name: &str) -> Option<Kind> {
        let here = self.place.flags().find(|flag| flag.name == name);
        here.or_else(|| self.place.workflow_flags().find(|flag| flag.name == name)).map(|flag| flag.kind)
    }
}

fn misread<T: Default>(name: &str) -> T {
    debug_assert!(false, "the command line has no flag --{name} of this type");
    T::default()
}

/// Shows only the names of the given flags, because the values include tokens and keys.
impl fmt::Debug for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.typed()).finish()
    }
}
