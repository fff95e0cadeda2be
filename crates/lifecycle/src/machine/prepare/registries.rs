//! Converts one file of registry mirrors and credentials into containerd's per-registry `hosts.toml` files.

mod fields;
mod hosts_file;
mod k3s_format;
mod own_format;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use host::Secret;
use host::diagnostic::Fault;
use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::has_several_registry_directories;
use kubeadm::actions::node::containerd::{CONFIG, files, registries_directory};
use kubeadm::config::user_file;
use kubeadm::context::event::{Warning, WarningPrefix};
use yaml::Value;

use super::earlier::Earlier;
use super::elsewhere::Elsewhere;
use super::step::Step;
use fields::FieldReader;

/// The name of containerd's file in the directory of each registry.
pub const HOSTS: &str = "hosts.toml";

/// A file of registries, ready for containerd.
pub struct Registries {
    /// The `hosts.toml` of each registry.
    pub hosts: BTreeMap<String, Secret<String>>,
    /// The CA certificates that these files name, each with its registry.
    pub authorities: BTreeSet<(String, PathBuf)>,
    /// Settings that have no effect, or another one than expected.
    pub warnings: Vec<Fault>,
}

/// Returns the steps that configure containerd for the registries in `file`.
pub(super) fn steps(context: Context<'_>, file: &Path) -> Result<Vec<Step>, PrepareError> {
    let unusable = |faults| PrepareError::Registries { path: file.to_owned(), faults };
    let content = context.host.read_at_most(file, host::SMALL_FILE_LIMIT)?.map(Secret::new);
    let content =
        content.ok_or_else(|| unusable(vec![user_file::fault(file, None, "there is no such file")]))?;
    let Registries { hosts, warnings, .. } = parse_registries(file, content.expose()).map_err(unusable)?;
    for warning in warnings.into_iter().map(user_file::as_warning) {
        context.tell(Warning::new(warning).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    writing(context, hosts.iter().map(|(name, text)| (Path::new(name).join(HOSTS), text.expose().as_bytes())))
}

/// The steps that write these files, by their paths in containerd's directory, unless they are there. They also remove what an
/// earlier run has written for other registries, whose mirrors would still get pulls and passwords.
pub(super) fn writing<'a>(
    context: Context<'_>,
    files: impl Iterator<Item = (PathBuf, &'a [u8])>,
) -> Result<Vec<Step>, PrepareError> {
    let (host, directory) = (context.host, directory(context)?);
    let (mut steps, mut wanted) = (Vec::new(), BTreeSet::new());
    for (path, content) in files.map(|(path, content)| (directory.join(path), content)) {
        steps.extend(Step::write_if_needed(host, &path, 0o600, content)?);
        wanted.insert(path);
    }
    let earlier = Earlier::load(host, context.state_directory)?.unwrap_or_default();
    for registry in host.list(&directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name)) {
        let hosts = registry.join(HOSTS);
        if earlier.has_written(&hosts) && !wanted.contains(&hosts) {
            let paths = host.list(&registry)?.unwrap_or_default().into_iter().map(|name| registry.join(name));
            let mut own: Vec<PathBuf> = paths.filter(|path| earlier.has_written(path)).collect();
            // The directory goes with the last file.
            own.sort_by_key(|path| *path == hosts);
            steps.extend(own.into_iter().map(Step::Remove));
        }
    }
    Ok(steps)
}

/// Parses and checks a file of registries, in Kubewright's format or in that of k3s and RKE2.
pub fn parse_registries(path: &Path, content: &[u8]) -> Result<Registries, Vec<Fault>> {
    let text = Secret::new(user_file::text(path, content).map_err(|fault| vec![fault])?);
    let document = yaml::parse(text.expose()).map_err(|e| vec![user_file::syntax_fault(path, &e)])?;
    let root = &document.root;
    let Value::Mapping(entries) = &root.value else {
        let message = "it has to begin with the host name of a registry and a colon";
        return Err(vec![user_file::fault(path, Some(root.span), message)]);
    };
    // These are only warnings, because nodes have been set up with such files.
    let mut warnings = user_file::duplicates(path, std::slice::from_ref(&document));
    warnings.extend(match user_file::documents(path, text.expose()) {
        Ok(documents) => user_file::second_document(path, &documents),
        Err(fault) => Some(fault),
    });
    let mut reader = FieldReader { path, faults: Vec::new(), warnings };
    let registries = if k3s_format::is_used_by(root) {
        k3s_format::read(&mut reader, root)
    } else {
        own_format::read(&mut reader, entries)
    };
    if !reader.faults.is_empty() {
        return Err(reader.faults);
    }
    let (mut hosts, mut authorities) = (BTreeMap::new(), BTreeSet::new());
    for registry in registries {
        registry.unused_credentials().for_each(|message| reader.warn(registry.span, message));
        authorities
            .extend(registry.servers.iter().filter_map(|it| Some((registry.name.clone(), it.ca.clone()?))));
        hosts.insert(registry.name.clone(), Secret::new(registry.render()));
    }
    Ok(Registries { hosts, authorities, warnings: reader.warnings })
}

/// Returns the directory in which this machine's containerd looks for `hosts.toml` files.
pub(super) fn directory(context: Context<'_>) -> Result<PathBuf, PrepareError> {
    let host = context.host;
    let path = Elsewhere::observe(host).map_or_else(|| CONFIG.into(), |elsewhere| elsewhere.config);
    let config = host.read_lossy(&path)?.unwrap_or_default();
    let unfit = |reason| PrepareError::RuntimeConfig { path: path.clone(), reason };
    let files = files::read(host, &path, &config)?.map_err(unfit)?;
    if has_several_registry_directories(&files) {
        let message = "containerd's config_path names several directories, with which containerd 2.2 ignores all mirrors; keep one";
        context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    registries_directory(&files).map_err(unfit)
}

#[cfg(test)]
mod tests;
