//! The campaigns of `cargo xtask campaign NAME`. Their help, their list and the table in the documentation are generated from these rows.

use super::*;
use crate::command::{Command, Outcome, dispatch, list};
use crate::error::Error;

pub const CAMPAIGNS: &[Command] = &[
    Command::campaign("bench", bench::FLAGS, bench::run)
        .about("times, memory and size beside kubeadm")
        .results("Benchmarks")
        .time("20 to 40 min")
        .takes("[size | start-up | migrate | images | token | expiration | certs | certs-ecdsa | init | early-join | join | control-plane-join]...")
        .example("size start-up init --pairs 3"),
    Command::campaign("kubeadm-releases", test::releases::FLAGS, test::releases::run)
        .about("Kubewright as each kubeadm release, beside that release, with clusters of each")
        .time("70 min")
        .takes("[VERSION]...")
        .example("v1.36"),
    Command::campaign("upgrade-times", upgrade_times::FLAGS, upgrade_times::run)
        .about("clusters upgraded by kubeadm and Kubewright in turn, while a client writes")
        .results("Upgrades")
        .example("--from v1.37.4 --pairs 1"),
    Command::campaign("whole-clusters", whole_clusters::FLAGS, whole_clusters::run)
        .about("the time to create, upgrade, change and restore five nodes, beside kubeadm or a floor, while a client writes")
        .time("90 min")
        .takes("[create | upgrade | flag | encryption | patch | plan | apply | plan-worker-off | apply-worker-off | rotate-key | rotate-ca | add-node | remove-node | restore]...")
        .results("Whole clusters")
        .example("create upgrade --pairs 1 --without-kubeadm"),
    Command::campaign("upgrade-faults", upgrade_faults::FLAGS, upgrade_faults::run)
        .about("upgrades that fail, and upgrades killed at every recorded change")
        .time("15 min with `--every 30`")
        .example("--every 30"),
    Command::campaign("scenarios", scenarios::FLAGS, scenarios::run)
        .about("the files of tests/scenarios: features keep their promises on clusters that kubeadm made and people edited")
        .takes("[SCENARIO | AREA]...")
        .example("quorum --keep"),
    Command::campaign("release-check", release_check::FLAGS, release_check::run)
        .about("the tests that a release must pass; a stopped run resumes")
        .takes("[in-use | in-use-three | in-use-file | cloud-images | guide-backup | takeover | life | harmful-values | random-lives | downloads | installation]...")
        .example("--program target/packages/stage/kubewright"),
    Command::campaign("random-lives", random_lives::FLAGS, random_lives::run)
        .about("clusters live through random operations, edits and faults, and a model checks them after each step")
        .time("at most 40 min for each cluster")
        .takes("[external | old | single | two | three]...")
        .example("single --replay snapshot:a,encrypt,restore:a"),
    Command::campaign("concurrent-joins", concurrent_joins::FLAGS, concurrent_joins::run)
        .about("four control-plane nodes join at once, 20 times, and one of them is killed")
        .time("35 min")
        .example("--rounds 5"),
    Command::campaign("endpoint-failover", endpoint_failover::FLAGS, endpoint_failover::run)
        .about("one control-plane node becomes three while a client writes; then each loses power, or hangs; with both kinds of endpoint")
        .results("High availability")
        .takes("[proxy | virtual]...")
        .time("30 min"),
    Command::campaign("proxy-zones", proxy_zones::FLAGS, proxy_zones::run)
        .about("the proxy prefers its zone and leaves a failed API server; what the checks of 1000 proxies cost")
        .results("Zones of the proxy")
        .time("4 min"),
    Command::campaign("rotate-ca", rotate_ca::FLAGS, rotate_ca::run)
        .about("all CAs and the service account key are replaced while clients ask; rotations are aborted, and killed at every change")
        .time("20 min for `rotation`")
        .takes("[rotation | aborts | kills]...")
        .example("kills --control-planes 1"),
    Command::campaign("large-clusters", large_clusters::FLAGS, large_clusters::run)
        .about("1000 simulated nodes join at once, beside kubeadm's sequence; `join`, `status` and others with that many nodes")
        .results("Large clusters")
        .time("40 min")
        .takes("[defaults | tuned | sizes]...")
        .example("tuned --nodes 300 --rounds 1"),
    Command::campaign("killed-commands", killed_commands::FLAGS, killed_commands::run)
        .about("a killed command resumes, or is undone")
        .time("`init` 60 min, `join` 5 min")
        .takes("[init | join | control-plane-join | renew]")
        .example("join --every 10"),
    Command::campaign("fuzz", fuzz::FLAGS, fuzz::run)
        .about("inputs that a reader of configurations, kubeconfigs, certificates, ... does not survive")
        .time("10 min for each of ten readers")
        .takes("[configuration | corefile | der | discovery | documents | kubeconfig | patches | pem | snapshot | token]...")
        .example("pem --seconds 60"),
    Command::campaign("killed-restores", killed_restores::FLAGS, killed_restores::run)
        .about("`etcd restore` resumes after a kill at each change, and a killed save leaves no snapshot")
        .example("--every 10"),
    Command::campaign("cluster-file-changes", cluster_file::changes::FLAGS, cluster_file::changes::run)
        .about("every field of the file changes while its cluster runs")
        .time("15 min"),
    Command::campaign("killed-applies", cluster_file::killed_applies::FLAGS, cluster_file::killed_applies::run)
        .about("`cluster apply` is killed at each question that it asks a host, and loses connections")
        .time("20 min"),
    Command::campaign("separate-clusters", cluster_file::separate_clusters::FLAGS, cluster_file::separate_clusters::run)
        .about("commands for one cluster leave another one alone that shares its provider, network and keys")
        .time("6 min"),
    Command::campaign("multi-version-upgrade", cluster_file::multi_version_upgrade::FLAGS, cluster_file::multi_version_upgrade::run)
        .about("`cluster apply` upgrades over several minor versions while a client writes")
        .time("30 min")
        .example("--releases v1.37.4,v1.38.0"),
    Command::campaign("add-ons", add_ons::FLAGS, add_ons::run)
        .about("real charts and manifests give the same objects as with Helm and kubectl; the time and memory of their plan")
        .results("Add-ons")
        .time("30 min")
        .takes("[helm-4 | helm-3 | benchmark | ADD-ON | PART/ADD-ON]...")
        .example("helm-4/traefik --keep"),
    Command::campaign("zone-loss", zone_loss::FLAGS, zone_loss::run)
        .about("each of three zones is cut off while a client writes")
        .results("Zones")
        .time("15 min")
        .example("--walk"),
    Command::campaign("cloud-modules", cloud_modules::FLAGS, cloud_modules::run)
        .about("the provider for OpenTofu resumes and refuses with a user's own module; the module for GCE is planned with mocked resources")
        .time("1 min"),
    Command::campaign("many-hosts", many_hosts::FLAGS, many_hosts::run)
        .about("`cluster plan` on a hundred hosts with only an SSH server, some of them hostile")
        .time("2 min")
        .example("--hosts 20"),
    Command::campaign("conformance", conformance::FLAGS, conformance::run)
        .about("the same upstream conformance tests pass on clusters of Kubewright and kubeadm")
        .results("Conformance")
        .time("an hour with `--mode full`; 10 min more to compile the tests the first time")
        .example("--mode full"),
    Command::campaign("diagnoses", diagnoses::FLAGS, diagnoses::run)
        .about("`kubewright doctor` names faults that were made on clusters, its advice repairs them, and it finds none on healthy ones")
        .time("90 min")
        .takes("[single/ | pair/ | healthy/ | WORDS OF A NAME]...")
        .example("single/ --keep"),
    Command::campaign("downloads", downloads::FLAGS, downloads::run)
        .about("the README's lines, a bundle and `dev up` work with servers that play the official ones; the bundle needs no network")
        .time("12 min"),
    Command::campaign("bare-host", downloads::bare_host::FLAGS, downloads::bare_host::run)
        .about("the time from a bare host to a Ready node behind a slow link, beside `curl` and kubeadm")
        .results("From a bare host")
        .time("15 min"),
    Command::campaign("installation", installation::FLAGS, installation::run)
        .about("packages make plain Debian and a machine with `rpm` a cluster, and are removed; so do builds from a git URL and by the README")
        .takes("[debian-12 | debian-11 | rpm | git | clone]...")
        .example("debian-12"),
    Command::campaign("distributions", distributions::FLAGS, distributions::run)
        .about("machines with apt, with dnf and with a read-only `/usr` become nodes, and are restored")
        .takes("[debian | redhat | image]...")
        .example("redhat"),
    Command::campaign("existing-runtimes", existing_runtimes::FLAGS, existing_runtimes::run)
        .about("machines that have a container runtime already become nodes that use it")
        .takes("[containerd | image | docker | second]...")
        .example("containerd docker")
        .time("15 min"),
    Command::campaign("power-cuts", power_cuts::FLAGS, power_cuts::run)
        .about("manifests and records survive power loss")
        .time("1 min")
        .example("--cuts 10"),
    Command::campaign("virtual-machines", virtual_machines::FLAGS, virtual_machines::run)
        .about("virtual machines with their own kernel and cgroup v2 become clusters")
        .time("7 min for `short`, 90 min for `life`")
        .takes("[short | life | selinux | permissive | limits]...")
        .example("life --suite trixie"),
    Command::campaign("machine-guarantees", machine_guarantees::FLAGS, machine_guarantees::run)
        .about("test machines do what they promise"),
    Command::campaign("machine-cleanup", machine_cleanup::FLAGS, machine_cleanup::run)
        .about("a killed `up` leaves nothing behind after `down`; it compares the whole host, so run nothing beside it")
        .example("--kills 4"),
    Command::campaign("arm-32-bit", arm_32_bit::FLAGS, arm_32_bit::run)
        .about("unit tests pass on an emulated 32-bit processor"),
    Command::campaign("windows", windows::FLAGS, windows::run)
        .about("under Wine, the program for Windows prepares a machine, joins a real cluster, is upgraded, and is killed at every change")
        .takes("[build | units | life | kills | reference | flags | releases]...")
        .example("kills --command join"),
    Command::campaign("mac", mac::FLAGS, mac::run)
        .about("the program for Macs passes the type check and clippy; it is neither linked nor run"),
];

/// `cargo xtask campaign`: runs a campaign, or lists all.
pub fn run(_: &Command, line: &[String]) -> Outcome {
    dispatch(line, overview, find)
}

fn find(name: &str) -> Result<&'static Command, Error> {
    let found = CAMPAIGNS.iter().find(|campaign| campaign.name == name);
    found.ok_or_else(|| Error::UnknownCampaign { name: name.to_owned() })
}

/// Whether the usage of a campaign lists these words, of which people choose some.
#[cfg(test)]
pub fn offers(name: &str, words: &[&str]) -> bool {
    find(name).is_ok_and(|campaign| campaign.help().contains(&format!(" [{}]...\n", words.join(" | "))))
}

fn overview() -> String {
    format!(
        "Campaigns take longer than tests: they measure, or show behaviour under faults. They need root on Debian 12, and most create\n\
         clusters on this machine. Each shows:\n\n{}\n\
         `cargo xtask campaign NAME --help` shows flags and an example.\n",
        list(CAMPAIGNS)
    )
}
