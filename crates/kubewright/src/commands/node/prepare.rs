//! `node prepare`: installs and configures what a machine needs to become a node.

mod http_proxy;

use std::iter;
use std::path::{Path, PathBuf};

use cluster::api::http_proxy::HttpProxySetting;
use host::{Code, Secret};
use kubeadm::Context;
use kubeadm::actions::bundled;
use lifecycle::machine::prepare::{
    LateImages, Obstacle, Preparation, PrepareOutcome, PrepareRequest, Prepared, Repository,
    RepositoryAddress, ServiceRoute, Source, is_bare, is_in_use, prepare,
};
use serde_json::{Value, json};

use crate::cli::names::{self, Name};
use crate::commands::bundle::PROGRAMS;
use crate::commands::bundle::published::Wanted;
use crate::commands::{Command, Failure, bundle, wait};

/// The flags that require `--packages`.
const OF_PACKAGES: [Name<str>; 3] = [names::REPOSITORY, names::REPOSITORY_KEY, names::REPOSITORY_LOGIN_FILE];

/// The closing message of a dry run.
pub(super) const NOTHING_CHANGED: &str = "\nNothing was changed.\n";

/// Prepares this machine and prints the result.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let Some(setting) = http_proxy::setting(command)? else { return run_with(command, None) };
    if http_proxy::is_all_that_changes(command)? {
        return http_proxy::set_alone(command, &setting);
    }
    let environment = &http_proxy::environment(command, &setting)?;
    run_with(&Command { context: Context { environment, ..command.context }, ..*command }, Some(setting))
}

fn run_with(command: &Command<'_>, http_proxy: Option<HttpProxySetting>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let given = |name: Name<str>| Some(flags.string(name).to_owned()).filter(|value| !value.is_empty());
    // Validate `--bin-dir` first, so that nothing is downloaded for an invalid command line.
    let programs = programs(flags.string(names::BIN_DIR))?;
    let request = |source| PrepareRequest {
        source,
        // A download has the newest containerd, so the same command line may bring another one tomorrow.
        keeps_runtime: given(names::BUNDLE).is_none(),
        programs,
        pod_range: given(names::POD_RANGE),
        has_ipv6: flags.bool(names::IPV6),
        registries: given(names::REGISTRIES).map(PathBuf::from),
        http_proxy,
        permits: flags.string(names::SELINUX) == "permissive",
        has_legacy_iptables: flags.string(names::IPTABLES) == "legacy",
        route: given(names::ROUTE)
            .map(|interface| ServiceRoute { interface, range: flags.string(names::SERVICE_CIDR).to_owned() }),
        dry_run: flags.bool(names::DRY_RUN),
    };
    let PrepareOutcome { preparation, obstacles } = with_source(command, |source, late_images| {
        wait(prepare(command.context, &request(source), late_images))?.map_err(|e| Failure::of(&e))
    })?;
    obstacles.iter().filter(|it| it.needs_change()).for_each(|it| command.remaining.add(&it.message));
    let left = json!(obstacles.iter().map(of_obstacle).collect::<Vec<_>>());
    // The work is done, so a failed read changes only the advice.
    let verdict = if is_in_use(command.context.host).unwrap_or(false) { verdict_in_cluster } else { verdict };
    match preparation {
        Preparation::Done(Prepared { version, identity }) => {
            let unique = identity.iter().map(|line| format!("  {line}\n")).collect::<String>();
            let text = format!(
                "\n{}\nThese values must be unique to each node. If this machine is a clone, compare them:\n{unique}",
                verdict(&format!("Kubernetes {version}"), &obstacles)
            );
            let report = json!({
                "result": "done",
                "changed": true,
                "kubernetesVersion": version,
                "uniqueValues": identity,
                "obstacles": left,
            });
            command.report(&text, report);
        }
        Preparation::NothingToDo => {
            let further =
                if obstacles.is_empty() { String::new() } else { verdict("Kubernetes", &obstacles) };
            command.report(
                &format!("This machine is already prepared; nothing was changed.\n{further}"),
                json!({ "result": "already-done", "changed": false, "obstacles": left }),
            );
        }
        Preparation::DryRun => {
            command.report(NOTHING_CHANGED, json!({ "result": "dry-run", "changed": false }));
        }
    }
    Ok(())
}

