//! `etcd snapshot`: taking snapshots, and checking them.

use std::path::{Path, PathBuf, absolute};

use host::Code;
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::situation::Feature;
use kubeadm::situation::names::KEYLESS_SNAPSHOTS;
use lifecycle::etcd::snapshot::schedule::{self, AfterLoss, ProvenSchedule, Schedule};
use lifecycle::etcd::snapshot::{
    Encrypted, KeySource, Place, SaveRequest, Saved, Verified, check, decrypt, save, verify,
};
use serde_json::{Value, json};

use super::{backup, failure, purpose};
use crate::cli::names;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;
use crate::render::{size, table};

const HELP: &str = "see: kubewright etcd --help";

pub(super) fn run_save(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let file = command.invocation.positionals.first().map(String::as_str);
    let place = match (file, flags.string(names::DIRECTORY)) {
        (Some(file), "") => Place::File(full(file)?),
        (None, directory) if !directory.is_empty() => {
            Place::Directory { path: full(directory)?, keep: keep(command)? }
        }
        _ => return Err(usage("give either a file or --directory for the snapshot")),
    };
    let encryption = match (encrypted(command), flags.string(names::KEY_FILE)) {
        (None, "") => None,
        (None, _) => return Err(usage("--key-file requires --encrypt or --with-pki")),
        (Some(encrypted), "") => Some((encrypted, KeySource::New)),
        (Some(encrypted), path) => Some((encrypted, KeySource::File(full(path)?))),
    };
    let etcd = purpose(command);
    if etcd == EtcdPurpose::Events && matches!(place, Place::Directory { .. }) {
        return Err(usage(
            "--events requires a file: in --directory, snapshots of events would displace those of the cluster",
        ));
    }
    let request = SaveRequest { etcd, place, encryption, patience: flags.duration(names::WAIT).or_zero() };
    if flags.bool(names::CHECK) {
        wait(check(command.context, &request))?.map_err(|e| failure(command, &e))?;
        command.report("A snapshot can be saved there.\n", json!({ "result": "done", "changed": false }));
        return Ok(());
    }
    let saved = wait(save(command.context, &request))?.map_err(|e| failure(command, &e))?;
    if saved.sealed.is_none() && Feature::Encryption.is_on(command.context) {
        // Otherwise, a reset of the last control-plane node would delete the only keys to this snapshot.
        let mark = command.context.state_directory.join(KEYLESS_SNAPSHOTS);
        command.context.host.append_synced(&mark, b"").map_err(|e| Failure::of(&e))?;
    }
    if saved.key.is_some() {
        render::prepare_for_secret(command.context.called_as);
    }
    command.report(&text_of_saved(&saved), report_of_saved(&saved));
    Ok(())
}

/// What the flags ask to encrypt. `--with-pki` alone leaves the snapshot unencrypted, because scripts pass it to `etcdutl`.
fn encrypted(command: &Command<'_>) -> Option<Encrypted> {
    let flags = &command.invocation.flags;
    match (flags.bool(names::ENCRYPT), flags.bool(names::WITH_PKI)) {
        (false, false) => None,
        (false, true) => Some(Encrypted::Pki),
        (true, false) => Some(Encrypted::Snapshot),
        (true, true) => Some(Encrypted::All),
    }
}

fn text_of_saved(saved: &Saved) -> String {
    let Saved { file, size, hash, took, sealed, encrypted, key, removed } = saved;
    let size = size::text(i64::try_from(*size).unwrap_or(i64::MAX));
    let (mark, decrypted) = match encrypted {
        None | Some(Encrypted::Pki) => ("", "them"),
        Some(Encrypted::Snapshot) => (", encrypted", "the snapshot"),
        Some(Encrypted::All) => (", encrypted", "both files"),
    };
    let mut text = format!("{} ({size}, {:.1}s{mark})\nsha256:{hash}\n", file.display(), took.as_secs_f64());
    if let Some(sealed) = sealed {
        text.push_str(&format!("{} (certificates and keys, encrypted)\n", sealed.display()));
    }
    if let Some(key) = key {
        text.push_str(&format!(
            "\nThis key decrypts {decrypted}. It is shown only once. Store it safely, but not beside the snapshot:\n{}\n",
            *key.expose_hex()
        ));
    }
    text.extend(removed.iter().map(|path| format!("{} removed\n", path.display())));
    text
}

