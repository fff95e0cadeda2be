//! The files that a change of containerd replaces, with their new and their former content. They are saved before the node
//! stops, so that a service can finish or undo the change without its source.

use std::path::{Path, PathBuf};

use host::action::Action;
use host::diagnostic::one_line;
use host::{HostError, KeepTop};
use kubeadm::actions::bundled::doing;
use kubeadm::actions::host::kept_file::KeptFile;
use kubeadm::actions::host::selinux;
use kubeadm::notes::{Note, NoteFile};
use kubeadm::{Context, Event};
use serde::{Deserialize, Serialize};

use super::RuntimeError;
use crate::node::NodeError;

/// A directory below the state directory that holds a [`Switch`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Slot {
    /// The change that is being made.
    Pending,
    /// The last upgrade, which a rollback undoes.
    Previous,
}

/// One of the two states between which a [`Switch`] leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Side {
    Former,
    New,
}

/// What a path is to hold; `None` stands for no file.
pub(super) type WantedFile = (PathBuf, Option<KeptFile>);

/// A change from one containerd to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Switch {
    pub from: String,
    pub to: String,
    /// The program of the service before the change.
    pub former_program: PathBuf,
    /// The side that the host must reach. It becomes [`Side::Former`] if the node does not work with the new one.
    pub goal: Side,
    /// Whether the change undoes the previous one.
    pub is_rollback: bool,
    /// Whether a container ran on the drained node, so that one must run afterwards.
    pub had_containers: bool,
    pub files: Vec<SwitchedFile>,
}

/// A file of a [`Switch`]. A side on which it does not exist has no mode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SwitchedFile {
    pub path: PathBuf,
    former_mode: Option<u32>,
    new_mode: Option<u32>,
}

impl SwitchedFile {
    fn mode(&self, side: Side) -> Option<u32> {
        if side == Side::New { self.new_mode } else { self.former_mode }
    }
}

impl Slot {
    fn note(self, context: Context<'_>) -> NoteFile {
        match self {
            Self::Pending => Note::PendingRuntime.of(context),
            Self::Previous => Note::PreviousRuntime.of(context),
        }
    }

    fn directory(self, context: Context<'_>) -> PathBuf {
        let mut directory = self.note(context).path();
        directory.pop();
        directory
    }

    fn copy(self, context: Context<'_>, side: Side, index: usize) -> PathBuf {
        self.directory(context).join(if side == Side::New { "new" } else { "former" }).join(index.to_string())
    }

    pub fn load(self, context: Context<'_>) -> Result<Option<Switch>, RuntimeError> {
        Ok(self.note(context).load(context.host).map_err(NodeError::from)?)
    }

    pub fn clear(self, context: Context<'_>) -> Result<(), HostError> {
        // Without its note, a directory that is removed only in part is not used.
        self.note(context).remove(context.host)?;
        context.host.remove_tree(&self.directory(context), KeepTop::Remove)
    }
}

impl Switch {
    /// Saves the wanted files and those that they replace as the pending change. Files that stay as they are are left out.
    pub fn stage(context: Context<'_>, wanted: &[WantedFile]) -> Result<Vec<SwitchedFile>, HostError> {
        let (host, mut files) = (context.host, Vec::new());
        Slot::Pending.clear(context)?;
        for (path, new) in wanted {
            let former = KeptFile::observe(host, path)?;
            if former.as_ref().map(KeptFile::content) == new.as_ref().map(KeptFile::content) {
                continue;
            }
            for (side, file) in [(Side::Former, &former), (Side::New, new)] {
                if let Some(file) = file {
                    file.save(host, &Slot::Pending.copy(context, side, files.len()))?;
                }
            }
            let mode = |file: &Option<KeptFile>| file.as_ref().map(|file| file.mode);
            files.push(SwitchedFile { path: path.clone(), former_mode: mode(&former), new_mode: mode(new) });
        }
        Ok(files)
    }

    /// Where the program that will be at `path` can be run before the change.
    pub fn staged(context: Context<'_>, files: &[SwitchedFile], path: &Path) -> PathBuf {
        let index = files.iter().position(|file| file.path == path);
        index.map_or_else(|| path.into(), |index| Slot::Pending.copy(context, Side::New, index))
    }

