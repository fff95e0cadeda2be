//! `pki plan`: which certificates a configuration needs.

use cluster::artifacts::pki_plan::{PkiEntry, PkiFile, PlannedCertificate, Reader};
use jiff::SignedDuration;
use kubeadm::certs::plan;

use super::request;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render::document::Document;
use crate::render::{self, human_duration, table};

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let request = request(&command.invocation.flags);
    let entries = wait(plan(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&entries)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&entries)));
    Ok(())
}

fn text(entries: &[PkiEntry]) -> String {
    let mut rows = String::from("NAME\tSIGNED BY\tSUBJECT\tUSAGES\tVALID FOR\tALTERNATIVE NAMES\n");
    for entry in entries {
        let Some(certificate) = &entry.certificate else { continue };
        let PlannedCertificate { authority, identity, usages, lifetime } = certificate;
        let organizations = identity.organizations.iter().map(|name| format!("O={name}"));
        let subject: Vec<String> = organizations.chain([format!("CN={}", identity.common_name)]).collect();
        let usages: Vec<String> = usages.iter().map(ToString::to_string).collect();
        let lifetime =
            human_duration::full(SignedDuration::try_from(*lifetime).unwrap_or(SignedDuration::MAX));
        rows.push_str(&format!(
            "{}\t{}\t{}\t{}\t{lifetime}\t{}\n",
            entry.name,
            authority.unwrap_or("itself"),
            subject.join(","),
            or_dash(&usages),
            or_dash(&names(certificate)),
        ));
    }
    rows.push_str("\nFILE\tMODE\tREAD BY\n");
    for PkiFile { path, mode, readers } in entries.iter().flat_map(|entry| &entry.files) {
        rows.push_str(&format!("{path}\t{mode:04o}\t{}\n", or_dash(&read_by(readers))));
    }
    table::align(&rows)
}

fn or_dash(texts: &[String]) -> String {
    if texts.is_empty() { "-".into() } else { texts.join(", ") }
}

/// The certificate's alternative names. A CA's are omitted, because nothing checks them.
fn names(certificate: &PlannedCertificate) -> Vec<String> {
    if certificate.authority.is_none() {
        return Vec::new();
    }
    let addresses = certificate.identity.ip_addresses.iter().map(ToString::to_string);
    certificate.identity.dns_names.iter().cloned().chain(addresses).collect()
}

/// Lists each component once, with all its arguments that name the file.
fn read_by(readers: &[Reader]) -> Vec<String> {
    let mut shown: Vec<(&str, Vec<&str>)> = Vec::new();
    for Reader { component, argument } in readers {
        match shown.last_mut().filter(|(last, _)| last == component) {
            Some((_, arguments)) => arguments.push(argument),
            None => shown.push((component, vec![argument])),
        }
    }
    shown.into_iter().map(|(component, arguments)| format!("{component} ({})", arguments.join(" "))).collect()
}

fn document(entries: &[PkiEntry]) -> Document {
    Document::own_kind("PkiPlan", [("entries", Document::List(entries.iter().map(of_entry).collect()))])
}

fn of_entry(entry: &PkiEntry) -> Document {
    let mut fields = vec![("name", Document::text(entry.name))];
    if let Some(certificate) = &entry.certificate {
        let PlannedCertificate { authority, identity, usages, lifetime } = certificate;
        fields.extend([
            ("signedBy", authority.map_or(Document::Null, Document::text)),
            ("commonName", Document::text(identity.common_name.as_str())),
            ("organizations", Document::texts(identity.organizations.iter().map(String::as_str))),
            ("alternativeNames", Document::texts(names(certificate))),
            ("usages", Document::texts(usages.iter().map(ToString::to_string))),
            ("validSeconds", Document::Number(i64::try_from(lifetime.as_secs()).unwrap_or(i64::MAX))),
        ]);
    }
    fields.extend(entry.server.as_deref().map(|server| ("server", Document::text(server))));
    fields.push(("files", Document::List(entry.files.iter().map(of_file).collect())));
    Document::Object(fields)
}

fn of_file(file: &PkiFile) -> Document {
    let reader = |reader: &Reader| {
        Document::Object(vec![
            ("component", Document::text(reader.component)),
            ("argument", Document::text(reader.argument.as_str())),
        ])
    };
    Document::Object(vec![
        ("path", Document::text(file.path.as_str())),
        ("mode", Document::text(format!("{:04o}", file.mode))),
        ("readers", Document::List(file.readers.iter().map(reader).collect())),
    ])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use pki::{ExtendedUsage, Identity};

    use super::*;

    fn entry() -> PkiEntry {
        let reader = |component, argument: &str| Reader { component, argument: argument.into() };
        PkiEntry {
            name: "apiserver",
            certificate: Some(PlannedCertificate {
                authority: Some("ca"),
                identity: Identity {
                    common_name: "kube-apiserver".into(),
                    organizations: vec!["a".into()],
                    dns_names: vec!["kubernetes".into()],
                    ip_addresses: vec![[10, 96, 0, 1].into()],
                },
                usages: &[ExtendedUsage::ServerAuth],
                lifetime: Duration::from_secs(365 * 24 * 3600),
            }),
            server: None,
            files: vec![PkiFile {
                path: "/pki/ca.crt".into(),
                mode: 0o644,
                readers: vec![reader("x", "--a"), reader("x", "--b"), reader("y", "--c")],
            }],
        }
    }

    #[test]
    fn a_person_sees_who_signs_for_whom_and_who_reads() {
        let lines = text(&[entry()]);
        let lines: Vec<Vec<&str>> = lines
            .lines()
            .map(|line| line.split("   ").map(str::trim).filter(|it| !it.is_empty()).collect())
            .collect();
        assert_eq!(
            lines[1],
            ["apiserver", "ca", "O=a,CN=kube-apiserver", "serverAuth", "365d", "kubernetes, 10.96.0.1"]
        );
        assert_eq!(lines[4], ["/pki/ca.crt", "0644", "x (--a --b), y (--c)"]);
    }

    #[test]
    fn a_program_gets_the_same() {
        let json = document(&[entry()]).to_compact_json();
        for part in [
            r#""kind":"PkiPlan""#,
            r#""signedBy":"ca""#,
            r#""alternativeNames":["kubernetes","10.96.0.1"]"#,
            r#""validSeconds":31536000"#,
            r#""readers":[{"component":"x","argument":"--a"}"#,
        ] {
            assert!(json.contains(part), "{part} in {json}");
        }
    }
}
