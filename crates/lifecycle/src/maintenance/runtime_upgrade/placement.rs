//! Decides where a new containerd goes. It replaces one that was unpacked from an archive. The files of a package or of a
//! read-only system stay, and a copy of their unit starts the new program.

use std::path::{Path, PathBuf};

use host::commands::DEFAULT_SEARCH_PATH;
use host::{Observe, text};
use kubeadm::actions::bundled::layout::{APART, LOCAL_PROGRAMS, search_path};
use kubeadm::actions::host::kept_file::KeptFile;
use kubeadm::actions::node::containerd::open_files;
use kubeadm::actions::unit;
use kubeadm::observed::containerd::{NAME, is_of_distribution};
use kubeadm::observed::service::Service;

use super::RuntimeError;
use super::switch::WantedFile;

/// The places of the new programs.
pub(super) struct Placement {
    /// The directory of containerd, its shim and `ctr`.
    pub directory: PathBuf,
    /// The runc that containerd finds now.
    pub present_runc: Option<PathBuf>,
    /// The place of a new runc.
    pub runc: PathBuf,
    /// The units and drop-ins that make the service start the new program, with enough open files for Pods.
    pub units: Vec<WantedFile>,
}

impl Placement {
    /// `program` is the containerd that the service starts now.
    pub fn choose(host: &dyn Observe, service: &Service, program: &Path) -> Result<Self, RuntimeError> {
        let is_free = |file: &Path| {
            Ok::<_, RuntimeError>(
                !is_of_distribution(file) && !host.is_read_only(file.parent().unwrap_or(file))?,
            )
        };
        let search = service.environment.get("PATH").map_or(DEFAULT_SEARCH_PATH, String::as_str);
        let found =
            |name: &str| search.split(':').map(|it| Path::new(it).join(name)).find(|it| host.exists(it));
        let present_runc = found("runc");
        let (directory, mut units) = if is_free(program)? {
            (program.parent().unwrap_or(program).to_owned(), Vec::new())
        } else {
            let directory =
                Path::new(if host.is_read_only(Path::new("/usr/local"))? { APART } else { LOCAL_PROGRAMS });
            (directory.to_owned(), units(host, service, program, directory)?)
        };
        let limit = open_files::missing_drop_in(host, Some(service))?;
        units.extend(limit.map(|(path, content)| (path, Some(KeptFile::new(0o644, content)))));
        let runc = match &present_runc {
            Some(path) if is_free(path)? => path.clone(),
            _ => directory.join("runc"),
        };
        Ok(Self { directory, present_runc, runc, units })
    }
}

