//! The field `drain`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::schema::GoDuration;
use host::Observe;
use kubeadm::actions::node::drain::Losses;
use serde::Deserialize;
use serde_json::{Value, json};

use super::described::{Described, described};
use crate::FleetError;

/// The default of `node drain --timeout`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);

described! {
    /// When a node is drained, and what may be lost then. By default, a node whose Pods would lose something is not drained.
    #[derive(Default)]
    pub struct DrainSettings {
        /// The data of Pods in emptyDir volumes.
        #[changes(ThisRun)]
        #[serde(default)]
        pub delete_emptydir_data: bool,
        /// Pods that no controller creates again.
        #[changes(ThisRun)]
        #[serde(default)]
        pub delete_unmanaged: Option<bool>,
        /// The data of claimed local PersistentVolumes on the machines that `cluster scale` or `cluster down --zone` deletes.
        #[changes(ThisRun)]
        #[serde(default)]
        pub delete_local_volumes: bool,
        /// The former name of deleteUnmanaged.
        #[changes(ThisRun)]
        #[serde(default)]
        pub force: Option<bool>,
        /// How long the Pods of a node may take to leave it, and how long waitFor may fail, for example 5m. By default, 10m.
        #[changes(ThisRun)]
        #[serde(default)]
        pub timeout: Option<GoDuration>,
        /// A program and its arguments. Before each drain, it is repeated on this machine until it succeeds. It runs in the directory of
        /// this file, with the variables KUBEWRIGHT_NODE and KUBECONFIG.
        #[changes(ThisRun)]
        #[serde(default)]
        pub wait_for: WaitCommand,
    }
}

/// The command of `drain.waitFor`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Vec<String>")]
pub struct WaitCommand {
    /// The program and its arguments. Empty if the file has no command.
    pub words: Vec<String>,
    /// The directory of the cluster file.
    pub(crate) directory: PathBuf,
}

impl From<Vec<String>> for WaitCommand {
    fn from(words: Vec<String>) -> Self {
        Self { words, directory: PathBuf::new() }
    }
}

impl Described for WaitCommand {
    fn schema() -> Value {
        Vec::<String>::schema()
    }
}

impl WaitCommand {
    /// Lets the command run beside the cluster file at `path`.
    pub(super) fn place_beside(&mut self, path: &Path) {
        let path = std::path::absolute(path).unwrap_or_else(|_| path.into());
        self.directory = path.parent().unwrap_or(&path).into();
    }

    /// Fails if the command's program cannot be run on this machine.
    pub(crate) fn require_program(&self, here: &dyn Observe) -> Result<(), FleetError> {
        let Some(program) = self.program() else { return Ok(()) };
        if here.find_program(&program.to_string_lossy()).is_some() {
            return Ok(());
        }
        Err(FleetError::Usage {
        reason: format!("drain.waitFor names {}, which is not an executable program on this machine", program.display()),
        help: "install the program, or correct the field; write each argument as an item of the list, and a script beside the cluster \
               file as ./NAME"
            .into(),
    })
    }

    /// The path of the program, or its name if it is searched in `PATH`.
    pub(crate) fn program(&self) -> Option<PathBuf> {
        let first = self.words.first()?;
        Some(if first.contains('/') { self.directory.join(first) } else { first.into() })
    }
}

impl DrainSettings {
    /// Returns the flags that allow the losses in the commands that drain a node.
    pub(crate) fn allowed(&self) -> Vec<&'static str> {
        let Losses { local_data, unmanaged } = self.losses();
        let flags = [("--delete-emptydir-data", local_data), ("--delete-unmanaged", unmanaged)];
        flags.into_iter().filter(|(_, allowed)| *allowed).map(|(flag, _)| flag).collect()
    }

    /// What a drain may destroy.
    pub(crate) fn losses(&self) -> Losses {
        let unmanaged = self.delete_unmanaged.or(self.force).unwrap_or_default();
        Losses { local_data: self.delete_emptydir_data, unmanaged }
    }

    /// The timeout of a drain, and that of the wait before it.
    pub(crate) fn timeout_or_default(&self) -> Duration {
        self.timeout.map_or(DEFAULT_TIMEOUT, |timeout| timeout.or_zero())
    }

    /// Renders the field as one line that keeps the present settings, and also allows these losses.
    pub(crate) fn render_with(&self, further: Losses) -> String {
        let (present, command) = (self.losses(), &self.wait_for.words);
        let fields = [
            (present.local_data || further.local_data).then(|| "deleteEmptydirData: true".to_owned()),
            (present.unmanaged || further.unmanaged).then(|| "deleteUnmanaged: true".to_owned()),
            self.delete_local_volumes.then(|| "deleteLocalVolumes: true".to_owned()),
            self.timeout.map(|timeout| format!("timeout: {timeout}")),
            (!command.is_empty()).then(|| format!("waitFor: {}", json!(command))),
        ];
        format!("drain: {{{}}}", Vec::from_iter(fields.into_iter().flatten()).join(", "))
    }
}
