//! `etcd upgrade`: upgrades the members of an external etcd, one at a time.
//!
//! kubeadm leaves such hosts to the administrator. A cluster upgrade does not touch them.

use std::path::PathBuf;

use cluster::api::image_reference;
use cluster::api::internal::Etcd;
use cluster::api::internal::InitConfiguration;
use cluster::artifacts::images::etcd_image;
use cluster::artifacts::static_pod::Component;
use host::ShellWord;
use kubeadm::Context;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::remote;
use kubeadm::config::settings::{Flags, Labels, Runtimes, load_or_default};
use kubeadm::context::backup_first::BackupFirst;
use kubeadm::context::event::Item;
use kubeadm::situation::{Operation, Permit};
use kubeadm::upgrade::check_etcd_versions;

use super::CreateError;
use super::create::{
    MemberHost, connect, endpoints_of, files_of_client, peer_url_of, serving, wait_until_all_vote,
};

/// The options of `etcd upgrade`.
#[derive(Clone, Debug)]
pub struct UpgradeRequest {
    pub hosts: Vec<MemberHost>,
    /// A configuration file that sets the image.
    pub config: Option<PathBuf>,
}

/// Gives each member the configured image, and waits until all are healthy before the next. A member that does not come back is
/// rolled back to its previous image. Returns the new image.
pub async fn upgrade(
    context: Context<'_>,
    request: &UpgradeRequest,
    backup: BackupFirst<'_>,
) -> Result<String, CreateError> {
    let labels = if request.config.is_some() { Labels::Resolved } else { Labels::OfNoConsequence };
    let (file, runtimes) = (request.config.as_deref(), Runtimes::OfNoConsequence);
    let config = load_or_default(context, file, Flags::default(), labels, runtimes).await?;
    let Etcd::Local(_) = &config.cluster.etcd else { return Err(CreateError::External) };
    let permit = Permit::on_host(context, Operation::EtcdUpgrade)?;
    Disruption::during(context, &permit, &Outage::of_members(), async |_| {
        upgrade_members(context, request, &config, backup).await
    })
    .await
}

async fn upgrade_members(
    context: Context<'_>,
    request: &UpgradeRequest,
    config: &InitConfiguration,
    backup: BackupFirst<'_>,
) -> Result<String, CreateError> {
    let image = etcd_image(&config.cluster);
    let files = files_of_client(&config.cluster);
    let client = connect(context, &endpoints_of(&request.hosts), &files)?;
    if let Ok(members) = client.members().await
        && members.len() != request.hosts.len()
    {
        return Err(CreateError::Unnamed { there: members.len(), named: request.hosts.len() });
    }
    let healthy = serving(&client).await;
    let is_silent = |host: &MemberHost| !healthy.contains(&peer_url_of(host));
    let (silent, others): (Vec<_>, Vec<_>) = request.hosts.iter().partition(|host| is_silent(host));
    // One member may be down after an interrupted run. It is upgraded first.
    if silent.len() > 1 {
        wait_until_all_vote(&client).await?;
    }
    let mut versions = Vec::new();
    for endpoint in client.endpoints() {
        let status = client.at(std::slice::from_ref(endpoint)).status().await;
        versions.extend(status.ok().map(|status| status.version));
    }
    let (wanted, members) = (image_reference::tag(&image), client.endpoints().len());
    let ignored = &config.node_registration.ignore_preflight_errors;
    let is_chosen = matches!(&config.cluster.etcd, Etcd::Local(etcd) if !etcd.image.image_tag.is_empty());
    check_etcd_versions(context, &versions, (wanted, is_chosen), members, ignored)?;
    backup.await?;
    for host in silent.iter().chain(&others) {
        let target = host.destination();
        remote::put(context.host, &target, &[], "", &replace(&image, is_silent(host)))?;
        if let Err(error) = wait_until_all_vote(&client).await {
            // Roll back only if this member is the one that is down: a healthy one must not restart while another is down.
            if !serving(&client).await.contains(&peer_url_of(host)) {
                remote::put(context.host, &target, &[], "", &bring_back())?;
            }
            return Err(error);
        }
        remote::put(context.host, &target, &[], "", &format!("rm -f {KEPT}\n"))?;
        let message = format!("{}: upgraded", host.name);
        context.tell(Item::new("host", &host.name, "upgraded", message).into());
    }
    Ok(image)
}

