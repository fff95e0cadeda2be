//! Makes the change of each fix, and restarts what has to read it.

use std::path::{Path, PathBuf};

use cluster::api::internal::Timeouts;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, CERTIFICATES_DIR, KUBELET_FLAGS_ENV};
use cluster::artifacts::static_pod::Component;
use host::FileKind;
use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceAction;
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::host::kept_file::KEPT_BY_FIXES;
use kubeadm::actions::host::replacement::replace;
use kubeadm::certs::{self, CertsRequest, Components, Issuer, RenewRequest, Selection};
use kubeadm::observed::encryption::hash;
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::{Operation, Permit};

use super::done::Done;
use super::files::{keep, load_manifest, save_manifest};
use super::kind::NODE_NAME;
use super::notes::Notes;
use super::{Fix, FixError};
use crate::doctor::events_override;
use crate::drift::own_changes;
use crate::readdress::require_sole_kubelet;
use crate::repair::{RepairPlan, Restart};
use crate::settings::own_settings::{flags_with, set_argument};

/// The file that sets a kernel parameter at each boot.
pub(super) const PARAMETERS: &str = "/etc/sysctl.d/90-kubewright-doctor.conf";

/// Applies the fixes, and records before each one how to undo it. `files` is the plan for [`Fix::RestoreFiles`].
pub(super) async fn apply(context: Context<'_>, fixes: &[Fix], files: &RepairPlan) -> Result<(), FixError> {
    let permit = Permit::on_host(context, Operation::DoctorFix)?;
    if fixes.iter().any(|fix| matches!(fix, Fix::KeepNodeName(_))) {
        require_sole_kubelet(context).await?;
    }
    let mut notes = Notes::load(context)?;
    notes.begin_run(context)?;
    for fix in fixes {
        context.say(format!("{} ...", fix.sentence()));
        // The kubelet stops a component as soon as its manifest changes.
        let stopped = match fix {
            Fix::TakeOutEventsEtcd => {
                let component = Component::KubeApiServer;
                Some((component, Outage::of(&[component]).with_overrides(EtcdOverrides::default())))
            }
            Fix::AddArguments(component, _) => Some((*component, Outage::of(&[*component]))),
            _ => None,
        };
        let disruption = match &stopped {
            Some((component, outage)) => {
                Some((*component, Disruption::begin(context, &permit, outage).await?))
            }
            None => None,
        };
        perform(context, &mut notes, fix)?;
        if *fix == Fix::RestoreFiles {
            restore_files(context, &mut notes, &permit, files).await?;
        }
        if *fix == Fix::RenewCertificates {
            let request = RenewRequest {
                certificates: CertsRequest {
                    config: None,
                    certificates: CERTIFICATES_DIR.into(),
                    kubeconfig: ADMIN_KUBECONFIG.into(),
                },
                selection: Selection::All,
                issuer: Issuer::Authorities,
                components: Components::Restarted,
            };
            certs::renew_with(context, &permit, &request).await?;
        }
        if let Some((component, disruption)) = disruption {
            let limits = Timeouts::default();
            let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, limits.kubernetes_api_call);
            let pods = StaticPodHost::observe(context.host, limits.upgrade_manifests);
            pods.restart_pods(context, &disruption, &api, &[component]).await?;
            disruption.end().await;
        }
    }
    Ok(())
}

/// Makes the part of a fix that needs no server.
pub(super) fn perform(context: Context<'_>, notes: &mut Notes, fix: &Fix) -> Result<(), FixError> {
    let host = context.host;
    host.create_directories(&context.state_directory.join(KEPT_BY_FIXES), 0o700)?;
    match fix {
        Fix::Start(service) => {
            let done = Done::Started((*service).into());
            notes.make(context, done, || host.service(ServiceAction::Start, service))?;
        }
        Fix::Enable(service) => {
            let done = Done::Enabled((*service).into());
            notes.make(context, done, || host.act(Action::Enable(service)))?;
        }
        Fix::MoveAway(path) => move_away(context, notes, path)?,
        Fix::ReplaceKubeconfig(path) => replace_kubeconfig(context, notes, path)?,
        Fix::SetParameter(name, value) => {
            let file = format!("/proc/sys/{}", name.replace('.', "/"));
            let before = host.read(Path::new(&file))?.unwrap_or_default();
            let before = String::from_utf8_lossy(&before).trim().to_owned();
            let done = Done::Set { name: (*name).into(), before };
            notes.make(context, done, || host.act(Action::SetParameter { name, value }))?;
            set_at_boot(context, notes, name, value)?;
        }
        Fix::TakeOutEventsEtcd => {
            if let Some(text) = events_override::take_out(&load_manifest(context)?) {
                notes.make(context, Done::TookOutEventsEtcd, || {
                    save_manifest(context, Component::KubeApiServer, &text)
                })?;
            }
        }
        Fix::AddArguments(component, arguments) => {
            if let Some(manifest) = Manifest::read(host, *component)? {
                let added = Vec::from_iter(arguments.iter().map(|(name, value)| (*name, value.as_str())));
                let (path, text) = (PathBuf::from(component.manifest()), manifest.with_arguments(&added));
                let former = keep(context, &path)?;
                let done = Done::Restored { path, digest: hash(text.as_bytes()), former };
                notes.make(context, done, || save_manifest(context, *component, &text))?;
            }
        }
        Fix::KeepNodeName(name) => {
            let (path, text) = (PathBuf::from(KUBELET_FLAGS_ENV), flags_with(host, NODE_NAME, name)?);
            let former = keep(context, &path)?;
            let done = Done::Restored { path, digest: hash(text.as_bytes()), former };
            notes.make(context, done, || set_argument(context, NODE_NAME, name))?;
            host.service(ServiceAction::Restart, "kubelet")?;
        }
        // A renewal is not undone: that would only restore expired certificates.
        Fix::RenewCertificates | Fix::RestoreFiles => {}
    }
    Ok(())
}

