//! Turns a `join` request into a validated configuration.

use std::path::Path;

use cluster::api::internal::JoinConfiguration;
use cluster::api::{JoinDraft, ignored_checks};

use super::request::JoinRequest;
use crate::Context;
use crate::config::intent::Intent;
use crate::config::limits::fit_to_processor;
use crate::config::load::{self, LoadError};

/// A validated configuration, and the settings that identify the run.
pub struct Loaded {
    pub config: JoinConfiguration,
    /// The settings that the record keeps, to recognize a repeated run.
    pub intent: Intent,
}

/// Loads, defaults and validates the configuration.
pub fn load(context: Context<'_>, request: &JoinRequest) -> Result<Loaded, LoadError> {
    let of_flags = JoinDraft::new(request.join.clone());
    let draft = load::draft(context, request.config.as_deref(), of_flags, JoinDraft::load)?;
    let mut facts = load::resolve_facts(context.host, request.runtimes.sockets(context.host))?;
    if let Some(file) = &draft.join.discovery.file {
        facts.discovery_file_exists = context.host.exists(Path::new(&file.kube_config_path));
    }
    let mut warnings = Vec::new();
    let completed = draft.complete(&facts, &mut warnings);
    let control_plane =
        completed.as_ref().ok().and_then(|completed| completed.draft().join.control_plane.as_ref());
    let addressed = control_plane.map_or(Ok(()), |control_plane| {
        load::require_address(context, &control_plane.local_api_endpoint, &mut warnings)
    });
    context.warn(warnings);
    let completed = completed?;
    addressed?;
    let mut choices = vec![("skip-phases", request.skip_phases.join(","))];
    choices.extend(request.hardened.then(|| ("hardened", true.to_string())));
    let intent = Intent::of(&completed.draft().render(), &choices)?;
    let mut config = completed.into_internal();
    fit_to_processor(context, &mut config.timeouts);
    let registration = &mut config.node_registration;
    if let Some(name) = &request.node_name {
        registration.name.clone_from(name);
    }
    if let Some(socket) = &request.cri_socket {
        registration.cri_socket = cri::endpoint::add_scheme(socket).unwrap_or_else(|| socket.clone());
    }
    registration.ignore_preflight_errors =
        ignored_checks(&request.ignore_preflight_errors, &registration.ignore_preflight_errors)?
            .into_iter()
            .collect();
    if let Some(dry_run) = request.dry_run {
        config.dry_run = dry_run;
    }
    if let Some(directory) = &request.patches {
        config.patches_directory = Some(directory.display().to_string());
    }
    Ok(Loaded { config, intent })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::settings::Runtimes;
    use crate::join::request::ClusterSource;
    use crate::plan::Record;
    use crate::testbed::fake_host::FakeHost;
    use crate::testbed::{Testbed, stored};

    #[test]
    fn a_join_that_version_1_has_begun_goes_on() {
        let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\nnodeRegistration: {name: cp1}\n\
            discovery:\n  bootstrapToken:\n    token: abcdef.0123456789abcdef\n    apiServerEndpoint: 10.213.0.11:6443\n    \
            caCertHashes: [\"sha256:d82d63240fb40a22b2e26a9942a3f660af3fd0add6f6d5f90dfe1ed0e549017e\"]\n";
        let mut machine = FakeHost::ready();
        machine
            .file("/root/join.yaml", config)
            .file("/var/lib/kubewright/records/join.jsonl", stored("records/join.jsonl"));
        let request = JoinRequest {
            config: Some("/root/join.yaml".into()),
            join: cluster::api::v1beta4::JoinConfiguration::default(),
            node_name: None,
            cri_socket: None,
            ignore_preflight_errors: Vec::new(),
            dry_run: None,
            patches: None,
            skip_phases: Vec::new(),
            phase: None,
            hardened: false,
            certificate_timers: false,
            runtimes: Runtimes::LookedFor,
            cluster_source: ClusterSource::Flags,
        };
        let testbed = Testbed::new(machine);
        let (loaded, host) = testbed.run(async |context| load(context, &request));
        let recorded = Record::of(Path::new("/var/lib/kubewright"), "join").load(&host).unwrap().intent;
        assert_eq!(loaded.unwrap().intent.differences(&recorded), [""; 0]);
    }
}
