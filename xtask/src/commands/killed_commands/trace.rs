//! The trace of a run, and the points at which runs are killed. Has no side effects.

use std::fmt;

/// One change, as the program's trace records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mutation {
    /// The step it belongs to.
    pub step: String,
    /// `rename`, `call`, ...
    pub kind: String,
    /// A path, a request, a command.
    pub what: String,
}

/// Whether a run is killed right before or right after a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Before,
    After,
}

/// An instant at which a run is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    pub side: Side,
    /// The mutation's number, from 1.
    pub mutation: usize,
}

impl fmt::Display for Point {
    /// Formats the point as the value of `KUBEWRIGHT_KILL`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = match self.side {
            Side::Before => "before",
            Side::After => "after",
        };
        write!(f, "{side}:{}", self.mutation)
    }
}

/// Parses a trace: one line for each mutation, with tab-separated fields.
pub fn parse(text: &str) -> Vec<Mutation> {
    let parse_line = |line: &str| {
        let mut fields = line.splitn(3, '\t').map(|field| mask(field.trim_end()));
        Some(Mutation { step: fields.next()?, kind: fields.next()?, what: fields.next()? })
    };
    text.lines().filter_map(parse_line).collect()
}

/// The points of a run: before the first mutation of each step, between any two, and after the last.
pub fn points(trace: &[Mutation]) -> Vec<Point> {
    let mut points = Vec::new();
    let mut step = None;
    for (index, mutation) in trace.iter().enumerate() {
        if step != Some(&mutation.step) {
            points.push(Point { side: Side::Before, mutation: index + 1 });
            step = Some(&mutation.step);
        }
        points.push(Point { side: Side::After, mutation: index + 1 });
    }
    points
}

/// Whether a killed run made the same mutations as the uninterrupted one, up to the point.
pub fn is_on_course(unbroken: &[Mutation], killed: &[Mutation], point: Point) -> bool {
    let made = match point.side {
        Side::Before => point.mutation - 1,
        Side::After => point.mutation,
    };
    killed.len() == made && unbroken.get(..made) == Some(killed)
}

/// Masks what differs in every run: the names of tokens and CSRs, and dates.
fn mask(text: &str) -> String {
    const CHOSEN: [&str; 2] = ["bootstrap-token-", "node-csr-"];
    for prefix in CHOSEN {
        if let Some(place) = text.find(prefix) {
            return format!("{}*", text.get(..place + prefix.len()).unwrap_or_default());
        }
    }
    let dated = text.contains("/kubelet-client-");
    text.chars().map(|c| if dated && c.is_ascii_digit() { '0' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace() -> Vec<Mutation> {
        parse(
            "a\trename\t/x\na\tcall\tPOST /secrets bootstrap-token-abcdef\nb\tfill\t/p/kubelet-client-2026.pem\n",
        )
    }

    #[test]
    fn what_each_run_chooses_anew_is_masked() {
        let whats: Vec<_> = trace().into_iter().map(|mutation| mutation.what).collect();
        assert_eq!(whats, ["/x", "POST /secrets bootstrap-token-*", "/p/kubelet-client-0000.pem"]);
    }

    #[test]
    fn each_step_is_left_before_its_first_between_any_two_and_after_its_last_mutation() {
        let points: Vec<_> = points(&trace()).iter().map(Point::to_string).collect();
        assert_eq!(points, ["before:1", "after:1", "after:2", "before:3", "after:3"]);
    }

    #[test]
    fn a_killed_run_is_on_course_as_long_as_it_did_the_same() {
        let check = |made: usize, side, mutation, expected| {
            let all = trace();
            assert_eq!(is_on_course(&all, &all[..made], Point { side, mutation }), expected);
        };
        check(1, Side::Before, 2, true);
        check(2, Side::After, 2, true);
        check(1, Side::After, 2, false);
        let other = parse("a\trename\t/y\n");
        assert!(!is_on_course(&trace(), &other, Point { side: Side::After, mutation: 1 }));
    }
}
