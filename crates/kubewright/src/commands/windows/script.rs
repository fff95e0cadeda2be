//! `windows script`: prints PowerShell that downloads Kubewright and a bundle, and prepares or upgrades a Windows machine.

use cluster::api::login::has_login;
use cluster::api::version::KubernetesVersion;
use host::Code;
use kubeadm::actions::bundled::Pin;

use crate::cli::task::Script;
use crate::cli::{Flags, names};
use crate::commands::bundle::file_name_for;
use crate::commands::{Command, Failure};
use crate::render;

/// The part that both scripts share. It reads `$From`, `$Bundle` and `$SumsDigest`.
const DOWNLOAD: &str = include_str!("script/download.ps1");
const PREPARE: &str = include_str!("script/prepare.ps1");
const UPGRADE: &str = include_str!("script/upgrade.ps1");

/// Prints the script that the command names.
pub fn run(command: &Command<'_>, which: Script) -> Result<(), Failure> {
    render::print(&script(which, &command.invocation.flags)?);
    Ok(())
}

fn script(which: Script, flags: &Flags) -> Result<String, Failure> {
    let (purpose, ending) = match which {
        Script::Prepare => ("Prepares this machine to become a Kubernetes node", PREPARE),
        Script::Upgrade => ("Upgrades this Kubernetes node", UPGRADE),
    };
    let digest = sums_digest(flags)?;
    let from = directory(flags.string(names::FROM), digest.is_some())?;
    let version = version(flags.string(names::KUBERNETES_VERSION))?;
    Ok(format!(
        "# {purpose}. Run it as administrator.\n$From = {}\n$Bundle = {}\n$SumsDigest = {}\n\n{DOWNLOAD}{ending}",
        literal(from),
        literal(&file_name_for(&version, bundle::windows::ARCHITECTURE)),
        literal(&digest.unwrap_or_default()),
    ))
}

fn sums_digest(flags: &Flags) -> Result<Option<String>, Failure> {
    let text = flags.string(names::SUMS_DIGEST);
    match Pin::parse(text) {
        Some(Pin::Digest(digest)) => Ok(Some(digest)),
        _ if !flags.changed(names::SUMS_DIGEST) => Ok(None),
        _ => Err(usage(
            format!("--sums-digest {text:?} is not valid: a digest has 64 hexadecimal digits"),
            "print it: sha256sum SHA256SUMS",
        )),
    }
}

/// Validates `--from`. Errors do not repeat the URL, which may contain a secret.
fn directory(url: &str, is_pinned: bool) -> Result<&str, Failure> {
    let url = url.trim_end_matches('/');
    match url.split_once("://").filter(|_| !url.contains(['?', '#']) && !has_login(url)) {
        Some(("https", _)) => Ok(url),
        Some(("http", _)) if is_pinned => Ok(url),
        Some(("http", _)) => Err(usage(
            "--from uses http, so anybody on the network could replace the files".into(),
            "use https, or add --sums-digest with the output of: sha256sum SHA256SUMS",
        )),
        _ => Err(usage(
            "--from is not the URL of a directory".into(),
            "give a URL without a login or a query, such as https://files.example.com/k8s",
        )),
    }
}

/// Validates `--kubernetes-version`, which becomes part of a file name.
fn version(named: &str) -> Result<String, Failure> {
    let version = format!("v{}", named.trim_start_matches('v'));
    let is_plain = version.chars().all(|c| c.is_ascii_alphanumeric() || ".+-".contains(c));
    if is_plain && version.parse::<KubernetesVersion>().is_ok() {
        return Ok(version);
    }
    let help = "give the version in the name of the bundle, such as v1.37.0";
    Err(usage(format!("--kubernetes-version {named:?} is not a patch release"), help))
}

/// Renders text as a PowerShell expression in printable ASCII. PowerShell also ends strings at typographic quotes, and
/// version 5.1 reads a script in the machine's code page, where bytes of other UTF-8 characters are such quotes.
fn literal(text: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(b'\'') => "''".to_owned(),
        Ok(byte @ b' '..=b'~') => char::from(byte).to_string(),
        _ => format!("' + [char]{unit} + '"),
    };
    format!("'{}'", text.encode_utf16().map(unit).collect::<String>())
}

