//! The standard input of a program.

use std::fmt::Debug;
use std::io::Write;
use std::process::ChildStdin;
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use crate::HostError;

/// Input that need not fit into memory.
pub trait LargeInput: Debug + Sync {
    /// Reads the input from its start. After an error, the program is killed.
    fn parts(&self) -> Box<dyn Iterator<Item = Result<Vec<u8>, HostError>> + '_>;
}

/// What a program reads.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Input<'a> {
    Bytes(&'a [u8]),
    Large(&'a dyn LargeInput),
}

impl Input<'_> {
    pub(crate) const EMPTY: Self = Self::Bytes(&[]);

    pub(super) fn is_empty(self) -> bool {
        matches!(self, Self::Bytes([]))
    }

    /// Writes to the pipe in a thread, so that a program that stops reading cannot hold up its caller beyond `deadline`.
    pub(super) fn feed(self, mut pipe: ChildStdin, deadline: Instant) -> Result<(), HostError> {
        let (sender, receiver) = mpsc::channel::<Vec<u8>>();
        let (acknowledge, acknowledged) = mpsc::channel();
        thread::spawn(move || {
            receiver.iter().try_for_each(|part| {
                let _ = acknowledge.send(());
                pipe.write_all(&part)
            })
        });
        let parts = match self {
            Self::Large(input) => input.parts(),
            Self::Bytes(bytes) => Box::new(std::iter::once(Ok(bytes.to_vec()))),
        };
        for part in parts {
            let timeout = deadline.saturating_duration_since(Instant::now());
            // A program that has exited early reports the failure itself, and one that hangs runs into its timeout.
            if sender.send(part?).is_err() || acknowledged.recv_timeout(timeout).is_err() {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::commands::{DEFAULT_SEARCH_PATH, Invocation, Output, run};

    /// Parts of these lengths. `None` cannot be read.
    #[derive(Debug)]
    struct Lengths([Option<usize>; 3]);

    impl LargeInput for Lengths {
        fn parts(&self) -> Box<dyn Iterator<Item = Result<Vec<u8>, HostError>> + '_> {
            let unreadable = || HostError::file("read", Path::new("/a"), ErrorKind::InvalidData);
            Box::new(self.0.iter().map(move |length| Ok(vec![b'x'; length.ok_or_else(unreadable)?])))
        }
    }

    fn feed(script: &str, last: Option<usize>, seconds: u64) -> Result<Output, HostError> {
        let input = Lengths([Some(1 << 20), Some(1 << 20), last]);
        let invocation = Invocation::new("sh", &["-c", script]);
        run(
            Path::new("/bin/sh"),
            &invocation,
            Input::Large(&input),
            DEFAULT_SEARCH_PATH,
            Duration::from_secs(seconds),
        )
    }

    #[test]
    fn a_program_gets_all_parts_or_the_run_fails() {
        assert_eq!(feed("cat", Some(3), 60).unwrap().stdout.len(), (2 << 20) + 3);
        assert_eq!(feed("exit 3", Some(3), 60).unwrap().code, Some(3));
        assert!(matches!(feed("sleep 20", Some(3), 1), Err(HostError::TimedOut { .. })));
        assert_eq!(feed("cat", None, 60).unwrap_err().io().unwrap().kind(), ErrorKind::InvalidData);
    }
}
