//! Ansible runs the playbook twice, over SSH.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use dev::components::default_cache_dir;
use serde_json::json;

use super::stage::{JOIN, PREPARE, Stage};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::documents::in_tree;
use crate::error::Error;

const VERSION: &str = "2.19.15";
const LET_IN: &str = "mkdir -p /root/.ssh && cat >/root/.ssh/authorized_keys && systemctl start ssh";

pub fn run(stage: &Stage<'_>) -> Result<(), Error> {
    let program = ensure()?;
    let (_claim, machines) = stage.boot()?;
    let [first, second] = &machines[..] else { return Err(Error::MissingMachine) };
    let (key, inventory) = (stage.work.join("key"), stage.work.join("inventory.ini"));
    answer(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key))?;
    let file = |path: PathBuf| move |source| Error::File { path, source };
    let public = key.with_extension("pub");
    let public = fs::read(&public).map_err(file(public))?;
    for machine in [first, second] {
        machine.command(&["sh", "-c", LET_IN]).input(public.clone()).succeed()?;
    }
    let text = format!(
        "[control_plane]\nfirst ansible_host={}\n\n[workers]\nsecond ansible_host={}\n\n[all:vars]\nansible_user=root\n\
         ansible_ssh_private_key_file={}\n\
         ansible_ssh_common_args=-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null\n",
        first.addresses().v4,
        second.addresses().v4,
        key.display(),
    );
    fs::write(&inventory, text).map_err(file(inventory.clone()))?;
    let options = json!({
        "kubewright_archive": stage.archive,
        "prepare_options": PREPARE,
        "init_options": format!("{} --network flannel", Stage::init()),
        "join_options": JOIN,
    });
    let play = || {
        let mut command = Command::new(&program);
        command.env("ANSIBLE_HOME", stage.work.join("ansible")).env("ANSIBLE_NOCOLOR", "1");
        command.arg("--inventory").arg(&inventory).args(["--extra-vars", &options.to_string()]);
        answer(command.arg(in_tree("examples/ansible/cluster.yaml")))
    };
    let is_unchanged = |told: &str| told.matches(" changed=0 ").count() == machines.len();
    let told = play()?;
    expect("the playbook makes a cluster", !is_unchanged(&told), &told)?;
    stage.tell("ansible: the playbook has made a cluster");
    let told = play()?;
    expect("the second time nothing is changed", is_unchanged(&told), &told)?;
    stage.finish(first)?;
    stage.tell("ansible: the playbook changes nothing when it runs again");
    Ok(())
}

/// Downloads Ansible's Python modules, for copying to another machine.
pub fn ensure_modules() -> Result<PathBuf, Error> {
    let directory = default_cache_dir().join("tools").join(format!("ansible-core-{VERSION}-modules"));
    if !directory.join("ansible").exists() {
        let mut pip = Command::new("python3");
        // Python 3.11 is the version of Debian 12.
        pip.args([
            "-m",
            "pip",
            "install",
            "--quiet",
            "--python-version",
            "3.11",
            "--only-binary",
            ":all:",
            "--target",
        ]);
        answer(pip.arg(&directory).arg(format!("ansible-core=={VERSION}")))?;
    }
    Ok(directory)
}

/// Returns the path of `ansible-playbook`, and installs it on first use.
fn ensure() -> Result<PathBuf, Error> {
    let directory = default_cache_dir().join("tools").join(format!("ansible-core-{VERSION}"));
    let program = directory.join("bin/ansible-playbook");
    if !program.exists() {
        answer(Command::new("python3").args(["-m", "venv"]).arg(&directory))?;
        let package = format!("ansible-core=={VERSION}");
        answer(Command::new(directory.join("bin/pip")).args(["install", "--quiet", &package]))?;
    }
    Ok(program)
}
