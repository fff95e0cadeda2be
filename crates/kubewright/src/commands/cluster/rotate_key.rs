//! `cluster rotate-key`: replaces the key that encrypts Secrets, on all control-plane hosts of a file.

use fleet::FleetError;
use fleet::file::Role;
use fleet::observed::{FleetState, member};
use host::Code;
use serde_json::json;

use super::story::show;
use super::{Command, Failure, connect, file, holder};

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (path, mut file) = file(command)?;
    file.hosts = file.present(Role::ControlPlane).cloned().collect();
    let failed = |e: FleetError| Failure::of(&e);
    let arrival = connect(command, &file)?;
    if let Some(error) = FleetError::join(arrival.errors.into_iter().map(|(_, error)| error).collect()) {
        return Err(failed(error));
    }
    let question = "All encrypted objects are rewritten with a new key, and the old key is dropped. Backups keep the keys that they need. Continue?";
    command.confirm(Code("cluster.not-confirmed"), question)?;
    let (fleet, seen, holder) =
        (arrival.fleet, FleetState { hosts: arrival.hosts, ..FleetState::default() }, holder(command, &path));
    let _hold = fleet.hold(&seen, &holder).map_err(failed)?;
    member(&file, &seen.hosts).map_or(Ok(()), |host| fleet.reserve(&host.name, &holder)).map_err(failed)?;
    let key = fleet
        .rotate_key(&seen.hosts, &|host, event| show(command.output, "cluster rotate-key", host, event))
        .map_err(failed)?;
    command.report(
        "\nAll API servers encrypt with the new key, and no value in etcd needs another one.\n",
        json!({ "result": "done", "key": key }),
    );
    Ok(())
}
