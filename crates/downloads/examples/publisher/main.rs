//! A fake of the upstream download sites, for `cargo xtask campaign downloads`.
//!
//! `publisher DIRECTORY` signs and serves the files below `DIRECTORY/files`, by host and path, and the images
//! below `DIRECTORY/images`, by name and tag. It writes the CA and the trusted root for clients into the
//! directory, appends the images to `DIRECTORY/pins`, prints its address, and exits when its standard input
//! is closed. Three further arguments put it behind a [`Link`]: its two bandwidths, and its round trip in milliseconds.
#![allow(clippy::disallowed_macros, clippy::disallowed_methods, reason = "it talks to a campaign")]

mod link;
#[allow(dead_code, reason = "tests change what is published, and how")]
mod server;
mod sigstore;
#[allow(dead_code, reason = "tests sign more than images")]
mod site;

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use downloads::pinned;
use link::Link;
use server::{Body, Reply, Server, Site};
use sigstore::{Occasion, Sigstore};
use site::{IMAGES, PROGRAMS};

/// The site whose programs are signed.
const KUBERNETES: &str = "dl.k8s.io/";
/// The folder whose archives get a provenance.
const CONTAINERD: &str = "github.com/containerd/containerd/releases/download/";

fn main() -> Result<(), Box<dyn Error>> {
    let directory = PathBuf::from(std::env::args().nth(1).ok_or("usage: publisher DIRECTORY")?);
    let (sigstore, mut site) = (Sigstore::new()?, Site::default());
    let files = directory.join("files");
    for file in files_below(&files)? {
        let path = file.strip_prefix(&files)?.to_string_lossy().into_owned();
        if path.contains("/bin/linux/") {
            let content = fs::read(&file)?;
            let signed = sigstore.sign(&content, Occasion::of(PROGRAMS))?;
            site.add_program(path.trim_start_matches(KUBERNETES), &content, &signed);
        } else {
            if let Some((tag, _)) = path.strip_prefix(CONTAINERD).and_then(|rest| rest.split_once('/')) {
                site.add_provenance(&path, &fs::read(&file)?, &sigstore, tag)?;
            }
            site.files.insert(path, Reply { body: Body::File(file), ..Reply::of("") });
        }
    }
    let images = directory.join("images");
    let mut pins = File::options().create(true).append(true).open(directory.join("pins"))?;
    for layer in files_below(&images)?.iter().filter(|file| file.ends_with("layer")) {
        let folder = layer.parent().unwrap_or(layer);
        let path = folder.strip_prefix(&images)?.to_string_lossy().into_owned();
        let (name, tag) = path.rsplit_once('/').ok_or("an image has a name and a tag")?;
        let (config, occasion) = (fs::read(folder.join("config"))?, Occasion::of(IMAGES));
        let sha256 = site.add_image(name, tag, &config, layer, &sigstore, occasion)?;
        let short = name.rsplit('/').next().unwrap_or(name);
        if pinned::IMAGES.contains(&short) {
            writeln!(pins, "{short} {tag} {} {sha256}", pinned::ANY_ARCHITECTURE)?;
        }
    }
    let server = Server::start(Site::default())?;
    let numbers: Vec<u32> = std::env::args().skip(2).map(|it| it.parse()).collect::<Result<_, _>>()?;
    let url = if let [bandwidth, connection_bandwidth, round_trip] = numbers[..] {
        let link =
            Link { bandwidth, connection_bandwidth, round_trip: Duration::from_millis(round_trip.into()) };
        format!("https://localhost:{}", link.start(server.port)?)
    } else {
        // Behave like the real servers.
        site.move_signatures(&server.elsewhere);
        site.be_busy();
        server.url.clone()
    };
    server.publish(site);
    fs::write(directory.join("ca.pem"), &server.certificate)?;
    fs::write(directory.join("trusted_root.json"), sigstore.trusted_root(None).to_string())?;
    println!("{url}");
    io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}

fn files_below(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(files_below(&path)?);
        } else {
            files.push(path);
        }
    }
    Ok(files)
}
