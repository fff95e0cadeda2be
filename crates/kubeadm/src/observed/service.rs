//! How a service is started, as systemd and its process tell. Installers differ in units, paths and files.
//!
//! A bundle replaces only units whose text a release has written (`actions/bundled/released`). Keep the former text there when you
//! change a unit.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use host::service::Query;
use host::{HostError, Observe};

use crate::context::environment_file::variables;
use crate::context::http_proxy;

/// A service that systemd has loaded. It has no `Debug`, because its environment may hold secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// The unit file, without its drop-ins.
    pub unit: PathBuf,
    /// The drop-ins of the unit.
    pub drop_ins: Vec<PathBuf>,
    /// How much the service is protected from the out-of-memory killer, from 0 down to -1000.
    pub oom_score: Option<i32>,
    /// The soft limit of open files of the next start.
    pub open_files: Option<u64>,
    /// The files that the environment comes from, also missing ones.
    pub environment_files: Vec<PathBuf>,
    /// The environment of the next start.
    pub environment: BTreeMap<String, String>,
    /// The command line of the next start.
    pub planned: Vec<String>,
    /// The command line of the main process; empty if there is none.
    pub running: Vec<String>,
    /// The program of the main process. The kernel changes this path once the file is replaced.
    pub executable: Option<PathBuf>,
    /// The directory of the main process in `/proc`.
    pub process: Option<PathBuf>,
    /// The variables that the unit sets itself, and not through a file.
    pub unit_environment: BTreeMap<String, String>,
}

impl Service {
    /// Returns `None` if there is no such service, or no systemd.
    pub fn observe(host: &dyn Observe, name: &str) -> Option<Self> {
        let answer = host.query(Query::ServiceUnit(name)).ok()?.stdout;
        let property = |name: &'static str| {
            answer.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='))
        };
        let text = |path: &Path| host::text::lossy(&host.read(path).ok().flatten().unwrap_or_default());
        property("LoadState").find(|state| *state == "loaded")?;
        let environment_files: Vec<PathBuf> =
            property("EnvironmentFiles").filter_map(|it| Some(it.rsplit_once(" (")?.0.into())).collect();
        let unit_environment: BTreeMap<String, String> = property("Environment")
            .filter_map(shlex::split)
            .flatten()
            .filter_map(|it| it.split_once('=').map(|(name, value)| (name.into(), value.into())))
            .collect();
        let mut environment = unit_environment.clone();
        environment.extend(environment_files.iter().flat_map(|path| variables(&text(path))));
        let command =
            property("ExecStart").flat_map(|it| it.split(" ; ")).find_map(|it| it.strip_prefix("argv[]="));
        let directory = property("MainPID").find(|id| *id != "0").map(|id| Path::new("/proc").join(id));
        let process = directory.as_ref().map(|it| text(&it.join("cmdline")));
        Some(Self {
            executable: directory.as_ref().and_then(|it| host.read_link(&it.join("exe")).ok()),
            process: directory,
            unit: property("FragmentPath").collect(),
            drop_ins: property("DropInPaths").filter_map(shlex::split).flatten().map(Into::into).collect(),
            oom_score: property("OOMScoreAdjust").find_map(|score| score.parse().ok()),
            open_files: property("LimitNOFILESoft").find_map(|limit| limit.parse().ok()),
            planned: command
                .unwrap_or_default()
                .split_whitespace()
                .flat_map(|word| expand(word, &environment))
                .collect(),
            running: process.unwrap_or_default().split_terminator('\0').map(str::to_owned).collect(),
            environment_files,
            environment,
            unit_environment,
        })
    }

    /// The command line of the process, which shows what a wrapper has made of it, or else that of the next start.
    pub fn words(&self) -> &[String] {
        if self.running.is_empty() { &self.planned } else { &self.running }
    }

    /// The last value of a flag, under any of its names.
    pub fn flag(&self, names: &[&str]) -> Option<&str> {
        value(self.words(), names)
    }

    /// Whether the unit gives the service an HTTP proxy other than the one that Kubewright has stored.
    pub fn has_own_proxy(&self, host: &dyn Observe) -> Result<bool, HostError> {
        let mut own: Vec<_> = self.unit_environment.clone().into_iter().collect();
        for path in self.environment_files.iter().filter(|path| *path != Path::new(http_proxy::STORED)) {
            own.extend(http_proxy::of_file(host, path)?);
        }
        Ok(http_proxy::names_proxy(&own))
    }

    /// The path of the program, if it has this name.
    pub fn program(&self, name: &str) -> Option<&Path> {
        let mut programs = self.planned.first().into_iter().chain(self.running.first()).map(Path::new);
        programs.find(|path| path.is_absolute() && path.ends_with(name))
    }
}

