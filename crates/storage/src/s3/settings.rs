//! The file with credentials for S3: variables as in a shell or a systemd unit, or a profile of `~/.aws/credentials`.

use std::collections::BTreeMap;

use host::Secret;
use http::Uri;

const DEFAULT_REGION: &str = "us-east-1";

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
    /// The path in `AWS_CA_BUNDLE`.
    pub authorities: Option<String>,
    /// `HTTPS_PROXY` and its relatives, in upper case.
    proxies: Vec<(&'static str, Secret<String>)>,
}

impl Settings {
    /// No error quotes a value.
    pub fn parse(text: &str, bucket: &str) -> Result<Self, String> {
        let values = values(text)?;
        let value =
            |names: &[&str]| names.iter().find_map(|name| values.get(*name)).map(|it| (*it).to_owned());
        let required = |name: &str| value(&[name]).ok_or_else(|| format!("it lacks AWS_{name}"));
        let region = value(&["REGION", "DEFAULT_REGION"]).unwrap_or_else(|| DEFAULT_REGION.into());
        let named = value(&["ENDPOINT_URL_S3", "ENDPOINT_URL"]);
        let is_virtual = match value(&["S3_ADDRESSING_STYLE", "ADDRESSING_STYLE"])
            .map(|it| it.to_lowercase())
            .as_deref()
        {
            // Amazon's certificate does not cover a bucket with a dot in its name.
            None | Some("auto") => {
                named.is_none() && bucket.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'))
            }
            Some("virtual") => true,
            Some("path") => false,
            Some(_) => return Err("AWS_S3_ADDRESSING_STYLE is neither path nor virtual".into()),
        };
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let endpoint = named.unwrap_or_else(|| format!("https://s3.{region}.{domain}"));
        let (scheme, rest) = endpoint.split_once("://").unwrap_or(("https", &endpoint));
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        // Clients leave the usual port out of the header `Host`, which is signed.
        let host = host.strip_suffix(if scheme == "http" { ":80" } else { ":443" }).unwrap_or(host);
        let (server, root) = match path.trim_end_matches('/') {
            path if is_virtual => (format!("{scheme}://{bucket}.{host}"), path.into()),
            path => (format!("{scheme}://{host}"), format!("{path}/{bucket}")),
        };
        let is_web = |it: &Uri| {
            matches!(it.scheme_str(), Some("http" | "https")) && !host.is_empty() && !host.contains('@')
        };
        let server = server
            .parse()
            .ok()
            .filter(is_web)
            .ok_or("AWS_ENDPOINT_URL and AWS_REGION make no address such as https://s3.example.org")?;
        Ok(Self {
            key_id: required("ACCESS_KEY_ID")?,
            secret: Secret::new(required("SECRET_ACCESS_KEY")?),
            token: value(&["SESSION_TOKEN"]).map(Secret::new),
            authorities: value(&["CA_BUNDLE"]),
            proxies: ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"]
                .into_iter()
                .filter_map(|name| Some((name, Secret::new(value(&[name])?))))
                .collect(),
            region,
            server,
            root,
        })
    }

    /// The proxy variables that count. If the file names a proxy, the caller's exceptions do not apply to that proxy.
    pub fn proxy_variables(&self, of_caller: &[(String, String)]) -> Vec<(String, String)> {
        let own = self.proxies.iter().map(|(name, value)| ((*name).to_owned(), value.expose().clone()));
        let names_proxy = self.proxies.iter().any(|(name, _)| *name != "NO_PROXY");
        own.chain(of_caller.iter().filter(|_| !names_proxy).cloned()).collect()
    }
}

/// The values by their names, in upper case and without `AWS_`. Of several profiles, `default` counts.
fn values(text: &str) -> Result<BTreeMap<String, &str>, String> {
    let (mut profiles, mut profile) = (BTreeMap::<&str, BTreeMap<String, &str>>::new(), "default");
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').split('\n').map(str::trim)) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            profile = name.trim();
            continue;
        }
        let assignment = line.strip_prefix("export ").unwrap_or(line).split_once('=');
        let (name, value) =
            assignment.ok_or_else(|| format!("line {number} is not of the form NAME=VALUE"))?;
        let (name, value) = (name.trim().to_uppercase(), value.trim());
        let quoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.split(quote).next());
        let value = quoted.or_else(|| value.split_whitespace().next()).unwrap_or_default();
        if !value.is_ascii() || value.contains(char::is_control) {
            return Err(format!(
                "the value in line {number} has a character that is not ASCII, such as a curly quote"
            ));
        }
        if !value.is_empty() {
            profiles.entry(profile).or_default().insert(name.trim_start_matches("AWS_").into(), value);
        }
    }
    match profiles.remove("default") {
        Some(values) => Ok(values),
        None if profiles.len() > 1 => Err("it has several profiles, and none is called default".into()),
        None => Ok(profiles.pop_first().unwrap_or_default().1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: &str = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=se/cr=et\n";

    #[test]
    fn credentials_are_read_as_people_write_them() {
        let texts = [
            KEYS,
            "\u{feff}export AWS_ACCESS_KEY_ID='id'\r\n\r\n# a comment\r\nexport AWS_SECRET_ACCESS_KEY=\"se/cr=et\" # ours\r\nAWS_SESSION_TOKEN=",
            "[other]\naws_access_key_id = x\n[default]\naws_access_key_id = id\naws_secret_access_key = se/cr=et",
            "[backup]\naws_access_key_id=id\naws_secret_access_key=se/cr=et",
        ];
        for text in texts {
            let Settings { key_id, secret, token, .. } = Settings::parse(text, "b").unwrap();
            assert_eq!(
                (key_id.as_str(), secret.expose().as_str(), token),
                ("id", "se/cr=et", None),
                "{text}"
            );
        }
        assert_eq!(
            Settings::parse("AWS_ACCESS_KEY_ID=id", "b").unwrap_err(),
            "it lacks AWS_SECRET_ACCESS_KEY"
        );
        assert_eq!(Settings::parse("id:secret", "b").unwrap_err(), "line 1 is not of the form NAME=VALUE");
    }

    #[test]
    fn both_styles_of_address() {
        let check = |more: &str, bucket: &str, server: &str, root: &str| {
            let found = Settings::parse(&format!("{KEYS}{more}"), bucket).unwrap();
            assert_eq!((found.server.to_string(), found.root.as_str()), (format!("{server}/"), root));
        };
        check("", "b", "https://b.s3.us-east-1.amazonaws.com", "");
        check("AWS_REGION=eu-west-1", "b.c", "https://s3.eu-west-1.amazonaws.com", "/b.c");
        check("AWS_ENDPOINT_URL=http://10.0.0.1:8333/", "b", "http://10.0.0.1:8333", "/b");
        check("AWS_ENDPOINT_URL=example.org:443/s3", "b", "https://example.org", "/s3/b");
        check(
            "AWS_ENDPOINT_URL=https://example.org\nAWS_S3_ADDRESSING_STYLE=virtual",
            "b",
            "https://b.example.org",
            "",
        );
    }
}
