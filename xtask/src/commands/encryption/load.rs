//! One control-plane node with many Secrets, while a client writes: killed runs, and a rotation.

use std::time::{Duration, Instant};

use dev::cluster::Cluster;
use dev::machine::Machine;

use super::{Load, WITNESS, expect_readable, expect_stored, kill_after, refused, shell, succeed};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

/// After which words a run is killed.
const KILLS: [&str; 10] = [
    "step 1 of 3",
    "Restarting",
    "step 2 of 3",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewrote",
    "step 3 of 3",
];
const POLICY: &str = "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [secrets]}]
  validations: [{expression: \"!object.metadata.name.startsWith('kept-')\"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
";

pub fn run(cluster: &Cluster<'_>, secrets: usize, story: &mut Story<'_>) -> Result<(), Error> {
    let node = cluster.first()?;
    cluster.init()?;
    shell(node, &format!("{WITNESS} fill {secrets}"))?;
    expect_stored(node, "secrets", "")?;
    refused(node, "encryption rotate --yes", "encryption.usage")?;
    refused(node, "encryption enable --yes --resources secret", "encryption.usage")?;
    refused(node, "encryption enable", "encryption.not-confirmed")?;
    let first = killed(cluster, secrets, story)?;

    let (load, begin) = (Load::begin(node, secrets)?, Instant::now());
    let printed = succeed(node, "encryption rotate --yes")?;
    let (took, seen) = (begin.elapsed().as_secs(), load.end()?);
    let (_, second) = expect_stored(node, "secrets", "secretbox")?;
    expect("the key is another one", first != second, &second)?;
    story.tell("`rotate`", &format!("{took} s. {} Meanwhile {seen}", rewriting(&printed)));
    Ok(())
}

/// Returns the prefix of the new key.
fn killed(cluster: &Cluster<'_>, secrets: usize, story: &mut Story<'_>) -> Result<String, Error> {
    let node = cluster.first()?;
    let (load, begin) = (Load::begin(node, secrets)?, Instant::now());
    for (sign, line) in KILLS.iter().zip(["encryption enable --yes", "encryption continue"].iter().cycle()) {
        let delay = match *sign {
            "Rewriting" => secrets as u64 / 8,
            "Restarting" | "step 2 of 3" => 500,
            _ => 0,
        };
        let printed = kill_after(node, line, sign, Duration::from_millis(delay))?;
        if *sign == "step 2 of 3" {
            denied(cluster, node, story)?;
        }
        if *sign == "Rewrote" {
            story
                .tell("`enable`: the run that rewrites what five killed runs have left", rewriting(&printed));
        }
    }
    succeed(node, "encryption continue")?;
    let (took, seen) = (begin.elapsed().as_secs(), load.end()?);
    let (count, prefix) = expect_stored(node, "secrets", "secretbox")?;
    expect_readable(node, secrets)?;
    let again = succeed(node, "encryption enable")?;
    expect("a further run has nothing to do", again.contains("Nothing to do"), &again)?;
    succeed(node, "encryption status")?;
    let result = format!("{took} s; all {count} Secrets are under the new key, and readable; {seen}");
    story.tell(&format!("`enable`, killed {} times", KILLS.len()), &result);
    Ok(prefix)
}

/// While objects cannot be rewritten, the change does not get to its last step.
fn denied(cluster: &Cluster<'_>, node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    cluster.apply(POLICY)?;
    refused(node, "encryption continue", "encryption.not-rewritten")?;
    let status = succeed(node, "encryption status --output jsonpath={.change.step},{.keys[1]}")?;
    expect("the old provider stays", status.trim() == "write,identity", &status)?;
    cluster.kubectl(&["delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", "frozen"])?;
    story.tell(
        "an admission policy denies updates of Secrets",
        "the run stops in step 2; the old provider stays",
    );
    Ok(())
}

/// What a run has said about its rewriting.
fn rewriting(printed: &str) -> &str {
    printed.lines().find(|line| line.starts_with("Rewrote")).unwrap_or(printed)
}
