//! Reads the single sources in the files of apt and dnf, also those that are disabled.

use std::ops::Range;
use std::path::{Path, PathBuf};

use cluster::api::login::without_login;
use host::packages::PackageManager;

/// Words by which the address, the ID or the file of a source names Kubernetes.
const OF_KUBERNETES: [&str; 3] = ["kubernetes", "k8s", "core:/stable:"];
/// CRI-O's repository was published beside Kubernetes'.
const OF_CRI_O: [&str; 2] = ["cri-o", "crio"];
const SIGNED_BY: &str = "signed-by";

/// One repository in a source file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SourceEntry {
    pub file: PathBuf,
    /// Its line, paragraph or section in the text of the file.
    pub span: Range<usize>,
    /// The address without credentials.
    pub address: String,
    /// The first suite for apt, and the ID for dnf.
    pub label: String,
    /// The value of `Signed-By` or `gpgkey`.
    pub keys: String,
    /// Whether it has only source code.
    pub is_source_code: bool,
    /// How to enable it, if it is disabled.
    pub switched_off: Option<String>,
}

impl SourceEntry {
    /// Parses a file in the format that its extension names.
    pub fn parse_all(file: &Path, text: &str) -> Vec<Self> {
        let entries: Vec<Self> = match file.extension().and_then(|extension| extension.to_str()) {
            Some("repo") => split(text, |line| line.starts_with('[')).filter_map(parse_section).collect(),
            Some("sources") => split(text, |line| line.trim().is_empty()).flat_map(parse_paragraph).collect(),
            _ => split(text, |_| true).filter_map(parse_line).collect(),
        };
        entries.into_iter().map(|entry| Self { file: file.into(), ..entry }).collect()
    }

    /// The repository as the package manager names it in a list of versions.
    pub fn name(&self, manager: PackageManager) -> String {
        match manager {
            PackageManager::Apt => format!("{} {}", self.address, self.label),
            _ => self.label.clone(),
        }
    }

    /// Whether the package manager means this source by a name.
    pub fn is_named(&self, manager: PackageManager, name: &str) -> bool {
        match manager {
            PackageManager::Apt => plain(name.split(' ').next().unwrap_or_default()) == plain(&self.address),
            _ => name == self.label,
        }
    }

    /// Whether the source looks like the Kubernetes repository. Without an index, nothing else shows that.
    pub fn names_kubernetes(&self) -> bool {
        let file = self.file.file_name().unwrap_or_default().to_string_lossy();
        let names = format!("{} {} {file}", plain(&self.address), self.label).to_lowercase();
        let has_one_of = |words: &[&str]| words.iter().any(|word| names.contains(word));
        has_one_of(&OF_KUBERNETES) && !has_one_of(&OF_CRI_O)
    }

    /// The 36 of an address with `v1.36`.
    pub fn minor(&self) -> Option<u64> {
        let (_, rest) = self.address.rsplit_once("v1.")?;
        rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    }

    /// The files, addresses or fingerprints in [`Self::keys`]; none if the key itself stands there.
    pub fn key_words(&self) -> impl Iterator<Item = &str> {
        self.keys.split([',', ' ', '\t', '\n']).filter(|word| !word.is_empty() && !self.has_inline_key())
    }

    pub fn has_inline_key(&self) -> bool {
        self.keys.contains("-----BEGIN")
    }

    /// Where the repository publishes its key.
    pub fn key_address(&self, manager: PackageManager) -> String {
        let root = self.address.trim_end_matches('/');
        if manager != PackageManager::Apt {
            let remote = self.key_words().find(|word| !word.starts_with("file:"));
            return remote.map_or_else(|| format!("{root}/repodata/repomd.xml.key"), without_login);
        }
        // The suite of a flat repository is a directory.
        let directory =
            if self.label.ends_with('/') { self.label.trim_start_matches(['.', '/']) } else { "" };
        format!("{root}/{directory}Release.key")
    }

    /// The `text` of a source of apt with another keyring. The fingerprints that it is limited to stay.
    pub fn signed_by(&self, text: &str, keyring: &Path) -> String {
        let keyring = keyring.to_string_lossy();
        let fingerprints = self.key_words().filter(|word| !word.starts_with('/'));
        let value = [keyring.as_ref()].into_iter().chain(fingerprints).collect::<Vec<_>>().join(",");
        if let Some(Line { kind, mut options, rest }) = Line::parse(text) {
            options.retain(|option| !option.starts_with(SIGNED_BY));
            return format!("{kind} [{SIGNED_BY}={value} {}] {rest}\n", options.join(" "));
        }
        let others = fields(text, ':').into_iter().filter(|(name, _)| name != SIGNED_BY);
        let lines: String =
            others.map(|(name, value)| format!("{name}: {}\n", value.replace('\n', " "))).collect();
        format!("\n{lines}{SIGNED_BY}: {value}\n")
    }
}

