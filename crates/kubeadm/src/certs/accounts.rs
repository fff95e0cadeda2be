//! Whether the owner of a home directory may still log in. A locked or expired account gets no new credentials.
//!
//! A locked password alone says little. Cloud images lock that of the administrator, who logs in with an SSH key, and `useradd` sets
//! none. Users of a directory service are in no local table, so nothing is known against them.

use std::path::Path;

use host::{Diagnostic, HostError, Observe, Secret};

use crate::Context;

/// Accounts with a lower ID belong to services, which work without a shell or a password.
const FIRST_PERSON: u32 = 1000;
/// The shells that refuse a login.
const NO_SHELLS: [&str; 2] = ["nologin", "false"];
const SECONDS_OF_DAY: i64 = 24 * 60 * 60;

/// An entry of `/etc/passwd`.
struct Account<'a> {
    name: &'a str,
    id: u32,
    home: &'a Path,
    shell: &'a Path,
}

/// Says why a file in `home` that belongs to the user ID `owner` must get no credentials. Returns `None` if nothing speaks against it.
pub(super) fn lockout(context: Context<'_>, home: &Path, owner: u32) -> Option<String> {
    try_lockout(context, home, owner).unwrap_or_else(|error| {
        Some(format!("its owner's account may be locked: {}", Diagnostic::of(&error).one_line()))
    })
}

fn try_lockout(context: Context<'_>, home: &Path, owner: u32) -> Result<Option<String>, HostError> {
    let passwd = table(context.host, "/etc/passwd")?;
    let accounts: Vec<Account<'_>> = passwd.expose().lines().filter_map(Account::parse).collect();
    // `sudo cp` leaves the file to root, and then only the directory shows whose it is.
    let account = match owner {
        0 => accounts.iter().find(|it| it.home == home),
        _ => accounts.iter().find(|it| it.id == owner),
    };
    // Root can read the original, and the caller of `sudo` has just logged in.
    let is_in_doubt =
        |it: &&Account<'_>| it.id != 0 && context.environment.sudo_user.as_deref() != Some(it.name);
    let Some(account) = account.filter(is_in_doubt) else { return Ok(None) };
    let shadow = table(context.host, "/etc/shadow")?;
    let mut entries = shadow.expose().lines().map(|line| line.split(':').collect::<Vec<_>>());
    let entry = entries.find(|fields| fields.first() == Some(&account.name)).unwrap_or_default();
    let state = if is_expired(&entry, context.clock.now().as_second() / SECONDS_OF_DAY) {
        "has expired"
    } else if account.id >= FIRST_PERSON && account.is_locked(context.host, &entry)? {
        "is locked"
    } else {
        return Ok(None);
    };
    Ok(Some(format!("the account {} {state}", account.name)))
}

fn table(host: &dyn Observe, path: &str) -> Result<Secret<String>, HostError> {
    let content = Secret::new(host.read(Path::new(path))?.unwrap_or_default());
    Ok(Secret::new(host::text::lossy(content.expose())))
}

/// Whether an entry of `/etc/shadow` has passed its last day, or the last day on which its expired password could be changed.
fn is_expired(entry: &[&str], today: i64) -> bool {
    let days = |field: usize| entry.get(field)?.parse::<u32>().ok().map(i64::from);
    // A last change on day 0 only asks for a new password.
    let inactive_after = || Some(days(2).filter(|changed| *changed > 0)? + days(4)? + days(6)?);
    days(7).is_some_and(|expiry| today >= expiry) || inactive_after().is_some_and(|last| today > last)
}

impl<'a> Account<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let [name, _, id, _, _, home, shell] = line.split(':').collect::<Vec<_>>()[..] else { return None };
        Some(Self { name, id: id.parse().ok()?, home: Path::new(home), shell: Path::new(shell) })
    }

    /// Whether the account has no shell, or somebody has locked its password and it has no SSH key to log in with.
    fn is_locked(&self, host: &dyn Observe, shadow_entry: &[&str]) -> Result<bool, HostError> {
        if NO_SHELLS.iter().any(|shell| self.shell.ends_with(shell)) {
            return Ok(true);
        }
        let locked = shadow_entry.get(1).and_then(|password| password.strip_prefix('!'));
        if locked.is_none_or(|hash| hash.trim_matches(['!', '*']).is_empty()) {
            return Ok(false);
        }
        let keys = host.info(&self.home.join(".ssh/authorized_keys"))?;
        Ok(keys.is_none_or(|info| info.size == 0))
    }
}
