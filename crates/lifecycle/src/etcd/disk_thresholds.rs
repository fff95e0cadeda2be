//! The free disk space below which this node's kubelet evicts Pods or deletes images. Drills, backups and restores write large files.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_DIR;
use host::{HostError, Observe};
use kubeadm::actions::etcd::space;
use kubeadm::actions::node::containerd;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::{self, KubeletSettings};
use serde_json::Value;

use cluster::kube::quantity::thousandths;

const NODE_SIGNAL: &str = "nodefs.available";
const IMAGE_SIGNAL: &str = "imagefs.available";
/// The kubelet's `evictionHard` for disk space, if its configuration has none.
const DEFAULT_HARD: [(&str, &str); 2] = [(NODE_SIGNAL, "10%"), (IMAGE_SIGNAL, "15%")];
const HARD: &str = "evictionHard";
const SOFT: &str = "evictionSoft";
const IMAGE_COLLECTION: &str = "imageGCHighThresholdPercent";
const DEFAULT_IMAGE_COLLECTION_PERCENT: u64 = 85;

/// A threshold of the kubelet that new files would cross.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CrossedThreshold {
    directory: PathBuf,
    /// The free bytes that would be left.
    left: u64,
    /// The free bytes that the kubelet wants.
    wanted: u64,
    threshold: Threshold,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Threshold {
    /// The field of the KubeletConfiguration.
    field: &'static str,
    /// The signal, which says on which file system the threshold applies.
    signal: &'static str,
    /// The space that must stay free: a percentage, or a quantity.
    amount: String,
}

impl CrossedThreshold {
    /// The bytes that have to become free.
    pub fn shortfall(&self) -> u64 {
        self.wanted.saturating_sub(self.left)
    }
}

impl fmt::Display for CrossedThreshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Threshold { field, signal, amount } = &self.threshold;
        let (directory, left, wanted) =
            (self.directory.display(), self.left >> 20, self.wanted.div_ceil(1 << 20));
        write!(f, "{left} MiB free in {directory}, and below {wanted} MiB the kubelet ")?;
        match *field {
            IMAGE_COLLECTION => write!(f, "deletes unused images ({field})"),
            _ => write!(f, "deletes unused images and evicts Pods ({field}, {signal}: {amount})"),
        }
    }
}

impl Threshold {
    /// The free bytes that the threshold wants on a file system of this size.
    fn bytes(&self, total: u64) -> u64 {
        let Some(percent) = self.amount.strip_suffix('%') else {
            return thousandths(&Value::from(self.amount.as_str())) / 1000;
        };
        // For the kubelet, 100% switches a threshold off, as 0% does.
        if percent == "100" {
            return 0;
        }
        (total / 100).saturating_mul(thousandths(&Value::from(percent))) / 1000
    }
}

/// The highest threshold that `bytes` more in `directory` would cross. A host without a kubelet's configuration has none.
pub(crate) fn crossed_by(
    host: &dyn Observe,
    directory: &Path,
    bytes: u64,
) -> Result<Option<CrossedThreshold>, HostError> {
    let service = KubeletService::observe(host);
    let Some(config) = load(host, &service.config())? else { return Ok(None) };
    let flag = kubelet_settings::flags(host, &service);
    let drop_ins = flag("config-dir").map_or(Ok(Vec::new()), |place| load_drop_ins(host, place.as_ref()))?;
    let root = flag("root-dir").unwrap_or_else(|| KUBELET_DIR.into());
    let has_node_files = space::share_file_system(host, directory, root.as_ref())?;
    let has_images = space::share_file_system(host, directory, &image_directory(host))?;
    let existing = space::existing(host, directory)?;
    let (free, total) = (host.free_space(&existing)?, host.total_space(&existing)?);
    let highest = thresholds(&config, &drop_ins, &flag)
        .into_iter()
        .filter(|threshold| if threshold.signal == NODE_SIGNAL { has_node_files } else { has_images })
        // Past this threshold, the kubelet deletes unused images whatever is written.
        .filter(|threshold| threshold.field != IMAGE_COLLECTION || free >= threshold.bytes(total))
        .max_by_key(|threshold| threshold.bytes(total));
    let crossed = highest.map(|threshold| CrossedThreshold {
        directory: directory.into(),
        left: free.saturating_sub(bytes),
        wanted: threshold.bytes(total),
        threshold,
    });
    Ok(crossed.filter(|crossed| crossed.left < crossed.wanted))
}

/// The thresholds in force. Drop-ins override single signals of the file, and a flag replaces a whole field.
fn thresholds(config: &Value, drop_ins: &[Value], flag: &dyn Fn(&str) -> Option<String>) -> Vec<Threshold> {
    let documents = || [config].into_iter().chain(drop_ins);
    let flagged = flag("image-gc-high-threshold").and_then(|percent| percent.parse().ok());
    let used_percent = flagged
        .or_else(|| documents().filter_map(|document| document[IMAGE_COLLECTION].as_u64()).next_back())
        .unwrap_or(DEFAULT_IMAGE_COLLECTION_PERCENT);
    let amount = format!("{}%", 100_u64.saturating_sub(used_percent));
    let mut found = vec![Threshold { field: IMAGE_COLLECTION, signal: IMAGE_SIGNAL, amount }];
    // A file that sets any signal has no default for the others, unless it asks for them.
    let has_defaults = config[HARD].is_null() || config["mergeDefaultEvictionSettings"] == true;
    for (field, flag_name) in [(SOFT, "eviction-soft"), (HARD, "eviction-hard")] {
        let flagged = flag(flag_name);
        let amounts: BTreeMap<&str, &str> = match &flagged {
            Some(list) => list.split(',').filter_map(|entry| entry.trim().split_once('<')).collect(),
            None => {
                let defaults = DEFAULT_HARD.into_iter().filter(|_| field == HARD && has_defaults);
                let written = documents().filter_map(|document| document[field].as_object()).flatten();
                let written =
                    written.map(|(signal, amount)| (signal.as_str(), amount.as_str().unwrap_or("0")));
                defaults.chain(written).collect()
            }
        };
        for signal in [IMAGE_SIGNAL, NODE_SIGNAL] {
            found.extend(amounts.get(signal).map(|amount| Threshold {
                field,
                signal,
                amount: (*amount).into(),
            }));
        }
    }
    found
}

