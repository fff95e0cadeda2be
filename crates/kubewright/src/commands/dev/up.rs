//! `dev up`: a cluster on this machine.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::THIS_PROGRAM;
use dev::cluster::{Cluster, ClusterError, ClusterSpec, ControlPlaneJoins, Endpoint, IpFamilies, Kubeadm};
use dev::components::{self, ComponentSet, Image};
use dev::machine::Lab;
use host::ShellWord;
use host::facts::architecture;
use serde_json::json;

use super::error::DevError;
use super::{cluster_name, configuration, machine_tree, open_lab};
use crate::cli::names::{self, Name};
use crate::commands::bundle::compiled::compiled_release;
use crate::commands::bundle::{MODULES, PROGRAMS, RELEASE, named_version, published, unreached};
use crate::commands::{Command, Failure};
use crate::render::Progress;

/// The value of `--kubeadm` that selects the release's real kubeadm, for comparison.
const UPSTREAM: &str = "upstream";
const NODE_READY_TIMEOUT: Duration = Duration::from_secs(240);

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let failed = |e: DevError| Failure::of(&e);
    let (spec, lab) = (spec(command).map_err(failed)?, open_lab().map_err(failed)?);
    let named = command.invocation.flags.string(names::KUBERNETES_VERSION);
    // An existing cluster keeps its version.
    let version =
        if named.is_empty() { Cluster::version_of(&lab, &spec.name) } else { Some(named.to_owned()) };
    machine_tree::ensure(command, &lab.dirs().cache)?;
    let parts = parts(command, &lab.dirs().cache, &version.unwrap_or_default())?;
    create(command, &lab, &parts, &spec).map_err(failed)
}

fn create(
    command: &Command<'_>,
    lab: &Lab,
    (set, source): &(ComponentSet, &str),
    spec: &ClusterSpec,
) -> Result<(), DevError> {
    let flags = &command.invocation.flags;
    let mut progress = command.progress();
    let cluster = Cluster::up(lab, set, spec, &mut progress)?;
    let name = &spec.name;
    if flags.bool(names::BARE) {
        for machine in cluster.machines() {
            machine.hand_over().map_err(ClusterError::from)?;
            progress.tell(&format!("{machine}: {}, {}", machine.addresses().v4, machine.addresses().v6));
        }
        let text = format!("\nkubewright dev exec {name}/cp1\nkubewright dev down {name}\n");
        command.report(&text, json!({ "result": "done", "cluster": name.as_str(), "source": source }));
        return Ok(());
    }
    let joins =
        if flags.bool(names::AT_ONCE) { ControlPlaneJoins::AtOnce } else { ControlPlaneJoins::OneByOne };
    let config = with_endpoint(command, &cluster, cluster.init_config()?)?;
    let config = with_etcd(&cluster, config, &mut progress)?;
    let config = configuration(command, &config)?;
    cluster.bootstrap_with(&config, joins, &mut progress)?;
    cluster.wait_for_nodes(NODE_READY_TIMEOUT)?;
    progress.tell("all nodes are Ready");
    let kubeconfig = cluster.write_kubeconfig()?;
    let text = format!(
        "\nexport KUBECONFIG={}\n{} get nodes\n\nkubewright dev exec {name}/cp1\nkubewright dev down {name}\n",
        ShellWord::of(&kubeconfig),
        ShellWord::of(&set.kubectl),
    );
    let report = json!({
        "result": "done",
        "cluster": name.as_str(),
        "source": source,
        "kubeconfig": kubeconfig,
        "kubectl": set.kubectl,
        "machines": cluster.machines().iter().map(|machine| machine.name()).collect::<Vec<_>>(),
    });
    command.report(&text, report);
    Ok(())
}

