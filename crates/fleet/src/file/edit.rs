//! Edits the hosts and the CA hash in the text of a cluster file, and keeps everything else as the user wrote it.

use std::collections::BTreeSet;

use yaml::{Entry, Node, Value};

use super::{ClusterFile, HostSpec, MachineProvider, State, own_notation};
use crate::file::draft::item;

/// The lines of a host entry: the first line, the line after the last, and the indentation of its dash.
struct Place {
    begin: usize,
    end: usize,
    depth: usize,
}

/// The field with the hash of the cluster's CA.
pub const CA: &str = "caCertHash";
/// The field with the UID of the cluster.
pub const UID: &str = "clusterUID";
/// The field with the UIDs of the clusters that came after it.
pub const NEW_UIDS: &str = "newClusterUIDs";

/// The text of a cluster file, parsed for editing its list of hosts.
pub struct Hosts<'a> {
    lines: Vec<&'a str>,
    /// The line ending that the file uses.
    end: &'static str,
    root: Node,
}

impl<'a> Hosts<'a> {
    /// Parses the text. Returns `None` if it is not YAML.
    pub fn read(text: &'a str) -> Option<Self> {
        let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        Some(Self { lines: text.lines().collect(), end, root: yaml::parse(text).ok()?.root })
    }

    fn all(&self) -> &[Node] {
        match self.root.get("hosts").map(|hosts| &hosts.value) {
            Some(Value::Sequence(hosts)) => hosts,
            _ => &[],
        }
    }

