//! Which server a profile names, and where the name of the bucket goes.

use std::net::IpAddr;

use http::Uri;

use super::profile::{Profile, Setting};
use super::tools::{Key, VIRTUAL_PROVIDERS};

const EXAMPLE: &str = "AWS_ENDPOINT_URL=https://s3.example.org";
/// s3cmd writes this host whatever the region is, but Amazon serves only us-east-1 there.
const HOST_OF_S3CMD: &str = "s3.amazonaws.com";
const BUCKET_OF_S3CMD: &str = "%(bucket)s";

pub(super) struct Endpoint {
    pub scheme: &'static str,
    /// The host in lower case, and the port unless it is the usual one, which clients leave out of the signed header `Host`.
    pub authority: String,
    /// Empty, or with a slash at its beginning only.
    pub path: String,
    is_ip_address: bool,
}

impl Endpoint {
    pub fn parse(text: &str, default_scheme: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or((default_scheme, text));
        let (scheme, usual_port) =
            [("https", 443), ("http", 80)].into_iter().find(|(it, _)| it.eq_ignore_ascii_case(scheme))?;
        let uri: Uri = format!("{scheme}://{rest}").parse().ok()?;
        let host = uri.host()?.to_lowercase();
        let is_ip_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        let is_name =
            !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        // `Uri` accepts a user, and drops a port that is not a number.
        let is_whole = uri.port().is_some() || uri.authority()?.as_str().len() == host.len();
        let port = uri.port_u16().filter(|port| *port != usual_port).map(|port| format!(":{port}"));
        ((is_ip_address || is_name) && is_whole && !rest.contains(['@', '?', '#', '$', '"', '\\', ';'])).then(
            || Self {
                scheme,
                authority: host + &port.unwrap_or_default(),
                path: uri.path().trim_end_matches('/').into(),
                is_ip_address,
            },
        )
    }

    fn of(setting: &Setting, text: &str, default_scheme: &str) -> Result<Self, String> {
        Self::parse(text, default_scheme).ok_or_else(|| {
            format!("{} is not the address of a server, such as https://s3.example.org", setting.name)
        })
    }
}

/// The server, and whether the name of the bucket precedes that of the server.
pub(super) fn choose(profile: &Profile, region: &str, bucket: &str) -> Result<(Endpoint, bool), String> {
    let named = match profile.get(Key::Server).filter(|it| it.value != HOST_OF_S3CMD) {
        Some(server) => {
            let is_virtual = profile.is_off(Key::ForcePathStyle)
                || VIRTUAL_PROVIDERS.split(' ').any(|it| Some(it) == profile.value(Key::Provider));
            Some((Endpoint::of(server, &server.value, "https")?, is_virtual))
        }
        None => of_s3cmd(profile)?,
    };
    let (endpoint, prefers_virtual) = match named {
        Some(named) => named,
        None => (of_amazon(profile, region)?, true),
    };
    let is_virtual = match profile.get(Key::AddressingStyle).map(|it| (it.name, it.value.to_lowercase())) {
        Some((_, style)) if style == "virtual" => true,
        Some((_, style)) if style == "path" => false,
        Some((name, style)) if style != "auto" => return Err(format!("{name} is neither path nor virtual")),
        // A server's certificate does not cover a bucket with a dot in its name.
        _ => {
            prefers_virtual
                && !endpoint.is_ip_address
                && bucket.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'))
        }
    };
    Ok((endpoint, is_virtual))
}

fn of_s3cmd(profile: &Profile) -> Result<Option<(Endpoint, bool)>, String> {
    let scheme = if profile.is_off(Key::UseHttps) { "http" } else { "https" };
    let base = profile.get(Key::HostBase).filter(|it| it.value != HOST_OF_S3CMD);
    let base = base.map(|it| Endpoint::of(it, &it.value, scheme)).transpose()?;
    // A `host_bucket` at Amazon is s3cmd's default, and must not lead away from `host_base`.
    let Some(template) = profile.get(Key::HostBucket).filter(|it| !it.value.ends_with(".amazonaws.com"))
    else {
        return Ok(base.map(|base| (base, false)));
    };
    let host = template.value.rsplit("://").next().unwrap_or_default();
    match (host.split_once(BUCKET_OF_S3CMD), base) {
        (Some(("", rest)), base) if let Some(server) = rest.strip_prefix('.') => {
            Ok(Some((Endpoint::of(template, server, base.map_or(scheme, |it| it.scheme))?, true)))
        }
        (None | Some((_, "")), Some(base)) => Ok(Some((base, false))),
        _ => Err(format!("host_bucket must begin with `{BUCKET_OF_S3CMD}.`, or be the same as host_base")),
    }
}

/// Amazon's server in the region, unless anything in the file may point elsewhere.
fn of_amazon(profile: &Profile, region: &str) -> Result<Endpoint, String> {
    if let Some(doubt) = &profile.doubt {
        return Err(format!(
            "{doubt}; write a line like {EXAMPLE}, or for Amazon AWS_ENDPOINT_URL=https://s3.REGION.amazonaws.com"
        ));
    }
    let foreign =
        |what| format!("the {what} is not Amazon's, but no line names the server; add one like {EXAMPLE}");
    if profile.value(Key::Provider).is_some_and(|it| !it.eq_ignore_ascii_case("AWS")) {
        return Err(foreign("provider"));
    }
    // Amazon's regions are called like eu-west-1.
    let is_region =
        region.matches('-').count() >= 2 && region.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    Endpoint::parse(&format!("s3.{region}.{domain}"), "https")
        .filter(|_| is_region)
        .ok_or_else(|| foreign("region"))
}