/// A file that is no YAML has no settings, so the defaults count.
fn load(host: &dyn Observe, path: &Path) -> Result<Option<Value>, HostError> {
    let parse = |content: Vec<u8>| {
        yaml::parse(&host::text::lossy(&content)).map(|document| document.root.to_json()).unwrap_or_default()
    };
    Ok(host.read(path)?.map(parse))
}

/// The kubelet's drop-ins, in the order in which it applies them.
fn load_drop_ins(host: &dyn Observe, directory: &Path) -> Result<Vec<Value>, HostError> {
    let paths = host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
    let drop_ins = paths.filter(|path| path.extension().is_some_and(|extension| extension == "conf"));
    drop_ins.filter_map(|path| load(host, &path).transpose()).collect()
}

/// Where the container runtime keeps its images.
fn image_directory(host: &dyn Observe) -> PathBuf {
    if KubeletSettings::observe(host).cri_socket(host).contains("crio") {
        return "/var/lib/containers/storage".into();
    }
    containerd::data_directory(host).unwrap_or_else(|| "/var/lib/containerd".into())
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::KUBELET_CONFIG;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const STATE: &str = "/var/lib/kubewright";
    const DEFAULTS: &str = "kind: KubeletConfiguration";

    /// A node with one disk of 100 GiB, of which 30 are free.
    fn node(config: &str) -> FakeHost {
        let mut host = FakeHost::ready();
        host.file(KUBELET_CONFIG, config).directory(STATE).directory("/var/lib/containerd");
        (host.mounts, host.total_space, host.free_space) = (vec![("/", "ext4")], 100 << 30, 30 << 30);
        host
    }

    /// The GiB that the kubelet wants, if `gibibytes` more cross a threshold.
    fn wanted(host: &FakeHost, gibibytes: u64) -> Option<u64> {
        crossed_by(host, Path::new(STATE), gibibytes << 30).unwrap().map(|crossed| crossed.wanted >> 30)
    }

    #[test]
    fn the_default_thresholds_apply_on_their_own_file_systems() {
        let mut host = node(DEFAULTS);
        assert_eq!([wanted(&host, 15), wanted(&host, 16)], [None, Some(15)]);
        assert_eq!(
            crossed_by(&host, Path::new(STATE), 16 << 30).unwrap().unwrap().to_string(),
            "14336 MiB free in /var/lib/kubewright, and below 15360 MiB the kubelet deletes unused images and evicts Pods \
             (evictionHard, imagefs.available: 15%)"
        );
        host.mounts.push(("/var/lib/containerd", "ext4"));
        assert_eq!([wanted(&host, 20), wanted(&host, 21)], [None, Some(10)]);
        host.mounts.push((STATE, "ext4"));
        assert_eq!(wanted(&host, 30), None);
        assert_eq!(wanted(&FakeHost::ready(), 1 << 20), None);
    }

    #[test]
    fn the_thresholds_are_those_of_the_configuration() {
        let check = |fields: &str, expected| {
            assert_eq!(
                wanted(&node(&format!("{{{IMAGE_COLLECTION}: 100, {fields}}}")), 30),
                expected,
                "{fields}"
            );
        };
        check("evictionHard: {nodefs.available: 2Gi}", Some(2));
        check("evictionHard: {memory.available: 1Gi}", None);
        check("evictionHard: {nodefs.available: 100%, imagefs.available: 0%}", None);
        check("evictionHard: {nodefs.available: 2Gi}, mergeDefaultEvictionSettings: true", Some(15));
        check("evictionSoft: {nodefs.available: 20.5%}", Some(20));
        assert_eq!(wanted(&node("{imageGCHighThresholdPercent: 75}"), 6), Some(25));
    }

    #[test]
    fn a_disk_that_is_past_the_collection_of_images_has_only_the_thresholds_of_eviction() {
        let mut host = node("evictionHard: {nodefs.available: 5%}");
        host.free_space = 14 << 30;
        assert_eq!([wanted(&host, 9), wanted(&host, 10)], [None, Some(5)]);
        host.free_space = 4 << 30;
        assert_eq!(wanted(&host, 0), Some(5));
    }

    #[test]
    fn drop_ins_override_the_file_and_flags_override_both() {
        let mut host = node(DEFAULTS);
        host.file("/etc/kubelet.d/10.conf", "evictionHard: {nodefs.available: 40%}");
        host.file("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--config-dir=/etc/kubelet.d\n");
        assert_eq!(wanted(&host, 0), Some(40));
        let flags = "--config-dir=/etc/kubelet.d --eviction-hard=memory.available<1Gi,nodefs.available<50Gi";
        host.file("/etc/default/kubelet", format!("KUBELET_EXTRA_ARGS={flags}\n"));
        assert_eq!(wanted(&host, 0), Some(50));
    }
}
