//! Connects to the etcd of this node's cluster, stacked or external.
//!
//! Endpoints and credentials come from the API server's manifest, which is readable even if the API server is down.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::{Client, Identity};
use cluster::kube::{self, Connection};
use host::{HostError, Observe, Secret};

use super::service::EtcdService;
use crate::Context;
use crate::observed::manifest::Manifest;
use crate::observed::stacked_etcd::{self, EtcdAccessError};

/// The timeout for looking up other members through the API server.
const API_LIMIT: Duration = Duration::from_secs(3);

/// Which of a cluster's etcds is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EtcdPurpose {
    /// The etcd of `--etcd-servers`, stacked or external.
    Main,
    /// The etcd in which `--etcd-servers-overrides` stores events.
    Events,
}

/// The names of a component's arguments that hold the etcd endpoints and client credentials.
struct Source {
    component: Component,
    endpoints: &'static str,
    authority: &'static str,
    certificate: &'static str,
    key: &'static str,
}

const SOURCES: [Source; 2] = [
    Source {
        component: Component::KubeApiServer,
        endpoints: "etcd-servers",
        authority: "etcd-cafile",
        certificate: "etcd-certfile",
        key: "etcd-keyfile",
    },
    // For a host that runs only an etcd member.
    Source {
        component: Component::Etcd,
        endpoints: "advertise-client-urls",
        authority: "trusted-ca-file",
        certificate: "peer-cert-file",
        key: "peer-key-file",
    },
];

/// A client for the etcd that this node uses. If the local member is down, the client uses the other members.
pub async fn connect(context: Context<'_>) -> Result<Client, EtcdAccessError> {
    let client = client(context.host)?;
    let Err(silent) = client.known_members().await else { return Ok(client) };
    match others(context.host).await {
        Some(endpoints) => Ok(client.at(&endpoints)),
        None => Err(silent.into()),
    }
}

/// Like [`connect`], for either etcd. An API server uses the same credentials for both.
pub async fn connect_to(context: Context<'_>, purpose: EtcdPurpose) -> Result<Client, EtcdAccessError> {
    if purpose == EtcdPurpose::Main {
        return connect(context).await;
    }
    let overrides = overrides(context.host)?;
    let servers = overrides.events().ok_or(EtcdAccessError::NoEventsEtcd)?;
    Ok(client(context.host)?.at(servers))
}

/// The resources that this node's API server stores in other etcds.
pub fn overrides(host: &dyn Observe) -> Result<EtcdOverrides, HostError> {
    let manifest = Manifest::read(host, Component::KubeApiServer)?;
    Ok(manifest.map(|manifest| EtcdOverrides::parse(&manifest.arguments())).unwrap_or_default())
}

/// Whether all these client URLs use TLS, without which a client cannot connect.
pub fn use_tls(servers: &[String]) -> bool {
    servers.iter().all(|url| url.starts_with("https://"))
}

/// A client for the endpoints in this node's manifests, or else for its etcd service.
pub fn client(host: &dyn Observe) -> Result<Client, EtcdAccessError> {
    for source in SOURCES {
        match Manifest::read(host, source.component)?.map(|manifest| client_of(host, &manifest)) {
            None | Some(Err(EtcdAccessError::NotHere)) => {}
            Some(found) => return found,
        }
    }
    client_of(host, &EtcdService::observe(host).ok_or(EtcdAccessError::NotHere)?.settings)
}

/// A client for the endpoints in a manifest, with the credentials that it names.
pub fn client_of(host: &dyn Observe, manifest: &Manifest) -> Result<Client, EtcdAccessError> {
    let source =
        SOURCES.iter().find(|it| it.component == manifest.component()).ok_or(EtcdAccessError::NotHere)?;
    let endpoints = manifest.argument(source.endpoints).ok_or(EtcdAccessError::NotHere)?;
    let read = |argument: &str| {
        // The argument is absent if etcd runs without TLS or without client authentication.
        let anonymous = || EtcdAccessError::Anonymous {
            component: source.component.name(),
            endpoints: endpoints.to_owned(),
        };
        let path = manifest.file(argument).ok_or_else(anonymous)?;
        host.read(&path)?.ok_or(EtcdAccessError::Missing { path })
    };
    let (authority, certificate) = (read(source.authority)?, read(source.certificate)?);
    let key = Secret::new(read(source.key)?);
    let identity = Identity { authority: &authority, certificate: &certificate, key: key.expose() };
    Ok(Client::new(endpoints.split(',').map(str::to_owned).collect(), identity)?)
}

/// The endpoints of the members, if an API server is available to list them.
async fn others(host: &dyn Observe) -> Option<Vec<String>> {
    let cluster = kube::Client::open(host, Path::new(ADMIN_KUBECONFIG), &Connection::default()).await.ok()?;
    stacked_etcd::endpoints(&cluster, API_LIMIT).await.ok()
}
