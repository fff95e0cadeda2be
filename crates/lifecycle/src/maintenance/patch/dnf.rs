//! What dnf would update. It prints tables, and says less than apt.

use host::commands::Output;
use host::service::Query;
use host::{HostError, Observe};

use super::Update;

/// Only `check-update` leaves out what the plugin versionlock holds.
pub(super) fn installable(host: &dyn Observe) -> Result<Vec<Update>, HostError> {
    const HAS_UPDATES: i32 = 100;
    let answer = host.query(Query::DnfUpdates)?;
    if answer.success || answer.code == Some(HAS_UPDATES) {
        return Ok(parse_checked(&answer.stdout));
    }
    Err(failure("dnf check-update", answer))
}

/// The version of an installed package, without epoch and release.
pub(super) fn installed_version(host: &dyn Observe, name: &str) -> Result<String, HostError> {
    let answer = host.query(Query::RpmPackages(&[name]))?;
    let version = answer.stdout.lines().find_map(|line| Some(line.split_once('\t')?.1.to_owned()));
    version.ok_or_else(|| failure(&format!("rpm --query {name}"), answer))
}

/// Tries `dnf upgrade` with these arguments, and returns the packages that it would leave out because of their dependencies.
pub(super) fn skipped(host: &dyn Observe, words: &[String]) -> Result<Vec<String>, HostError> {
    let answer = host.query(Query::DnfUpgradeTrial(words))?;
    // A transaction that was declined has the same status as an error, but only it has a summary. If dnf 5 skips all updates, it
    // prints their table without a summary, and succeeds.
    let table = match answer.stdout.split_once("\nTransaction Summary") {
        Some((table, _)) => table,
        None if answer.success => &answer.stdout,
        None => return Err(failure(&format!("dnf upgrade {}", words.join(" ")), answer)),
    };
    // A row begins with a space. An older update of a skipped package may be in both parts.
    let names = |part: &str| -> Vec<String> {
        part.lines().filter_map(|line| line.strip_prefix(' ')?.split(' ').next()).map(Into::into).collect()
    };
    let (changed, left_out) = table.split_once("\nSkipping ").unwrap_or((table, ""));
    let changed_names = names(changed);
    Ok(names(left_out).into_iter().filter(|name| !changed_names.contains(name)).collect())
}

fn failure(command: &str, answer: Output) -> HostError {
    let stderr = answer.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    HostError::Failed { command: command.into(), status: answer.status, stderr }
}

/// `check-update` prints `NAME.ARCHITECTURE VERSION REPOSITORY`, in two lines if the name is long. A second table lists the
/// packages that take the place of others.
pub(super) fn parse_checked(text: &str) -> Vec<Update> {
    let words: Vec<&str> = text.split_whitespace().take_while(|word| *word != "Obsoleting").collect();
    let update = |pair: &[&str]| {
        let [package, version] = pair else { return None };
        let (name, _) = package
            .rsplit_once('.')
            .filter(|_| version.starts_with(|c: char| c.is_ascii_digit()) && version.contains('-'))?;
        Some(Update { name: name.into(), from: None, to: (*version).into() })
    };
    words.windows(2).filter_map(update).collect()
}
