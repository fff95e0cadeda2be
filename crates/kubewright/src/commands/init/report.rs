//! The closing messages of `init`.

use kubeadm::init::{Joinable, ShownKey};
use kubeadm::{CalledAs, Difference};
use serde_json::{Value, json};

use crate::cli::program;
use crate::commands::join_command::{JoinCommand, on_one_line};

/// Printed if `kubewright init` is run again after it has finished.
pub const ALREADY_DONE: &str =
    "This host already runs a control plane with this configuration; nothing was changed.\n";

/// The last line of `kubewright init`.
pub const NEXT: &str = "\nWhat usually follows, such as backups and upgrades: kubewright help next\n";

/// The JSON report. It includes the tokens, because they are part of the result.
pub fn joinable_json(called_as: CalledAs, joinable: &Joinable) -> Value {
    let (worker, control_plane) = commands(called_as, joinable);
    let tokens: Vec<&str> = joinable.tokens.iter().flatten().map(|token| token.expose().as_str()).collect();
    json!({
        "result": "done",
        "changed": true,
        "endpoint": joinable.cluster.endpoint,
        "caCertHashes": joinable.cluster.pins,
        "kubeconfig": joinable.kubeconfig,
        "tokens": tokens,
        "joinCommand": worker,
        "controlPlaneJoinCommand": control_plane,
    })
}

/// The text of `--join-file`.
pub fn join_file(called_as: CalledAs, joinable: &Joinable) -> String {
    let (worker, control_plane) = commands(called_as, joinable);
    let commands = [("worker", worker), ("control-plane", control_plane)].into_iter();
    commands
        .filter_map(|(role, command)| Some(format!("# On each {role} node, as root:\n{}\n", command?)))
        .collect()
}

/// The commands that join a worker and a control-plane node with the first token, each on one line.
fn commands(called_as: CalledAs, joinable: &Joinable) -> (Option<String>, Option<String>) {
    let Joinable { cluster, hardened, .. } = joinable;
    let Some(token) = joinable.tokens.first() else { return (None, None) };
    let token = token.as_ref().map(|token| token.expose().as_str());
    let command = JoinCommand { called_as, hardened: *hardened, cluster, token };
    let line = |text: String| on_one_line(&text).trim_end().to_owned();
    (
        Some(line(command.worker())),
        joinable.shared_endpoint.then(|| line(command.control_plane(shown_key(joinable)))),
    )
}

/// The certificate key, as [`JoinCommand::control_plane`] takes it.
fn shown_key(joinable: &Joinable) -> Option<Option<&str>> {
    joinable.certificate_key.as_ref().map(|key| match key {
        ShownKey::Shown(key) => Some(key.expose().as_str()),
        ShownKey::Withheld => None,
    })
}

/// The closing text, repeated for each token as kubeadm does.
pub fn joinable(called_as: CalledAs, joinable: &Joinable) -> String {
    let Joinable { cluster, hardened, .. } = joinable;
    let tokens = joinable.tokens.iter().map(|token| token.as_ref().map(|token| token.expose().as_str()));
    tokens
        .map(|token| closing(joinable, JoinCommand { called_as, hardened: *hardened, cluster, token }))
        .collect()
}

/// Warns that the kubeconfig gives full access. kubeadm's closing text recommends copying the file without saying so.
pub fn about_administrator(joinable: &Joinable) -> String {
    format!(
        "\n{} gives full access to the cluster: use it only when necessary, and do not share it.\n\
         To create a kubeconfig for another user: kubewright kubeconfig user --client-name NAME\n",
        joinable.kubeconfig.display()
    )
}

fn closing(joinable: &Joinable, command: JoinCommand<'_>) -> String {
    format!(
        "\nYour Kubernetes control-plane has initialized successfully!\n\n\
         To start using your cluster, you need to run the following as a regular user:\n\n  \
         mkdir -p $HOME/.kube\n  \
         sudo cp -i {kubeconfig} $HOME/.kube/config\n  \
         sudo chown $(id -u):$(id -g) $HOME/.kube/config\n\n\
         Alternatively, if you are the root user, you can run:\n\n  \
         export KUBECONFIG=/etc/kubernetes/admin.conf\n\n\
         {network}{control_planes}Then you can join any number of worker nodes by running the following on each as root:\n\n\
         {worker}\n",
        kubeconfig = joinable.kubeconfig.display(),
        network = network(joinable, command.called_as),
        control_planes = control_planes(joinable, command),
        worker = command.worker(),
    )
}

