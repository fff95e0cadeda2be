//! The staging directory with the packages' contents, under the names that `packaging/*.yaml` use.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::files::create_directory;

use super::{Changes, Commit, VERSION, answer};
use crate::documents::{in_tree, read, write};
use crate::error::Error;

const PROGRAM: &str = "kubewright";
/// The program's names, each with the shells that get a completion script.
const NAMES: [(&str, &[&str]); 2] = [("kubewright", &["bash", "fish", "zsh"]), ("kubeadm", &["bash", "zsh"])];
const COPIED: [&str; 6] = [
    "LICENSE",
    "README.md",
    "packaging/copyright",
    "packaging/lintian-overrides",
    "packaging/reload-systemd",
    DROP_IN,
];
/// The systemd drop-in for the kubelet. Both package formats ship it, each with its own directory for the user's settings.
const DROP_IN: &str = "crates/upstream/node/10-kubeadm.conf";
const SETTINGS: [(&str, &str); 2] = [("deb", "/etc/default/"), ("rpm", "/etc/sysconfig/")];

pub struct Stage(pub PathBuf);

impl Stage {
    /// Stages everything except the target's program. `program` generates the manual pages and completion scripts.
    pub fn make(
        directory: &Path,
        program: &Path,
        changes: &Changes,
        commit: &Commit,
    ) -> Result<Stage, Error> {
        let stage = Stage(directory.to_owned());
        create_directory(&directory.join("completion"))?;
        for (name, shells) in NAMES {
            let pages = directory.join("man").join(name);
            answer(Command::new(program).args(["man", "--name", name]).arg(&pages))?;
            answer(Command::new("sh").current_dir(&pages).args(["-c", "gzip --best --no-name *"]))?;
            // The program's behaviour depends on its file name.
            let called = directory.join(name);
            fs::copy(program, &called).map_err(|source| Error::File { path: called.clone(), source })?;
            for shell in shells {
                let script = answer(Command::new(&called).args(["completion", *shell]))?;
                write(&directory.join("completion").join(format!("{name}.{shell}")), &script)?;
            }
        }
        for path in COPIED {
            let target = directory.join(Path::new(path).file_name().unwrap_or_default());
            fs::copy(in_tree(path), &target).map_err(|source| Error::File { path: target, source })?;
        }
        let [(_, of_deb), (_, of_rpm)] = SETTINGS;
        write(&directory.join("10-kubeadm.rpm.conf"), &read(&in_tree(DROP_IN))?.replace(of_deb, of_rpm))?;
        write(&directory.join("changelog.yaml"), &changes.for_packages(VERSION, commit))?;
        stage.open()?;
        let date = format!("--date=@{}", commit.time);
        answer(Command::new("find").arg(directory).args(["-exec", "touch", &date, "{}", "+"]))?;
        Ok(stage)
    }

    /// Replaces the staged program with the one for the next target.
    pub fn take_program(&self, program: &Path) -> Result<(), Error> {
        let target = self.0.join(PROGRAM);
        fs::copy(program, &target).map_err(|source| Error::File { path: target, source })?;
        self.open()
    }

    /// Makes everything readable for all, so that the modes do not depend on the user who builds the packages.
    fn open(&self) -> Result<(), Error> {
        answer(Command::new("chmod").args(["--recursive", "u=rwX,go=rX"]).arg(&self.0)).map(drop)
    }

    /// Makes the archive for machines without a package manager.
    pub fn archive(&self, results: &Path, processor: &str, commit: &Commit) -> Result<(), Error> {
        create_directory(results)?;
        let name = format!("kubewright-v{VERSION}-linux-{processor}");
        let archive = results.join(format!("{name}.tar.gz"));
        let mut tar = Command::new("tar");
        tar.current_dir(&self.0)
            .args(["--create", "--use-compress-program=gzip --best --no-name", "--file"])
            .arg(archive)
            .args(["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=u+rw,go+r,go-w"])
            // The pattern `*/kubewright` must match only the binary.
            .arg("--transform=s,^man/kubewright,man/man1,")
            .args([&format!("--mtime=@{}", commit.time), &format!("--transform=s,^,{name}/,")])
            .args([PROGRAM, "man", "completion", "LICENSE", "README.md", "10-kubeadm.conf"]);
        answer(&mut tar).map(drop)
    }

    /// Makes the archive for Windows. It has no directory, so that `Expand-Archive` leaves the program where it is told to.
    pub fn zip(&self, program: &Path, results: &Path, commit: &Commit) -> Result<(), Error> {
        create_directory(results)?;
        let staged = self.0.join(format!("{PROGRAM}.exe"));
        fs::copy(program, &staged).map_err(|source| Error::File { path: staged.clone(), source })?;
        self.open()?;
        answer(Command::new("touch").arg(format!("--date=@{}", commit.time)).arg(&staged))?;
        let mut zip = Command::new("zip");
        // The format stores local times. `-X` leaves out owners and further times.
        zip.env("TZ", "UTC")
            .args(["--quiet", "--junk-paths", "-9", "-X"])
            .arg(results.join(format!("kubewright-v{VERSION}-windows-amd64.zip")))
            .args([staged, self.0.join("LICENSE"), self.0.join("README.md")]);
        answer(&mut zip).map(drop)
    }
}
