//! Puts the elapsed time before each line of a command's output. Has no side effects.

use std::time::Duration;

/// The state of a command's output so far.
#[derive(Debug, Default)]
pub struct Transcript {
    /// The longest time without output, from the command's start.
    pub longest_silence: Duration,
    last_output: Duration,
    is_within_line: bool,
}

impl Transcript {
    /// Notes output that has arrived after `elapsed`, and returns it with that time before each line.
    pub fn add(&mut self, elapsed: Duration, output: &[u8]) -> Vec<u8> {
        self.longest_silence = self.longest_silence.max(elapsed.saturating_sub(self.last_output));
        self.last_output = elapsed;
        let mut timed = Vec::new();
        for piece in output.split_inclusive(|byte| *byte == b'\n') {
            if !self.is_within_line {
                timed.extend(format!("{:7.2}  ", elapsed.as_secs_f64()).bytes());
            }
            timed.extend(piece);
            self.is_within_line = !piece.ends_with(b"\n");
        }
        timed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_time_of_its_beginning() {
        let mut transcript = Transcript::default();
        let timed = [(2, "a\nb"), (7, "c\n"), (8, "d\n")]
            .map(|(seconds, output)| transcript.add(Duration::from_secs(seconds), output.as_bytes()));
        assert_eq!(timed.concat(), b"   2.00  a\n   2.00  bc\n   8.00  d\n");
        assert_eq!(transcript.longest_silence, Duration::from_secs(5));
    }
}
