//! Points the units of an earlier release at this release's binary.
//!
//! The first release made units run its binary from wherever the user had started it, even from `/tmp`.

use std::path::Path;

use host::action::Action;
use host::files::FileSpec;
use host::{Host, HostError};

use super::{DIRECTORY, program};
use crate::situation::OWN_UNITS;

/// Points units at this binary if theirs can be changed by users other than root, or is a copy of an earlier release. Their
/// arguments are kept.
pub fn renew(host: &dyn Host) -> Result<(), HostError> {
    let (mut is_changed, mut installed) = (false, None);
    for (name, command) in OWN_UNITS.iter().filter_map(|unit| Some((unit.name, unit.command?))) {
        let path = Path::new(DIRECTORY).join(format!("{name}.service"));
        let Some(content) = host.read(&path)? else { continue };
        let text = host::text::lossy(&content);
        let Some(former) = program_of(&text, command) else { continue };
        if program::stays(host, Path::new(former))? {
            continue;
        }
        let program = installed.take().map_or_else(|| program::install(host), Ok)?;
        let program = &*installed.insert(program);
        if program != Path::new(former) {
            let [former, program] =
                [former, &program.to_string_lossy()].map(|program| format!("=@{program} kubewright "));
            let content = host::text::edit(&content, |part| part.replace(&former, &program));
            host.write_file(&FileSpec::new(&path, 0o644, &content))?;
            is_changed = true;
        }
    }
    if is_changed {
        host.act(Action::ReloadUnits)?;
    }
    // No unit may need the copy any more.
    program::forget(host)
}

/// The binary of a unit, if the unit runs this command.
fn program_of<'a>(text: &'a str, command: &str) -> Option<&'a str> {
    let started = text.lines().find_map(|line| line.strip_prefix("ExecStart=@"))?;
    started.split_once(&format!(" kubewright {command}")).map(|(program, _)| program)
}

#[cfg(test)]
mod tests {
    use host::Observe;

    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    /// The text that the first release wrote.
    fn unit(program: &str, words: &str) -> String {
        format!(
            "[Unit]\nDescription=Does it\n\n[Service]\nType=oneshot\nExecStart=@{program} kubewright {words}\n"
        )
    }

    #[test]
    fn units_of_the_first_release_run_what_only_root_can_change() {
        const COPY: &str = "/usr/local/libexec/kubewright/bin/kubewright";
        const APPROVE: &str = "certs kubelet-serving approve";
        const SAVE: &str = r#"etcd snapshot save --directory "/srv/my 100%%" --keep 28"#;
        let check = |name: &str, words: &str, former: &str, started: &str, expected: &str| {
            let path = format!("{DIRECTORY}/{name}");
            let mut machine = FakeHost::ready();
            machine
                .directory("/usr/local/lib")
                .file("/usr/bin/kubewright", "this release")
                .file("/tmp/kubewright", "this release")
                .file(COPY, "an earlier release")
                .link("/proc/self/exe", started)
                .file(&path, unit(former, words));
            let host = Overlay::over(&machine);
            renew(&host).unwrap();
            let found = String::from_utf8(host.read(Path::new(&path)).unwrap().unwrap()).unwrap();
            assert_eq!(found, unit(expected, words));
            let copy = host.read(Path::new(COPY)).unwrap();
            assert_eq!(copy.as_deref(), (expected == COPY).then_some(&b"this release"[..]), "{former}");
        };
        let installed = "/usr/bin/kubewright";
        let approver = "kubewright-approver.service";
        check(approver, APPROVE, "/tmp/kubewright", installed, installed);
        check(approver, APPROVE, "/tmp/kubewright", "/tmp/kubewright", COPY);
        check(approver, APPROVE, "/root/my tools/kubewright", installed, installed);
        check(approver, APPROVE, COPY, installed, installed);
        check(approver, APPROVE, COPY, "/tmp/kubewright", COPY);
        check(approver, APPROVE, installed, "/tmp/kubewright", installed);
        check("kubewright-doctor.service", "doctor notify /usr/local/bin/page", COPY, installed, installed);
        check("kubewright-etcd-backup.service", "etcd snapshot send --if-due", COPY, installed, installed);
        check("kubewright-etcd-drill.service", "etcd drill --if-due", COPY, "/tmp/kubewright", COPY);
        check("kubewright-etcd-snapshot.service", SAVE, "/tmp/kubewright", installed, installed);
        check(
            "kubewright-endpoint-refresh.service",
            "endpoint proxy refresh",
            "/tmp/kubewright",
            installed,
            installed,
        );
        // A unit that runs another command is not Kubewright's.
        check(
            "kubewright-approver.service",
            "certs renew all",
            "/tmp/kubewright",
            installed,
            "/tmp/kubewright",
        );
        check("kubewright-mine.service", APPROVE, "/tmp/kubewright", installed, "/tmp/kubewright");
    }
}
