//! Brings back the certificates and kubeconfigs of a node. If no copy fits, the CA issues them again, with the names that they had.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::defaults::CERTIFICATE_VALIDITY_SECONDS;
use cluster::api::endpoint::local_url;
use cluster::artifacts::certificates::{
    API_SERVER, API_SERVER_KUBELET_CLIENT, CA, CERTIFICATES, CertificateSpec,
};
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::kubeconfig_files::{CLUSTER_ADMINS, KUBECONFIG_FILES, KubeconfigSpec};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG, KUBERNETES_DIR};
use cluster::release::Practice;
use host::Secret;
use kubeadm::actions::certificates::issuer::validity;
use kubeadm::observed::certificates::files::{PairPaths, load_certificates, load_key};
use kubeadm::observed::certificates::rotation::{RotatingCa, bridged};
use kubeadm::observed::node_files::{self, FileRole};
use kubeadm::observed::pod_volumes;
use kubeadm::observed::this_node::KUBELET_CLIENT_CERTIFICATE;
use pki::{Certificate, ExtendedUsage, Identity, LeafSpec, PrivateKey};

use super::plan::{Obstacle, Recovered};
use super::planner::Planner;
use super::sources::{FileSource, SourceKind};

const ISSUED: &str = "by issuing it again";
const JOIN_AGAIN: &str = "run `kubewright reset` here, and join this node again. Or let it borrow the key from a control-plane node, \
    without storing it: kubewright doctor --fix --from-node root@HOST";
const CLIENT: &[ExtendedUsage] = &[ExtendedUsage::ClientAuth];

