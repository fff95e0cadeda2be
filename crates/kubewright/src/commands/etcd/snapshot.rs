//! `etcd snapshot`: taking snapshots, and checking them.

use std::path::{Path, PathBuf, absolute};

use host::Code;
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::situation::Feature;
use kubeadm::situation::names::KEYLESS_SNAPSHOTS;
use lifecycle::backup::key_for;
use lifecycle::etcd::snapshot::{
    Encrypted, KeySource, SaveRequest, Saved, Verified, check, decrypt, save, verify,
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
    let directory = backup::directory(command)?;
    let file = match (file, &directory) {
        (Some(file), None) => full(file)?,
        (None, Some(directory)) => directory.into(),
        _ => return Err(usage("give either a file or --directory for the snapshot")),
    };
    let encryption = match (encrypted(command), flags.string(names::KEY_FILE)) {
        (None, "") => None,
        (None, path) if directory.is_some() => Some((Encrypted::Snapshot, KeySource::File(full(path)?))),
        (None, _) => return Err(usage("--key-file requires --encrypt or --with-pki")),
        (Some(encrypted), "") => Some((encrypted, KeySource::New)),
        (Some(encrypted), path) => Some((encrypted, KeySource::File(full(path)?))),
    };
    let etcd = purpose(command);
    if etcd == EtcdPurpose::Events && directory.is_some() {
        return Err(usage(
            "--events requires a file: in --directory, snapshots of events would displace those of the cluster",
        ));
    }
    let request = SaveRequest { etcd, file, encryption, patience: flags.duration(names::WAIT).or_zero() };
    if flags.bool(names::CHECK) {
        let place = request.file.parent().filter(|_| directory.is_none()).unwrap_or(&request.file);
        wait(check(command.context, &request, place))?.map_err(|e| failure(command, &e))?;
        command.report("A snapshot can be saved there.\n", json!({ "result": "done", "changed": false }));
        return Ok(());
    }
    let saved = match directory {
        Some(_) => backup::save_in_directory(command, &request)?,
        None => wait(save(command.context, &request))?.map_err(|e| failure(command, &e))?,
    };
    if saved.encrypted.is_none() && Feature::Encryption.is_on(command.context) {
        // Otherwise, a reset would delete the only keys to this snapshot.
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
    let key = key_of(command, Path::new(file))?;
    let verified = verify(command.context, Path::new(file), key.as_deref());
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
    let key = key_of(command, &snapshot)?;
    let decrypted =
        wait(decrypt(command.context, &snapshot, key.as_deref(), &copy))?.map_err(|e| Failure::of(&e))?;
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

/// The file with the key of a snapshot or a backup: the one in `--key-file`, or else one that this node keeps.
pub(super) fn key_of(command: &Command<'_>, file: &Path) -> Result<Option<PathBuf>, Failure> {
    Ok(backup::file(command, names::KEY_FILE)?.or_else(|| key_for(command.context, file)))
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