/// Copies of the unit, and of each drop-in that names the program, which start containerd from `directory`. All other
/// settings stay, also if the package changes.
fn units(
    host: &dyn Observe,
    service: &Service,
    program: &Path,
    directory: &Path,
) -> Result<Vec<WantedFile>, RuntimeError> {
    let (former, new) = (program.display().to_string(), directory.join(NAME).display().to_string());
    let mut wanted = Vec::new();
    let mut is_redirected = false;
    for path in [&service.unit].into_iter().chain(&service.drop_ins) {
        let content = host.read(path)?.unwrap_or_default();
        let line = |line: &str| {
            if line.trim_start().starts_with("ExecStart") {
                line.replacen(&former, &new, 1)
            } else {
                line.into()
            }
        };
        let mut edited = text::edit(&content, |part| part.split_inclusive('\n').map(line).collect());
        is_redirected |= edited != content;
        let place = if *path == service.unit {
            // containerd finds its shim and runc by its search path.
            if directory != Path::new(LOCAL_PROGRAMS) {
                let section = format!("[Service]\n{}\n", search_path(directory));
                edited = text::edit(&edited, |part| part.replacen("[Service]\n", &section, 1));
            }
            format!("{NAME}.service").into()
        } else if edited != content {
            Path::new(&format!("{NAME}.service.d")).join(path.file_name().unwrap_or_default())
        } else {
            continue;
        };
        let place = Path::new(unit::DIRECTORY).join::<PathBuf>(place);
        // A unit that is replaced keeps its mode and its owner.
        let original = KeptFile::observe(host, if host.try_exists(&place)? { &place } else { path })?;
        let mut file = KeptFile::new(original.as_ref().map_or(0o644, |it| it.mode), edited);
        file.owner = original.and_then(|it| it.owner);
        wanted.push((place, Some(file)));
    }
    if !is_redirected {
        let reason = format!("no line ExecStart of {} names {former}", service.unit.display());
        return Err(RuntimeError::refused(
            reason,
            "upgrade containerd with the installer that has written this unit",
        ));
    }
    Ok(wanted)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    fn placed(program: &str, runc: &str) -> (String, String, Vec<(String, String)>) {
        let mut host = FakeHost::ready();
        let drop_ins = ["/run/d/a.conf", "/run/d/b.conf"];
        let unit = "/lib/systemd/system/containerd.service";
        host.file(runc, "")
            .file(unit, format!("[Service]\nExecStart={program}\nLimitNOFILE=7\n"))
            .file(drop_ins[0], "[Service]\nEnvironment=A=b\n")
            .file(drop_ins[1], format!("[Service]\nExecStart=\nExecStart={program} -l debug\n"));
        let service =
            Service { unit: unit.into(), drop_ins: drop_ins.map(Into::into).into(), ..Service::default() };
        let found = Placement::choose(&host, &service, Path::new(program)).unwrap();
        let text = |(path, file): WantedFile| {
            (path.display().to_string(), String::from_utf8(file.unwrap().content().to_vec()).unwrap())
        };
        (
            found.directory.display().to_string(),
            found.runc.display().to_string(),
            found.units.into_iter().map(text).collect(),
        )
    }

    #[test]
    fn the_files_of_a_package_stay_and_others_are_replaced() {
        let (directory, runc, units) = placed("/usr/bin/containerd", "/usr/sbin/runc");
        assert_eq!((directory.as_str(), runc.as_str()), (LOCAL_PROGRAMS, "/usr/local/bin/runc"));
        let expected = [
            (
                "/etc/systemd/system/containerd.service",
                "[Service]\nExecStart=/usr/local/bin/containerd\nLimitNOFILE=7\n",
            ),
            (
                "/etc/systemd/system/containerd.service.d/b.conf",
                "[Service]\nExecStart=\nExecStart=/usr/local/bin/containerd -l debug\n",
            ),
        ];
        assert_eq!(units, expected.map(|(path, text)| (path.to_owned(), text.to_owned())));
        let unpacked = placed("/usr/local/bin/containerd", "/usr/local/sbin/runc");
        assert_eq!(unpacked, (LOCAL_PROGRAMS.into(), "/usr/local/sbin/runc".into(), Vec::new()));
    }

    #[test]
    fn a_unit_without_a_limit_of_open_files_gets_one_and_other_drop_ins_are_left_alone() {
        let mut host = FakeHost::ready();
        let (unit, drop_in) =
            ("/lib/systemd/system/containerd.service", "/etc/systemd/system/containerd.service.d/a.conf");
        host.file(unit, "[Service]\nExecStart=/usr/bin/containerd\n")
            .file(drop_in, "[Service]\nEnvironment=A=b\n");
        let service = Service {
            unit: unit.into(),
            drop_ins: vec![drop_in.into()],
            open_files: Some(1024),
            ..Service::default()
        };
        let placement = Placement::choose(&host, &service, Path::new("/usr/bin/containerd")).unwrap();
        let paths: Vec<_> =
            placement.units.iter().map(|(path, _)| path.strip_prefix(unit::DIRECTORY).unwrap()).collect();
        assert_eq!(paths, ["containerd.service", "containerd.service.d/00-open-files.conf"].map(Path::new));
    }
}
