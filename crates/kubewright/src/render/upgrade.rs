//! The progress messages of `upgrade`, in kubeadm's wording.

use cluster::api::schema::GoDuration;
use kubeadm::context::event::upgrade::UpgradeNotice;
use kubeadm::upgrade::Scope;

const PULLING: &str = "Pulling images required for setting up a Kubernetes cluster";

/// The text of a notice, including its newline.
pub fn text(notice: &UpgradeNotice) -> String {
    use UpgradeNotice as N;
    let line = match notice {
        N::PlanChecks => "[preflight] Running pre-flight checks.".into(),
        N::UnknownPlugins => "[preflight] The corefile contains plugins that kubeadm/CoreDNS does not know how to migrate. Each plugin listed \
                              should be manually verified for compatibility with the newer version of CoreDNS. Once ready, the upgrade \
                              can be initiated by skipping the preflight check. During the upgrade, kubeadm will migrate the \
                              configuration while leaving the listed plugin configs untouched, but cannot guarantee that they will \
                              work with the newer version of CoreDNS."
            .into(),
        N::CheckingHealth => "[upgrade] Running cluster health checks".into(),
        N::Configuration(text) => {
            let lines = text.lines().map(|line| format!("\n\t{line}")).collect::<String>();
            format!("[upgrade/config] Configuration used:{lines}")
        }
        N::NoConfiguration => "[upgrade] In order to upgrade, a ConfigMap called \"kubeadm-config\" in the \"kube-system\" namespace must \
                               exist.\n[upgrade/config] Use 'kubeadm init phase upload-config kubeadm --config your-config-file' to re-upload it."
            .into(),
        N::FetchingVersions => "[upgrade] Fetching available versions to upgrade to".into(),
        N::ClusterVersion(version) => format!("[upgrade/versions] Cluster version: {version}"),
        N::ProgramVersion(version) => format!("[upgrade/versions] kubeadm version: {version}"),
        N::TargetVersion(version) => format!("[upgrade/versions] Target version: {version}"),
        N::LatestVersion { what, version } => format!("[upgrade/versions] Latest {what}: {version}"),
        N::VersionsFetched => return "\n".into(),
        N::Preflight(Scope::Cluster) => "[upgrade/preflight] Running preflight checks".into(),
        N::Preflight(Scope::Node) => "[upgrade/preflight] Running pre-flight checks".into(),
        N::Chosen(version) => {
            format!("[upgrade/preflight] You have chosen to upgrade the cluster version to {version:?}")
        }
        N::Overridden(objections) => {
            let list: String = objections.iter().map(|objection| format!("\t- {objection}\n")).collect();
            return format!(
                "[upgrade/preflight] Found {} potential version compatibility errors but skipping since the --force flag \
                 is set: \n\n{list}",
                objections.len()
            );
        }
        N::PullingImages => format!(
            "[upgrade/preflight] {PULLING}\n[upgrade/preflight] This might take a minute or two, depending on the speed \
             of your internet connection\n[upgrade/preflight] You can also perform this action beforehand using 'kubeadm \
             config images pull'"
        ),
        N::PrepullSkipped => "[upgrade/preflight] Skipping prepull. Not a control plane node.".into(),
        N::UpgradingControlPlane { version, limit } => format!(
            "[upgrade/control-plane] Upgrading your static Pod-hosted control plane to version {version:?} (timeout: \
             {})...",
            GoDuration::from(*limit)
        ),
        N::ComponentUnchanged(component) => format!(
            "[upgrade/staticpods] Preparing for {component:?} upgrade\n[upgrade/staticpods] Current and new manifests of \
             {component} are equal, skipping upgrade"
        ),
        N::EtcdStays { desired, current } => format!(
            "[upgrade/etcd] Non fatal issue encountered during upgrade: the desired etcd version {desired:?} is older than the \
             currently installed {current:?}. Skipping etcd upgrade"
        ),
        N::RenewingCertificate(name) => format!("[upgrade/staticpods] Renewing {name} certificate"),
        N::ExternalCertificate(name) => {
            format!("[upgrade/staticpods] External CA detected, {name} certificate can't be renewed")
        }
        N::ReplacingManifest { manifest, backup } => format!(
            "[upgrade/staticpods] Moving new manifest to {manifest:?} and backing up old manifest to {backup:?}"
        ),
        N::TakingBack(version) => {
            format!("[upgrade] Rolling back the interrupted upgrade to {version}")
        }
        N::WaitingForComponents(limit) => format!(
            "[upgrade/staticpods] Waiting for the kubelet to restart the component\n[upgrade/staticpods] This can take up \
             to {}",
            GoDuration::from(*limit)
        ),
        N::ComponentUpgraded(component) => {
            format!("[upgrade/staticpods] Component {component:?} upgraded successfully!")
        }
        N::ControlPlaneUpgraded => {
            "[upgrade/control-plane] The control plane instance for this node was successfully upgraded!"
                .into()
        }
        N::NoControlPlane(phase) => format!("[upgrade/{phase}] Skipping phase. Not a control plane node."),
        N::KubeconfigUpgraded => {
            "[upgrade/kubeconfig] The kubeconfig files for this node were successfully upgraded!".into()
        }
        N::BackingUpKubeletConfig(path) => {
            format!("[upgrade] Backing up kubelet config file to {}", path.display())
        }
        N::BackingUpKubeletFlags(path) => {
            format!("[upgrade] Backing up kubelet env file to {}", path.display())
        }
        N::WouldRemoveKubeletFlag(flag) => {
            format!("[dryrun] Would remove unwanted kubelet flags [{flag}] from kubeadm-flags.env")
        }
        N::KubeletConfigUpgraded => {
            "[upgrade/kubelet-config] The kubelet configuration for this node was successfully upgraded!"
                .into()
        }
        N::ConfiguringTokens => {
            "[upgrade/bootstrap-token] Configuring bootstrap token and cluster-info RBAC rules".into()
        }
        N::AddonSkipped { phase, reason } => {
            format!("[upgrade/addon] Skipping the {phase} phase. {reason}")
        }
        N::AddonsWait(nodes) => format!(
            "[upgrade/addon] Skipping upgrade of addons because control plane instances [{}] have not been upgraded",
            nodes.join(" ")
        ),
    };
    line + "\n"
}
