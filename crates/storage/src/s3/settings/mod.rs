//! The file with credentials for S3: variables of a shell or of systemd, a profile of AWS's tools, rclone or s3cmd, or Amazon's JSON.

mod profile;
mod server;
mod syntax;
#[cfg(test)]
mod tests;
mod tools;

use cluster::api::proxies::ProxyEnvironment;
use host::Secret;
use http::Uri;

use self::profile::Profile;
use self::server::Endpoint;
use self::tools::Key;

const DEFAULT_REGION: &str = "us-east-1";
const PROXY_PORT_OF_S3CMD: &str = "3128";

/// What the file says.
#[derive(Debug)]
pub(super) struct Settings {
    pub key_id: String,
    pub secret: Secret<String>,
    /// Of temporary credentials.
    pub token: Option<Secret<String>>,
    pub region: String,
    /// The scheme, host and port of the bucket's server.
    pub server: Uri,
    /// What precedes the name of an object in a path: nothing, or `/BUCKET`.
    pub root: String,
    /// Whether the address of the server has the name of the bucket in it. That is a mistake only if requests fail.
    pub repeats_bucket: bool,
    /// The path of a file with the certificates of private CAs.
    pub authorities: Option<String>,
    /// `HTTPS_PROXY` and its relatives, in upper case.
    proxies: Vec<(&'static str, Secret<String>)>,
}

impl Settings {
    /// No error quotes a value.
    pub fn parse(text: &str, bucket: &str) -> Result<Self, String> {
        let profile = Profile::parse(text)?;
        let value = |key| profile.value(key).map(String::from);
        let key_id = value(Key::Id).ok_or("it lacks AWS_ACCESS_KEY_ID")?;
        let secret = value(Key::Secret).ok_or("it lacks AWS_SECRET_ACCESS_KEY")?;
        let region = region(&profile);
        let (Endpoint { scheme, authority, path, .. }, is_virtual) =
            server::choose(&profile, region, bucket)?;
        let (server, root) = if is_virtual {
            (format!("{scheme}://{bucket}.{authority}"), path.clone())
        } else {
            (format!("{scheme}://{authority}"), format!("{path}/{bucket}"))
        };
        Ok(Self {
            key_id,
            secret: Secret::new(secret),
            token: value(Key::Token).map(Secret::new),
            authorities: value(Key::CaBundle),
            proxies: proxies(&profile)?,
            region: region.into(),
            server: server
                .parse()
                .map_err(|_| "the name of the bucket cannot stand before that of the server")?,
            root,
            repeats_bucket: path.split('/').any(|part| part == bucket)
                || authority.starts_with(&format!("{bucket}.")),
        })
    }

    /// The proxy through which the server is reached. If the file names a proxy, none of the caller's variables applies.
    pub fn proxy(&self, of_caller: &[(String, String)]) -> Option<String> {
        let own = self.proxies.iter().map(|(name, value)| ((*name).to_owned(), value.expose().clone()));
        let names_proxy = self.proxies.iter().any(|(name, _)| *name != "NO_PROXY");
        let variables: Vec<_> = own.chain(of_caller.iter().filter(|_| !names_proxy).cloned()).collect();
        let proxies = ProxyEnvironment::from_variables(&variables);
        let (host, port) = (self.server.host()?.trim_matches(['[', ']']), self.server.port_u16());
        match self.server.scheme_str() {
            Some("http") => proxies.for_http(host, port.unwrap_or(80)),
            _ => proxies.for_https(host, port.unwrap_or(443)),
        }
        .map(String::from)
    }
}

fn region(profile: &Profile) -> &str {
    // s3cmd's US and EU are older than the names of regions. Ceph writes a storage policy behind a colon.
    let location =
        profile.value(Key::BucketLocation).filter(|it| !it.eq_ignore_ascii_case("US") && !it.contains(':'));
    let location = location.map(|it| if it.eq_ignore_ascii_case("EU") { "eu-west-1" } else { it });
    profile.value(Key::Region).or(location).unwrap_or(DEFAULT_REGION)
}

fn proxies(profile: &Profile) -> Result<Vec<(&'static str, Secret<String>)>, String> {
    let port = profile.value(Key::ProxyPort).unwrap_or(PROXY_PORT_OF_S3CMD);
    let of_s3cmd =
        profile.value(Key::ProxyHost).map(|host| ("proxy_host with proxy_port", format!("{host}:{port}")));
    let mut proxies =
        Vec::from_iter(profile.value(Key::NoProxy).map(|it| ("NO_PROXY", Secret::new(it.into()))));
    for (key, variable) in [(Key::HttpsProxy, "HTTPS_PROXY"), (Key::HttpProxy, "HTTP_PROXY")] {
        let named = profile.get(key).map(|it| (it.name, it.value.clone()));
        let Some((name, address)) = named.or(of_s3cmd.clone()) else { continue };
        if !is_proxy(&address) {
            return Err(format!(
                "{name} is not the address of a proxy, such as http://proxy.example.org:3128; in a password, write / as %2F, \
                 ? as %3F, # as %23 and % as %25"
            ));
        }
        proxies.push((variable, Secret::new(address)));
    }
    Ok(proxies)
}

/// Go's rules drop a malformed proxy without a word, and requests would then go out directly.
fn is_proxy(text: &str) -> bool {
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (user, server) = rest.rsplit_once('@').unwrap_or(("", rest));
    let is_read =
        ProxyEnvironment::from_variables(&[("HTTPS_PROXY".into(), text.into())]) != ProxyEnvironment::none();
    ["http", "https", "socks5"].contains(&scheme.to_lowercase().as_str())
        && !user.contains(['/', '?', '#'])
        && Endpoint::parse(server, "http").is_some()
        && is_read
}
