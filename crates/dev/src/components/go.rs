//! Compiles programs with this host's `go` command.
//!
//! Modules are downloaded and verified as the environment configures (GOPROXY, GOSUMDB and so on).

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use super::ComponentsError;
use super::cache::{Cache, Entry, Key};
use super::collector;
use super::compilation::{Compilation, LIST_FORMAT};
use super::estimate::Estimate;
use super::files::{self, FileError};
use super::go_mod::{directory_of, render_go_mod};
use super::news::Reporter;
use super::program::{Build, KUBERNETES, LeftOut, Linking, OWN, Probe, Purpose};
use super::release::Release;
use super::workspace::{CommandError, Workspace, answer};
pub use published::{Module, Unpublished};

mod published;

/// Where Go's installation instructions put it. This is the fallback if it is not on PATH.
const USUAL_DIRECTORY: &str = "/usr/local/go/bin";

/// Go's name of Windows.
pub const WINDOWS: &str = "windows";

/// Increase this when the same inputs should produce different programs.
const REVISION: &str = "1";

/// The components were released with this Go, and kubeadm words some errors differently with a later one. `go` downloads it.
const UPSTREAM_GO: &str = "go1.26.8+auto";
/// From this minor version on, Kubernetes is released with the Go that this project requires.
const FIRST_MINOR_OF_OWN_GO: u64 = 38;

/// The linker strips debugging information, so the compiler need not spend its time on it. The user's flags follow, and win.
const COMPILER_FLAGS: &str = "-gcflags=all=-dwarf=false";

/// Go can't be used.
#[derive(Debug, thiserror::Error)]
pub enum GoError {
    /// Go is not installed.
    #[error("there is no `go` on PATH or in {USUAL_DIRECTORY}; install Go from https://go.dev/dl")]
    Missing,
    /// `go env` printed unexpected output.
    #[error("{} doesn't tell its version, system and architecture; it said {said:?}", go.display())]
    Unknown { go: PathBuf, said: String },
    /// Go did not report the source directory of a module.
    #[error("{} doesn't tell where the source text of {module} is", go.display())]
    NoSource { go: PathBuf, module: String },
}

/// A program that reports the wrong version.
#[derive(Debug, thiserror::Error)]
#[error("{} should print the line {expected:?} but printed {said:?}", program.display())]
pub struct WrongVersion {
    pub program: PathBuf,
    /// The line that was expected.
    pub expected: String,
    pub said: String,
}

/// The Go installation of this host.
#[derive(Debug)]
pub struct Go {
    program: PathBuf,
    version: String,
    /// `GOFLAGS`.
    flags: String,
    pub system: String,
    pub architecture: String,
    /// The C compiler for the architecture.
    pub c_compiler: &'static str,
    /// Further directories with C libraries, as options of the linker.
    pub c_libraries: Option<String>,
}

impl Go {
    /// Finds Go and asks what it compiles for.
    pub fn locate() -> Result<Self, ComponentsError> {
        let path = env::var_os("PATH").unwrap_or_default();
        let program = env::split_paths(&path)
            .chain([PathBuf::from(USUAL_DIRECTORY)])
            .map(|directory| directory.join("go"))
            .find(|program| program.is_file())
            .ok_or(GoError::Missing)?;
        let said = answer(Command::new(&program).args(["env", "GOVERSION", "GOFLAGS", "GOOS", "GOARCH"]))?;
        let [version, flags, system, architecture] = said.lines().collect::<Vec<_>>()[..] else {
            return Err(GoError::Unknown { go: program, said }.into());
        };
        let (version, system, architecture) = (version.into(), system.into(), architecture.into());
        let flags = format!("{COMPILER_FLAGS} {flags}");
        Ok(Self { program, version, flags, system, architecture, c_compiler: "gcc", c_libraries: None })
    }

    /// Estimates the time for those of these builds that are not cached.
    pub fn estimate(&self, cache: &Cache, release: &Release, builds: &[&Build]) -> Estimate {
        let missing = builds.iter().filter(|build| !cache.has(&self.entry(release, build)));
        Estimate(missing.map(|build| (build.name, Duration::from_secs(build.seconds))).collect())
    }

