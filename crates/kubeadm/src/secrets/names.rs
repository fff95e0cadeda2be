//! Recognizes names whose values are secrets.

/// Substrings that mark a secret.
const PARTS: [&str; 9] = [
    "password",
    "passwd",
    "passphrase",
    "passcode",
    "secret",
    "token",
    "credential",
    "authorization",
    "apikey",
];
/// Word endings that mark a secret.
const ENDS: [&str; 3] = ["pass", "pwd", "psk"];
/// Whole words that mark a secret.
const WORDS: [&str; 12] =
    ["auth", "auths", "bearer", "cookie", "cred", "creds", "otp", "pin", "private", "pw", "sig", "signature"];
/// Last words of names that only say where a secret is, or how it is used.
const HARMLESS: [&str; 23] = [
    "config",
    "dir",
    "directory",
    "endpoint",
    "expiration",
    "file",
    "files",
    "kind",
    "kubeconfig",
    "mode",
    "name",
    "names",
    "namespace",
    "path",
    "paths",
    "period",
    "policy",
    "ref",
    "refs",
    "seconds",
    "stdin",
    "ttl",
    "type",
];

/// Whether the value of a name is a secret, as with `dbPassword`, `AWS_SECRET_ACCESS_KEY` and `--api-key`.
pub(super) fn is_telling(name: &str) -> bool {
    let mut words = words(name);
    // Ignore a trailing `data`, as in `client-key-data`.
    words.pop_if(|last| last == "data");
    let Some(last) = words.last() else { return false };
    // `key` alone is usually the key of a cache or a queue.
    let is_key = words.len() > 1 && ["key", "keys"].contains(&last.as_str()) && words[0] != "public";
    let tells = |word: &String| {
        PARTS.iter().any(|part| word.contains(part))
            || ENDS.iter().any(|end| word.ends_with(end))
            || WORDS.contains(&word.as_str())
    };
    !HARMLESS.contains(&last.as_str()) && (is_key || words.iter().any(tells))
}

/// Splits a name into lowercase words, at changes of case and at other characters than letters.
fn words(name: &str) -> Vec<String> {
    let letters: Vec<char> = name.chars().collect();
    let (mut words, mut word) = (Vec::new(), String::new());
    for (place, letter) in letters.iter().enumerate() {
        let before = place.checked_sub(1).map(|before| letters[before]);
        let is_end_of_capitals = before.is_some_and(char::is_uppercase)
            && letters.get(place + 1).is_some_and(|next| next.is_lowercase());
        let begins = letter.is_uppercase() && (before.is_some_and(char::is_lowercase) || is_end_of_capitals);
        if begins || !letter.is_alphabetic() {
            words.push(std::mem::take(&mut word));
        }
        word.extend(letter.is_alphabetic().then(|| letter.to_lowercase()).into_iter().flatten());
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_tell_what_they_hold() {
        for name in [
            "password",
            "--etcd-password",
            "DB_PASS",
            "dbPassword2",
            "AWS_SECRET_ACCESS_KEY",
            "apiKey",
            "psk",
            "pwd",
            "auth",
            "PrivateKey",
            "certificateKey",
            "registry-token",
            "PGPASSWORD",
            "passwords",
            "client_secret",
            "client-key-data",
        ] {
            assert!(is_telling(name), "{name}");
        }
        for name in [
            "tokenTTL",
            "secretName",
            "tls-private-key-file",
            "service-account-key-file",
            "key",
            "author",
            "passing",
            "authorization-mode",
            "publicKey",
            "mode",
            "",
            "imagePullSecretRef",
            "compassion",
        ] {
            assert!(!is_telling(name), "{name}");
        }
    }
}
