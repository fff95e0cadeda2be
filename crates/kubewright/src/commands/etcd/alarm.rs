//! `etcd alarm`: the alarms that make etcd reject writes.

use kubeadm::actions::etcd::alarm::{disarm, list};
use kubeadm::observed::etcd::status::{Raised, alarm_name};
use serde_json::{Value, json};

use super::{failure, purpose};
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;
use crate::render::table;

const NONE: &str = "There are no alarms.\n";

pub fn run_list(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let alarms = wait(list(command.context, purpose(command)))?.map_err(|e| failure(command, &e))?;
    let documents: Vec<Document> = alarms.iter().map(document).collect();
    let rendered = format.render(&documents).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&alarms)));
    Ok(())
}

pub fn run_disarm(command: &Command<'_>) -> Result<(), Failure> {
    let ended = wait(disarm(command.context, purpose(command)))?.map_err(|e| failure(command, &e))?;
    let line = |alarm: &Raised| format!("{} of {} disarmed\n", alarm_name(alarm.kind), alarm.member());
    let text = if ended.is_empty() { NONE.to_owned() } else { ended.iter().map(line).collect() };
    let disarmed: Vec<Value> = ended
        .iter()
        .map(|alarm| json!({ "member": alarm.member(), "alarm": alarm_name(alarm.kind) }))
        .collect();
    command.report(&text, json!({ "result": "done", "disarmed": disarmed }));
    Ok(())
}

fn text(alarms: &[Raised]) -> String {
    if alarms.is_empty() {
        return NONE.to_owned();
    }
    let row = |alarm: &Raised| {
        let gone = if alarm.name.is_none() { " (no longer a member)" } else { "" };
        format!("{}{gone}\t{}\n", alarm.member(), alarm_name(alarm.kind))
    };
    let rows: String = alarms.iter().map(row).collect();
    table::align(&format!("MEMBER\tALARM\n{rows}"))
}

fn document(alarm: &Raised) -> Document {
    Document::own_kind("EtcdAlarm", fields(alarm))
}

/// An alarm's fields in machine-readable output.
pub(super) fn fields(alarm: &Raised) -> [(&'static str, Document); 3] {
    [
        ("member", Document::text(alarm.member())),
        ("id", Document::text(format!("{:x}", alarm.id))),
        ("alarm", Document::text(alarm_name(alarm.kind))),
    ]
}
