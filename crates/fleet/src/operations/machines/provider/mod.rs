//! Runs a machine provider: an external program with the verbs `list`, `create` and `delete`, which reads and writes
//! JSON on standard input and output.

pub mod cloud;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::net::IpAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use host::Code;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::refusal::{refused, usage};
use crate::FleetError;
use crate::file::{Argument, HostSpec, Role, Ssh};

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
    /// The address at which the other nodes reach the machine.
    #[serde(default, deserialize_with = "if_understood", skip_serializing)]
    pub internal_address: Option<IpAddr>,
    /// The ID by which the cloud controller manager finds the machine.
    #[serde(default, deserialize_with = "if_understood", skip_serializing)]
    pub provider_id: Option<String>,
    /// Further arguments of the kubelet, as in the cluster file.
    #[serde(default, deserialize_with = "if_understood", skip_serializing)]
    pub kubelet_extra_args: Vec<Argument>,
    /// Whether a failed or interrupted request has left only parts of the machine, which `create` completes and `delete` removes.
    #[serde(default, deserialize_with = "if_understood", skip_serializing)]
    pub incomplete: bool,
}

/// Ignores a value of another type. Providers may print fields of their own, and older ones may have chosen the same name.
fn if_understood<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(field: D) -> Result<T, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(field)?).unwrap_or_default())
}

impl Machine {
    /// Converts the machine into a host of the cluster file.
    pub fn host(&self) -> HostSpec {
        let provider_id =
            self.provider_id.iter().map(|id| Argument { name: "provider-id".into(), value: id.clone() });
        HostSpec {
            name: self.name.clone(),
            role: self.role,
            zone: self.zone.clone(),
            region: self.region.clone(),
            ssh: self.ssh.clone().unwrap_or_default(),
            internal_address: self.internal_address,
            kubelet_extra_args: self.kubelet_extra_args.iter().cloned().chain(provider_id).collect(),
            ..HostSpec::default()
        }
    }

    /// Returns `count` numbered machines of this role, in the place of this one. Fails if they could not become nodes.
    pub(super) fn numbered(&self, role: Role, count: usize) -> Result<Vec<Self>, FleetError> {
        let short = if role == Role::ControlPlane { "cp" } else { "w" };
        let prefix = self.zone.as_ref().map(|zone| zone.to_lowercase() + "-").unwrap_or_default();
        let machine = |number| Self { name: format!("{prefix}{short}{number}"), role, ..self.clone() };
        let machines: Vec<Self> = (1..=count).map(machine).collect();
        match machines.first().and_then(|machine| machine.host().fault()) {
            Some(reason) => Err(usage(reason, "choose another --zone or --region")),
            None => Ok(machines),
        }
    }
}

/// Returns the names of the machines, for a message.
pub fn names_of(machines: &[Machine]) -> String {
    machines.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>().join(", ")
}

/// Whether one of the machines has this name.
pub(super) fn includes(machines: &[Machine], name: &str) -> bool {
    machines.iter().any(|machine| machine.name == name)
}

/// What a provider answers.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Answer {
    /// The machines that belong to the cluster.
    #[serde(default)]
    pub machines: Vec<Machine>,
    /// The subnet of each zone, also of those that no longer have machines. Only the modules for clouds report them.
    #[serde(default, deserialize_with = "if_understood")]
    pub subnets: BTreeMap<String, String>,
    /// Fields to add to the file of a new cluster, if the provider's machines need any.
    #[serde(default)]
    pub settings: serde_json::Map<String, Value>,
}

impl Answer {
    /// Returns the entries for the field `manifests` of a new cluster whose file is in `directory`. Paths below that directory become
    /// relative, so that the file also works in a colleague's copy.
    pub fn manifests(&self, directory: &Path) -> Vec<Value> {
        let mut entries =
            self.settings.get("manifests").and_then(Value::as_array).cloned().unwrap_or_default();
        for from in entries.iter_mut().filter_map(|entry| entry.get_mut("from")) {
            let relative =
                from.as_str().and_then(|path| Path::new(path).strip_prefix(directory).ok()?.to_str());
            if let Some(relative) = relative.map(Value::from) {
                *from = relative;
            }
        }
        entries
    }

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

