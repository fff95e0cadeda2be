//! The inputs that are written by hand, and the intended differences.

/// Separates the files of an input for Helm. It is a form feed.
pub(super) const NEXT_FILE: u8 = 0x0c;

/// The words that stand for longer texts in an input.
const ABBREVIATIONS: [(&str, &str); 3] = [
    ("HEAD", "apiVersion: example.org/v1\nkind: Sample\nmetadata: {name: one}\n"),
    ("FIRST", r#""apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "first"}"#),
    ("SECOND", r#""apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "second"}"#),
];

/// How the result of a tool and that of Kubewright relate.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reading {
    Same,
    /// Both reject the input.
    Rejected,
    /// Both accept the input, with different results.
    Different,
    /// Only the tool accepts the input.
    OnlyTheirs,
    /// Only Kubewright accepts the input.
    OnlyOurs,
}

/// An input that is read differently on purpose. The test fails if the difference disappears.
pub(super) struct Difference {
    pub input: &'static [u8],
    pub reading: Reading,
    pub reason: &'static str,
}

const fn differs(input: &'static [u8], reading: Reading, reason: &'static str) -> Difference {
    Difference { input, reading, reason }
}

/// Maps that serve as values, and as the fields of an object.
pub(super) const BODIES: &[&[u8]] = &[
    b"small: &size {cpu: 1, memory: 1Gi}\nlarge:\n  <<: *size\n  cpu: 8\n",
    b"a: &a {k: 1}\nb: &b {k: 2, l: 2}\nlisted: {<<: [*a, *b]}\nlate: {k: 0, <<: *a}\ntwice: {<<: *a, <<: *b}\n'<<': 1\n",
    b"a: {b: 1}\na: {c: 2, c: 3}\n",
    b"a: [yes, No, ON, off, y, n, ~, Null, '', 0755, 0o17, 0x1F, 0b11, 1_000, 1e3, 1.10, .5, -0, 1:30, 2001-01-01]\n",
    b"a: {1: a, 2.50: b, on: c, 0x10: d, 2001-01-01: e, ? f}\n",
    b"a: [!!str 1, !!int '2', !!float 3, !!binary aGk=, !own 4, !!null ~, !!set {k}]\n",
    b"a: [9007199254740993, -9223372036854775808, 1e21, 1e-7, 0.1]\n",
    b"a: \"\\x7f \\N \\L \\P \\_ \\0 \\e \\ufeff \\uffff \\U0001F40B\"\n",
    b"a:\n  - b: \"first\nsecond\n\n\tthird\"\n    c: 'fourth\n  fifth'\n",
    b"a: [apply, -f, -]\nb: [fd00::, '::1']\nc: {d: fd00::, e: -}\nf: {g:}\n",
    b"a: 'b'#c\nd: [e]#f\ng: |#h\n  i\n",
    b"a:\n  b: [\n\tc,\n\t{\n\t\t\"d\": true,\n\t}\n\t]\n  e:\n  |-\n    f\n",
    b"a: &key b\nc:\n  *key: d\n",
    b"a: [b,\nc\n]\nd:\te\t# f\n",
    b"a: |+\n  b\n\nc: >-\n  d\n   e\n\n  f\ng: |2\n    h\ni: |\n  no line end",
    b"a: |\r\n  b\r\n  c\r\nd: e\r\n",
    b"a: 1\n...\nignored: 2\n",
];

pub(super) const REJECTED_BODIES: &[&[u8]] = &[
    b"a: *unknown\n",
    b"a: &a [*a]\n",
    b"a: .inf\n",
    b"a: {<<: text}\n",
    b"~: a\n",
    b"a: {{ .Values.b }}\n",
    b"a:\n\tb: 1\n",
    b"a: \"b\nc: d\n",
    b"a: \x07\n",
    b"a: 1\n--- {b: 2}\n",
];

pub(super) const OBJECTS: &[&[u8]] = &[
    b"{\n  FIRST\n}\n{\n  SECOND\n}\n",
    b"\n\t{FIRST}{SECOND} null",
    b"{FIRST}\n---\n{SECOND}\n---\nHEAD",
    b"{FIRST} # comment\n",
    b"{FIRST, unquoted: yes,}\n---\nHEAD",
    br#"{FIRST, "a": [1.0, 1E2, -0.5, "\ud83d\udc0b\/"], "b": 1, "b": 2, "<<": {"c": 3}}"#,
    b"\xef\xbb\xbf{FIRST}\r\n{SECOND}\r\n",
    b"\xef\xbb\xbf---\nHEAD---\n\xef\xbb\xbf{FIRST}\n",
    b"# only a comment\n---\n---\nnull\n--- # comment\nHEAD---\n",
    b"{apiVersion: v1, kind: List, metadata: {name: all}, items: [{FIRST}, {SECOND}]}",
    b"{apiVersion: v1, kind: ConfigMapList, items: [{metadata: {name: a}}, {SECOND}]}",
    b"{apiVersion: v1, kind: List, items: []}\n---\n{apiVersion: v1, kind: List, items: null}\n---\nHEAD",
    b"{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: 'Zo\xc3\xab & co: (all)'}}",
    b"{apiVersion: example.org/v1, kind: Odd-Kind, metadata: {name: a, namespace: null}, spec: {items: [1]}}",
];

pub(super) const REJECTED_OBJECTS: &[&[u8]] = &[
    b"",
    b"text",
    b"[{FIRST}]",
    b"{FIRST}\n{SECOND}\n---\nHEAD",
    b"{FIRST}\n{SECOND",
    b"{FIRST}\n{}",
    b"%YAML 1.1\n---\nHEAD",
    b"{apiVersion: v1, metadata: {name: a}}",
    b"{apiVersion: v1, kind: ConfigMap, metadata: {name: 1}}",
    b"{apiVersion: v1, kind: List, items: [text]}",
];

pub(super) const VALUES: &[&[u8]] = &[
    b"",
    b"# only a comment\n---\nnull\n",
    b"\xef\xbb\xbf{\"a\": {\"b\": 2.0}}",
    b"a: {b: null}\nb: null\nc: {}\nd: null\n",
    b"a: {k: 1}\nb: [2, 3]\n\x0ca: {l: 2}\nb: [4]\n",
    b"a: {k: 1}\n\x0ca: null\n\x0ca: {l: 2}\n",
    b"a: {k: 1}\n\x0ca: null\n---\na: {l: 2}\n",
    b"a: [18446744073709551615, 123456789012345678901234567890]\n",
];

pub(super) const REJECTED_VALUES: &[&[u8]] = &[b"text", b"[a]", b"a: 1\n---\n- b\n", b"# Z\xfcrich\n"];

const OLD_LINE_ENDS: &str =
    "a carriage return alone also ends a line between documents, so that none is lost";
const NEWER_YAML: &str = "the parser follows YAML 1.2, which allows more";
const UNICODE_LINE_ENDS: &str = "U+0085, U+2028 and U+2029 are no line ends in YAML 1.2";
const LONE_COLON: &str = "within brackets, YAML 1.2 does not continue a text with a lone colon";
const BRACKETS: &str =
    "within brackets, YAML 1.2 needs a space after the ? of a key, and ends a tag at a comma";

pub(super) const DIFFERENCES_FROM_KUBECTL: &[Difference] = &[
    differs(b"{kind: List, items: [{kind: List, items: [{FIRST}]}]}", Reading::OnlyOurs, "a list may hold lists"),
    differs(b"HEADstatus: {phase: Ready}\n", Reading::Different, "the status belongs to the object's controller"),
    differs(
        b"{apiVersion: v1, kind: Pod, metadata: {name: a, uid: b, resourceVersion: '1', managedFields: [], creationTimestamp: null}}",
        Reading::Different,
        "an exported object can be applied to another cluster only without what the API server has set",
    ),
    differs(
        b"{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {b: c}}",
        Reading::Different,
        "stringData becomes data, or a key that the file drops would stay in the Secret",
    ),
    differs(
        b"{apiVersion: /v1, kind: Pod, metadata: {name: a, namespace: ''}}",
        Reading::Different,
        "an empty group or namespace is left out, which names the same object",
    ),
    differs(b"HEADitems: [text]\n", Reading::OnlyOurs, "an object with a name is a list only if its kind ends in List"),
    differs(b"HEADa: Z\xfcrich\n", Reading::OnlyTheirs, "kubectl silently replaces a letter that is not in UTF-8"),
    differs(b"# Z\xfcrich\nHEAD", Reading::OnlyTheirs, "a file must be UTF-8 in its comments too"),
    differs(br#"{FIRST, "a": "\ud83d"}"#, Reading::OnlyTheirs, "kubectl silently replaces half of a character"),
    differs(b"{FIRST}\r---\r{SECOND}\r", Reading::OnlyOurs, OLD_LINE_ENDS),
    differs(b"HEADa: [b?c, ::1, \"\\/\"]\n", Reading::OnlyOurs, NEWER_YAML),
    differs(b"HEADa: \"b\xc2\x85c\"\n", Reading::Different, UNICODE_LINE_ENDS),
    differs(b"HEADa: [b\n :]\n", Reading::OnlyTheirs, LONE_COLON),
    differs(b"HEADa: [?b, !c, d]\n", Reading::Different, BRACKETS),
];

pub(super) const DIFFERENCES_FROM_HELM: &[Difference] = &[
    differs(b"\xff\xfea\0:\0 \x001\0\n\0", Reading::OnlyOurs, "UTF-16 is read, because PowerShell writes it"),
    differs(b"a: 1\r---\rb: 2\r", Reading::Different, OLD_LINE_ENDS),
    differs(b"a: [b?c, ::1, \"\\/\"]\n", Reading::OnlyOurs, NEWER_YAML),
    differs(b"a: \"b\xc2\x85c\"\n", Reading::Different, UNICODE_LINE_ENDS),
    differs(b"a: [b\n :]\n", Reading::OnlyTheirs, LONE_COLON),
    differs(b"a: [?b, !c, d]\n", Reading::Different, BRACKETS),
];

/// An input with its abbreviations written out.
pub(super) fn expanded(mut input: &[u8]) -> Vec<u8> {
    let mut result = Vec::new();
    while let Some(first) = input.first() {
        let found = ABBREVIATIONS.iter().find(|(word, _)| input.starts_with(word.as_bytes()));
        let (length, bytes) =
            found.map_or((1, std::slice::from_ref(first)), |(word, text)| (word.len(), text.as_bytes()));
        result.extend(bytes);
        input = &input[length..];
    }
    result
}

/// A text in both byte orders of UTF-16.
pub(super) fn in_utf_16(text: &[u8]) -> [Vec<u8>; 2] {
    let units = || std::iter::once(0xfeff).chain(str::from_utf8(text).unwrap().encode_utf16());
    [units().flat_map(u16::to_le_bytes).collect(), units().flat_map(u16::to_be_bytes).collect()]
}
