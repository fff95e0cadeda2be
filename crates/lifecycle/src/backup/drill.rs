//! `etcd drill`: shows that a copy can be restored, by starting etcd and an API server from it alone.

use std::path::{Path, PathBuf};
use std::time::Instant;

use cluster::api::StoredConfiguration;
use cluster::artifacts::images::etcd_image;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{self, Contents, Protections};
use host::Diagnostic;
use jiff::Timestamp;
use kubeadm::config::load;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::restored;
use kubeadm::situation::Operation;
use kubeadm::{Context, Event};
use pki::{Certificate, PrivateKey};
use serde::{Deserialize, Serialize};

use super::folder::{Mark, is_young};
use super::notes::{self, Note};
use super::send::mark;
use super::{BackupError, Folder, Occasion, Settings, fetch};
use crate::encryption::restore::check_saved;
use crate::etcd::restore::belongs;
use crate::etcd::snapshot::{Kept, ReadError, encrypted, sealed};
use crate::sandbox::{Census, Data, Sandbox, Trial, Verdict};

/// A drill that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    pub time: Timestamp,
    /// When the copy was made; `None` for a file, or if there was none.
    pub copy: Option<Timestamp>,
    /// Of another node's drill, only the kind is known.
    pub verdict: Verdict,
    pub seconds: u64,
}

/// What a drill tries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The copy with this name at the target, or the newest.
    Copy(Option<String>),
    /// A copy on this node, or a snapshot with its keys beside it.
    File(PathBuf),
}

/// Runs a drill. Returns `None` if a timer finds that none is due.
pub async fn drill(
    context: Context<'_>,
    settings: &Settings,
    subject: &Subject,
    occasion: Occasion,
) -> Result<Option<Drill>, BackupError> {
    let (begin, time) = (Instant::now(), context.clock.now());
    if occasion != Occasion::Timer {
        Operation::EtcdDrill.check(context).await?;
    } else if !Operation::EtcdDrill.may_run_now(context).await {
        return Ok(None);
    }
    sealed::read_key(context.host, &settings.key)?;
    let ended = |copy, outcome| Drill {
        time,
        copy,
        verdict: Verdict::of(outcome),
        seconds: begin.elapsed().as_secs(),
    };
    let name = match subject {
        Subject::Copy(name) => name.as_deref(),
        Subject::File(file) => {
            let outcome = async { judge(context, &Sandbox::open(context)?, file, &settings.key, None).await };
            return Ok(Some(ended(None, outcome.await)));
        }
    };
    let (target, place) = (settings.place.open(context)?, &settings.place.to);
    let cluster = notes::cluster(context).await;
    let folders = Folder::all(target.list(cluster.as_deref()).await?);
    let earlier = folders
        .iter()
        .filter_map(|it| Some(it.last_drill(time)?.time))
        .chain(Drill::load(context).map(|it| it.time));
    if occasion == Occasion::Timer
        && earlier.into_iter().any(|at| settings.drill_every().is_none_or(|every| is_young(at, every, time)))
    {
        return Ok(None);
    }
    let copy = Folder::choose(&folders, name, place, time)?;
    let outcome = async {
        let sandbox = Sandbox::open(context)?;
        sandbox.memory_for(copy.object.size)?;
        let file = sandbox.file(&copy.object.name);
        context.say(format!("Fetching {} from {place}.", copy.object.name));
        fetch(context, &target, copy, &file).await.map_err(Verdict::not_run)?;
        judge(context, &sandbox, &file, &settings.key, Some(&copy.object.folder)).await
    };
    let drill = ended(Some(copy.time), outcome.await);
    // Only a drill of this node's schedule says something about its backups.
    if Settings::load(context).ok().flatten().as_ref() == Some(settings) {
        drill.save(context);
        // Another node may be able to run it.
        if !matches!(drill.verdict, Verdict::NotRun(_)) {
            let name = Mark::name(time, matches!(drill.verdict, Verdict::Passed(_)), copy.time);
            if let Err(e) = mark(context, &target, &copy.object.folder, name).await {
                context.tell(Event::warning(format!(
                    "other nodes do not learn of this drill: {}",
                    Diagnostic::of(&e).one_line()
                )));
            }
        }
    }
    Ok(Some(drill))
}

