//! `etcd status`: all members at a glance.

use std::time::Duration;

use cluster::etcd::AlarmKind;
use host::Code;
use kubeadm::observed::etcd::members::agreement;
use kubeadm::observed::etcd::status::alarm_name;
use kubeadm::observed::etcd::status::{Answer, ClusterStatus, MemberStatus, Role, status_of};

use super::{alarm, failure, purpose};
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;
use crate::render::{size, table};

const HEADER: &str = "MEMBER\tID\tENDPOINT\tROLE\tVERSION\tSTORAGE\tREVISION\tINDEX\tLAG\tSIZE\tIN USE\tQUOTA\tFSYNC P99\tALARMS\n";

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let found = wait(status_of(command.context, purpose(command)))?.map_err(|e| failure(command, &e))?;
    let rendered = format.render(&[document(&found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&found)));
    let faults = faults(&found);
    if faults.is_empty() {
        return Ok(());
    }
    Err(Failure::plain(Code("etcd.unhealthy"), format!("etcd is not healthy: {}", faults.join("; ")), None))
}

/// One sentence for each problem.
fn faults(found: &ClusterStatus) -> Vec<String> {
    let mut faults = Vec::new();
    for MemberStatus { member, answer } in &found.members {
        match answer {
            Err(reason) => faults.push(format!("{} does not respond ({reason})", member.title())),
            Ok(answer) if answer.status.leader == 0 => {
                faults.push(format!("{} has no leader", member.title()));
            }
            Ok(_) => {}
        }
    }
    faults.extend(found.alarms.iter().map(ToString::to_string));
    faults.extend(agreement(found).err().into_iter().flatten());
    faults
}

fn text(found: &ClusterStatus) -> String {
    let rows: String = found.members.iter().map(|member| row(found, member)).collect();
    let agreed = match agreement(found) {
        Ok(()) => "All members that respond agree on the member list.\n",
        Err(_) => "The members disagree on the member list.\n",
    };
    let voters = found.voters();
    let even = match voters % 2 {
        0 => format!(
            "With {voters} voting members, etcd survives the loss of {}, as with {}. With {}, it survives the loss of {}.\n",
            voters.saturating_sub(1) / 2,
            voters.saturating_sub(1),
            voters + 1,
            voters / 2
        ),
        _ => String::new(),
    };
    let gone = found.alarms.iter().filter(|raised| raised.name.is_none());
    let gone: String = gone.map(|raised| format!("{raised}: kubewright etcd alarm disarm\n")).collect();
    format!("{}\n{agreed}{even}{gone}", table::align(&format!("{HEADER}{rows}")))
}

fn row(found: &ClusterStatus, member: &MemberStatus) -> String {
    let endpoint = member.member.client_urls.first().map_or("<none>", String::as_str);
    let begin =
        format!("{}\t{:x}\t{endpoint}\t{}", member.member.title(), member.member.id, role(member.role()));
    let Ok(answer) = &member.answer else { return format!("{begin}\t<no answer>\n") };
    let Answer { status, quota, fsync, .. } = answer;
    let unknown = || "<unknown>".to_owned();
    let columns = [
        status.version.clone(),
        Some(status.storage_version.clone()).filter(|version| !version.is_empty()).unwrap_or_else(unknown),
        status.header.map_or_else(unknown, |header| header.revision.to_string()),
        status.raft_index.to_string(),
        found.lag(answer).to_string(),
        size::text(status.db_size),
        size::text(status.db_size_in_use),
        quota.map_or_else(unknown, size::text),
        fsync.map_or_else(unknown, milliseconds),
        alarms(found.alarms_of(&member.member)),
    ];
    format!("{begin}\t{}\n", columns.join("\t"))
}

fn alarms(alarms: impl Iterator<Item = AlarmKind>) -> String {
    let names: Vec<&str> = alarms.map(alarm_name).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(",") }
}

fn role(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Voter => "voter",
        Role::Learner => "learner",
    }
}

fn milliseconds(duration: Duration) -> String {
    format!("{:.1} ms", duration.as_secs_f64() * 1000.0)
}

fn document(found: &ClusterStatus) -> Document {
    let members = found.members.iter().map(|member| of_member(found, member)).collect();
    let gone = found.alarms.iter().filter(|raised| raised.name.is_none());
    let gone = gone.map(|raised| Document::Object(alarm::fields(raised).into())).collect();
    let fields = [
        ("members", Document::List(members)),
        ("alarmsOfFormerMembers", Document::List(gone)),
        ("hasQuorum", Document::Bool(found.has_quorum())),
        ("membersAgree", Document::Bool(agreement(found).is_ok())),
    ];
    Document::own_kind("EtcdStatus", fields)
}

pub fn of_member(found: &ClusterStatus, of: &MemberStatus) -> Document {
    let mut fields = vec![
        ("name", Document::text(of.member.name.as_str())),
        ("id", Document::text(format!("{:x}", of.member.id))),
        ("endpoints", Document::texts(of.member.client_urls.iter().map(String::as_str))),
        ("role", Document::text(role(of.role()))),
        ("alarms", Document::texts(found.alarms_of(&of.member).map(alarm_name))),
    ];
    let number = |number: u64| Document::Number(i64::try_from(number).unwrap_or(i64::MAX));
    match &of.answer {
        Err(reason) => fields.push(("error", Document::text(reason.as_str()))),
        Ok(answer) => {
            let Answer { status, quota, fsync, .. } = answer;
            fields.extend([
                ("version", Document::text(status.version.as_str())),
                ("storageVersion", Document::text(status.storage_version.as_str())),
                ("hasLeader", Document::Bool(status.leader != 0)),
                ("revision", Document::Number(status.header.unwrap_or_default().revision)),
                ("raftIndex", number(status.raft_index)),
                ("lag", number(found.lag(answer))),
                ("databaseBytes", Document::Number(status.db_size)),
                ("databaseBytesInUse", Document::Number(status.db_size_in_use)),
                ("quotaBytes", quota.map_or(Document::Null, Document::Number)),
                ("fsyncP99Microseconds", fsync.map_or(Document::Null, |it| number(it.as_micros() as u64))),
            ]);
        }
    }
    Document::Object(fields)
}
