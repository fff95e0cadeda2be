//! A fake of the upstream sites on loopback, with its own keys, certificates and log.
#![allow(dead_code, reason = "not every test needs all of it")]

#[path = "../../examples/publisher/server.rs"]
pub mod server;
#[path = "../../examples/publisher/sigstore.rs"]
pub mod sigstore;
#[path = "../../examples/publisher/site.rs"]
pub mod site;

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use downloads::pinned::Pins;
use downloads::{DownloadError, Mirrors, Patience, Source, TransferQueue, Trust, fetch_program, find_image};
use server::{Reply, Server, Site};
use sigstore::{Occasion, Sigstore};
use site::{IMAGES, PROGRAMS};

pub const KUBELET: &str = "release/v1.37.0/bin/linux/amd64/kubelet";
pub const PAUSE: &str = "registry.k8s.io/pause:3.10";
pub const CONFIG: &[u8] = b"{\"os\":\"linux\"}";
const PATIENT: Patience = Patience {
    answer: Duration::from_secs(5),
    pace: (Duration::from_millis(400), 1000),
    attempts: 4,
    pause: Duration::from_millis(1),
    longest_pause: Duration::from_secs(2),
};

/// The sites, their Sigstore, and a cache that is empty at first.
pub struct Stage {
    pub server: Server,
    pub sigstore: Sigstore,
    pub site: Site,
    cache: tempfile::TempDir,
    runtime: tokio::runtime::Runtime,
    /// The delays between attempts since [`Stage::pauses`] was last called.
    pauses: RefCell<Vec<Duration>>,
}

pub fn program() -> Vec<u8> {
    (0..50_000_u32).flat_map(u32::to_le_bytes).chain(*b"v1.37.0\0").collect()
}

impl Stage {
    pub fn set() -> Self {
        let (sigstore, mut site) = (Sigstore::new().unwrap(), Site::default());
        site.add_program(KUBELET, &program(), &sigstore.sign(&program(), Occasion::of(PROGRAMS)).unwrap());
        let cache = tempfile::tempdir().unwrap();
        let layer = cache.path().join("layer");
        fs::write(&layer, program()).unwrap();
        site.add_image("pause", "3.10", CONFIG, &layer, &sigstore, Occasion::of(IMAGES)).unwrap();
        let server = Server::start(site.clone()).unwrap();
        let trusted = cache.path().join("ca.pem");
        fs::write(&trusted, &server.certificate).unwrap();
        // SAFETY: nothing else of this process has been started but the server, which reads no environment.
        unsafe { std::env::set_var("SSL_CERT_FILE", &trusted) };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Self { server, sigstore, site, cache, runtime, pauses: RefCell::default() }
    }

    /// The path of a new, empty cache.
    pub fn store(&self, name: &str) -> PathBuf {
        self.cache.path().join(name)
    }

    pub fn trust(&self) -> Trust {
        Trust::from_json(&self.sigstore.trusted_root(None).to_string()).unwrap()
    }

    pub fn fetch<T>(&self, fetch: impl AsyncFnOnce(&Source<'_>) -> T) -> T {
        let mirrors = Mirrors::parse([self.server.url.as_str()]).unwrap();
        let source = Source {
            proxies: &|_, _| None,
            mirrors: &mirrors,
            patience: PATIENT,
            queue: &TransferQueue::default(),
            follower: &|_| (),
            pauses: &|_, pause| self.pauses.borrow_mut().push(pause),
        };
        self.runtime.block_on(fetch(&source))
    }

    pub fn kubelet(&self, trust: &Trust, store: &Path) -> Result<downloads::Program, DownloadError> {
        self.fetch(async |source| {
            fetch_program(source, Some(trust), store, "kubelet", ("v1.37.0", "amd64")).await
        })
    }

    pub fn pause(&self, trust: &Trust, store: &Path) -> Result<downloads::Image, DownloadError> {
        let pins = Pins::default();
        self.fetch(async |source| {
            find_image(source, Some(trust), &pins, store, PAUSE, "amd64").await?.download().await
        })
    }

    /// The pauses between attempts since the last call.
    pub fn pauses(&self) -> Vec<Duration> {
        self.pauses.take()
    }
}

/// Changes the replies whose path ends with `end`.
pub fn alter(site: &mut Site, end: &str, change: impl Fn(&mut Reply)) {
    let mut found = 0;
    for (path, reply) in &mut site.files {
        if path.ends_with(end) {
            change(reply);
            found += 1;
        }
    }
    assert!(found > 0, "{end}");
}
