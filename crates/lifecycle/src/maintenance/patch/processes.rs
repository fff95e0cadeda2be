//! The processes of the host, their systemd units, and the replaced files whose code they still run.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use host::{HostError, Observe};

/// The ID of systemd.
pub(super) const FIRST_PROCESS: u32 = 1;
/// The unit of a process that is in no other.
const ROOT_UNIT: &str = "-.slice";
/// The kernel appends this to the path of a mapped file that was deleted or replaced.
const DELETED: &str = " (deleted)";
/// Only packages write here. A new library may have another name, so each deleted file counts.
const PACKAGE_DIRECTORIES: [&str; 6] = ["/usr", "/lib", "/lib32", "/lib64", "/bin", "/sbin"];
/// Programs create and delete code of their own here.
const TEMPORARY_DIRECTORIES: [&str; 4] = ["/dev", "/run", "/tmp", "/var/tmp"];

/// A process that runs in no container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct HostProcess {
    pub id: u32,
    pub parent: u32,
    pub name: String,
    /// Empty if it is not known.
    pub program: String,
    pub unit: String,
    /// The replaced programs and libraries that the process maps; `None` if that cannot be read.
    pub replaced: Option<BTreeSet<PathBuf>>,
}

/// Lists the processes of the host. One that ends meanwhile is left out.
pub(super) fn observe(host: &dyn Observe) -> Result<Vec<HostProcess>, HostError> {
    let all = Path::new("/proc");
    let names = host.list(all)?.ok_or_else(|| HostError::file("list", all, ErrorKind::NotFound))?;
    let text = |id: u32, file: &str| {
        let content = host.read(&all.join(format!("{id}/{file}"))).ok()??;
        Some(host::text::lossy(&content))
    };
    let link = |id: u32, file: &str| host.read_link(&all.join(format!("{id}/{file}"))).ok();
    let (first_cgroups, first_namespace) =
        (text(FIRST_PROCESS, "cgroup").unwrap_or_default(), link(FIRST_PROCESS, "ns/pid"));
    // If the host is a container itself, its units may lie below the root of the cgroups.
    let root = cgroup(&first_cgroups).strip_suffix("/init.scope").unwrap_or_default();
    let process = |id: u32| {
        let cgroups = text(id, "cgroup").unwrap_or_default();
        let path = cgroup(&cgroups).strip_prefix(root).unwrap_or(cgroup(&cgroups));
        let namespaces = link(id, "ns/pid").zip(first_namespace.as_ref());
        if path.split('/').any(is_container) || namespaces.is_some_and(|(own, first)| own != *first) {
            return None;
        }
        let (status, maps) = (text(id, "status").unwrap_or_default(), text(id, "maps"));
        if maps.is_none() && matches!(host.info(&all.join(id.to_string())), Ok(None)) {
            return None;
        }
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let program = link(id, "exe").unwrap_or_default();
        let unit = path.split('/').find(|name| !name.is_empty() && !name.ends_with(".slice"));
        Some(HostProcess {
            id,
            parent: field("PPid:").and_then(|parent| parent.parse().ok()).unwrap_or_default(),
            // Each user chooses the names of their processes.
            name: field("Name:").unwrap_or_default().replace(char::is_control, "?"),
            program: program.to_string_lossy().trim_end_matches(DELETED).into(),
            unit: unit.unwrap_or(ROOT_UNIT).into(),
            replaced: maps.map(|maps| replaced_files(host, &maps)),
        })
    };
    let ids: BTreeSet<u32> = names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect();
    Ok(ids.into_iter().filter_map(process).collect())
}

/// The ID of this process.
pub(super) fn own_id(host: &dyn Observe) -> Option<u32> {
    host.read_link(Path::new("/proc/self")).ok()?.to_str()?.parse().ok()
}

/// The path of a process in systemd's hierarchy, with cgroup v1 or v2.
fn cgroup(cgroups: &str) -> &str {
    let of_version_1 = cgroups.lines().find_map(|line| Some(line.split_once(":name=systemd:")?.1));
    of_version_1.or_else(|| cgroups.lines().find_map(|line| line.strip_prefix("0::"))).unwrap_or_default()
}

/// Whether a cgroup holds containers. They may share the process IDs of the host, as with `hostPID`.
fn is_container(cgroup: &str) -> bool {
    let is_scope_of = |engine: &&str| cgroup.starts_with(*engine) && cgroup.ends_with(".scope");
    cgroup.starts_with("kubepods")
        || cgroup == "docker"
        || ["cri-containerd-", "crio-", "docker-", "libpod-"].iter().any(is_scope_of)
}

