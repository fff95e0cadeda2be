//! Progress reporting for long-running work.

/// A receiver of progress. A closure receives only the lines of [`Progress::tell`].
pub trait Progress {
    /// Reports that something has started or ended.
    fn tell(&mut self, line: &str);

    /// Announces in advance that something will take long.
    fn announce(&mut self, _line: &str) {}

    /// Reports how far the work is. Each line replaces the previous one, and an empty line only removes it.
    fn advance(&mut self, _line: &str) {}
}

impl<F: FnMut(&str)> Progress for F {
    fn tell(&mut self, line: &str) {
        self(line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closure_hears_what_begins_and_ends() {
        let mut lines = Vec::new();
        let mut closure = |line: &str| lines.push(line.to_owned());
        let progress: &mut dyn Progress = &mut closure;
        progress.announce("long work");
        progress.tell("begun");
        progress.advance("half done");
        assert_eq!(lines, ["begun"]);
    }
}
