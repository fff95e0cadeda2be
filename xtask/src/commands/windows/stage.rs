//! A cluster and a Windows machine, and the commands that the parts of the campaign run on it.

use std::collections::BTreeSet;
use std::process::Command;

use dev::cluster::kubeadm_config::api_endpoint;
use dev::cluster::{Cluster, JoinTicket};
use dev::components::files::write;
use serde_json::Value;

use super::programs::Versions;
use super::wine::{Wine, ending, read};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::error::Error;

/// The name of the Windows machine, and of its Node.
pub const NODE: &str = "win1";
pub const KUBEWRIGHT: &str = r"C:\k\kubewright.exe";
pub const KUBEADM: &str = r"C:\k\kubeadm.exe";
pub const ADMINISTRATOR: &str = r"--kubeconfig=C:\test\admin.conf";
pub const RESET: &str = r"C:\k\kubewright.exe reset --force";
pub const UNDO: &str = r"C:\k\kubewright.exe undo --force";
pub const UNPREPARE: &str = r"C:\k\kubewright.exe node unprepare";
/// The lowest byte of the exit status 3010.
pub const RESTART_NEEDED: i32 = 3010 % 256;

/// The name and checksum of each file of the node. Left out are Wine's and the campaign's files, logs, records, backups, the lock, and
/// the addresses of Pods. Of the kubelet's certificates, only the name without its date counts.
const FILES: &str = r#"find . \( -path ./windows -o -path ./users -o -path ./test -o -path './Program*' -o -path ./run \
        -o -path ./var/log -o -path ./var/lib/kubewright -o -path ./var/lib/cni -o -path ./etc/kubernetes/tmp \) -prune \
        -o -type f -name '*.pem' -print -o -type f -exec cksum {} + |
    sed -E 's/-[0-9]{4}(-[0-9]{2}){5}//'"#;

/// How far the machine is on its way to a node, with the old version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    Plain,
    Prepared,
    Joined,
}

/// The files, services and firewall rules of the machine, a line each.
pub struct Description(pub BTreeSet<String>);

impl Description {
    /// Fails if this differs from what is expected.
    pub fn expect(&self, fact: &str, expected: &Self) -> Result<(), Error> {
        let missing = expected.0.difference(&self.0).map(|line| format!("\n- {line}"));
        let surplus = self.0.difference(&expected.0).map(|line| format!("\n+ {line}"));
        expect(fact, self.0 == expected.0, &missing.chain(surplus).collect::<String>())
    }

    /// The first line that begins with these words; empty if there is none.
    pub fn line(&self, beginning: &str) -> &str {
        self.0.iter().find(|line| line.starts_with(beginning)).map_or("", String::as_str)
    }
}

pub struct Stage<'a> {
    pub cluster: &'a Cluster<'a>,
    pub wine: &'a Wine,
    pub versions: Versions,
    pub token: String,
    /// The words after `join`.
    pub discovery: String,
}

impl<'a> Stage<'a> {
    pub fn new(cluster: &'a Cluster<'a>, wine: &'a Wine, versions: Versions) -> Result<Self, Error> {
        let first = cluster.first()?;
        write(&wine.path("test/admin.conf"), first.read_file("/etc/kubernetes/admin.conf")?)?;
        let JoinTicket { token, ca_hash, .. } = cluster.join_ticket(false)?;
        let endpoint = api_endpoint(first.identity(), cluster.spec().families);
        let discovery = format!("{endpoint} --token {token} --discovery-token-ca-cert-hash {ca_hash}");
        Ok(Self { cluster, wine, versions, token, discovery })
    }

    pub fn prepare_line(&self) -> String {
        format!(r"C:\test\kubewright.exe node prepare --bundle C:\test\{}.bundle", self.versions.old)
    }

    pub fn join_line(&self, program: &str) -> String {
        format!("{program} join {}", self.discovery)
    }

