//! What each tool calls its settings.

/// What a setting is for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Id,
    Secret,
    Token,
    Region,
    Server,
    AddressingStyle,
    CaBundle,
    HttpsProxy,
    HttpProxy,
    NoProxy,
    BucketLocation,
    HostBase,
    HostBucket,
    UseHttps,
    ProxyHost,
    ProxyPort,
    Provider,
    ForcePathStyle,
}

pub(super) struct Tool {
    /// The names of each key, in any case. The first name that a file has counts.
    pub keys: &'static [(Key, &'static [&'static str])],
    /// The beginnings of other names that are known not to be the server of the bucket.
    pub unused: &'static [&'static str],
}

/// These names count in every syntax, and take precedence over a tool's own.
pub(super) const VARIABLES: Tool = Tool {
    keys: &[
        (Key::Id, &["AWS_ACCESS_KEY_ID"]),
        (Key::Secret, &["AWS_SECRET_ACCESS_KEY"]),
        (Key::Token, &["AWS_SESSION_TOKEN"]),
        (Key::Region, &["AWS_REGION", "AWS_DEFAULT_REGION"]),
        (Key::Server, &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]),
        (Key::AddressingStyle, &["AWS_S3_ADDRESSING_STYLE"]),
        (Key::CaBundle, &["AWS_CA_BUNDLE"]),
        (Key::HttpsProxy, &["HTTPS_PROXY", "ALL_PROXY"]),
        (Key::HttpProxy, &["HTTP_PROXY", "ALL_PROXY"]),
        (Key::NoProxy, &["NO_PROXY"]),
    ],
    unused: &["aws_account_id", "aws_credential_expiration", "aws_default_output", "aws_pager"],
};

pub(super) const JSON: Tool = Tool {
    keys: &[
        (Key::Id, &["AccessKeyId"]),
        (Key::Secret, &["SecretAccessKey"]),
        (Key::Token, &["Token", "SessionToken"]),
    ],
    unused: &["expiration", "lastupdated", "rolearn"],
};

pub(super) const AWS: Tool = Tool {
    keys: &[
        (Key::Id, &["aws_access_key_id"]),
        (Key::Region, &["region"]),
        (Key::Server, &["s3.endpoint_url", "endpoint_url"]),
        (Key::AddressingStyle, &["s3.addressing_style", "addressing_style"]),
        (Key::CaBundle, &["ca_bundle"]),
    ],
    unused: &["cli_", "credential_", "mfa_", "role_", "s3.use_", "sso_", "sts_", "use_", "x_security_token"],
};

pub(super) const RCLONE: Tool = Tool {
    keys: &[
        (Key::Id, &["access_key_id"]),
        (Key::Secret, &["secret_access_key"]),
        (Key::Token, &["session_token"]),
        (Key::Region, &["region"]),
        (Key::Server, &["endpoint"]),
        (Key::Provider, &["provider"]),
        (Key::ForcePathStyle, &["force_path_style"]),
    ],
    unused: &["description", "role_", "server_side_", "sse_", "use_"],
};

pub(super) const S3CMD: Tool = Tool {
    keys: &[
        (Key::Id, &["access_key"]),
        (Key::Secret, &["secret_key"]),
        (Key::Token, &["access_token"]),
        (Key::CaBundle, &["ca_certs_file"]),
        (Key::BucketLocation, &["bucket_location"]),
        (Key::HostBase, &["host_base"]),
        (Key::HostBucket, &["host_bucket"]),
        (Key::UseHttps, &["use_https"]),
        (Key::ProxyHost, &["proxy_host"]),
        (Key::ProxyPort, &["proxy_port"]),
    ],
    unused: &["check_ssl_", "cloudfront_", "gpg_", "kms_", "simpledb_", "website_"],
};

/// The providers for which rclone 1.73 puts the bucket into the name of the server, whatever `force_path_style` says.
pub(super) const VIRTUAL_PROVIDERS: &str = "AWS Alibaba Cubbit DigitalOcean Dreamhost GCS Hetzner HuaweiOBS Intercolo Leviia \
    Linode LyveCloud Netease OVHcloud Petabox Rabata RackCorp Scaleway Selectel Servercore Storj Synology TencentCOS Wasabi Zata";
