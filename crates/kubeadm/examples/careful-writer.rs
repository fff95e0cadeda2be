//! Writes manifests and a record as operations do, and reports what survives when `cargo xtask campaign power-cuts`
//! cuts the power.
//!
//! `careful-writer write DIRECTORY` writes one version after another, and prints each that is complete.
//! `careful-writer read DIRECTORY` prints the versions on disk as a line of JSON.
#![allow(clippy::disallowed_macros, clippy::disallowed_methods, reason = "it talks to a campaign")]

use std::error::Error;
use std::path::{Path, PathBuf};

use host::files::{FileSpec, Staging};
use host::local::LocalHost;
use host::{Host, Observe};
use kubeadm::plan::{Entry, Record, Touch};
use serde_json::json;

const MANIFESTS: [&str; 4] =
    ["etcd.yaml", "kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml"];
/// A control file, written in place and without fsync, which shows that a power cut does cause visible damage.
const CARELESS: &str = "careless";
const LINES: usize = 300;

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["write", directory] => write(Path::new(directory)),
        ["read", directory] => read(Path::new(directory)),
        _ => Err("usage: careful-writer write|read DIRECTORY".into()),
    }
}

fn write(directory: &Path) -> Result<(), Box<dyn Error>> {
    let host = LocalHost::new(None);
    let manifests = directory.join("manifests");
    host.create_directories(&manifests, 0o700)?;
    let record = Record::of(directory, "cuts");
    let paths: Vec<PathBuf> = MANIFESTS.iter().map(|name| manifests.join(name)).collect();
    for version in 1_u64.. {
        let content = format!("version: {version}\n").repeat(LINES);
        let step = version.to_string();
        let touch = Touch::new("write", manifests.to_string_lossy());
        record.append(&host, &Entry::Change { step: step.clone(), touch })?;
        for path in &paths {
            let file = FileSpec::new(path, 0o600, content.as_bytes());
            host.write_files(&[FileSpec { staging: Staging::In(directory), ..file }])?;
        }
        record.append(&host, &Entry::Done { step })?;
        std::fs::write(directory.join(CARELESS), &content)?;
        println!("{version}");
    }
    Ok(())
}

/// Prints the version of each file, or null if the file is incomplete.
fn read(directory: &Path) -> Result<(), Box<dyn Error>> {
    let host = LocalHost::new(None);
    let version = |path: &Path| {
        let content = host.read(path).ok().flatten().unwrap_or_default();
        let text = String::from_utf8_lossy(&content).into_owned();
        let first = text.lines().next()?;
        let whole = text.len() == (first.len() + 1) * LINES && text.lines().all(|line| line == first);
        first.strip_prefix("version: ").filter(|_| whole)?.parse::<u64>().ok()
    };
    let record = Record::of(directory, "cuts").load(&host)?;
    let recorded = record.done.iter().filter_map(|step| step.parse::<u64>().ok()).max();
    let manifests = MANIFESTS.map(|name| version(&directory.join("manifests").join(name)));
    let careless = version(&directory.join(CARELESS));
    println!(
        "{}",
        json!({ "manifests": manifests, "careless": careless, "recorded": recorded.unwrap_or(0) })
    );
    Ok(())
}
