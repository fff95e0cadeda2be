//! Generates valid manifests and values that mix the forms of YAML and JSON. A seed always gives the same text.

use super::cases::NEXT_FILE;

/// No two keys of different types have the same text in JSON, because Go would choose between them at random.
const KEYS: &[&str] =
    &["a", "b", "c", "'a'", "\"b\"", "on", "N", "7", "010", "1.5", "a.b/c-d", "two words", "é", "''"];
#[rustfmt::skip]
const SCALARS: &[&str] = &[
    "text", "two words", "a:b", "a#b", "-a", "http://a/b", "fd00::/8", "é🐋", "yes", "Off", "y", "TRUE", "tRUE", "~", "null", "0", "-7",
    "+7", "0644", "089", "0xfF", "1_0", "1.0", "1.50", "-.5", "1e3", "1E-2", "1.2.3", "12:30", "2001-02-03", "2001-02-03T04:05:06Z",
    "4294967296", "100m", "''", "'it''s'", "'yes'", "\"1\"", "\"a\\tb\\n\\\"\\\\\"", "\"\\u00e9\\x7f\"", "'a: b # c'", "'[a:]'",
    "\"one\ntwo\"", "'one\n\n two'", "\"one\\\n  two\"", "!!str 1", "!!float 1", "=", "<<",
];
const FLOW_SCALARS: &[&str] = &["-", "fd00::"];
const JSON_SCALARS: &[&str] =
    &["null", "true", "1", "-2.50", "1e2", "\"\"", "\"yes\"", "\"a\\/\\ud83d\\udc0b\\u2028\"", "\"{,:\\\"\""];
const BLOCK_HEADERS: &[&str] = &["|", "|-", "|+", ">", ">-", ">+", "| # comment"];
const BLOCK_LINES: &[&str] = &["text", "", "  deeper", "# no comment", "a: [b:]", "--- ", "\"", "end\t "];
const LINE_ENDS: &[&str] = &["\n", "\n", "\n", " \n", " # comment\n", "\n\n", "\n# comment\n"];
const SEPARATORS: &[&str] = &["---\n", "--- # comment\n", "---\n---\n", "...\n---\n", "---\n# empty\n---\n"];
const DEPTH: usize = 3;

pub(super) struct Generator {
    state: u64,
    /// The number of complete maps with an anchor in this document.
    anchors: usize,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self { state: seed, anchors: 0 }
    }

    /// A file with several objects.
    pub(super) fn manifest(&mut self) -> String {
        let is_json = self.below(4) == 0;
        let mut text = String::new();
        for number in 0..=self.below(4) {
            let head = format!(
                r#""apiVersion": "example.org/v1", "kind": "Sample", "metadata": {{"name": "n{number}"}}"#
            );
            if is_json {
                text += &format!("{{{head}, \"spec\": {}}}{}", self.json(DEPTH), self.pick(&["", " ", "\n"]));
            } else {
                text +=
                    &format!("{}\n{}{}", head.replace(", ", "\n"), self.document(), self.pick(SEPARATORS));
            }
        }
        self.saved(text)
    }

    /// Several files of values.
    pub(super) fn values(&mut self) -> String {
        let files = self.several(|this| {
            let documents = this.several(Self::document);
            let text = documents.join(this.pick(SEPARATORS));
            this.saved(text)
        });
        files.join(&char::from(NEXT_FILE).to_string())
    }

    /// A text as one of several editors would save it.
    fn saved(&mut self, text: String) -> String {
        match self.below(5) {
            0 => text.replace('\n', "\r\n"),
            1 => format!("\u{feff}{text}"),
            2 => text.trim_end().to_owned(),
            _ => text,
        }
    }

    fn document(&mut self) -> String {
        self.anchors = 0;
        self.block_map(0, DEPTH) + &self.block_map(0, DEPTH)
    }

    fn block_map(&mut self, indent: usize, depth: usize) -> String {
        let entries = self.several(|this| match this.alias().filter(|_| this.below(4) == 0) {
            Some(alias) => format!("{:indent$}<<: {alias}\n", ""),
            None => format!("{:indent$}{}:{}", "", this.pick(KEYS), this.block_value(indent, depth)),
        });
        entries.concat()
    }

    /// What follows the colon of a key, or the dash of an item, at this indentation.
    fn block_value(&mut self, indent: usize, depth: usize) -> String {
        let inner = indent + 1 + self.below(4);
        match self.below(if depth == 0 { 4 } else { 8 }) {
            0 | 1 => format!(" {}{}", self.pick(SCALARS), self.pick(LINE_ENDS)),
            2 => format!(" {}{}", self.flow(depth), self.pick(LINE_ENDS)),
            3 => {
                let lines = self.several(|this| format!("{:inner$}{}\n", "", this.pick(BLOCK_LINES)));
                format!(" {}\n{:inner$}first\n{}", self.pick(BLOCK_HEADERS), "", lines.concat())
            }
            4 => {
                let items =
                    self.several(|this| format!("{:inner$}-{}", "", this.block_value(inner, depth - 1)));
                format!("\n{}", items.concat())
            }
            5 => {
                let map = self.block_map(inner, depth - 1);
                self.anchors += 1;
                format!(" &m{}\n{map}", self.anchors)
            }
            _ => format!("{}{}", self.pick(LINE_ENDS), self.block_map(inner, depth - 1)),
        }
    }

    fn flow(&mut self, depth: usize) -> String {
        let comma = self.pick(&[",", ", ", " ,\n", ", # comment\n  "]);
        let item = |this: &mut Self| match this.below(8) {
            0 => this.pick(FLOW_SCALARS).to_owned() + ",",
            _ => this.flow(depth - 1) + comma,
        };
        match self.below(if depth == 0 { 2 } else { 6 }) {
            0 => self.pick(SCALARS).into(),
            1 => self.alias().unwrap_or_else(|| self.pick(&["[]", "{}"]).into()),
            2 | 3 => format!("[{}]", self.several(item).concat()),
            _ => format!(
                "{{{}}}",
                self.several(|this| format!("{}: {}", this.pick(KEYS), item(this))).concat()
            ),
        }
    }

    fn json(&mut self, depth: usize) -> String {
        let comma = self.pick(&[",", ",\n\t", " , "]);
        let field =
            |this: &mut Self| format!("\"{}\":{}", this.pick(&["a", "b", "<<", "1"]), this.json(depth - 1));
        match self.below(if depth == 0 { 1 } else { 4 }) {
            0 => self.pick(JSON_SCALARS).into(),
            1 => format!("[{}]", self.several(|this| this.json(depth - 1)).join(comma)),
            _ => format!("{{{}}}", self.several(field).join(comma)),
        }
    }

    fn alias(&mut self) -> Option<String> {
        (self.anchors > 0).then(|| format!("*m{}", 1 + self.below(self.anchors)))
    }

    fn several(&mut self, mut generate: impl FnMut(&mut Self) -> String) -> Vec<String> {
        (0..=self.below(3)).map(|_| generate(self)).collect()
    }

    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.below(choices.len())]
    }

    /// The next number of a linear congruential generator.
    fn below(&mut self, bound: usize) -> usize {
        self.state =
            self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.state >> 33) as usize % bound
    }
}
