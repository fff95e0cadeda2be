//! Reads the objects of an entry from a file, a directory or a URL.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use host::diagnostic::Fault;
use host::{Diagnostic, FileKind, HostError, Observe, Secret};
use kubeadm::config::object_file::{self, ObjectFileError, fields_at, kind};
use kubeadm::config::user_file;
use lifecycle::addons::manifests::ObjectId;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use yaml::{ParseError, StreamReader};

use crate::file::described::Described;

/// The size limit of an entry, in bytes. Its objects reach a host in one message.
pub const MANIFESTS_SIZE_LIMIT: usize = object_file::FILE_SIZE_LIMIT;
/// A host parses JSON of at most 128 levels, and a request has some levels of its own.
const NESTING_LIMIT: usize = 100;
/// Links can lead in a circle.
const DEPTH_LIMIT: usize = 12;
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// Downloads the content at a URL, or says why that failed.
pub type Download<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

/// Where the objects of an entry come from.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "String")]
pub struct ManifestSource {
    written: String,
    objects: Arc<[Value]>,
}

impl From<String> for ManifestSource {
    fn from(written: String) -> Self {
        Self { written, objects: Arc::default() }
    }
}

impl Described for ManifestSource {
    fn schema() -> Value {
        String::schema()
    }
}

impl ManifestSource {
    pub(super) fn is_url(&self) -> bool {
        self.written.contains("://")
    }

    /// The objects, in the order in which they are applied.
    pub(super) fn objects(&self) -> &[Value] {
        &self.objects
    }

