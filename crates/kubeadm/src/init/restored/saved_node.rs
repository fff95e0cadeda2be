//! The control-plane node that a backup has saved, and what it puts in the place of rendered files.

use std::path::{Path, PathBuf};

use cluster::api::StoredConfiguration;
use cluster::api::address_moves::AddressMoves;
use cluster::api::endpoint::control_plane_url;
use cluster::api::internal::{ApiEndpoint, ClusterConfiguration, InitConfiguration};
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::static_pod::{Component, EtcdUser};
use cluster::ports::API_SERVER_PORT;
use host::HostError;
use pki::Certificate;

use super::manifests::{self, Rendered};
use super::saved_host::{SavedHost, SavedOwner};
use crate::Context;
use crate::actions::host::change::HostChange;
use crate::actions::host::etcd_user::RunAs;
use crate::actions::host::system_users::Owner;
use crate::change::Change;
use crate::config::load;
use crate::config::selection::Selection;
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::plan::AuthorityKeys;
use crate::control_plane::{edits, hardened};
use crate::init::InitError;
use crate::observed::certificates::files::PairPaths;
use crate::observed::manifest::Manifest;
use crate::observed::manifest_notes::ManifestNotes;
use crate::observed::node_files::kubeconfig_files;
use crate::observed::pod_user::PodUser;
use crate::observed::{api_servers, restored};
use crate::plan::{Record, RunState, Step};
use crate::situation::records;

/// The name of the API server's serving certificate.
const API_SERVER_CERTIFICATE: &str = "apiserver";

/// What `etcd restore` has brought of a node.
pub(in crate::init) struct SavedNode {
    /// The manifests, each with its text.
    manifests: Vec<(Manifest, String)>,
    endpoint: ApiEndpoint,
    /// The configuration of the backup, as opposed to the file that the user may have edited since the restore.
    cluster: ClusterConfiguration,
    pub(super) host: Option<SavedHost>,
}

impl SavedNode {
    /// Returns `None` unless a restore has brought manifests to this host. Gives `config` their port and the node's patches,
    /// unless it names others.
    pub fn load(context: Context<'_>, config: &mut InitConfiguration) -> Result<Option<Self>, InitError> {
        let mut manifests = Vec::new();
        for component in Component::ALL {
            let text = context.host.read_lossy(&restored::manifest(context, component))?;
            manifests.extend(text.and_then(|text| Some((Manifest::parse(&text, component)?, text))));
        }
        let api_server = manifests.iter().find(|(it, _)| it.component() == Component::KubeApiServer);
        let Some(endpoint) = api_server.and_then(|(it, _)| api_servers::server(it.pod())) else {
            return Ok(None);
        };
        // A restore puts the CA in place. Without it, kubeadm has reset the host since, and this is another cluster.
        if !context.host.try_exists(&Path::new(&config.cluster.certificates_dir).join("ca.crt"))? {
            return Ok(None);
        }
        if config.local_api_endpoint.bind_port == i32::from(API_SERVER_PORT) {
            config.local_api_endpoint.bind_port = endpoint.bind_port;
        }
        if config.patches_directory.as_ref().is_none_or(String::is_empty) {
            config.patches_directory = saved_patches(context)?;
        }
        let cluster = match context.host.read_lossy(&restored::saved_configuration(context))? {
            Some(cluster) => {
                let stored = StoredConfiguration { cluster, ..StoredConfiguration::default() };
                let address = config.local_api_endpoint.advertise_address.parse().ok();
                load::stored_at(context, &stored, address, &mut Vec::new())?.cluster
            }
            None => config.cluster.clone(),
        };
        Ok(Some(Self { manifests, endpoint, cluster, host: SavedHost::load(context)? }))
    }

    fn manifest(&self, component: Component) -> Option<&Manifest> {
        self.manifests.iter().map(|(manifest, _)| manifest).find(|it| it.component() == component)
    }