/// A line of `maps` has the addresses, the permissions, the offset, the device, the inode and the path.
fn replaced_files(host: &dyn Observe, maps: &str) -> BTreeSet<PathBuf> {
    let deleted_code = maps.lines().filter_map(|line| {
        let mut fields = line.strip_suffix(DELETED)?.splitn(6, ' ');
        fields.nth(1).filter(|permissions| permissions.contains('x'))?;
        Some(Path::new(fields.nth(3)?.trim_start()))
    });
    let is_replaced = |path: &&Path| {
        let is_in = |directories: &[&str]| directories.iter().any(|directory| path.starts_with(directory));
        let has_successor = || !matches!(host.failed_reads().during(|| host.info(path)).0, Ok(None));
        is_in(&PACKAGE_DIRECTORIES) || (!is_in(&TEMPORARY_DIRECTORIES) && has_successor())
    };
    deleted_code.filter(is_replaced).map(Into::into).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    pub const LIBRARY: &str = "/usr/lib/x86_64-linux-gnu/libssl.so.3";

    /// Adds a process whose parent is systemd. It maps the code of these deleted files.
    pub fn add_process(host: &mut FakeHost, id: u32, name: &str, cgroup: &str, deleted: &[&str]) {
        let line = |path: &&str| {
            format!("7f7aa0ea0000-7f7aa0ff6000 r-xp 00026000 fe:00 3262      {path}{DELETED}\n")
        };
        let current = "7f7aa1070000-7f7aa1096000 r-xp 00001000 fe:00 325835     /usr/lib/ld.so.2\n";
        host.file(&format!("/proc/{id}/maps"), deleted.iter().map(line).collect::<String>() + current)
            .file(&format!("/proc/{id}/status"), format!("Name:\t{name}\nPid:\t{id}\nPPid:\t1\n"))
            .file(&format!("/proc/{id}/cgroup"), format!("0::{cgroup}\n"))
            .link(&format!("/proc/{id}/exe"), &format!("/usr/bin/{name}"))
            .link(&format!("/proc/{id}/ns/pid"), "pid:[4026531836]");
    }

    fn units(host: &FakeHost) -> Vec<String> {
        observe(host).unwrap().into_iter().map(|it| format!("{} {}", it.id, it.unit)).collect()
    }

    #[test]
    fn only_code_that_an_update_has_replaced_counts() {
        let replaced = [LIBRARY, "/lib64/libz.so.1.2.11;6553f0a1", "/opt/an agent/libagent.so"];
        let own = ["/memfd:doublemapper", "/dev/zero", "/tmp/jna1.tmp", "/SYSV00000000", "/opt/unpacked.so"];
        let mut host = FakeHost::ready();
        host.file("/opt/an agent/libagent.so", "").file("/dev/zero", "");
        add_process(&mut host, 7, "agent", "/system.slice/agent.service", &[&replaced[..], &own].concat());
        add_process(&mut host, 8, "cron", "/system.slice/cron.service", &[]);
        host.file(
            "/proc/8/maps",
            "7f00-7f10 r--p 00000000 fe:00 12 /usr/lib/locale/locale-archive (deleted)\n",
        );
        let found: Vec<_> = observe(&host).unwrap().into_iter().map(|it| it.replaced.unwrap()).collect();
        assert_eq!(found, [replaced.map(PathBuf::from).into(), BTreeSet::new()]);
    }

    #[test]
    fn processes_in_containers_are_not_those_of_the_host() {
        let mut host = FakeHost::ready();
        let cgroups = [
            "/init.scope",
            "/kubepods.slice/kubepods-pod1.slice/cri-containerd-5.scope",
            "/kubepods/burstable/pod1/5",
            "/system.slice/containerd.service/kubepods-pod1.slice:cri-containerd:5",
            "/system.slice/docker-5.scope",
            "/system.slice/docker-registry.service",
            "/lxc.payload.a/system.slice/ssh.service",
            "/system.slice/systemd-udevd.service/udev",
            "/",
        ];
        for (id, cgroup) in (1..).zip(cgroups) {
            add_process(&mut host, id, "any", cgroup, &[LIBRARY]);
        }
        host.link("/proc/7/ns/pid", "pid:[4026532999]");
        let expected = ["1 init.scope", "6 docker-registry.service", "8 systemd-udevd.service", "9 -.slice"];
        assert_eq!(units(&host), expected);
    }

    #[test]
    fn units_are_found_with_cgroup_v1_and_below_another_root() {
        let mut host = FakeHost::ready();
        add_process(&mut host, 1, "systemd", "/docker/5/init.scope", &[]);
        add_process(&mut host, 2, "cron", "/", &[]);
        host.file("/proc/2/cgroup", "2:cpu:/\n1:name=systemd:/docker/5/system.slice/cron.service\n0::/\n");
        assert_eq!(units(&host), ["1 init.scope", "2 cron.service"]);
    }
}
