//! Parses inventories in INI format.
//!
//! Follows Ansible's `ini` plugin.

use std::path::Path;
use std::sync::Arc;

use host::diagnostic::Fault;

use super::inventory::{Inventory, Layer, Variable};
use super::literal::value;
use crate::FleetError;
use crate::document::refused;
use crate::draft::words::words_before_comment;

const COMMENT: char = '#';

/// What the lines of a section contain.
#[derive(Clone, Copy)]
enum Section {
    Hosts,
    Children,
    Variables,
}

/// Parses an INI inventory and adds it to `inventory`.
pub fn parse(path: &Path, text: &str, inventory: &mut Inventory) -> Result<(), FleetError> {
    let (mut group, mut section) = ("ungrouped".to_owned(), Section::Hosts);
    for (number, line) in text.lines().enumerate() {
        let place = format!("{}:{}", path.display(), number + 1);
        let fail = |message: String| refused(path, place.clone(), message);
        let line = line.trim();
        if line.is_empty() || line.starts_with([COMMENT, ';']) {
            continue;
        }
        if let Some(header) = header(line) {
            let (name, kind) = header.split_once(':').unwrap_or((header, ""));
            section = match kind {
                "" | "hosts" => Section::Hosts,
                "children" => Section::Children,
                "vars" => Section::Variables,
                _ => return Err(fail(format!("{kind:?} is no kind of section, only children and vars"))),
            };
            group = name.to_owned();
            inventory.group(&group).place.get_or_insert(place);
            continue;
        }
        match section {
            Section::Children => {
                let child = line.split(COMMENT).next().unwrap_or_default().trim();
                inventory.group(child);
                inventory.group(&group).children.push(child.to_owned());
            }
            Section::Variables => {
                let Some((name, text)) = line.split_once('=') else {
                    return Err(fail("a variable is written as name=value".into()));
                };
                let value = value(text.trim());
                if value.as_str().is_some_and(|text| text.contains(" #")) && !text.contains(['"', '\'']) {
                    let message = "for Ansible, what follows # is a part of this value".into();
                    inventory.notes.push(Fault { place: Some(place.clone()), message, suggestion: None });
                }
                let variable = Variable { value, place: Some(place) };
                inventory.group(&group).inline.insert(name.trim().to_owned(), Arc::new(variable));
            }
            Section::Hosts => {
                let words = words_before_comment(line, COMMENT);
                let mut words = words.ok_or_else(|| fail("a quote is not closed".into()))?.into_iter();
                let pattern = words.next().unwrap_or_default();
                let mut variables = Layer::new();
                for word in words {
                    let Some((name, text)) = word.split_once('=') else {
                        return Err(fail(format!("{word:?} is no variable, which is written as name=value")));
                    };
                    let variable = Variable { value: value(text), place: Some(place.clone()) };
                    variables.insert(name.to_owned(), Arc::new(variable));
                }
                inventory.add_hosts(&pattern, &group, variables, &place).map_err(fail)?;
            }
        }
    }
    Ok(())
}

/// Returns the name in a section header, `[name]`, which only a comment may follow.
fn header(line: &str) -> Option<&str> {
    let (name, rest) = line.strip_prefix('[')?.split_once(']')?;
    let rest = rest.trim_start();
    let is_name = !name.is_empty() && !name.contains(char::is_whitespace);
    (is_name && (rest.is_empty() || rest.starts_with(COMMENT))).then_some(name)
}
