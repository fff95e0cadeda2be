//! `certs check-expiration`: when certificates expire.

use host::diagnostic::ExitStatus;
use host::{Code, Diagnostic};
use jiff::{SignedDuration, Timestamp};
use kubeadm::Difference;
use kubeadm::certs::{Expiration, Expirations, State, Story, check_expiration};

use super::request;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;
use crate::render::printer::Format;
use crate::render::{human_duration, table};

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let story = if format == Format::Text { Story::Told } else { Story::Untold };
    let found =
        wait(check_expiration(command.context, &request(command)?, story))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&found)]).map_err(|e| Failure::of(&e))?;
    let ours = command.context.does(Difference::FailsForExpiredCertificates);
    let remark = if ours && has_external(&found) { EXTERNAL } else { "" };
    render::print(&rendered.unwrap_or_else(|| text(&found) + remark));
    match found.expired().as_slice() {
        expired if ours && !expired.is_empty() => Err(failure(expired)),
        _ if found.unreadable().next().is_some() => Err(unreadable(&found)),
        _ => Ok(()),
    }
}

const EXTERNAL: &str = "
The keys of externally managed CAs are not on this node. To renew certificates that these CAs signed, create certificate
signing requests, have them signed, and import the certificates (kubewright certs import DIR):
kubewright certs renew all --csr-dir DIR
";

fn has_external(found: &Expirations) -> bool {
    found.certificates.iter().any(|one| matches!(one.state, State::Present { external: true, .. }))
}

/// The failure for expired certificates. Only `kubewright` reports them in its exit status.
fn failure(expired: &[&str]) -> Failure {
    let message = format!("certificates that have expired: {}", expired.join(", "));
    let failure = Failure::plain(Code("certs.expired"), message, None);
    let exit_status = ExitStatus::Trust as u8;
    Failure { diagnostic: Diagnostic { exit_status, ..failure.diagnostic }, ..failure }
}

/// The failure for unreadable certificates: they may have expired, so the command must not succeed.
fn unreadable(found: &Expirations) -> Failure {
    let causes = found.unreadable().map(|(name, reason)| format!("{name}: {reason}")).collect();
    let names: Vec<&str> = found.unreadable().map(|(name, _)| name).collect();
    let message = format!("certificates that cannot be read: {}", names.join(", "));
    let failure = Failure::plain(Code("certs.certificate"), message, None);
    Failure { diagnostic: Diagnostic { causes, ..failure.diagnostic }, ..failure }
}

fn text(found: &Expirations) -> String {
    let mut rows =
        String::from("CERTIFICATE\tEXPIRES\tRESIDUAL TIME\tCERTIFICATE AUTHORITY\tEXTERNALLY MANAGED\n");
    for Expiration { name, state } in &found.certificates {
        rows.push_str(&match state {
            State::Missing => format!("!MISSING! {name}\t\t\t\t\n"),
            State::Unreadable { .. } => format!("!UNREADABLE! {name}\t\t\t\t\n"),
            State::Present { end, left, authority, external, .. } => {
                let authority = authority.unwrap_or_default();
                format!("{name}\t{}\t{authority}\t{:<8}\n", times(*end, *left), yes_no(*external))
            }
        });
    }
    rows.push_str("\nCERTIFICATE AUTHORITY\tEXPIRES\tRESIDUAL TIME\tEXTERNALLY MANAGED\n");
    for Expiration { name, state } in &found.authorities {
        rows.push_str(&match state {
            State::Missing => format!("!MISSING! {name}\t\t\t\n"),
            State::Unreadable { .. } => format!("!UNREADABLE! {name}\t\t\t\n"),
            State::Present { end, left, external, .. } => {
                format!("{name}\t{}\t{:<8}\n", times(*end, *left), yes_no(*external))
            }
        });
    }
    if !found.kubelet.is_empty() {
        rows.push_str("\nKUBELET CERTIFICATE\tEXPIRES\tRESIDUAL TIME\tCERTIFICATE AUTHORITY\n");
    }
    for Expiration { name, state } in &found.kubelet {
        if let State::Present { end, left, authority, .. } = state {
            rows.push_str(&format!("{name}\t{}\t{}\n", times(*end, *left), authority.unwrap_or("itself")));
        }
    }
    table::align(&rows)
}

fn times(end: Timestamp, left: SignedDuration) -> String {
    format!("{}\t{}", end.strftime("%b %d, %Y %H:%M UTC"), human_duration::full(left))
}

fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

