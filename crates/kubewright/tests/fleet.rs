//! Tests `cluster` against fake hosts that are directories: what is adopted, drained, reset, deleted or left alone.

#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::unwrap_used,
    reason = "the program is run on files made for it"
)]

#[path = "fleet/batches.rs"]
mod batches;
#[path = "fleet/clouds.rs"]
mod clouds;
#[path = "fleet/dense_input.rs"]
mod dense_input;
#[path = "fleet/exec.rs"]
mod exec;
#[path = "fleet/machines.rs"]
mod machines;
#[path = "fleet/pipeline.rs"]
mod pipeline;
#[path = "fleet/processors.rs"]
mod processors;
#[path = "fleet/workstation.rs"]
mod workstation;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

const UP: &str = "cluster up --provider provider --yes";

/// Fake hosts, a fake provider that creates them, and a log of the commands that both receive.
struct Stage(TempDir);

impl Stage {
    fn new() -> Self {
        Self::of_release(upstream::NEWEST)
    }

    /// Hosts have this version, unless their files name another.
    fn of_release(version: &str) -> Self {
        let this = Self(tempfile::tempdir().unwrap());
        fs::create_dir(this.path("hosts")).unwrap();
        let programs =
            [("ssh", include_str!("fleet/ssh.sh")), ("provider", include_str!("fleet/provider.sh"))];
        for (name, text) in programs {
            stand_in::write(&this.path(name), &text.replace("RELEASE", version)).unwrap();
        }
        this
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Sets the state of a host by writing files into its directory.
    fn host(&self, name: &str, files: &[(&str, &str)]) {
        fs::create_dir_all(self.path("hosts").join(name)).unwrap();
        for (file, text) in files {
            fs::write(self.path("hosts").join(name).join(file), text).unwrap();
        }
    }

    /// Runs the program in this subdirectory of the stage.
    fn run(&self, directory: &str, words: &str) -> Output {
        self.run_at_home(self.0.path(), directory, words)
    }

    fn run_at_home(&self, home: &Path, directory: &str, words: &str) -> Output {
        fs::create_dir_all(self.path(directory)).unwrap();
        let search = format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", self.0.path().display());
        // A test can install a copy of the program, to put builds for other processors beside it.
        let installed = Some(self.path("kubewright")).filter(|program| program.exists());
        let mut command = Command::new(installed.unwrap_or_else(|| env!("CARGO_BIN_EXE_kubewright").into()));
        // As in a shell, the first words may set variables.
        let variables: Vec<(&str, &str)> = words.split(' ').map_while(|word| word.split_once('=')).collect();
        command
            .args(words.split(' ').skip(variables.len()))
            .current_dir(self.path(directory))
            .env_clear()
            .envs(variables);
        command.env("PATH", search).env("HOME", home).output().unwrap()
    }

    #[track_caller]
    fn succeeds(&self, directory: &str, words: &str) -> String {
        let output = self.run(directory, words);
        assert!(output.status.success(), "{words}: {}", text(&output));
        text(&output)
    }

    #[track_caller]
    fn refuses(&self, directory: &str, words: &str, reason: &str) {
        let output = self.run(directory, words);
        let said = text(&output);
        assert!(!output.status.success() && said.contains(reason), "{words}: {said}");
    }

    /// Returns the commands that the hosts and the provider have received since the last call, one per line.
    fn told(&self) -> Vec<String> {
        let log = fs::read_to_string(self.path("log")).unwrap_or_default();
        fs::write(self.path("log"), "").unwrap();
        log.lines().map(str::to_owned).collect()
    }

    fn file(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    /// The name by which the provider knows the cluster of a file.
    fn name(&self, path: &str) -> String {
        let file = self.file(path);
        file.lines().find_map(|line| line.strip_prefix("  cluster: ")).unwrap().to_owned()
    }

    /// Writes a cluster file with these hosts, as a user would by hand.
    fn describe(&self, hosts: &str) {
        self.describe_in("a", &format!("\n{hosts}"));
    }

    fn describe_in(&self, directory: &str, hosts: &str) {
        let head = concat!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: ",
            upstream::newest!(),
            "\nhosts:"
        );
        fs::create_dir_all(self.path(directory)).unwrap();
        let gap = if hosts.starts_with('\n') { "" } else { " " };
        fs::write(self.path(directory).join("c.yaml"), format!("{head}{gap}{hosts}")).unwrap();
    }
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Returns the index of the first log line that contains `words`.
#[track_caller]
fn place(told: &[String], words: &str) -> usize {
    told.iter().position(|line| line.contains(words)).unwrap_or_else(|| panic!("no {words} in {told:#?}"))
}

#[track_caller]
fn never(told: &[String], words: &str) {
    assert!(told.iter().all(|line| !line.contains(words)), "{words} in {told:#?}");
}

#[test]
fn a_new_file_is_for_its_owner_alone() {
    let stage = Stage::new();
    stage.succeeds("a", "cluster init --control-plane 10.0.0.1 c.yaml");
    stage.succeeds("a", UP);
    for path in ["a/c.yaml", "a/cluster.yaml"] {
        assert_eq!(fs::metadata(stage.path(path)).unwrap().permissions().mode() & 0o777, 0o600, "{path}");
    }
}

#[test]
fn the_file_stays_as_private_as_it_was() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 2"));
    let path = stage.path("a/cluster.yaml");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    fs::rename(&path, stage.path("a/real.yaml")).unwrap();
    std::os::unix::fs::symlink("real.yaml", &path).unwrap();
    stage.succeeds("a", "cluster scale --workers 1 --yes");
    assert!(!stage.file("a/real.yaml").contains("w2"));
    assert!(fs::symlink_metadata(&path).unwrap().is_symlink());
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o640);
}

