//! The short texts that nodes join with, and the Secrets that hold tokens.

use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::bootstrap_token::{parse_secret, secret};
use jiff::Timestamp;
use pki::{BootstrapToken, CertificateKey, PublicKeyPin, jws};

use crate::secrets::Secrets;
use crate::shown;

/// Reads an input as a token, as a pin, as a certificate key, as something sealed and as a Secret.
pub fn check(input: &[u8]) {
    let key = CertificateKey::from_hex(&"00".repeat(32)).expect("it is a key");
    assert!(key.open(input).is_err(), "nobody has sealed this");
    let Ok(text) = std::str::from_utf8(input) else { return };
    match text.parse::<BootstrapToken>() {
        Ok(token) => {
            assert_eq!(token.expose().as_str(), text);
            assert!(!format!("{token:?}").contains(token.expose_secret()));
            assert!(jws::is_valid(&jws::detached_signature(text, &token), text, &token));
        }
        Err(error) => {
            // Text that occurs in every error message is not a leak, even if the input happens to equal it.
            let usual = "".parse::<BootstrapToken>().map_or_else(|error| shown(&error), |_| String::new());
            assert!(text.len() < 20 || usual.contains(text) || !shown(&error).contains(text));
        }
    }
    assert_eq!(text.parse::<BootstrapTokenString>().ok().map(|token| token.expose()), whole_token(text));
    if let Ok(pin) = text.parse::<PublicKeyPin>() {
        assert_eq!(pin.to_string(), text.to_lowercase());
    }
    if let Ok(key) = CertificateKey::from_hex(text) {
        assert_eq!(key.expose_hex().as_str(), text.to_lowercase());
    }
    check_secret(text);
}

fn whole_token(text: &str) -> Option<String> {
    text.parse::<BootstrapToken>().ok().map(|token| token.expose().to_string())
}

/// Checks that a token that was read from a Secret produces the same Secret again.
fn check_secret(text: &str) {
    let Ok(document) = yaml::parse(text) else { return };
    match parse_secret(&document.root.to_json()) {
        Ok(token) => {
            let written = secret(&token, Timestamp::UNIX_EPOCH).document;
            let again = parse_secret(&written).unwrap_or_else(|error| panic!("{error}: {written}"));
            assert_eq!(secret(&again, Timestamp::UNIX_EPOCH).document, written);
        }
        Err(error) => Secrets::of(&document.root, text).assert_hidden(&shown(&error)),
    }
}
