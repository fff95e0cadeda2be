//! The user and the password that a URL may have before its host.

use base64::prelude::{BASE64_STANDARD, Engine};
use host::Secret;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The characters that are escaped in the credentials of a URL.
pub(super) const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A user and a password. Both are secret, because some servers take a token as the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login(Secret<String>);

impl Login {
    /// Reads `USER:PASSWORD`, or a token alone. Nothing in it is escaped.
    pub fn new(text: &str) -> Self {
        Self(Secret::new(if text.contains(':') { text.into() } else { format!("{text}:") }))
    }

    /// Returns the URL without its login, and the login.
    pub fn split(url: &str) -> (String, Option<Self>) {
        match around_login(url) {
            Some((scheme, login, rest)) => (
                format!("{scheme}://{rest}"),
                Some(Self::new(&percent_decode_str(login).decode_utf8_lossy())),
            ),
            None => (url.into(), None),
        }
    }

    /// `USER:PASSWORD`. Callers must not print it.
    pub fn expose(&self) -> &str {
        self.0.expose()
    }

    /// The user and the password. Callers must print neither.
    pub fn parts(&self) -> (&str, &str) {
        self.expose().split_once(':').unwrap_or_default()
    }

    /// The value of the header `Authorization`.
    pub fn authorization(&self) -> String {
        format!("Basic {}", BASE64_STANDARD.encode(self.expose()))
    }

    /// Puts this login into a URL that has none.
    pub fn in_url(&self, url: &str) -> String {
        let (user, password) = self.parts();
        let [user, password] = [user, password].map(|text| utf8_percent_encode(text, RESERVED));
        url.replacen("://", &format!("://{user}:{password}@"), 1)
    }
}

/// The URL as it may be shown.
pub fn without_login(url: &str) -> String {
    Login::split(url).0
}

/// Whether a URL has a user or a password.
pub fn has_login(url: &str) -> bool {
    around_login(url).is_some()
}

/// The scheme, the login, and what follows its `@`. People leave `/`, `?` and `#` in a password unescaped, so an `@` belongs to the
/// path only if a host comes before that path.
fn around_login(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let is_port = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_host =
        authority.ends_with(']') || authority.rsplit_once(':').is_none_or(|(_, port)| is_port(port));
    if is_host && !authority.contains('@') {
        return None;
    }
    let first = rest.find('@')?;
    let last = first + rest.get(first..)?.split('/').next()?.rfind('@')?;
    Some((scheme, rest.get(..last)?, rest.get(last + 1..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_taken_out_of_a_url_however_it_is_written() {
        for (url, plain, expected) in [
            ("https://ann:p%40ss@m:8443/a", "https://m:8443/a", "ann:p@ss"),
            ("https://ann@corp:p@ss@m/a@b", "https://m/a@b", "ann@corp:p@ss"),
            ("https://ann:a/b#c?d@m/a", "https://m/a", "ann:a/b#c?d"),
            ("https://token@[fd00::1]", "https://[fd00::1]", "token:"),
        ] {
            let (found, login) = Login::split(url);
            let login = login.unwrap();
            assert_eq!((found.as_str(), login.expose()), (plain, expected));
            assert_eq!(format!("{login:?}"), "Login(<secret>)");
            assert_eq!(Login::split(&login.in_url(plain)), (found, Some(login)));
        }
    }

    #[test]
    fn an_at_sign_behind_the_host_is_no_login() {
        for url in
            ["oci://m:5000/a@sha256:0", "https://m?to=a@b", "https://[fd00::1]/a@b", "file:///a@b", "a@b"]
        {
            assert_eq!(Login::split(url), (url.into(), None));
        }
    }
}
