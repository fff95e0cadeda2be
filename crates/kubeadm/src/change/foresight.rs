//! Makes the checks of later steps before the first one, so that a refused command has changed nothing.

use super::Change;
use crate::Context;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::actions::node::change::NodeChange;
use crate::actions::node::drain;
use crate::plan::{Plan, RunError};

/// Fails as the plan would, if one of its drains or outages were refused now. Each is checked again when it is due.
pub async fn foresee(
    context: Context<'_>,
    api: &mut ApiAccess,
    plan: &Plan<Change>,
) -> Result<(), RunError<ChangeError>> {
    for step in &plan.steps {
        for change in &step.changes {
            let checked = check(context, api, change).await;
            checked.map_err(|source| RunError::Step { step: step.id.clone(), phase: step.phase, source })?;
        }
    }
    Ok(())
}

async fn check(context: Context<'_>, api: &mut ApiAccess, change: &Change) -> Result<(), ChangeError> {
    match (change, change.outage(context)?) {
        (Change::Node(NodeChange::Drain(wanted)), _) => {
            drain::check(&api.client(context.host).await?, wanted, context.reporter).await
        }
        (_, Some(outage)) => outage.check(context).await,
        _ => Ok(()),
    }
}
