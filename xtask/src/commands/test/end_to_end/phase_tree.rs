//! Reads the phases of an operation from the program's help text. Has no side effects.

/// Returns the phases without subphases, each as its command words, in the order in which the operation runs them.
pub fn leaf_phases(help: &str) -> Vec<Vec<&str>> {
    let lines = help.lines().skip_while(|line| *line != "```").skip(1).take_while(|line| *line != "```");
    let mut parent = "";
    let mut leaves: Vec<Vec<&str>> = Vec::new();
    for word in lines.filter_map(|line| line.split_ascii_whitespace().next()) {
        match word.strip_prefix('/') {
            Some(child) => {
                leaves.retain(|phase| *phase != [parent]);
                leaves.push(vec![parent, child]);
            }
            None => {
                parent = word;
                leaves.push(vec![word]);
            }
        }
    }
    leaves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_are_replaced_by_their_children() {
        let help = "executes the following phases:\n```\npreflight   Check\ncerts       Make\n  /ca         Make\n  \
                    /sa         Make\nkubelet     Start\n```\n\nFlags:\n  --x\n";
        assert_eq!(
            leaf_phases(help),
            [vec!["preflight"], vec!["certs", "ca"], vec!["certs", "sa"], vec!["kubelet"]]
        );
        assert!(leaf_phases("no list").is_empty());
    }
}