    pub fn upgrade_line(&self) -> String {
        let bundle = format!(r"C:\test\{}.bundle", self.versions.new);
        format!("{KUBEWRIGHT} upgrade node --drain --delete-unmanaged --bundle {bundle} {ADMINISTRATOR}")
    }

    /// Brings the machine into a state, by the commands of the program. It has a Node only if it has joined.
    pub fn reach(&self, state: NodeState) -> Result<(), Error> {
        if self.wine.path("var/lib/kubelet/config.yaml").exists() {
            self.wine.succeed(RESET)?;
        }
        self.cluster.kubectl(&["delete", "node", "--ignore-not-found", NODE])?;
        let old = read(&self.wine.path(&format!("test/{}/root/k/kubelet.exe", self.versions.old)))?;
        let installed = read(&self.wine.path("k/kubelet.exe")).ok();
        let is_prepared = installed.as_ref() == Some(&old);
        if installed.is_some() && (state == NodeState::Plain || !is_prepared) {
            self.wine.succeed(UNPREPARE)?;
        }
        if state != NodeState::Plain && !is_prepared {
            self.prepare()?;
        }
        if state == NodeState::Joined {
            self.wine.succeed(&self.join_line(KUBEWRIGHT))?;
            self.wait_for_node(&self.versions.old)?;
        }
        Ok(())
    }

    /// Runs `node prepare`, and restarts Windows if it asks for that.
    fn prepare(&self) -> Result<(), Error> {
        let output = self.wine.run(&[], &self.prepare_line())?;
        if output.status != RESTART_NEEDED {
            return expect("`node prepare` succeeds", output.success(), &ending(&output));
        }
        self.wine.restart()?;
        self.wine.succeed(&self.prepare_line()).map(drop)
    }

    /// Waits until the Node exists and reports this version, and checks that it is Ready and not cordoned.
    pub fn wait_for_node(&self, version: &str) -> Result<(), Error> {
        let reports = format!("--for=jsonpath={{.status.nodeInfo.kubeletVersion}}={version}");
        for condition in ["--for=create", &reports] {
            self.cluster.kubectl(&["wait", "--timeout=20s", condition, "node", NODE])?;
        }
        let node = self.node()?;
        let is_ready = |condition: &Value| condition["type"] == "Ready" && condition["status"] == "True";
        let conditions = node["status"]["conditions"].as_array();
        let works =
            conditions.is_some_and(|all| all.iter().any(is_ready)) && node["spec"]["unschedulable"].is_null();
        expect("the Node is Ready and not cordoned", works, &node.to_string())
    }

    pub fn node(&self) -> Result<Value, Error> {
        Ok(self.cluster.list(&["node", NODE])?.pop().unwrap_or_default())
    }

    pub fn describe(&self) -> Result<Description, Error> {
        let files = answer(Command::new("sh").args(["-c", FILES]).current_dir(self.wine.path("")))?;
        let rest = self.wine.succeed(r"C:\test\describe.exe")?;
        Ok(Description(files.lines().chain(rest.lines()).map(str::to_owned).collect()))
    }

    /// Runs `windows start` as the DaemonSets do, and returns the arguments that Flannel and kube-proxy get.
    pub fn start_network(&self) -> Result<[String; 2], Error> {
        let address = self.cluster.machine(NODE)?.addresses().v4;
        let start = |words: &str| -> Result<String, Error> {
            let line = format!("{KUBEWRIGHT} windows start {words} --node-name={NODE} --address={address}");
            let output = self.wine.run(&[r"CONTAINER_SANDBOX_MOUNT_POINT=C:\test\"], &line)?;
            let text = output.text();
            let arguments: Vec<&str> =
                text.lines().filter_map(|line| line.strip_prefix("argument ")).collect();
            expect(
                &format!("`{line}` starts its program"),
                output.success() && !arguments.is_empty(),
                &ending(&output),
            )?;
            Ok(arguments.join(" "))
        };
        Ok([
            start("flannel --pod-network-cidr=10.244.0.0/16 --service-cidr=10.96.0.0/12")?,
            start("kube-proxy")?,
        ])
    }
}
