//! Manual pages, generated from the same tables as the help.
//!
//! Each command has a page that is named after it, such as `kubeadm-init-phase.1`. The markup is in [`roff`].

mod program;
mod roff;

use std::iter;

use super::flag::Flag;
use super::help::{flag_usage, render_usage_line, shown, shown_default, spoken};
use super::place::Place;
use super::tree::shared::HELP;
use super::{Difference, Edition};

use roff::{bold, entry, escape, paragraphs, section};

/// The section of the manual that commands are in.
const SECTION: u8 = 1;

/// One manual page.
#[derive(Clone, Debug)]
pub struct ManualPage {
    /// The name under which `man` finds it.
    pub file_name: String,
    /// The page, as roff.
    pub text: String,
}

/// The page of the program, then those of all commands that its help shows.
pub fn manual(edition: Edition) -> impl Iterator<Item = ManualPage> {
    Place::root(edition)
        .tree()
        .into_iter()
        .map(|place| ManualPage { file_name: format!("{}.{SECTION}", name(&place)), text: render(&place) })
}

fn name(place: &Place) -> String {
    place.path().replace(' ', "-")
}

fn render(place: &Place) -> String {
    let command = place.command();
    let description =
        command.description(place.called_as()).map_or_else(|| format!("{}.", command.short), str::to_owned);
    let mut sections = vec![
        header(place),
        section("NAME", &format!("{} \\- {}\n", escape(&name(place)), escape(command.short))),
        section("SYNOPSIS", &synopsis(place)),
        section("DESCRIPTION", &paragraphs(&description)),
        section("PHASES", &phases(place)),
        section("COMMANDS", &commands(place)),
        section("OPTIONS", &flags(place, shown(place.own_flags().chain(iter::once(&HELP))))),
        section("GLOBAL OPTIONS", &flags(place, shown(place.inherited_flags()))),
        section("EXAMPLES", &paragraphs(command.example)),
    ];
    if place.is_root() {
        sections.push(section("ENVIRONMENT", &list(&program::ENVIRONMENT)));
        sections.push(section("EXIT STATUS", &list(program::exit_statuses(place.called_as()))));
    } else {
        sections.push(section("SEE ALSO", &format!("{}\n", reference(&place.above()))));
    }
    spoken(place, sections.concat())
}

/// The date of the build's commit, so that pages are reproducible. Empty if the build has none.
fn commit_date() -> &'static str {
    option_env!("KUBEWRIGHT_BUILD_DATE").and_then(|date| date.get(..10)).unwrap_or_default()
}

/// The title line.
fn header(place: &Place) -> String {
    let title = escape(&name(place).to_uppercase());
    let date = commit_date();
    let release = place.edition().release.tag();
    let source = if place.called_as().does(Difference::ShowsOwnVersion) {
        format!("kubewright v{} (kubeadm {release})", env!("CARGO_PKG_VERSION"))
    } else {
        format!("kubeadm {release}")
    };
    // Turn off justification and hyphenation, because many words are names that the user has to type.
    format!(".TH \"{title}\" \"{SECTION}\" \"{date}\" \"{source}\" \"Kubernetes\"\n.ad l\n.nh\n")
}

fn synopsis(place: &Place) -> String {
    let own = place.command().runnable().then(|| render_usage_line(place));
    let with_command = place.children().next().map(|_| format!("{} [command]", place.path()));
    let lines = own.into_iter().chain(with_command).map(|line| format!("{}\n", bold(&line)));
    lines.collect::<Vec<_>>().join(".br\n")
}

fn phases(place: &Place) -> String {
    place.phases().iter().map(|(name, phase)| entry(&bold(name), phase.short)).collect()
}

fn commands(place: &Place) -> String {
    let mut below: Vec<Place> = place.children_in_help().map(|command| place.below(command)).collect();
    below.sort_by_key(Place::name);
    below.iter().map(|place| entry(&reference(place), place.command().short)).collect()
}

/// A cross-reference to another page, such as `kubeadm-init(1)`.
fn reference(place: &Place) -> String {
    format!("{}({SECTION})", bold(&name(place)))
}

fn flags(place: &Place, flags: Vec<&Flag>) -> String {
    let described = |flag: &Flag| {
        let default = shown_default(flag).map(|default| format!(" (default {default})"));
        entry(&term(flag), &(flag_usage(place, flag) + &default.unwrap_or_default()))
    };
    flags.into_iter().map(described).collect()
}

fn term(flag: &Flag) -> String {
    let short = flag.shorthand.map(|letter| format!("{}, ", bold(&format!("-{letter}"))));
    let long = bold(&format!("--{}", flag.name));
    let value = match flag.kind.placeholder() {
        "" => String::new(),
        placeholder => format!(" \\fI{}\\fR", escape(placeholder)),
    };
    short.unwrap_or_default() + &long + &value
}

fn list(entries: &[(&str, &str)]) -> String {
    entries.iter().map(|(term, description)| entry(&bold(term), description)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{CalledAs, program};

    fn page(called_as: CalledAs, file_name: &str) -> String {
        let mut pages = manual(Edition::newest(called_as));
        pages.find(|page| page.file_name == file_name).unwrap_or_else(|| panic!("no {file_name}")).text
    }

    #[test]
    fn every_command_has_a_page_that_speaks_under_its_name() {
        for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
            let pages: Vec<ManualPage> = manual(Edition::newest(called_as)).collect();
            assert!(pages.len() > 70, "{}", pages.len());
            for ManualPage { file_name, text } in &pages {
                // Empty lines are mistakes in roff.
                assert!(text.lines().all(|line| !line.is_empty()), "{file_name}: {text}");
                for placeholder in ["{program}", "{name}", "{shells}", "{feature"] {
                    assert!(!text.contains(placeholder), "{file_name}: {text}");
                }
                let title = format!(".SH NAME\n{}", program(called_as));
                assert!(
                    file_name.starts_with(program(called_as)) && text.contains(&title),
                    "{file_name}: {text}"
                );
            }
        }
    }

    #[test]
    fn a_page_tells_what_help_tells() {
        let text = page(CalledAs::Kubeadm, "kubeadm-reset-phase-preflight.1").replace(commit_date(), "");
        let expected = r#".TH "KUBEADM\-RESET\-PHASE\-PREFLIGHT" "1" "" "kubeadm v1.37.0" "Kubernetes"
.ad l
.nh
.SH NAME
kubeadm\-reset\-phase\-preflight \- Check whether the host can be reset
.SH SYNOPSIS
\fBkubeadm reset phase preflight [flags]\fR
.SH DESCRIPTION
Check whether the host can be reset.
.SH OPTIONS
.TP
\fB\-\-dry\-run\fR
Only print what would be done; change nothing.
"#;
        assert!(text.starts_with(&expected.replace("v1.37.0", upstream::NEWEST)), "{text}");
        assert!(text.ends_with(".SH SEE ALSO\n\\fBkubeadm\\-reset\\-phase\\fR(1)\n"), "{text}");
    }

    #[test]
    fn the_page_of_a_workflow_lists_its_phases() {
        let text = page(CalledAs::Kubewright, "kubewright-init.1");
        let entry = ".TP\n\\fBcerts/ca\\fR\n";
        assert!(text.contains(".SH PHASES\n") && text.contains(entry), "{text}");
    }
}
