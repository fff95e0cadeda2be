//! `bundle`: everything that a node needs, in one file.

mod additions;
mod at_hand;
pub(super) mod compiled;
mod containerd;
mod downloader;
mod early_start;
pub(super) mod published;
mod signatures;
mod source_choice;
mod speed;
mod unproven;
mod wanted_release;
mod windows;

use std::path::{Path, PathBuf};

use bundle::{BundleError, Content, IMAGES, ROOT, Source, Verified, files_below};
use cluster::artifacts::layout::THIS_PROGRAM;
use downloads::DownloadError;
use downloads::pinned::Pins;
use host::facts::architecture;
use host::{Code, Diagnostic};
use jiff::Timestamp;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::{BundleRelease, ITSELF, Package, Pin, VerifiedFile, import_images};
use serde_json::json;

use additions::Additions;
pub use at_hand::release_at_hand;
pub use containerd::fetch_runtime;
pub use early_start::prepare_while_downloading;
use published::{News, Published, Wanted};
pub(super) use wanted_release::named_version;

use super::private_cache::private_cache;
use super::system::IS_MAC;
use super::{Command, Failure, wait};
use crate::cli::task::Bundle;
use crate::cli::{Flags, names};
use crate::render::{self, Progress, table};

/// The source that downloads what the projects publish.
pub(super) const RELEASE: &str = "release";
/// The programs of Kubernetes that nodes have.
pub(super) const PROGRAMS: [&str; 2] = ["kubelet", "kubectl"];
/// The source that compiles from published source code.
pub(super) const MODULES: &str = "modules";
/// The prefix of the source that takes the user's files from a directory.
const DIRECTORY: &str = "dir:";
/// The value of `--with` that adds the conformance tests.
const TESTS: &str = "conformance";

/// Runs a command of the group.
pub fn run(command: &Command<'_>, task: Bundle) -> Result<(), Failure> {
    match task {
        Bundle::Create if command.invocation.flags.string(names::OS) == "windows" => windows::create(command),
        Bundle::Create => create(command),
        Bundle::Verify => verify_all(command),
        Bundle::List => {
            let manifest = look(command, &Pin::Unpinned)?.contents.manifest;
            let mut text = "PATH\tMODE\tBYTES\tSHA-256\n".to_owned();
            for entry in &manifest.files {
                text.push_str(&format!(
                    "{}\t{:o}\t{}\t{}\n",
                    entry.path, entry.mode, entry.size, entry.sha256
                ));
            }
            // Scripts read the table of bundles for Linux, so only those for Windows get this line.
            if manifest.is_for_windows() {
                render::print(&format!(
                    "Kubernetes {} for {}\n",
                    manifest.kubernetes_version, manifest.architecture
                ));
            }
            render::print(&table::align(&text));
            Ok(())
        }
        Bundle::Load => {
            // Accept any release, because a node gets the images of its next release before it is upgraded.
            let pin = pin(&command.invocation.flags)?;
            let package =
                Package::open(command.context, file(command)?, &pin, architecture(), BundleRelease::Any)
                    .map_err(|e| Failure::of(&e))?;
            let count = wait(import_images(command.context, package))?.map_err(|e| Failure::of(&e))?;
            let text = format!("{count} image archives imported\n");
            command.report(&text, json!({ "result": "done", "images": count }));
            Ok(())
        }
    }
}

fn verify_all(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let verified = look(command, &pin(flags)?)?;
    let root = flags.string(names::TRUSTED_ROOT);
    let trust = downloader::trust(command.context, root)?;
    // With a custom trust root, the user signs their own images, so the built-in digests do not apply.
    let pins = root.is_empty().then(Pins::default);
    let signed = signatures::check(command.context.host, &verified, &trust, pins.as_ref())?;
    let Verified { manifest, digest } = verified.contents;
    render::print(&format!(
        "{signed}Kubernetes {} for {}, {} files. The bundle is intact.\nsha256:{digest}\n",
        manifest.kubernetes_version,
        manifest.architecture,
        manifest.files.len(),
    ));
    Ok(())
}

fn file<'a>(command: &Command<'a>) -> Result<&'a Path, Failure> {
    let named = command.invocation.positionals.first();
    named.map(Path::new).ok_or_else(|| usage("no bundle was given".into()))
}

/// Returns the digest that `--digest` requires of the bundle.
pub(super) fn pin(flags: &Flags) -> Result<Pin, Failure> {
    if !flags.changed(names::DIGEST) {
        return Ok(Pin::Unpinned);
    }
    let text = flags.string(names::DIGEST);
    Pin::parse(text).ok_or_else(|| {
        let digest = "a digest has 64 hexadecimal digits, optionally after \"sha256:\"";
        usage(format!("--digest {text:?} is not valid: {digest}"))
    })
}

/// Verifies the bundle on the command line, whatever its architecture.
fn look(command: &Command<'_>, pin: &Pin) -> Result<VerifiedFile, Failure> {
    VerifiedFile::open(command.context.host, file(command)?, pin).map_err(|e| Failure::of(&e))
}

