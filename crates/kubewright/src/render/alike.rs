//! Folds what many nodes have in common into one entry, so that a large cluster still fits on a screen.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;

use lifecycle::doctor::Fault;

/// Up to this many entries of a kind are shown one by one.
const FEW: usize = 5;

/// Whether the user wants every node named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    Folded,
    All,
}

/// Groups the items that have the same key, if there are more than a few. Every other item is a group of its own. Groups are in
/// the order of their first items, and none is empty.
pub fn groups<'a, T, K: Eq + Hash>(
    items: &'a [T],
    detail: Detail,
    key: impl Fn(&'a T) -> Option<K>,
) -> Vec<Vec<&'a T>> {
    let key = |item| key(item).filter(|_| detail == Detail::Folded);
    let mut counts: HashMap<K, usize> = HashMap::new();
    items.iter().filter_map(key).for_each(|key| *counts.entry(key).or_default() += 1);
    let (mut groups, mut places) = (Vec::<Vec<&T>>::new(), HashMap::new());
    for item in items {
        let common = key(item).filter(|key| counts[key] > FEW);
        match common.map(|key| *places.entry(key).or_insert(groups.len())) {
            Some(place) if place < groups.len() => groups[place].push(item),
            _ => groups.push(vec![item]),
        }
    }
    groups
}

/// Folds faults of one kind on many nodes. The first stands for them all, and comes with a sentence about the others.
pub fn faults<T>(items: &[T], detail: Detail, fault: fn(&T) -> &Fault) -> Vec<(&T, Option<String>)> {
    let kind_of = |fault: &Fault| (fault.code.0, fault.is_error());
    let mut nodes: HashMap<_, BTreeSet<&str>> = HashMap::new();
    for fault in items.iter().map(fault) {
        nodes.entry(kind_of(fault)).or_default().extend(fault.node.as_deref());
    }
    let kind = |item| {
        Some(kind_of(fault(item))).filter(|kind| fault(item).node.is_some() && nodes[kind].len() > FEW)
    };
    let fold = |group: Vec<_>| {
        let (first, others) = group.split_first()?;
        let names: BTreeSet<&str> =
            others.iter().take(3).filter_map(|item| fault(*item).node.as_deref()).collect();
        let names = Vec::from_iter(names);
        let sentence =
            format!("{} more of this kind, on {}, ...; --all shows them", others.len(), names.join(", "));
        Some((*first, (!others.is_empty()).then_some(sentence)))
    };
    groups(items, detail, kind).into_iter().filter_map(fold).collect()
}

/// Lists names, or the first few and the number of the others.
pub fn names<T: AsRef<str>>(all: &[T], detail: Detail) -> String {
    let shown: Vec<&str> =
        all.iter().take(if detail == Detail::All { all.len() } else { FEW }).map(T::as_ref).collect();
    let more = all.len() - shown.len();
    if more > 0 { format!("{} and {more} more", shown.join(", ")) } else { shown.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_faults_of_few_nodes_are_all_shown() {
        let shown = |nodes: usize| {
            let fault = |number: usize| Fault {
                code: host::Code("x"),
                part: lifecycle::doctor::Part::Pods,
                weight: lifecycle::doctor::Weight::Effect,
                node: Some(format!("n{}", number % nodes)),
                message: String::new(),
                seen: Vec::new(),
                steps: Vec::new(),
                is_slowness: false,
                fix: None,
            };
            let all: Vec<Fault> = (0..12).map(fault).collect();
            faults(&all, Detail::Folded, |fault| fault)
                .into_iter()
                .map(|(_, others)| others)
                .collect::<Vec<_>>()
        };
        assert_eq!(shown(2), vec![None; 12]);
        assert_eq!(shown(6), [Some("11 more of this kind, on n1, n2, n3, ...; --all shows them".to_owned())]);
    }

    #[test]
    fn only_what_many_have_in_common_is_folded() {
        let check = |items: &str, detail: Detail, expected: &str| {
            let items: Vec<char> = items.chars().collect();
            let found = groups(&items, detail, |item| item.is_lowercase().then_some(*item));
            let found: Vec<String> = found.into_iter().map(String::from_iter).collect();
            assert_eq!(found.join(" "), expected);
        };
        check("aaaaab", Detail::Folded, "a a a a a b");
        check("baabaaaaCCCCCC", Detail::Folded, "b aaaaaa b C C C C C C");
        check("aaaaaa", Detail::All, "a a a a a a");
        check("", Detail::Folded, "");
    }
}
