//! Tries in the sandbox what this node's API server is going to be: another version, or other files.

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::archive::SavedFile;
use host::{Observe, Secret};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::take::{Form, take};
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::Operation;
use kubeadm::upgrade::{Preview, PreviewRequest, UpgradeError, preview};
use pki::{AgeIdentity, BackupKey};

use crate::etcd::snapshot::{Kept, sealed};
use crate::sandbox::{Census, Data, Sandbox, Trial, Verdict};

/// `upgrade rehearse`: starts the etcd and API server that an upgrade would, on a snapshot of this cluster.
pub async fn rehearse(context: Context<'_>, request: &PreviewRequest) -> Result<Verdict, UpgradeError> {
    Operation::UpgradeRehearse.check(context).await?;
    let next = preview(context, request).await?;
    Ok(Verdict::of(with_data(context, &next).await))
}

async fn with_data(context: Context<'_>, next: &Preview) -> Result<Census, Verdict> {
    let (host, sandbox) = (context.host, Sandbox::open(context)?);
    let client = access::connect(context).await.map_err(Verdict::not_run)?;
    sandbox.memory_for(
        client.status().await.map_err(Verdict::not_run)?.db_size.try_into().unwrap_or_default(),
    )?;
    // With data, the plugins for webhooks are off, and would not read their part of this file.
    if next.api_server.argument("admission-control-config-file").is_some() {
        run(&sandbox, host, next, Vec::new(), None).await?;
    }
    // Only this process knows the key, so what a killed run leaves cannot be read.
    let key_text =
        Secret::new(AgeIdentity::generate().map_err(|e| Verdict::NotRun(e.to_string()))?.to_string());
    let key = BackupKey::parse(key_text.expose()).map_err(|e| Verdict::NotRun(e.to_string()))?;
    let (file, member) = (sandbox.file("snapshot.db"), EtcdMemberHost::observe_any(host)?);
    let form = Form::Archive(key.identity(), &[], context.clock.now());
    let taken = take(host, &client, &file, form, member.as_ref().map(|it| it.directory.as_path())).await;
    let data = Data { file: &file, key: &key_text, size: taken.map_err(Verdict::not_run)?.size };
    let mut census = run(&sandbox, host, next, Vec::new(), Some(data)).await?;
    if next.etcd.is_none() {
        census
            .unjudged
            .push("the version and the settings of the external etcd, which an upgrade leaves alone".into());
    }
    Ok(census)
}

/// Starts an API server with an empty etcd. `files` are those that the node lacks yet.
pub(crate) async fn without_data(
    context: Context<'_>,
    files: Vec<SavedFile>,
    next: &Preview,
) -> Result<Census, Verdict> {
    run(&Sandbox::open(context)?, context.host, next, files, None).await
}

async fn run(
    sandbox: &Sandbox<'_>,
    host: &dyn Observe,
    next: &Preview,
    mut files: Vec<SavedFile>,
    data: Option<Data<'_>>,
) -> Result<Census, Verdict> {
    let Preview { api_server, etcd, etcd_image } = next;
    let (mut kept, _) = sealed::collect(host, std::slice::from_ref(api_server)).map_err(Verdict::not_run)?;
    // With its own user, etcd reads copies of its certificates.
    if let Some(directory) = etcd.as_ref().and_then(|it| Some(it.file("cert-file")?.parent()?.to_owned())) {
        kept.extend(Kept::all(host, &directory).map_err(Verdict::not_run)?);
    }
    files.splice(0..0, kept.iter().map(Kept::saved));
    let api_server_image = api_server.image().unwrap_or(Component::KubeApiServer.name());
    let etcd_image = etcd.as_ref().and_then(Manifest::image).unwrap_or(etcd_image);
    sandbox
        .run(&Trial {
            api_server,
            etcd: etcd.as_ref(),
            api_server_image,
            etcd_image,
            files: &files,
            restored: None,
            data,
        })
        .await
}
