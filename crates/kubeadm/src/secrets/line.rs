//! Redacts log lines and other free text, in which a secret may follow something else.

use std::ops::Range;

use super::LEFT_OUT;
use super::below::{Open, depth};
use super::names::is_telling;

/// Words of at least this length may be keys.
const LONG: usize = 32;
/// The prefixes of password hashes.
const HASHES: [&str; 7] = ["$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$apr1$"];
/// The mark of a Secret that is serialized as JSON on one line.
const OBJECT: &str = r#""kind":"Secret""#;
/// Flags that are followed by a password, or by a user and a password: `redis-cli -a`, `docker login -p`, `curl -u`.
pub(super) const FLAGS: [&str; 6] = ["-a", "-p", "-u", "--from-literal", "--user", "--proxy-user"];
/// The words that precede a command where kubelets and container runtimes log a probe.
pub(super) const COMMANDS: [&str; 5] = ["args", "cmd", "command", "command timed out", "execCommand"];

/// What the system says about a file, after its path and a colon. These words are not the file's content.
const FILE_ERRORS: [&str; 6] = [
    "permission denied",
    "no such file or directory",
    "operation not permitted",
    "read-only file system",
    "is a directory",
    "input/output error",
];

/// Redacts everything in a text that may be a secret.
pub fn text(text: &str) -> String {
    let shown = text.split('\n').map(|line| match said(line) {
        row if is_row(row) => format!("{}{LEFT_OUT}", &line[..line.len() - row.len()]),
        _ => line.to_owned(),
    });
    value(&shown.collect::<Vec<_>>().join("\n"))
}