/// The message that says whether `init` and `join` can run now, or what the user has to change first.
fn verdict(software: &str, obstacles: &[Obstacle]) -> String {
    let lines = obstacle_lines(obstacles);
    // The flags that work around the selected obstacles: all for `init`, fewer for `join` on a worker node. `None` means
    // that flags are not enough.
    let flags = |of: &dyn Fn(&&Obstacle) -> bool| {
        let flags = obstacles.iter().filter(of).map(|it| it.flags.as_deref());
        flags.map(|flags| Some(format!(" {}", flags?))).collect::<Option<String>>()
    };
    match (obstacles, flags(&|_| true).zip(flags(&|it| !it.spares_workers))) {
        ([], _) => {
            format!("This machine is ready for {software}. Next, run kubewright init or kubewright join.\n")
        }
        (_, Some((all, of_workers))) => format!(
            "This machine is ready for {software}. Next, run kubewright init{all}, or on a worker node kubewright join{of_workers}. \
             The reason for the flags:\n{lines}"
        ),
        _ if obstacles.iter().all(|it| it.spares_workers) => format!(
            "This machine is ready to join a cluster as a worker node. For a control-plane node, see to this first:\n{lines}"
        ),
        _ => format!(
            "{software} is installed, but this machine cannot be a node yet. Change this first:\n{lines}"
        ),
    }
}

/// Like [`verdict`], for a machine on which `init` or `join` has run already. Their flags are of no use there.
fn verdict_in_cluster(software: &str, obstacles: &[Obstacle]) -> String {
    let left =
        Vec::from_iter(obstacles.iter().filter(|it| it.flags.is_none() && !it.spares_workers).cloned());
    match left.as_slice() {
        [] => format!("This machine is ready for {software}, and already belongs to a cluster.\n"),
        _ => format!(
            "This machine already belongs to a cluster, but needs these changes:\n{}",
            obstacle_lines(&left)
        ),
    }
}

pub(super) fn obstacle_lines(obstacles: &[Obstacle]) -> String {
    let line = |Obstacle { message, help, .. }: &Obstacle| {
        let help = help.as_ref().map(|help| format!("    help: {help}\n")).unwrap_or_default();
        format!("  {message}\n{help}")
    };
    obstacles.iter().map(line).collect()
}

pub(super) fn of_obstacle(obstacle: &Obstacle) -> Value {
    let Obstacle { message, help, flags, spares_workers, .. } = obstacle;
    json!({ "message": message, "help": help, "flags": flags, "sparesWorkers": spares_workers })
}

