//! Generates the machines' user data with OpenTofu, which reads the same modules as Terraform.

use std::process::{Command, Stdio};

use super::stage::Stage;
use crate::commands::go_tool::GoTool;
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::documents::{in_tree, read};
use crate::error::Error;

const TOFU: GoTool =
    GoTool { name: "tofu", module: "github.com/opentofu/opentofu", version: "v1.12.6", folder: "./cmd/tofu" };
const JOIN: &str = "kubewright join 10.0.0.11:6443 --token abcdef.0123456789abcdef \
                    --discovery-token-ca-cert-hash sha256:0123";

pub fn run(stage: &Stage<'_>) -> Result<(), Error> {
    let program = TOFU.ensure()?;
    let module = in_tree("examples/terraform");
    let work = stage.work.join("terraform");
    let tofu = |words: &[&str]| {
        let mut command = Command::new(&program);
        command.arg(format!("-chdir={}", module.display())).args(words).env("TF_DATA_DIR", &work);
        // Do not check for newer versions, and ignore the user's CLI configuration.
        command.env("CHECKPOINT_DISABLE", "1").env_remove("TF_CLI_CONFIG_FILE");
        command
    };
    let state = format!("-state={}", work.join("state").display());
    answer(&mut tofu(&["init", "-input=false", "-no-color"]))?;
    let apply = |join: &str| {
        let mut command = tofu(&[
            "apply",
            "-auto-approve",
            "-input=false",
            "-no-color",
            &state,
            &format!("-var=join_command={join}"),
        ]);
        command.args(stage.download.iter().map(|(name, value)| format!("-var={name}={value}")));
        command
    };
    let output = |name| answer(&mut tofu(&["output", "-no-color", "-raw", &state, name]));

    answer(&mut apply(""))?;
    let wanted = |name: &str| -> Result<String, Error> {
        Ok(stage.complete(&read(&in_tree(&format!("examples/cloud-init/{name}")))?))
    };
    let found = output("first_node")?;
    expect("the first node gets its user data", found == wanted("first-node.yaml")?, &found)?;
    answer(&mut apply(JOIN))?;
    let further = wanted("further-node.yaml")?;
    let further = further.lines().map(|line| {
        if line.trim_start().starts_with("kubewright join ") {
            format!("    {JOIN}\n")
        } else {
            format!("{line}\n")
        }
    });
    let found = output("further_node")?;
    expect("further nodes get the command in theirs", found == further.collect::<String>(), &found)?;
    let told = answer(&mut apply(JOIN))?;
    expect("the second time nothing is changed", told.contains("No changes."), &told)?;
    for cut in ["kubewright join a\nrm b", "rm"] {
        let refused = apply(cut).stdout(Stdio::null()).stderr(Stdio::null()).status();
        let refused = refused.map_err(|source| Error::File { path: program.clone(), source })?;
        expect("what is no such command is refused", !refused.success(), cut)?;
    }
    stage.tell("terraform: the module makes the same user data, and refuses what is no join command");
    Ok(())
}
