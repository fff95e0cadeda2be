//! Collects the facts of a release, mostly from programs of ours that are linked with its source text.

use std::fmt::Write as _;
use std::process::Command;

use dev::components::Module;
use lab::components::CompiledModule;
use upstream::Facts;

use super::{minor_of, proof};
use crate::commands::answer;
use crate::documents::read;
use crate::error::Error;

/// The program that is linked with Kubernetes.
pub const OF_KUBERNETES: &[(&str, &str)] = &[
    ("kubernetes.go", include_str!("go/kubernetes.go")),
    ("corefile.go", include_str!("go/corefile.go")),
    ("types.go", include_str!("go/types.go")),
];
/// The program that is linked with etcd.
pub const OF_ETCD: &[(&str, &str)] = &[("etcd.go", include_str!("go/etcd.go"))];

/// Kubernetes publishes patch releases of a minor version for this many months.
const MONTHS_OF_SUPPORT: u32 = 14;

/// The facts as the source text has them. The texts are leaked, because facts are `'static`.
pub fn of_kubernetes(version: &str, source: &Module, compiled: &CompiledModule) -> Result<Facts, Error> {
    let mut release = format!("# Written by `cargo xtask upstream {version}`.\nversion {version}\n");
    _ = writeln!(release, "published {}\nmodule {}", source.published, source.sum);
    if let Some(month) = end_of_life(version, source)? {
        _ = writeln!(release, "end-of-life {month}");
    }
    _ = writeln!(release, "agnhost {}", read(&source.directory.join("test/images/agnhost/VERSION"))?.trim());
    release += &answer(Command::new(&compiled.own).arg("release"))?;
    Ok(Facts { release: release.leak(), types: answer(Command::new(&compiled.own).arg("types"))?.leak() })
}

/// The path of each field of the configuration files.
pub fn fields(compiled: &CompiledModule) -> Result<String, Error> {
    answer(Command::new(&compiled.own).arg("fields"))
}

/// The same facts, with exactly the flags that the compiled components accept, and with those of etcd.
pub fn with_accepted_flags(
    linked: &Facts,
    kubernetes: &CompiledModule,
    etcd: &CompiledModule,
) -> Result<Facts, Error> {
    let with_etcd = format!("{}\n[flags of etcd]\n{}", linked.release, answer(&mut Command::new(&etcd.own))?);
    let mut sections = Vec::new();
    for section in with_etcd.split("\n\n") {
        let (title, lines) = section.split_once('\n').unwrap_or_default();
        let Some(name) = title.strip_prefix("[flags of ").and_then(|rest| rest.strip_suffix(']')) else {
            sections.push(section.to_owned());
            continue;
        };
        let programs = if name == "etcd" { &etcd.programs } else { &kubernetes.programs };
        sections.push(format!(
            "{title}\n{}",
            proof::accepted_flags(&programs.join(name), lines.lines())?.join("\n")
        ));
    }
    Ok(Facts { release: (sections.join("\n\n") + "\n").leak(), ..*linked })
}

/// The last month with patch releases, such as `2027-10`. A candidate has none yet.
fn end_of_life(version: &str, source: &Module) -> Result<Option<String>, Error> {
    let Some(minor) = minor_of(version).filter(|_| !version.contains('-')) else { return Ok(None) };
    let first = format!("v1.{minor}.0");
    let known = upstream::RELEASES.iter().find(|facts| minor_of(facts.version()) == Some(minor));
    Ok(match known.map(|facts| facts.value("end-of-life")) {
        _ if version == first => months_later(&source.published, MONTHS_OF_SUPPORT),
        Some(month) if !month.is_empty() => Some(month.to_owned()),
        _ => {
            months_later(&lab::components::Project::Kubernetes.download(&first)?.published, MONTHS_OF_SUPPORT)
        }
    })
}

fn months_later(day: &str, months: u32) -> Option<String> {
    let mut numbers = day.split('-').map(str::parse::<u32>);
    let month = numbers.next()?.ok()? * 12 + numbers.next()?.ok()? - 1 + months;
    Some(format!("{}-{:02}", month / 12, month % 12 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn support_ends_fourteen_months_after_the_first_release() {
        assert_eq!(months_later("2025-08-27", MONTHS_OF_SUPPORT).as_deref(), Some("2026-10"));
        assert_eq!(months_later("2025-12-17", MONTHS_OF_SUPPORT).as_deref(), Some("2027-02"));
        assert_eq!(months_later("2025-10-01", MONTHS_OF_SUPPORT).as_deref(), Some("2026-12"));
        assert_eq!(months_later("", MONTHS_OF_SUPPORT), None);
    }
}
