//! `node prepare` on Windows.

use std::path::Path;

use lifecycle::machine::prepare::windows::prepare;
use lifecycle::machine::prepare::{Preparation, PrepareOutcome};
use serde_json::json;

use super::prepare::{NOTHING_CHANGED, obstacle_lines, of_obstacle, usage};
use crate::cli::{Flags, names};
use crate::commands::{Command, Failure, bundle, wait};

/// The flags that choose a source other than a bundle, or that change something which only Linux has.
const OF_LINUX: [&str; 21] = [
    names::BIN_DIR.text(),
    names::CRICTL.text(),
    names::HTTP_PROXY.text(),
    names::HTTP_PROXY_PASSWORD_FILE.text(),
    names::IPTABLES.text(),
    names::IPV6.text(),
    names::KUBERNETES_VERSION.text(),
    names::MIRROR.text(),
    names::NO_PROXY.text(),
    names::PACKAGES.text(),
    names::PINS.text(),
    names::POD_RANGE.text(),
    names::REGISTRIES.text(),
    names::REPOSITORY.text(),
    names::REPOSITORY_KEY.text(),
    names::REPOSITORY_LOGIN_FILE.text(),
    names::ROUTE.text(),
    names::SELINUX.text(),
    names::SERVICE_CIDR.text(),
    names::SIGNATURES.text(),
    names::TRUSTED_ROOT.text(),
];

/// Prepares this machine and prints the result. The report has the same fields as on Linux.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let (path, pin) = (bundle_path(flags)?, bundle::pin(flags)?);
    let PrepareOutcome { preparation, obstacles } =
        wait(prepare(command.context, path, &pin, flags.bool(names::DRY_RUN)))?
            .map_err(|e| Failure::of(&e))?;
    let left: Vec<_> = obstacles.iter().map(of_obstacle).collect();
    let advice = |otherwise: &str| match obstacles.as_slice() {
        [] => otherwise.to_owned(),
        obstacles => format!("Before it can join, change this:\n{}", obstacle_lines(obstacles)),
    };
    match preparation {
        Preparation::Done(prepared) => {
            let next = "To get the join command, run on a control-plane node: kubewright token create --print-join-command\n\
                        Run it here with C:\\k\\kubewright.exe or C:\\k\\kubeadm.exe.\n";
            let report = json!({
                "result": "done",
                "changed": true,
                "kubernetesVersion": prepared.version,
                "uniqueValues": prepared.identity,
                "obstacles": left,
            });
            let text =
                format!("\nThis machine is prepared for Kubernetes {}.\n{}", prepared.version, advice(next));
            command.report(&text, report);
        }
        Preparation::NothingToDo => command.report(
            &format!("This machine is already prepared; nothing was changed.\n{}", advice("")),
            json!({ "result": "already-done", "changed": false, "obstacles": left }),
        ),
        Preparation::DryRun => {
            command.report(NOTHING_CHANGED, json!({ "result": "dry-run", "changed": false }))
        }
    }
    Ok(())
}

/// Returns the bundle, which is the only source on Windows.
fn bundle_path(flags: &Flags) -> Result<&Path, Failure> {
    if let Some(name) = flags.typed().find(|name| OF_LINUX.contains(name)) {
        let help = "remove it; on Windows, everything comes from --bundle";
        return Err(usage(&format!("--{name} has no meaning on Windows"), help));
    }
    match flags.string(names::BUNDLE) {
        "" => Err(usage(
            "--bundle is required on Windows",
            "create one on Linux: kubewright bundle create --os windows",
        )),
        path => Ok(Path::new(path)),
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use kubeadm::CalledAs;

    use super::*;
    use crate::cli::{Edition, Parsed, parse};

    #[test]
    fn flags_for_linux_are_refused_by_name() {
        for (flags, expected) in [
            ("--bundle=a --digest=b --dry-run -o=json", Ok("a")),
            ("--dry-run", Err("--bundle is required on Windows")),
            ("--bundle=a --packages", Err("--packages has no meaning on Windows")),
            ("--bundle=a --selinux=unchanged", Err("--selinux has no meaning on Windows")),
            ("--kubernetes-version=v1.37", Err("--kubernetes-version has no meaning on Windows")),
        ] {
            let words: Vec<OsString> =
                format!("node prepare {flags}").split(' ').map(OsString::from).collect();
            let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &words) else {
                panic!("{flags}")
            };
            let found = bundle_path(&invocation.flags).map_err(|failure| failure.diagnostic.message);
            assert_eq!(found, expected.map(Path::new).map_err(str::to_owned));
        }
    }
}
