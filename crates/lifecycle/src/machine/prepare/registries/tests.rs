use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::FakeHost;

use super::*;
use crate::machine::prepare::step::Content;

type Written = Vec<(PathBuf, u32, String)>;

fn rendered(text: &str) -> Result<Written, String> {
    on_machine(text, "").0
}

/// Returns the written files and the warnings for a machine with this containerd configuration.
fn on_machine(text: &str, config: &str) -> (Result<Written, String>, Vec<String>) {
    let mut host = FakeHost::ready();
    host.file("/registries.yaml", text).file(CONFIG, config);
    let testbed = Testbed::new(host);
    let (steps, _) = testbed.run(async |context| steps(context, Path::new("/registries.yaml")));
    (steps.map(files).map_err(|e| e.to_string()), testbed.warnings())
}

fn files(steps: Vec<Step>) -> Written {
    let file = |step| match step {
        Step::Write { path, mode, content: Content::Made(content) } => {
            (path, mode, String::from_utf8(content).unwrap())
        }
        other => panic!("{other:?}"),
    };
    steps.into_iter().map(file).collect()
}

#[test]
fn each_registry_gets_a_file_that_only_root_reads() {
    let text = "registry.k8s.io:\n  mirrors: [{url: 'https://mirror.example/v2/k8s', username: me, password: secret}]\n";
    let expected = "server = \"https://registry.k8s.io\"\n\n[host.\"https://mirror.example/v2/k8s\"]\n\
                    capabilities = [\"pull\", \"resolve\"]\noverride_path = true\n\n\
                    [host.\"https://mirror.example/v2/k8s\".header]\nauthorization = \"Basic bWU6c2VjcmV0\"\n";
    let path = PathBuf::from("/etc/containerd/certs.d/registry.k8s.io/hosts.toml");
    assert_eq!(rendered(text), Ok(vec![(path, 0o600, expected.to_owned())]));
}

#[test]
fn a_file_that_others_can_read_becomes_private() {
    let (text, path) = ("a: {username: me, password: secret}", "/etc/containerd/certs.d/a/hosts.toml");
    let mut host = FakeHost::ready();
    host.file("/registries.yaml", text).file(path, &parsed(text).0["a"]).owned(path, 0, 0, 0o644);
    let (mode, _) = Testbed::new(host).run(async |context| {
        for step in steps(context, Path::new("/registries.yaml")).unwrap() {
            step.perform(context, &mut Earlier::default()).unwrap();
        }
        context.host.info(Path::new(path)).unwrap().unwrap().mode
    });
    assert_eq!(mode, 0o600);
}

#[test]
fn a_registry_that_is_deleted_from_the_file_leaves_the_host() {
    let mut host = FakeHost::ready();
    host.file("/first", "a: {}\nb: {}")
        .file("/second", "b: {}")
        .directory("/etc/containerd/certs.d/a")
        .file("/etc/containerd/certs.d/own/hosts.toml", "");
    let (left, _) = Testbed::new(host).run(async |context| {
        let mut earlier = Earlier::default();
        for file in ["/first", "/second"] {
            let steps = steps(context, Path::new(file)).unwrap();
            earlier.note(context.host, context.state_directory, &steps).unwrap();
            steps.iter().for_each(|step| step.perform(context, &mut earlier).unwrap());
        }
        ["a", "b", "own"]
            .map(|name| context.host.exists(&Path::new("/etc/containerd/certs.d").join(name).join(HOSTS)))
    });
    assert_eq!(left, [false, true, true]);
}

/// The servers in the only `hosts.toml` of a file, in their order, each with the login that it gets.
fn logins(text: &str) -> Vec<String> {
    let document: toml_edit::DocumentMut = parsed(text).0.pop_first().unwrap().1.parse().unwrap();
    let describe = |(url, host): (&str, &toml_edit::Item)| match host.get("header") {
        Some(header) => format!("{url} {}", header["authorization"].as_str().unwrap()),
        None => url.to_owned(),
    };
    document["host"].as_table().unwrap().iter().map(describe).collect()
}

#[test]
fn the_login_of_a_registry_goes_to_that_registry_and_not_to_its_mirrors() {
    let of = |name: &str, mirrors: &str| {
        logins(&format!("{name}: {{mirrors: [{mirrors}], username: a, password: b}}"))
    };
    assert_eq!(
        of("a", "'https://b', 'http://a', {url: 'http://d', username: d, password: e}"),
        ["https://b", "http://a", "http://d Basic ZDpl", "https://a Basic YTpi"]
    );
    assert_eq!(of("a", "'https://a', 'https://b'"), ["https://a Basic YTpi", "https://b"]);
    assert_eq!(of("_default", "'https://b'"), ["https://b"]);
    assert_eq!(of("registry.k8s.io", "'https://b'"), ["https://b", "https://registry.k8s.io"]);
}

#[test]
fn a_login_in_the_url_of_a_mirror_is_that_mirrors_own() {
    assert_eq!(logins("a: {mirrors: ['https://d:e@b']}"), ["https://b Basic ZDpl"]);
    assert_eq!(logins("mirrors: {a: {endpoint: ['d:e@b']}}"), ["https://b Basic ZDpl"]);
}