/// The JSON report. Like the text output, it includes a newly generated key, which is shown only this once.
fn report_of_saved(saved: &Saved) -> Value {
    let Saved { file, size, hash, sealed, encrypted, key, removed, .. } = saved;
    let name = |path: &PathBuf| path.display().to_string();
    let mut report = json!({
        "result": "done",
        "file": name(file),
        "size": size,
        "sha256": hash,
        "encrypted": matches!(encrypted, Some(Encrypted::Snapshot | Encrypted::All)),
        "removed": removed.iter().map(name).collect::<Vec<_>>(),
    });
    if let Some(sealed) = sealed {
        report["pki"] = name(sealed).into();
    }
    if let Some(key) = key {
        report["key"] = key.expose_hex().as_str().into();
    }
    report
}

pub(super) fn run_verify(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let file = command.invocation.positionals.first().ok_or_else(|| usage("no snapshot was given"))?;
    let key = Some(command.invocation.flags.string(names::KEY_FILE)).filter(|key| !key.is_empty());
    let verified = verify(command.context, Path::new(file), key.map(Path::new));
    let verified = wait(verified)?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&verified)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text_of_verified(&verified)));
    Ok(())
}

pub(super) fn run_decrypt(command: &Command<'_>) -> Result<(), Failure> {
    let [snapshot, copy] = command.invocation.positionals.as_slice() else {
        return Err(usage("give the encrypted snapshot and a file for the plain copy"));
    };
    let (snapshot, copy) = (full(snapshot)?, full(copy)?);
    let key = full(command.invocation.flags.string(names::KEY_FILE))?;
    let decrypted = wait(decrypt(command.context, &snapshot, &key, &copy))?.map_err(|e| Failure::of(&e))?;
    let size = size::text(i64::try_from(decrypted.size).unwrap_or(i64::MAX));
    let file = copy.display().to_string();
    let text = format!("{file} ({size}, not encrypted)\nsha256:{}\n", decrypted.hash);
    let report = json!({ "result": "done", "file": file, "size": decrypted.size, "sha256": decrypted.hash });
    command.report(&text, report);
    Ok(())
}

fn text_of_verified(verified: &Verified) -> String {
    let Verified { snapshot, is_encrypted } = verified;
    let contents = &snapshot.contents;
    let or_unknown = |text: String| if text.is_empty() { "<unknown>".to_owned() } else { text };
    let rows = [
        ("sha256", snapshot.hash.clone()),
        ("size", size::text(i64::try_from(snapshot.size).unwrap_or(i64::MAX))),
        ("revision", contents.revision.to_string()),
        ("records", contents.records.to_string()),
        ("storage version", or_unknown(contents.storage_version.clone().unwrap_or_default())),
        ("members", or_unknown(contents.members.join(", "))),
    ];
    let rows: String = rows.iter().map(|(name, value)| format!("{name}\t{value}\n")).collect();
    let state = if *is_encrypted { "encrypted and intact" } else { "intact" };
    format!("The snapshot is {state}.\n\n{}", table::align(&rows))
}

fn document(verified: &Verified) -> Document {
    let Verified { snapshot, is_encrypted } = verified;
    let number = |number: u64| Document::Number(i64::try_from(number).unwrap_or(i64::MAX));
    let contents = &snapshot.contents;
    let fields = [
        ("sha256", Document::text(snapshot.hash.as_str())),
        ("size", number(snapshot.size)),
        ("revision", number(contents.revision)),
        ("records", number(contents.records)),
        ("storageVersion", contents.storage_version.as_deref().map_or(Document::Null, Document::text)),
        ("members", Document::texts(contents.members.iter().map(String::as_str))),
        ("encrypted", Document::Bool(*is_encrypted)),
    ];
    Document::own_kind("EtcdSnapshot", fields)
}

