//! Runs `doctor` on a healthy cluster and on one whose container runtime is stopped, and checks that its report has no secrets.

use dev::cluster::ClusterError;
use dev::machine::Machine;
use serde_json::Value;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

/// The text that every planted secret contains.
const PLANTED: &str = "hunter2";
/// Secrets in the forms that users and programs write them. They are planted in a settings file and in logs.
const SECRETS: [&str; 25] = [
    "--password=hunter2",
    "--etcd-password hunter2",
    "password: hunter2",
    "PASSWORD=hunter2",
    "db_passwd = 'hunter2'",
    "\"password\":\"hunter2\"",
    "client_secret=\"hunter2\"",
    "clientSecret: hunter2",
    "secret: hunter2",
    "token=hunter2",
    "token: hunter2",
    "\"token\": \"hunter2\"",
    "accessToken=hunter2",
    "Authorization: Bearer hunter2",
    "Authorization: Basic hunter2",
    "authorization=hunter2",
    "api_key=hunter2",
    "apikey: hunter2",
    "--api-key hunter2",
    "credentials=hunter2",
    "HTTPS_PROXY=http://me:hunter2@proxy:3128",
    "https://hunter2@registry.example.org/v2/",
    "certificateKey: hunter2",
    "private_key=hunter2",
    "uses Akia9Xhunter2EXAMPLEwJalrXUtnFEMIK7MDENG now",
];
const SETTINGS: &str = "/etc/default/kubelet";

pub fn named(stage: &mut Stage<'_>) -> Result<(), Error> {
    if stage.is_reference() {
        return Ok(());
    }
    let first = stage.cluster.first()?;
    stage.call_by_own_name(first)?;
    let (found, text) = diagnose(first)?;
    expect("a healthy cluster has no fault", found["broken"] == false, &text)?;
    no_secrets(stage, first)?;
    stage.run(first, &["systemctl", "stop", "containerd"])?;
    let (found, text) = diagnose(first)?;
    stage.run(first, &["systemctl", "start", "containerd"])?;
    expect("the runtime is the first cause", found["causes"][0]["code"] == "doctor.runtime-stopped", &text)
}

fn diagnose(machine: &Machine) -> Result<(Value, String), Error> {
    let output = machine.command(&["kubewright", "doctor", "-o", "json"]).timeout(STEP_TIMEOUT).run();
    let output = output.map_err(ClusterError::from)?;
    let text = output.text();
    let found = serde_json::from_str(&text).map_err(|e| Error::Scenario {
        fact: "`doctor` prints JSON".into(),
        found: format!("{e}: {}", output.both()),
    })?;
    Ok((found, text))
}

fn no_secrets(stage: &Stage<'_>, machine: &Machine) -> Result<(), Error> {
    // Write them as comments, so that they do not affect the kubelet if it restarts.
    let settings: String = SECRETS.iter().map(|secret| format!("# {secret}\n")).collect();
    let log: String =
        SECRETS.iter().map(|secret| format!("2026-01-01T00:00:00Z stderr F {secret}\n")).collect();
    machine.write_file("/root/log", log.as_bytes(), 0o600)?;
    machine.write_file(SETTINGS, settings.as_bytes(), 0o644)?;
    let plant = "for log in /var/log/pods/kube-system_*/*/*.log; do cat /root/log >>$log; done";
    stage.run(machine, &["sh", "-c", plant])?;
    stage.run(machine, &["kubewright", "doctor", "report", "/root/report.tar.gz"])?;
    let told = stage.run(machine, &["tar", "-xzOf", "/root/report.tar.gz"])?;
    stage.run(machine, &["rm", "/root/log", "/root/report.tar.gz", SETTINGS])?;
    expect("the report has settings and logs", told.matches("<left out>").count() > SECRETS.len(), &told)?;
    let found: Vec<&str> = told.lines().filter(|line| line.contains(PLANTED)).collect();
    expect("the report has no secret", found.is_empty(), &found.join("\n"))
}