/// Adds a parameter to [`PARAMETERS`], and keeps the other lines of that file.
fn set_at_boot(context: Context<'_>, notes: &mut Notes, name: &str, value: &str) -> Result<(), FixError> {
    let path = Path::new(PARAMETERS);
    let present = context.host.read(path)?.unwrap_or_default();
    let sets_it = |line: &[u8]| {
        line.split(|byte| *byte == b'=').next().map(<[u8]>::trim_ascii) == Some(name.as_bytes())
    };
    let others = present.split_inclusive(|byte| *byte == b'\n').filter(|line| !sets_it(line));
    let mut content: Vec<u8> = others.flat_map(|line| [line.trim_ascii_end(), b"\n"].concat()).collect();
    content.extend(format!("{name} = {value}\n").bytes());
    if content == present {
        return Ok(());
    }
    let done = Done::Restored { path: path.into(), digest: hash(&content), former: keep(context, path)? };
    notes.make(context, done, || replace(context.host, FileSpec::new(path, 0o644, &content)))
}

/// Writes the lost files, and restarts their readers, also those that an interrupted run has left.
async fn restore_files(
    context: Context<'_>,
    notes: &mut Notes,
    permit: &Permit,
    plan: &RepairPlan,
) -> Result<(), FixError> {
    if let Some(restart) = plan.restart(context).await {
        notes.make(context, Done::RestartDue(restart), || Ok(()))?;
    }
    let drift = own_changes::begin(context).await;
    for file in plan.in_order_of_writing() {
        let path = file.lost.path.clone();
        let present = context.host.canonical(&path)?.map(|real| context.host.info(&real)).transpose()?;
        let has_content = present.flatten().is_some_and(|info| info.kind == FileKind::File && info.size > 0);
        let former = if has_content { keep(context, &path)? } else { None };
        let done = match file.digest_unless_key() {
            Some(digest) => Done::Restored { path, digest, former },
            None => Done::RestoredKey { path, former },
        };
        notes.make(context, done, || plan.write(context, file))?;
    }
    let due: Vec<&Restart> = notes.due_restarts().collect();
    let mut restarted = Ok(());
    if !due.is_empty() {
        let restart =
            Restart { components: due.iter().flat_map(|restart| restart.components.clone()).collect() };
        restarted = restart.carry_out(context, permit).await;
    }
    // After a refusal, or if the service manager has failed, the readers may still run with what they had.
    if !matches!(restarted, Err(ChangeError::Quorum(_) | ChangeError::EventsLost(_) | ChangeError::Host(_))) {
        notes.runs.iter_mut().for_each(|run| run.done.retain(|done| !matches!(done, Done::RestartDue(_))));
        notes.store(context)?;
    }
    own_changes::end(context, drift).await;
    Ok(restarted?)
}

/// Replaces a kubeconfig in one step, because no later diagnosis would miss one that an interrupted run had only removed.
fn replace_kubeconfig(context: Context<'_>, notes: &mut Notes, path: &Path) -> Result<(), FixError> {
    let host = context.host;
    let content = host.read(Path::new(ADMIN_KUBECONFIG))?.unwrap_or_default();
    // No file is written over a link.
    if host.info(path)?.is_some_and(|info| info.kind == FileKind::Link) {
        move_away(context, notes, path)?;
    }
    // The copy belongs to root, because the old file's owner may not be an administrator.
    let write = || host.write_file(&FileSpec::new(path, 0o600, &content).owned_by(0, 0));
    match keep(context, path)? {
        Some(to) => notes.make(context, Done::Moved { from: path.into(), to }, write),
        None => Ok(write()?),
    }
}

/// Copies and then removes a file, because the destination may be on another file system. The target of a link stays.
fn move_away(context: Context<'_>, notes: &mut Notes, path: &Path) -> Result<(), FixError> {
    let Some(to) = keep(context, path)? else { return Ok(()) };
    notes.make(context, Done::Moved { from: path.into(), to }, || context.host.remove_file(path))
}
