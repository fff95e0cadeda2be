//! The text of join commands.

use kubeadm::join_command::ClusterAddress;
use kubeadm::{CalledAs, Difference};

use crate::cli::program;

const WITHHELD: &str = "<value withheld>";

#[derive(Clone, Copy)]
pub struct JoinCommand<'a> {
    /// The program's name, which the join command uses too. `kubeadm` has no `--hardened`.
    pub called_as: CalledAs,
    /// Whether the cluster's nodes use the settings of the CIS benchmark.
    pub hardened: bool,
    pub cluster: &'a ClusterAddress,
    /// The bootstrap token, or `None` if it must not be shown.
    pub token: Option<&'a str>,
}

impl JoinCommand<'_> {
    /// The command that joins a worker, on two lines.
    pub fn worker(&self) -> String {
        let program = program(self.called_as);
        let is_hardened = self.hardened && self.called_as.does(Difference::JoinsHardened);
        let hardened = if is_hardened { " --hardened" } else { "" };
        let pins = self.cluster.pins.iter().map(|pin| format!("--discovery-token-ca-cert-hash {pin} "));
        let (endpoint, token) = (&self.cluster.endpoint, self.token.unwrap_or(WITHHELD));
        format!("{program} join{hardened} {endpoint} --token {token} \\\n\t{}", pins.collect::<String>())
    }

    /// The command that joins a control-plane node, on three lines. `key` is `None` if no certificates were uploaded, and
    /// `Some(None)` if the key must not be shown.
    pub fn control_plane(&self, key: Option<Option<&str>>) -> String {
        let key = key.map_or(String::new(), |key| format!("--certificate-key {}", key.unwrap_or(WITHHELD)));
        format!("{}\\\n\t--control-plane {key}", self.worker())
    }
}

/// Puts a command on one line, as `token create --print-join-command` prints it.
pub fn on_one_line(command: &str) -> String {
    command.replace("\\\n", "").replace('\t', "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn others_join_under_the_name_that_made_the_cluster() {
        let cluster = ClusterAddress { endpoint: "a:6443".into(), pins: vec!["sha256:0".into()] };
        let check = |called_as, hardened, expected: &str| {
            let command = JoinCommand { called_as, hardened, cluster: &cluster, token: Some("t") };
            assert_eq!(on_one_line(&command.worker()), expected);
        };
        let rest = "a:6443 --token t --discovery-token-ca-cert-hash sha256:0 ";
        check(CalledAs::Kubeadm, false, &format!("kubeadm join {rest}"));
        check(CalledAs::Kubeadm, true, &format!("kubeadm join {rest}"));
        check(CalledAs::Kubewright, false, &format!("kubewright join {rest}"));
        check(CalledAs::Kubewright, true, &format!("kubewright join --hardened {rest}"));
    }
}
