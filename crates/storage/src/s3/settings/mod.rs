//! The file with credentials for S3: variables as in a shell or a systemd unit, or a profile of AWS's tools, rclone or s3cmd.

mod names;
mod server;
mod syntax;
#[cfg(test)]
mod tests;

use cluster::api::proxies::ProxyEnvironment;
use host::Secret;
use http::Uri;

use self::names::Meaning;
use self::server::Endpoint;
use self::syntax::{Assignment, DEFAULT_PROFILE};

const DEFAULT_REGION: &str = "us-east-1";
/// The locations of s3cmd that are older than the names of regions.
const EARLY_LOCATIONS: [(&str, &str); 2] = [("US", DEFAULT_REGION), ("EU", "eu-west-1")];
/// How the IDs of Amazon's temporary keys begin. Such a key works only with its token.
const TEMPORARY_KEY_PREFIX: &str = "ASIA";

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
    /// The path in `AWS_CA_BUNDLE`.
    pub authorities: Option<String>,
    /// `HTTPS_PROXY` and its relatives, in upper case.
    proxies: Vec<(&'static str, Secret<String>)>,
}

/// The lines of a file, divided by whether they belong to the profile that is used.
struct Profile<'a> {
    own: Vec<Assignment<'a>>,
    others: Vec<Assignment<'a>>,
}

impl Settings {
    /// No error quotes a value.
    pub fn parse(text: &str, bucket: &str) -> Result<Self, String> {
        let profile = Profile::choose(syntax::parse(text)?)?;
        let value = |meaning| profile.find(meaning).map(|it| it.value.to_owned());
        let key_id = value(Meaning::KeyId).ok_or("it lacks AWS_ACCESS_KEY_ID")?;
        let secret = Secret::new(value(Meaning::Secret).ok_or("it lacks AWS_SECRET_ACCESS_KEY")?);
        let region = profile.region().map_or(DEFAULT_REGION, |(_, region)| region).to_owned();
        let named = server::choose(&profile)?;
        let is_virtual = match value(Meaning::AddressingStyle).map(|it| it.to_lowercase()).as_deref() {
            None | Some("auto") => {
                let is_asked_for = profile.find(Meaning::ForcesPathStyle).is_some_and(Assignment::is_off);
                // A server's certificate does not cover a bucket with a dot in its name.
                named.as_ref().is_none_or(|server| is_asked_for && !server.is_address())
                    && bucket.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'))
            }
            Some("virtual") => true,
            Some("path") => false,
            Some(_) => return Err("AWS_S3_ADDRESSING_STYLE is neither path nor virtual".into()),
        };
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let endpoint = named.or_else(|| Endpoint::parse(&format!("https://s3.{region}.{domain}")));
        let endpoint = endpoint.ok_or("AWS_REGION is not the name of a region")?;
        let scheme = if endpoint.has_tls == Some(false) { "http" } else { "https" };
        let port = endpoint.unusual_port().map(|port| format!(":{port}")).unwrap_or_default();
        let Endpoint { host, path, .. } = &endpoint;
        let (server, root) = if is_virtual {
            (format!("{scheme}://{bucket}.{host}{port}"), path.clone())
        } else {
            (format!("{scheme}://{host}{port}"), format!("{path}/{bucket}"))
        };
        Ok(Self {
            key_id,
            secret,
            token: profile.token().map(|it| Secret::new(it.value.to_owned())),
            authorities: value(Meaning::Authorities),
            proxies: profile.proxies()?,
            region,
            server: server
                .parse()
                .map_err(|_| "the name of the bucket cannot stand before that of the server")?,
            root,
            repeats_bucket: path.split('/').any(|part| part == bucket)
                || host.starts_with(&format!("{bucket}.")),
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

impl<'a> Profile<'a> {
    /// Of several profiles with keys, `default` counts.
    fn choose(all: Vec<Assignment<'a>>) -> Result<Self, String> {
        let mut sections: Vec<&str> =
            all.iter().filter(|it| it.meaning() == Meaning::KeyId).map(|it| it.section).collect();
        sections.sort_unstable();
        sections.dedup();
        let chosen = match sections[..] {
            [only] => only,
            [_, _, ..] if !sections.contains(&DEFAULT_PROFILE) => {
                return Err("it has several profiles, and none is called default".into());
            }
            _ => DEFAULT_PROFILE,
        };
        let services = all.iter().find(|it| it.section == chosen && it.meaning() == Meaning::Services);
        let services = services.map(|it| format!("services {}", it.value));
        let (own, others) = all.into_iter().partition(|it| {
            let is_service = Some(it.section) == services.as_deref() && it.block.as_deref() == Some("S3");
            is_service || [chosen, DEFAULT_PROFILE].contains(&it.section)
        });
        Ok(Self { own, others })
    }

    fn all(&self, meaning: Meaning) -> impl Iterator<Item = &Assignment<'a>> {
        self.own.iter().filter(move |it| it.meaning() == meaning)
    }

    /// As in a shell, the last line counts.
    fn find(&self, meaning: Meaning) -> Option<&Assignment<'a>> {
        self.all(meaning).max_by_key(|it| (it.is_of_aws(), it.words.iter().any(|word| word == "AWS")))
    }

    /// Like [`Self::find`], for a name that has its meaning only in a profile of s3cmd, whose key is called `access_key`.
    fn find_of_s3cmd(&self, meaning: Meaning) -> Option<&Assignment<'a>> {
        self.find(Meaning::KeyId).filter(|key| key.words == ["ACCESS", "KEY"]).and(self.find(meaning))
    }

    /// The region, and the line that names it.
    fn region(&self) -> Option<(usize, &'a str)> {
        if let Some(region) = self.find(Meaning::Region) {
            return Some((region.line, region.value));
        }
        let location = self.find_of_s3cmd(Meaning::BucketLocation)?;
        let early = EARLY_LOCATIONS.iter().find(|(name, _)| name.eq_ignore_ascii_case(location.value));
        Some((location.line, early.map_or(location.value, |(_, region)| region)))
    }

    /// The token of temporary credentials. Another service's token in the same file must not reach the server.
    fn token(&self) -> Option<&Assignment<'a>> {
        let is_temporary =
            self.find(Meaning::KeyId).is_some_and(|key| key.value.starts_with(TEMPORARY_KEY_PREFIX));
        self.find(Meaning::Token)
            .or(self.find_of_s3cmd(Meaning::AccessToken))
            .or(self.find(Meaning::BareToken).filter(|_| is_temporary))
    }

