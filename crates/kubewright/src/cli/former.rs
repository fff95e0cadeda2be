//! Names of commands from earlier releases of kubeadm, which old scripts still use.

use super::{CalledAs, Difference};

/// Each former command path with its current one.
const FORMER: [([&str; 2], &[&str]); 3] = [
    (["alpha", "phase"], &["init", "phase"]),
    (["alpha", "certs"], &["certs"]),
    (["alpha", "kubeconfig"], &["kubeconfig"]),
];

/// Replaces a former command name with the current one, and returns a notice. Under the name `kubeadm`, former names are
/// unknown, as they are to kubeadm.
pub(super) fn renewed(called_as: CalledAs, arguments: Vec<&str>) -> (Vec<&str>, Option<String>) {
    let former = FORMER.iter().find(|(former, _)| arguments.starts_with(former));
    let Some((former, present)) = former.filter(|_| called_as.does(Difference::KnowsFormerCommands)) else {
        return (arguments, None);
    };
    let notice = format!("`{}` has moved: use `{}`", former.join(" "), present.join(" "));
    let rest = arguments.iter().skip(former.len());
    (present.iter().chain(rest).copied().collect(), Some(notice))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_names_lead_to_present_ones() {
        let check = |called_as, line: &str, expected: &str, notice: Option<&str>| {
            let (words, told) = renewed(called_as, line.split(' ').collect());
            assert_eq!((words.join(" ").as_str(), told.as_deref()), (expected, notice));
        };
        let moved = Some("`alpha phase` has moved: use `init phase`");
        check(CalledAs::Kubewright, "alpha phase certs ca", "init phase certs ca", moved);
        check(CalledAs::Kubeadm, "alpha phase certs ca", "alpha phase certs ca", None);
        check(CalledAs::Kubewright, "alpha selfhosting pivot", "alpha selfhosting pivot", None);
    }
}