#[test]
fn a_host_under_a_wrong_address_is_left_alone() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.host("w2", &[]);
    stage.host("w9", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w2}\n- {name: w9}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.told();
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w2, state: absent, ssh: {address: w9}}\n");
    stage.refuses("a", "cluster apply --yes c.yaml", "the cluster knows it as w9");
    let told = stage.told();
    never(&told, "drain");
    never(&told, "reset");
}

#[test]
fn what_a_login_prints_is_no_answer() {
    let stage = Stage::new();
    stage.host("cp1", &[("banner", "Authorized use only\n\x1b[0m")]);
    stage.describe("- {name: cp1, role: control-plane, patches: patches}\n");
    fs::create_dir(stage.path("a/patches")).unwrap();
    fs::write(stage.path("a/patches/etcd+merge.yaml"), "metadata: {labels: {a: b}}").unwrap();
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let configuration = stage.file("hosts/cp1/configuration");
    assert!(configuration.contains(r#""patches":{"directory":"/patches"}"#), "{configuration}");
}

#[test]
fn a_worker_that_is_off_is_left_out_but_not_one_that_refuses_the_login() {
    let stage = Stage::new();
    ["cp1", "w1", "w2"].iter().for_each(|host| stage.host(host, &[]));
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w1}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.host("w1", &[("locked", "")]);
    stage.refuses("a", "cluster plan c.yaml", "Permission denied");
    stage.refuses("a", "cluster status c.yaml", "make `ssh` work");
    stage.host("w1", &[("off", "")]);
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w1}\n- {name: w2}\n");
    for (words, expected) in [
        ("cluster plan c.yaml -o json", "leftOut"),
        ("cluster apply --yes c.yaml -o json", r#""leftOut":["w1"]"#),
        ("cluster apply --yes c.yaml", "these workers are down, and were skipped: w1"),
        ("cluster drift c.yaml", "No route to host"),
    ] {
        let output = stage.run("a", words);
        let said = text(&output);
        assert_eq!(output.status.code(), Some(10), "{words}: {said}");
        assert!(said.contains(expected) && !said.contains("All hosts"), "{words}: {said}");
    }
    assert_eq!(stage.file("hosts/w2/node"), "w2");
    stage.refuses("a", "cluster status c.yaml", "cannot be reached, and is off");
}

#[test]
fn a_file_is_of_one_cluster() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let hash = stage.file("hosts/cp1/ca");
    assert!(stage.file("a/c.yaml").contains(&format!("kind: Cluster\ncaCertHash: {hash}\n")));
    // The address now belongs to a node of another cluster.
    stage.host("cp1", &[("ca", &hash.replace('0', "1"))]);
    stage.refuses("a", "cluster apply --yes c.yaml", "it is a node of another cluster");
    stage.told();
    stage.refuses("a", "cluster reset --yes c.yaml", "not known as a node of this cluster");
    never(&stage.told(), "reset");
    // On a reinstalled machine, a new cluster is created.
    fs::remove_dir_all(stage.path("hosts/cp1")).unwrap();
    stage.host("cp1", &[]);
    stage.host("other", &[("ca", "1"), ("node", "x")]);
    let said = stage.succeeds("a", "cluster apply --yes c.yaml");
    assert!(said.contains("this creates a new one"), "{said}");
    assert!(stage.file("a/c.yaml").contains(&stage.file("hosts/cp1/ca")));
    assert!(!stage.file("a/c.yaml").contains(&hash));
}

