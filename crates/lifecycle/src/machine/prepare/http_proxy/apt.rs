//! The proxy in apt's own settings, so that unattended upgrades and the administrator's apt use it too.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::endpoint::parse_host_port;
use cluster::api::http_proxy::HttpProxy;
use host::Observe;
use host::packages::PackageManager;
use kubeadm::actions::bundled::error::PrepareError;

use super::{ORIGIN, WantedFile};
use crate::machine::prepare::effect::apt_sources;

/// apt reads this file first, so a proxy in any other file takes precedence. The setting for http also applies to https.
pub(super) const SETTINGS: &str = "/etc/apt/apt.conf.d/00-kubewright-http-proxy";
/// Every user's apt reads the settings, so the password is apart from them.
pub(super) const CREDENTIALS: &str = "/etc/apt/auth.conf.d/kubewright-http-proxy.conf";

/// The files for apt. There are none without apt, or for credentials with a space, which its file cannot hold.
pub(super) fn files(host: &dyn Observe, proxy: Option<&HttpProxy>) -> Result<[WantedFile; 2], PrepareError> {
    let has_space =
        |(user, password): (&str, &str)| [user, password].iter().any(|it| it.contains(char::is_whitespace));
    let has_apt = PackageManager::found(host).contains(&PackageManager::Apt);
    let proxy = proxy.filter(|proxy| has_apt && !proxy.credentials().is_some_and(has_space));
    let credentials = proxy.and_then(|proxy| {
        let (user, password) = proxy.credentials()?;
        Some(format!("machine {} login {user} password {password}\n", proxy.plain_url()))
    });
    let settings = proxy.map(|proxy| Ok::<_, PrepareError>(render(proxy, &mirrors(host)?))).transpose()?;
    Ok([(CREDENTIALS, 0o600, credentials), (SETTINGS, 0o644, settings)])
}

/// The URLs of apt's sources. Cloud images name a file that lists them.
fn mirrors(host: &dyn Observe) -> Result<Vec<String>, PrepareError> {
    let mut urls = apt_sources(host)?;
    let lists: BTreeSet<String> = urls
        .iter()
        .filter_map(|url| url.strip_prefix("mirror+file:"))
        .map(|path| path.trim_end_matches('/').into())
        .collect();
    for list in lists {
        let text = host.read(Path::new(&list))?.unwrap_or_default();
        urls.extend(
            String::from_utf8_lossy(&text)
                .lines()
                .filter_map(|line| line.split_whitespace().next())
                .map(str::to_owned),
        );
    }
    Ok(urls)
}

/// apt exempts only single hosts from its proxy. So domains and ranges are applied to the hosts of its present sources.
fn render(proxy: &HttpProxy, sources: &[String]) -> String {
    let authority = |url: &'_ String| {
        Some(url.split_once("://")?.1.split('/').next()?.rsplit('@').next()?.to_lowercase())
    };
    let candidates = proxy
        .direct()
        .iter()
        .cloned()
        .chain(sources.iter().filter_map(authority))
        .chain(["127.0.0.1".into()]);
    let hosts = candidates.filter_map(|text| parse_host_port(&text).ok());
    let is_direct = |(name, port): &(String, String)| {
        !name.contains(':') && proxy.is_bypassed_for(name, port.parse().unwrap_or(443))
    };
    let direct: BTreeSet<String> = hosts.filter(is_direct).map(|(name, _)| name).collect();
    let exemptions: String =
        direct.iter().map(|name| format!("Acquire::http::Proxy::{name} \"DIRECT\";\n")).collect();
    format!("// {ORIGIN}\nAcquire::http::Proxy \"{}\";\n{exemptions}", proxy.plain_url())
}

#[cfg(test)]
mod tests {
    use cluster::api::http_proxy::HttpProxySetting;

    use super::*;

    #[test]
    fn mirrors_in_an_exempt_domain_or_range_are_reached_directly() {
        let setting =
            HttpProxySetting::parse("ann:hunter2@proxy:3128", None, &[".corp.example,cache".into()]).unwrap();
        let sources = [
            "https://bob:secret@Mirror.corp.example/debian/",
            "http://10.1.1.1:8080/",
            "http://deb.example/",
            "file:/srv/",
        ];
        let text = render(setting.proxy().unwrap(), &sources.map(String::from));
        let direct = |name| format!("Acquire::http::Proxy::{name} \"DIRECT\";\n");
        let exemptions: String =
            ["10.1.1.1", "127.0.0.1", "cache", "localhost", "mirror.corp.example"].map(direct).concat();
        assert_eq!(text, format!("// {ORIGIN}\nAcquire::http::Proxy \"http://proxy:3128\";\n{exemptions}"));
    }
}