    /// Returns the directory with the programs of a build.
    pub fn ensure(
        &self,
        cache: &Cache,
        release: &Release,
        build: &Build,
    ) -> Result<PathBuf, ComponentsError> {
        let made = cache.ensure(&self.entry(release, build), |workspace| {
            self.compile(&cache.reporter, workspace, build, release)?;
            // This host cannot run programs for Windows.
            let can_probe = self.system != WINDOWS && !matches!(build.purpose, Purpose::Own(_));
            for program in build.programs.iter().filter(|_| can_probe) {
                require_version(&workspace.result.join(program.name), &program.probe, release)?;
            }
            Ok(())
        });
        cache.reporter.compiled();
        made
    }

    /// The cache entry of a build.
    pub fn entry(&self, release: &Release, build: &Build) -> Entry {
        let version = release.expand(build.version);
        let flags = build_flags(build, release);
        let go =
            toolchain(build.module(), &version).map_or(self.version.as_str(), |(_, toolchain)| toolchain);
        let parts = [REVISION, go, &self.system, &self.architecture, &version]
            .into_iter()
            .chain(build.modules.iter().copied())
            .chain(build.requirements.newer.iter().copied())
            .chain(build.requirements.left_out.iter().map(|left_out| left_out.source))
            .chain(own_files(build).iter().map(|(_, text)| *text))
            .chain(flags.iter().map(String::as_str))
            .chain(packages(build))
            .chain(build.programs.iter().map(|program| program.name));
        Entry { kind: "programs", name: format!("{}-{version}", build.name), key: Key::of(parts) }
    }

    fn compile(
        &self,
        reporter: &Reporter,
        workspace: &Workspace,
        build: &Build,
        release: &Release,
    ) -> Result<(), ComponentsError> {
        reporter.downloading(build.name);
        let version = release.expand(build.version);
        let toolchain = toolchain(build.module(), &version);
        let mut list = Command::new(&self.program);
        list.args(["list", "-m", "-f", "{{.GoMod}}", &format!("{}@{version}", build.module())])
            .envs(toolchain);
        let upstream = answer(isolate(&mut list, workspace))?;
        let upstream = Path::new(upstream.trim_end());
        let upstream = fs::read_to_string(upstream).map_err(files::at("read", upstream))?;
        let go_mod = workspace.scratch.join("go.mod");
        files::write(&go_mod, render_go_mod(build.modules, &version, build.requirements, &upstream))?;
        for LeftOut { module, package, source } in build.requirements.left_out {
            let directory = workspace.scratch.join(directory_of(module));
            files::write(&directory.join("go.mod"), format!("module {module}\n"))?;
            files::write(&directory.join(package).join("left_out.go"), source)?;
        }
        for (name, text) in own_files(build) {
            files::write(&workspace.scratch.join(OWN.package).join(name), text)?;
        }

        let cgo = match build.linking {
            Linking::Go => "0",
            Linking::GoAndC => "1",
        };
        let go = |verb: &str| {
            let mut command = workspace.contained(&self.program);
            isolate(&mut command, workspace)
                .envs([("CGO_ENABLED", cgo), ("GOARCH", &self.architecture), ("CC", self.c_compiler)])
                .envs([("GOOS", &self.system), ("GOFLAGS", &self.flags)])
                .envs(toolchain)
                .envs(self.c_libraries.iter().map(|options| ("CGO_LDFLAGS", options)))
                .envs(collector::variables().iter().copied());
            command.arg(verb);
            command
        };
        let flags = build_flags(build, release);
        let packages = packages(build);
        // `go test` does not log packages, so compile the tests' dependencies first, to get progress.
        let needed = match build.purpose {
            Purpose::Use | Purpose::Own(_) => packages.iter().map(|package| (*package).to_owned()).collect(),
            Purpose::Tests => {
                let imports = ["-f", r#"{{join .TestImports "\n"}}"#];
                let said = answer(go("list").args(imports).args(&flags).args(&packages))?;
                said.lines().map(str::to_owned).collect::<BTreeSet<_>>()
            }
        };
        let listed = answer(go("list").args(["-deps", "-f", LIST_FORMAT]).args(&flags).args(&needed))?;
        let names: HashSet<String> = listed.split_whitespace().map(str::to_owned).collect();
        reporter.compiling(build.name, Compilation { log: workspace.log.clone(), packages: names.clone() });
        let mut compile = go("build");
        compile.arg("-v");
        if build.purpose != Purpose::Tests {
            compile.arg("-o").arg(&workspace.result);
        }
        workspace.run_explained(compile.args(&flags).args(&needed), |line| !names.contains(line))?;
        if build.purpose == Purpose::Tests {
            let mut compile = go("test");
            // Skip `go vet`, which upstream has already run.
            compile.args(["-c", "-vet=off", "-o"]).arg(&workspace.result).args(&flags).args(&packages);
            workspace.run(&mut compile)?;
        }
        name_programs(&workspace.result, build, if self.system == WINDOWS { ".exe" } else { "" })?;
        Ok(())
    }
}

/// The variable that selects the toolchain for a module, if this host's Go is not meant to compile it.
fn toolchain(module: &str, version: &str) -> Option<(&'static str, &'static str)> {
    let minor = version.split('.').nth(1).and_then(|minor| minor.parse().ok());
    let takes_own = module == KUBERNETES.module() && minor >= Some(FIRST_MINOR_OF_OWN_GO);
    (!takes_own).then_some(("GOTOOLCHAIN", UPSTREAM_GO))
}

fn own_files(build: &Build) -> &'static [(&'static str, &'static str)] {
    if let Purpose::Own(files) = build.purpose { files } else { &[] }
}

