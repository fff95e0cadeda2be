//! Which phases of an operation run.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/phases/workflow`.

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

/// A phase name that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("invalid phase name: {name}")]
pub struct UnknownPhase {
    pub name: String,
    /// All valid phase names.
    known: &'static [&'static str],
}

impl Explain for UnknownPhase {
    fn code(&self) -> Code {
        Code("phase.unknown")
    }

    fn help(&self) -> Option<String> {
        Some(match host::nearest(&self.name, self.known.iter().copied()) {
            Some(meant) => format!("did you mean {meant}?"),
            None => format!("the phases are: {}", self.known.join(", ")),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

/// A selected phase depends on phases that are not selected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unresolved dependencies:\n\tmissing [{}] phase(s) needed by {phase:?} phase", .missing.join(" "))]
pub struct MissingPhases {
    pub phase: &'static str,
    /// The dependencies that are not selected.
    pub missing: Vec<&'static str>,
}

impl Explain for MissingPhases {
    fn code(&self) -> Code {
        Code("phase.needs-others")
    }

    fn help(&self) -> Option<String> {
        Some(format!("skip {} as well, or do not skip the phases that it needs", self.phase))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

/// The phases that run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    only: Option<String>,
    skipped: Vec<String>,
}

impl Selection {
    /// Every phase.
    pub fn everything() -> Self {
        Self { only: None, skipped: Vec::new() }
    }

    /// All phases but some. `all` lists every phase, parents as `certs`, children as `certs/ca`.
    pub fn all_but(skipped: &[String], all: &'static [&'static str]) -> Result<Self, UnknownPhase> {
        match skipped.iter().find(|name| !all.contains(&name.as_str())) {
            Some(unknown) => Err(UnknownPhase { name: unknown.clone(), known: all }),
            None => Ok(Self { only: None, skipped: skipped.to_vec() }),
        }
    }

    /// One phase, with its children.
    pub fn only(phase: &str) -> Self {
        Self { only: Some(phase.trim_end_matches("/all").to_owned()), skipped: Vec::new() }
    }

    /// The same selection without a phase.
    pub fn without(mut self, phase: &str) -> Self {
        self.skipped.push(phase.into());
        self
    }

    /// Whether a phase runs.
    pub fn includes(&self, phase: &str) -> bool {
        let within =
            |outer: &str| phase == outer || phase.strip_prefix(outer).is_some_and(|r| r.starts_with('/'));
        self.only.as_deref().is_none_or(within) && !self.skipped.iter().any(|skipped| within(skipped))
    }

    /// Fails if `phase` is selected and any of the `needed` phases is not.
    pub fn require(&self, phase: &'static str, needed: &[&'static str]) -> Result<(), MissingPhases> {
        let missing: Vec<_> = needed.iter().copied().filter(|needed| !self.includes(needed)).collect();
        if missing.is_empty() || !self.includes(phase) {
            Ok(())
        } else {
            Err(MissingPhases { phase, missing })
        }
    }

    /// Whether the whole operation is run rather than one phase.
    pub fn is_whole(&self) -> bool {
        self.only.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &[&str] = &["certs", "certs/ca", "certs/sa", "certs-more"];

    #[test]
    fn skipping_a_parent_skips_its_children() {
        let selection = Selection::all_but(&["certs".into()], ALL).unwrap();
        assert!(!selection.includes("certs") && !selection.includes("certs/ca"));
        assert!(selection.includes("certs-more"));
    }

    #[test]
    fn one_phase_runs_with_its_children_alone() {
        let selection = Selection::only("certs/all");
        assert!(selection.includes("certs/ca") && selection.includes("certs/sa"));
        assert!(!selection.includes("certs-more"));
        assert!(Selection::only("certs/ca").includes("certs/ca"));
        assert!(!Selection::only("certs/ca").includes("certs/sa"));
    }

    #[test]
    fn a_phase_needs_the_phases_that_it_goes_by() {
        let check = |selection: Selection, expected: Result<(), &str>| {
            let found = selection.require("certs-more", &["certs/ca", "certs/sa"]);
            assert_eq!(found.map_err(|e| e.to_string()), expected.map_err(str::to_owned));
        };
        let missing = |names: &str| {
            format!("unresolved dependencies:\n\tmissing [{names}] phase(s) needed by \"certs-more\" phase")
        };
        let all_but = |skipped: &[&str]| {
            let skipped: Vec<String> = skipped.iter().map(|name| (*name).to_owned()).collect();
            Selection::all_but(&skipped, ALL).unwrap()
        };
        check(all_but(&[]), Ok(()));
        check(all_but(&["certs", "certs-more"]), Ok(()));
        check(all_but(&["certs/sa"]), Err(&missing("certs/sa")));
        check(Selection::only("certs-more"), Err(&missing("certs/ca certs/sa")));
    }

    #[test]
    fn an_unknown_name_is_refused() {
        let unknown = Selection::all_but(&["nonsense".into()], ALL).unwrap_err();
        assert_eq!(unknown.to_string(), "invalid phase name: nonsense");
        assert_eq!(unknown.help().as_deref(), Some("the phases are: certs, certs/ca, certs/sa, certs-more"));
        let misspelled = Selection::all_but(&["cert/sa".into()], ALL).unwrap_err();
        assert_eq!(misspelled.help().as_deref(), Some("did you mean certs/sa?"));
    }
}