/// Like [`text`], for a text that cannot be a table, such as the value of a setting.
pub fn value(text: &str) -> String {
    // All data of a Secret is secret.
    let has_object = text.contains("kind: Secret");
    let mut open: Option<Open<'_>> = None;
    let lines = text.split('\n').map(|whole| {
        let found = said(whole);
        let (is_below, behind) = match open.take() {
            Some(open) => open.next(found),
            None => (false, Open::begun_by(found)),
        };
        let is_data = has_object && ["data:", "stringData:"].contains(&found.trim());
        open = behind
            .or_else(|| is_data.then(|| Open::Block(depth(found))))
            .or_else(|| is_part(whole).then_some(Open::Line));
        let is_left_out =
            is_below || found.contains("-----BEGIN ") || found.replace(' ', "").contains(OBJECT);
        let shown = if is_left_out { LEFT_OUT.to_owned() } else { line(found) };
        format!("{}{shown}", &whole[..whole.len() - found.len()])
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// A container's log line without the timestamp, stream and tag that the container runtime prepends.
fn said(line: &str) -> &str {
    let mut words = line.splitn(4, ' ').skip(1);
    match (words.next(), words.next(), words.next()) {
        (Some("stdout" | "stderr"), Some("F" | "P"), Some(said)) => said,
        _ => line,
    }
}

/// Whether the container runtime has split a long line here.
fn is_part(line: &str) -> bool {
    let mut words = line.split(' ').skip(1);
    matches!((words.next(), words.next()), (Some("stdout" | "stderr"), Some("P")))
}

/// Whether the line looks like a row of a token or password file: `secret,admin,1,"system:masters"`.
fn is_row(line: &str) -> bool {
    let unquoted: String = line.trim().split('"').step_by(2).collect();
    unquoted.matches(',').count() >= 2 && !unquoted.contains([' ', '\t', '=', ':', '(', '[', '{'])
}

/// Redacts one line. Words are separated by spaces, quotes, and the characters between a name and its value.
fn line(line: &str) -> String {
    const SIGNS: [char; 16] =
        [' ', '\t', '"', '\'', '=', ',', ';', '(', ')', '[', ']', '{', '}', '\\', '?', '&'];
    let line: String = line.split_inclusive(BLANKS).map(without_user).collect();
    let mut result = String::with_capacity(line.len());
    let mut rest = line.as_str();
    while !rest.is_empty() {
        let (found, after) = rest.split_at(rest.find(SIGNS).unwrap_or(rest.len()));
        let begin = line.len() - rest.len();
        let value_of = |skipped: usize| {
            // The name may end at a colon, as in `token:x`.
            let name = found[skipped..].split(':').next().unwrap_or_default();
            let value = value_behind(&line[..begin + skipped], name, &rest[skipped..])?;
            Some(value.start + skipped..value.end + skipped)
        };
        // The name may follow a colon, as in `//registry.example.org/:_authToken=x`.
        let last = found.rfind(':').filter(|_| after.starts_with('=')).map(|colon| colon + 1);
        let value = value_of(0).or_else(|| value_of(last?)).or_else(|| command_behind(rest));
        if let Some(value) = value {
            result.push_str(&rest[..value.start]);
            result.push_str(LEFT_OUT);
            rest = &rest[value.end..];
            continue;
        }
        result.push_str(&word(found));
        let sign = after.chars().next().map_or(0, char::len_utf8);
        result.push_str(&after[..sign]);
        rest = &after[sign..];
    }
    result
}

const BLANKS: [char; 2] = [' ', '\t'];
pub(super) const QUOTES: [char; 2] = ['"', '\''];

/// Redacts the credentials in `https://user:password@host`, with or without a scheme. A password may contain any character
/// but whitespace.
fn without_user(word: &str) -> String {
    if let Some((scheme, rest)) = word.split_once("://") {
        let host = rest.rsplit_once('@').map(|(_, host)| host);
        return host.map_or_else(|| word.to_owned(), |host| format!("{scheme}://{LEFT_OUT}@{host}"));
    }
    match word.rsplit_once('@') {
        // `image:tag@sha256:...` has no credentials.
        Some((user, host)) if user.contains(':') && !host.starts_with("sha") => {
            let name =
                user.split_inclusive('=').next().filter(|name| name.ends_with('=')).unwrap_or_default();
            format!("{name}{LEFT_OUT}@{host}")
        }
        _ => word.to_owned(),
    }
}

/// Whether the next word is a secret: `Bearer x`.
fn is_scheme(word: &str) -> bool {
    matches!(word.to_lowercase().as_str(), "bearer" | "basic")
}

/// The position of the value, if `line` starts with the name of a secret: `password=x`, `token: x`, `"secret":"x y"`,
/// `"password=x y"`, `--password x`. The word after `token` in a sentence is not a value.
fn value_behind(before: &str, name: &str, line: &str) -> Option<Range<usize>> {
    let is_followed = is_scheme(name) || FLAGS.contains(&name);
    if !is_followed && !is_telling(name) {
        return None;
    }
    let skip = |from: usize, signs: &[char]| line.len() - line[from..].trim_start_matches(signs).len();
    let end_of_name = skip(name.len(), &['\\', '"', '\'']);
    let before_sign = skip(end_of_name, &BLANKS);
    let behind_sign = skip(before_sign, &['=', ':', '>', ',']);
    let is_given = line[before_sign..behind_sign].contains(['=', ':']);
    // A .netrc file has `login user password x`.
    let is_third = || before.split_whitespace().nth_back(1) == Some("login");
    if !is_given && end_of_name == name.len() && !is_followed && !name.starts_with("--") && !is_third() {
        return None;
    }
    let begin = skip(behind_sign, &BLANKS);
    let begins_with =
        |error: &&str| line[begin..].get(..error.len()).is_some_and(|it| it.eq_ignore_ascii_case(error));
    if name.contains('/') && FILE_ERRORS.iter().any(begins_with) {
        return None;
    }
    let opening = skip(begin, &['\\']);
    // Quotes may enclose the value, or the name and the value.
    let inner = line[opening..].chars().next().filter(|sign| QUOTES.contains(sign));
    let outer = before.chars().next_back().filter(|sign| QUOTES.contains(sign) && end_of_name == name.len());
    // If the line begins with the name, the value is the rest of the line. The same holds for a list or object, whose end
    // is unknown.
    let is_line = is_given && before.trim_matches([' ', '\t', '-']).is_empty();
    let value = match (inner, outer) {
        (Some(quote), _) => opening + 1..closing(line, opening + 1, quote, opening - begin),
        (None, Some(quote)) => {
            begin..closing(line, begin, quote, backslashes(before.trim_end_matches(quote)))
        }
        (None, None) if is_line || line[begin..].starts_with(['{', '[']) => begin..line.len(),
        // A text may be redacted twice.
        (None, None) if line[begin..].starts_with(LEFT_OUT) => begin..begin + LEFT_OUT.len(),
        (None, None) => begin..line[begin..].find(BLANKS).map_or(line.len(), |length| begin + length),
    };
    // In `Authorization: Bearer x`, the secret is the word after the scheme.
    let names_next = is_scheme(&line[value.clone()]);
    (!value.is_empty() && !names_next).then_some(value)
}

/// The position of the command, if `line` starts with one: `cmd=["mysql","-px"]`, `command 'mysql -px' exited with 1`. The
/// whole command is redacted, because the meaning of its flags is unknown.
fn command_behind(line: &str) -> Option<Range<usize>> {
    // A here-string, as in `docker login --password-stdin <<<x`.
    if line.starts_with("<<<") {
        return Some(3..line.len());
    }
    COMMANDS.iter().find_map(|words| {
        let rest = line.get(words.len()..).filter(|_| line[..words.len()].eq_ignore_ascii_case(words))?;
        // Skip the punctuation in `"cmd":[`.
        let rest = rest.trim_start_matches(['\\', '"']).trim_start_matches([' ', '=', ':']);
        let begin = line.len() - rest.len();
        let opening = line.len() - line[begin..].trim_start_matches('\\').len();
        let end = match line[opening..].chars().next()? {
            '[' => return Some(begin..line.len()),
            '"' => closing(line, opening + 1, '"', opening - begin),
            // Take the last quote, because quotes inside the command are not escaped.
            '\'' => line.rfind('\'').filter(|end| *end > opening).unwrap_or(line.len()),
            _ => return None,
        };
        // A program without arguments holds no secret.
        line[opening + 1..end].contains(' ').then_some(opening + 1..end)
    })
}

/// The end of a quoted value whose opening quote had `depth` backslashes. Quotes inside the value have more.
fn closing(line: &str, begin: usize, quote: char, depth: usize) -> usize {
    let value = &line[begin..];
    let mut quotes = value.match_indices(quote).map(|(index, _)| index);
    let end = quotes.find(|end| backslashes(&value[..*end]) <= depth);
    begin + end.map_or(value.len(), |end| end - backslashes(&value[..end]))
}

/// The number of trailing backslashes.
fn backslashes(text: &str) -> usize {
    text.len() - text.trim_end_matches('\\').len()
}

fn word(word: &str) -> String {
    let looks_secret = word.contains("eyJ")
        || HASHES.iter().any(|hash| word.contains(hash))
        || word.split([':', '/']).any(is_bootstrap_token)
        || is_behind_flag(word)
        || is_key(word);
    if looks_secret { LEFT_OUT.to_owned() } else { word.to_owned() }
}

/// Whether the word is a password attached to `-p`, as in `mysql -pS3cret`. `-pod-network` is not.
fn is_behind_flag(word: &str) -> bool {
    let is_of_name = |letter: char| letter.is_ascii_lowercase() || letter == '-';
    word.strip_prefix("-p").is_some_and(|rest| !rest.chars().all(is_of_name))
}

/// Whether the word has the form `abcdef.0123456789abcdef`.
fn is_bootstrap_token(word: &str) -> bool {
    word.parse::<pki::BootstrapToken>().is_ok()
}

/// Whether the word looks like a key: long, and either hexadecimal or a mix of both cases and digits. Digests are
/// recognized by their prefix.
fn is_key(word: &str) -> bool {
    if word.len() < LONG || word.contains("sha256:") || is_path(word) || word.contains("://") {
        return false;
    }
    let is_of_key =
        |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '_' | '-' | '=' | '.' | ':');
    let has = |kind: fn(&char) -> bool| word.chars().any(|c| kind(&c));
    let is_mixed =
        has(char::is_ascii_uppercase) && has(char::is_ascii_lowercase) && has(char::is_ascii_digit);
    word.chars().all(is_of_key) && (is_mixed || word.chars().all(|c| c.is_ascii_hexdigit()))
}

/// Whether the word is a path. A leading slash is not enough: one in 64 base64 keys begins with one.
fn is_path(word: &str) -> bool {
    let directory = word.strip_prefix('/').and_then(|rest| rest.split_once('/')).map(|(first, _)| first);
    let is_lower = |name: &str| name.len() > 1 && !name.contains(|letter: char| letter.is_ascii_uppercase());
    // A gRPC method such as `/runtime.v1.ImageService/PullImage` counts as a path.
    !word.contains('+') && directory.is_some_and(|first| is_lower(first) || first.contains('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_secret_stays_in_a_line() {
        const PLANTED: &str = "hunter2";
        for line in [
            "--password=hunter2 --v=2",
            "--etcd-password hunter2x=1 password: hunter2",
            r#"{"token":"hunter2","level":"info"}"#,
            r#"level=info client_secret="hunter2""#,
            "Authorization: Bearer hunter2",
            "HTTPS_PROXY=http://me:hunter2@proxy:3128",
            "proxyconnect https://hunter2@proxy.example.org/path",
            "secret = 'hunter2'",
            "KUBELET_EXTRA_ARGS=--api-key=hunter2",
            r#"\"password\": \"hunter2\""#,
            "HTTPS_PROXY=http://svc:Pa,ss=hunter2@proxy:3128",
            "using http://u:p@hunter2@proxy, http://proxy",
            r#"REGISTRY_PASSWORD="correct hunter2 battery""#,
            r#"Environment="REGISTRY_PASSWORD=correct hunter2" "A=b""#,
            r#"{"password":"a\"hunter2","level":"info"}"#,
            r#"msg="{\"password\": \"a hunter2\"}""#,
            "--password=a,hunter2 --v=2",
            "password: secret,hunter2",
            "map[password:hunter2 user:me]",
            "Authorization:[Bearer hunter2]",
            r#"args: ["--password", "hunter2"]"#,
            r#"password="" token="hunter2""#,
            "HTTPS_PROXY=bob:hunter2@proxy:3128",
            "--db-pass=hunter2",
            "pwd: hunter2",
            "/etc/app/db.key: hunter2",
            "passphrase: permission denied hunter2",
            "passphrase: correct hunter2",
            r#"{"auth": "aHVudGVyMg==hunter2"}"#,
            r#"{"passwords": ["a", "hunter2"], "token": {"a": "hunter2"}}"#,
            "https://host/path?access_token=hunter2&x=1",
            "curl -u bob:hunter2 https://host",
            "machine host login bob password hunter2",
            "hunter2,admin,1,\"system:masters\"",
            "2026-12-17T10:00:00Z stderr F hunter2,admin,1",
            "passwords:\n- hunter2\n  hunter2",
            "  token: |\n    a\n\n    hunter2",
            "bob:$2y$05$hunter2",
            "kind: Secret\ndata:\n  a: hunter2",
            r#"stored {"kind": "Secret", "data": {"a": "hunter2"}}"#,
            r#""ExecSync cmd from runtime service failed" cmd=["mysqladmin","-uroot","-phunter2"]"#,
            r#"{"msg":"failed","cmd":["mysqladmin","-uroot","-phunter2"]}"#,
            r#"err="command \"mysqladmin -phunter2\" timed out" pod="a/b""#,
            r#"err="command timed out: \"mysqladmin -phunter2\" timed out after 1s""#,
            "command 'sh -c mysql -p'hunter2'' exited with 1: no",
            r#"msg="ExecSync for \"a\" with command [mysqladmin -phunter2] and timeout 1 (s)""#,
            "+ redis-cli -a hunter2 ping",
            "docker login -u bob -p hunter2",
            "2026-12-17T10:00:00Z stderr P {\"password\": \"a\n2026-12-17T10:00:00Z stderr F hunter2\"}",
        ] {
            assert!(!text(line).contains(PLANTED), "{line}: {}", text(line));
        }
        for secret in [
            "abcdef.0123456789abcdef",
            "eyJhbGciOiJSUzI1NiIsImtpZCI6.eyJpc3MiOi.x-y_z",
            "f8902e114ef118304e561c3ecd4d0b543adc226b7a07f675f56564185ffe0c07",
            "AKIAIOSFODNN7EXAMPLEwJalrXUtnFEMIK7MDENGbPx",
            "/EMIK7MDENGbPxAKIAIOSFODNN7EXAMPLEwJalrXUt",
        ] {
            assert_eq!(text(&format!("uses {secret} now")), "uses <left out> now");
        }
        let line = r#"err="command \"mysqladmin -px\" timed out" pod="a/b""#;
        assert_eq!(text(line), r#"err="command \"<left out>\" timed out" pod="a/b""#);
        let key = "a\n-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----\nb";
        assert_eq!(text(key), "a\n<left out>\n<left out>\n<left out>\nb");
    }

    #[test]
    fn what_helps_stays() {
        for line in [
            "E1217 17:34:56.001464 136 run.go:72] \"command failed\" err=\"unknown flag: --nonsense\"",
            "Pod kube-system/coredns-7d764666f9-abcde could not pull registry.k8s.io/coredns/coredns:v1.14.6",
            "image registry.k8s.io/pause@sha256:f8902e114ef118304e561c3ecd4d0b543adc226b7a07f675f56564185ffe0c07",
            "--service-account-key-file=/etc/kubernetes/pki/sa.pub --token-ttl=24h",
            "https://10.0.0.1:6443/api/v1/namespaces/kube-system/pods?limit=500",
            "Secret \"kube-system/x\" not found, a token is needed",
            "rpc /runtime.v1.ImageService/PullImage of /var/lib/containerd/io.containerd.Snapshotter.v1 failed",
            "passwords:\nmode: a",
            "open /etc/kubernetes/pki/etcd/peer.key: permission denied",
            r#"{"error":"open /etc/kubernetes/pki/sa.key: no such file or directory"}"#,
            "unknown flag: --token\nFLAG: --pod-cidr=\"\"\n1 << 3",
            "unknown command \"strat\" for \"kubelet\"",
        ] {
            assert_eq!(text(line), line);
        }
    }
}
