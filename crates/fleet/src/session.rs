//! A conversation with this program on a host. It lasts as long as the run here, and ends with it.

use std::io::Write;
use std::process::Child;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::agent::{Question, Refusal};
use crate::lines::{self, Complaint, Lines, Silence};

/// Files go to a host in parts of so many bytes.
pub(crate) const PART: usize = 512 << 10;
/// How long a host may take for such a part.
const PART_TIMEOUT: Duration = Duration::from_secs(120);

/// A process on a host that is asked something now and then.
#[derive(Debug)]
pub(crate) struct Session {
    child: Child,
    /// What it is told. Somebody else waits until it has read that.
    questions: Sender<Vec<u8>>,
    answers: Lines,
    errors: Complaint,
}

impl Session {
    /// Takes over a process with pipes; `None`: it has none.
    pub(crate) fn of(mut child: Child) -> Option<Self> {
        let (errors, mut input) = (child.stderr.take()?, child.stdin.take()?);
        let (questions, told) = channel::<Vec<u8>>();
        // One that has ended is noticed by whoever waits for the answer.
        thread::spawn(move || told.into_iter().try_for_each(|told| input.write_all(&told)));
        Some(Self {
            questions,
            answers: Lines::of(child.stdout.take()?),
            errors: Complaint::of(errors),
            child,
        })
    }

    fn tell(&self, words: &[u8]) {
        let _ = self.questions.send(words.to_vec());
    }

    /// Asks something.
    pub(crate) fn ask(&self, question: &Question) {
        let line = serde_json::to_string(question).unwrap_or_default();
        self.tell(format!("{line}\n").as_bytes());
    }

    /// Says that somebody is still there.
    pub(crate) fn beat(&self) {
        self.tell(b"\n");
    }

    /// Sends the host a file after its length, part by part, and hears of each that it has been taken: `sshd` spends more time on a long queue than on all
    /// else.
    pub(crate) fn send(&self, file: &[u8]) -> Result<(), Silence> {
        self.tell(format!("{}\n", file.len()).as_bytes());
        for part in file.chunks(PART) {
            // Some hosts would read on, had the next part arrived.
            self.tell(part);
            self.line(PART_TIMEOUT)?;
        }
        Ok(())
    }

    /// The next line.
    pub(crate) fn line(&self, patience: Duration) -> Result<String, Silence> {
        self.answers.next(patience)
    }

    /// The answer to the question that was asked first.
    pub(crate) fn answer<T: DeserializeOwned>(
        &self,
        patience: Duration,
    ) -> Result<Result<T, Refusal>, Silence> {
        self.line(patience).map(|line| Self::read(&line))
    }

    /// What a line answers.
    pub(crate) fn read<T: DeserializeOwned>(line: &str) -> Result<T, Refusal> {
        let unreadable = |e: serde_json::Error| Err(Refusal { reason: e.to_string(), help: None });
        serde_json::from_str(line).unwrap_or_else(unreadable)
    }

    /// Ends it, and returns why there was no answer.
    pub(crate) fn end(self, silence: Silence) -> String {
        let Self { mut child, questions, answers, errors } = self;
        drop((questions, answers));
        match silence {
            Silence::Ended => {
                lines::end(&mut child);
                errors.last_lines()
            }
            silence => {
                lines::stop(&mut child);
                silence.to_string()
            }
        }
    }
}