fn create(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let further = flags.list(names::WITH);
    if let Some(other) = further.iter().find(|part| *part != TESTS) {
        return Err(usage(format!("--with {other:?} is not known; a bundle can have: {TESTS}")));
    }
    let named = flags.string(names::KUBERNETES_VERSION);
    let (version, contents, published) = match flags.string(names::SOURCE) {
        source @ ("" | RELEASE) => {
            let Additions { images, manifest } = Additions::load(command)?;
            let unsigned: Vec<&str> = images.iter().map(String::as_str).collect();
            match download(command, Wanted { unsigned: &unsigned, ..Wanted::here(named, &PROGRAMS) })? {
                Ok((version, contents, published)) => {
                    (version, contents.map(|all| all.into_iter().chain(manifest).collect()), published)
                }
                Err(e) if source == RELEASE || compiled::require_compilable(command).is_err() => {
                    return Err(Failure::of(&e));
                }
                Err(e) => {
                    source_choice::agree_to_compile(command, &e, named)?;
                    compiled::compile(command, named)?
                }
            }
        }
        MODULES => compiled::compile(command, named)?,
        source => match source.strip_prefix(DIRECTORY) {
            Some(directory) if let Some(flag) = additions::given_flag(command) => {
                return Err(usage(format!(
                    "--{flag} cannot be used with {DIRECTORY}; put the images into {directory}/{IMAGES}"
                )));
            }
            Some(directory) => (named_version(named), of_directory(Path::new(directory)), None),
            None => return Err(usage(format!("{source:?} is not a valid source for a bundle"))),
        },
    };
    let mut contents = contents;
    if !further.is_empty() {
        let tests = compiled::conformance_tests(command, &version)?;
        contents = contents.map(|contents| contents.into_iter().chain(tests).collect());
    }
    finish(command, architecture(), (version, contents, published))
}

/// Writes the bundle to `--output`, and prints its path and digest.
fn finish(
    command: &Command<'_>,
    architecture: &str,
    (version, contents, published): Contents,
) -> Result<(), Failure> {
    let path = match command.invocation.flags.string(names::OUTPUT) {
        "" => file_name_for(&version, architecture).into(),
        named => PathBuf::from(named),
    };
    let digest = write(&path, &version, architecture, contents)?;
    let news = published.and_then(|published| published.news);
    let age = news.map(|news| age(&version, news, command.context.clock.now())).unwrap_or_default();
    render::print(&format!("{age}{}\nsha256:{digest}\n", path.display()));
    Ok(())
}

/// Reports that everything is compiled because the download servers are unreachable.
pub(super) fn unreached(error: &DownloadError, progress: &mut Progress) {
    let reason = Diagnostic::of(error).one_line();
    progress.tell(&format!("the download servers cannot be reached, so everything is compiled ({reason})"));
}

/// Downloads a release into a bundle in this machine's cache, and returns its path and digest.
pub(super) fn fetch(command: &Command<'_>, wanted: Wanted<'_>) -> Result<(PathBuf, Pin), Failure> {
    let (version, contents, _published) = download(command, wanted)?.map_err(|e| Failure::of(&e))?;
    let name = file_name_for(&version, wanted.architecture);
    let path = private_cache(command.context)?.join(downloader::DOWNLOADS).join(name);
    let digest = write(&path, &version, wanted.architecture, contents)?;
    Ok((path, Pin::Digest(digest)))
}

/// Returns the default file name of a bundle.
pub fn file_name(version: &str) -> String {
    file_name_for(version, architecture())
}

/// Returns the default file name of a bundle for an architecture.
pub fn file_name_for(version: &str, architecture: &str) -> String {
    format!("kubernetes-{version}-{architecture}.bundle")
}

fn write(
    path: &Path,
    version: &str,
    architecture: &str,
    contents: Result<Vec<Content>, BundleError>,
) -> Result<String, Failure> {
    let digest = contents.and_then(|contents| bundle::create(path, version, architecture, &contents));
    digest.map_err(|source| Failure::of(&PrepareError::Bundle { path: path.to_owned(), source }))
}

/// Downloads what the projects publish. The inner `Err` means that no server was reached.
fn download(command: &Command<'_>, wanted: Wanted<'_>) -> Result<Result<Contents, DownloadError>, Failure> {
    let published = published::fetch(command, wanted)?;
    let runs_there = !IS_MAC && wanted.architecture == architecture();
    Ok(match published {
        Err(e) => Err(e),
        Ok(published) => {
            let contents = published.contents()?.into_iter().chain(itself().filter(|_| runs_there)).collect();
            Ok((published.version.clone(), Ok(contents), Some(published)))
        }
    })
}

/// The version, the files, and the download whose lock keeps other runs from changing them.
type Contents = (String, Result<Vec<Content>, BundleError>, Option<Published>);

/// Describes how old a release is, and whether there is a newer one.
fn age(version: &str, News { signed, newest, mirror }: News, now: Timestamp) -> String {
    let days = now.duration_since(signed).as_hours() / 24;
    let source = mirror.map(|mirror| format!(", according to {mirror}")).unwrap_or_default();
    let newer = match newest {
        Some(newest) if newest == version => {
            format!("; it is the newest patch release of its version{source}")
        }
        Some(newest) => format!("; the newest patch release of its version is {newest}{source}"),
        None => String::new(),
    };
    format!("Kubernetes {version} was signed {days} days ago{newer}.\n")
}

