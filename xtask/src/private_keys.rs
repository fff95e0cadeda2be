//! Finds private keys in text. Has no side effects.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Returns the private keys in PEM text or a kubeconfig, each as base64 without line breaks.
pub fn find(text: &str) -> BTreeSet<String> {
    let mut keys = pem_keys(text);
    for encoded in text.lines().filter_map(|line| line.trim().strip_prefix("client-key-data: ")) {
        let decoded = STANDARD.decode(encoded).unwrap_or_default();
        keys.extend(pem_keys(&String::from_utf8_lossy(&decoded)));
    }
    keys
}

fn pem_keys(text: &str) -> BTreeSet<String> {
    let blocks = text.split("-----BEGIN ").skip(1).filter_map(|block| block.split_once("-----\n"));
    blocks
        .filter(|(label, _)| label.ends_with("PRIVATE KEY"))
        .filter_map(|(_, rest)| rest.split_once("-----END "))
        .map(|(body, _)| body.split_ascii_whitespace().collect())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_in_pem_and_in_kubeconfigs() {
        let pem = "-----BEGIN EC PRIVATE KEY-----\nAA\nBB\n-----END EC PRIVATE KEY-----\n";
        assert_eq!(find(pem).into_iter().collect::<Vec<_>>(), ["AABB"]);
        let config = format!("    client-key-data: {}", STANDARD.encode(pem));
        assert_eq!(find(&config), find(pem));
        assert!(find("-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----\n").is_empty());
    }
}