    pub(super) fn read(
        &mut self,
        beside: &Path,
        host: &dyn Observe,
        (download, digest): (Download<'_>, Option<&str>),
    ) -> Result<(), Vec<Fault>> {
        // A URL may have credentials.
        let place = if self.is_url() {
            kubeadm::secrets::value(&self.written).into()
        } else {
            beside.parent().unwrap_or(Path::new("")).join(&self.written)
        };
        let fault = |message: String| vec![user_file::fault(&place, None, message)];
        let (mut objects, mut reader) = (Vec::new(), StreamReader::default());
        if self.is_url() {
            let content =
                download(&self.written).map_err(|reason| fault(kubeadm::secrets::value(&reason)))?;
            let found = hex::encode(Sha256::digest(&content));
            if !digest.is_some_and(|digest| digest.eq_ignore_ascii_case(&found)) {
                return Err(fault(format!(
                    "its digest is {found}, not that of the field sha256; find out why before you change the field"
                )));
            }
            objects = parse(&mut reader, &place, &content).map_err(|fault| vec![fault])?;
        } else {
            let is_manifest = |file: &PathBuf| {
                *file == place
                    || file
                        .extension()
                        .is_some_and(|it| EXTENSIONS.iter().any(|known| it.eq_ignore_ascii_case(known)))
            };
            for file in
                files_below(host, &place, 0).map_err(|fault| vec![fault])?.into_iter().filter(is_manifest)
            {
                let content = read_file(host, &file).map_err(|fault| vec![fault])?;
                objects.extend(parse(&mut reader, &file, content.expose()).map_err(|fault| vec![fault])?);
            }
        }
        if objects.is_empty() {
            return Err(fault("it has no objects; to remove those of the entry, write state: absent".into()));
        }
        objects.sort_by_cached_key(|object| ObjectId::of(object).stage());
        self.objects = objects.into();
        Ok(())
    }
}

pub(super) fn unreadable(path: &Path, error: &HostError) -> Fault {
    user_file::fault(path, None, Diagnostic::of(error).one_line())
}

/// The file at `path`, or all files below it in the order of their names, without hidden ones. Links are followed.
pub(super) fn files_below(host: &dyn Observe, path: &Path, depth: usize) -> Result<Vec<PathBuf>, Fault> {
    let failed = |e: HostError| unreadable(path, &e);
    let target =
        host.canonical(path).map_err(failed)?.map(|target| host.info(&target)).transpose().map_err(failed)?;
    match target.flatten().map(|info| info.kind) {
        None => Err(user_file::fault(path, None, "there is no such file or directory")),
        Some(FileKind::Directory) if depth == DEPTH_LIMIT => Err(user_file::fault(
            path,
            None,
            "the directories are nested too deeply, or a link leads in a circle",
        )),
        Some(FileKind::Directory) => {
            let mut names = host.list(path).map_err(failed)?.unwrap_or_default();
            names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
            names.sort();
            let below = names.iter().map(|name| files_below(host, &path.join(name), depth + 1));
            Ok(below.collect::<Result<Vec<_>, _>>()?.concat())
        }
        Some(_) => Ok(vec![path.into()]),
    }
}

/// Reads a file of objects or values.
pub(super) fn read_file(host: &dyn Observe, path: &Path) -> Result<Secret<Vec<u8>>, Fault> {
    let too_large =
        || user_file::fault(path, None, format!("it is larger than {} MiB", MANIFESTS_SIZE_LIMIT >> 20));
    match host.read_at_most(path, MANIFESTS_SIZE_LIMIT as u64).map(|content| content.map(Secret::new)) {
        Ok(Some(content)) => Ok(content),
        Ok(None) => Err(user_file::fault(path, None, "there is no such file")),
        Err(error) if error.is_too_large() => Err(too_large()),
        Err(error) => Err(unreadable(path, &error)),
    }
}

/// The fault for a file that cannot be parsed. `remedy` says what to do if the files of its entry exceed a limit.
pub(super) fn parse_fault(path: &Path, error: &ParseError, remedy: &str) -> Fault {
    let fault = user_file::syntax_fault(path, error);
    let excess = match error {
        ParseError::TooLarge { limit, .. } => format!("{} MiB", limit >> 20),
        ParseError::TooManyNodes { .. } => format!("{} keys and values", yaml::MAX_NODES),
        _ => return fault,
    };
    Fault { message: format!("with this file, the entry has more than {excess}; {remedy}"), ..fault }
}

fn parse(reader: &mut StreamReader, path: &Path, content: &[u8]) -> Result<Vec<Value>, Fault> {
    let fault = |message: String| user_file::fault(path, None, message);
    if path.file_stem().is_some_and(|stem| stem.eq_ignore_ascii_case("kustomization")) {
        return Err(fault(
            "kustomize is not run; name its result instead: kubectl kustomize DIRECTORY >FILE".into(),
        ));
    }
    let text = user_file::text(path, content)?;
    let mut objects = object_file::parse_next(reader, &text).map_err(|error| match error {
        ObjectFileError::Yaml(error) => parse_fault(path, &error, "split it into several entries"),
        other => fault(other.to_string()),
    })?;
    for object in &mut objects {
        if depth(object) > NESTING_LIMIT {
            return Err(fault(format!(
                "{}: its values are nested more than {NESTING_LIMIT} levels deep",
                ObjectId::of(object)
            )));
        }
        // An exported object has these, and the API server would take them for conditions.
        fields_at(object, &["metadata"]).into_iter().for_each(|metadata| {
            metadata.retain(|name, _| !["uid", "resourceVersion"].contains(&name.as_str()))
        });
        if kind(object) == "Secret" && object["apiVersion"] == "v1" {
            encode_secret(object).map_err(|key| {
                fault(format!("{}: the value of {key} must be text; put it in quotes", ObjectId::of(object)))
            })?;
        }
    }
    Ok(objects)
}

/// How many levels of maps and lists a value has.
fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// Moves `stringData` to `data`, or server-side apply would never remove its keys. Returns a key whose value is not text, which
/// the API server would quote in its error.
fn encode_secret(secret: &mut Value) -> Result<(), String> {
    let is_wrong = |(_, value): &(&String, &Value)| !value.is_string() && !value.is_null();
    if let Some((key, _)) =
        ["data", "stringData"].iter().filter_map(|field| secret[field].as_object()).flatten().find(is_wrong)
    {
        return Err(key.clone());
    }
    let Some(plain) = secret
        .as_object_mut()
        .and_then(|fields| fields.remove("stringData"))
        .filter(|plain| !plain.is_null())
    else {
        return Ok(());
    };
    let encoded = |(key, value): (&String, &Value)| {
        (key.clone(), BASE64_STANDARD.encode(value.as_str().unwrap_or_default()).into())
    };
    let (plain, data) =
        plain.as_object().zip(fields_at(secret, &["data"])).ok_or("each key in stringData")?;
    data.extend(plain.iter().map(encoded));
    Ok(())
}

#[cfg(test)]
mod tests;
