//! Finds the command that a command line selects.
//!
//! Corresponds to cobra's `Find`, which looks for commands before it knows their flags. It guesses whether an argument is a
//! flag's value from the flags of the commands found so far, and assumes that an unknown flag takes a value.

use super::command::Action;
use super::flag::Flag;
use super::place::Place;
use super::problem::Problem;
use super::{Difference, suggestions};

/// Returns the command and the remaining arguments.
pub fn find<'a>(from: &Place, arguments: &[&'a str]) -> Result<(Place, Vec<&'a str>), Problem> {
    let mut place = from.clone();
    let mut rest = arguments.to_vec();
    while let Some((at, command)) =
        first_positional(&place, &rest).and_then(|(at, name)| Some((at, place.child(name)?)))
    {
        place = place.below(command);
        rest.remove(at);
    }
    // Below the root, each command validates its own arguments later. Under the name `kubewright`, a command that only
    // groups others rejects an unknown subcommand here, whatever flags follow.
    let holds_others = place.command().action == Action::ShowHelp
        && place.called_as().does(Difference::FindsUnknownCommandsFirst);
    let names_task = |name| suggestions::for_task(&place.path(), name).is_some();
    match first_positional(&place, &rest) {
        Some((at, name)) if place.is_root() || holds_others || names_task(name) => {
            Err(Problem::UnknownCommand {
                name: name.to_owned(),
                parent: place.path(),
                similar: match suggestions::commands(&place, name) {
                    similar if similar.is_empty() && !place.is_root() => {
                        suggestions::from_the_top(&place, rest.get(at..).unwrap_or_default())
                    }
                    similar => similar,
                },
            })
        }
        _ => Ok((place, rest)),
    }
}

/// The first argument that is neither a flag nor taken to be a flag's value.
fn first_positional<'a>(place: &Place, arguments: &[&'a str]) -> Option<(usize, &'a str)> {
    let mut arguments = arguments.iter().copied().enumerate().peekable();
    while let Some((at, argument)) = arguments.next() {
        if argument == "--" {
            return None;
        }
        if takes_next(place, argument) {
            arguments.next();
        } else if !argument.is_empty() && !argument.starts_with('-') {
            return Some((at, argument));
        }
    }
    None
}

fn takes_next(place: &Place, argument: &str) -> bool {
    let needs_value = |flag: Option<&Flag>| flag.is_none_or(|flag| flag.implied_value().is_none());
    if argument.contains('=') {
        return false;
    }
    match (argument.strip_prefix("--"), argument.strip_prefix('-').map(str::as_bytes)) {
        (Some(name), _) => needs_value(place.flags().find(|flag| flag.name == name)),
        (None, Some([letter])) => needs_value(place.flags().find(|flag| flag.has_shorthand(*letter))),
        _ => false,
    }
}
