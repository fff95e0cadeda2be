//! Condenses the notes of a draft, so that the important ones are easier to find.

use std::collections::BTreeMap;

use host::diagnostic::Fault;

/// At most this many further lines are named in a merged note.
const MAX_NAMED_LINES: usize = 8;

/// Merges notes that say the same about several lines of one file, such as those of similar hosts.
pub(super) fn condense(notes: &mut Vec<Fault>) {
    let mut known: BTreeMap<(String, String), usize> = BTreeMap::new();
    let mut lines: Vec<Vec<usize>> = Vec::new();
    notes.retain(|note| {
        let (file, numbers) = position(note.place.as_deref().unwrap_or_default());
        let said = (file, without_numbers(&note.message));
        let earlier = known.get(&said).and_then(|number| lines.get_mut(*number));
        if let (Some(line), Some(earlier)) = (numbers.first(), earlier) {
            earlier.push(*line);
            return false;
        }
        if !numbers.is_empty() {
            known.insert(said, lines.len());
        }
        lines.push(Vec::new());
        true
    });
    for (note, lines) in notes.iter_mut().zip(lines) {
        let named: Vec<String> = lines.iter().take(MAX_NAMED_LINES).map(ToString::to_string).collect();
        let word = if lines.len() == 1 { "line" } else { "lines" };
        let rest = lines.len().saturating_sub(MAX_NAMED_LINES);
        let rest = if rest > 0 { format!(" and {rest} others") } else { String::new() };
        if !named.is_empty() {
            note.message.push_str(&format!(" (also {word} {}{rest})", named.join(", ")));
        }
    }
}

/// Splits a position such as `hosts:12:3` into the file and the numbers.
pub(super) fn position(place: &str) -> (String, Vec<usize>) {
    let (mut file, mut numbers) = (place, Vec::new());
    while let Some((rest, Ok(number))) = file.rsplit_once(':').map(|(rest, number)| (rest, number.parse())) {
        numbers.insert(0, number);
        file = rest;
    }
    (file.to_owned(), numbers)
}

/// Removes list indexes, so that `hosts[3].hooks` and `hosts[4].hooks` compare equal.
fn without_numbers(message: &str) -> String {
    message
        .split('[')
        .map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit()))
        .collect::<Vec<_>>()
        .join("[")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_said_of_several_lines_is_told_once() {
        let note = |place: &str, message: &str| Fault {
            place: Some(place.into()).filter(|place: &String| !place.is_empty()),
            message: message.into(),
            suggestion: None,
        };
        let mut notes = vec![
            note("k:2:1", "a[0].b is lost"),
            note("", "c"),
            note("", "c"),
            note("k:3:1", "a[1].b is lost"),
            note("k:4:1", "d"),
        ];
        notes.extend((10..20).map(|line| note(&format!("k:{line}"), "d")));
        notes.push(note("other:1", "d"));
        condense(&mut notes);
        let found: Vec<&str> = notes.iter().map(|note| note.message.as_str()).collect();
        let many = "d (also lines 10, 11, 12, 13, 14, 15, 16, 17 and 2 others)";
        assert_eq!(found, ["a[0].b is lost (also line 3)", "c", "c", many, "d"]);
    }
}
