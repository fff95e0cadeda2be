//! The field `backup`.

use std::path::Path;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use host::diagnostic::Fault;
use host::{Diagnostic, Host};
use lifecycle::backup::{DEFAULT_DRILL_INTERVAL, Location, Place, Settings};
use lifecycle::settings::features::BackupOrder;
use pki::BackupKey;
use serde::{Deserialize, Deserializer, de};
use storage::{Access, Address, Target};

use super::ClusterFile;
use super::described::described;
use super::named_file::NamedFile;
use crate::FleetError;

const USUAL_INTERVAL: Duration = Duration::from_hours(6);
const USUAL_NUMBER: u16 = 28;
const HELP_FOR_NEW_CLUSTER: &str = "create the files. A new cluster gets its key from `age-keygen -o FILE`; store that key away from the cluster";
const HELP_FOR_EXISTING_CLUSTER: &str = "get the files from whoever has set up the backups; a control-plane node that sends backups has \
    the key in /var/lib/kubewright/backup. Do not make a new key for a cluster that has backups: they open only with their own";

described! {
    /// Remote backups of the cluster.
    pub struct Backup {
        /// Where the backups go: s3://BUCKET/FOLDER, sftp://USER@HOST/DIRECTORY, exec:PROGRAM, or a directory of each control-plane node.
        #[changes(PerHost, "Backups at the former place stay.")]
        pub to: String,
        /// The file with the key that encrypts them, from `age-keygen` or `kubewright certs certificate-key`.
        #[changes(PerHost, "A backup with the new key is sent. Earlier backups still need the former one.")]
        pub key: NamedFile,
        /// For S3, a file with AWS_ACCESS_KEY_ID and the like. For SFTP, a private key.
        #[changes(PerHost)]
        #[serde(default)]
        pub credentials: Option<NamedFile>,
        /// For S3, a file with the certificate of a private CA. For SFTP, one with lines of known_hosts.
        #[changes(PerHost)]
        #[serde(default)]
        pub trust: Option<NamedFile>,
        /// The time between two backups. By default, 6h.
        #[changes(PerHost)]
        #[serde(default, deserialize_with = "interval")]
        pub every: Option<GoDuration>,
        /// How many backups are kept. By default, 28.
        #[changes(PerHost)]
        #[serde(default)]
        pub keep: Option<u16>,
        /// The time between two drills, which start the newest backup in a sandbox. By default, 24h for a remote target; 0s turns them off.
        #[changes(PerHost)]
        #[serde(default, deserialize_with = "interval")]
        pub drill_every: Option<GoDuration>,
    }
}

/// Reads a duration, with the help that the flags give for days.
fn interval<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<GoDuration>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    let refused = |e| de::Error::custom(format!("{e}; {}", GoDuration::HELP));
    text.map(|text| text.parse().map_err(refused)).transpose()
}

impl Backup {
    /// Whether the target is a directory of the nodes.
    pub fn is_local(&self) -> bool {
        Location::of(&self.to) == Location::Local
    }

    /// Returns the faults, each with the name of its field.
    pub(super) fn faults(&self) -> Vec<(&'static str, String)> {
        let mut faults = Vec::new();
        match self.to.parse() {
            Err(e) => faults.push(("to", Diagnostic::of(&e).one_line())),
            Ok(Address::S3 { .. }) if self.credentials.is_none() => {
                faults.push(("to", "an S3 target needs credentials".into()))
            }
            Ok(Address::Program(_)) if self.credentials.is_some() || self.trust.is_some() => {
                faults.push((
                    "to",
                    "a program gets neither credentials nor trust; it has to find its own".into(),
                ));
            }
            Ok(Address::Directory(_)) if self.credentials.is_some() || self.trust.is_some() => {
                faults.push(("to", "a directory needs neither credentials nor trust".into()));
            }
            Ok(_) => {}
        }
        let is_too_short = self.every.is_some_and(|it| it.or_zero().as_secs() == 0);
        faults.extend(is_too_short.then(|| ("every", "it must be at least one second".into())));
        faults.extend((self.keep == Some(0)).then(|| ("keep", "it must be at least 1".into())));
        faults
    }