    /// The names of all hosts.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all().iter().filter_map(|host| host.get("name").and_then(Node::as_str))
    }

    /// The names of the hosts that are not marked `absent`.
    pub fn present(&self) -> impl Iterator<Item = &str> {
        let is_absent = |host: &&Node| host.get("state").and_then(Node::as_str) == Some("absent");
        let present = self.all().iter().filter(move |host| !is_absent(host));
        present.filter_map(|host| host.get("name").and_then(Node::as_str))
    }

    /// Whether the file only lists machines to create, and does not describe their cluster yet.
    pub fn is_begun(&self) -> bool {
        self.root.get("kubernetesVersion").is_none()
    }

    /// Returns only the hosts and the CA hash, even if the rest of the file is incomplete or invalid.
    pub fn file(&self) -> ClusterFile {
        let hosts = self.all().iter().filter_map(|host| Some(yaml::decode_node(host).ok()?.value));
        let hash = self.root.get(CA).and_then(Node::as_str);
        ClusterFile {
            ca_cert_hash: hash.and_then(own_notation),
            hosts: hosts.collect(),
            ..ClusterFile::default()
        }
    }

    /// Returns the `provider` field, if it is present and valid.
    pub fn provider(&self) -> Option<MachineProvider> {
        Some(yaml::decode_node(self.root.get("provider")?).ok()?.value)
    }

    /// Finds the lines of a host entry. Returns `None` if the entry shares its lines with something else.
    fn place(&self, host: &Node) -> Option<Place> {
        let begin = host.span.line.checked_sub(1)?;
        let depth = self.lines.get(begin)?.find('-')?;
        let is_own = |line: &str| line.trim().is_empty() || line.len() - line.trim_start().len() > depth;
        let is_dash = self.lines.get(begin)?.trim_start().starts_with("- ");
        let after = self.lines.get(begin + 1..)?;
        let mut end = begin + 1 + after.iter().take_while(|line| is_own(line)).count();
        // Trailing empty lines belong to the next entry.
        while self.lines.get(end - 1).is_some_and(|line| line.trim().is_empty()) {
            end -= 1;
        }
        is_dash.then_some(Place { begin, end, depth })
    }

    fn field(&self, name: &str) -> Option<&Entry> {
        match &self.root.value {
            Value::Mapping(fields) => fields.iter().find(|field| field.key == name),
            _ => None,
        }
    }

    /// Returns the line of a top-level field whose key starts that line.
    fn line_of(&self, name: &str) -> Option<usize> {
        let field = self.field(name)?;
        let line = field.key_span.line.checked_sub(1)?;
        let is_alone = field.key_span.column == 1 && self.lines.get(line)?.starts_with(name);
        is_alone.then_some(line)
    }

    /// Returns the line of `hosts:`, if nothing but `[]` or a comment follows on it.
    fn head(&self) -> Option<usize> {
        let line = self.line_of("hosts")?;
        let rest = self.lines.get(line)?.split_once(':')?.1;
        let rest = rest.split_once(" #").map_or(rest, |(rest, _)| rest);
        ["", "[]"].contains(&rest.trim()).then_some(line)
    }

    fn with(&self, begin: usize, end: usize, new: &[String]) -> String {
        let (before, after) = (self.lines.iter().take(begin), self.lines.iter().skip(end));
        let new = new.iter().map(String::as_str);
        before.copied().chain(new).chain(after.copied()).map(|line| format!("{line}{}", self.end)).collect()
    }

    /// Returns the text with the field [`CA`], [`UID`] or [`NEW_UIDS`] set or, for `None`, removed. Returns `None` if the layout cannot be edited
    /// safely.
    pub fn with_identity(&self, field: &str, value: Option<&str>) -> Option<String> {
        let line: Vec<String> = value.iter().map(|value| format!("{field}: {value}")).collect();
        match self.field(field) {
            Some(_) => {
                let place = self.line_of(field)?;
                // A value may continue in the following lines.
                let continues = |line: &&&str| {
                    line.starts_with([' ', '-', ']'])
                        && !line.trim_start().starts_with(['#'])
                        && !line.starts_with("---")
                };
                let more = self.lines.iter().skip(place + 1).take_while(continues).count();
                Some(self.with(place, place + 1 + more, &line)).filter(|text| Hosts::read(text).is_some())
            }
            None => {
                let place = self.line_of("kind")? + 1;
                Some(self.with(place, place, &line))
            }
        }
    }

    /// Returns the text with these hosts appended to the list.
    pub fn add(&self, hosts: &[HostSpec]) -> Option<String> {
        let (begin, end, depth, head) = match self.all().last() {
            Some(last) => {
                let place = self.place(last)?;
                (place.end, place.end, place.depth, None)
            }
            None => {
                let head = self.head()?;
                (head, head + 1, 0, Some("hosts:".to_owned()))
            }
        };
        let items: Vec<String> = hosts.iter().map(item).collect();
        let lines = items.iter().flat_map(|item| item.lines());
        let lines = lines.map(|line| format!("{}{line}", " ".repeat(depth)));
        let lines: Vec<String> = head.into_iter().chain(lines).collect();
        Some(self.with(begin, end, &lines))
    }

    /// Returns the text with the host listed as `absent`, replacing any entry of that name. That marks a host that is
    /// leaving the cluster or does not exist yet.
    pub fn mark_absent(&self, host: &HostSpec) -> Option<String> {
        let absent = HostSpec { state: State::Absent, ..host.clone() };
        if self.names().any(|name| name == host.name) {
            Hosts::read(&self.remove(&host.name)?)?.add(&[absent])
        } else {
            self.add(&[absent])
        }
    }

    /// Returns the text without the entry of this host.
    pub fn remove(&self, name: &str) -> Option<String> {
        self.names().any(|it| it == name).then(|| self.remove_all(&BTreeSet::from([name])))?
    }

    /// Returns the text without the entries of those of these hosts that it has.
    pub fn remove_all(&self, names: &BTreeSet<&str>) -> Option<String> {
        let is_named =
            |host: &&Node| host.get("name").and_then(Node::as_str).is_some_and(|name| names.contains(name));
        let places: Vec<Place> =
            self.all().iter().filter(is_named).map(|host| self.place(host)).collect::<Option<_>>()?;
        if let Some(last) = places.last().filter(|_| places.len() == self.all().len()) {
            return Some(self.with(self.head()?, last.end, &["hosts: []".to_owned()]));
        }
        let gone: BTreeSet<usize> = places.iter().flat_map(|place| place.begin..place.end).collect();
        let kept = self.lines.iter().enumerate().filter(|(number, _)| !gone.contains(number));
        Some(kept.flat_map(|(_, line)| [*line, self.end]).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "# mine\nhosts:\n- name: a   # first\n  ssh: {address: x}\n\n- name: b\n  labels:\n    - c\n\n# end\nkubeadm: []\n";

    fn host(name: &str) -> HostSpec {
        HostSpec { name: name.into(), zone: Some("z".into()), ..HostSpec::default() }
    }

    fn edit(text: &str, change: impl FnOnce(&Hosts<'_>) -> Option<String>) -> Option<String> {
        change(&Hosts::read(text).unwrap())
    }

    #[test]
    fn only_the_lines_of_a_host_change() {
        let added = edit(FILE, |hosts| hosts.add(&[host("c")])).unwrap();
        assert_eq!(added, FILE.replace("    - c\n", "    - c\n- name: c\n  zone: z\n"));
        assert_eq!(edit(&added, |hosts| hosts.remove("c")).unwrap(), FILE);
        let without = edit(FILE, |hosts| hosts.remove("a")).unwrap();
        assert_eq!(without, FILE.replace("- name: a   # first\n  ssh: {address: x}\n", ""));
    }

    #[test]
    fn several_hosts_are_removed_at_once() {
        let three = edit(FILE, |hosts| hosts.add(&[host("c")])).unwrap();
        let without = |names: &[&str]| {
            edit(&three, |hosts| hosts.remove_all(&names.iter().copied().collect())).unwrap()
        };
        assert_eq!(without(&["a", "c", "x"]), edit(FILE, |hosts| hosts.remove("a")).unwrap());
        assert_eq!(without(&["a", "b", "c"]), "# mine\nhosts: []\n\n# end\nkubeadm: []\n");
    }

    #[test]
    fn a_list_can_become_empty_and_begin_again() {
        let empty = edit("hosts:\n- name: a\nkubeadm: []\n", |hosts| hosts.remove("a")).unwrap();
        assert_eq!(empty, "hosts: []\nkubeadm: []\n");
        let begun = edit(&empty, |hosts| hosts.add(&[host("b")])).unwrap();
        assert_eq!(begun, "hosts:\n- name: b\n  zone: z\nkubeadm: []\n");
    }

    #[test]
    fn lines_end_as_they_did_before() {
        let windows = |text: &str| text.replace('\n', "\r\n");
        for change in [|file: &Hosts<'_>| file.add(&[host("c")]), |file: &Hosts<'_>| file.remove("a")] {
            assert_eq!(edit(&windows(FILE), change).unwrap(), windows(&edit(FILE, change).unwrap()));
        }
    }

    #[test]
    fn the_file_keeps_which_cluster_it_is_of() {
        let text = "apiVersion: v1\nkind: Cluster   # mine\nhosts: []\n";
        let kept = edit(text, |file| file.with_identity(CA, Some("sha256:1"))).unwrap();
        assert_eq!(kept, "apiVersion: v1\nkind: Cluster   # mine\ncaCertHash: sha256:1\nhosts: []\n");
        assert_eq!(
            edit(&kept, |file| file.with_identity(CA, Some("sha256:2"))).unwrap(),
            kept.replace(":1", ":2")
        );
        assert_eq!(edit(&kept, |file| file.with_identity(CA, None)).unwrap(), text);
        assert_eq!(edit("{kind: Cluster, hosts: []}", |file| file.with_identity(CA, Some("sha256:1"))), None);
    }

    #[test]
    fn a_machine_that_is_not_there_yet_or_no_longer_is_absent() {
        let absent = edit(FILE, |hosts| hosts.mark_absent(&host("a"))).unwrap();
        assert!(absent.contains("- name: a\n  state: absent\n  zone: z\n"), "{absent}");
        assert_eq!(Hosts::read(&absent).unwrap().present().collect::<Vec<_>>(), ["b"]);
        let new = edit("hosts: []   # none\n", |hosts| hosts.mark_absent(&host("a"))).unwrap();
        assert_eq!(new, "hosts:\n- name: a\n  state: absent\n  zone: z\n");
    }

    #[test]
    fn what_is_on_one_line_is_left_to_people() {
        assert_eq!(edit("hosts: [{name: a}]\n", |hosts| hosts.remove("a")), None);
        assert_eq!(edit("hosts: [{name: a}]\n", |hosts| hosts.add(&[])), None);
        assert_eq!(edit(FILE, |hosts| hosts.remove("x")), None);
    }
}
