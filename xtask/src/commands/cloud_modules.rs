//! `cargo xtask campaign cloud-modules`: runs the provider for OpenTofu with a user's own module, and plans the module for GCE with mocked
//! resources.
//!
//! OpenTofu runs in a network namespace without a way out, and with none of the caller's variables or credentials.

use std::path::Path;
use std::process::{Command, ExitCode};

use super::answer;
use crate::arguments::{Arguments, Flag};
use crate::documents::in_tree;
use crate::error::Error;
use crate::fixture::Tool;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[];

/// Google's provider gets made-up credentials, and a port on loopback as its API and as its metadata service.
const GOOGLE: [(&str, &str); 3] = [
    ("GOOGLE_OAUTH_ACCESS_TOKEN", "made-up"),
    ("GOOGLE_COMPUTE_CUSTOM_ENDPOINT", "http://127.0.0.1:9/compute/v1/"),
    ("GCE_METADATA_HOST", "127.0.0.1:9"),
];

/// Each part with its script, which begins in an empty directory. conda-forge files the plugins under Terraform's registry.
const PARTS: [(&str, &str); 2] = [
    ("a user's own module", r#"bash "$TESTS/own-module.sh" "$PROVIDERS""#),
    (
        "the module for GCE",
        r#"mkdir plugins && cp -R -s "$PLUGINS/registry.terraform.io" plugins/registry.opentofu.org
           cp "$PROVIDERS/common.tf" "$PROVIDERS/cloud-controller.tftpl" "$PROVIDERS/gce/main.tf" "$TESTS/gce.tftest.hcl" .
           tofu init -plugin-dir=plugins >/dev/null
           tofu fmt -check -recursive "$PROVIDERS" >&2
           tofu validate -no-color
           tofu test -no-color"#,
    ),
];

pub fn run(_: Arguments) -> Result<ExitCode, Error> {
    let (tofu, plugins) = (Tool::Tofu.ensure()?, Tool::GooglePlugins.ensure()?);
    let search =
        format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", tofu.parent().unwrap_or(Path::new("/")).display());
    let progress = Progress::begin();
    for (name, script) in PARTS {
        progress.tell(name);
        let directory =
            tempfile::tempdir().map_err(|source| Error::File { path: std::env::temp_dir(), source })?;
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-ec", &format!("ip link set lo up\n{script}")]).current_dir(&directory);
        command
            .env_clear()
            .envs(GOOGLE)
            .env("PATH", &search)
            .env("HOME", directory.path())
            .env("PLUGINS", &plugins);
        command.env("PROVIDERS", in_tree("crates/fleet/providers")).env("TESTS", in_tree("tests/providers"));
        answer(&mut command)?.lines().filter(|line| !line.is_empty()).for_each(|line| progress.tell(line));
    }
    Ok(ExitCode::SUCCESS)
}