/// Returns this program as files of the bundle, so that its user can prepare a machine and run the commands that `init`
/// prints.
fn itself() -> impl Iterator<Item = Content> {
    let content = |path| Content {
        path: format!("{ROOT}{path}"),
        mode: 0o755,
        source: Source::File(THIS_PROGRAM.into()),
    };
    ITSELF.into_iter().map(content)
}

/// The archive of an image, named after it.
fn image_archive(reference: &str, source: Source) -> Content {
    Content { path: bundle::image_path(reference), mode: 0o644, source }
}

fn of_directory(directory: &Path) -> Result<Vec<Content>, BundleError> {
    let mut contents = files_below(ROOT, &directory.join(ROOT))?;
    contents.extend(files_below(IMAGES, &directory.join(IMAGES))?);
    Ok(contents)
}

fn usage(message: String) -> Failure {
    Failure::invalid(Code("bundle.usage"), message, Some("see: kubewright bundle --help".into()))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use cluster::release::Release;
    use host::Host as _;
    use host::files::FileSpec;
    use host::local::LocalHost;
    use kubeadm::context::rule::Rule;
    use kubeadm::plan::overlay::Overlay;
    use kubeadm::{CalledAs, Context, Environment};

    use super::super::Output;
    use super::*;
    use crate::cli::{Edition, Parsed, parse};
    use crate::env::SystemClock;
    use crate::render::TextReporter;

    /// Returns the error of `bundle create` with these flags, on a machine whose cache cannot be trusted.
    fn refusal(flags: &str) -> Diagnostic {
        let machine = LocalHost::new(None);
        let host = Overlay::over(&machine);
        // A world-writable root directory makes the cache untrusted.
        host.write_file(&FileSpec::new(Path::new("/"), 0o777, b"")).unwrap();
        let context = Context {
            release: Release::newest(),
            rule: Rule::Newest,
            host: &host,
            clock: &SystemClock,
            environment: &Environment::default(),
            called_as: CalledAs::Kubewright,
            reporter: &TextReporter::new(CalledAs::Kubewright, 0),
            state_directory: Path::new("/var/lib/kubewright"),
        };
        // This release cannot be compiled, so no build starts even if the check fails.
        let line = format!("bundle create --kubernetes-version=v1.37.0-rc.1 {flags}");
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &words) else {
            panic!("{line}")
        };
        let command = Command {
            invocation: &invocation,
            output: Output::Text,
            context,
            remaining: &Default::default(),
        };
        Diagnostic::clone(&run(&command, Bundle::Create).unwrap_err().diagnostic)
    }

    /// Nodes run the contents of a bundle as root.
    #[test]
    fn nothing_is_packed_from_a_cache_that_others_can_change() {
        for source in ["--source=modules", "--source=dir:/nowhere --with=conformance"] {
            assert_eq!(refusal(source).code.0, "download.cache", "{source:?}");
        }
    }

    #[test]
    fn a_network_that_cannot_be_packed_is_refused_before_anything_is_fetched() {
        for (flags, expected) in [
            ("--source=modules --network=calico", "a compiled bundle can have flannel or flannel-host-gw"),
            ("--source=dir:/nowhere --network=flannel", "put the images into /nowhere/images/"),
        ] {
            let refused = refusal(flags);
            assert!(refused.code.0 == "bundle.usage" && refused.message.contains(expected), "{refused:?}");
        }
    }

    #[test]
    fn what_bundles_for_windows_cannot_have_is_refused_by_name() {
        for (flags, expected) in [
            ("--source=dir:/nowhere --network=flannel", "--network cannot be used with --os windows"),
            ("--source=dir:/nowhere --with=conformance", "--with cannot be used with --os windows"),
            ("--source=modules", "--source \"modules\" cannot be used with --os windows"),
        ] {
            let refused = refusal(&format!("--os=windows {flags}"));
            assert!(refused.code.0 == "bundle.usage" && refused.message.starts_with(expected), "{refused:?}");
        }
    }

    #[test]
    fn the_newest_release_is_what_somebody_says() {
        let check = |newest: Option<&str>, mirror: Option<&str>, expected: &str| {
            let (newest, mirror) = (newest.map(str::to_owned), mirror.map(str::to_owned));
            let news = News { signed: "2026-12-01T00:00:00Z".parse().unwrap(), newest, mirror };
            let now = "2026-12-11T12:00:00Z".parse().unwrap();
            assert_eq!(
                age("v1.37.0", news, now),
                format!("Kubernetes v1.37.0 was signed 10 days ago{expected}.\n")
            );
        };
        check(None, Some("https://m.example"), "");
        check(Some("v1.37.0"), None, "; it is the newest patch release of its version");
        let mirrored = "; the newest patch release of its version is v1.37.2, according to https://m.example";
        check(Some("v1.37.2"), Some("https://m.example"), mirrored);
    }
}
