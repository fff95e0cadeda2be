//! Decides what happens to the Corefile of an installed CoreDNS.
//!
//! A default Corefile of any version is replaced by the newest default. A customized one is kept. Corresponds
//! to `createCoreDNSAddon` of upstream `cmd/kubeadm/app/phases/addons/dns` and to
//! `coredns/corefile-migration`. Of the latter only the comparison with the defaults is needed, because no
//! version since CoreDNS 1.8.0 requires a change.

use super::corefile_versions::{Migration, MigrationError};

/// What to do with an existing Corefile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorefilePlan {
    /// Replace it with the default.
    Replace,
    /// Keep it.
    Retain,
}

/// An installed CoreDNS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExistingCoreDns<'a> {
    pub corefile: &'a str,
    /// The tag of its image; empty if it has no Deployment.
    pub version: &'a str,
}

/// Decides what to do with an existing Corefile when CoreDNS moves to another version.
pub fn plan_corefile(
    existing: Option<ExistingCoreDns<'_>>,
    migration: &Migration,
) -> Result<CorefilePlan, MigrationError> {
    let Some(ExistingCoreDns { corefile, version }) = existing else { return Ok(CorefilePlan::Replace) };
    // DIFFERS: kubeadm refuses to upgrade a cluster without CoreDNS.
    let way = if version.is_empty() { Vec::new() } else { migration.way_from(version)? };
    if corefile.is_empty() || is_default(corefile, migration) {
        return Ok(CorefilePlan::Replace);
    }
    match way.first() {
        Some(start) if migration.is_outdated(start) => {
            Err(MigrationError::TooOld { version: version.to_owned() })
        }
        _ => Ok(CorefilePlan::Retain),
    }
}

/// The plugins and plugin options in a Corefile that the newer CoreDNS is not known to support.
pub fn unsupported_plugins(
    existing: ExistingCoreDns<'_>,
    migration: &Migration,
) -> Result<Vec<String>, MigrationError> {
    let ExistingCoreDns { corefile, version } = existing;
    let steps = migration.way_from(version)?.into_iter().skip(1).filter(|step| !migration.is_outdated(step));
    let servers = parse(corefile).unwrap_or_default();
    let plugins: Vec<&Line> = servers.iter().flat_map(|server| &server.block).collect();
    let first = |line: &Line| line.words.first().cloned().unwrap_or_default();
    let notices = steps.flat_map(|step| {
        plugins.iter().flat_map(move |plugin| {
            let name = first(plugin);
            let Some(known) = migration.options(step, &name) else {
                return vec![format!("Plugin \"{name}\" is unsupported by this migration tool in {step}.")];
            };
            let unknown = plugin.block.iter().map(first).filter(|option| !known.include(option));
            let notice = |option| {
                format!("Option \"{option}\" in plugin \"{name}\" is unsupported by this migration tool in {step}.")
            };
            unknown.map(notice).collect()
        })
    });
    Ok(notices.collect())
}

/// Whether a Corefile is equivalent to one of the defaults, ignoring order.
fn is_default(corefile: &str, migration: &Migration) -> bool {
    let Some(lines) = parse(corefile) else { return false };
    let says_same = |default: String| parse(&default).is_some_and(|default| matches_all(&lines, &default));
    lines.is_empty() || migration.defaults().any(says_same)
}

/// A line of a Corefile and the block that follows it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Line {
    words: Vec<String>,
    block: Vec<Line>,
}

/// No default nests blocks this deeply. Without a limit, a Corefile that fits into a ConfigMap could overflow
/// the stack.
const TOO_DEEP: usize = 8;

/// Reads lines, words and blocks. A block opens at the end of a line and closes at the start of one. Returns
/// `None` if blocks are nested too deeply.
fn parse(text: &str) -> Option<Vec<Line>> {
    let mut open: Vec<Vec<Line>> = vec![Vec::new()];
    for line in text.lines() {
        let mut words: Vec<&str> =
            line.split_whitespace().take_while(|word| !word.starts_with('#')).collect();
        if words.first() == Some(&"}") {
            close(&mut open);
            words.remove(0);
        }
        let opens = words.last() == Some(&"{");
        words.truncate(words.len() - usize::from(opens));
        push(&mut open, words.into_iter().map(|word| word.trim_matches('"').to_owned()).collect());
        if opens {
            open.push(Vec::new());
        }
        if open.len() > TOO_DEEP {
            return None;
        }
    }
    while open.len() > 1 {
        close(&mut open);
    }
    open.pop()
}

fn push(open: &mut [Vec<Line>], words: Vec<String>) {
    if let Some(lines) = open.last_mut().filter(|_| !words.is_empty()) {
        lines.push(Line { words, block: Vec::new() });
    }
}

/// Closes the innermost block and attaches it to the line before it.
fn close(open: &mut Vec<Vec<Line>>) {
    if open.len() > 1 {
        let block = open.pop().unwrap_or_default();
        if let Some(line) = open.last_mut().and_then(|lines| lines.last_mut()) {
            line.block = block;
        }
    }
}

