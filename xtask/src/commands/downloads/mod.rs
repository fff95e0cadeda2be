//! `cargo xtask campaign downloads`: makes clusters and a bundle from published files, and a node from that bundle.
//!
//! A local program simulates the projects' servers and serves our own builds, so that no campaign depends on external
//! servers. Like the real ones, it is sometimes busy, and keeps signatures in a different place than images.

pub mod bare_host;
mod offline;
mod readme;

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use dev::components::files;
use dev::components::{ComponentSet, Image};
use serde_json::Value;
use upstream::containerd::LONG_TERM;
use upstream::node_files::CONTAINERD_PROGRAMS;

use super::build::Target;
use super::go_tool::GoTool;
use super::packages::answer;
use super::test::expect;
use super::{BUILD, Ground, build};
use crate::arguments::{Arguments, Flag};
use crate::commands::digest_of;
use crate::error::Error;

pub const FLAGS: &[Flag] = &[BUILD];

const CLUSTER: &str = "downloads";
/// The Go module of containerd 2.
pub const CONTAINERD_MODULE: &str = "github.com/containerd/containerd/v2";

/// The download paths of the pinned programs, with made-up versions.
const RUNC: &str = "github.com/opencontainers/runc/releases/download/v9.9.9/runc.{architecture}";
const CNI_PLUGINS: &str = "github.com/containernetworking/plugins/releases/download/v9.9.9/cni-plugins-linux-{architecture}-v9.9.9.tgz";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let ground = Ground::prepare(&arguments)?;
    let Ground { progress, lab, set } = &ground;
    let (program, publisher) = (build::chosen(&arguments)?, build::tool("publisher")?);
    let place = lab.dirs().state.join("downloads");
    let failed = |source| Error::File { path: place.clone(), source };
    files::remove_directory(&place)?;
    publish(set, &place)?;
    progress.tell("the sites of the projects are there");
    readme::follow(&ground, &program, &place)?;
    let mut publisher = Command::new(publisher)
        .arg(&place)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let mut url = String::new();
    if let Some(output) = publisher.stdout.take() {
        BufReader::new(output).read_line(&mut url).map_err(failed)?;
    }
    let bundle = place.join("published.bundle");
    let run = |what: &str, arguments: &[&str]| {
        let begin = Instant::now();
        let mut command = Command::new(&program);
        command.args(arguments).args(["--source", "release", "--mirror", url.trim(), "--trusted-root"]);
        command.arg(place.join("trusted_root.json")).arg("--pins").arg(place.join("pins"));
        command.env("SSL_CERT_FILE", place.join("ca.pem")).env("KUBEWRIGHT_CACHE", place.join("cache"));
        let told = answer(&mut command)?;
        progress.tell(&format!("{what}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok::<_, Error>(told)
    };
    let output = bundle.to_string_lossy();
    let create = |what: &str| run(what, &["bundle", "create", "--output", &output]);
    let first = create("a bundle is downloaded")?;
    expect("it is the newest patch release", first.contains("it is the newest"), &first)?;
    let again = create("the same bundle, from what is there")?;
    let digest = |told: &str| told.lines().last().map(str::to_owned);
    expect("both are equal", digest(&first) == digest(&again), &format!("{first}{again}"))?;
    run("a cluster on this machine", &["dev", "up", CLUSTER, "--workers", "0"])?;
    lab.down(&CLUSTER.parse()?)?;
    // The publisher exits when its input is closed. The remaining steps must work without it.
    drop(publisher.stdin.take());
    publisher.wait().map_err(failed)?;
    let mut verify = Command::new(&program);
    verify.args(["bundle", "verify"]).arg(&bundle).arg("--trusted-root").arg(place.join("trusted_root.json"));
    let told = answer(&mut verify)?;
    expect("its signatures are proven without a network", told.contains("signed by"), &told)?;
    expect("what has no signature is listed", told.contains("Not signed:"), &told)?;
    offline::become_node(lab, set, &bundle, progress)?;
    files::remove_directory(&place)?;
    Ok(ExitCode::SUCCESS)
}

/// Puts our builds where the publisher looks for them.
pub fn publish(set: &ComponentSet, place: &Path) -> Result<(), Error> {
    let architecture = Target::of_this_machine().map_or("", |target| target.processor);
    let kubernetes = format!("files/dl.k8s.io/release/{}/bin/linux/{architecture}", set.version);
    for program in [&set.kubelet, &set.kubectl] {
        copy(program, &place.join(&kubernetes).join(program.file_name().unwrap_or_default()))?;
    }
    let minor = set.version.trim_start_matches('v').rsplit_once('.').map_or("", |(minor, _)| minor);
    files::write(
        &place.join(format!("files/dl.k8s.io/release/stable-{minor}.txt")),
        format!("{}\n", set.version),
    )?;
    let at = |path: &str| place.join("files").join(path.replace("{architecture}", architecture));
    copy(&set.runc, &at(RUNC))?;
    publish_containerd(place, architecture)?;
    let plugins = set.node_layer.join("opt/cni/bin");
    pack(&at(CNI_PLUGINS), &plugins, &["./bridge", "./host-local", "./loopback", "./portmap", "./ptp"])?;
    let mut pins = String::new();
    for (project, path) in [("runc", RUNC), ("cni-plugins", CNI_PLUGINS)] {
        let digest = digest_of(at(path))?;
        pins.push_str(&format!("{project} 9.9.9 {architecture} {digest}\n"));
    }
    files::write(&place.join("pins"), pins)?;
    set.images.iter().filter(|image| image.of_nodes).try_for_each(|image| publish_image(image, place))
}

/// Publishes a stand-in for the release that new hosts get: an earlier one of its line, which reports that version.
fn publish_containerd(place: &Path, architecture: &str) -> Result<(), Error> {
    // 2.3.9 needs the module github.com/containerd/callscreen, which not every Go module proxy has.
    const SOURCE: &str = "v2.3.7";
    let tree = place.join("containerd");
    compile_containerd(SOURCE, &format!("v{LONG_TERM}+built-from-{SOURCE}"), &tree.join("bin"))?;
    let url = upstream::pins::url("containerd", &LONG_TERM.to_string(), architecture).unwrap_or_default();
    pack(&place.join("files").join(url.replace("https://", "")), &tree, &["bin"])
}

/// Puts the programs of containerd's release `source` into a directory. They report the version `reported`.
pub fn compile_containerd(source: &'static str, reported: &str, directory: &Path) -> Result<(), Error> {
    let version = format!("-ldflags=-s -w -X {CONTAINERD_MODULE}/version.Version={reported}");
    for (name, folder) in CONTAINERD_PROGRAMS.into_iter().zip([
        "./cmd/containerd",
        "./cmd/containerd-shim-runc-v2",
        "./cmd/ctr",
    ]) {
        let tool = GoTool { name, module: CONTAINERD_MODULE, version: source, folder };
        copy(&tool.ensure_with(&["-mod=readonly", "-tags=no_btrfs", &version])?, &directory.join(name))?;
    }
    Ok(())
}

/// Extracts the configuration and the layer from an image archive.
fn publish_image(image: &Image, place: &Path) -> Result<(), Error> {
    let failed = |source| Error::File { path: image.archive.clone(), source };
    let (_, name) = image.reference.split_once('/').unwrap_or_default();
    let folder = place.join("images").join(name.replace(':', "/"));
    let unpacked = place.join("unpacked");
    fs::create_dir_all(&folder).and_then(|()| fs::create_dir_all(&unpacked)).map_err(failed)?;
    answer(
        Command::new("tar")
            .arg("--extract")
            .arg("--file")
            .arg(&image.archive)
            .arg("--directory")
            .arg(&unpacked),
    )?;
    let parse = |path: &Path| -> Result<Value, Error> {
        let text = fs::read(path).map_err(failed)?;
        serde_json::from_slice(&text).map_err(|e| failed(e.into()))
    };
    let blob = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap_or_default().replace(':', "/");
        unpacked.join("blobs").join(digest)
    };
    let manifest = parse(&blob(&parse(&unpacked.join("index.json"))?["manifests"][0]))?;
    copy(&blob(&manifest["config"]), &folder.join("config"))?;
    let layer = fs::File::create(folder.join("layer")).map_err(failed)?;
    let mut pack = Command::new("gzip");
    pack.args(["-1", "--no-name", "--stdout"]).arg(blob(&manifest["layers"][0])).stdout(layer);
    expect("layers are compressed", pack.status().map_err(failed)?.success(), "they are not")?;
    fs::remove_dir_all(&unpacked).map_err(failed)
}

fn pack(archive: &Path, directory: &Path, files: &[&str]) -> Result<(), Error> {
    files::create_parent(archive)?;
    let mut tar = Command::new("tar");
    tar.args(["--create", "--use-compress-program", "gzip -1", "--file"]).arg(archive);
    answer(tar.arg("--directory").arg(directory).args(files)).map(drop)
}

fn copy(source: &Path, target: &Path) -> Result<(), Error> {
    files::create_parent(target)?;
    fs::copy(source, target).map(drop).map_err(|e| Error::File { path: source.to_owned(), source: e })
}