pub(super) fn run_schedule(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let every = flags.duration(names::EVERY).or_zero();
    if every.as_secs() == 0 {
        return Err(usage("--every must be at least one second"));
    }
    let encryption = match (encrypted(command), flags.string(names::KEY_FILE)) {
        (None, key) if key.is_empty() || flags.changed(names::TO) => None,
        (None, _) => return Err(usage("--key-file requires --encrypt, --with-pki or --to")),
        (Some(_), "") => {
            return Err(usage(
                "--encrypt and --with-pki require --key-file: a timer cannot show you a new key",
            ));
        }
        (Some(encrypted), path) => Some((encrypted, full(path)?)),
    };
    let directory =
        flags.changed(names::DIRECTORY).then(|| full(flags.string(names::DIRECTORY))).transpose()?;
    let keep = keep(command)?;
    let local = directory.map(|directory| Schedule { every, keep, directory, encryption });
    // The snapshots on this node are proved first, and begin last: if either half fails, both earlier schedules go on.
    let proven = local.as_ref().map(|local| prove_schedule(command, local)).transpose()?;
    let sending = backup::schedule(command)?;
    if sending.is_none() && local.is_none() {
        return Err(Failure::plain(
            Code("etcd.usage"),
            "name a target with --to, or a --directory",
            Some(HELP.into()),
        ));
    }
    let (mut text, report) = sending.unwrap_or_else(|| (String::new(), json!({ "result": "done" })));
    if let Some((local, proven)) = local.as_ref().zip(proven) {
        let key = proven.begin().map_err(|e| Failure::of(&e))?;
        text += &format!(
            "Snapshots will be saved in {}, the first within a minute. To see the schedule: systemctl list-timers 'kubewright-*'\n",
            local.directory.display()
        );
        text.extend(key.map(|key| {
            format!("The schedule has its own copy of the key {key}. Keep the key away from this node too.\n")
        }));
    }
    command.report(&text, report);
    Ok(())
}

/// Makes all checks of a schedule for this node's directory, and asks before its key changes.
fn prove_schedule<'a>(command: &Command<'a>, local: &'a Schedule) -> Result<ProvenSchedule<'a>, Failure> {
    let is_accepted = command.invocation.flags.bool(names::NEW_CLUSTER);
    let after_loss = if is_accepted { AfterLoss::AcceptNewCluster } else { AfterLoss::Refuse };
    let checked = wait(schedule::check(command.context, local, after_loss))?.map_err(|e| Failure::of(&e))?;
    if let Some(question) = checked.question() {
        command.confirm(Code("etcd.not-confirmed"), &question)?;
    }
    checked.prove().map_err(|e| Failure::of(&e))
}

pub(super) fn run_unschedule(command: &Command<'_>) -> Result<(), Failure> {
    let had_snapshots = schedule::end(command.context).map_err(|e| Failure::of(&e))?;
    let ended = wait(lifecycle::backup::end(command.context, had_snapshots))?;
    let was_there = ended.map_err(|e| Failure::of(&e))? || had_snapshots;
    let text = if was_there {
        "The timer for snapshots was removed. Existing snapshots are kept.\n"
    } else {
        "There was no timer for snapshots.\n"
    };
    command.report(text, json!({ "result": "done", "changed": was_there }));
    Ok(())
}

pub(super) fn keep(command: &Command<'_>) -> Result<usize, Failure> {
    let keep = usize::try_from(command.invocation.flags.int(names::KEEP)).ok().filter(|keep| *keep > 0);
    keep.ok_or_else(|| usage("--keep must be at least 1"))
}

/// Makes a path absolute, because the timer runs in another working directory.
pub(super) fn full(path: &str) -> Result<PathBuf, Failure> {
    absolute(path).map_err(|e| usage(&format!("{path:?} is not a valid path: {e}")))
}

pub(super) fn usage(message: &str) -> Failure {
    Failure::invalid(Code("etcd.usage"), message, Some(HELP.into()))
}
