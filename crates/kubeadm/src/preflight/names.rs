//! The names by which users select checks, and the error codes of their findings.

use host::Code;

use super::{Check, check, extra, image_pull, objection, unworkable, upgrade_check};
use crate::context::finding::{CheckName, Finding, Severity};

/// A kind of check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kind {
    /// The name of the check. If it ends with a dash, the checked port, program, service or path is appended. In a path,
    /// every slash becomes a dash, including the first.
    pub name: &'static str,
    /// The error code of its findings.
    pub code: Code,
}

/// Gives each check of a family its kind, and lists the kinds of the family in `KINDS`. Checks after `inner` are of another family.
macro_rules! kinds {
    ($family:ident { $($check:ident: $name:literal, $code:expr;)* } $(inner $($inner:ident),*)?) => {
        impl $family {
            /// The name and the error code of the check.
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$check { .. } => Kind { name: $name, code: $code },)*
                    $($(Self::$inner(check) => check.kind(),)*)?
                }
            }
        }

        pub(super) const KINDS: &[Kind] = &[$(Kind { name: $name, code: $code }),*];
    };
}

pub(super) use kinds;

const FAMILIES: &[&[Kind]] = &[
    check::KINDS,
    &[image_pull::KIND],
    extra::KINDS,
    unworkable::KINDS,
    objection::KINDS,
    upgrade_check::KINDS,
];

pub(super) fn all_kinds() -> impl Iterator<Item = Kind> {
    FAMILIES.iter().copied().flatten().copied()
}

impl Kind {
    /// An error finding of a check of this kind.
    pub(crate) fn finding(self, message: String) -> Finding {
        Finding {
            check: CheckName(self.name.to_owned()),
            code: self.code,
            severity: Severity::Error,
            message,
            cause: None,
            remedy: None,
        }
    }

    /// Whether this is the kind of the check with this name. Case does not matter.
    fn has(self, name: &str) -> bool {
        let kind = self.name;
        if kind.ends_with('-') {
            name.len() > kind.len() && name.get(..kind.len()).is_some_and(|n| n.eq_ignore_ascii_case(kind))
        } else {
            name.eq_ignore_ascii_case(kind)
        }
    }
}

/// The error code of the check with this name, if there is one. Case does not matter.
pub fn code_of(name: &str) -> Option<Code> {
    all_kinds().find(|kind| kind.has(name)).map(|kind| kind.code)
}

/// A suggestion for a misspelled name, from the names of `checks` and of all other kinds.
pub fn nearest(name: &str, checks: &[Check]) -> Option<String> {
    let here: Vec<String> = checks.iter().map(|check| check.name().0).collect();
    let plain = all_kinds().map(|kind| kind.name).filter(|kind| !kind.ends_with('-'));
    host::nearest(name, here.iter().map(String::as_str).chain(plain)).map(str::to_owned)
}
