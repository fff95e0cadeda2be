//! What the name of a setting means, in the spellings of AWS, MinIO, rclone, s3cmd, k3s and others.

use super::syntax::{Assignment, DEFAULT_PROFILE};

/// Words that only say whose setting it is.
const OWNERS: [&str; 13] = [
    "AWS", "S3", "MINIO", "RCLONE", "STORAGE", "OBJECT", "R2", "B2", "SPACES", "WASABI", "CEPH", "RGW",
    "GARAGE",
];
/// Words that say what the storage is for, as in `etcd-s3-endpoint`. They count only beside one of [`OWNERS`].
const PURPOSES: [&str; 3] = ["ETCD", "BACKUP", "BACKUPS"];
/// Words for servers that backup scripts often name, and that never store a backup.
const UNRELATED: [&str; 8] =
    ["ETCD", "ETCDCTL", "HEALTHCHECK", "HEALTHCHECKS", "WEBHOOK", "SLACK", "SMTP", "PUSHGATEWAY"];
/// Words for an address.
const ADDRESSES: [&str; 10] =
    ["ENDPOINT", "ENDPOINTS", "ENDPOINTURL", "URL", "URI", "HOST", "HOSTNAME", "SERVER", "ADDRESS", "ADDR"];
/// Words that only accompany one of [`ADDRESSES`].
const COMPANIONS: [&str; 5] = ["BACKUP", "BASE", "API", "OVERRIDE", "DEFAULT"];
/// Words with which a name of AWS or MinIO means another service than S3.
const OTHER_SERVICES: [&str; 6] = ["CONSOLE", "BROWSER", "METADATA", "CONTAINER", "SSO", "STS"];
/// Words of a name whose value may look like a host without being one.
const NO_HOSTS: [&str; 17] = [
    "KEY",
    "SECRET",
    "PASSWORD",
    "PASSPHRASE",
    "TOKEN",
    "USER",
    "FILE",
    "PATH",
    "DIR",
    "FOLDER",
    "PREFIX",
    "BUCKET",
    "PROFILE",
    "NAME",
    "CERT",
    "BUNDLE",
    "CA",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    KeyId,
    Secret,
    Token,
    /// s3cmd's name for the token. Scripts use it for other services too.
    AccessToken,
    /// The name for the token in the credentials of Amazon's instances and containers. Scripts use it for anything.
    BareToken,
    Region,
    /// s3cmd's name for the region.
    BucketLocation,
    AddressingStyle,
    /// rclone's switch between the styles of address.
    ForcesPathStyle,
    Authorities,
    Server,
    Port,
    UsesTls,
    /// rclone's name for the maker of the server.
    Provider,
    /// The section of AWS's configuration that has the servers of a profile.
    Services,
    /// A proxy variable, by its usual name.
    Proxy(&'static str),
    Unknown,
}

impl Assignment<'_> {
    pub fn meaning(&self) -> Meaning {
        match self.own_words().concat().as_str() {
            "ACCESSKEYID" | "ACCESSKEY" | "KEYID" => Meaning::KeyId,
            "SECRETACCESSKEY" | "SECRETKEY" | "ACCESSKEYSECRET" | "APPLICATIONKEY" => Meaning::Secret,
            "ROOTUSER" if self.has(&["MINIO"]) => Meaning::KeyId,
            "ROOTPASSWORD" if self.has(&["MINIO"]) => Meaning::Secret,
            "SESSIONTOKEN" => Meaning::Token,
            "ACCESSTOKEN" => Meaning::AccessToken,
            "TOKEN" => Meaning::BareToken,
            "BUCKETLOCATION" if self.value.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') => {
                Meaning::BucketLocation
            }
            "FORCEPATHSTYLE" => Meaning::ForcesPathStyle,
            "REGION" | "DEFAULTREGION" | "REGIONNAME" => Meaning::Region,
            "ADDRESSINGSTYLE" => Meaning::AddressingStyle,
            "CABUNDLE" => Meaning::Authorities,
            "PORT" if self.has(&OWNERS) => Meaning::Port,
            "USEHTTPS" | "USESSL" | "USETLS" | "SECURE" => Meaning::UsesTls,
            "PROVIDER" if self.has(&OWNERS) || self.section != DEFAULT_PROFILE => Meaning::Provider,
            "SERVICES" => Meaning::Services,
            "HTTPSPROXY" => Meaning::Proxy("HTTPS_PROXY"),
            "HTTPPROXY" => Meaning::Proxy("HTTP_PROXY"),
            "ALLPROXY" => Meaning::Proxy("ALL_PROXY"),
            "NOPROXY" => Meaning::Proxy("NO_PROXY"),
            // The value is a bucket.
            _ if self.value.starts_with("s3://") => Meaning::Unknown,
            "HOSTBASE" | "ENDPOINT" | "ENDPOINTURL" => Meaning::Server,
            // A bare `HOST` or `URL` may be that of anything.
            _ if self.is_only_address() && self.has(&OWNERS) => Meaning::Server,
            _ => Meaning::Unknown,
        }
    }

    /// Whether the name has no other owner than AWS. Such a name takes precedence.
    pub fn is_of_aws(&self) -> bool {
        let names = ["ACCESSKEYID", "SECRETACCESSKEY", "SESSIONTOKEN", "REGION", "CABUNDLE", "ENDPOINTURL"];
        names.contains(&self.name_without_aws().as_str())
    }

    /// Whether the value turns a switch off.
    pub fn is_off(&self) -> bool {
        ["false", "no", "off", "0"].iter().any(|it| it.eq_ignore_ascii_case(self.value))
    }

    /// Whether the line gives the server of S3 alone, which in AWS's tools replaces that of all services.
    pub fn is_for_s3_alone(&self) -> bool {
        self.name_without_aws() == "ENDPOINTURLS3" || self.is_of_aws() && self.block.as_deref() == Some("S3")
    }

    /// Whether a server in this line is probably meant for the backups, although the name is not known.
    pub fn may_concern_storage(&self) -> bool {
        let is_other_service =
            self.has(&OTHER_SERVICES) || self.name_without_aws().starts_with("ENDPOINTURL");
        let is_related = self.has(&OWNERS) || self.has(&["BUCKET", "MC", "PROXY"]) || self.is_only_address();
        self.words.is_empty() || is_related && !is_other_service
    }

    /// Whether the name says that its server has nothing to do with storage.
    pub fn is_unrelated(&self) -> bool {
        self.has(&UNRELATED) && !self.has(&OWNERS) && !self.has(&["BACKUP", "BACKUPS"])
    }

    /// Whether the name says that its value is an address.
    pub fn is_named_as_address(&self) -> bool {
        self.words.last().is_some_and(|word| ADDRESSES.contains(&word.as_str()))
    }

    /// Whether only a value with a scheme can be taken for a server.
    pub fn may_resemble_host(&self) -> bool {
        self.has(&NO_HOSTS) && !self.has(&ADDRESSES)
    }

    /// Whether the name belongs to another maker's server than Amazon's.
    pub fn is_of_other_maker(&self) -> bool {
        self.has(&["MINIO", "R2", "B2", "SPACES", "WASABI", "CEPH", "RGW", "GARAGE"])
    }

    fn has(&self, words: &[&str]) -> bool {
        self.words.iter().any(|word| words.contains(&word.as_str()))
    }

    fn name_without_aws(&self) -> String {
        self.words.iter().skip_while(|word| *word == "AWS").map(String::as_str).collect()
    }

    fn is_only_address(&self) -> bool {
        let is_known = |word: &&str| ADDRESSES.contains(word) || COMPANIONS.contains(word);
        self.has(&ADDRESSES) && self.own_words().iter().all(is_known)
    }

    /// The words that say what the setting is.
    fn own_words(&self) -> Vec<&str> {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let words = match words.as_slice() {
            ["RCLONE", "CONFIG", _remote, rest @ ..] => rest,
            all => all,
        };
        words
            .iter()
            .copied()
            .filter(|word| !(OWNERS.contains(word) || PURPOSES.contains(word) && self.has(&OWNERS)))
            .collect()
    }
}
