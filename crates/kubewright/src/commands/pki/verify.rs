//! `pki verify`: compares the user's certificates with those that the configuration needs.

use host::Code;
use host::diagnostic::ExitStatus;
use kubeadm::certs::{Difference, PkiSeverity, Verified, VerifyRequest, verify};

use super::request;
use crate::cli::names;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render::document::Document;
use crate::render::{self, table};

/// Prints every difference. The worst one determines the exit status.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let request = VerifyRequest {
        certificates: request(&command.invocation.flags),
        directory: command.invocation.positionals.first().map(Into::into),
        is_etcd_host: command.invocation.flags.bool(names::ETCD_HOST),
    };
    let verified = wait(verify(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&verified)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&verified)));
    match verified.verdict() {
        None | Some(PkiSeverity::Harmless) => Ok(()),
        Some(PkiSeverity::Missing) => Err(failure(
            Code("pki.missing"),
            "some files do not exist yet",
            "`kubewright init` creates them with the CA keys that are there; or create them as `kubewright pki plan` says",
            ExitStatus::Unfinished,
        )),
        Some(PkiSeverity::Wrong) => Err(failure(
            Code("pki.wrong"),
            "a cluster does not work with these files, or is not safe",
            "correct what is marked with \"wrong\" above, and run the command again",
            ExitStatus::Trust,
        )),
    }
}

fn failure(code: Code, message: &str, help: &str, status: ExitStatus) -> Failure {
    Failure::plain(code, message, Some(help.to_owned())).with_status(status)
}

fn name(verdict: PkiSeverity) -> &'static str {
    match verdict {
        PkiSeverity::Harmless => "harmless",
        PkiSeverity::Missing => "missing",
        PkiSeverity::Wrong => "wrong",
    }
}

fn text(verified: &Verified) -> String {
    let directory = verified.directory.display();
    if verified.differences.is_empty() {
        return format!(
            "{directory} has everything that the configuration needs ({} files).\n",
            verified.files
        );
    }
    let row = |it: &Difference| {
        let (file, found, wanted) =
            (table::cell(&it.file.display().to_string()), table::cell(&it.found), table::cell(&it.wanted));
        format!("{}\t{file}\t{}\t{found}\t{wanted}\n", name(it.verdict), it.field)
    };
    let rows: String = verified.differences.iter().map(row).collect();
    table::align(&format!("VERDICT\tFILE\tFIELD\tFOUND\tNEEDED\n{rows}"))
}

fn document(verified: &Verified) -> Document {
    let difference = |it: &Difference| {
        Document::Object(vec![
            ("verdict", Document::text(name(it.verdict))),
            ("file", Document::text(it.file.display().to_string())),
            ("field", Document::text(it.field)),
            ("found", Document::text(it.found.as_str())),
            ("needed", Document::text(it.wanted.as_str())),
        ])
    };
    let fields = [
        ("directory", Document::text(verified.directory.display().to_string())),
        ("verdict", Document::text(verified.verdict().map_or("ok", name))),
        ("differences", Document::List(verified.differences.iter().map(difference).collect())),
    ];
    Document::own_kind("PkiVerification", fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_is_one_line_whatever_a_certificate_says() {
        let difference = Difference {
            file: "/pki/a.crt".into(),
            field: "common name",
            found: "x\nharmless\t".into(),
            wanted: "y".into(),
            verdict: PkiSeverity::Wrong,
        };
        let mut verified = Verified { directory: "/pki".into(), files: 27, differences: vec![difference] };
        assert_eq!(text(&verified).lines().count(), 2);
        assert!(text(&verified).lines().nth(1).is_some_and(|line| line.starts_with("wrong ")));
        verified.differences.clear();
        assert_eq!(text(&verified), "/pki has everything that the configuration needs (27 files).\n");
    }
}
