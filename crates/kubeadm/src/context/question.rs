//! Asks the user to confirm a change. All commands use this module.

use std::io::BufRead;

use thiserror::Error;

use super::event::Notice;
use super::{CalledAs, Context};
use crate::Difference;

/// A question to the user.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// The question, including the consequences unless they were shown before.
    pub text: &'a str,
    /// The word to type instead of `y`, because data would be lost.
    pub word: Option<&'a str>,
    /// The flag that answers the question in scripts.
    pub flag: &'a str,
}

impl<'a> Question<'a> {
    /// A question that `y` or `--yes` answers.
    pub fn new(text: &'a str) -> Self {
        Self { text, word: None, flag: "--yes" }
    }
}

/// The user did not confirm, so nothing was changed.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{message}")]
pub struct Unconfirmed {
    message: &'static str,
    /// How to confirm.
    pub help: String,
}

/// Asks the question, unless a flag has answered it. End of input counts as "no".
pub fn confirm(
    context: Context<'_>,
    question: &Question<'_>,
    is_agreed: bool,
    answers: &mut dyn BufRead,
) -> Result<(), Unconfirmed> {
    context.name_failed_reads();
    if is_agreed {
        return Ok(());
    }
    let Question { text, word, .. } = question;
    let prompt = match word {
        None => format!("{text} [y/N]: "),
        Some(word) => format!("{text}\nTo continue, type {word:?}: "),
    };
    context.tell(Notice::Question(prompt).into());
    let mut line = String::new();
    let is_answered = answers.read_line(&mut line).is_ok_and(|length| length > 0);
    let ignores_spaces = context.does(Difference::IgnoresSpacesInAnswers);
    let answer = if ignores_spaces { line.trim() } else { line.trim_end_matches(['\r', '\n']) };
    let agrees = match word {
        None => ["y", "yes"].contains(&answer.to_lowercase().as_str()),
        Some(word) => answer == *word,
    };
    if agrees { Ok(()) } else { Err(unconfirmed(context.called_as, question, is_answered)) }
}

fn unconfirmed(called_as: CalledAs, question: &Question<'_>, is_answered: bool) -> Unconfirmed {
    let Question { word, flag, .. } = question;
    let uses_own_words = called_as.does(Difference::UsesOwnWords);
    let message = match (uses_own_words, is_answered) {
        (false, _) => "won't proceed; the user didn't answer (Y|y) in order to continue",
        (true, true) => "not confirmed, so nothing was changed",
        (true, false) => "nobody answered the question, so nothing was changed",
    };
    let help = match (uses_own_words, is_answered) {
        (true, false) => format!("without a terminal, add {flag}"),
        _ => format!("answer {}, or add {flag}", word.unwrap_or("y")),
    };
    Unconfirmed { message, help }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    /// Compares the error and its help; `None` if the answer agrees.
    #[track_caller]
    fn check(called_as: CalledAs, question: Question<'_>, answer: &str, expected: Option<&str>) {
        let mut testbed = Testbed::new(FakeHost::ready());
        testbed.called_as = called_as;
        let mut answer = answer.as_bytes();
        let (outcome, _) = testbed.run(async |context| confirm(context, &question, false, &mut answer));
        assert_eq!(outcome.err().map(|e| format!("{e}: {}", e.help)).as_deref(), expected);
    }

    #[test]
    fn only_a_clear_answer_agrees() {
        let yes =
            |answer: &str, expected| check(CalledAs::Kubewright, Question::new("Do it?"), answer, expected);
        let refused = Some("not confirmed, so nothing was changed: answer y, or add --yes");
        yes("y\n", None);
        yes(" YES \n", None);
        yes("\n", refused);
        yes("yep\n", refused);
        yes("", Some("nobody answered the question, so nothing was changed: without a terminal, add --yes"));
        let word = Question { word: Some("restore"), ..Question::new("All is lost.") };
        check(CalledAs::Kubewright, word, "restore\n", None);
        check(
            CalledAs::Kubewright,
            word,
            "y\n",
            Some("not confirmed, so nothing was changed: answer restore, or add --yes"),
        );
    }

    #[test]
    fn as_kubeadm_it_says_what_the_reference_says() {
        let question = Question { flag: "--force", ..Question::new("Do it?") };
        let refused = Some(
            "won't proceed; the user didn't answer (Y|y) in order to continue: answer y, or add --force",
        );
        check(CalledAs::Kubeadm, question, "Yes\r\n", None);
        check(CalledAs::Kubeadm, question, " y\n", refused);
        check(CalledAs::Kubeadm, question, "", refused);
    }
}