#[test]
fn an_older_file_resets_no_cluster_that_has_another_control_plane_node() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.host("cp2", &[("node", "cp2"), ("control-plane", ""), ("ca", &stage.file("hosts/cp1/ca"))]);
    stage.refuses("a", "cluster reset --yes c.yaml", "other control-plane nodes, which would stay: cp2");
    never(&stage.told(), "reset");
    stage.succeeds("a", "cluster reset --yes --allow-quorum-loss c.yaml");
    place(&stage.told(), "cp1: reset");
    // A cluster that does not respond can still be deleted.
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.host("cp1", &[("mute", "")]);
    stage.succeeds("a", "cluster reset --yes c.yaml");
}

#[test]
fn what_a_host_says_of_its_ca_adds_no_lines_to_the_file() {
    let stage = Stage::new();
    let ca = format!("sha256:{:064}\\u000aprovider: {{program: x, cluster: y}}", 0);
    stage.host("cp1", &[("node", "cp1"), ("control-plane", ""), ("ca", &ca)]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    let said = stage.succeeds("a", "cluster apply --yes c.yaml");
    assert!(!stage.file("a/c.yaml").contains("provider") && !said.contains("provider"), "{said}");
}

#[test]
fn several_control_plane_nodes_need_no_load_balancer() {
    let stage = Stage::new();
    let hosts = ["cp1", "cp2", "w1"];
    hosts.iter().for_each(|host| stage.host(host, &[]));
    stage.describe("- {name: cp1, role: control-plane}\n- {name: cp2, role: control-plane}\n- {name: w1}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let told = stage.told();
    for host in hosts {
        let started =
            place(&told, &format!(r#"{host}? {{"proxy/start":{{"servers":["cp1:6443","cp2:6443"]"#));
        assert!(told[started].contains(r#""check_every":null"#), "{told:#?}");
        assert!(started < place(&told, "cp1: init"), "{told:#?}");
    }
    assert!(stage.file("hosts/cp1/input").contains("\"controlPlaneEndpoint\":\"127.0.0.1:7443\""));
    // Nodes that use another endpoint are switched, once all of them can reach the new one.
    hosts.iter().for_each(|host| stage.host(host, &[("reaches", "api:6443")]));
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let told = stage.told();
    let first = place(&told, "endpoint set 127.0.0.1:7443");
    assert!(hosts.iter().all(|host| place(&told, &format!(r#"{host}? "proxy/refresh""#)) < first));
    assert!(told[first].starts_with("cp1"), "{told:#?}");
    assert!(place(&told, "w1: endpoint set") > place(&told, "cp2: endpoint set"));
    hosts.iter().for_each(|host| stage.host(host, &[("reaches", "127.0.0.1:7443")]));
    assert!(stage.succeeds("a", "cluster plan c.yaml").contains("All hosts match the file"));
}

#[test]
fn a_host_from_an_earlier_bundle_gets_the_images_of_this_one_before_it_joins() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.host("w1", &[("lacks", r#"{"images":[{"name":"pause:3","from":null,"to":"1"}]}"#)]);
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w1}\nbundle: b\n");
    bundle::create(&stage.path("a/b"), upstream::NEWEST, host::facts::architecture(), &[]).unwrap();
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let told = stage.told();
    let places = ["w1: bundle load", "w1: join", "w1? {\"received\""].map(|step| place(&told, step));
    assert!(places.is_sorted(), "{told:#?}");
    assert!(
        told[places[2]].contains(concat!("\"bundle\":{\"version\":\"", upstream::newest!(), "\"")),
        "{told:#?}"
    );
    never(&told, "cp1: bundle load");
    place(&told, "cp1? {\"received\":{\"unchanged\"");
}

#[test]
fn no_cluster_is_created_whose_pod_range_is_too_small_for_its_hosts() {
    let stage = Stage::new();
    ["cp1", "w1", "w2"].iter().for_each(|host| stage.host(host, &[]));
    let file = "- {name: cp1, role: control-plane}\n- {name: w1}\n- {name: w2}\nkubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  \
                kind: ClusterConfiguration\n  networking: {podSubnet: 10.244.0.0/23}\n";
    stage.describe(file);
    stage.refuses("a", "cluster apply --yes c.yaml", "podSubnet of /22 or larger");
    never(&stage.told(), ": init");
    stage.describe(&format!("{file}ignorePreflightErrors: [PodRange]\n"));
    let said = stage.succeeds("a", "cluster plan c.yaml");
    assert!(said.contains("warning: the Pod range 10.244.0.0/23 has a /24 for only 2 of 3 nodes"), "{said}");
}

#[test]
fn credentials_end_with_the_host_that_needs_them() {
    let stage = Stage::new();
    for host in ["cp1", "w1", "w2"] {
        stage.host(host, &[]);
    }
    stage.host("w2", &[("fails", "")]);
    stage
        .describe("- {name: cp1, role: control-plane}\n- {name: w1}\n- {name: w2}\noptions: {failures: 5}\n");
    stage.refuses("a", "cluster apply --yes c.yaml", "`join` failed on w2");
    let told = stage.told();
    let count = |words: &str| told.iter().filter(|line| line.contains(words)).count();
    assert_eq!((count("cp1? {\"invite\""), count("cp1? {\"withdraw\"")), (2, 2), "{told:#?}");
    never(&told, "token create");
    assert!(stage.file("hosts/cp1/input").contains("\"bootstrapTokens\":[{\"ttl\":\"1s\"}]"));
}

#[test]
fn a_run_that_was_replaced_ends_at_every_host() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.host("w1", &[]);
    stage.host("w2", &[]);
    stage.host("cp1", &[("lost", "")]);
    stage
        .describe("- {name: cp1, role: control-plane}\n- {name: w1}\n- {name: w2}\noptions: {failures: 5}\n");
    stage.told();
    let output = stage.run("a", "cluster apply --yes c.yaml");
    assert_eq!(output.status.code(), Some(5), "{}", text(&output));
    let told = stage.told();
    never(&told, "join");
    // Recording the baseline is left to the run that has taken over.
    never(&told, "cp1? {\"settle\"");
}

#[test]
fn a_run_that_was_replaced_during_its_last_step_settles_nothing() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.host("w1", &[("delays", "cp1")]);
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w1}\n");
    stage.told();
    let output = stage.run("a", "cluster apply --yes c.yaml");
    assert_eq!(output.status.code(), Some(5), "{}", text(&output));
    let told = stage.told();
    place(&told, "w1: join");
    never(&told, "{\"settle\"");
}

#[test]
fn a_run_that_was_replaced_takes_no_change_back() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.host("a1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n- {name: a1}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    place(&stage.told(), "cp1? {\"settle\"");
    let revert = "cluster drift --revert --yes c.yaml";
    stage.succeeds("a", revert);
    place(&stage.told(), "a1? {\"judge\"");
    // Only the member knows that the lock is lost, and it is not the first host to revert.
    stage.host("cp1", &[("lost", "")]);
    let output = stage.run("a", revert);
    assert_eq!(output.status.code(), Some(5), "{}", text(&output));
    never(&stage.told(), "{\"judge\"");
}

#[test]
fn a_home_with_a_long_name_has_room_for_connections() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane}\n");
    let home = stage.path("home/corp.example.com/firstname.lastname");
    fs::create_dir_all(&home).unwrap();
    let output = stage.run_at_home(&home, "a", "cluster plan c.yaml");
    assert!(text(&output).contains("create the cluster"), "{}", text(&output));
}

#[test]
fn a_crowded_server_gets_a_second_login() {
    let stage = Stage::new();
    let plan = |hosts: usize| {
        let names: Vec<String> = (1..=hosts).map(|number| format!("w{number}")).collect();
        names.iter().for_each(|name| stage.host(name, &[("crowded", "")]));
        let workers: String = names.iter().map(|name| format!("- {{name: {name}}}\n")).collect();
        stage.host("cp1", &[]);
        stage.describe(&format!("- {{name: cp1, role: control-plane}}\n{workers}"));
        stage.run("a", "cluster plan c.yaml")
    };
    let output = plan(8);
    assert!(output.status.success(), "{}", text(&output));
    // With so few hosts, a server does not refuse concurrent logins, so there is no retry.
    let output = plan(7);
    assert!(!output.status.success() && text(&output).contains("Connection closed"), "{}", text(&output));
}

#[test]
fn mistakes_in_documents_of_kubeadm_have_their_line() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(
        "- {name: cp1, role: control-plane}\nendpoint: \"{{ x }}:6443\"\nkubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  \
         kind: ClusterConfiguration\n  nonsense: 1\n  apiServer: {certSANs: 192.0.2.10}\n",
    );
    let output = stage.run("a", "cluster plan c.yaml");
    let said = text(&output);
    assert_eq!(output.status.code(), Some(3), "{said}");
    for expected in ["c.yaml:6:", "endpoint", "c.yaml:10:", "nonsense", "c.yaml:11:", "certSANs"] {
        assert!(said.contains(expected), "{expected} in {said}");
    }
}

#[test]
fn git_takes_a_new_file_without_the_secrets_beside_it() {
    let stage = Stage::new();
    for (directory, words) in [("a", "cluster init --control-plane 10.0.0.1"), ("b", UP)] {
        fs::create_dir(stage.path(directory)).unwrap();
        fs::write(stage.path(directory).join(".gitignore"), "notes\n!nginx.conf\n").unwrap();
        stage.succeeds(directory, words);
        for name in "backup.key s3.env admin.conf proxy-password registries.yaml notes nginx.conf".split(' ')
        {
            fs::write(stage.path(directory).join(name), "").unwrap();
        }
        let mut git = Command::new("sh");
        git.args(["-c", "git init -q && git add -A && git ls-files"]).current_dir(stage.path(directory));
        let taken = git.env("HOME", stage.path(directory)).output().unwrap().stdout;
        assert_eq!(
            String::from_utf8(taken).unwrap(),
            ".gitignore\ncluster.schema.json\ncluster.yaml\nnginx.conf\n",
            "{words}"
        );
        let file = stage.file(&format!("{directory}/cluster.yaml"));
        assert!(file.starts_with("# yaml-language-server: $schema=cluster.schema.json\n"), "{file}");
        assert!(!file.contains("\nbundle:"), "{file}");
    }
}

#[test]
fn a_new_file_names_the_bundle_beside_it_and_replaces_no_schema() {
    let stage = Stage::new();
    let name = format!("kubernetes-{}-{}.bundle", upstream::NEWEST, host::facts::architecture());
    fs::create_dir(stage.path("b")).unwrap();
    for file in [name.as_str(), "cluster.schema.json"] {
        fs::write(stage.path("b").join(file), "mine").unwrap();
    }
    let said = stage.succeeds("a", "cluster init --control-plane 10.0.0.1 ../b/c.yaml");
    assert!(said.ends_with("kubewright cluster apply ../b/c.yaml\n"), "{said}");
    assert!(stage.file("b/c.yaml").contains(&format!("\nbundle: {name}\n")));
    assert_eq!(stage.file("b/cluster.schema.json"), "mine");
}

#[test]
fn only_the_run_that_creates_a_cluster_says_how_to_use_it() {
    let stage = Stage::new();
    ["cp1", "w1"].iter().for_each(|host| stage.host(host, &[]));
    for (hosts, is_new) in [("", true), ("- {name: w1}\n", false)] {
        stage.describe(&format!("- {{name: cp1, role: control-plane}}\n{hosts}"));
        let said = stage.succeeds("a", "cluster apply --yes c.yaml");
        assert_eq!(said.contains("kubewright cluster kubeconfig c.yaml >admin.conf"), is_new, "{said}");
    }
}

#[test]
fn a_role_label_is_set_by_the_administrator_and_not_by_the_kubelet() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(
        "- {name: cp1, role: control-plane, labels: {node-role.kubernetes.io/worker: '', disk: ssd}}\n",
    );
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let configuration = stage.file("hosts/cp1/configuration");
    assert!(configuration.contains("disk=ssd") && !configuration.contains("/worker"), "{configuration}");
    place(&stage.told(), r#""labels":{"node-role.kubernetes.io/worker":""}"#);
}

#[test]
fn a_plan_accepts_what_an_import_has_written() {
    let stage = Stage::new();
    stage.host("10.0.0.1", &[]);
    fs::create_dir(stage.path("a")).unwrap();
    let file = "apiVersion: k0sctl.k0sproject.io/v1beta1\nkind: Cluster\nspec:\n  hosts:\n  - role: controller+worker\n    ssh: {address: 10.0.0.1}\n";
    fs::write(stage.path("a/k0sctl.yaml"), file).unwrap();
    let said = stage.succeeds("a", "cluster init --from-k0sctl k0sctl.yaml c.yaml");
    assert!(said.contains("only the hosts are imported"), "{said}");
    let said = stage.succeeds("a", "cluster plan c.yaml");
    assert!(said.contains("create the cluster") && !said.contains("bundle"), "{said}");
    // A value that no import writes is rejected with help.
    stage.describe("- {name: cp1, role: control-plane, ssh: {address: 10.0.0.1}}\nnetwork: cilium@v1.2.0\n");
    stage.refuses("a", "cluster plan c.yaml", "install other versions as a chart");
}

/// `tests/stored/README.md` says how the files were made.
#[test]
fn files_and_plans_of_earlier_programs_are_carried_out() {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/stored/v1/cluster");
    let stage = Stage::of_release("v1.37.0");
    fs::create_dir(stage.path("a")).unwrap();
    for name in ["cluster.yaml", "plan.json", "machines.yaml"] {
        fs::copy(stored.join(name), stage.path("a").join(name)).unwrap();
    }
    let ca = format!("sha256:{:064}", 0);
    stage.host("10.0.0.11", &[("node", "cp1"), ("control-plane", ""), ("ca", &ca)]);
    stage.host("10.0.0.21", &[("node", "w1"), ("ca", &ca)]);
    stage.host("10.0.0.22", &[]);
    stage.succeeds("a", "cluster apply cluster.yaml --plan plan.json");
    place(&stage.told(), "10.0.0.22: join");
    // The provider knows this cluster by the name that all clusters had in that release.
    stage.host("a-cp1.cluster", &[]);
    stage.succeeds("a", "cluster up --zone b --workers 1 --yes --dry-run machines.yaml");
}

#[test]
fn a_plan_refuses_what_init_and_join_refuse() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.host("w1", &[]);
    let worker = "- name: w1\n  kubeletExtraArgs: [{name: container-runtime, value: remote}]\n";
    let hosts = format!("- {{name: cp1, role: control-plane}}\n{worker}");
    stage.describe(&format!(
        "{hosts}kubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  kind: ClusterConfiguration\n  apiServer: {{extraArgs: [{{name: \
         insecure-port, value: '0'}}]}}\n- apiVersion: kubelet.config.k8s.io/v1beta1\n  kind: KubeletConfiguration\n  featureGates: \
         {{SidecarContainers: true}}\n"
    ));
    let output = stage.run("a", "cluster plan c.yaml");
    let said = text(&output);
    assert_eq!(output.status.code(), Some(3), "{said}");
    for expected in ["insecure-port", "SidecarContainers=true", "c.yaml:7:21: kubelet would not start"] {
        assert!(said.contains(expected), "{expected} in {said}");
    }
    // The same applies to a host that joins a running cluster. An existing node already works with its arguments.
    stage.describe("- {name: cp1, role: control-plane}\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.describe(&hosts);
    stage.refuses("a", "cluster apply --yes c.yaml", "c.yaml:7:21: kubelet would not start");
    never(&stage.told(), "w1: join");
    stage.host("w1", &[("node", "w1"), ("ca", &stage.file("hosts/cp1/ca"))]);
    stage.succeeds("a", "cluster plan c.yaml");
}
