//! Plans for the fields `hardened`, `files`, `httpProxy`, `registries`, `backup` and `encryption`.

use kubeadm::context::http_proxy::STORED;
use lifecycle::machine::prepare::http_proxy::RuntimeExemption;
use lifecycle::settings::features::FeatureChanges;
use lifecycle::settings::own_settings::Altered;

use super::changes::Consequences;
use super::{Action, FleetState, Step};
use crate::file::{ClusterFile, Encryption, HostSpec};
use crate::observed::drift::Kind;

impl Consequences {
    /// For a host that becomes a node. `init` and `join` harden it, and start its local backups, themselves. The steps are the same
    /// in a checkout that lacks the secrets.
    pub(super) fn of_newcomer(file: &ClusterFile, host: &HostSpec) -> Self {
        let wanted = file.features(host);
        let actions = [
            (file.http_proxy.is_some(), Action::SetHttpProxy),
            (file.registries.is_some(), Action::SetRegistries),
            (wanted.files.is_some(), Action::PlaceFiles),
            (wanted.backups.is_some(), Action::ScheduleBackups),
            (wanted.local_backups == Some(false), Action::StopLocalBackups),
        ];
        let steps = actions
            .into_iter()
            .filter(|(is_wanted, _)| *is_wanted)
            .map(|(_, action)| Step::new(&host.name, action));
        Self { steps: steps.collect(), ..Self::default() }
    }

    /// For a node.
    pub(super) fn of_features(host: &HostSpec, changes: &FeatureChanges) -> Self {
        let mut this = Self::default();
        this.step(host, Action::SetHttpProxy, Kind::File, &changes.http_proxy);
        if changes.http_proxy.iter().any(|file| file.name == STORED && file.from.is_none()) {
            let message = "will be used for all servers that have a host name, also your own registries, mirrors and S3 servers, and those that receive alerts";
            this.advise(
                Some(host),
                "httpProxy",
                message.into(),
                "list in noProxy those that the proxy cannot reach",
            );
        }
        if let Some((reason, help)) = changes.http_proxy_exemption.map(RuntimeExemption::explanation) {
            this.advise(Some(host), "httpProxy", format!("is not used for images here: {reason}"), help);
        }
        this.step(host, Action::SetRegistries, Kind::File, &changes.registries);
        this.step(host, Action::PlaceFiles, Kind::File, &changes.files);
        this.steps.extend(changes.needs_hardening.then(|| Step::new(&host.name, Action::Harden)));
        this.step(host, Action::ScheduleBackups, Kind::Setting, &changes.backups);
        let local = changes
            .local_backups
            .map(|on| if on { Action::StartLocalBackups } else { Action::StopLocalBackups });
        this.steps.extend(local.map(|action| Step::new(&host.name, action)));
        if changes.ignores_registries {
            let message = "are for containerd, and this node has another runtime".into();
            this.advise(Some(host), "registries", message, "give that runtime its mirrors yourself");
        }
        this
    }

    /// For the cluster, with the step running on `host`: a member, or the founder.
    pub(super) fn of_encryption(
        file: &ClusterFile,
        seen: &FleetState,
        host: &HostSpec,
        is_new: bool,
    ) -> Self {
        let mut this = Self::default();
        let Some(wanted) = &file.encryption else { return this };
        let to = Some(match wanted {
            Encryption::Off => "off".into(),
            Encryption::On(_) => ["on".into()]
                .into_iter()
                .chain(wanted.words().into_iter().skip(1))
                .collect::<Vec<_>>()
                .join(" ")
                .replace("--", ""),
        });
        if is_new && matches!(wanted, Encryption::On(_)) {
            this.steps.push(Step::new(&host.name, Action::Encrypt));
        } else if seen.encryption.is_some() {
            this.step(
                host,
                Action::Encrypt,
                Kind::Setting,
                &[Altered { name: "encryption".into(), from: seen.encryption.clone(), to }],
            );
        }
        this
    }
}