    /// Reads the files, and checks them as the nodes will. The secret ones may be missing, because they are kept out of Git.
    pub(super) fn read(&mut self, host: &dyn Host, beside: &Path) -> Result<(), Fault> {
        [&mut self.key]
            .into_iter()
            .chain(&mut self.credentials)
            .try_for_each(|file| file.read_if_present(host, beside))?;
        self.trust.iter_mut().try_for_each(|file| file.read(host, beside))?;
        if !self.key.is_missing {
            BackupKey::parse(&self.key.text())
                .map_err(|e| self.key.fault(format!("it has no valid key: {e}")))?;
        }
        if self.credentials.as_ref().is_some_and(|file| file.is_missing) {
            return Ok(());
        }
        let Place { to, credentials, trust } = self.settings().place;
        let access =
            Access { credentials: credentials.as_deref(), trust: trust.as_deref(), ..Access::default() };
        let opened = to.parse().and_then(|address| Target::open(host, &address, access));
        opened.map(drop).map_err(|e| Fault::new(Diagnostic::of(&e).one_line()))
    }

    /// The secret files that this machine lacks, each with its field.
    pub(crate) fn missing_files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let secrets = [("key", Some(&self.key)), ("credentials", self.credentials.as_ref())];
        secrets
            .into_iter()
            .filter_map(|(field, file)| Some((field, file.filter(|it| it.is_missing)?.path.as_path())))
    }

    /// Fails if this machine lacks a secret file, which `purpose` needs. Only a cluster that `is_new` has no key yet.
    pub fn require_files(&self, purpose: &str, is_new: bool) -> Result<(), FleetError> {
        let fault = |(field, path): (&str, &Path)| {
            let message = format!("there is no such file, and {purpose} needs it as backup.{field}");
            Fault::at(path.display(), message)
        };
        let faults: Vec<Fault> = self.missing_files().map(fault).collect();
        let help = if is_new { HELP_FOR_NEW_CLUSTER } else { HELP_FOR_EXISTING_CLUSTER };
        if faults.is_empty() {
            Ok(())
        } else {
            Err(FleetError::MissingBackupFiles { faults, help: help.into() })
        }
    }

    /// The settings, with the paths of this machine.
    pub fn settings(&self) -> Settings {
        let path = |file: &Option<NamedFile>| file.as_ref().map(|file| file.path.clone());
        let to = self.to.parse().map_or_else(|_| self.to.clone(), |address: Address| address.to_string());
        let drills = self
            .drill_every
            .map(GoDuration::or_zero)
            .or((!self.is_local()).then_some(DEFAULT_DRILL_INTERVAL));
        Settings {
            place: Place { to, credentials: path(&self.credentials), trust: path(&self.trust) },
            key: self.key.path.clone(),
            every_seconds: self.every.map_or(USUAL_INTERVAL, GoDuration::or_zero).as_secs(),
            keep: self.keep.unwrap_or(USUAL_NUMBER).into(),
            drill_every_seconds: drills.map(|it| it.as_secs()).filter(|seconds| *seconds > 0),
        }
    }

    pub(crate) fn order(&self) -> BackupOrder {
        // `ssh` rejects a private key with the line ends of Windows, or without the last one.
        let lines = |file: &NamedFile| file.text().lines().flat_map(|line| [line, "\n"]).collect();
        BackupOrder {
            settings: self.settings(),
            key: lines(&self.key),
            credentials: self.credentials.as_ref().map(lines),
            trust: self.trust.as_ref().map(lines),
            missing: self.missing_files().map(|(field, _)| field.into()).collect(),
        }
    }
}

impl ClusterFile {
    /// Whether the file says which cluster it describes. That cluster may have backups, even if its hosts are empty now.
    pub fn names_cluster(&self) -> bool {
        self.ca_cert_hash.is_some() || self.cluster_uid.is_some()
    }
}
