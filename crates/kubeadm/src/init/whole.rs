//! A whole run of `init`, which has a record and can be resumed.

use std::path::Path;

use cluster::api::internal::Etcd;

use super::position::{self, Position};
use super::{Init, InitError, InitReport};
use crate::actions::act::Beginning;
use crate::actions::components::former_control_plane;
use crate::actions::error::ChangeError;
use crate::actions::etcd::disk;
use crate::change::{Change, Run};
use crate::config::intent::Intent;
use crate::config::selection::Selection;
use crate::control_plane::addon_patches::NodePatches;
use crate::control_plane::artifacts::Artifacts;
use crate::control_plane::{certificate_timers, kept_patches};
use crate::observed::manifest_notes::ManifestNotes;
use crate::plan::{Plan, RunError, RunState};
use crate::preflight::{Exemptions, run_checks};
use crate::situation::{Operation, Permit, records};
use crate::{Difference, Event};

/// The key of the Kubernetes version in the recorded intent.
const VERSION: &str = "ClusterConfiguration.kubernetesVersion";

impl Init<'_> {
    /// Runs the full operation with a record, resuming an unfinished run if there is one.
    pub(super) async fn whole(
        &self,
        plan: &Plan<Change>,
        artifacts: &Artifacts,
        notes: &ManifestNotes,
        intent: &Intent,
    ) -> Result<InitReport, InitError> {
        let context = self.context;
        let run = Run::open(context, records::INIT, Permit::on_host(context, Operation::Init)?)?;
        let earlier = &run.earlier;
        let (mut api, is_restore) = (self.api(), self.saved.is_some());
        let position = position::observe(
            context.host,
            &mut api,
            self.config,
            &self.layout,
            artifacts,
            earlier,
            is_restore,
        )
        .await?;
        let mut recorded = earlier.intent.clone();
        if position == Position::Finished {
            // If the record has another version than the manifests, the control plane was upgraded since. That is no
            // conflict.
            recorded.insert(VERSION.to_owned(), self.config.cluster.kubernetes_version.clone());
        }
        let differences = match earlier.state {
            // Without a record, the manifests have already shown whether the earlier run had the same settings.
            RunState::None => Vec::new(),
            RunState::Unfinished | RunState::Finished => intent.differences(&recorded),
        };
        let of_other_intent = earlier.state == RunState::Unfinished && !differences.is_empty();
        if context.does(Difference::ComparesWithEarlierRun) {
            if position == Position::Finished && differences.is_empty() {
                return Ok(InitReport::AlreadyDone);
            }
            if of_other_intent {
                let began = earlier.began.clone().unwrap_or_default();
                return Err(InitError::OtherIntent { began, differences });
            }
        }
        let (beginning, exempt) = match position {
            Position::Unfinished(exempt) if !of_other_intent => {
                context.tell(Event::detail(1, "[init] resuming an earlier run with the same settings"));
                (Beginning::GoingOn, exempt)
            }
            // Called `kubeadm`, a run with other settings is left to kubeadm's preflight checks.
            _ => (Beginning::Anew, Exemptions::none()),
        };
        // Start generating keys now: that is slow, and the checks mostly wait for I/O.
        let keys = self.forge(plan);
        if self.selection.includes("preflight") {
            run_checks::init(context, self.config, &exempt).await?;
        }
        let data = match &self.config.cluster.etcd {
            Etcd::Local(etcd) => Path::new(&etcd.data_dir),
            Etcd::External(_) => &self.layout.certificates,
        };
        run.note_before(&[&self.layout.certificates, data])?;
        run.begin(intent.recorded())?;
        // No control plane of an earlier cluster may start again at the next boot.
        former_control_plane::forget(context)?;
        run.forget_former_node()?;
        let mut executor = self.executor(keys).beginning(beginning).permitted(&run.permit);
        let outcome = match &self.saved {
            Some(saved) => self.carry_out_restored(saved, &run, &mut executor, (plan, artifacts)).await,
            None => self.carry_out_whole(&run, &mut executor, plan, artifacts).await,
        };
        // Images and arguments are checked before anything is written. Drop the record, so that the user can retry with
        // other settings.
        if earlier.state == RunState::None
            && matches!(&outcome, Err(RunError::Step { source: ChangeError::Preflight(_), .. }))
        {
            run.forget_earlier()?;
        }
        outcome?;
        notes.save(context)?;
        disk::require_at_boot(context)?;
        self.share_addon_patches().await?;
        kept_patches::save(context, self.config.patches_directory.as_deref(), &Selection::everything())?;
        if !self.restore_timers().await? && self.request.certificate_timers {
            certificate_timers::set_up(context, &run, &mut executor, &self.timers()).await?;
        }
        run.end()?;
        Ok(self.joinable(executor.tokens())?.map_or(InitReport::Phase, InitReport::Joinable))
    }

    /// Gives the cluster a copy of the add-ons' patches.
    async fn share_addon_patches(&self) -> Result<(), InitError> {
        let Self { context, config, selection, .. } = self;
        if !context.does(Difference::KeepsPatches) {
            return Ok(());
        }
        let own = NodePatches::observe(context.host, config.patches_directory.as_deref(), selection, config)?;
        if own.is_empty() {
            return Ok(());
        }
        let failed = |source| InitError::Change { phase: "addon", step: "addon/patches".into(), source };
        let client = self.api().client(context.host).await.map_err(failed)?;
        own.into_shared().save(&client).await.map_err(failed)
    }
}