/// An address as apt compares it: without scheme, credentials, escaped colons and outer slashes.
pub(super) fn plain(word: &str) -> String {
    let word = word.replace("%3a", ":").replace("%3A", ":");
    let word = without_login(word.strip_prefix("URIs:").unwrap_or(&word));
    word.split_once(':').map_or(word.as_str(), |(_, rest)| rest).trim_matches('/').to_owned()
}

/// A part of a file, and where it is.
struct Piece<'t> {
    text: &'t str,
    span: Range<usize>,
    line_number: usize,
}

/// Splits a text before each line that begins a new piece.
fn split(text: &str, begins: impl Fn(&str) -> bool) -> impl Iterator<Item = Piece<'_>> {
    let (mut spans, mut offset) = (Vec::<(Range<usize>, usize)>::new(), 0);
    for (line, line_number) in text.split_inclusive('\n').zip(1..) {
        let end = offset + line.len();
        match spans.last_mut().filter(|_| !begins(line)) {
            Some((span, _)) => span.end = end,
            None => spans.push((offset..end, line_number)),
        }
        offset = end;
    }
    spans.into_iter().map(move |(span, line_number)| Piece { text: &text[span.clone()], span, line_number })
}

/// `deb [OPTIONS] ADDRESS SUITE COMPONENTS`
struct Line<'t> {
    kind: &'t str,
    options: Vec<&'t str>,
    rest: &'t str,
}

impl<'t> Line<'t> {
    fn parse(line: &'t str) -> Option<Self> {
        let (kind, rest) = line.split('#').next()?.trim().split_once([' ', '\t'])?;
        let (options, rest) =
            rest.trim().strip_prefix('[').map_or(Some(("", rest)), |it| it.split_once(']'))?;
        let line = Self { kind, options: options.split_whitespace().collect(), rest: rest.trim() };
        ["deb", "deb-src"].contains(&kind).then_some(line)
    }
}

fn parse_line(Piece { text, span, line_number }: Piece<'_>) -> Option<SourceEntry> {
    let Line { kind, options, rest } = Line::parse(text.trim_start_matches(['#', ' ', '\t']))?;
    let keys = options.iter().find_map(|option| option.strip_prefix(SIGNED_BY)?.strip_prefix('='));
    let mut words = rest.split_whitespace().map(|word| word.trim_matches('"'));
    let is_comment = text.trim_start().starts_with('#');
    Some(SourceEntry {
        span,
        address: without_login(words.next().filter(|address| address.contains(':'))?),
        label: words.next()?.into(),
        keys: keys.unwrap_or_default().trim_matches('"').into(),
        is_source_code: kind != "deb",
        switched_off: is_comment.then(|| format!("remove the # at the start of line {line_number}")),
        ..SourceEntry::default()
    })
}

fn parse_paragraph(Piece { text, span, .. }: Piece<'_>) -> Vec<SourceEntry> {
    let (mut found, mut switched_off) = (fields(text, ':'), None);
    if found.is_empty() {
        let lines = text.lines().map(|line| line.trim_start_matches(['#', ' ']));
        found = fields(&lines.collect::<Vec<_>>().join("\n"), ':');
        switched_off = Some("remove the # before the fields of the source".to_owned());
    }
    if is_off(value(&found, "enabled")) {
        switched_off = Some("set `Enabled: yes`".into());
    }
    let entry = |address: &str| SourceEntry {
        span: span.clone(),
        address: without_login(address),
        label: value(&found, "suites").split_whitespace().next().unwrap_or_default().into(),
        keys: value(&found, SIGNED_BY).into(),
        is_source_code: value(&found, "types").split_whitespace().all(|kind| kind != "deb"),
        switched_off: switched_off.clone(),
        ..SourceEntry::default()
    };
    value(&found, "uris").split_whitespace().map(entry).collect()
}

fn parse_section(Piece { text, span, .. }: Piece<'_>) -> Option<SourceEntry> {
    let (id, rest) = text.strip_prefix('[')?.split_once(']')?;
    let found = fields(rest, '=');
    let addresses = ["baseurl", "mirrorlist", "metalink"].map(|name| value(&found, name));
    Some(SourceEntry {
        span,
        address: without_login(addresses.iter().find_map(|it| it.split_whitespace().next())?),
        label: id.into(),
        keys: value(&found, "gpgkey").into(),
        switched_off: is_off(value(&found, "enabled"))
            .then(|| format!("set `enabled=1` in the section [{id}]")),
        ..SourceEntry::default()
    })
}

