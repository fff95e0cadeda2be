//! Enables firewalls and opens the ports that `node check` asks for.

use dev::machine::Machine;
use serde_json::Value;

use super::stage::Stage;
use crate::commands::test::expect;
use crate::error::Error;

/// Enables firewalld the way an administrator would over SSH. `UFW` does the same for ufw.
pub const FIREWALLD: &str = "systemctl enable --quiet --now firewalld";
pub const UFW: &str = "ufw allow ssh && ufw --force enable";
/// What the guide adds to firewalld for a Pod network without a tunnel.
pub const ROUTED_PODS: &str = "set -e
    firewall-cmd --permanent --new-policy=kubernetes
    firewall-cmd --permanent --policy=kubernetes --add-ingress-zone=ANY
    firewall-cmd --permanent --policy=kubernetes --add-egress-zone=ANY
    firewall-cmd --permanent --policy=kubernetes --add-rich-rule='rule family=ipv4 destination address=10.244.0.0/16 accept'
    firewall-cmd --reload";

/// Enables a firewall, and runs the commands that `node check` prints for it.
pub fn raise(stage: &Stage<'_>, machine: &Machine, firewall: &str, check: &str) -> Result<(), Error> {
    stage.step(machine, "a firewall is on", firewall)?;
    // The status is 9 before the machine is prepared.
    let said = stage.step(machine, "node check", &format!("{check} --output json || test $? = 9"))?;
    let commands = advice(&said);
    expect("node check says what the firewall has to let through", !commands.is_empty(), &said)?;
    for command in commands {
        // A worker that has joined does not know the cluster's range, and leaves it to the user.
        stage.step(machine, "what node check has printed", &command.replace("POD_RANGE", "10.244.0.0/16"))?;
    }
    Ok(())
}

/// The commands that `node check` advises for firewalls.
fn advice(check: &str) -> Vec<String> {
    let check: Value = serde_json::from_str(check).unwrap_or_default();
    let facts = check["facts"].as_array().into_iter().flatten();
    let remarks =
        facts.filter(|fact| fact["name"] == "firewalls").filter_map(|fact| fact["remarks"].as_array());
    remarks.flatten().filter_map(|remark| remark["help"].as_str()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_advised_for_firewalls_is_carried_out() {
        let check = r#"{"facts": [
            {"name": "swap", "remarks": [{"help": "swapoff -a"}]},
            {"name": "firewalls", "remarks": [{"help": "ufw allow 6443/tcp"}, {"help": null}]}
        ]}"#;
        assert_eq!(advice(check), ["ufw allow 6443/tcp"]);
        assert!(advice("no JSON").is_empty());
    }
}
