//! Finds copies of a replaced CA that Kubewright did not make. A rotation reports them but does not change them.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::artifacts::layout::CNI_CONFIG_DIR;
use host::{FileKind, Observe};
use kubeadm::certs::copies;
use kubeadm::{Context, Event};
use pki::Certificate;
use serde_json::Value;

use super::record::Record;

/// `-----BEGIN` in base64, as a kubeconfig embeds it.
const ENCODED_PEM: &str = "LS0tLS1CRUdJTi";
/// Larger files are assumed not to be kubeconfigs.
const LARGEST_FILE: u64 = 1 << 20;

/// Whether a text contains a replaced CA and not its successor: as PEM, or embedded as in a kubeconfig.
pub(super) fn has_only_replaced_ca(text: &str, is_base64: bool, record: &Record) -> bool {
    let decode =
        |text: &str| String::from_utf8_lossy(&STANDARD.decode(text).unwrap_or_default()).into_owned();
    let text = if is_base64 { decode(text) } else { text.to_owned() };
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c));
    let embedded: String = words.filter(|word| word.starts_with(ENCODED_PEM)).map(decode).collect();
    let has = |ca: &Certificate| {
        let line = line_of_signature(ca);
        text.contains(&line) || embedded.contains(&line)
    };
    record.cas.values().any(|ca| has(&ca.from) && !has(&ca.to))
}

/// The last whole line of a certificate's PEM. It is part of the signature, so no other certificate has it, and it is found however the
/// text is indented or its lines end.
fn line_of_signature(certificate: &Certificate) -> String {
    certificate.to_pem().lines().rev().nth(2).unwrap_or_default().to_owned()
}

/// Warns about Pod network kubeconfigs, and those of users, that trust only a replaced CA or hold an old token.
pub(super) fn warn_of_files(context: Context<'_>, record: &Record) {
    let host: &dyn Observe = context.host;
    let below = |directory: &Path| -> Vec<PathBuf> {
        host.list(directory)
            .ok()
            .flatten()
            .unwrap_or_default()
            .iter()
            .map(|name| directory.join(name))
            .collect()
    };
    let of_networks =
        below(Path::new(CNI_CONFIG_DIR)).into_iter().flat_map(|path| [below(&path), vec![path]].concat());
    let of_users = copies::in_homes(context);
    for path in of_networks.chain(of_users.iter().cloned()) {
        let found = host.failed_reads().ignore_for_hint(|| {
            let place = host.canonical(&path).ok()??;
            host.info(&place)
                .ok()?
                .filter(|info| info.kind == FileKind::File && info.size <= LARGEST_FILE)?;
            host.read_lossy(&place).ok()?
        });
        let Some(text) = found else { continue };
        if record.token_keys.as_ref().is_some_and(|ids| has_token_of(&text, &ids.from)) {
            let advice = "restart the Pods that write it before `finish`, or use --restart-workloads";
            context.tell(Event::warning(format!(
                "{} has a token of the replaced key; {advice}",
                path.display()
            )));
        }
        if has_only_replaced_ca(&text, false, record) {
            let mut message = format!(
                "{} knows only the replaced CA, and stops working at `finish` unless it is renewed",
                path.display()
            );
            if of_users.contains(&path) {
                message = copies::lockout_warning(context, &path)
                    .unwrap_or_else(|| format!("{message}; {}", copies::replacement_advice(host, &path)));
            }
            context.tell(Event::warning(message));
        }
    }
}

/// Whether a text contains the header of a token with this key ID.
fn has_token_of(text: &str, key_id: &str) -> bool {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    words
        .filter_map(|word| serde_json::from_slice::<Value>(&URL_SAFE_NO_PAD.decode(word).ok()?).ok())
        .any(|header| header["kid"] == key_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_token_is_known_by_its_key() {
        let text = format!("user:\n  token: \"{}.e30.c2ln\"", URL_SAFE_NO_PAD.encode(r#"{"kid":"old"}"#));
        assert!(has_token_of(&text, "old") && !has_token_of(&text, "new"));
    }
}
