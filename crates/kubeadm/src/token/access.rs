//! Finds the kubeconfig for token commands, and creates a client from it.
//!
//! Corresponds to upstream's `GetKubeConfigPath` and `getClientForTokenCommands`.

use std::path::PathBuf;

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::kube::{Client, Connection};
use host::Observe;

use super::TokenError;
use super::secrets::Secrets;
use crate::{Context, Environment};

/// Whether a token command changes the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Real,
    /// Only report what would be changed.
    DryRun,
}

/// The kubeconfig of a token command, and whether it is a dry run.
#[derive(Clone, Debug)]
pub struct Access {
    pub kubeconfig: PathBuf,
    pub mode: Mode,
}

/// The first existing file among `KUBECONFIG` (or `~/.kube/config` if that is unset) and `admin.conf`. If none exists,
/// returns the first candidate, so that the following error names it.
pub fn find_kubeconfig(host: &dyn Observe, environment: &Environment) -> PathBuf {
    let mut places: Vec<PathBuf> = match &environment.kubeconfig {
        Some(list) => std::env::split_paths(list).collect(),
        None => vec![environment.home.clone().unwrap_or_default().join(".kube/config")],
    };
    places.push(ADMIN_KUBECONFIG.into());
    places.iter().find(|place| host.exists(place)).or(places.first()).cloned().unwrap_or_default()
}

impl Access {
    /// Creates a client without connecting yet.
    pub(super) async fn open<'a>(&self, context: Context<'a>) -> Result<Secrets<'a>, TokenError> {
        self.open_with(context, &self.read(context.host)?).await
    }

    /// Like [`Self::open`], with the text of the kubeconfig. A pipe can be read only once.
    pub(super) async fn open_with<'a>(
        &self,
        context: Context<'a>,
        text: &str,
    ) -> Result<Secrets<'a>, TokenError> {
        let client = Client::from_kubeconfig(text, &Connection::default()).await?;
        Ok(match self.mode {
            Mode::Real => Secrets::Real(client),
            Mode::DryRun => Secrets::Rehearsed { client, context },
        })
    }

    pub(super) fn read(&self, host: &dyn Observe) -> Result<String, TokenError> {
        let path = &self.kubeconfig;
        let unusable =
            |reason, syntax| TokenError::Kubeconfig { path: path.clone(), mode: self.mode, reason, syntax };
        let missing = || TokenError::NoKubeconfig { path: path.clone(), mode: self.mode };
        let text = host.read_text(path)?.ok_or_else(missing)?;
        Kubeconfig::parse(&text)
            .map_err(|e| unusable(e.to_string(), yaml::parse(&text).err().map(|e| e.to_string())))?;
        Ok(text)
    }
}