/// Calls `prepare` with the source of the programs: a bundle, packages, or the servers of the projects.
fn with_source(
    command: &Command<'_>,
    prepare: impl FnOnce(Source, LateImages<'_>) -> Result<PrepareOutcome, Failure>,
) -> Result<PrepareOutcome, Failure> {
    let flags = &command.invocation.flags;
    let path = flags.string(names::BUNDLE);
    if flags.bool(names::PACKAGES) {
        for name in [names::BUNDLE, names::DIGEST, names::BIN_DIR] {
            if flags.changed(name) {
                return Err(usage(
                    &format!("--{name} and --packages exclude each other"),
                    "remove one of them",
                ));
            }
        }
        return prepare(Source::Packages(repository(command)?), &mut iter::empty());
    }
    let given = OF_PACKAGES.into_iter().find(|name| flags.changed(*name)).map(Name::text);
    if let Some(name) = given.or(flags.bool(names::CRICTL).then_some("crictl")) {
        return Err(usage(
            &format!("--{name} has a meaning only with --packages"),
            "remove it, or add --packages",
        ));
    }
    if !path.is_empty() && flags.changed(names::KUBERNETES_VERSION) {
        let asked = flags.string(names::KUBERNETES_VERSION);
        let found = bundled::manifest(command.context.host, path.as_ref())
            .map_err(|e| Failure::of(&e))?
            .kubernetes_version;
        // A minor version stands for any of its releases.
        let numbers = |version: &str| format!("{}.", version.trim_start_matches('v'));
        if !numbers(&found).starts_with(&numbers(asked)) {
            let message = format!("{path} has Kubernetes {found}, not {asked}");
            return Err(usage(&message, "name another bundle, or leave out --kubernetes-version"));
        }
    }
    let wanted = Wanted::here(flags.string(names::KUBERNETES_VERSION), &PROGRAMS);
    let is_bare = || is_bare(command.context.host).map_err(|e| Failure::of(&e));
    let (path, pin) = match path {
        "" if !flags.bool(names::DRY_RUN) && is_bare()? => {
            return bundle::prepare_while_downloading(command, wanted, prepare);
        }
        "" => bundle::fetch(command, wanted)?,
        path => (path.into(), bundle::pin(flags)?),
    };
    prepare(Source::Bundle { path, pin }, &mut iter::empty())
}

fn repository(command: &Command<'_>) -> Result<Repository, Failure> {
    let flags = &command.invocation.flags;
    let newest = command.context.release.version.clone();
    let version = match flags.string(names::KUBERNETES_VERSION) {
        "" => format!("v{}.{}", newest.major, newest.minor),
        named => named.to_owned(),
    };
    let login = read_secret(command, names::REPOSITORY_LOGIN_FILE)?;
    if login.is_some() && !flags.changed(names::REPOSITORY) {
        return Err(usage(
            "--repository-login-file has a meaning only with --repository",
            "remove it, or add --repository",
        ));
    }
    let parse = || {
        RepositoryAddress::parse(
            flags.string(names::REPOSITORY),
            login.as_ref().map(|it| it.expose().as_str()),
        )
        .map_err(|reason| usage(&format!("--repository: {reason}"), "see: kubewright node prepare --help"))
    };
    Ok(Repository {
        address: flags.changed(names::REPOSITORY).then(parse).transpose()?,
        version,
        key: Some(flags.string(names::REPOSITORY_KEY)).filter(|path| !path.is_empty()).map(PathBuf::from),
        has_crictl: flags.bool(names::CRICTL),
    })
}

/// Reads the file with a password that a flag names, if the flag is set.
fn read_secret(command: &Command<'_>, flag: Name<str>) -> Result<Option<Secret<String>>, Failure> {
    let path = command.invocation.flags.string(flag);
    if path.is_empty() {
        return Ok(None);
    }
    let text = command
        .context
        .host
        .read_text_at_most(Path::new(path), host::SMALL_FILE_LIMIT)
        .map_err(|e| Failure::of(&e))?;
    let missing = || usage(&format!("{path} does not exist"), "name a file that has the password");
    Ok(Some(Secret::new(text.ok_or_else(missing)?)))
}

pub(super) fn usage(message: &str, help: &str) -> Failure {
    Failure::invalid(Code("node.prepare-usage"), message, Some(help.to_owned()))
}

/// Validates `--bin-dir`. Returns `None` if it was not given.
fn programs(directory: &str) -> Result<Option<PathBuf>, Failure> {
    match directory {
        "" => Ok(None),
        path if path.starts_with('/') => Ok(Some(PathBuf::from(path.trim_end_matches('/')))),
        other => {
            let help = Some("give an absolute path, such as /opt/bin".to_owned());
            Err(Failure::invalid(
                Code("node.prepare-usage"),
                format!("--bin-dir {other:?} is not valid"),
                help,
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_not_told_to_become_one() {
        let obstacle = |flags: Option<&str>| Obstacle {
            message: "a fault".into(),
            check: None,
            help: None,
            flags: flags.map(Into::into),
            spares_workers: false,
        };
        assert_eq!(
            verdict_in_cluster("Kubernetes", &[obstacle(Some("--cri-socket unix:///a"))]),
            "This machine is ready for Kubernetes, and already belongs to a cluster.\n"
        );
        assert!(verdict_in_cluster("Kubernetes", &[obstacle(None)]).ends_with("these changes:\n  a fault\n"));
    }

    #[test]
    fn only_a_machine_that_can_be_a_node_is_called_ready() {
        let obstacle = |spares_workers| Obstacle {
            message: "1 CPU".into(),
            check: None,
            help: Some("add one".into()),
            flags: None,
            spares_workers,
        };
        let check = |obstacles: &[Obstacle], expected: &str| {
            assert!(verdict("Kubernetes v1.37.0", obstacles).starts_with(expected), "{obstacles:?}");
        };
        check(
            &[],
            "This machine is ready for Kubernetes v1.37.0. Next, run kubewright init or kubewright join.\n",
        );
        check(&[obstacle(true)], "This machine is ready to join a cluster as a worker node. ");
        let told = |flags: &str, spares_workers| Obstacle {
            flags: Some(flags.to_owned()),
            ..obstacle(spares_workers)
        };
        check(
            &[told("--cri-socket unix:///a", false), told("--apiserver-advertise-address 10.0.0.1", true)],
            "This machine is ready for Kubernetes v1.37.0. Next, run kubewright init --cri-socket unix:///a \
             --apiserver-advertise-address 10.0.0.1, or on a worker node kubewright join --cri-socket unix:///a. ",
        );
        check(
            &[told("--a", true), obstacle(true)],
            "This machine is ready to join a cluster as a worker node. ",
        );
        let text = verdict("Kubernetes", &[obstacle(true), obstacle(false)]);
        assert!(
            text.contains("cannot be a node yet") && text.ends_with("  1 CPU\n    help: add one\n"),
            "{text}"
        );
    }
}
