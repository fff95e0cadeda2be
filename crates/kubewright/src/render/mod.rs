//! Renders events, reports and errors as text or JSON. Nothing else in the program prints.

pub mod alike;
pub mod document;
pub mod errors;
mod etcd;
mod go_template;
mod hosts;
pub mod human_duration;
mod json;
pub mod jsonpath;
mod klog;
mod node;
mod notices;
mod output;
pub mod own_voice;
pub mod printer;
mod progress;
pub mod rehearsal;
pub mod size;
pub mod table;
pub mod tasks;
mod ticks;
mod upgrade;
mod waits;

pub use hosts::HostLines;
pub use json::JsonReporter;
use std::io::{IsTerminal, stdout};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use output::print_as_is;
pub use output::{lost, prepare_for_secret, print, print_error};
pub use progress::Progress;
pub use ticks::{run_begin, with_ticks, without_silences};
use waits::Waits;

use kubeadm::context::event::{Event, Notice};
use kubeadm::{CalledAs, Difference, Reporter};

/// Prints events as text.
pub struct TextReporter {
    called_as: CalledAs,
    verbosity: i32,
    /// Prints the progress messages, on standard output by default.
    print: fn(&str),
    waits: Mutex<Waits>,
}

impl TextReporter {
    /// A reporter for the name the program was called by and a verbosity (`-v`).
    pub fn new(called_as: CalledAs, verbosity: i32) -> Self {
        Self { called_as, verbosity, print, waits: Mutex::default() }
    }

    /// Sends progress to standard error, for commands that print a result on standard output.
    pub fn beside_result(self) -> Self {
        Self { print: print_error, ..self }
    }
}

impl Reporter for TextReporter {
    fn event(&self, event: &Event) {
        let waits = || self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            Event::Notice(notice @ Notice::SystemVerification(_))
                if self.called_as.does(Difference::UsesOwnWords) && !stdout().is_terminal() =>
            {
                print(&without_colours(&notices::text(notice)))
            }
            Event::Notice(notice @ Notice::SystemVerification(_)) => print_as_is(&notices::text(notice)),
            // The prompt goes to standard error because a program may be reading standard output.
            Event::Notice(Notice::Question(question))
                if self.called_as.does(Difference::AsksOnStandardError) =>
            {
                print_error(question);
            }
            Event::Notice(notice) => {
                if notices::is_secret(notice) {
                    prepare_for_secret(self.called_as);
                }
                let in_short = self.called_as.does(Difference::ShortensDryRuns) && self.verbosity == 0;
                let line = in_short.then(|| rehearsal::line(notice)).flatten();
                (self.print)(&line.unwrap_or_else(|| notices::text(notice)));
            }
            Event::Item(item) => (self.print)(&format!("{}\n", item.message)),
            Event::Warning(warning) if self.called_as.does(Difference::UsesOwnWords) => {
                print_error(&own_voice::warning(warning))
            }
            Event::Warning(warning) => print_error(&klog::warning(warning)),
            Event::Finding(finding) if self.called_as.does(Difference::UsesOwnWords) => {
                print_error(&own_voice::finding(finding))
            }
            Event::Finding(finding) => print_error(&finding.reference_line()),
            Event::Detail { level, message } if i32::from(*level) <= self.verbosity => {
                print_error(&klog::line('I', "kubewright:0", message));
            }
            // kubeadm reports a wait only in its log.
            Event::Waiting(wait) if self.called_as.does(Difference::SaysWhatItWaitsFor) => {
                if let Some(text) = waits().report(&wait.awaited, &wait.cause, Instant::now()) {
                    print_error(&own_voice::waiting(&text, wait.left));
                }
            }
            Event::Phase(_) => *waits() = Waits::default(),
            Event::Waiting(_) | Event::Detail { .. } => {}
        }
    }
}

fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    parts.next().into_iter().chain(parts.filter_map(|part| Some(part.split_once('m')?.1))).collect()
}