    fn list_complete(&self) -> Result<Answer, FleetError> {
        let mut answer = self.list()?;
        answer.machines.retain(|machine| !machine.incomplete);
        Ok(answer)
    }

    /// Creates those of the machines that do not exist, and waits until all have an address.
    pub fn create(&self, wanted: &[Machine]) -> Result<Answer, FleetError> {
        let mut answer = self.list_complete()?;
        let mut attempt = 1;
        // A failed request may have created some of the machines.
        while !answer.lacks(wanted).is_empty() {
            match self.request(&answer.lacks(wanted)) {
                Err(e) if attempt == MAX_ATTEMPTS || is_refusal(&e) => return Err(e),
                Err(_) => thread::sleep(PROVIDER_RETRY_INTERVAL * 2_u32.pow(attempt - 1)),
                Ok(()) if attempt == MAX_ATTEMPTS => return Err(self.ignored_request()),
                Ok(()) => {}
            }
            attempt += 1;
            answer = self.list_complete()?;
        }
        self.wait_for_addresses(wanted, answer)
    }

    /// Like [`Provider::create`], but asks only once. Also returns why machines are still missing, if any are.
    pub fn create_once(&self, wanted: &[Machine]) -> Result<(Answer, Option<FleetError>), FleetError> {
        let (mut answer, mut error) = (self.list_complete()?, None);
        let missing = answer.lacks(wanted);
        if !missing.is_empty() {
            error = match self.request(&missing) {
                Err(e) if is_refusal(&e) => return Err(e),
                result => result.err(),
            };
            answer = self.list_complete()?;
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
        let is_wanted = |machine: &&Machine| includes(wanted, &machine.name);
        while let Some(silent) =
            answer.machines.iter().filter(|machine| machine.ssh.is_none()).find(is_wanted)
        {
            if begin.elapsed() > ADDRESS_TIMEOUT {
                return Err(self.failed("list", &format!("{} has no address", silent.name)));
            }
            thread::sleep(PROVIDER_RETRY_INTERVAL);
            answer = self.list_complete()?;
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
                Err(e) if attempt < MAX_ATTEMPTS && !is_refusal(&e) => {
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
            let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            if let Some(reason) = answer.get("refused").and_then(Value::as_str) {
                let reason = format!("`{} {verb}` refused: {reason}", self.words.join(" "));
                return Err(refused(
                    Code("cluster.provider"),
                    reason,
                    "fix the cause, and run the command again",
                ));
            }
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

/// Whether the provider has said that another attempt would fail too.
fn is_refusal(error: &FleetError) -> bool {
    matches!(error, FleetError::Refused { .. })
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
    fn an_incomplete_machine_is_asked_for_again_and_a_refusal_is_final() {
        let directory = tempfile::tempdir().unwrap();
        let script = r#"cd "$0"; cat >/dev/null; echo "$1" >>calls
            [ "$1" = list ] || { echo '{"refused": "b would be replaced"}'; exit 1; }
            echo '{"machines": [{"name": "a", "incomplete": true}]}'"#;
        let words = ["sh", "-c", script, directory.path().to_str().unwrap()].map(str::to_owned).to_vec();
        let provider = Provider { words, cluster: "c".into() };
        let wanted = [Machine { name: "a".into(), ..Machine::default() }];
        let errors = [
            provider.create(&wanted).err(),
            provider.create_once(&wanted).err(),
            provider.delete(&["a".into()]).err(),
        ];
        for error in errors {
            assert!(error.unwrap().to_string().ends_with("refused: b would be replaced"));
        }
        let calls = std::fs::read_to_string(directory.path().join("calls")).unwrap();
        assert_eq!(calls, "list\ncreate\nlist\ncreate\ndelete\n");
    }

    #[test]
    fn a_machine_tells_its_address_and_id_and_fields_of_other_types_are_ignored() {
        let host = |machine: Value| {
            crate::file::draft::item(&serde_json::from_value::<Machine>(machine).unwrap().host())
        };
        assert_eq!(
            host(json!({ "name": "a", "internalAddress": "10.0.0.9", "providerId": "i-1" })),
            "- name: a\n  internalAddress: 10.0.0.9\n  kubeletExtraArgs: [{name: provider-id, value: i-1}]"
        );
        assert_eq!(host(json!({ "name": "a", "internalAddress": "a.lan", "providerId": 7 })), "- name: a");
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
