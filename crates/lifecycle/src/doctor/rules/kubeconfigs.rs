//! Rules for the kubeconfigs of this node, and for the one that the user's `kubectl` reads.

use std::path::Path;

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use host::{Code, ShellWord};
use kubeadm::actions::unit::exposed;
use pki::Certificate;

use super::Rule;
use super::certificates::{KUBECONFIGS, UsedCertificate, restore_authority, serving};
use super::files::replace_files;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::kubectl_config::{KubectlAnswer, KubectlConfig};
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[of_node, |look| of_kubectl(look).into_iter().collect()];

const FOREIGN: Code = Code("doctor.kubeconfig-foreign");

/// Whether a kubeconfig of this node has no CA that has signed the API server's certificate.
fn is_foreign(look: &Look<'_>, serving: &UsedCertificate, path: &str) -> bool {
    let authorities = || {
        let kubeconfig = Kubeconfig::parse(&look.text(path)?).ok()?;
        Certificate::parse_all_pem(&kubeconfig.current_cluster()?.1.ca_data()).ok()
    };
    authorities().is_some_and(|authorities| !serving.is_signed_by(&authorities))
}

/// Kubeconfigs of this node that do not trust its API server.
fn of_node(look: &Look<'_>) -> Vec<Fault> {
    let Some(serving) = serving(look) else { return Vec::new() };
    let foreign: Vec<_> = KUBECONFIGS.iter().filter(|(path, _)| is_foreign(look, &serving, path)).collect();
    let Some(part) = foreign.iter().map(|(_, part)| *part).min() else { return Vec::new() };
    let paths: Vec<&str> = foreign.iter().map(|(path, _)| *path).collect();
    let message =
        format!("kubeconfig files have another CA certificate than the API server: {}", paths.join(", "));
    let fault = Fault::cause(part, FOREIGN, message);
    let replace = replace_files(paths.iter().map(Path::new));
    // The running kubelet is the best witness of which CA is the cluster's.
    if !paths.contains(&KUBELET_KUBECONFIG) {
        return vec![fault.repair("replace them", replace)];
    }
    let manifest = look.component(Component::KubeApiServer).and_then(|view| view.manifest.as_ref());
    let Some(authority) = manifest.and_then(|manifest| manifest.file("client-ca-file")) else {
        return vec![fault.decide("restore the CA and the API server's certificate from a backup")];
    };
    let trusted = Certificate::parse_all_pem(&look.read(&authority).unwrap_or_default()).unwrap_or_default();
    vec![if serving.is_signed_by(&trusted) {
        fault
            .advise(restore_authority(look, &authority))
            .advise(Step::alternative("or, if the new CA is meant, replace the kubeconfigs").running(replace))
    } else {
        let text =
            format!("{} is not from this node's CA; if it should be, replace it", serving.path.display());
        fault.advise(Step::decision(text).running(replace_files([serving.path.as_path()])))
    }]
}

/// A kubeconfig that names this cluster, and with which `kubectl` fails.
fn of_kubectl(look: &Look<'_>) -> Option<Fault> {
    let own = look.kubectl.as_ref()?;
    let serving = serving(look);
    let distrusts = |serving: &UsedCertificate| {
        own.has_own_server && !own.authorities.is_empty() && !serving.is_signed_by(&own.authorities)
    };
    let expiry = own.certificate.as_ref().map(Certificate::not_after).filter(|end| *end < look.now);
    let (user_file, cause) =
        (own.user_file.display(), |code, message| Fault::cause(Part::Administration, code, message));
    let (fault, path) = if own.answer == KubectlAnswer::Accepted {
        return None;
    } else if own.answer == KubectlAnswer::Untrusted || serving.as_ref().is_some_and(distrusts) {
        // The fault is then the API server's, and a copy of `admin.conf` would not help.
        if serving.is_some_and(|serving| is_foreign(look, &serving, ADMIN_KUBECONFIG)) {
            return None;
        }
        let path = own.cluster_file.display();
        let message = format!("{path} has the CA certificate of another cluster, perhaps of an earlier one");
        (cause(FOREIGN, message), &own.cluster_file)
    } else if let Some(end) = expiry {
        let message = format!("kubectl does not work: the certificate in {user_file} has expired");
        let fault = cause(Code("doctor.kubeconfig-expired"), message);
        (fault.seen(format!("it expired {end}, and it is {} here", look.now)), &own.user_file)
    } else if let KubectlAnswer::Refused(reason) = &own.answer {
        let message = format!("kubectl does not work: the credentials in {user_file} are not accepted");
        (cause(Code("doctor.kubeconfig"), message).seen(reason), &own.user_file)
    } else {
        return None;
    };
    // Other rules check `admin.conf`.
    (path != Path::new(ADMIN_KUBECONFIG)).then(|| advised(look, own, path, fault))
}

fn advised(look: &Look<'_>, own: &KubectlConfig, path: &Path, fault: Fault) -> Fault {
    let for_owner =
        Step::alternative("or write a kubeconfig for its owner").running("kubewright kubeconfig user --help");
    if !look.status.has_control_plane {
        return fault
            .decide("get a new kubeconfig from a control-plane node, or from the cluster's administrator");
    }
    // If another user controls the file, replacing it would make that user an administrator.
    let is_of_root = exposed(look.host, path).is_ok_and(|exposed| exposed.is_none());
    // Replacing the file would lose any other clusters in it.
    if own.is_alone && own.has_own_server && is_of_root && !path.starts_with(KUBERNETES_DIR) {
        // Only a file of another cluster has nothing that could work. Otherwise, its credentials may have been revoked on purpose.
        if fault.code != FOREIGN && !own.is_of_administrator {
            let text = "if the file is meant for an administrator, and needs no other user, replace it";
            let replace = format!("cp --backup=numbered {ADMIN_KUBECONFIG} {}", ShellWord::of(path));
            return fault.advise(Step::decision(text).running(replace)).advise(for_owner);
        }
        return fault
            .repair(
                format!("replace it by a copy of {ADMIN_KUBECONFIG}, and keep the former one"),
                "kubewright doctor --fix",
            )
            .repaired_by(Fix::ReplaceKubeconfig(path.into()));
    }
    let text = format!(
        "if the owner of {} is an administrator, put the entries of {ADMIN_KUBECONFIG} into it; root can set KUBECONFIG to that file",
        ShellWord::of(path)
    );
    fault.decide(text).advise(for_owner)
}
