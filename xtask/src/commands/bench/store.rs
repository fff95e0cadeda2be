//! Stores measurements on disk, so that each benchmark can be run by itself and one document still covers all.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::BenchError;
use super::pairs::{Pair, Sample};
use crate::error::Error;

const DIRECTORY: &str = "target/bench";

/// The measurements of a pair of programs. Those of other builds are not mixed with them.
pub struct Store {
    programs: String,
}

impl Store {
    /// The measurements of these programs.
    pub fn of(programs: &[&Path]) -> Result<Store, Error> {
        let mut hasher = DefaultHasher::new();
        for program in programs {
            let content = fs::read(program).map_err(|source| file_error(program.to_path_buf(), source))?;
            content.hash(&mut hasher);
        }
        Ok(Store { programs: format!("{:016x}", hasher.finish()) })
    }

    /// Stores the results of a benchmark, replacing earlier ones.
    pub fn keep(&self, measure: &str, pairs: &[Pair]) -> Result<(), Error> {
        let path = path(measure);
        let failed = |source| file_error(path.clone(), source);
        fs::create_dir_all(DIRECTORY).map_err(failed)?;
        fs::write(&path, render(&self.programs, pairs).to_string()).map_err(failed)
    }

    /// Loads the results of a benchmark. They are empty unless these programs were measured.
    pub fn load(&self, measure: &str) -> Result<Vec<Pair>, Error> {
        let path = path(measure);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(source) => return Err(file_error(path, source)),
        };
        let stored = serde_json::from_slice(&text).ok();
        let pairs = stored.and_then(|value| parse(&self.programs, &value));
        Ok(pairs.ok_or(BenchError::Stored { path })?)
    }
}

fn path(measure: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{measure}.json"))
}

fn file_error(path: PathBuf, source: std::io::Error) -> Error {
    Error::File { path, source }
}

fn render(programs: &str, pairs: &[Pair]) -> Value {
    let pairs: Vec<_> =
        pairs.iter().map(|pair| json!({"reference": pair.reference, "ours": pair.ours})).collect();
    json!({"programs": programs, "pairs": pairs})
}

/// Returns `None` if the value is malformed, and no pairs if it belongs to other programs.
fn parse(programs: &str, value: &Value) -> Option<Vec<Pair>> {
    if value.get("programs")?.as_str()? != programs {
        return Some(Vec::new());
    }
    let sample = |value: &Map<String, Value>| -> Option<Sample> {
        value.iter().map(|(name, value)| Some((name.clone(), value.as_f64()?))).collect()
    };
    let pair = |value: &Value| {
        Some(Pair {
            reference: sample(value.get("reference")?.as_object()?)?,
            ours: sample(value.get("ours")?.as_object()?)?,
        })
    };
    value.get("pairs")?.as_array()?.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs() -> Vec<Pair> {
        let sample = |value| Sample::from([("exit".to_owned(), value), ("phase certs".to_owned(), 0.5)]);
        vec![Pair { reference: sample(7.25), ours: sample(5.0) }; 2]
    }

    #[test]
    fn what_is_kept_is_found_again() {
        assert_eq!(parse("a", &render("a", &pairs())), Some(pairs()));
    }

    #[test]
    fn measurements_of_other_programs_do_not_count() {
        assert_eq!(parse("b", &render("a", &pairs())), Some(Vec::new()));
    }

    #[test]
    fn what_makes_no_sense_is_nothing() {
        assert_eq!(parse("a", &json!({})), None);
        assert_eq!(parse("a", &json!({"programs": "a", "pairs": [{"ours": {}}]})), None);
    }
}
