//! Secrets in the forms in which they commonly appear. Code that shows files, settings or logs is tested with all of them.

/// Texts in which `§` stands for the secret.
const FORMS: [&str; 54] = [
    "password: §",
    "'db-password': \"§\"",
    "passwords:\n- §",
    "token:\n  value: §",
    "secret: |\n  §",
    r#"{"token":"§","level":"info"}"#,
    r#"{"auth": {"user": "ann", "a": "§"}}"#,
    r#"{"passwords": ["a", "§"]}"#,
    "--password=§ --v=2",
    "--db-pass §",
    r#"["/bin/x", "--token", "§"]"#,
    "DB_PASS=§",
    "export AWS_SECRET_ACCESS_KEY=\"§\"",
    "https://ann:§@proxy.example.org:3128/path",
    "HTTPS_PROXY=ann:§@proxy:3128",
    "https://hooks.example.org/?access_token=§&x=1",
    "mongodb://ann:§@db/x?authSource=admin",
    "§,admin,1,\"system:masters\"",
    "-----BEGIN EC PRIVATE KEY-----\n§\n-----END EC PRIVATE KEY-----",
    "apiVersion: v1\nkind: Config\nusers:\n- name: ann\n  user:\n    token: §",
    "apiVersion: v1\nkind: Config\nusers:\n- name: ann\n  user:\n    client-key-data: §",
    r#"{"auths": {"registry.example.org": {"auth": "§"}}}"#,
    "[plugins.cri.registry.configs.\"registry.example.org\".auth]\n  password = \"§\"",
    "[plugins.cri.registry.configs.\"registry.example.org\".auth]\n  identitytoken = \"§\"",
    "[Service]\nEnvironment=\"REGISTRY_PASSWORD=§\"",
    "[Service]\nExecStart=/usr/bin/x \\\n  --pass §",
    "Authorization: Bearer §",
    "Authorization: Basic §",
    "Cookie: session=§",
    "curl -u ann:§ https://example.org",
    "machine example.org login ann password §",
    "[Interface]\nPrivateKey = §",
    "apiVersion: v1\nkind: Secret\ndata:\n  a: §",
    r#"{"kind":"Secret","stringData":{"a":"§"}}"#,
    "kind: EncryptionConfiguration\nresources:\n- providers:\n  - aescbc: {keys: [{name: a, secret: §}]}",
    "ann:$2y$05$§",
    "Server=db;Uid=ann;Pwd=§;",
    "AccountName=a;AccountKey=§;EndpointSuffix=example.org",
    "//registry.example.org/:_authToken=§",
    "[host.\"https://registry.example.org\".header]\n  authorization = \"Basic §\"",
    "kubectl create secret generic x --from-literal=a=§",
    "docker login --password-stdin <<< §",
    // Commands that span several lines.
    "+ mysql -u ann \\\n  -p§ \\\n  shop",
    "docker login registry.example.org --password \\\n  §",
    "docker login registry.example.org \\\n  --username ann \\\n  --password §",
    "cat >/etc/x <<EOF\nann\n  §\nEOF",
    "cat <<-'END' | kubectl apply -f -\n\tann\n\t§\nEND",
    "command:\n- mysql\n- -uann\n- -p§",
    "  args:\n  - login\n  - --password\n  - §",
    "  - --password\n  - §",
    "command: >-\n  login\n\n  §\nimage: x",
    "[\n  \"login\",\n  \"--token\",\n  \"§\"\n]",
    "\"args\": [\n  \"-u\", \"ann\",\n  \"-p\",\n  \"§\"\n]",
    "kind: Pod\nspec:\n  containers:\n  - name: x\n    command:\n    - sh\n    - -c\n    - |\n      login ann \\\n        §",
];
/// The alphabet of generated passwords and keys.
const LETTERS: &[u8] = b"abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789+/";

/// Pairs of a text and the secret in it. The result is deterministic.
pub fn planted() -> Vec<(String, String)> {
    let mut state = 0x2545_f491_4f6c_dd1d_u64;
    let mut random = move |below: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        usize::try_from(state >> 33).unwrap() % below
    };
    let mut all = Vec::new();
    for form in FORMS {
        for letters in [LETTERS, b"0123456789", LETTERS] {
            let length = 12 + random(40);
            let secret: String = (0..length).map(|_| char::from(letters[random(letters.len())])).collect();
            all.push((form.replace('§', &secret), secret));
        }
    }
    all
}

/// Asserts that `shown` does not contain the secret, or even its first half.
#[track_caller]
pub fn assert_hidden(shown: &str, text: &str, secret: &str) {
    assert!(!shown.contains(&secret[..secret.len() / 2]), "{text}\n\nis shown as\n\n{shown}");
}
