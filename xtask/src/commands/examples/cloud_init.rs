//! Debian's cloud-init runs the user data of both kinds of machines.

use dev::machine::Machine;
use serde_json::Value;

use super::stage::{JOIN, PREPARE, Stage};
use crate::commands::test::expect;
use crate::documents::{in_tree, read};
use crate::error::Error;

/// Makes cloud-init use only the local seed directory.
const SETTINGS: &str = "datasource_list: [NoCloud]\nnetwork: {config: disabled}\nlocale: false\n";
const SEED: &str = "/var/lib/cloud/seed/nocloud";
/// Runs the stages of cloud-init as its units do at boot: each one even if the previous one has failed.
const BOOT: &str = "cloud-init init --local; cloud-init init; cloud-init modules --mode config; \
                    cloud-init modules --mode final";
const AGAIN: &str = "cloud-init single --name scripts-user --frequency always";
const RESULT: &str = "/run/cloud-init/result.json";
const LOG: &str = "/var/log/cloud-init-output.log";

pub fn run(stage: &Stage<'_>) -> Result<(), Error> {
    let (_claim, machines) = stage.boot()?;
    let [first, second] = &machines[..] else { return Err(Error::MissingMachine) };
    boot(stage, first, &read(&in_tree("examples/cloud-init/first-node.yaml"))?)?;
    let printed =
        stage.step(first, "a command for others", "kubewright token create --print-join-command")?;
    let further = read(&in_tree("examples/cloud-init/further-node.yaml"))?;
    let further = further.lines().map(|line| {
        if line.trim_start().starts_with("kubewright join ") {
            format!("    {}\n", printed.trim())
        } else {
            format!("{line}\n")
        }
    });
    boot(stage, second, &further.collect::<String>())?;
    for machine in [first, second] {
        let said = stage.step(machine, "the same user data again", AGAIN)?;
        expect(
            "the second time nothing is changed",
            said.matches("nothing was changed").count() >= 2,
            &said,
        )?;
    }
    stage.finish(first)?;
    stage.tell("cloud-init: two machines became a cluster by their user data");
    Ok(())
}

/// Runs cloud-init as on a machine's first boot.
fn boot(stage: &Stage<'_>, machine: &Machine, user_data: &str) -> Result<(), Error> {
    let identity = format!("instance-id: {name}\nlocal-hostname: {name}\n", name = machine.name());
    machine.write_file("/etc/cloud/cloud.cfg.d/99-seed.cfg", SETTINGS.as_bytes(), 0o644)?;
    machine.write_file(&format!("{SEED}/meta-data"), identity.as_bytes(), 0o644)?;
    machine.write_file(&format!("{SEED}/user-data"), adapt(&stage.complete(user_data)).as_bytes(), 0o600)?;
    let schema = format!("cloud-init schema --config-file {SEED}/user-data");
    stage.step(machine, "the user data is valid", &schema)?;
    // The exit status only shows whether cloud-init failed. The errors are in its result file.
    let status = machine.command(&["sh", "-c", BOOT]).timeout(super::stage::STEP_TIMEOUT).run()?;
    let result: Value = serde_json::from_slice(&machine.read_file(RESULT)?).unwrap_or_default();
    let is_good = status.success() && result["v1"]["errors"].as_array().is_some_and(Vec::is_empty);
    expect("cloud-init reports no errors", is_good, &format!("{result}\n{}", log(machine)?))?;
    stage.tell(&format!("{}: cloud-init has run the user data", machine.name()));
    Ok(())
}

fn log(machine: &Machine) -> Result<String, Error> {
    Ok(String::from_utf8_lossy(&machine.read_file(LOG)?).into_owned())
}

/// Adds the flags that only the test machines need to the user data.
fn adapt(user_data: &str) -> String {
    let lines = user_data.lines().map(|line| match line.trim_start() {
        "kubewright node prepare" => format!("{line} {PREPARE}\n"),
        command if command.starts_with("kubewright init ") => format!("{line} {}\n", Stage::init()),
        command if command.starts_with("kubewright join ") => format!("{line} {JOIN}\n"),
        _ => format!("{line}\n"),
    });
    lines.collect()
}
