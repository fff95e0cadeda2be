//! A Wine prefix that looks like Windows Server 2022, with the network and the name of a test machine.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use dev::components::files::write;
use dev::machine::{Machine, Output};
use lab::machine::TestMachine as _;

use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::error::Error;

/// Timeout for one command, in seconds.
const COMMAND_TIMEOUT: &str = "400";
const BOOT: &str = "wineserver --persistent && wine wineboot";
/// The first command fails if no process runs.
const SHUT_DOWN: &str = "wineserver --kill; wineserver --wait";

/// A prefix and the script that runs programs in it. Its processes end when it is dropped.
pub struct Wine {
    directory: PathBuf,
}

impl Wine {
    /// Begins an empty drive in a directory, and removes what an earlier run has left there.
    pub fn new(directory: PathBuf) -> Result<Self, Error> {
        let wine = Self { directory };
        wine.remove()?;
        write(&wine.inside(), include_bytes!("inside.sh"))?;
        fs::set_permissions(wine.inside(), fs::Permissions::from_mode(0o755)).map_err(at(&wine.inside()))?;
        write(&wine.path("test/server.reg"), include_bytes!("server.reg"))?;
        let (source, library) = (wine.directory.join("library.c"), "windows/system32/bcryptprimitives.dll");
        write(&source, include_bytes!("bcryptprimitives.c"))?;
        write(&wine.path(library), b"")?;
        answer(
            Command::new("x86_64-w64-mingw32-gcc")
                .args(["-shared", "-o"])
                .arg(wine.path(library))
                .arg(source),
        )?;
        // Wine adds the drive Z: only if this directory is missing. With Z:, `/etc` would be the directory of this host.
        let drives = wine.directory.join("prefix/dosdevices");
        fs::create_dir(&drives)
            .and_then(|()| symlink("../drive_c", drives.join("c:")))
            .map_err(at(&drives))?;
        Ok(wine)
    }

    /// Starts Wine with the network of a machine. The first start takes about 15 s.
    pub fn start_on(&self, machine: &Machine) -> Result<(), Error> {
        let link = self.directory.join("machine");
        let _ = fs::remove_file(&link);
        symlink(machine.root()?.with_file_name(""), &link).map_err(at(&link))?;
        for name in ["hosts", "resolv.conf"] {
            write(&self.directory.join(name), machine.read_file(&format!("/etc/{name}"))?)?;
        }
        self.restart()?;
        self.succeed(r"reg import C:\test\server.reg").map(drop)
    }

    /// Restarts Windows: all processes end, volatile keys of the registry go, and the services for the boot start.
    pub fn restart(&self) -> Result<(), Error> {
        self.shut_down()?;
        let output = self.execute(&["sh", "-c", BOOT])?;
        expect("Wine starts", output.success(), &output.both())
    }

    /// Ends all processes of this prefix.
    pub fn shut_down(&self) -> Result<(), Error> {
        let mut command = Command::new("sh");
        command.args(["-c", SHUT_DOWN]).env_clear().env("PATH", "/usr/bin:/bin");
        answer(command.env("WINEPREFIX", self.directory.join("prefix"))).map(drop)
    }

    /// Ends all processes, and removes all files.
    pub fn remove(&self) -> Result<(), Error> {
        if self.directory.join("prefix").exists() {
            self.shut_down()?;
            fs::remove_dir_all(&self.directory).map_err(at(&self.directory))?;
        }
        Ok(())
    }

    /// Tells people how to use the prefix.
    pub fn advice(&self) -> String {
        let inside = self.inside();
        format!(
            "start Wine with `{0} sh -c '{BOOT}'`, and run programs with `{0} wine PROGRAM`",
            inside.display()
        )
    }

    /// The script that runs its arguments with this prefix.
    pub fn inside(&self) -> PathBuf {
        self.directory.join("inside")
    }

    /// Where this host has a file of the drive C:, such as `k/kubelet.exe`.
    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.join("prefix/drive_c").join(file)
    }

    /// Does something while programs see the files of this host as the drive Z:.
    pub fn with_host_files<T>(&self, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let drive = self.directory.join("prefix/dosdevices/z:");
        symlink("/", &drive).map_err(at(&drive))?;
        let done = work();
        fs::remove_file(&drive).map_err(at(&drive))?;
        done
    }

    /// Runs a Windows program, whatever comes of it. `variables` are written as `NAME=VALUE`, and the words of `line` are
    /// separated by spaces. The status is only the lowest byte of the program's.
    pub fn run(&self, variables: &[&str], line: &str) -> Result<Output, Error> {
        self.execute(&[&["env"], variables, &["wine"], &line.split(' ').collect::<Vec<_>>()].concat())
    }

    /// Runs a Windows program that has to succeed, and returns its standard output.
    pub fn succeed(&self, line: &str) -> Result<String, Error> {
        let output = self.run(&[], line)?;
        expect(&format!("`{line}` succeeds"), output.success(), &ending(&output))?;
        Ok(output.text())
    }

    /// The output goes into files, because Wine's own processes would keep a pipe open.
    fn execute(&self, words: &[&str]) -> Result<Output, Error> {
        let (stdout, stderr) = (self.directory.join("stdout"), self.directory.join("stderr"));
        let create = |path: &Path| {
            let _ = fs::remove_file(path);
            File::create(path).map_err(at(path))
        };
        let mut command = Command::new("timeout");
        command
            .args(["--foreground", COMMAND_TIMEOUT])
            .arg(self.inside())
            .args(words)
            .current_dir(self.path(""));
        let status = command.stdin(Stdio::null()).stdout(create(&stdout)?).stderr(create(&stderr)?).status();
        let status = status.map_err(at(&self.inside()))?.code().unwrap_or(-1);
        Ok(Output { status, stdout: read(&stdout)?, stderr: read(&stderr)? })
    }
}

impl Drop for Wine {
    fn drop(&mut self) {
        if self.directory.exists() {
            let _ = self.shut_down();
        }
    }
}

/// The status and the output of a command, for errors.
pub fn ending(output: &Output) -> String {
    format!("status {}\n{}", output.status, output.both())
}

pub fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(at(path))
}

pub fn copy(source: &Path, target: &Path) -> Result<(), Error> {
    Ok(write(target, read(source)?)?)
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> Error + use<> {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}