impl Planner<'_> {
    /// Whether a chain is valid now, and leads to a CA of this node.
    fn is_usable(&self, chain: &[Certificate], authority: &CertificateSpec) -> bool {
        let path = PairPaths::of(&self.shape.layout.certificates, authority.base_name).certificate;
        let trusted = load_certificates(self.host(), &path).unwrap_or_default();
        chain.first().is_some_and(|leaf| leaf.validity().check(self.context.clock.now()).is_ok())
            && chain.iter().any(|signed| trusted.iter().any(|authority| signed.is_signed_by(authority)))
    }

    /// Issues a certificate, and returns it as PEM with its key. A CA key that only a source has is used, but not written.
    fn issue(
        &self,
        authority: &'static CertificateSpec,
        usages: &[ExtendedUsage],
        identity: Identity,
        key: Option<PrivateKey>,
    ) -> Result<(String, PrivateKey), Obstacle> {
        let (host, paths) =
            (self.host(), PairPaths::of(&self.shape.layout.certificates, authority.base_name));
        let borrowed = || PrivateKey::from_pem(self.authority_key(authority).ok()?.content.expose()).ok();
        let issuer = load_certificates(host, &paths.certificate).unwrap_or_default().into_iter().next();
        let signer = issuer
            .zip(load_key(host, &paths.key).ok().or_else(borrowed))
            .filter(|(issuer, key)| issuer.matches_key(key));
        let reason = format!("no copy fits, and a new one takes {}", paths.key.display());
        let is_alone = !self.shape.has_control_plane
            && self.sources.iter().all(|source| source.kind != SourceKind::OtherNode);
        let (issuer, issuer_key) = match signer {
            Some(signer) => signer,
            None if is_alone => return Err(Obstacle::Refused { reason, help: JOIN_AGAIN.into() }),
            None => return Err(Obstacle::no_source(&reason, &[&paths.key])),
        };
        let cluster = self.config.as_ref().map(|config| &config.cluster);
        let failed = |reason: String| Obstacle::no_source(&reason, &[]);
        let key = match key {
            Some(key) => key,
            None => PrivateKey::generate(cluster.map(|it| it.key_algorithm()).unwrap_or_default())
                .map_err(|e| failed(e.to_string()))?,
        };
        let lifetime = cluster
            .map_or(Duration::from_secs(CERTIFICATE_VALIDITY_SECONDS.unsigned_abs()), |it| {
                it.certificate_validity_period
            });
        let spec = LeafSpec {
            identity,
            usages: usages.to_vec(),
            validity: validity(self.context.clock.now(), lifetime),
        };
        let issued =
            self.context.release.encipherment().issue_leaf(&issuer, &issuer_key, key.public_key(), &spec);
        let issued = issued.map_err(|e| failed(e.to_string()))?;
        let rotating = RotatingCa::observe(host, &self.shape.layout.certificates, authority.base_name);
        Ok((Certificate::bundle_to_pem(&bridged(&[issued], rotating.as_ref())), key))
    }

    /// The halves of a certificate and its key that have to be written, by path.
    pub(super) fn pair(&self, spec: &'static CertificateSpec) -> Result<Vec<(PathBuf, Recovered)>, Obstacle> {
        let PairPaths { certificate: certificate_path, key: key_path } =
            PairPaths::of(&self.shape.layout.certificates, spec.base_name);
        let authority = CERTIFICATES.iter().find(|it| Some(it.name) == spec.authority).unwrap_or(&CA);
        let surviving =
            load_certificates(self.host(), &certificate_path).unwrap_or_default().into_iter().next();
        let key = load_key(self.host(), &key_path).ok();
        let chain_in =
            |source: &FileSource| Certificate::parse_all_pem(source.content(&certificate_path)?).ok();
        let key_in = |source: &FileSource| PrivateKey::from_pem(source.content(&key_path)?).ok();
        let copy = |source: &FileSource, path: &Path| {
            Some((path.to_owned(), Recovered::copied((source, source.files.get(path)?))))
        };
        let belongs = |chain: &[Certificate], key: &PrivateKey| {
            self.is_usable(chain, authority) && chain.first().is_some_and(|it| it.matches_key(key))
        };
        let served = if *spec == API_SERVER { self.evidence.served.as_slice() } else { &[] };
        // A certificate that the user names is wrong, and the running API server probably has the same one.
        let is_named = self.named.contains(&certificate_path);
        // A copy may be from before a name was added.
        let required = served
            .first()
            .filter(|_| !is_named && self.is_usable(served, authority))
            .map(Certificate::identity);
        let required = required.or_else(|| self.configured_identity(spec).ok().filter(|_| is_named));
        let fits = |source: &FileSource, key: &PrivateKey| {
            let has_names =
                |leaf: &Certificate| required.as_ref().is_none_or(|it| has_names_of(&leaf.identity(), it));
            !self.is_rejected(source, &certificate_path)
                && chain_in(source)
                    .is_some_and(|chain| belongs(&chain, key) && chain.first().is_some_and(has_names))
        };
        let whole_pair = |source: &FileSource| {
            fits(source, &key_in(source)?).then(|| {
                [&key_path, &certificate_path].iter().filter_map(|path| copy(source, path)).collect()
            })
        };

        let mut sources = self.sources.iter().copied();
        let found = match (&surviving, &key) {
            (Some(certificate), _) => sources
                .find(|it| key_in(it).is_some_and(|key| certificate.matches_key(&key)))
                .and_then(|it| copy(it, &key_path))
                .map(|half| vec![half]),
            (None, Some(key)) => {
                let of_source = sources.find(|it| fits(it, key)).and_then(|it| copy(it, &certificate_path));
                let running = || {
                    Recovered::new(Certificate::bundle_to_pem(served), 0o644, "from the running API server")
                };
                of_source
                    .or_else(|| {
                        (!is_named && belongs(served, key)).then(|| (certificate_path.clone(), running()))
                    })
                    .map(|half| vec![half])
            }
            (None, None) => self.own_sources().find_map(whole_pair),
        };
        if let Some(halves) = found {
            return Ok(halves);
        }
        let former =
            surviving.or_else(|| served.first().cloned().filter(|_| self.is_usable(served, authority)));
        let former =
            former.or_else(|| self.own_sources().find_map(|source| chain_in(source)?.into_iter().next()));
        let identity =
            former.as_ref().map_or_else(|| self.configured_identity(spec), |former| Ok(former.identity()));
        let identity = identity.map(|mut identity| {
            if is_named && let Ok(configured) = self.configured_identity(spec) {
                let Identity { mut dns_names, mut ip_addresses, .. } = configured;
                dns_names.retain(|name| !identity.dns_names.contains(name));
                ip_addresses.retain(|address| !identity.ip_addresses.contains(address));
                identity.dns_names.extend(dns_names);
                identity.ip_addresses.extend(ip_addresses);
            }
            identity
        });
        let has_key = key.is_some();
        let (chain, key) =
            match identity.and_then(|identity| self.issue(authority, spec.usages, identity, key)) {
                Ok(issued) => issued,
                // A client certificate names no node, and with an external etcd, all nodes have the same.
                Err(Obstacle::NoSource { reason, mut wanted }) if spec.usages == CLIENT => {
                    wanted.extend([key_path.clone(), certificate_path.clone()]);
                    return self
                        .sources
                        .iter()
                        .copied()
                        .find_map(whole_pair)
                        .ok_or(Obstacle::NoSource { reason, wanted });
                }
                Err(obstacle) => return Err(obstacle),
            };
        let mut certificate = Recovered::new(chain, 0o644, ISSUED);
        if former.is_none() && spec.usages != CLIENT {
            certificate = certificate
                .doubting("it has the names in the cluster's configuration, and others are not known");
        }
        let new_key =
            (!has_key).then(|| (key_path, Recovered::new(key.to_pem().as_bytes(), 0o600, "as a new key")));
        Ok(new_key.into_iter().chain([(certificate_path, certificate)]).collect())
    }

    fn configured_identity(&self, spec: &CertificateSpec) -> Result<Identity, Obstacle> {
        let unknown = || Obstacle::no_source("its former SANs are unknown", &[]);
        let config = self.config.as_ref().filter(|_| self.endpoint.is_some()).ok_or_else(unknown)?;
        let mut identity = spec
            .identity(&config.cluster, &self.evidence.node, &config.local_api_endpoint)
            .map_err(|_| unknown())?;
        // `certs renew` drops the group once it has seen the binding that replaces it.
        if *spec == API_SERVER_KUBELET_CLIENT && config.cluster.release.does(Practice::MayLackKubeletBinding)
        {
            identity.organizations.push(CLUSTER_ADMINS.into());
        }
        Ok(identity)
    }

    pub(super) fn kubeconfig(&self, spec: &'static KubeconfigSpec) -> Result<Recovered, Obstacle> {
        let (path, role) = (Path::new(KUBERNETES_DIR).join(spec.file), FileRole::Kubeconfig(spec));
        let authority = self.shape.layout.certificates.join("ca.crt");
        let trusted = self
            .host()
            .read(&authority)
            .unwrap_or_default()
            .ok_or_else(|| Obstacle::no_source("the CA certificate is lost too", &[]))?;
        let servers = self.servers_for(spec);
        let fits = |kubeconfig: Kubeconfig| {
            let ((_, cluster), user) = (kubeconfig.current_cluster()?, kubeconfig.current_user()?);
            let embedded = Certificate::parse_all_pem(&user.certificate_data()).ok();
            let is_current =
                servers.is_empty() || servers.iter().any(|(_, server)| server == cluster.server());
            Some(is_current && embedded.is_none_or(|chain| self.is_usable(&chain, &CA)))
        };
        let mut copies =
            Self::copies(self.own_sources().filter(|source| !self.is_rejected(source, &path)), &path, role);
        if let Some(copy) = copies.find(|(source, _)| source.kubeconfig(&path).and_then(fits) == Some(true)) {
            return Ok(Recovered::copied(copy));
        }
        let unknown =
            || Obstacle::no_source("its former server address is unknown", &[Path::new(ADMIN_KUBECONFIG)]);
        let ((cluster, server), identity) =
            (servers.first().ok_or_else(unknown)?, spec.identity(&self.evidence.node));
        let render =
            |credentials| Kubeconfig::new(server, cluster, &identity.common_name, &trusted, &credentials);
        if path == Path::new(KUBELET_KUBECONFIG) {
            let pair = KUBELET_CLIENT_CERTIFICATE.to_owned();
            let mut kubeconfig =
                render(Credentials::Certificate { certificate: Vec::new(), key: Secret::new(Vec::new()) });
            kubeconfig
                .current_user_mut()
                .into_iter()
                .for_each(|user| user.use_certificate_files(&pair, &pair));
            return Ok(Recovered::new(kubeconfig.render(), 0o600, format!("for the server {server}")));
        }
        let (chain, key) = self.issue(&CA, CLIENT, identity.clone(), None)?;
        let credentials = Credentials::Certificate {
            certificate: chain.into_bytes(),
            key: Secret::new(key.to_pem().as_bytes().to_vec()),
        };
        Ok(Recovered::new(render(credentials).render(), 0o600, format!("{ISSUED}, for the server {server}")))
    }

    /// The servers that a kubeconfig may have named, the likeliest first, each with the name of the cluster.
    fn servers_for(&self, spec: &KubeconfigSpec) -> Vec<(String, String)> {
        let host = self.host();
        let of = |kubeconfig: Kubeconfig| {
            kubeconfig.current_cluster().map(|(name, cluster)| (name.to_owned(), cluster.server().to_owned()))
        };
        let is_kubelet = |spec: &KubeconfigSpec| Path::new(KUBELET_KUBECONFIG).ends_with(spec.file);
        let is_alike = |other: &&KubeconfigSpec| {
            !is_kubelet(spec) && !is_kubelet(other) && other.component.is_some() == spec.component.is_some()
        };
        let alike = KUBECONFIG_FILES
            .iter()
            .filter(is_alike)
            .filter_map(|other| node_files::kubeconfig(host, Path::new(KUBERNETES_DIR).join(other.file)));
        let mut servers: Vec<_> = alike.filter_map(of).collect();
        if let Some(cluster) = self.config.as_ref().map(|config| &config.cluster) {
            let endpoint = Some(&cluster.control_plane_endpoint)
                .filter(|it| !it.is_empty())
                .map(|it| format!("https://{it}"));
            let configured =
                self.endpoint.as_ref().and_then(|local| Some(spec.server(cluster, local).ok()?.0));
            servers.extend(
                configured.into_iter().chain(endpoint).map(|server| (cluster.cluster_name.clone(), server)),
            );
        }
        if is_kubelet(spec) {
            let of_proxy = pod_volumes::files(host, "configmap", "kubeconfig.conf")
                .into_iter()
                .filter(|path| path.ends_with("kube-proxy/kubeconfig.conf"));
            let others = self.sources.iter().filter_map(|source| source.kubeconfig(ADMIN_KUBECONFIG));
            servers.extend(self.endpoint.iter().map(|local| ("kubernetes".into(), local_url(local))));
            servers.extend(
                of_proxy.filter_map(|path| node_files::kubeconfig(host, path)).chain(others).filter_map(of),
            );
        }
        servers
    }

    /// The kubelet keeps each certificate in a dated file, so only the link may be lost.
    pub(super) fn kubelet_certificate(&self, path: &Path) -> Result<Recovered, Obstacle> {
        let spec = KUBECONFIG_FILES.iter().find(|spec| Path::new(KUBELET_KUBECONFIG).ends_with(spec.file));
        let identity = spec.map(|spec| spec.identity(&self.evidence.node)).unwrap_or_default();
        let fits = |pem: &[u8]| {
            let (chain, key) =
                (Certificate::parse_all_pem(pem).unwrap_or_default(), PrivateKey::from_pem(pem));
            let is_own = |leaf: &Certificate| {
                leaf.common_name() == identity.common_name && key.is_ok_and(|key| leaf.matches_key(&key))
            };
            chain.first().is_some_and(is_own) && self.is_usable(&chain, &CA)
        };
        let directory = path.parent().unwrap_or(path);
        for file in self
            .host()
            .list(directory)
            .unwrap_or_default()
            .iter()
            .flatten()
            .rev()
            .map(|name| directory.join(name))
        {
            if let Some(pem) = self.host().read(&file).unwrap_or_default().filter(|pem| fits(pem)) {
                return Ok(Recovered::new(pem, 0o600, format!("from {}", file.display())));
            }
        }
        if let Some(copy) = Self::copies(self.own_sources(), path, FileRole::KubeletCertificate)
            .find(|(_, file)| fits(file.content.expose()))
        {
            return Ok(Recovered::copied(copy));
        }
        let (chain, key) = self.issue(&CA, CLIENT, identity, None)?;
        let origin = if self.shape.has_control_plane {
            ISSUED.into()
        } else {
            format!("{ISSUED}, with a borrowed CA key that is not stored")
        };
        Ok(Recovered::new(chain + &key.to_pem(), 0o600, origin))
    }

    pub(super) fn etcd_copy(&self, path: &Path) -> Result<Recovered, Obstacle> {
        let original = self.shape.layout.certificates.join("etcd").join(path.file_name().unwrap_or_default());
        let content =
            self.host().read(&original).unwrap_or_default().ok_or_else(|| Obstacle::no_copy(&original))?;
        Ok(Recovered::new(content, 0o600, format!("from {}", original.display())))
    }
}

fn has_names_of(identity: &Identity, other: &Identity) -> bool {
    other.dns_names.iter().all(|name| identity.dns_names.contains(name))
        && other.ip_addresses.iter().all(|address| identity.ip_addresses.contains(address))
}
