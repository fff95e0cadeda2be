use super::*;

/// A file from entries such as `secrets,configmaps = a kms identity`, separated by semicolons. `a/x` is the key `a` with another secret.
pub fn file(entries: &str) -> Vec<u8> {
    let provider = |word: &str| match word {
        "identity" => json!({ "identity": {} }),
        _ if word.starts_with("kms") => {
            json!({ "kms": { "apiVersion": "v2", "name": word, "endpoint": "unix:///run/kms/s", "timeout": "7s" } })
        }
        _ => {
            json!({ "aescbc": { "keys": [{ "name": word.split('/').next(), "secret": format!("secret-{word}") }] } })
        }
    };
    let entry = |entry: &str| {
        let (resources, providers) = entry.split_once('=').unwrap();
        let providers: Vec<Value> = providers.split_whitespace().map(provider).collect();
        json!({ "resources": resources.trim().split(',').collect::<Vec<_>>(), "providers": providers })
    };
    json!({ "kind": KIND, "resources": entries.split(';').map(entry).collect::<Vec<_>>() })
        .to_string()
        .into_bytes()
}

pub fn keyring(entries: &str) -> Keyring {
    Keyring::parse(&file(entries)).unwrap()
}

pub fn key(word: &str) -> Provider {
    keyring(&format!("secrets = {word}")).writer
}

/// The providers that the API server uses for a resource: those of the first entry that includes it.
fn used(file: &[u8], resource: &str) -> Vec<Provider> {
    let found = providers_by_resource(file).unwrap().into_iter().find(|(name, _)| includes(name, resource));
    found.map_or(vec![Provider::Identity], |(_, providers)| providers)
}

#[test]
fn api_servers_one_step_apart_read_what_the_other_writes() {
    const FILES: [&str; 8] = [
        "secrets = identity",
        "secrets = a",
        "secrets = identity a",
        "secrets,configmaps = a b identity",
        "secrets = kms; configmaps = b",
        "configmaps = b; secrets = a; secrets = kms",
        "events = identity; secrets = a; *.* = a b",
        "secrets = a; *.* = identity",
    ];
    for (entries, target) in FILES.iter().flat_map(|it| ["new", "kms", "identity"].map(|target| (it, target)))
    {
        let mut from = keyring(entries);
        from.cover("widgets.example.com").unwrap();
        let steps = from.steps_to(&key(target)).map(|it| it.render().unwrap().expose().clone().into_bytes());
        let [reading, writing, alone] = &steps;
        for step in &steps {
            assert!(String::from_utf8_lossy(step).matches("name: kms").count() <= 1, "{entries}");
        }
        for resource in ["secrets", "configmaps", "events", "widgets.example.com"] {
            let case = format!("{entries} to {target}: {resource}");
            let [before, reading, writing, alone] =
                [&file(entries), reading, writing, alone].map(|file| used(file, resource));
            assert!(before.iter().all(|it| reading.contains(it) && writing.contains(it)), "{case}");
            assert_eq!(reading[0], before[0], "{case}");
            assert!(reading.contains(&writing[0]), "{case}");
            let expected = if from.covers(resource) { key(target) } else { Provider::Identity };
            assert_eq!((&writing[0], alone.as_slice()), (&expected, [expected.clone()].as_slice()), "{case}");
        }
    }
}

#[test]
fn a_wildcard_keeps_its_exemptions() {
    let keyring = keyring("events = identity; *.apps = identity; secrets = a; *.* = a");
    let again = Keyring::parse(keyring.render().unwrap().expose().as_bytes()).unwrap();
    assert_eq!((&again, again.resources.as_slice()), (&keyring, ["*.*".to_owned()].as_slice()));
    assert_eq!(["secrets", "events", "deployments.apps"].map(|it| again.covers(it)), [true, false, false]);
}

#[test]
fn a_file_that_cannot_be_kept_valid_is_refused() {
    let fault = |entries: &str| Keyring::parse(&file(entries)).and_then(|it| it.render()).unwrap_err();
    assert_eq!(fault("secrets = a; *.* = b"), WILDCARDS);
    assert!(fault("secrets = kms1; configmaps = kms2").contains("different KMS"));
    assert!(fault("secrets = a; *. = identity; *.* = a").contains("exempts"));
    assert!(fault("secrets = a:1").contains("colon"));
    assert_eq!(keyring("events = identity; *.* = a").cover("events"), Err(WILDCARDS));
    assert_eq!(Keyring::parse(b"kind: [secret").unwrap_err(), "it is not valid YAML");
    assert_eq!(Keyring::parse(b"kind: Pod").unwrap_err(), "it is not an EncryptionConfiguration");
}

#[test]
fn a_file_from_windows_has_the_same_keys() {
    let text = keyring("secrets = a kms").render().unwrap();
    let windows = format!("\u{feff}{}", text.expose().replace('\n', "\r\n"));
    assert_eq!(Keyring::parse(windows.as_bytes()).unwrap(), keyring("secrets = a kms"));
}

#[test]
fn a_merge_keeps_the_writer_and_loses_no_key() {
    let mut merged = keyring("secrets = a");
    merged.merge(&keyring("secrets,configmaps = a/other b")).unwrap();
    let text = merged.render().unwrap();
    let of = |resource| used(text.expose().as_bytes(), resource);
    assert_eq!((&of("secrets")[0], &of("configmaps")[0]), (&key("a"), &Provider::Identity));
    assert!(["a/other", "b"].iter().all(|it| of("configmaps").contains(&key(it))));
    assert!(!format!("{merged:?}").contains("secret-"));
}
