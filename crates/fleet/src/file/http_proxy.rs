//! The field `httpProxy`: the proxy through which the hosts reach the internet.

use std::path::Path;

use cluster::api::endpoint::parse_host_port;
use cluster::api::http_proxy::{HttpProxy, HttpProxySetting};
use host::Observe;
use host::diagnostic::Fault;

use super::ClusterFile;
use super::described::described;
use super::named_file::NamedFile;

described! {
    /// The HTTP proxy of all hosts.
    pub struct HttpProxyFields {
        /// The proxy, for http and https alike, such as http://proxy.example.com:3128. A user goes before the host, as in
        /// http://alice@proxy.example.com:3128. The word none removes the proxy from the hosts.
        #[changes(Rolling)]
        pub url: String,
        /// A file beside this one with the user's password.
        #[changes(Rolling)]
        #[serde(default)]
        pub password_file: Option<NamedFile>,
        /// Names, domains such as .example.com, addresses and ranges that are reached directly. Private addresses and those of the
        /// cluster always are.
        #[changes(Rolling)]
        #[serde(default)]
        pub no_proxy: Vec<String>,
    }
}

impl ClusterFile {
    /// Reads the password, and checks the field.
    pub(super) fn read_http_proxy(&mut self, host: &dyn Observe, path: &Path) -> Result<(), Fault> {
        if let Some(file) = self.http_proxy.as_mut().and_then(|fields| fields.password_file.as_mut()) {
            file.read_if_present(host, path)?;
            // A password may have any letter, so none may be replaced.
            kubeadm::config::user_file::text(&file.path, file.content.expose()).map(host::Secret::new)?;
        }
        let fault = |reason| Fault::at(path.display(), format!("httpProxy: {reason}"));
        self.parse_http_proxy().transpose().map(drop).map_err(fault)
    }

    /// What the hosts get. It is `None` without the field, or unless [`Self::read_features`] has read its password.
    pub(crate) fn http_proxy_setting(&self) -> Option<HttpProxySetting> {
        let is_missing = self.http_proxy.as_ref()?.password_file.as_ref().is_some_and(|file| file.is_missing);
        self.parse_http_proxy()?.ok().filter(|_| !is_missing)
    }

    /// The proxy for the downloads of this machine.
    pub fn proxy_for_downloads(&self) -> Option<HttpProxy> {
        self.http_proxy_setting()?.proxy().cloned()
    }

    fn parse_http_proxy(&self) -> Option<Result<HttpProxySetting, String>> {
        let HttpProxyFields { url, password_file, no_proxy } = self.http_proxy.as_ref()?;
        // The other fields are checked without the password too.
        let password = |file: &NamedFile| if file.is_missing { "unknown".into() } else { file.text() };
        let setting = HttpProxySetting::parse(url, password_file.as_ref().map(password).as_deref(), no_proxy);
        Some(setting.map(|setting| setting.with_direct(self.own_addresses())))
    }

    /// The ranges, the domain and the endpoint of the cluster. Network plugins inherit containerd's proxy, and ask the API server.
    fn own_addresses(&self) -> Vec<String> {
        let field = |name: &'static str| {
            self.kubeadm.iter().filter_map(move |document| document["networking"][name].as_str())
        };
        let ranges = field("podSubnet")
            .chain(field("serviceSubnet"))
            .flat_map(|list| list.split(','))
            .map(str::to_owned);
        let configured = self
            .kubeadm
            .iter()
            .filter_map(|document| document["controlPlaneEndpoint"].as_str().map(str::to_owned));
        let endpoints = self
            .endpoint_address()
            .into_iter()
            .chain(configured)
            .filter_map(|it| Some(parse_host_port(&it).ok()?.0));
        ranges.chain(field("dnsDomain").map(|domain| format!(".{domain}"))).chain(endpoints).collect()
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const BEGINNING: &str =
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n";
    const ONE_HOST: &str = "hosts:\n- {name: cp1, role: control-plane, ssh: {address: 203.0.113.1}}\n";

    fn proxy_of(lines: &str) -> Result<HttpProxy, String> {
        let (path, mut host) = (Path::new("/srv/cluster.yaml"), FakeHost::ready());
        host.file("/srv/password", "hunter2\r\n");
        let mut file = ClusterFile::parse(path, &format!("{BEGINNING}{lines}")).unwrap();
        file.read_http_proxy(&host, path).map_err(|fault| fault.message)?;
        Ok(file.proxy_for_downloads().unwrap())
    }

    #[test]
    fn the_cluster_is_reached_directly_and_a_further_node_changes_nothing() {
        let fields = "httpProxy: {url: 'http://ann@proxy:3128', passwordFile: password}\nendpoint: api.example.com:6443\n\
            kubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  kind: ClusterConfiguration\n  \
            networking: {podSubnet: '198.18.0.0/16,2001:db8::/56', serviceSubnet: 198.19.0.0/20, dnsDomain: prod.internal}\n";
        let proxy = proxy_of(&format!("{fields}{ONE_HOST}")).unwrap();
        assert_eq!(proxy.credentials(), Some(("ann", "hunter2")));
        let own = ["198.18.3.4", "2001:db8::9", "198.19.0.1", "a.b.svc.prod.internal", "api.example.com"];
        assert!(own.iter().all(|host| proxy.is_bypassed_for(host, 443)));
        assert_eq!(
            proxy_of(&format!("{fields}{ONE_HOST}- {{name: w1, ssh: {{address: 203.0.113.2}}}}\n")),
            Ok(proxy)
        );
    }

    #[test]
    fn a_missing_password_is_a_fault_of_the_file() {
        let check = |fields: &str, expected: &str| {
            let message = proxy_of(&format!("httpProxy: {fields}\n{ONE_HOST}")).unwrap_err();
            assert!(message.starts_with(expected), "{message}");
        };
        check("{url: 'http://ann@proxy'}", "httpProxy: the URL names a user, but there is no password");
        check(
            "{url: 'http://proxy', passwordFile: lost}",
            "httpProxy: there is a password, but the URL names no user",
        );
    }

    #[test]
    fn no_host_gets_a_proxy_whose_password_file_is_missing() {
        let (path, fields) =
            (Path::new("/srv/cluster.yaml"), "httpProxy: {url: 'http://ann@proxy', passwordFile: lost}\n");
        let mut file = ClusterFile::parse(path, &format!("{BEGINNING}{fields}{ONE_HOST}")).unwrap();
        file.read_http_proxy(&FakeHost::ready(), path).unwrap();
        assert_eq!(file.http_proxy_setting(), None);
        assert!(file.require_secrets_of_hosts(path).is_err());
    }
}