/// The advice to install a Pod network. `kubewright` omits it if the cluster has one.
fn network(joinable: &Joinable, called_as: CalledAs) -> &'static str {
    if !called_as.does(Difference::NamesNextSteps) {
        "You should now deploy a pod network to the cluster.\n\
         Run \"kubectl apply -f [podnetwork].yaml\" with one of the options listed at:\n  \
         https://kubernetes.io/docs/concepts/cluster-administration/addons/\n\n"
    } else if joinable.has_network {
        ""
    } else {
        "Pods need a network before they can start. To install one, run:\n\n  \
         kubewright network apply flannel\n\n"
    }
}

fn control_planes(joinable: &Joinable, command: JoinCommand<'_>) -> String {
    if !joinable.shared_endpoint {
        return String::new();
    }
    let program = program(command.called_as);
    let command = command.control_plane(shown_key(joinable));
    match &joinable.certificate_key {
        Some(_) => format!(
            "You can now join any number of control-plane nodes running the following command on each as root:\n\n  \
             {command}\n\n\
             Please note that the certificate-key gives access to cluster sensitive data, keep it secret!\n\
             As a safeguard, uploaded-certs will be deleted in two hours; If necessary, you can use\n\
             \"{program} init phase upload-certs --upload-certs\" to reload certs afterward.\n\n"
        ),
        None => format!(
            "You can now join any number of control-plane nodes by copying certificate authorities\n\
             and service account keys on each node and then running the following as root:\n\n  {command}\n\n"
        ),
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::join_command::ClusterAddress;

    use super::*;

    fn joinable() -> Joinable {
        Joinable {
            cluster: ClusterAddress { endpoint: "a:6443".into(), pins: Vec::new() },
            kubeconfig: "/etc/kubernetes/admin.conf".into(),
            tokens: Vec::new(),
            shared_endpoint: false,
            certificate_key: None,
            hardened: false,
            has_network: false,
        }
    }

    #[test]
    fn the_administrator_s_kubeconfig_is_called_what_it_is() {
        let text = about_administrator(&joinable());
        assert!(text.contains("/etc/kubernetes/admin.conf gives full access"), "{text}");
        assert!(text.contains("kubewright kubeconfig user"), "{text}");
    }

    #[test]
    fn the_join_file_has_a_command_for_each_role_that_can_join_and_withholds_what_the_text_does() {
        let worker = "# On each worker node, as root:\nkubewright join a:6443 --token <value withheld>\n";
        let alone = Joinable { tokens: vec![None], ..joinable() };
        assert_eq!(join_file(CalledAs::Kubewright, &alone), worker);
        let shared = Joinable { shared_endpoint: true, certificate_key: Some(ShownKey::Withheld), ..alone };
        let report = joinable_json(CalledAs::Kubewright, &shared);
        let command = report["controlPlaneJoinCommand"].as_str().unwrap();
        assert!(command.ends_with(" --control-plane --certificate-key <value withheld>"), "{command}");
        assert_eq!(
            join_file(CalledAs::Kubewright, &shared),
            format!("{worker}# On each control-plane node, as root:\n{command}\n")
        );
    }

    #[test]
    fn only_a_cluster_without_a_network_is_said_to_need_one() {
        let check = |called_as, has_network, expected: Option<&str>| {
            let text = network(&Joinable { has_network, ..joinable() }, called_as);
            assert_eq!(text.lines().next(), expected);
        };
        let reference = "You should now deploy a pod network to the cluster.";
        check(CalledAs::Kubeadm, true, Some(reference));
        check(
            CalledAs::Kubewright,
            false,
            Some("Pods need a network before they can start. To install one, run:"),
        );
        check(CalledAs::Kubewright, true, None);
    }
}
