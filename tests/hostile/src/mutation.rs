//! Mutations of a valid input, modelled on what happens to files: truncation, corruption, careless edits and attacks.

/// A deterministic pseudo-random generator.
#[derive(Clone, Debug)]
pub struct Dice(u64);

impl Dice {
    /// The same numbers for the same seed.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// A number below `limit`, or 0 if `limit` is 0. The algorithm is SplitMix64.
    pub fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 1)
            .unwrap_or_default()
            .checked_rem(limit)
            .unwrap_or_default()
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> Option<T> {
        choices.get(self.below(choices.len())).copied()
    }
}

/// A kind of change.
pub type Mutation = fn(&mut Dice, &[u8]) -> Vec<u8>;

/// Every kind of change with its name.
pub const MUTATIONS: [(&str, Mutation); 11] = [
    ("cut off", |dice, input| input.get(..dice.below(input.len())).unwrap_or_default().to_vec()),
    ("beginning lost", |dice, input| input.get(dice.below(input.len())..).unwrap_or_default().to_vec()),
    ("bit flipped", flip_bit),
    ("line repeated", |dice, input| {
        edit_lines(input, |lines| {
            if let Some(line) = dice.pick(lines) {
                let position = dice.below(lines.len());
                lines.insert(position, line);
            }
        })
    }),
    ("line removed", |dice, input| {
        edit_lines(input, |lines| {
            if !lines.is_empty() {
                lines.remove(dice.below(lines.len()));
            }
        })
    }),
    ("lines swapped", |dice, input| {
        edit_lines(input, |lines| {
            let (one, other) = (dice.below(lines.len()), dice.below(lines.len()));
            if !lines.is_empty() {
                lines.swap(one, other);
            }
        })
    }),
    ("another number", |dice, input| replace_word(dice, input, |byte| byte.is_ascii_digit(), &NUMBERS)),
    ("another word", |dice, input| replace_word(dice, input, |byte| byte.is_ascii_alphabetic(), &WORDS)),
    ("nested", nest),
    ("odd characters", |dice, input| {
        let odd = dice.pick(&CHARACTERS).unwrap_or_default();
        splice(input, dice.below(input.len()), 0, odd.as_bytes())
    }),
    ("CRLF", |_, input| String::from_utf8_lossy(input).replace('\n', "\r\n").into_bytes()),
];

/// Numbers at and beyond the limits of types.
const NUMBERS: [&str; 14] = [
    "-1",
    "0",
    "00",
    "65536",
    "2147483648",
    "9223372036854775807",
    "9223372036854775808",
    "18446744073709551616",
    "1e309",
    "1e-400",
    "0x7fffffffffffffff",
    "0.0000000000000000000000000000000000001",
    "999999999999999999999999999999999999999999999999999999999999999999",
    ".nan",
];

/// Words that have a special meaning in YAML, or in code that expects a name.
const WORDS: [&str; 12] =
    ["", "null", "yes", "~", "*a", "&a", "!!int", "<<", "- ", "{}", "[", "../../../../etc/shadow"];

/// Characters that are wide, invisible, combining, direction-changing or not text at all.
const CHARACTERS: [&str; 12] = [
    "\0",
    "\t",
    "\u{7f}",
    "\u{85}",
    "\u{2028}",
    "\u{feff}",
    "\u{202e}",
    "e\u{301}",
    "ß",
    "İ",
    "🦀",
    "\u{10ffff}",
];

fn flip_bit(dice: &mut Dice, input: &[u8]) -> Vec<u8> {
    let mut flipped = input.to_vec();
    let position = dice.below(input.len());
    if let Some(byte) = flipped.get_mut(position) {
        *byte ^= 1 << dice.below(8);
    }
    flipped
}

fn edit_lines(input: &[u8], edit: impl FnOnce(&mut Vec<&[u8]>)) -> Vec<u8> {
    let mut lines: Vec<&[u8]> = input.split_inclusive(|byte| *byte == b'\n').collect();
    edit(&mut lines);
    lines.concat()
}

/// Replaces the first run of matching characters after a random position.
fn replace_word(dice: &mut Dice, input: &[u8], is_part: fn(&u8) -> bool, words: &[&str]) -> Vec<u8> {
    let from = dice.below(input.len());
    let rest = input.get(from..).unwrap_or_default();
    let start = rest.iter().position(is_part).unwrap_or(rest.len());
    let length = rest.iter().skip(start).take_while(|byte| is_part(byte)).count();
    splice(input, from + start, length, dice.pick(words).unwrap_or_default().as_bytes())
}

/// Inserts deeply nested structures, which are sometimes left unclosed.
fn nest(dice: &mut Dice, input: &[u8]) -> Vec<u8> {
    const PAIRS: [(&str, &str); 5] = [("[", "]"), ("{a: ", "}"), ("- ", ""), ("a {\n", "}\n"), ("? ", "")];
    let (open, close) = dice.pick(&PAIRS).unwrap_or_default();
    let depth = dice.pick(&[10, 254, 255, 256, 5000]).unwrap_or_default();
    let closed = if dice.below(2) == 0 { depth } else { 0 };
    let nested = [open.repeat(depth), "x".to_owned(), close.repeat(closed)].concat();
    splice(input, dice.below(input.len()), 0, nested.as_bytes())
}

fn splice(input: &[u8], position: usize, removed: usize, inserted: &[u8]) -> Vec<u8> {
    let before = input.get(..position).unwrap_or(input);
    let after = input.get(position + removed..).unwrap_or_default();
    [before, inserted, after].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_change_is_the_same_in_every_run_and_possible_with_any_input() {
        for input in ["", "\n", "a: 1\nb: 2\n"] {
            for (name, mutation) in MUTATIONS {
                let make = || mutation(&mut Dice::new(7), input.as_bytes());
                assert_eq!(make(), make(), "{name} of {input:?}");
            }
        }
    }

    #[test]
    fn words_and_numbers_are_replaced_whole() {
        let replaced = |word| {
            let text = replace_word(&mut Dice::new(1), b"123", |byte| byte.is_ascii_digit(), &[word]);
            String::from_utf8(text).unwrap()
        };
        assert!(replaced("x").ends_with('x'));
        assert_eq!(splice(b"a: 1\n", 3, 1, b"22"), b"a: 22\n");
    }
}
