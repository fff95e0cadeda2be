//! Machines that another program makes: it is asked to `list`, `create` and `delete` them, with JSON on standard input and output.

use std::io::Write;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::FleetError;
use crate::file::{HostSpec, Role, Ssh};

/// So often a provider is asked that fails: clouds refuse now and then.
const ATTEMPTS: u32 = 5;
const PROVIDER_PAUSE: Duration = Duration::from_secs(1);
/// How long a machine may take until it has an address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(900);

/// A machine, as a provider is told of it and tells of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Machine {
    /// Its name, which is unique in a cluster.
    pub name: String,
    /// What its node is.
    #[serde(default)]
    pub role: Role,
    /// What fails together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Where the zone is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The network in which it is to be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet: Option<String>,
    /// How to reach it, as the file of a cluster says it; `None`: it has no address yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh: Option<Ssh>,
}

impl Machine {
    /// The host that it is in the file of a cluster.
    pub fn host(&self) -> HostSpec {
        HostSpec {
            name: self.name.clone(),
            role: self.role,
            zone: self.zone.clone(),
            region: self.region.clone(),
            ssh: self.ssh.clone().unwrap_or_default(),
            ..HostSpec::default()
        }
    }
}

/// What a provider answers.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Answer {
    /// The machines that belong to the cluster.
    #[serde(default)]
    pub machines: Vec<Machine>,
    /// Fields for the file of a new cluster, if such machines need some.
    #[serde(default)]
    pub settings: serde_json::Map<String, Value>,
}

/// A program that makes machines.
#[derive(Clone, Debug)]
pub struct Provider {
    /// The program and its first words.
    pub words: Vec<String>,
    /// By this name it finds the machines of a cluster.
    pub cluster: String,
}

impl Provider {
    /// The machines that there are.
    pub fn list(&self) -> Result<Answer, FleetError> {
        self.ask("list", &json!({ "cluster": self.cluster }))
    }

    /// Makes sure that these machines are there, and waits for their addresses.
    pub fn create(&self, wanted: &[Machine]) -> Result<Answer, FleetError> {
        let begin = Instant::now();
        // A failed request may have made some of them.
        let missing = |answer: &Answer| -> Vec<Machine> {
            let is_there = |machine: &&Machine| answer.machines.iter().any(|it| it.name == machine.name);
            wanted.iter().filter(|machine| !is_there(machine)).cloned().collect()
        };
        let mut answer = self.list()?;
        let mut attempt = 1;
        while !missing(&answer).is_empty() {
            let request = json!({ "cluster": self.cluster, "machines": missing(&answer) });
            match self.ask_once("create", &request) {
                Err(e) if attempt == ATTEMPTS => return Err(e),
                Err(_) => thread::sleep(PROVIDER_PAUSE * 2_u32.pow(attempt - 1)),
                Ok(_) if attempt == ATTEMPTS => {
                    return Err(
                        self.failed("create", "it did not create the machines, and reported no error")
                    );
                }
                Ok(_) => {}
            }
            attempt += 1;
            answer = self.list()?;
        }
        let is_wanted = |machine: &&Machine| wanted.iter().any(|it| it.name == machine.name);
        while let Some(silent) =
            answer.machines.iter().filter(is_wanted).find(|machine| machine.ssh.is_none())
        {
            if begin.elapsed() > ADDRESS_TIMEOUT {
                return Err(self.failed("list", &format!("{} has no address", silent.name)));
            }
            thread::sleep(PROVIDER_PAUSE);
            answer = self.list()?;
        }
        Ok(answer)
    }

    /// Makes sure that these machines are gone.
    pub fn delete(&self, names: &[String]) -> Result<(), FleetError> {
        let machines: Vec<Value> = names.iter().map(|name| json!({ "name": name })).collect();
        self.ask("delete", &json!({ "cluster": self.cluster, "machines": machines })).map(drop)
    }

    fn ask(&self, verb: &'static str, request: &Value) -> Result<Answer, FleetError> {
        let mut attempt = 1;
        loop {
            match self.ask_once(verb, request) {
                Err(_) if attempt < ATTEMPTS => thread::sleep(PROVIDER_PAUSE * 2_u32.pow(attempt - 1)),
                settled => return settled,
            }
            attempt += 1;
        }
    }

    #[allow(
        clippy::disallowed_methods,
        reason = "it takes as long as a cloud needs, and reads its request from a pipe"
    )]
    fn ask_once(&self, verb: &'static str, request: &Value) -> Result<Answer, FleetError> {
        let (program, words) = self.words.split_first().ok_or_else(|| self.failed(verb, "it has no name"))?;
        let run = || {
            let mut child = Command::new(program)
                .args(words)
                .arg(verb)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()?;
            if let Some(mut input) = child.stdin.take() {
                // Who needs to know nothing may end before it has read this.
                let _ = input.write_all(request.to_string().as_bytes());
            }
            child.wait_with_output()
        };
        let output = run().map_err(|e: std::io::Error| self.failed(verb, &e.to_string()))?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            let last = said.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("it gave no reason");
            return Err(self.failed(verb, last.trim()));
        }
        match output.stdout.trim_ascii() {
            b"" => Ok(Answer::default()),
            answer => serde_json::from_slice(answer)
                .map_err(|e| self.failed(verb, &format!("its answer cannot be read: {e}"))),
        }
    }

    fn failed(&self, verb: &'static str, reason: &str) -> FleetError {
        FleetError::Provider { program: self.words.join(" "), verb, reason: reason.to_owned() }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test makes a provider")]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Fails every third time, sometimes after it has made a machine.
    const MOODY: &str = r#"#!/bin/sh
cd "$(dirname "$0")"
echo >>calls
[ $(($(wc -l <calls) % 3)) != 0 ] || { echo "too many requests" >&2; exit 1; }
case $1 in
    create) cat >request; grep -o '"name":"[^"]*"' request | cut -d'"' -f4 | while read -r name; do
        [ ! -e "m-$name" ] || { echo "$name exists" >&2; exit 1; }; touch "m-$name"; done;;
    delete) cat >request; for name in $(grep -o '"name":"[^"]*"' request | cut -d'"' -f4); do rm -f "m-$name"; done;;
esac
for machine in m-*; do [ ! -e "$machine" ] || printf '%s{"name":"%s","ssh":{"address":"x"}}' "$comma" "${machine#m-}"; comma=,; done |
    sed 's/.*/{"machines":[&]}/'
"#;

    #[test]
    fn a_provider_that_fails_now_and_then_makes_each_machine_once() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("provider");
        fs::write(&path, MOODY).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let provider = Provider { words: vec![path.display().to_string()], cluster: "c".into() };
        let machine = |name: &str| Machine { name: name.into(), ..Machine::default() };
        let names = |answer: Answer| answer.machines.into_iter().map(|it| it.name).collect::<Vec<_>>();
        assert_eq!(names(provider.create(&[machine("a"), machine("b")]).unwrap()), ["a", "b"]);
        assert_eq!(names(provider.create(&[machine("b"), machine("c")]).unwrap()), ["a", "b", "c"]);
        provider.delete(&["a".into(), "b".into()]).unwrap();
        assert_eq!(names(provider.list().unwrap()), ["c"]);
    }

    #[test]
    fn what_a_provider_says_is_told() {
        let provider = Provider {
            words: vec!["sh".into(), "-c".into(), "echo no quota >&2; exit 3".into()],
            cluster: "c".into(),
        };
        let told = provider.ask_once("create", &json!({})).unwrap_err().to_string();
        assert!(told.ends_with("no quota"), "{told}");
    }
}
