//! Which server a file with credentials names. Every line that names one is used or refused, unless it is plainly about something else.

use std::net::IpAddr;

use super::Profile;
use super::names::Meaning;
use super::syntax::Assignment;

const EXAMPLE: &str = "AWS_ENDPOINT_URL=https://s3.example.org";
/// s3cmd writes this host whatever the region is, but Amazon serves only us-east-1 there.
const HOST_OF_S3CMD: &str = "s3.amazonaws.com";
/// A value with one of these endings is a file, and not a domain.
const FILE_ENDINGS: &str = "age conf crt db env gz ini json key log pem service sh tar txt yaml yml";

/// The address of a server, as far as a line gives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    pub has_tls: Option<bool>,
    /// In lower case. An IPv6 address has its brackets.
    pub host: String,
    pub port: Option<u16>,
    /// Empty, or with a slash at its beginning only.
    pub path: String,
}

impl Endpoint {
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim_end_matches([';', ',', '}']);
        let (has_tls, rest) = match text.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => (Some(true), rest),
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => (Some(false), rest),
            Some(_) => return None,
            None => (None, text),
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (authority, None),
        };
        let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(address) => address.parse::<IpAddr>().is_ok(),
            None => !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)),
        };
        let is_path = path.chars().all(|c| c.is_ascii_graphic() && !"?#\"<>\\`$".contains(c));
        (is_host && is_path).then(|| Self {
            has_tls,
            host: host.to_lowercase(),
            port,
            path: path.trim_end_matches('/').into(),
        })
    }

    /// The port, unless it is the usual one, which clients leave out of the signed header `Host`.
    pub fn unusual_port(&self) -> Option<u16> {
        self.port.filter(|port| *port != if self.has_tls == Some(false) { 80 } else { 443 })
    }

    /// Whether the host is an IP address, and not a name.
    pub fn is_address(&self) -> bool {
        self.host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
    }

    /// Whether both are one server, if one of them only leaves out its scheme.
    fn agrees_with(&self, other: &Self) -> bool {
        let completed =
            |it: &Self| Self { has_tls: it.has_tls.or(self.has_tls).or(other.has_tls), ..it.clone() };
        let (one, other) = (completed(self), completed(other));
        (one.has_tls, &one.host, one.unusual_port()) == (other.has_tls, &other.host, other.unusual_port())
    }

    /// Whether the host is a service of Amazon, and not a machine or load balancer that somebody rents there.
    fn is_amazon(&self) -> bool {
        let is_rented = self
            .host
            .split('.')
            .any(|label| ["elb", "vpce"].contains(&label) || label.starts_with("compute"));
        [".amazonaws.com", ".amazonaws.com.cn"].iter().any(|domain| self.host.ends_with(domain)) && !is_rented
    }
}

/// The server of a profile. `None` stands for Amazon's server in the bucket's region.
pub(super) fn choose(profile: &Profile<'_>) -> Result<Option<Endpoint>, String> {
    let named = named(profile)?;
    let unused = profile.own.iter().map(|it| (it, true)).chain(profile.others.iter().map(|it| (it, false)));
    for (assignment, is_own) in unused {
        let line = assignment.line;
        if is_own && assignment.meaning() == Meaning::Server
            || matches!(assignment.meaning(), Meaning::Proxy(_))
            || assignment.is_unrelated()
        {
            continue;
        }
        for mentioned in mentions(assignment).filter(|it| !it.as_ref().is_some_and(Endpoint::is_amazon)) {
            match &named {
                None if !is_own => {
                    return Err(format!(
                        "line {line} names a server, but not in the profile that is used; keep only the profile for the backups"
                    ));
                }
                None => {
                    return Err(format!(
                        "line {line} names a server under a name that is not known, and no line says where the bucket is; if that \
                         is the server of the bucket, write it like {EXAMPLE}, and otherwise remove the line"
                    ));
                }
                Some((first, server))
                    if is_own
                        && assignment.may_concern_storage()
                        && !mentioned.is_some_and(|it| it.agrees_with(server)) =>
                {
                    return Err(two_servers(*first, line));
                }
                Some(_) => {}
            }
        }
    }
    let Some((_, server)) = named else { return require_amazon(profile).map(|()| None) };
    Ok(Some(server).filter(|it| it.host != HOST_OF_S3CMD || it.has_tls.is_some()))
}