/// Whether this process belongs to a unit.
pub fn is_self(host: &dyn Observe, unit: &str) -> bool {
    is_of_unit(&own_cgroups(host), unit)
}

/// Whether this process belongs to one of the services that Kubewright installs, such as that of a timer.
pub fn is_in_own_unit(host: &dyn Observe) -> bool {
    let is_own = |unit: &str| unit.starts_with("kubewright-") && unit.ends_with(".service");
    own_cgroups(host).lines().filter_map(|line| line.rsplit('/').next()).any(is_own)
}

fn own_cgroups(host: &dyn Observe) -> String {
    host::text::lossy(&host.read(Path::new("/proc/self/cgroup")).ok().flatten().unwrap_or_default())
}

/// Whether a process belongs to a unit, given its cgroups as lines of `number:controllers:path`.
pub(crate) fn is_of_unit(cgroups: &str, unit: &str) -> bool {
    let mut paths = cgroups.lines().filter_map(|line| line.splitn(3, ':').nth(2));
    paths.any(|path| Path::new(path).components().any(|part| part == Component::Normal(unit.as_ref())))
}

/// The last value of a flag in a command line, under any of its names.
pub(crate) fn value<'a>(words: &'a [String], names: &[&str]) -> Option<&'a str> {
    let value = |(index, word): (usize, &'a String)| match word.split_once('=') {
        Some((name, value)) => names.contains(&name).then_some(value),
        None => names.contains(&word.as_str()).then(|| words.get(index + 1).map(String::as_str))?,
    };
    words.iter().enumerate().filter_map(value).next_back()
}

/// `$NAME` becomes any number of words, and `${NAME}` a part of one: see "Command lines" in systemd.service(5).
fn expand(word: &str, environment: &BTreeMap<String, String>) -> Vec<String> {
    let value = |name: &str| environment.get(name).map_or("", String::as_str);
    if let Some(name) = word.strip_prefix('$').filter(|name| !name.starts_with('{')) {
        return shlex::split(value(name)).unwrap_or_default();
    }
    let mut parts = word.split("${");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    expanded
        .extend(parts.filter_map(|part| part.split_once('}')).flat_map(|(name, rest)| [value(name), rest]));
    vec![expanded]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_stopped_service_is_read_from_its_unit() {
        let mut host = FakeHost::ready();
        let properties =
            "Environment=\"A=--v=2 --name 'a b'\" B=old\nEnvironmentFiles=/env (ignore_errors=yes)";
        host.unit("kubelet", "/opt/kubelet $A $UNSET $B --root=${C}/x", properties);
        host.file("/env", "# C=no\r\nB=\"--config=/a \\\r\n-c\r\n/b\"\r\nC = /srv\r\n");
        let service = Service::observe(&host, "kubelet").unwrap();
        assert_eq!(
            service.words(),
            ["/opt/kubelet", "--v=2", "--name", "a b", "--config=/a", "-c", "/b", "--root=/srv/x"]
        );
        assert_eq!(service.flag(&["--config", "-c"]), Some("/b"));
        assert!(Service::observe(&host, "docker").is_none());
    }

    #[test]
    fn only_the_services_of_kubewright_are_its_own() {
        let is_own =
            |path: &str| is_in_own_unit(FakeHost::ready().file("/proc/self/cgroup", format!("0::{path}\n")));
        assert!(is_own("/system.slice/kubewright-etcd-snapshot.service"));
        assert!(!is_own("/system.slice/ssh.service"));
        assert!(!is_own("/kubewright-dev.service/user.slice/session-1.scope"));
    }

    #[test]
    fn the_process_shows_what_a_wrapper_starts() {
        let mut host = FakeHost::ready();
        host.unit("kubelet", "/opt/wrapper", "MainPID=812")
            .file("/proc/812/cmdline", "/srv/kubelet\0--config=/a\0");
        let service = Service::observe(&host, "kubelet").unwrap();
        assert_eq!(
            (service.program("kubelet"), service.flag(&["--config"])),
            (Some("/srv/kubelet".as_ref()), Some("/a"))
        );
    }
}
