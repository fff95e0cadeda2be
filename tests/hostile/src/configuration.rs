//! Configuration files as a release reads them, and the configuration that clusters store.

use cluster::api::{
    ConfigError, CriSockets, Documents, Experimental, InitDraft, Old, Policy, ResolveFacts, StoredComponent,
    StoredConfiguration, Strictness, System, Warning, file,
};
use cluster::release::Release;
use host::Explain;
use host::facts::{Interface, NetworkFacts, Route};

use crate::artifacts;
use crate::secrets::Secrets;
use crate::shown;

const SOURCE: &str = "config.yaml";

/// Loads a file, migrates it to the newest version, and builds what `init` would build from it.
pub fn check(input: &[u8]) {
    let documents = match Documents::from_bytes(SOURCE, input) {
        Ok(documents) => documents,
        Err(error) => {
            everything_said(&error);
            return;
        }
    };
    let text = host::text::lossy(input);
    let secrets: Vec<Secrets> =
        documents.documents.iter().map(|document| Secrets::of(&document.yaml.root, &text)).collect();
    let assert_hidden = |said: &str| secrets.iter().for_each(|secrets| secrets.assert_hidden(said));
    let (release, strictness) = choose(input.len());
    let mut warnings = Vec::new();
    let migrated = file::migrate(&documents, policy(release, strictness), &facts(), &mut warnings);
    warnings.iter().for_each(|warning: &Warning| assert_hidden(&warning.to_string()));
    match migrated {
        Ok(migrated) => assert_settled(&migrated, release),
        Err(error) => assert_hidden(&everything_said(&error)),
    }
    let said = [use_as_init(&documents, release), use_as_stored(&text, release)];
    said.iter().flatten().for_each(|said| assert_hidden(said));
}

/// Chooses one release and strictness per input. Trying all would take eight times as long, and so test fewer inputs.
fn choose(number: usize) -> (&'static Release, Strictness) {
    let releases = Release::all();
    let release = releases.get(number % releases.len()).unwrap_or_default();
    let is_strict = (number / releases.len()).is_multiple_of(2);
    (release, if is_strict { Strictness::Refuse } else { Strictness::Warn })
}

/// A policy that accepts every API version.
fn policy(release: &'static Release, strictness: Strictness) -> Policy {
    Policy { old: Old::Read, ..Policy::new(strictness, Experimental::Allowed, release) }
}

/// Asserts that a migrated file is valid, and that migrating it again changes nothing.
fn assert_settled(migrated: &str, release: &'static Release) {
    let again = Documents::parse(SOURCE, migrated)
        .and_then(|documents| {
            file::migrate(&documents, policy(release, Strictness::Refuse), &facts(), &mut Vec::new())
        })
        .unwrap_or_else(|error| panic!("{error}\nis said of what was converted:\n{migrated}"));
    assert_eq!(again, migrated, "converted once more as {release:?}");
}

/// Builds everything that `init` builds, and returns the messages of any errors.
fn use_as_init(documents: &Documents, release: &'static Release) -> Option<String> {
    let mut warnings = Vec::new();
    let config = InitDraft::load(documents, policy(release, Strictness::Warn), &mut warnings)
        .and_then(|draft| draft.complete(&facts(), &mut warnings))
        .and_then(|draft| draft.into_internal());
    match config {
        Ok(config) => artifacts::make_all(&config),
        Err(error) => Some(everything_said(&error)),
    }
}

/// Reads the text as the ConfigMaps of a cluster.
fn use_as_stored(text: &str, release: &'static Release) -> Option<String> {
    let component =
        || Some(StoredComponent { text: text.to_owned(), generated: text.len().is_multiple_of(2) });
    let stored =
        StoredConfiguration { cluster: text.to_owned(), kubelet: component(), kube_proxy: component() };
    let config = InitDraft::load_stored(&stored, release, &mut Vec::new())
        .and_then(|draft| draft.resolve_stored(&facts(), &mut Vec::new()))
        .and_then(InitDraft::into_internal);
    config.err().map(|error| everything_said(&error))
}

/// All the forms in which an error can be shown.
fn everything_said(error: &ConfigError) -> String {
    let details = error.details();
    format!("{}{:?}{:?}{:?}{details:?}", shown(error), error.help(), error.place(), error.faults())
}

/// The facts of an ordinary host.
fn facts() -> ResolveFacts {
    let addresses = vec![([10, 0, 0, 5].into(), 24), ([0xfd00, 0, 0, 0, 0, 0, 0, 5].into(), 64)];
    let interface = |name: &str, loopback, addresses| Interface {
        name: name.to_owned(),
        up: true,
        loopback,
        point_to_point: false,
        addresses,
    };
    let default_route = Route {
        destination: ([0, 0, 0, 0].into(), 0),
        gateway: Some([10, 0, 0, 1].into()),
        interface: "eth0".to_owned(),
    };
    ResolveFacts {
        system: System::Linux,
        host_name: "node-1".to_owned(),
        network: Some(NetworkFacts {
            interfaces: vec![
                interface("lo", true, vec![([127, 0, 0, 1].into(), 8)]),
                interface("eth0", false, addresses),
            ],
            routes: Some(vec![default_route]),
        }),
        cri_sockets: CriSockets::Found(vec!["unix:///run/containerd/containerd.sock".to_owned()]),
        new_tokens: vec!["random.0000000000000001".parse().expect("it is a token"); 3],
        kubernetes_version: Some("v1.37.0".to_owned()),
        discovery_file_exists: true,
    }
}
