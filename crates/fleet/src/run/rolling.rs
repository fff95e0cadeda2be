//! Orders nodes for a rolling upgrade. Has no side effects.

use std::collections::BTreeMap;

/// Takes one item from each zone in turn, so that nodes that are down together are in different zones where possible.
pub(crate) fn spread<'a, T>(all: Vec<&'a T>, zone: impl Fn(&T) -> &'a str) -> Vec<&'a T> {
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let mut turns: Vec<(usize, &T)> = Vec::new();
    for one in all {
        let turn = seen.entry(zone(one)).or_default();
        turns.push((*turn, one));
        *turn += 1;
    }
    turns.sort_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, one)| one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_are_in_different_zones() {
        let check = |nodes: &[&'static str], expected: &[&str]| {
            let found = spread(nodes.iter().collect(), |node| &node[..1]);
            assert_eq!(found.into_iter().copied().collect::<Vec<_>>(), expected);
        };
        check(&["a1", "a2", "b1", "b2", "c1"], &["a1", "b1", "c1", "a2", "b2"]);
        check(&["a1", "a2"], &["a1", "a2"]);
        check(&["a1", "a2", "a3", "b1"], &["a1", "b1", "a2", "a3"]);
        check(&[], &[]);
    }
}
