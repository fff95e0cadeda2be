//! Runs a machine provider: an external program with the verbs `list`, `create` and `delete`, which reads and writes
//! JSON on standard input and output.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::FleetError;
use crate::file::{HostSpec, Role, Ssh};

/// How often a request is attempted, because cloud APIs fail now and then.
const MAX_ATTEMPTS: u32 = 5;
const PROVIDER_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for a new machine to get an address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(900);

/// A machine in the requests and answers of a provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Machine {
    /// The name of the machine, which is unique within a cluster.
    pub name: String,
    /// Whether the machine becomes a control-plane node or a worker node.
    #[serde(default)]
    pub role: Role,
    /// The failure domain of the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The region that contains the zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The subnet to create the machine in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet: Option<String>,
    /// The SSH settings, as in the cluster file. `None` while the machine has no address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh: Option<Ssh>,
}

impl Machine {
    /// Converts the machine into a host of the cluster file.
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
    /// Fields to add to the file of a new cluster, if the provider's machines need any.
    #[serde(default)]
    pub settings: serde_json::Map<String, Value>,
}

impl Answer {
    /// Returns those of the machines that the provider does not list.
    fn lacks<'m>(&self, wanted: &'m [Machine]) -> Vec<&'m Machine> {
        let listed: BTreeSet<&str> = self.machines.iter().map(|machine| machine.name.as_str()).collect();
        wanted.iter().filter(|machine| !listed.contains(machine.name.as_str())).collect()
    }
}

/// A program that creates, lists and deletes machines.
#[derive(Clone, Debug)]
pub struct Provider {
    /// The program and the arguments that precede the verb.
    pub words: Vec<String>,
    /// The name by which the provider finds the machines of the cluster.
    pub cluster: String,
}

impl Provider {
    /// Lists the existing machines of the cluster.
    pub fn list(&self) -> Result<Answer, FleetError> {
        self.ask("list", &json!({ "cluster": self.cluster }))
    }

    /// Creates those of the machines that do not exist, and waits until all have an address.
    pub fn create(&self, wanted: &[Machine]) -> Result<Answer, FleetError> {
        let mut answer = self.list()?;
        let mut attempt = 1;
        // A failed request may have created some of the machines.
        while !answer.lacks(wanted).is_empty() {
            match self.request(&answer.lacks(wanted)) {
                Err(e) if attempt == MAX_ATTEMPTS => return Err(e),
                Err(_) => thread::sleep(PROVIDER_RETRY_INTERVAL * 2_u32.pow(attempt - 1)),
                Ok(()) if attempt == MAX_ATTEMPTS => return Err(self.ignored_request()),
                Ok(()) => {}
            }
            attempt += 1;
            answer = self.list()?;
        }
        self.wait_for_addresses(wanted, answer)
    }

    /// Like [`Provider::create`], but asks only once. Also returns why machines are still missing, if any are.
    pub fn create_once(&self, wanted: &[Machine]) -> Result<(Answer, Option<FleetError>), FleetError> {
        let (mut answer, mut error) = (self.list()?, None);
        let missing = answer.lacks(wanted);
        if !missing.is_empty() {
            error = self.request(&missing).err();
            answer = self.list()?;
        }
        let answer = self.wait_for_addresses(wanted, answer)?;
        let is_short = !answer.lacks(wanted).is_empty();
        Ok((answer, is_short.then(|| error.unwrap_or_else(|| self.ignored_request()))))
    }

    fn request(&self, machines: &[&Machine]) -> Result<(), FleetError> {
        self.ask_once("create", &json!({ "cluster": self.cluster, "machines": machines })).map(drop)
    }

    fn ignored_request(&self) -> FleetError {
        self.failed("create", "it did not create the machines, and reported no error")
    }

    /// Lists the machines until the wanted ones among them have an address.
    fn wait_for_addresses(&self, wanted: &[Machine], mut answer: Answer) -> Result<Answer, FleetError> {
        let begin = Instant::now();
        let is_wanted = |machine: &&Machine| wanted.iter().any(|it| it.name == machine.name);
        while let Some(silent) =
            answer.machines.iter().filter(|machine| machine.ssh.is_none()).find(is_wanted)
        {
            if begin.elapsed() > ADDRESS_TIMEOUT {
                return Err(self.failed("list", &format!("{} has no address", silent.name)));
            }
            thread::sleep(PROVIDER_RETRY_INTERVAL);
            answer = self.list()?;
        }
        Ok(answer)
    }

    /// Deletes these machines.
    pub fn delete(&self, names: &[String]) -> Result<(), FleetError> {
        let machines: Vec<Value> = names.iter().map(|name| json!({ "name": name })).collect();
        self.ask("delete", &json!({ "cluster": self.cluster, "machines": machines })).map(drop)
    }

    fn ask(&self, verb: &'static str, request: &Value) -> Result<Answer, FleetError> {
        let mut attempt = 1;
        loop {
            match self.ask_once(verb, request) {
                Err(_) if attempt < MAX_ATTEMPTS => {
                    thread::sleep(PROVIDER_RETRY_INTERVAL * 2_u32.pow(attempt - 1))
                }
                result => return result,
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
                // A provider that needs no input may exit before reading it.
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

    use super::*;

    /// A provider that fails on every third call, and refuses to create a machine twice.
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
        stand_in::write(&path, MOODY).unwrap();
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
        let message = provider.ask_once("create", &json!({})).unwrap_err().to_string();
        assert!(message.ends_with("no quota"), "{message}");
    }
}