/// The server in the lines with known names, and the first of those lines.
fn named(profile: &Profile<'_>) -> Result<Option<(usize, Endpoint)>, String> {
    let mut lines: Vec<_> = profile.all(Meaning::Server).collect();
    if lines.iter().any(|it| it.is_for_s3_alone()) {
        lines.retain(|it| it.is_for_s3_alone() || !it.is_of_aws());
    }
    let port = profile.find(Meaning::Port).map(|it| {
        it.value.parse::<u16>().map_err(|_| format!("the port in line {} is not a number", it.line))
    });
    let has_tls = profile.find(Meaning::UsesTls).map(|it| !it.is_off());
    let mut found = None::<(usize, Endpoint)>;
    for assignment in lines {
        let line = assignment.line;
        let mut server = Endpoint::parse(assignment.value)
            .ok_or_else(|| format!("line {line} has no address of a server; write it like {EXAMPLE}"))?;
        // A whole URL says everything itself, and AWS's tools know no separate port or switch for TLS.
        let is_complete = server.has_tls.is_some() || assignment.is_of_aws() || assignment.is_for_s3_alone();
        if !is_complete && server.host != HOST_OF_S3CMD {
            (server.has_tls, server.port) = (has_tls, server.port.or(port.clone().transpose()?));
        }
        match &mut found {
            Some((first, known)) if !known.agrees_with(&server) || known.path != server.path => {
                return Err(two_servers(*first, line));
            }
            Some((_, known)) => known.has_tls = known.has_tls.or(server.has_tls),
            None => found = Some((line, server)),
        }
    }
    Ok(found)
}

fn two_servers(one: usize, other: usize) -> String {
    if one == other {
        return format!("line {one} names two different servers; keep only that of the bucket");
    }
    format!(
        "lines {} and {} name different servers; keep only that of the bucket",
        one.min(other),
        one.max(other)
    )
}

/// Refuses a profile without a server that is written for another maker's server.
fn require_amazon(profile: &Profile<'_>) -> Result<(), String> {
    let is_foreign = |it: &&Assignment<'_>| match it.meaning() {
        Meaning::Provider => !it.value.eq_ignore_ascii_case("aws"),
        // Amazon's regions are called like eu-west-1.
        Meaning::Region | Meaning::BucketLocation => {
            profile.region().is_some_and(|(line, region)| line == it.line && region.matches('-').count() < 2)
        }
        meaning @ (Meaning::KeyId | Meaning::Secret) => {
            it.is_of_other_maker() && !profile.all(meaning).any(Assignment::is_of_aws)
        }
        _ => false,
    };
    profile.own.iter().find(is_foreign).map_or(Ok(()), |it| {
        Err(format!(
            "line {} is not meant for Amazon, but no line names the server; add one like {EXAMPLE}",
            it.line
        ))
    })
}

/// The servers in the value of a line. `None` is a server whose address cannot be read.
fn mentions<'a>(assignment: &'a Assignment<'_>) -> impl Iterator<Item = Option<Endpoint>> + 'a {
    let words = assignment.value.split(|c: char| c.is_whitespace() || "=,;\"'".contains(c));
    words.filter_map(|word| {
        // s3cmd has placeholders in its hosts, and restic writes `s3:` before an address.
        let word = word.replace("%(bucket)s.", "").replace("%(location)s", "");
        let word = word.strip_prefix("s3:").filter(|rest| !rest.starts_with("//")).unwrap_or(&word);
        if let Some((scheme, rest)) = word.split_once("://") {
            let authority = rest.split(['/', '?']).next().unwrap_or_default();
            let host = authority.rsplit('@').next().unwrap_or_default();
            return match scheme.to_lowercase().as_str() {
                "file" | "unix" => None,
                // The name of a bucket has no port.
                "s3" => Endpoint::parse(host).filter(|it| it.port.is_some()).map(Some),
                _ => Some(Endpoint::parse(&format!("{scheme}://{host}"))),
            };
        }
        let server = Endpoint::parse(word).filter(|_| !assignment.may_resemble_host())?;
        let is_name = server.host.contains(|c: char| c.is_ascii_alphabetic());
        let is_domain = server.host.rsplit_once('.').is_some_and(|(_, top)| {
            top.len() > 1
                && !FILE_ENDINGS.split(' ').any(|ending| ending == top)
                && top.chars().all(|c| c.is_ascii_alphabetic())
        });
        let is_server = server.is_address()
            || is_name && (server.port.is_some() || is_domain || assignment.is_named_as_address());
        is_server.then_some(Some(server))
    })
}
