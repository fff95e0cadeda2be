//! Carries out the steps for `files`, `httpProxy`, `registries`, `hardened`, `backup`, `localBackups` and `encryption`.

use std::collections::BTreeMap;

use lifecycle::backup::requests::SetLocalBackups;
use lifecycle::backup::{Ownership, Settings};
use lifecycle::sandbox::Verdict;
use lifecycle::settings::features::requests::{
    HardenHost, PlaceApiServerFiles, PlaceBackupFiles, SetHttpProxy, SetRegistries, TryApiServerFiles,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::FleetError;
use crate::connection::hosts::{Dated, Fleet};
use crate::connection::interrupt;
use crate::connection::{Connection, Site};
use crate::file::Role;
use crate::observed::{member, only_own_nodes};
use crate::plan::{Action, Plan};

/// Each of the three steps of a change of keys visits each control-plane node, and the first may do so twice.
const VISITS: usize = 6;

/// The report of `encryption`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct KeyChangeReport {
    /// The nodes that have to continue the change. Empty if it has ended.
    other_nodes: Vec<String>,
    /// The name of the key that encrypts, once the change has ended.
    key: Option<String>,
}

impl Fleet<'_> {
    /// Carries out an action for one of these fields but `backup`. Does nothing for other actions.
    pub(crate) fn set_feature(&self, site: Site<'_>, action: Action) -> Result<(), FleetError> {
        let (wanted, node) = (self.file.features(site.host), site.connection);
        match (action, wanted.registries, wanted.files, &self.file.encryption) {
            (Action::SetHttpProxy, ..) => {
                let warnings = wanted.http_proxy.map(|proxy| node.query(&SetHttpProxy(proxy))).transpose()?;
                for message in warnings.into_iter().flatten() {
                    (site.event)(&json!({ "event": "warning", "message": message }));
                }
                Ok(())
            }
            (Action::SetRegistries, Some(files), ..) => node.query(&SetRegistries(files)),
            (Action::PlaceFiles, _, Some(files), _) => node.query(&PlaceApiServerFiles(files)),
            (Action::StartLocalBackups, ..) => node.query(&SetLocalBackups(true)),
            (Action::StopLocalBackups, ..) => node.query(&SetLocalBackups(false)),
            (Action::Harden, ..) => node.query(&HardenHost),
            (Action::Encrypt, .., Some(wanted)) => {
                self.change_keys(node, &wanted.words(), &|_, event| (site.event)(event)).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// If the plan changes the API server and the file has `files`, tries the result in the sandbox of a member. Returns its name too.
    pub fn try_files(
        &self,
        plan: &Plan,
        on_begin: impl FnOnce(&str),
    ) -> Result<Option<(&str, Verdict)>, FleetError> {
        let settings = plan
            .steps
            .iter()
            .filter(|step| step.action == Action::ConfigureCluster)
            .flat_map(|step| &step.changes);
        let is_changed =
            settings.into_iter().any(|change| change.name.starts_with("ClusterConfiguration.apiServer."));
        let member = plan.member.as_ref().and_then(|name| self.connections.get(name)).filter(|_| is_changed);
        let Some((member, files)) = member.zip(self.file.api_server_files()) else { return Ok(None) };
        on_begin(&member.name);
        Ok(Some((
            &member.name,
            member.query(&TryApiServerFiles { files, wanted: self.file.kubeadm.to_vec() })?,
        )))
    }

    /// Only a command that has shown a changed key in its plan `may_change_key`; otherwise the node refuses another key.
    pub(crate) fn schedule_backups(
        &self,
        site: Site<'_>,
        ownership: Ownership,
        may_change_key: bool,
    ) -> Result<(), FleetError> {
        let Some(order) = self.file.features(site.host).backups else { return Ok(()) };
        // Plans refuse this earlier. No other caller may give a node empty files either.
        self.file.backup.iter().try_for_each(|backup| backup.require_files("scheduling backups", false))?;
        let settings = site.connection.query(&PlaceBackupFiles(order))?;
        let Settings { place, key, every_seconds, keep, drill_every_seconds } = settings;
        let files = [("key-file", Some(key)), ("credentials", place.credentials), ("trust", place.trust)];
        let files =
            files.into_iter().filter_map(|(flag, path)| Some(format!("--{flag}={}", path?.display())));
        let mut flags =
            vec![format!("--to={}", place.to), format!("--every={every_seconds}s"), format!("--keep={keep}")];
        flags.extend(files.chain([format!("--drill-every={}s", drill_every_seconds.unwrap_or_default())]));
        flags.extend((ownership == Ownership::TakeOver).then(|| "--take-over".into()));
        flags.extend(may_change_key.then(|| "--yes".into()));
        site.operate(
            &["etcd", "snapshot", "schedule"]
                .into_iter()
                .chain(flags.iter().map(String::as_str))
                .collect::<Vec<_>>(),
            &[],
        )
    }

    /// Replaces the key that encrypts Secrets, on all control-plane nodes. Returns the name of the new key.
    pub fn rotate_key(
        &self,
        hosts: &BTreeMap<String, Dated>,
        on_event: &dyn Fn(&str, &Value),
    ) -> Result<Option<String>, FleetError> {
        only_own_nodes(self.file, hosts, "nothing is changed")?;
        let first = member(self.file, hosts).and_then(|host| self.connections.get(&host.name));
        let first = first.ok_or_else(|| {
            FleetError::unfit("the file", "none of its hosts is a control-plane node", None)
        })?;
        self.change_keys(first, &["rotate".into()], on_event)
    }

    /// Runs `kubewright encryption WORDS`, and then `continue` wherever the last report asks for it. Returns the name of the key.
    fn change_keys(
        &self,
        first: &Connection,
        words: &[String],
        on_event: &dyn Fn(&str, &Value),
    ) -> Result<Option<String>, FleetError> {
        let run = |node: &Connection, words: &[&str]| {
            let words = [&["encryption"], words].concat();
            node.operate_for_report::<KeyChangeReport>(&words, &[], |event| on_event(&node.name, event))
        };
        let mut report = run(first, &words.iter().map(String::as_str).chain(["--yes"]).collect::<Vec<_>>())?;
        for _ in 0..VISITS * self.file.present(Role::ControlPlane).count() {
            let Some(next) = report.other_nodes.first() else { return Ok(report.key) };
            interrupt::check()?;
            let help = "add it to the file, or run there: kubewright encryption continue";
            let unknown = || {
                FleetError::unfit(
                    &first.name,
                    &format!("the control-plane node {next:?} is next, and is not in the file"),
                    Some(help.into()),
                )
            };
            report = run(self.connections.get(next).ok_or_else(unknown)?, &["continue"])?;
        }
        Err(FleetError::unfit(
            &first.name,
            "the change of keys makes no progress",
            Some("see: kubewright encryption status".into()),
        ))
    }
}