    /// Saves the note of the pending change.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        Slot::Pending.note(context).save(context.host, self)
    }

    /// The version of containerd on a side.
    pub fn version(&self, side: Side) -> &str {
        if side == Side::New { &self.to } else { &self.from }
    }

    /// The files of a side, from the copies in a slot.
    pub fn files(&self, context: Context<'_>, slot: Slot, side: Side) -> Result<Vec<WantedFile>, HostError> {
        let load = |(index, file): (usize, &SwitchedFile)| {
            let (copy, mode) = (slot.copy(context, side, index), file.mode(side));
            let missing = || HostError::file("read", &copy, std::io::ErrorKind::NotFound);
            let kept = mode.map(|_| KeptFile::load(context.host, &copy)?.ok_or_else(missing)).transpose()?;
            Ok((file.path.clone(), kept))
        };
        self.files.iter().enumerate().map(load).collect()
    }

    /// The files of a side that the host does not have yet.
    pub fn missing(&self, context: Context<'_>, side: Side) -> Result<Vec<WantedFile>, HostError> {
        let mut missing = Vec::new();
        for (path, wanted) in self.files(context, Slot::Pending, side)? {
            if context.host.read(&path)?.as_deref() != wanted.as_ref().map(KeptFile::content) {
                missing.push((path, wanted));
            }
        }
        Ok(missing)
    }

    /// Gives the host the files of a side.
    pub fn install(&self, context: Context<'_>, side: Side) -> Result<(), RuntimeError> {
        for (path, wanted) in self.missing(context, side)? {
            context.tell(doing(&format!(
                "{} {}",
                if wanted.is_some() { "write" } else { "remove" },
                path.display()
            )));
            match wanted {
                Some(file) => file.restore(context.host, &path)?,
                None => drop(context.host.remove_file(&path)?),
            }
        }
        // An interrupted run may have written a program without its label. containerd also starts without one.
        let programs = self.programs(side);
        if selinux::can_relabel(context.host)?
            && !programs.is_empty()
            && let Err(error) = context.host.act(Action::Relabel(&programs))
        {
            context.tell(Event::warning(one_line(&error)));
        }
        Ok(())
    }

    /// The executable files of a side.
    fn programs(&self, side: Side) -> Vec<PathBuf> {
        let is_program = |file: &&SwitchedFile| file.mode(side).is_some_and(|mode| mode & 0o111 != 0);
        self.files.iter().filter(is_program).map(|file| file.path.clone()).collect()
    }

    /// Ends the pending change. An upgrade that has succeeded becomes the way back.
    pub fn conclude(&self, context: Context<'_>) -> Result<(), HostError> {
        if self.goal == Side::New {
            Slot::Previous.clear(context)?;
        }
        if self.goal == Side::Former || self.is_rollback {
            return Slot::Pending.clear(context);
        }
        let previous = Slot::Previous.directory(context);
        context.host.rename(&Slot::Pending.directory(context), &previous)?;
        context.host.remove_tree(&previous.join("new"), KeepTop::Remove)
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::damaged_notes::damage_in_turn;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;

    #[test]
    fn a_note_of_version_1_opens() {
        let mut machine = FakeHost::ready();
        machine.file("/var/lib/kubewright/runtime-previous/switch.json", stored("runtime/switch.json"));
        let switch =
            Testbed::new(machine).run(async |context| Slot::Previous.load(context)).0.unwrap().unwrap();
        assert_eq!((switch.from.as_str(), switch.to.as_str(), switch.goal), ("1.6.20", "2.3.9", Side::New));
        assert_eq!((switch.files.len(), switch.former_program), (5, "/usr/bin/containerd".into()));
    }

    #[test]
    fn the_way_back_restores_replaced_files_and_removes_added_ones() {
        let mut machine = FakeHost::ready();
        machine.file("/bin/replaced", "old").file("/bin/same", "new");
        let wanted = ["/bin/replaced", "/bin/same", "/bin/added"]
            .map(|path| (path.into(), Some(KeptFile::new(0o755, b"new".to_vec()))));
        Testbed::new(machine).run(async |context| {
            let contents =
                || wanted.each_ref().map(|(path, _): &WantedFile| context.host.read(path).unwrap());
            let (before, files) = (contents(), Switch::stage(context, &wanted).unwrap());
            let switch = Switch { files, ..serde_json::from_slice(&stored("runtime/switch.json")).unwrap() };
            assert_eq!((switch.files.len(), contents()), (2, before.clone()));
            assert_eq!(switch.programs(Side::New), ["/bin/replaced", "/bin/added"].map(PathBuf::from));
            assert!(!switch.programs(Side::Former).contains(&"/bin/added".into()));
            switch.install(context, Side::New).unwrap();
            assert!(contents().iter().all(|content| content.as_deref() == Some(b"new")));
            switch.install(context, Side::Former).unwrap();
            assert_eq!(contents(), before);
        });
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        let intact = stored("runtime/switch.json");
        damage_in_turn(Note::PendingRuntime, &intact, async |context| {
            Slot::Pending.load(context).map(|it| it.is_some())
        });
        damage_in_turn(Note::PreviousRuntime, &intact, async |context| {
            Slot::Previous.load(context).map(|it| it.is_some())
        });
    }
}