#[test]
fn files_go_where_this_containerd_looks_for_them() {
    let table = "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.registry]\n";
    let (written, _) = on_machine("a.example: {}", &format!("{table}config_path = '/srv/registries'\n"));
    assert_eq!(written.unwrap()[0].0, Path::new("/srv/registries/a.example/hosts.toml"));
    let (refused, _) =
        on_machine("a.example: {}", &format!("{table}mirrors = {{a = {{endpoint = ['https://b']}}}}\n"));
    let refused = refused.unwrap_err();
    assert!(refused.starts_with("/etc/containerd/config.toml cannot be changed: plugins."), "{refused}");
    let (refused, _) = on_machine("a.example: {}", "imports = ['/none.toml']\n");
    assert!(refused.unwrap_err().ends_with("it imports /none.toml, which does not exist"));
}

fn parsed(text: &str) -> (BTreeMap<String, String>, Vec<String>) {
    let found = parse_registries(Path::new("r"), text.as_bytes()).unwrap();
    let hosts = found.hosts.iter().map(|(name, text)| (name.clone(), text.expose().clone())).collect();
    (hosts, found.warnings.into_iter().map(user_file::as_warning).collect())
}

#[test]
fn faults_have_line_and_field_and_no_secret() {
    for (text, expected) in [
        ("a: {username: me}", "r:1:4: a has a username or a password, but not both"),
        ("b: {}\na: {pasword: secret}", "r:2:5: a: unknown field `pasword`; did you mean `password`?"),
        ("a: {username: me, password: a,secret}", "r:1:31: a: unknown field; the fields are"),
        (
            "a: {username: me, password: 007}",
            "r:1:29: a.password: expected a string; put the value in quotes",
        ),
        (
            "a:\n  skip_verify: true",
            "r:2:3: a: unknown field `skip_verify`; certificates are always verified",
        ),
        ("a:\n  mirrors: https://b", "r:2:12: a.mirrors: expected a list"),
        ("b: {}\na: {password: *secret}", "r:2:15: it is not valid YAML"),
        ("- secret", "r:1:1: it has to begin with"),
        ("../a: {}", "r:1:1: this is not the host name"),
        (
            "'*': {}",
            "r:1:1: this is not the host name of a registry; for all registries that have no entry, write _default",
        ),
        ("a: {mirrors: [secret.example]}", "r:1:15: a.mirrors[0]: a mirror needs a URL"),
        ("a: {mirrors: [{url: 'https://a', password: secret}]}", "r:1:15: a.mirrors[0] has a username or"),
        ("mirrors: {a: {endpoint: [b], rewrite: {c: d}}}", "r:1:39: mirrors.a.rewrite has no equivalent"),
        ("mirrors: {../a: {endpoint: [b]}}", "r:1:11: this is not the host name"),
        ("configs: {a: {auth: {auth: secret}}}", "r:1:28: configs.a.auth.auth: expected USERNAME:PASSWORD"),
        ("configs: {a: {tls: {key_file: /k}}}", "r:1:31: configs.a.tls.key_file has no equivalent"),
    ] {
        let fault = parse_registries(Path::new("r"), text.as_bytes()).err().unwrap().remove(0);
        let refused = user_file::as_warning(fault);
        assert!(refused.starts_with(expected) && !refused.contains("secret"), "{refused}");
    }
}

#[test]
fn settings_without_effect_get_a_warning() {
    for (text, expected) in [
        ("a: {mirrors: ['https://b']}\na: {}", "r:2:1: a: field written before at line 1"),
        ("a: {}\n---\nb: {}", "r:3:1: only the first document"),
        ("docker.io: {username: a, password: b}", "r:1:1: docker.io: the credentials have no effect"),
        (
            "registry.k8s.io: {username: a, password: b}",
            "r:1:1: registry.k8s.io: the credentials have no effect",
        ),
        ("_default: {username: a, password: b}", "r:1:1: _default: the credentials have no effect"),
        (
            "configs: {a: {tls: {insecure_skip_verify: true}}}",
            "r:1:43: configs.a.tls.insecure_skip_verify has no effect",
        ),
        ("mirrors:\n  a:", "r:2:3: mirrors.a has no endpoint"),
    ] {
        let (_, warnings) = parsed(text);
        assert!(matches!(&warnings[..], [one] if one.starts_with(expected)), "{warnings:?}");
    }
}

#[test]
fn the_file_of_k3s_means_the_same_as_ours() {
    let theirs = "mirrors:\n  docker.io: {endpoint: [m.example/v2/hub]}\n  '*': {endpoint: ['localhost:5000']}\n\
                  configs:\n  m.example: {auth: {auth: YTpi}, tls: {ca_file: /ca.crt}}\n";
    let ours = "docker.io: {ca: /ca.crt, mirrors: [{url: 'https://m.example/v2/hub', username: a, password: b}]}\n\
                _default: {mirrors: ['http://localhost:5000']}\nm.example: {ca: /ca.crt, username: a, password: b}\n";
    assert_eq!(parsed(theirs), parsed(ours));
    assert!(!parsed(ours).0["_default"].contains("server"), "the registry of the image remains the fallback");
}
