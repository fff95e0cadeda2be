//! Extracts the test programs from a bundle.

use std::path::{Path, PathBuf};
use std::process::Command;

use bundle::{CONFORMANCE, ROOT};
use host::facts::architecture;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::bundled::{BundleRelease, Package, Pin};

use crate::ConformanceError;

/// The file names in the bundle's conformance directory.
pub const E2E: &str = "e2e.test";
pub const E2E_NODE: &str = "e2e_node.test";
pub const IMAGES: &str = "images.tar";
pub const IMAGE_LIST: &str = "images.txt";

/// A bundle with tests, and the cache for its programs.
#[derive(Clone, Debug)]
pub struct Programs {
    package: Package,
    /// The directory of the extracted programs, which the next run with the same bundle reuses.
    directory: PathBuf,
}

impl Programs {
    /// Opens a bundle for a cluster of this version.
    pub fn open(
        context: Context<'_>,
        (path, pin): (&Path, &Pin),
        version: &str,
        cache: &Path,
    ) -> Result<Self, ConformanceError> {
        let package = Package::open(context, path, pin, architecture(), BundleRelease::ReleaseOf(version))?;
        Self::new(package, cache)
    }

    /// Opens a bundle for a machine that belongs to no cluster yet.
    pub fn open_own(
        context: Context<'_>,
        (path, pin): (&Path, &Pin),
        cache: &Path,
    ) -> Result<Self, ConformanceError> {
        Self::new(Package::open(context, path, pin, architecture(), BundleRelease::Any)?, cache)
    }

    fn new(package: Package, cache: &Path) -> Result<Self, ConformanceError> {
        let digest = package.verified().digest.chars().take(16).collect::<String>();
        Ok(Self { package, directory: cache.join("conformance").join(digest) })
    }

    /// The image archives for the tests, including the pause image.
    pub fn archives(&self, context: Context<'_>) -> Result<Vec<Vec<u8>>, ConformanceError> {
        let files = &self.package.verified().manifest.files;
        let own = files.iter().map(|entry| entry.path.as_str()).filter(|path| {
            path.strip_prefix(bundle::IMAGES)
                .is_some_and(|image| image.split('/').any(|part| part == "pause"))
        });
        let tests = format!("{CONFORMANCE}{IMAGES}");
        own.chain([tests.as_str()]).map(|path| self.content(context, path)).collect()
    }

    /// The Kubernetes release of the tests.
    pub fn version(&self) -> &str {
        self.package.version()
    }

    /// The digest of the bundle.
    pub fn digest(&self) -> &str {
        &self.package.verified().digest
    }

    /// Extracts a test program, and returns its path.
    pub fn test_program(&self, context: Context<'_>, name: &str) -> Result<PathBuf, ConformanceError> {
        self.take_out(context, &format!("{CONFORMANCE}{name}"))
    }

    /// Extracts a node program, such as the kubelet, and returns its path.
    pub fn node_program(&self, context: Context<'_>, path: &str) -> Result<PathBuf, ConformanceError> {
        self.take_out(context, &format!("{ROOT}{path}"))
    }

    /// The images that tests run.
    pub fn images(&self, context: Context<'_>) -> Result<Vec<String>, ConformanceError> {
        let list = self.content(context, &format!("{CONFORMANCE}{IMAGE_LIST}"))?;
        Ok(String::from_utf8_lossy(&list).lines().map(str::to_owned).collect())
    }

    /// Reads a file of the bundle.
    pub fn content(&self, context: Context<'_>, wanted: &str) -> Result<Vec<u8>, ConformanceError> {
        let file = self.package.file();
        let entry = file.contents.manifest.files.iter().find(|entry| entry.path == wanted);
        let entry = entry.ok_or_else(|| ConformanceError::NoTests { path: file.path.clone() })?;
        Ok(file.read(context.host, entry)?)
    }

    fn take_out(&self, context: Context<'_>, wanted: &str) -> Result<PathBuf, ConformanceError> {
        let name = wanted.rsplit('/').next().unwrap_or(wanted);
        let path = self.directory.join(name);
        let files = &self.package.verified().manifest.files;
        let there = context.host.read(&path).ok().flatten();
        let is_there =
            there.is_some_and(|content| files.iter().any(|entry| entry.path == wanted && entry.is(&content)));
        if !is_there {
            let content = self.content(context, wanted)?;
            context.host.create_directories(&self.directory, 0o755)?;
            context.host.write_file(&FileSpec::new(&path, 0o755, &content))?;
        }
        Ok(path)
    }
}

/// What a test program prints for a flag that lists tests.
pub(crate) fn listing(program: &Path, flag: &str) -> Result<String, ConformanceError> {
    #[allow(clippy::disallowed_methods, reason = "it is no program of this host")]
    let output = Command::new(program)
        .arg(flag)
        .env_clear()
        .output()
        .map_err(|source| ConformanceError::Program { program: program.to_owned(), source })?;
    if !output.status.success() {
        let reason = format!("it ended with {}", output.status);
        return Err(ConformanceError::Answer { program: program.to_owned(), reason });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The names of all conformance tests, as the test program lists them.
pub fn conformance_tests(program: &Path) -> Result<Vec<String>, ConformanceError> {
    let unusable = |reason: String| ConformanceError::Answer { program: program.to_owned(), reason };
    let listed =
        yaml::parse(&listing(program, "--list-conformance-tests")?).map_err(|e| unusable(e.to_string()))?;
    let listed = listed.root.to_json();
    let tests = listed.as_array().into_iter().flatten().filter_map(|test| test["codename"].as_str());
    let tests: Vec<String> = tests.map(str::to_owned).collect();
    if tests.is_empty() { Err(unusable("it lists no tests".into())) } else { Ok(tests) }
}
