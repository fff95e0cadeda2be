//! Compares the results of two programs, given as named texts. Has no side effects.

use std::collections::{BTreeMap, BTreeSet};

use similar::{ChangeTag, TextDiff};

use super::mask::Mask;
use super::meaning::UNDECODABLE;

/// The maximum number of differing lines that are shown for one text.
const SHOWN_LINES: usize = 30;

/// The results of one program, as texts by name.
pub type Documents = BTreeMap<String, String>;

/// A line that only one of the programs has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OddLine {
    /// The name of the text that contains the line.
    pub document: String,
    /// Which program has it.
    pub side: Side,
    pub line: String,
}

/// One of the two programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// kubeadm.
    Reference,
    /// The program under test.
    Ours,
}

/// Formats the lines like a unified diff, grouped under the names of their texts, with at most `SHOWN_LINES` for each text.
pub fn render(odd: &[OddLine]) -> Vec<String> {
    let mut lines = Vec::new();
    for odd in odd.chunk_by(|a, b| a.document == b.document) {
        lines.extend(odd.first().map(|odd| format!("{}:", odd.document)));
        for OddLine { side, line, .. } in odd.iter().take(SHOWN_LINES) {
            let sign = if *side == Side::Reference { '-' } else { '+' };
            lines.push(format!("  {sign}{line}"));
        }
        if let Some(more) = odd.len().checked_sub(SHOWN_LINES).filter(|more| *more > 0) {
            lines.push(format!("  ... and {more} more lines"));
        }
    }
    lines
}

/// Compares texts after masking. A text that one side lacks altogether is one difference, not one for each line.
pub fn compare(mask: &Mask, reference: &Documents, ours: &Documents) -> Vec<OddLine> {
    let (reference, ours) = (masked(mask, reference), masked(mask, ours));
    let mut odd = Vec::new();
    let names: BTreeSet<_> = reference.keys().chain(ours.keys()).collect();
    for name in names {
        let texts =
            |documents: &BTreeMap<String, Vec<String>>| documents.get(name).map(|texts| texts.concat());
        match (texts(&reference), texts(&ours)) {
            (Some(reference), Some(ours)) => compare_texts(name, &reference, &ours, &mut odd),
            (reference, _) => {
                let side = if reference.is_some() { Side::Reference } else { Side::Ours };
                odd.push(OddLine { document: name.clone(), side, line: "(the whole text)".to_owned() });
            }
        }
    }
    odd
}

/// Masks texts and their names. Texts whose names become equal are grouped and sorted, because their order means nothing.
fn masked(mask: &Mask, documents: &Documents) -> BTreeMap<String, Vec<String>> {
    let mut masked: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, text) in documents {
        masked.entry(mask.text(name)).or_default().push(mask.text(text));
    }
    masked.values_mut().for_each(|texts| texts.sort());
    masked
}

fn compare_texts(name: &str, reference: &str, ours: &str, odd: &mut Vec<OddLine>) {
    if reference == ours && !ours.contains(UNDECODABLE) {
        return;
    }
    for change in TextDiff::from_lines(reference, ours).iter_all_changes() {
        let side = match change.tag() {
            ChangeTag::Equal if change.value().contains(UNDECODABLE) => Side::Ours,
            ChangeTag::Equal => continue,
            ChangeTag::Delete => Side::Reference,
            ChangeTag::Insert => Side::Ours,
        };
        let line = change.value();
        let end = if line.ends_with('\n') { "" } else { " (no line end)" };
        let line = format!("{}{end}", line.trim_end_matches('\n'));
        odd.push(OddLine { document: name.to_owned(), side, line });
    }
}

#[cfg(test)]
mod tests {
    use super::super::meaning::Reader;
    use super::*;

    #[test]
    fn what_cannot_be_decoded_is_a_difference_also_if_both_programs_write_it() {
        for label in ["CERTIFICATE", "CERTIFICATE REQUEST", "X509 CRL"] {
            let block = format!("-----BEGIN {label}-----\nQUJD\n-----END {label}-----\n");
            let text = Reader::new(&[], std::iter::empty()).read(&block, None);
            let mut odd = Vec::new();
            compare_texts("file", &text, &text, &mut odd);
            assert_eq!(render(&odd), ["file:", "  +  (cannot be decoded)"]);
        }
    }
}
