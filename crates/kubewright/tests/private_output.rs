//! A file that gets a key or a token is private, also if the shell has opened it.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the program is run on files made for it")]

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

const CONFIG: &str = "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.1}
nodeRegistration: {name: cp1}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
encryptionAlgorithm: ECDSA-P256
";

/// Runs `NAME WORDS >output` as a shell with the umask 022 does, and returns the mode of `output`.
fn redirect(directory: &Path, name: &str, words: &str) -> u32 {
    let path = directory.join("output");
    let output = File::create(&path).unwrap();
    output.set_permissions(Permissions::from_mode(0o644)).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_kubewright"));
    command.arg0(name).args(words.split(' ')).current_dir(directory).env_clear().stdout(output);
    assert!(command.status().unwrap().success(), "{words}");
    mode(&path)
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn redirected_keys_and_tokens_are_private() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::write(here.join("c.yaml"), format!("{CONFIG}certificatesDir: {}/pki\n", here.display())).unwrap();
    assert_eq!(redirect(here, "kubewright", "init phase certs ca --config c.yaml"), 0o644);
    for words in [
        "certs certificate-key",
        "token generate",
        "kubeconfig user --client-name alice --config c.yaml",
        "config migrate --old-config c.yaml",
    ] {
        assert_eq!(redirect(here, "kubewright", words), 0o600, "{words}");
        assert_ne!(fs::read(here.join("output")).unwrap(), b"", "{words}");
        assert_eq!(redirect(here, "kubeadm", words), 0o644, "{words}");
    }
}

#[test]
fn a_migrated_file_is_private() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    fs::write(here.join("c.yaml"), CONFIG).unwrap();
    fs::set_permissions(here.join("c.yaml"), Permissions::from_mode(0o644)).unwrap();
    for new in ["new.yaml", "c.yaml"] {
        redirect(here, "kubewright", &format!("config migrate --old-config c.yaml --new-config {new}"));
        assert_eq!(mode(&here.join(new)), 0o600, "{new}");
    }
}
