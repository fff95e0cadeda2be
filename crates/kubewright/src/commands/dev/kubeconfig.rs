//! `dev kubeconfig`: access to a development cluster from this host.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use dev::cluster::kubeconfig_for_host;
use host::files::FileSpec;
use kubeadm::Environment;

use super::error::DevError;
use super::{cluster_name, open_lab};
use crate::cli::names;
use crate::commands::Command;
use crate::render;

const FILE_MODE: u32 = 0o600;
const DIRECTORY_MODE: u32 = 0o700;

/// Prints the administrator's kubeconfig, or adds it to the user's own.
pub fn run(command: &Command<'_>) -> Result<(), DevError> {
    let cluster = cluster_name(command)?;
    let machine = open_lab()?.machine(&cluster, &"cp1".parse()?)?;
    let kubeconfig = kubeconfig_for_host(&machine)?;
    if !command.invocation.flags.bool(names::MERGE) {
        command.print_secret(&kubeconfig);
        return Ok(());
    }
    let name = format!("kubewright-{cluster}");
    let path = merge_into_own(command, &name, &kubeconfig)?;
    render::print(&format!("{name} is now the current context in {}\n", path.display()));
    Ok(())
}

fn merge_into_own(command: &Command<'_>, name: &str, added: &str) -> Result<PathBuf, DevError> {
    let host = command.context.host;
    let wanted = own_kubeconfig(command.context.environment).ok_or_else(|| DevError::Kubeconfig {
        path: "--merge".into(),
        reason: "cannot find your kubeconfig: neither KUBECONFIG nor HOME is set".into(),
    })?;
    // If the path is a symbolic link, replace its target and keep the link.
    let path = host.canonical(&wanted)?.unwrap_or(wanted);
    let refused = |reason| DevError::Kubeconfig { path: path.display().to_string(), reason };
    let text = merged(host.read_text(&path)?.as_deref(), name, added).map_err(refused)?;
    let file = FileSpec::new(&path, FILE_MODE, text.as_bytes());
    match host.info(&path)? {
        Some(info) => {
            host.write_file(&file.owned_by(info.uid, info.gid))?;
        }
        None => {
            if let Some(directory) = path.parent().filter(|directory| !directory.as_os_str().is_empty()) {
                host.create_directories(directory, DIRECTORY_MODE)?;
            }
            host.write_file(&file)?;
        }
    }
    Ok(path)
}

/// The file that `kubectl config` would change.
fn own_kubeconfig(environment: &Environment) -> Option<PathBuf> {
    let named =
        environment.kubeconfig.as_deref().unwrap_or_default().split(':').find(|path| !path.is_empty());
    let usual = || Some(environment.home.as_ref()?.join(".kube/config"));
    named.map(|path| Path::new(path).to_path_buf()).or_else(usual)
}

/// Adds the current cluster and user of `added` to the existing kubeconfig, under `name`.
fn merged(existing: Option<&str>, name: &str, added: &str) -> Result<String, String> {
    let mut own = Kubeconfig::parse(existing.unwrap_or_default()).map_err(|e| e.to_string())?;
    let added = Kubeconfig::parse(added).map_err(|e| e.to_string())?;
    let (Some((_, cluster)), Some(user)) = (added.current_cluster(), added.current_user()) else {
        return Err("the cluster's own kubeconfig has no current context".into());
    };
    own.adopt(name, cluster.clone(), user.clone());
    Ok(own.render())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDED: &str = "clusters: [{name: kubernetes, cluster: {server: 'https://10.0.0.2:6443'}}]\n\
                         contexts: [{name: a, context: {cluster: kubernetes, user: admin}}]\n\
                         current-context: a\nusers: [{name: admin, user: {token: t}}]\n";

    #[test]
    fn clusters_that_were_there_stay() {
        let own = merged(Some(&ADDED.replace("10.0.0.2", "10.0.0.1")), "kubewright-a", ADDED).unwrap();
        let own = Kubeconfig::parse(&merged(Some(&own), "kubewright-b", ADDED).unwrap()).unwrap();
        assert_eq!(own.clusters.keys().collect::<Vec<_>>(), ["kubernetes", "kubewright-a", "kubewright-b"]);
        assert_eq!(own.clusters["kubernetes"].server(), "https://10.0.0.1:6443");
        assert_eq!(own.current_context, "kubewright-b");
        assert!(merged(None, "kubewright-a", ADDED).unwrap().contains("current-context: kubewright-a\n"));
    }

    #[test]
    fn what_is_no_kubeconfig_is_left_alone() {
        assert!(merged(Some("kind: Pod\n"), "a", ADDED).is_err());
    }

    #[test]
    fn the_own_file_is_the_one_that_kubectl_changes() {
        let check = |kubeconfig: Option<&str>, home: Option<&str>, expected: Option<&str>| {
            let environment = Environment {
                kubeconfig: kubeconfig.map(str::to_owned),
                home: home.map(PathBuf::from),
                ..Environment::default()
            };
            assert_eq!(own_kubeconfig(&environment), expected.map(PathBuf::from));
        };
        check(Some(":/a:/b"), Some("/root"), Some("/a"));
        check(Some(""), Some("/root"), Some("/root/.kube/config"));
        check(None, None, None);
    }
}