/// Returns the components for the machines, and their source. By default it uses components that were compiled earlier, else
/// downloads them, and compiles them if the download fails.
fn parts(command: &Command<'_>, cache: &Path, named: &str) -> Result<(ComponentSet, &'static str), Failure> {
    let flags = &command.invocation.flags;
    let mut progress = command.progress();
    let failed = |e| Failure::of(&DevError::from(e));
    let source = flags.string(names::SOURCE);
    if !["", RELEASE, MODULES].contains(&source) {
        let message = format!("{source:?} is not a valid source: choose {RELEASE} or {MODULES}");
        return Err(Failure::of(&DevError::Usage(message)));
    }
    if source == RELEASE || (source.is_empty() && !components::are_there(cache, &named_version(named))) {
        let upstream = (flags.string(names::KUBEADM) == UPSTREAM).then_some("kubeadm");
        let programs: Vec<_> = PROGRAMS.into_iter().chain(upstream).collect();
        match published::fetch(command, published::Wanted::here(named, &programs))? {
            Ok(found) => {
                let name = format!("{}-{}", found.version, architecture());
                let node_layer = components::ensure_node_layer(
                    cache,
                    &name,
                    &found.programs,
                    &found.sandbox_image,
                    &mut progress,
                );
                let image = |image: &downloads::Image| Image {
                    reference: image.reference.clone(),
                    archive: image.archive.path.clone(),
                    of_nodes: true,
                };
                let images = found.images.iter().map(image).collect();
                let set = (found.version.as_str(), node_layer.map_err(failed)?, images);
                let set = components::join(cache, set, &found.programs, &mut progress);
                return Ok((set.map_err(failed)?, RELEASE));
            }
            Err(e) if source == RELEASE => return Err(Failure::of(&e)),
            Err(e) => unreached(&e, &mut progress),
        }
    }
    let set = components::ensure(cache, &compiled_release(named)?, &mut progress);
    Ok((set.map_err(failed)?, MODULES))
}

fn spec(command: &Command<'_>) -> Result<ClusterSpec, DevError> {
    let flags = &command.invocation.flags;
    let count = |name: Name<i32>| {
        let count = flags.int32(name);
        u8::try_from(count).map_err(|_| DevError::Usage(format!("{count} is not a valid number of {name}")))
    };
    let kubeadm = match flags.string(names::KUBEADM) {
        "" => Kubeadm::Program(THIS_PROGRAM.into()),
        UPSTREAM => Kubeadm::Reference,
        program => Kubeadm::Program(program.into()),
    };
    Ok(ClusterSpec {
        control_planes: count(names::CONTROL_PLANES)?,
        workers: count(names::WORKERS)?,
        etcd_hosts: count(names::EXTERNAL_ETCD)?,
        families: match flags.string(names::IP_FAMILY) {
            "ipv6" => IpFamilies::Ipv6,
            "dual" => IpFamilies::DualStack,
            _ => IpFamilies::Ipv4,
        },
        ..ClusterSpec::new(cluster_name(command)?, kubeadm)
    })
}

/// Sets up the control-plane endpoint that `--endpoint` selects, and adds it to the configuration.
fn with_endpoint(command: &Command<'_>, cluster: &Cluster<'_>, needed: String) -> Result<String, DevError> {
    let endpoint = match command.invocation.flags.string(names::ENDPOINT) {
        "local" => Endpoint::Local,
        "virtual" => Endpoint::Virtual,
        _ => return Ok(needed),
    };
    let address = cluster.provide_endpoint(Path::new(THIS_PROGRAM), endpoint)?;
    with_field(&needed, &format!("controlPlaneEndpoint: \"{address}\"\n"))
}

/// Creates etcd on separate machines if `--external-etcd` asks for it, and adds it to the configuration.
fn with_etcd(cluster: &Cluster<'_>, needed: String, progress: &mut Progress) -> Result<String, DevError> {
    if cluster.spec().etcd_hosts == 0 {
        return Ok(needed);
    }
    progress.tell("etcd: certificates and members …");
    with_field(&needed, &cluster.provide_etcd(Path::new(THIS_PROGRAM))?)
}

fn with_field(needed: &str, field: &str) -> Result<String, DevError> {
    let wish = format!("kind: ClusterConfiguration\n{field}");
    configuration::merge(needed, &wish).map_err(|reason| DevError::Configuration {
        path: "the configuration of the machines".into(),
        reason,
    })
}

fn configuration(command: &Command<'_>, needed: &str) -> Result<String, DevError> {
    let path = command.invocation.flags.string(names::CONFIG);
    if path.is_empty() {
        return Ok(needed.to_owned());
    }
    let refused = |reason: String| DevError::Configuration { path: path.to_owned(), reason };
    let wished = command.context.host.read_text(Path::new(path)).map_err(|e| refused(e.to_string()))?;
    let wished = wished.ok_or_else(|| refused("there is no such file".into()))?;
    configuration::merge(needed, &wished).map_err(refused)
}