fn document(found: &Expirations) -> Document {
    let all = |all: &[Expiration]| Document::List(all.iter().map(certificate).collect());
    let mut lists =
        vec![("certificates", all(&found.certificates)), ("certificateAuthorities", all(&found.authorities))];
    if !found.kubelet.is_empty() {
        lists.push(("kubeletCertificates", all(&found.kubelet)));
    }
    Document::kind("CertificateExpirationInfo", lists)
}

pub fn certificate(expiration: &Expiration) -> Document {
    let (end, left, external, authority) = match &expiration.state {
        State::Missing | State::Unreadable { .. } => (None, 0, false, None),
        State::Present { end, left, authority, external, .. } => {
            (Some(end.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()), left.as_secs(), *external, *authority)
        }
    };
    let mut fields = vec![
        ("name", Document::text(expiration.name)),
        ("expirationDate", end.map_or(Document::Null, Document::text)),
        ("residualTime", Document::Number(left)),
        ("externallyManaged", Document::Bool(external)),
    ];
    fields.extend(authority.map(|name| ("caName", Document::text(name))));
    fields.push(("missing", Document::Bool(expiration.state == State::Missing)));
    if let State::Unreadable { reason } = &expiration.state {
        fields.push(("problem", Document::text(reason)));
    }
    Document::Object(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn present(days: i64, authority: Option<&'static str>, external: bool) -> State {
        let end: Timestamp = "2027-11-20T17:29:21Z".parse().unwrap();
        let left = SignedDuration::from_hours(24 * days);
        State::Present { begin: Timestamp::UNIX_EPOCH, end, left, authority, external }
    }

    fn found() -> Expirations {
        let one = |name, state| Expiration { name, state };
        Expirations {
            certificates: vec![
                one("admin.conf", present(364, Some("ca"), false)),
                one("apiserver-etcd-client", present(-1, Some("etcd-ca"), true)),
                one("front-proxy-client", State::Missing),
            ],
            authorities: vec![
                one("ca", present(3649, None, false)),
                one("etcd-ca", present(3649, None, true)),
                one("front-proxy-ca", State::Missing),
            ],
            kubelet: Vec::new(),
        }
    }

    #[test]
    fn the_kubelet_s_own_certificates_have_a_table_of_their_own() {
        let one = |name, state| Expiration { name, state };
        let kubelet = vec![
            one("kubelet.conf", present(364, Some("ca"), false)),
            one("kubelet-server", present(-3, None, false)),
        ];
        let shown = text(&Expirations { kubelet, ..Expirations::default() });
        let expected = [
            "KUBELET CERTIFICATE   EXPIRES                  RESIDUAL TIME   CERTIFICATE AUTHORITY",
            "kubelet.conf          Nov 20, 2027 17:29 UTC   364d            ca",
            "kubelet-server        Nov 20, 2027 17:29 UTC   <invalid>       itself",
        ];
        assert_eq!(shown.lines().skip(4).collect::<Vec<_>>(), expected);
    }

    /// The expected layout was printed by kubeadm.
    #[test]
    fn the_tables_are_laid_out_as_the_reference_lays_them_out() {
        let expected = [
            "CERTIFICATE                    EXPIRES                  RESIDUAL TIME   CERTIFICATE AUTHORITY   EXTERNALLY MANAGED",
            "admin.conf                     Nov 20, 2027 17:29 UTC   364d            ca                      no      ",
            "apiserver-etcd-client          Nov 20, 2027 17:29 UTC   <invalid>       etcd-ca                 yes     ",
            "!MISSING! front-proxy-client                                                                    ",
            "",
            "CERTIFICATE AUTHORITY      EXPIRES                  RESIDUAL TIME   EXTERNALLY MANAGED",
            "ca                         Nov 20, 2027 17:29 UTC   9y              no      ",
            "etcd-ca                    Nov 20, 2027 17:29 UTC   9y              yes     ",
            "!MISSING! front-proxy-ca                                            ",
        ];
        assert_eq!(text(&found()).lines().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn documents_have_the_fields_of_the_reference() {
        let of = |index: usize| certificate(&found().certificates[index]).to_json(0).replace('\n', "");
        assert_eq!(
            of(1),
            r#"{"name": "apiserver-etcd-client","expirationDate": "2027-11-20T17:29:21Z","residualTime": -86400,"externallyManaged": true,"caName": "etcd-ca","missing": false}"#
        );
        assert_eq!(
            of(2),
            r#"{"name": "front-proxy-client","expirationDate": null,"residualTime": 0,"externallyManaged": false,"missing": true}"#
        );
    }
}
