//! Files that a draft needs beside the cluster file.

use host::Secret;

use super::Draft;

/// A file beside the new cluster file, which one field names.
#[derive(Clone, Debug)]
pub struct Companion {
    /// The name of the file.
    pub name: &'static str,
    /// The content, which may have passwords.
    pub content: Secret<String>,
    /// The field of the cluster file, and its value in YAML.
    pub(super) field: (&'static str, String),
    /// The setting of the other tool that the file comes from, and its position.
    pub(super) source: (&'static str, Option<String>),
}

impl Draft {
    /// Leaves out each companion that cannot be written, together with its field. `obstacle` gives the reason for the note.
    pub fn leave_out_companions(&mut self, obstacle: impl Fn(&Companion) -> Option<String>) {
        for companion in std::mem::take(&mut self.companions) {
            let Some(reason) = obstacle(&companion) else {
                self.companions.push(companion);
                continue;
            };
            let Companion { field: (field, _), source: (setting, place), .. } = companion;
            self.note(
                place,
                format!(
                    "{setting} belongs in a file for the field {field}, and is left out because {reason}"
                ),
            );
        }
    }
}
