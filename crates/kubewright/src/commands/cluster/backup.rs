//! `cluster backup`: takes a backup now, and downloads it if the user asks for that.

use std::path::Path;

use fleet::operations::backup::{BackupDownload, DownloadedBackup};
use host::ShellWord;
use kubeadm::Event;
use lifecycle::backup::requests::TakenBackup;
use serde_json::json;

use super::arguments::file_argument;
use super::hosts::on_one_control_plane;
use super::{Command, Failure, file, usage, warn};
use crate::cli::names;
use crate::commands::wait;
use crate::render::table;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (context, flags) = (command.context, &command.invocation.flags);
    let place = flags.changed(names::DOWNLOAD).then(|| flags.string(names::DOWNLOAD));
    if matches!(place, Some("" | "-")) {
        return Err(usage("--download needs a file or a directory", "for example: --download prod.tar.age"));
    }
    let (path, file) = file(command)?;
    let download = place.map(|place| BackupDownload::prepare(context, &path, Path::new(place)));
    let download = download.transpose().map_err(|e| Failure::of(&e))?;
    let (fleet, host, TakenBackup { name, flaw, warnings }) =
        on_one_control_plane(command, &file, |fleet, host| {
            context.say(format!("Taking a backup on {host}"));
            fleet.back_up(host, download.is_some())
        })?;
    warn(command, warnings);
    flaw.into_iter().for_each(|flaw| context.tell(Event::unfinished(flaw)));
    // The address of a remote target begins with its scheme.
    let is_on_host = name.starts_with('/');
    let mut text = format!(
        "The backup is {}{}\n",
        if is_on_host { format!("on {host}: ") } else { String::new() },
        table::cell(&name)
    );
    let mut report = json!({ "result": "done", "changed": true, "host": host, "backup": name });
    if let Some(download) = &download {
        context.say("Downloading and verifying the backup");
        let DownloadedBackup { file, key } = wait(download.run(&fleet, &name))?
            .map_err(|e| command.report_failed(&text, report.clone(), Failure::of(&e)))?;
        report["file"] = file.display().to_string().into();
        report["keyFile"] = key.display().to_string().into();
        text += &format!(
            "Downloaded it to {}, encrypted and verified.\nIt opens only with {}. Keep a copy of that key, apart from the backup and not in Git.\n\
             To restore it: kubewright cluster restore{} --copy {}\n",
            file.display(),
            key.display(),
            file_argument(&path),
            ShellWord::of(&file)
        );
    } else if is_on_host {
        text += "It would be lost with that host. For a backup on this machine, add --download FILE.\n";
    }
    command.report(&text, report);
    Ok(())
}