    /// Whether etcd ran as the user that `--hardened` creates. A cluster that was hardened later has none.
    pub fn has_etcd_user(&self) -> bool {
        self.manifest(Component::Etcd).is_some_and(|etcd| EtcdUser::of_pod(etcd.pod()).is_some())
    }

    /// Whether the API server ran hardened, and so needs what `--hardened` puts on a host.
    pub fn is_hardened(&self) -> bool {
        self.manifest(Component::KubeApiServer).is_some_and(hardened::is_in_manifest)
    }

    /// The URL of the cluster's endpoint, unless the backup has the same.
    pub(super) fn moved_endpoint(&self, config: &InitConfiguration) -> Option<String> {
        let url = |cluster: &ClusterConfiguration, local| {
            control_plane_url(&cluster.control_plane_endpoint, local).ok().map(|(url, _)| url)
        };
        url(&config.cluster, &config.local_api_endpoint)
            .filter(|now| Some(now) != url(&self.cluster, &self.endpoint).as_ref())
    }

    /// Puts the saved manifests in the place of the rendered ones. Returns what the node has to note of them.
    pub fn replace_rendered(
        &self,
        context: Context<'_>,
        config: &InitConfiguration,
        authority_keys: AuthorityKeys,
        artifacts: &mut Artifacts,
    ) -> Result<ManifestNotes, InitError> {
        let of_backup = self.render(context, config, authority_keys, &artifacts.run_as)?;
        let moves = AddressMoves::between(
            &self.endpoint.advertise_address,
            &config.local_api_endpoint.advertise_address,
        );
        let is_resumed = Record::of(context.state_directory, records::INIT).load(context.host)?.state
            == RunState::Unfinished;
        let mut notes = edits::first_notes(artifacts, config);
        for of_run in edits::manifests_in(artifacts) {
            let component = of_run.component();
            let saved = self.manifests.iter().find(|(it, _)| it.component() == component);
            let of_backup = of_backup.iter().find(|it| it.component() == component);
            let Some(((saved, text), of_backup)) = saved.zip(of_backup) else { continue };
            let present = if is_resumed { present_manifest(context, saved)? } else { None };
            let rendered = Rendered { of_backup, of_run: &of_run };
            let text = present
                .or_else(|| manifests::relocate(text, &moves, &config.node_registration.name, &rendered));
            let Some((restored, text)) = text.and_then(|it| Some((Manifest::parse(&it, component)?, it)))
            else {
                continue;
            };
            if let Some(note) = notes.0.get_mut(component.name()) {
                *note = manifests::note(&restored, &of_run, note.is_patched);
            }
            for image in artifacts.images.iter_mut().filter(|image| of_run.image() == Some(image)) {
                *image = restored.image().unwrap_or(image).to_owned();
            }
            match artifacts.control_plane.iter_mut().find(|(name, _)| *name == component.name()) {
                Some((_, rendered)) => *rendered = text,
                None => artifacts.etcd = Some(text),
            }
        }
        self.keep_certified_names(context, config, &moves, artifacts)?;
        Ok(notes)
    }

    /// The manifests that the backup's configuration and patches would give this host.
    fn render(
        &self,
        context: Context<'_>,
        config: &InitConfiguration,
        authority_keys: AuthorityKeys,
        run_as: &RunAs,
    ) -> Result<Vec<Manifest>, InitError> {
        let mut config = InitConfiguration {
            cluster: self.cluster.clone(),
            patches_directory: saved_patches(context)?,
            ..config.clone()
        };
        config.local_api_endpoint.bind_port = self.endpoint.bind_port;
        let etcd_user = if let RunAs::EtcdUser(user) = run_as { Some(*user) } else { None };
        let rendered =
            artifacts::render(context, &config, authority_keys, &Selection::everything(), etcd_user)?;
        Ok(edits::manifests_in(&rendered))
    }