/// Checks what a restore would, and then starts the copy.
async fn judge(
    context: Context<'_>,
    sandbox: &Sandbox<'_>,
    file: &Path,
    key: &Path,
    cluster: Option<&str>,
) -> Result<Census, Verdict> {
    let host = context.host;
    let source = encrypted::source::<ReadError>(host, file, Some(key)).map_err(Verdict::failed)?;
    let contents = snapshot::verify(&source).await.map_err(Verdict::failed)?.contents;
    if !contents.has_cluster() {
        return Err(Verdict::Failed("its database holds no cluster".into()));
    }
    if let Some(other) = contents.cluster_uid().filter(|uid| cluster.is_some_and(|own| own != *uid)) {
        return Err(Verdict::Failed(format!(
            "its database is of another cluster, with the UID {}",
            other.escape_debug()
        )));
    }
    let text = sealed::read_key_text(host, key).map_err(Verdict::not_run)?;
    let key = sealed::read_key(host, key).map_err(Verdict::not_run)?;
    let kept = sealed::open(host, &sealed::keys_of(host, file), &key).map_err(Verdict::failed)?;
    let content = |path: &Path| kept.iter().find(|file| file.path == path).map(Kept::content);
    let manifest = |component| {
        Manifest::parse(
            &String::from_utf8_lossy(content(&restored::manifest(context, component))?.expose()),
            component,
        )
    };
    let api_server = manifest(Component::KubeApiServer)
        .ok_or_else(|| Verdict::NotRun("it has no manifest of the API server".into()))?;
    check_authority(&contents, &api_server, &kept)?;

    let protections = Protections::read(&source).map_err(Verdict::failed)?;
    if protections.values().all(|(_, it)| !it.key.to_string().starts_with("kms")) {
        check_saved(context, &protections, &kept.iter().map(Kept::content).collect::<Vec<_>>())
            .await
            .map_err(Verdict::failed)?;
    }
    let prefix = format!("{}/secrets/", api_server.etcd_prefix());
    let stored = protections.values().filter(|(key, _)| key.starts_with(&prefix)).count() as u64;
    drop(protections);

    // The copy's arguments belong to the copy's version.
    let etcd = manifest(Component::Etcd);
    let etcd_image =
        etcd.as_ref().and_then(Manifest::image).map(String::from).or_else(|| usual_etcd(context, &contents));
    let etcd_image =
        etcd_image.ok_or_else(|| Verdict::NotRun("it does not say which etcd can read it".into()))?;
    belongs::readable(contents.storage_version.as_deref(), &etcd_image).map_err(Verdict::not_run)?;
    let trial = Trial {
        api_server: &api_server,
        etcd: None,
        api_server_image: api_server.image().unwrap_or_default(),
        etcd_image: &etcd_image,
        files: &kept.iter().map(Kept::saved).collect::<Vec<_>>(),
        data: Some(Data { file, key: &text, size: source.size() }),
    };
    match sandbox.run(&trial).await? {
        census if census.secrets == stored => Ok(census),
        census => {
            Err(Verdict::Failed(format!("the API server has read {} of {stored} Secrets", census.secrets)))
        }
    }
}

/// With another CA, the restored control plane would turn all nodes away.
fn check_authority(contents: &Contents, api_server: &Manifest, kept: &[Kept]) -> Result<(), Verdict> {
    let path = api_server.file("client-ca-file").unwrap_or_default();
    let content = |path: &Path| kept.iter().find(|file| file.path == path).map(Kept::content);
    let authority = content(&path).ok_or_else(|| Verdict::Failed(format!("it lacks {}", path.display())))?;
    if belongs::same_cluster(contents, &path, authority.expose()).is_err() {
        return Err(Verdict::Failed(format!(
            "its {} is the CA of another cluster than the one in its database",
            path.display()
        )));
    }
    // The key of an external CA is elsewhere.
    let (key_path, certificates) =
        (path.with_file_name("ca.key"), Certificate::parse_all_pem(authority.expose()).unwrap_or_default());
    match content(&key_path).map(|key| PrivateKey::from_pem(key.expose())) {
        Some(Ok(key)) if certificates.iter().any(|it| it.matches_key(&key)) => Ok(()),
        Some(_) => Err(Verdict::Failed(format!("its {} is not the key of its CA", key_path.display()))),
        None => Ok(()),
    }
}

/// For an external etcd, the image that belongs to the cluster's version.
fn usual_etcd(context: Context<'_>, contents: &Contents) -> Option<String> {
    let stored = StoredConfiguration {
        cluster: contents.cluster_configuration()?.into(),
        ..StoredConfiguration::default()
    };
    Some(etcd_image(&load::stored(context, &stored, &mut Vec::new()).ok()?.cluster))
}
