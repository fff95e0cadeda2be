//! `upgrade diff`: how static Pods would change.

use std::ops::Range;

use cluster::api::validate_mixed_arguments;
use kubeadm::upgrade::{DiffRequest, ManifestDiff};
use similar::algorithms::{Capture, Compact, Replace, myers};
use similar::group_diff_ops;

use super::failure;
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render;

pub fn run(command: &Command<'_>, typed: &[&str]) -> Result<(), Failure> {
    validate_mixed_arguments(typed).map_err(|e| Failure::of(&e))?;
    let flags = &command.invocation.flags;
    let request = DiffRequest {
        config: Some(flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(Into::into),
        version: command.invocation.positionals.first().cloned(),
        kubeconfig: flags.string(names::KUBECONFIG).into(),
        context_lines: flags
            .changed(names::CONTEXT_LINES)
            .then(|| usize::try_from(flags.int(names::CONTEXT_LINES)).unwrap_or_default()),
    };
    let found = wait(kubeadm::upgrade::diff(command.context, &request))?.map_err(|e| failure(&e))?;
    render::print(&found.iter().map(unified).collect::<String>());
    Ok(())
}

fn unified(diff: &ManifestDiff) -> String {
    let lines = |text| str::split_inclusive(text, '\n').collect::<Vec<_>>();
    let (old, new) = (&lines(&diff.current)[..], &lines(&diff.new)[..]);
    // Call Myers directly: the library's own unified output would link four more algorithms into the program.
    let mut changes = Compact::new(Replace::new(Capture::new()), old, new);
    let Ok(()) = myers::diff(&mut changes, old, 0..old.len(), new, 0..new.len());
    let changes = changes.into_inner().into_inner().into_ops();
    let mut text = String::new();
    for hunk in group_diff_ops(changes, diff.context_lines) {
        let (Some(first), Some(last)) = (hunk.first(), hunk.last()) else { continue };
        if text.is_empty() {
            text = format!("--- {}\n+++ new manifest\n", diff.path);
        }
        let removed = span(first.old_range().start..last.old_range().end);
        let added = span(first.new_range().start..last.new_range().end);
        text += &format!("@@ -{removed} +{added} @@\n");
        for line in hunk.iter().flat_map(|change| change.iter_changes(old, new)) {
            text += &format!("{}{}\n", line.tag(), line.value().trim_end_matches('\n'));
        }
    }
    text
}

/// Formats a line range for the header of a hunk.
fn span(lines: Range<usize>) -> String {
    match lines.len() {
        0 => format!("{},0", lines.start),
        1 => format!("{}", lines.start + 1),
        several => format!("{},{several}", lines.start + 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_have_the_form_that_patch_reads() {
        let check = |new: &str, context_lines: usize, expected: &str| {
            let (path, current) = ("/m/x.yaml".into(), "a\nb\nc\n".into());
            let diff = unified(&ManifestDiff { path, current, new: new.into(), context_lines });
            assert_eq!(diff.strip_prefix("--- /m/x.yaml\n+++ new manifest\n").unwrap_or_default(), expected);
        };
        check("a\nB\nc\n", 1, "@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n");
        check("a\nb\nc\n", 1, "");
        check("a\nc\nd\n", 0, "@@ -2 +1,0 @@\n-b\n@@ -3,0 +3 @@\n+d\n");
    }
}
