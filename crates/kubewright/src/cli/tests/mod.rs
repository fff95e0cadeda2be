//! Tests against recordings of kubeadm.
//!
//! `testdata/README.md` explains how the recordings were made and how to regenerate them.

mod advice;
mod inventory;
mod manual;
mod recording;
mod reference;
mod released;
mod voices;

use std::ffi::OsString;

use super::place::Place;
use super::{CalledAs, Edition, Parsed, parse};

/// Parses the arguments as the newest release.
fn parse_as(called_as: CalledAs, arguments: &[impl AsRef<str>]) -> Parsed {
    let arguments: Vec<OsString> = arguments.iter().map(|argument| argument.as_ref().into()).collect();
    parse(Edition::newest(called_as), &arguments)
}

/// The place of a command given as one would type it, such as `kubeadm init phase`.
fn place_of(called_as: CalledAs, path: &str) -> Place {
    path.split(' ').skip(1).fold(Place::root(Edition::newest(called_as)), |place, name| {
        let command = place.child(name).unwrap_or_else(|| panic!("no command {path}"));
        place.below(command)
    })
}

/// Every command that help shows.
fn all_places(edition: Edition) -> Vec<Place> {
    Place::root(edition).tree()
}