fn usage(message: String, help: &str) -> Failure {
    Failure::invalid(Code("windows.script-usage"), message, Some(help.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use kubeadm::CalledAs;

    use super::*;
    use crate::cli::task::{Task, Windows};
    use crate::cli::{Edition, Parsed, parse};

    const FROM: &str = "--from=https://files.example.com/k8s/";
    const VERSION: &str = "--kubernetes-version=v1.37.0";

    fn printed(words: &[&str]) -> Result<String, String> {
        let line: Vec<OsString> = ["windows", "script"].iter().chain(words).map(OsString::from).collect();
        let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &line) else {
            panic!("{words:?}")
        };
        let Task::Windows(Windows::Script(which)) = invocation.task else { panic!("{words:?}") };
        script(which, &invocation.flags).map_err(|failure| failure.diagnostic.message)
    }

    fn syntax(script: &str) -> tree_sitter::Tree {
        let mut parser = tree_sitter::Parser::new();
        parser.set_language(&tree_sitter_powershell::LANGUAGE.into()).unwrap();
        parser.parse(script, None).unwrap()
    }

    #[test]
    fn scripts_for_an_old_and_a_new_version_are_the_recorded_ones() {
        let old = printed(&["prepare", FROM, "--kubernetes-version=1.34.4"]).unwrap();
        assert_eq!(old, include_str!("script/golden/prepare-v1.34.4.ps1"));
        let digest = format!("--sums-digest=sha256:{}", "0A".repeat(32));
        let new = printed(&["upgrade", "--from=http://10.0.0.5:8000", VERSION, &digest]).unwrap();
        assert_eq!(new, include_str!("script/golden/upgrade-v1.37.0.ps1"));
    }

    #[test]
    fn scripts_are_powershell_whatever_the_url_contains() {
        assert!(syntax("if ($a { 'b\n").root_node().has_error(), "the parser finds errors");
        for command in ["prepare", "upgrade"] {
            for from in [FROM, "--from=https://a/it's $(b) `c \u{2019}d\u{201c}\n\u{1f600}"] {
                let script = printed(&[command, from, VERSION]).unwrap();
                assert!(script.is_ascii() && !syntax(&script).root_node().has_error(), "{script}");
            }
        }
    }

    #[test]
    fn text_stays_text() {
        for (text, expected) in [
            ("", "''"),
            ("a $b `c \"d\"", "'a $b `c \"d\"'"),
            ("it's", "'it''s'"),
            ("a\u{2018}b\u{201b}", "'a' + [char]8216 + 'b' + [char]8219 + ''"),
            // In Windows-1252, the second byte of this letter is a quote.
            ("\u{d2}", "'' + [char]210 + ''"),
            ("\n\u{1f600}", "'' + [char]10 + '' + [char]55357 + '' + [char]56832 + ''"),
        ] {
            assert_eq!(literal(text), expected);
        }
    }

    #[test]
    fn flags_that_give_no_working_script_are_refused() {
        for (flags, expected) in [
            (&["--from=http://a", VERSION][..], "--from uses http, "),
            (&["--from=files.example.com", VERSION], "--from is not the URL of a directory"),
            (&["--from=https://", VERSION], "--from is not the URL of a directory"),
            (&["--from=https://a/b?token=c", VERSION], "--from is not the URL of a directory"),
            (&[FROM, "--kubernetes-version=v1.37"], "--kubernetes-version \"v1.37\" is not a patch release"),
            (&[FROM, "--kubernetes-version=v1.37.0 -a"], "--kubernetes-version \"v1.37.0 -a\" is not "),
            (&[FROM, VERSION, "--sums-digest="], "--sums-digest \"\" is not valid"),
        ] {
            let refused = printed(&[&["prepare"][..], flags].concat()).unwrap_err();
            assert!(refused.starts_with(expected), "{refused}");
        }
    }
}