    /// The API server's certificate may have had names that the configuration lacks, and clients use them.
    fn keep_certified_names(
        &self,
        context: Context<'_>,
        config: &InitConfiguration,
        moves: &AddressMoves,
        artifacts: &mut Artifacts,
    ) -> Result<(), HostError> {
        let present =
            PairPaths::of(config.cluster.certificates_dir.as_ref(), API_SERVER_CERTIFICATE).certificate;
        let saved = context.host.read(&restored::api_server_certificate(context))?;
        if let Some(Ok(saved)) = saved.as_deref().map(Certificate::from_pem)
            && let Some(identity) = artifacts.identities.get_mut(API_SERVER_CERTIFICATE)
            && !context.host.try_exists(&present)?
        {
            let former_node = self.manifest(Component::Etcd).and_then(|etcd| etcd.argument("name"));
            identity
                .dns_names
                .extend(saved.dns_names().iter().filter(|it| Some(it.as_str()) != former_node).cloned());
            identity
                .ip_addresses
                .extend(saved.ip_addresses().iter().map(|address| moves.successor(*address)));
        }
        Ok(())
    }

    /// The step that gives files their saved owners, and etcd's data to the user that etcd runs as. It follows the certificates and
    /// kubeconfigs, and precedes the steps for the users that `init` creates, whose IDs may be others here.
    pub(super) fn plan_owners(
        &self,
        context: Context<'_>,
        config: &InitConfiguration,
        artifacts: &Artifacts,
    ) -> Result<Step<Change>, HostError> {
        let (host, cluster) = (context.host, &config.cluster);
        let pairs = CERTIFICATES.iter().filter(|spec| spec.belongs_to(cluster));
        let pairs = pairs.map(|spec| PairPaths::of(cluster.certificates_dir.as_ref(), spec.base_name));
        let issued: Vec<PathBuf> = pairs
            .flat_map(|it| [it.certificate, it.key])
            .chain(kubeconfig_files().map(|it| it.path))
            .collect();
        let mut owners = Vec::new();
        for SavedOwner { path, user, group, mode } in self.host.iter().flat_map(|it| it.owners.clone()) {
            if issued.contains(&path) || host.info(&path)?.is_some() {
                owners.push(Owner { component: "the control plane", path, user, group, mode: Some(mode) });
            }
        }
        let etcd = artifacts.etcd.as_deref().and_then(|text| Manifest::parse(text, Component::Etcd));
        if let Some((PodUser { user, group, .. }, path)) =
            etcd.and_then(|it| PodUser::of(&it).zip(it.file("data-dir")))
        {
            owners.push(Owner { component: Component::Etcd.name(), path, user, group, mode: None });
        }
        let mut changes = Vec::new();
        for owner in owners {
            let path = host.canonical(&owner.path)?.unwrap_or(owner.path);
            changes.push(Change::Host(HostChange::Own(Owner { path, ..owner })));
        }
        Ok(Step { id: "control-plane/owners".into(), phase: "control-plane", changes })
    }
}

/// The directory with the patches of the saved node, if the backup has any.
fn saved_patches(context: Context<'_>) -> Result<Option<String>, HostError> {
    let directory = restored::patches(context);
    Ok(context.host.try_exists(&directory)?.then(|| directory.display().to_string()))
}

/// The manifest that an unfinished run has written. It stays, because the administrator may have corrected it.
fn present_manifest(context: Context<'_>, saved: &Manifest) -> Result<Option<String>, HostError> {
    let component = saved.component();
    // 0.5.0 has given the etcd of a cluster that was hardened later a user, who could not read its keys.
    let is_usable = |present: Manifest| PodUser::of(&present).is_none() || PodUser::of(saved).is_some();
    let text = context.host.read_lossy(component.manifest().as_ref())?;
    Ok(text.filter(|text| Manifest::parse(text, component).is_some_and(is_usable)))
}
