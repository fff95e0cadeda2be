//! Keeps an etcd member that has lost its data from bootstrapping a new cluster.
//!
//! etcd reads `--initial-cluster-state` whenever it starts without data, even years after it has joined; an unmounted disk
//! is enough. With `new`, it would bootstrap an empty cluster, whose API server becomes ready and gets its share of all
//! connections.

use cluster::artifacts::static_pod::Component;
use host::{Host, HostError, Observe};
use serde::{Deserialize, Serialize};

use super::member_host::{EtcdMemberHost, set_arguments, stored_members};
use crate::observed::etcd::access;
use crate::observed::manifest::Manifest;

const STATE: &str = "initial-cluster-state";
/// With this state, a member without data contacts its peers. If it knows of none, it exits with an error.
const EXISTING: &str = "existing";

/// How a member's manifest tells it to start without data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum MemberArguments {
    /// As when it founded or joined its cluster. If it has other members, the next upgrade changes that, and so restarts it.
    Initial,
    /// As an upgrade leaves them in a cluster of several members.
    Final,
}

impl MemberArguments {
    /// Reads the arguments of an etcd manifest.
    pub fn of(manifest: &Manifest) -> Self {
        let names_others = manifest.argument("initial-cluster").is_some_and(|members| members.contains(','));
        if names_others || manifest.argument(STATE) != Some(EXISTING) { Self::Initial } else { Self::Final }
    }
}

/// Sets `--initial-cluster-state=existing` in this node's etcd manifest, if there is one.
pub fn found_no_cluster(host: &dyn Host) -> Result<(), HostError> {
    set_arguments(host, &[(STATE, EXISTING)])
}

/// Sets `--initial-cluster-state=existing` in a new manifest, if the current manifest has it, or if the cluster has other
/// members by now.
///
/// DIFFERS: kubeadm drops that argument at the first upgrade, and never sets it for the first member.
pub(crate) async fn prevent_empty_etcd_cluster(
    host: &dyn Observe,
    manifest: String,
) -> Result<String, HostError> {
    let Some(site) = EtcdMemberHost::observe(host)? else { return Ok(manifest) };
    // An administrator who has removed the data wants a new cluster.
    if host.info(&site.data())?.is_none() {
        return Ok(manifest);
    }
    let there = Manifest::read(host, Component::Etcd)?;
    let is_told = there.is_some_and(|there| there.argument(STATE) == Some(EXISTING));
    if !is_told && !has_others(host, &site).await {
        return Ok(manifest);
    }
    // A restored manifest that has the argument stays as it is, with its comments.
    let new = Manifest::parse(&manifest, Component::Etcd).filter(|new| new.argument(STATE) != Some(EXISTING));
    Ok(new.map_or(manifest, |new| new.with_arguments(&[(STATE, EXISTING)])))
}

/// Whether a manifest equals the planned one, apart from `--initial-cluster-state=existing`.
pub(crate) fn is_planned(found: &str, planned: &str) -> bool {
    let told =
        |text: &str| Some(Manifest::parse(text, Component::Etcd)?.with_arguments(&[(STATE, EXISTING)]));
    found == planned || told(found).as_deref() == Some(planned) || told(planned).as_deref() == Some(found)
}

async fn has_others(host: &dyn Observe, site: &EtcdMemberHost) -> bool {
    let told = match access::client(host) {
        Ok(client) => client.known_members().await.ok(),
        Err(_) => None,
    };
    // If the member does not respond, read the member list from its data instead of assuming that it is alone.
    told.unwrap_or_else(|| stored_members(host, &site.directory)).len() > 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    const NEW: &str =
        "spec:\n  containers:\n  - command:\n    - etcd\n    - --initial-cluster=a=b\n    - --name=a\n";

    #[track_caller]
    fn check(state: &str, data: &str, expected: &str) {
        let mut host = FakeHost::ready();
        let there = format!(
            "spec: {{containers: [{{name: etcd, image: etcd, command: [etcd, --name=a, --data-dir=/var/lib/etcd, {state} \
             --initial-advertise-peer-urls=https://a:2380, --advertise-client-urls=https://a:2379]}}]}}"
        );
        host.file("/etc/kubernetes/manifests/etcd.yaml", &there).file(data, "");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        assert_eq!(runtime.block_on(prevent_empty_etcd_cluster(&host, NEW.to_owned())).unwrap(), expected);
    }

    #[test]
    fn a_member_that_has_joined_founds_no_cluster_after_an_upgrade() {
        let kept =
            NEW.replace("    - --name=a\n", "    - --initial-cluster-state=existing\n    - --name=a\n");
        check("--initial-cluster-state=existing,", "/var/lib/etcd/member/wal", &kept);
    }

    #[test]
    fn a_manifest_is_the_planned_one_also_after_others_have_joined() {
        let told =
            NEW.replace("    - --name=a\n", "    - --initial-cluster-state=existing\n    - --name=a\n");
        assert!(is_planned(NEW, &told) && is_planned(&told, NEW) && is_planned(NEW, NEW));
        assert!(!is_planned(&NEW.replace("name=a", "name=b"), NEW));
    }

    #[test]
    fn the_first_arguments_of_a_member_are_recognized() {
        let of = |text: &str| MemberArguments::of(&Manifest::parse(text, Component::Etcd).unwrap());
        let upgraded = format!("{NEW}    - --initial-cluster-state=existing\n");
        assert_eq!([of(NEW), of(&upgraded.replace("a=b", "a=b,c=d"))], [MemberArguments::Initial; 2]);
        assert_eq!(of(&upgraded), MemberArguments::Final);
    }

    #[test]
    fn others_are_made_as_they_are_planned() {
        check("", "/var/lib/etcd/member/wal", NEW);
        check("--initial-cluster-state=existing,", "/srv/elsewhere", NEW);
    }
}
