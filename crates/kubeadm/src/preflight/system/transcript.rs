//! The output of the system verification, as kubeadm prints it.

/// The rating of a value, which determines its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rating {
    Good,
    Bad,
    Doubtful,
}

/// One line for each checked value, in order.
#[derive(Debug, Default)]
pub struct Transcript(Vec<String>);

impl Transcript {
    /// Adds a line. As with kubeadm, it has colour codes even if the output is not a terminal.
    pub fn add(&mut self, key: &str, value: &str, rating: Rating) {
        let color = match rating {
            Rating::Good => 32,
            Rating::Bad => 31,
            Rating::Doubtful => 33,
        };
        self.0.push(format!("\x1b[0;37m{key}\x1b[0m: \x1b[0;{color}m{value}\x1b[0m"));
    }

    /// All lines, without a line break at the end.
    pub fn into_text(self) -> String {
        self.0.join("\n")
    }
}