/// The backup of a manifest, kept until the new one is known to work.
const KEPT: &str = "/etc/kubernetes/etcd.yaml.before";

/// The timeout, in seconds, for a member to stop.
const END_LIMIT: u32 = 90;

/// A shell pattern for the running processes.
const PROCESSES: &str = "/proc/[0-9]*";

/// Shell commands that atomically change the manifest's image, and wait until the kubelet has stopped the old member. If the
/// member is down, an earlier run's backup is kept, because it is the last manifest that worked.
fn replace(image: &str, is_silent: bool) -> String {
    let (manifest, image) = (Component::Etcd.manifest(), ShellWord::new(image));
    let forget = if is_silent { String::new() } else { format!("rm -f {KEPT}\n") };
    format!(
        "[ -e {manifest} ] || refuse 'that host has no etcd that a kubelet runs'\n\
         image={image}\n\
         {forget}\
         ! grep -qF \"image: $image\" {manifest} || exit 0\n\
         [ -e {KEPT} ] || cp -p {manifest} {KEPT}\n\
         cp -p {manifest} {KEPT}.new\n\
         sed \"s|\\(image: \\).*|\\1$image|\" {manifest} >{KEPT}.new\n\
         {}\
         mv {KEPT}.new {manifest}\n\
         {}",
        find_member(),
        wait_for_member_to_end(&format!(
            "mv {KEPT} {manifest}\nrefuse 'the kubelet of that host does not stop the member; is it running?'"
        )),
    )
}

/// Shell commands that set `member` to the file `comm` of the member's process, or to nothing if the member does not run.
pub(super) fn find_member() -> String {
    let manifest = Component::Etcd.manifest();
    format!(
        "name=$(grep -o -e '--name=.*' {manifest} | head -n 1)\n\
         member=\n\
         for found in $(grep -lx etcd {PROCESSES}/comm 2>/dev/null); do\n\
         if tr '\\0' '\\n' <\"${{found%comm}}cmdline\" | grep -qxF -e \"$name\"; then member=$found; fi\ndone\n"
    )
}

/// Shell commands that wait until the process of [`find_member`] has ended. After the timeout they run `give_up`, which must exit.
pub(super) fn wait_for_member_to_end(give_up: &str) -> String {
    format!(
        "seconds=0\n\
         while [ -n \"$member\" ] && [ -e \"$member\" ]; do\n\
         if [ $seconds -ge {END_LIMIT} ]; then\n{give_up}\nfi\n\
         sleep 1\nseconds=$((seconds + 1))\ndone\n"
    )
}

fn bring_back() -> String {
    format!("[ ! -e {KEPT} ] || mv {KEPT} {}\n", Component::Etcd.manifest())
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test looks at what a shell has done")]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn only_the_image_changes() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name).display().to_string();
        let manifest = |image: &str| format!("containers:\n  - image: {image}\n    name: etcd\n");
        let run = |script: &str| {
            let script =
                script.replace(&Component::Etcd.manifest(), &at("etcd.yaml")).replace(KEPT, &at("kept"));
            let script = script.replace(PROCESSES, &at("no-process"));
            let script = format!("set -eu\nrefuse() {{ exit 1; }}\n{script}");
            assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success());
            fs::read_to_string(at("etcd.yaml")).unwrap()
        };
        let replace =
            |version: &str, is_silent| run(&replace(&format!("example.org/etcd:{version}"), is_silent));
        let manifest = |version: &str| manifest(&format!("example.org/etcd:{version}"));
        fs::write(at("etcd.yaml"), manifest("3.6.8-0")).unwrap();
        assert_eq!(replace("3.7.0-0", false), manifest("3.7.0-0"));
        assert_eq!(run(&bring_back()), manifest("3.6.8-0"));
        // A healthy member is not rolled back to an earlier run's backup, because the newer version has written its data.
        assert_eq!(replace("3.7.0-0", false), manifest("3.7.0-0"));
        assert_eq!(replace("3.7.0-0", false), manifest("3.7.0-0"));
        assert_eq!(run(&bring_back()), manifest("3.7.0-0"));
        // A member that never came up is rolled back to the last working image, whatever was tried in between.
        assert_eq!(replace("3.7.1-0", false), manifest("3.7.1-0"));
        assert_eq!(replace("3.7.2-0", true), manifest("3.7.2-0"));
        assert_eq!(run(&bring_back()), manifest("3.7.0-0"));
    }
}