/// The fields of a paragraph or a section, with their names in lower case. An indented line continues a value.
fn fields(text: &str, separator: char) -> Vec<(String, String)> {
    let mut found: Vec<(String, String)> = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with(['#', ';'])) {
        match (found.last_mut(), line.split_once(separator)) {
            (Some((_, value)), _) if line.starts_with([' ', '\t']) => value.extend(["\n", line.trim()]),
            (_, Some((name, value))) => found.push((name.trim().to_lowercase(), value.trim().into())),
            _ => {}
        }
    }
    found
}

fn value<'f>(fields: &'f [(String, String)], wanted: &str) -> &'f str {
    fields.iter().rfind(|(name, _)| name == wanted).map_or("", |(_, value)| value.trim())
}

fn is_off(value: &str) -> bool {
    ["0", "no", "false", "off", "disable", "without"].contains(&value.to_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(file: &str, text: &str) -> Vec<SourceEntry> {
        SourceEntry::parse_all(Path::new(file), text)
    }

    #[test]
    fn the_address_of_the_key_is_found_in_each_format_and_has_no_password() {
        let check = |file: &str, text: &str, keys: &str, expected: &str| {
            let manager = if file.ends_with("repo") { PackageManager::Dnf } else { PackageManager::Apt };
            let [entry] = &parsed(file, text)[..] else { panic!("{text}") };
            assert_eq!((entry.keys.as_str(), entry.key_address(manager).as_str()), (keys, expected));
            assert_eq!((entry.minor(), &entry.switched_off), (Some(36), &None));
        };
        let key = "https://m/v1.36/Release.key";
        check(
            "k.list",
            "deb [ arch=amd64 signed-by=/k.gpg ] https://me:secret@m/v1.36/ / # a\r\n",
            "/k.gpg",
            key,
        );
        check("k.list", "# debs are here\ndeb\thttps://m/v1.36 stable main", "", key);
        check("k.list", "deb https://m/v1.36 deb/\n", "", "https://m/v1.36/deb/Release.key");
        check(
            "k.sources",
            "\ntypes: deb\nURIs:\n https://m/v1.36\n# a\nSuites: ./\nSigned-By: /k.asc\n",
            "/k.asc",
            key,
        );
        check(
            "k.repo",
            "[k]\nbaseurl = https://m/v1.36/\ngpgkey=https://m/key\n",
            "https://m/key",
            "https://m/key",
        );
        let beside_index = "https://m/v1.36/repodata/repomd.xml.key";
        check("k.repo", "[k]\nbaseurl=https://m/v1.36/\ngpgkey=file:///k\n", "file:///k", beside_index);
    }

    #[test]
    fn a_disabled_source_says_how_it_is_enabled() {
        for (file, text, expected) in [
            ("k.list", "\n #deb https://m/ /\n", "remove the # at the start of line 2"),
            ("k.sources", "Types: deb\nURIs: https://m/\nEnabled: No\n", "set `Enabled: yes`"),
            (
                "k.sources",
                "# Types: deb\n# URIs: https://m/\n",
                "remove the # before the fields of the source",
            ),
            ("k.repo", "[k]\nbaseurl=https://m/\nenabled = 0", "set `enabled=1` in the section [k]"),
        ] {
            assert_eq!(parsed(file, text)[0].switched_off.as_deref(), Some(expected));
        }
    }

    #[test]
    fn the_repository_of_cri_o_is_not_that_of_kubernetes() {
        let check = |file, address| parsed(file, &format!("deb {address} /"))[0].names_kubernetes();
        assert!(check("a.list", "https://pkgs.k8s.io/core:/stable:/v1.36/deb/"));
        assert!(check("kubernetes.list", "https://m/"));
        assert!(!check("kubernetes.list", "https://pkgs.k8s.io/addons:/cri-o:/stable:/v1.36/deb/"));
        assert!(!check("a.list", "https://m/debian"));
    }

    #[test]
    fn another_keyring_keeps_the_options_and_the_fingerprints() {
        let check = |file, text, expected| {
            assert_eq!(parsed(file, text)[0].signed_by(text, Path::new("/new")), expected);
        };
        check(
            "k.list",
            "deb [arch=arm64 signed-by=/k,AB] a:b /",
            "deb [signed-by=/new,AB arch=arm64] a:b /\n",
        );
        check(
            "k.sources",
            "URIs: a:b\nSigned-By:\n -----BEGIN\n .\n A\nSuites: /\n",
            "\nuris: a:b\nsuites: /\nsigned-by: /new\n",
        );
    }
}