/// Keeps Go from using modules outside the workspace.
fn isolate<'c>(command: &'c mut Command, workspace: &Workspace) -> &'c mut Command {
    command.current_dir(&workspace.scratch).env("GOWORK", "off")
}

/// The flags for `go build`.
fn build_flags(build: &Build, release: &Release) -> Vec<String> {
    let mut linker = String::from("-s -w");
    if build.linking == Linking::GoAndC {
        linker.push_str(" -extldflags -static");
    }
    for variable in build.variables {
        linker.push_str(" -X ");
        linker.push_str(&release.expand(variable));
    }
    // -mod=mod lets Go add the transitive requirements to go.mod.
    let mut arguments: Vec<String> = ["-mod=mod", "-trimpath", "-buildvcs=false"].map(String::from).into();
    if !build.tags.is_empty() {
        arguments.extend(["-tags".to_owned(), build.tags.join(",")]);
    }
    arguments.extend(["-ldflags".to_owned(), linker]);
    arguments
}

fn packages(build: &Build) -> Vec<&'static str> {
    build.programs.iter().map(|program| program.package).collect()
}

/// Renames the programs that Go has named after the last element of their package path.
fn name_programs(directory: &Path, build: &Build, suffix: &str) -> Result<(), FileError> {
    for program in build.programs {
        let name = default_name(program.package);
        let name = if build.purpose == Purpose::Tests { format!("{name}.test") } else { name.to_owned() };
        if name != program.name {
            let path = |name: &str| directory.join(format!("{name}{suffix}"));
            files::rename(&path(&name), &path(program.name))?;
        }
    }
    Ok(())
}

/// The name that Go gives to a program: the last element of its package that isn't a major version.
fn default_name(package: &str) -> &str {
    let is_major = |word: &str| word.strip_prefix('v').is_some_and(|number| number.parse::<u32>().is_ok());
    package.rsplit('/').find(|word| !is_major(word)).unwrap_or(package)
}

/// Runs a program and checks that it reports the expected version.
pub fn require_version(program: &Path, probe: &Probe, release: &Release) -> Result<(), ComponentsError> {
    let output = Command::new(program)
        .args(probe.arguments)
        .output()
        .map_err(|source| CommandError::Start { program: program.display().to_string(), source })?;
    // Some programs print their version to standard output, others to standard error.
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    let expected = release.expand(probe.line);
    if said.lines().any(|line| line.trim() == expected) {
        return Ok(());
    }
    Err(WrongVersion { program: program.to_owned(), expected, said: said.trim_end().to_owned() }.into())
}

#[cfg(test)]
mod tests;
