//! Compares our images with those that upstream kubeadm asks for.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use super::super::ComponentsError;
use super::super::release::Release;
use super::super::workspace::answer;

/// The release's own kubeadm installs different images than the table of releases gives.
#[derive(Debug, thiserror::Error)]
#[error("the reference kubeadm v{kubernetes} installs {wanted}, where Kubewright installs {made}")]
pub struct OtherImages {
    pub kubernetes: String,
    /// The images that kubeadm has and we don't.
    pub wanted: String,
    /// The images that we have and kubeadm doesn't.
    pub made: String,
}

/// Checks that these are exactly the images that kubeadm installs.
pub(super) fn require_images(
    kubeadm: &Path,
    release: &Release,
    made: &[String],
) -> Result<(), ComponentsError> {
    let mut list = Command::new(kubeadm);
    list.args(["config", "images", "list", "--kubernetes-version", &release.tag()]);
    compare(release, &answer(&mut list)?, made.iter().map(String::as_str))?;
    Ok(())
}

fn compare<'a>(
    release: &Release,
    listed: &str,
    made: impl Iterator<Item = &'a str>,
) -> Result<(), OtherImages> {
    let (wanted, made): (BTreeSet<_>, BTreeSet<_>) = (listed.lines().collect(), made.collect());
    if wanted == made {
        return Ok(());
    }
    let without = |one: &BTreeSet<&str>, other| {
        let rest: Vec<_> = one.difference(other).copied().collect();
        if rest.is_empty() { "nothing else".to_owned() } else { rest.join(", ") }
    };
    Err(OtherImages {
        kubernetes: release.kubernetes.clone().into_owned(),
        wanted: without(&wanted, &made),
        made: without(&made, &wanted),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(listed: &str, made: &[&str], expected: Option<(&str, &str)>) {
        let release = Release::find("v1.37.0").expect("a row");
        let difference = compare(&release, listed, made.iter().copied()).err();
        let difference = difference.as_ref().map(|error| (error.wanted.as_str(), error.made.as_str()));
        assert_eq!(difference, expected);
    }

    #[test]
    fn the_same_images_in_another_order_are_accepted() {
        check("a:1\nb:2\n", &["b:2", "a:1"], None);
    }

    #[test]
    fn a_difference_shows_both_sides() {
        check("a:1\nb:2\n", &["a:1", "b:3"], Some(("b:2", "b:3")));
        check("a:1\nb:2\n", &["a:1"], Some(("b:2", "nothing else")));
        check("a:1\n", &["a:1", "b:3"], Some(("nothing else", "b:3")));
    }
}
