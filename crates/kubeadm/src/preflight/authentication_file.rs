//! Checks that the API server's `AuthenticationConfiguration` allows the anonymous requests that a cluster needs.

use std::path::{Path, PathBuf};

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::arguments;
use cluster::artifacts::static_pod::Component;
use host::{Diagnostic, Observe};

use super::patch_contents::{PROBE, PatchDirectory};
use crate::config::user_file;
use crate::context::finding::Problem;
use crate::observed::anonymous_access::{ANONYMOUS_ARGUMENT, AUTHENTICATION_ARGUMENT, AnonymousRefusal};

/// The file that `authentication-config` names, and the settings that its meaning depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthenticationFile {
    /// The path on the host.
    path: PathBuf,
    has_anonymous_argument: bool,
    patches: PatchDirectory,
}

impl AuthenticationFile {
    pub(super) fn of(config: &InitConfiguration) -> Option<Self> {
        let api_server = &config.cluster.api_server.component;
        let argument = |name| arguments::last(&api_server.extra_args, name);
        let in_pod = Path::new(&argument(AUTHENTICATION_ARGUMENT).filter(|it| !it.value.is_empty())?.value);
        let volumes = api_server.extra_volumes.iter();
        let mounts =
            volumes.filter_map(|volume| Some((volume, in_pod.strip_prefix(&volume.mount_path).ok()?)));
        let path = match mounts.max_by_key(|(volume, _)| volume.mount_path.len()) {
            Some((volume, below)) => Path::new(&volume.host_path).join(below).components().collect(),
            None => in_pod.into(),
        };
        let has_anonymous_argument = argument(ANONYMOUS_ARGUMENT).is_some();
        Some(Self { path, has_anonymous_argument, patches: PatchDirectory::of(config) })
    }

    /// A missing file is no finding, because `config validate` may run on another machine.
    pub(super) fn check(&self, host: &dyn Observe) -> Option<Problem> {
        let unchecked =
            |reason| Problem::warning(format!("cannot check anonymous access to the API server: {reason}"));
        let content = match host.read_at_most(&self.path, host::SMALL_FILE_LIMIT) {
            Ok(content) => content?,
            Err(e) => return Some(unchecked(Diagnostic::of(&e).one_line())),
        };
        let parsed =
            user_file::text(&self.path, &content).and_then(|text| user_file::documents(&self.path, &text));
        let document = match parsed {
            Ok(documents) => documents.first()?.root.to_json(),
            Err(fault) => return Some(unchecked(user_file::as_warning(fault))),
        };
        let has_own_probes = self.patches.may_mention(host, Component::KubeApiServer, PROBE);
        let AnonymousRefusal { message, remedy } =
            AnonymousRefusal::of_configuration(&document, self.has_anonymous_argument, has_own_probes)?;
        Some(Problem::warning(format!("{}: {message}", self.path.display())).fixed_by(remedy))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn the_file_is_found_through_its_volume() {
        let config = init(&format!(
            "{INIT}apiServer: {{extraArgs: [{{name: authentication-config, value: /in/a.yaml}}], extraVolumes: \
             [{{name: a, hostPath: /out, mountPath: /in}}]}}\n"
        ));
        let (file, mut host) = (AuthenticationFile::of(&config).unwrap(), FakeHost::ready());
        assert!(file.check(&host).is_none());
        host.file("/out/a.yaml", "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}");
        let message = file.check(&host).unwrap().message;
        assert!(message.starts_with("/out/a.yaml: ") && message.ends_with("no node could join with a token"));
    }
}