    fn proxies(&self) -> Result<Vec<(&'static str, Secret<String>)>, String> {
        let mut proxies = Vec::new();
        for name in ["HTTPS_PROXY", "HTTP_PROXY"] {
            let named = self.find(Meaning::Proxy(name)).or(self.find(Meaning::Proxy("ALL_PROXY")));
            let Some(Assignment { line, value, .. }) = named else { continue };
            if !is_proxy(value) {
                return Err(format!(
                    "line {line} has no address of a proxy; write it like {name}=http://proxy.example.org:3128, and in a password \
                     write / as %2F, ? as %3F, # as %23 and % as %25"
                ));
            }
            proxies.push((name, Secret::new((*value).to_owned())));
        }
        let exceptions = self.find(Meaning::Proxy("NO_PROXY"));
        proxies.extend(exceptions.map(|it| ("NO_PROXY", Secret::new(it.value.to_owned()))));
        Ok(proxies)
    }
}

/// Go's rules drop a malformed proxy without a word, and requests would then go out directly.
fn is_proxy(text: &str) -> bool {
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (user, server) = rest.rsplit_once('@').unwrap_or(("", rest));
    let is_read =
        ProxyEnvironment::from_variables(&[("HTTPS_PROXY".into(), text.into())]) != ProxyEnvironment::none();
    ["http", "https", "socks5"].contains(&scheme.to_lowercase().as_str())
        && !user.contains(['/', '?', '#'])
        && Endpoint::parse(server).is_some()
        && is_read
}