fn matches_all(lines: &[Line], defaults: &[Line]) -> bool {
    lines.len() == defaults.len()
        && lines.iter().all(|line| {
            let default = defaults.iter().find(|default| words_match(&line.words, &default.words));
            default.is_some_and(|default| matches_all(&line.block, &default.block))
        })
}

fn words_match(words: &[String], default: &[String]) -> bool {
    for (index, expected) in default.iter().enumerate() {
        match expected.as_str() {
            "***" => return true,
            "*" => {}
            expected if words.get(index).map(String::as_str) == Some(expected) => {}
            _ => return false,
        }
    }
    words.len() == default.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::release::Release;

    fn migration() -> Migration {
        Migration::to_default_of(Release::nearest(37))
    }

    #[test]
    fn plugins_that_nobody_knows_are_named() {
        let corefile =
            ".:53 {\n  errors\n  whoami\n  forward . /etc/resolv.conf {\n    policy random\n  }\n}\n";
        let found = |corefile, version| {
            unsupported_plugins(ExistingCoreDns { corefile, version }, &migration()).unwrap()
        };
        let notice =
            |what: &str, version: &str| format!("{what} is unsupported by this migration tool in {version}.");
        let plugin = "Plugin \"whoami\"";
        assert_eq!(found(corefile, "v1.14.3"), [notice(plugin, "1.14.4"), notice(plugin, "1.14.6")]);
        assert_eq!(found(corefile, "v1.14.6"), [""; 0]);
        let corefile = ".:53 {\n  hosts {\n    10.0.0.1 a\n    fallthrough\n    inline\n  }\n}\n";
        assert_eq!(found(corefile, "1.14.4"), [notice("Option \"inline\" in plugin \"hosts\"", "1.14.6")]);
    }

    const PLAIN: &str = ".:53 {
    errors # of every kind
    health {
       lameduck 5s
    }
    ready
    kubernetes corp.example in-addr.arpa ip6.arpa {
       ttl 30
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
    }
    forward . /etc/resolv.conf {
       max_concurrent 1000
    }
    prometheus :9153
    cache 30
    loop
    reload
    loadbalance
}
";

    #[track_caller]
    fn check(corefile: &str, version: &str, expected: Result<CorefilePlan, &str>) {
        let plan = plan_corefile(Some(ExistingCoreDns { corefile, version }), &migration());
        assert_eq!(
            plan.map_err(|error| error.to_string()),
            expected.map_err(String::from),
            "{version}: {corefile}"
        );
    }

    #[test]
    fn a_new_cluster_gets_the_default() {
        assert_eq!(plan_corefile(None, &migration()), Ok(CorefilePlan::Replace));
        check("", "v1.14.6", Ok(CorefilePlan::Replace));
    }

    #[test]
    fn an_old_default_is_replaced_whatever_its_order_and_domain() {
        check(PLAIN, "v1.12.1", Ok(CorefilePlan::Replace));
        check(PLAIN, "", Ok(CorefilePlan::Replace));
        check(PLAIN, "1.6.7", Ok(CorefilePlan::Replace));
        check("# nothing\n", "", Ok(CorefilePlan::Replace));
        check(&PLAIN.replace("loop", "\"loop\""), "", Ok(CorefilePlan::Replace));
        check(&PLAIN.replace(".:53 {", ".:53\n{"), "", Ok(CorefilePlan::Replace));
    }

    #[test]
    fn a_changed_corefile_stays() {
        for changed in [
            PLAIN.replace("loop\n", ""),
            PLAIN.replace("cache 30", "cache 31"),
            PLAIN.replace("cache 30", "cache 30 {\n disable success x\n}"),
            PLAIN.replace("errors #", "errors \"\" #"),
            PLAIN.replace("health {\n       lameduck 5s\n    }", "health { lameduck 5s }"),
            PLAIN.replace("/etc/resolv.conf", "8.8.8.8 1.1.1.1"),
            PLAIN.replace("ttl 30", "ttl 30\n       noendpoints"),
            format!("{PLAIN}\nexample.org {{\n    forward . 10.0.0.1\n}}\n"),
            "unreadable { { }".to_owned(),
            "a {\n".repeat(200_000),
        ] {
            check(&changed, "v1.13.1", Ok(CorefilePlan::Retain));
            check(&changed, "v1.14.6", Ok(CorefilePlan::Retain));
        }
    }

    #[test]
    fn a_version_that_nobody_knows_is_an_error() {
        check(PLAIN, "v1.99.0", Err("start version '1.99.0' not supported"));
    }

    #[test]
    fn nobody_goes_back_to_an_older_version() {
        let existing = ExistingCoreDns { corefile: PLAIN, version: "v1.14.6" };
        let error = plan_corefile(Some(existing), &Migration { target: "v1.13.1".into(), ..migration() })
            .unwrap_err();
        assert_eq!(error.to_string(), "cannot migrate up to '1.13.1' from '1.14.6'");
    }

    #[test]
    fn a_changed_corefile_of_old_is_an_error() {
        let changed = PLAIN.replace("cache 30", "cache 31");
        let existing = ExistingCoreDns { corefile: &changed, version: "1.6.5" };
        let error = plan_corefile(Some(existing), &migration()).unwrap_err();
        assert_eq!(error, MigrationError::TooOld { version: "1.6.5".into() });
    }
}
