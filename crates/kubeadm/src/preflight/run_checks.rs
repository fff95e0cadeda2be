//! Runs the preflight checks of an operation: gathers their inputs, reports warnings, and fails on errors.

use cluster::api::internal::{
    Etcd, ExternalEtcd, InitConfiguration, JoinConfiguration, NodeRegistration, ResetConfiguration,
};
use cluster::api::proxies::ProxyEnvironment;
use cluster::api::version::minimum_kubelet_version;
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::kube::{ApiError, Client, Connection};
use cluster::release::{Practice, Release};
use cri::Limits;

use crate::context::event::{Notice, Warning, WarningPrefix};
use crate::preflight::checks::{self, SharedCertificates};
use crate::preflight::external_etcd::{self, EtcdIdentity, Reply};
use crate::preflight::extra::{self, Extra};
use crate::preflight::runtime::RuntimeAnswers;
use crate::preflight::{
    Check, Exemptions, IgnoredChecks, PreflightError, View, etcd_health, names, refused, run, unworkable,
    windows,
};
use crate::{Context, Difference, Event};

/// Checks of a first control-plane node.
pub async fn init(
    context: Context<'_>,
    config: &InitConfiguration,
    exempt: &Exemptions,
) -> Result<(), PreflightError> {
    let registration = &config.node_registration;
    let mut list = checks::init(config);
    if context.does(Difference::MakesMoreChecks) {
        list.extend(extra::init(config, context.rule));
    }
    let etcd = match &config.cluster.etcd {
        Etcd::External(etcd) => Some(etcd),
        Etcd::Local(_) => None,
    };
    let ignored = &registration.ignore_preflight_errors;
    gate(context, &registration.cri_socket, ignored, list, exempt, etcd).await
}

/// Checks the configuration alone, for settings that cannot work on any host.
pub fn configuration(context: Context<'_>, config: &InitConfiguration) -> Result<(), PreflightError> {
    let runtime = RuntimeAnswers::unasked();
    let ignored = IgnoredChecks::new(&config.node_registration.ignore_preflight_errors);
    let list = [
        extra::of_configuration(config),
        super::unmounted_paths::unmounted_paths(config).map(Check::Extra).collect(),
    ]
    .concat();
    run_and_report(context, &list, &view(context, &runtime), &ignored)
}

/// Checks the configuration of a joining node for settings that its kubelet rejects.
pub fn joining_node(context: Context<'_>, registration: &NodeRegistration) -> Result<(), PreflightError> {
    let refused = refused::checks_of_node(registration, &context.release.version);
    tell_objections(context, &registration.ignore_preflight_errors, &refused)
}

/// Checks of a joining node that need nothing from the cluster.
pub async fn join(
    context: Context<'_>,
    config: &JoinConfiguration,
    exempt: &Exemptions,
) -> Result<(), PreflightError> {
    let registration = &config.node_registration;
    let mut list = windows::checks(context.host, checks::join(config, context.release));
    for check in &mut list {
        if let Check::KubeletVersion { minimum, .. } = check
            && !context.rule.is_choice()
        {
            *minimum = minimum_kubelet_version(&Release::oldest().version);
        }
    }
    if context.does(Difference::MakesMoreChecks) {
        list.extend(extra::join(registration, context.release));
    }
    let ignored = &registration.ignore_preflight_errors;
    gate(context, &registration.cri_socket, ignored, list, exempt, None).await
}

/// Checks that the kubelet of a joining node suits the version of the cluster, which is known only after discovery.
pub fn kubelet_for_cluster(
    context: Context<'_>,
    config: &InitConfiguration,
    ignored: &[String],
) -> Result<(), PreflightError> {
    let version = &config.cluster.kubernetes_version;
    let control_plane = context.does(Difference::ComparesWithOtherNodes).then(|| version.clone());
    // A release that the user has chosen had its minimum checked before discovery.
    if control_plane.is_none() && context.rule.is_choice() {
        return Ok(());
    }
    let minimum = minimum_kubelet_version(&context.release_for(version).version);
    tell_objections(context, ignored, &[Check::KubeletVersion { control_plane, minimum }])
}

/// Reports the conflicts of a joining node in the same way as other preflight findings.
pub fn tell_objections(
    context: Context<'_>,
    ignored: &[String],
    objections: &[Check],
) -> Result<(), PreflightError> {
    let runtime = RuntimeAnswers::unasked();
    run_and_report(context, objections, &view(context, &runtime), &IgnoredChecks::new(ignored))
}

/// Runs the additional checks of a joining control-plane node, which need the cluster's configuration.
pub async fn join_control_plane(
    context: Context<'_>,
    config: &InitConfiguration,
    certificates: SharedCertificates,
    exempt: &Exemptions,
) -> Result<(), PreflightError> {
    context.tell(Notice::PreflightControlPlane.into());
    let registration = &config.node_registration;
    let mut list = windows::checks(context.host, checks::join_control_plane(config, certificates));
    if context.does(Difference::MakesMoreChecks) {
        list.extend(unworkable::checks_of_joining(config));
    }
    let ignored = IgnoredChecks::new(&registration.ignore_preflight_errors);
    let proxies = ProxyEnvironment::from_variables(&context.proxies_for_components());
    // The container runtime was checked already.
    let runtime = RuntimeAnswers::unasked();
    let mut view = view(context, &runtime);
    (view.proxies, view.exempt) = (&proxies, exempt);
    run_and_report(context, &list, &view, &ignored)
}

/// The only check of a reset: that the user is root.
pub fn reset(context: Context<'_>, config: &ResetConfiguration) -> Result<(), PreflightError> {
    context.tell(Notice::PreflightChecks.into());
    root(context, &config.ignore_preflight_errors)
}

/// Checks only that the user is root.
pub fn root(context: Context<'_>, ignored: &[String]) -> Result<(), PreflightError> {
    warn_of_unknown_names(context, ignored, &checks::root());
    let runtime = RuntimeAnswers::unasked();
    run_and_report(context, &checks::root(), &view(context, &runtime), &IgnoredChecks::new(ignored))
}

/// Checks of a node that is upgraded.
pub async fn upgrade(context: Context<'_>, config: &InitConfiguration) -> Result<(), PreflightError> {
    let registration = &config.node_registration;
    let ignored = &registration.ignore_preflight_errors;
    root(context, ignored)?;
    let runtime = RuntimeAnswers::observe(&registration.cri_socket, Limits::default()).await;
    let list = checks::upgrade(context.release);
    run_and_report(context, &list, &view(context, &runtime), &IgnoredChecks::new(ignored))
}

async fn gate(
    context: Context<'_>,
    cri_socket: &str,
    ignored: &[String],
    mut list: Vec<Check>,
    exempt: &Exemptions,
    etcd: Option<&ExternalEtcd>,
) -> Result<(), PreflightError> {
    context.tell(Notice::PreflightChecks.into());
    warn_of_unknown_names(context, ignored, &list);
    let ignored = IgnoredChecks::new(ignored);
    let proxies = ProxyEnvironment::from_variables(&context.proxies_for_components());
    // All other checks need root, so check that first.
    let unasked = RuntimeAnswers::unasked();
    run_and_report(context, &checks::root(), &view(context, &unasked), &ignored)?;
    let runtime = RuntimeAnswers::observe(cri_socket, Limits::default()).await;
    if let Err(error) = &runtime.0
        && !context.does(Difference::RequiresRuntime)
        && !context.release.does(Practice::ChecksUnreachableRuntime)
    {
        let text = "Couldn't create the interface used for talking to the container runtime";
        let warning = Warning::new(format!("{text}: {error}")).at("checks.go:1046");
        context.tell(warning.prefixed(WarningPrefix::PhaseWarning("preflight")).into());
        list.retain(|check| *check != Check::Runtime);
    }
    let external_etcd = match etcd {
        Some(etcd) => external_etcd::observe(context.host, etcd, ask_etcd).await,
        None => Vec::new(),
    };
    let etcd_status = match etcd {
        Some(etcd) if list.contains(&Check::Extra(Extra::EtcdHealth)) => {
            etcd_health::observe(context.host, etcd).await
        }
        _ => None,
    };
    let mut view = view(context, &runtime);
    (view.proxies, view.exempt, view.external_etcd) = (&proxies, exempt, &external_etcd);
    view.etcd_status = etcd_status.as_ref();
    run_and_report(context, &list, &view, &ignored)
}

/// As `kubewright`, warns about ignored names that no check has. With a misspelled name, the intended check would still
/// stop the run.
fn warn_of_unknown_names(context: Context<'_>, ignored: &[String], list: &[Check]) {
    let is_listed = |name: &str| list.iter().any(|check| check.name().0.eq_ignore_ascii_case(name));
    let is_known = |name: &&String| {
        name.eq_ignore_ascii_case("all") || names::code_of(name).is_some() || is_listed(name)
    };
    for name in
        ignored.iter().filter(|name| context.does(Difference::WarnsAboutUnknownChecks) && !is_known(name))
    {
        let meant = names::nearest(name, list).map(|meant| format!("; did you mean {meant}?"));
        let meant = meant.unwrap_or_default();
        context.tell(Event::warning(format!("there is no preflight check named {name}{meant}")));
    }
}

/// Sends one request to an endpoint of etcd.
async fn ask_etcd(url: &str, identity: &EtcdIdentity) -> Result<Reply, String> {
    let credentials = match (&identity.certificate, &identity.key) {
        (Some(certificate), Some(key)) => {
            Credentials::Certificate { certificate: certificate.clone(), key: key.clone() }
        }
        _ => Credentials::None,
    };
    let (server, path) = url.rfind('/').map_or((url, ""), |slash| url.split_at(slash));
    let authorities = identity.authorities.as_deref().unwrap_or_default();
    let kubeconfig = Kubeconfig::new(server, "etcd", "etcd", authorities, &credentials).render();
    let connection = Connection { request_timeout: external_etcd::REQUEST_TIMEOUT, ..Connection::default() };
    let client = Client::from_kubeconfig(&kubeconfig, &connection).await;
    let client = client.map_err(|e| host::Diagnostic::of(&e).one_line())?;
    match client.health(path).await {
        Ok((status, body)) => Ok(Reply {
            status: status.as_u16(),
            reason: status.canonical_reason().unwrap_or_default().to_owned(),
            body: body.into_bytes(),
        }),
        Err(ApiError::Unreachable { reason, .. } | ApiError::Untrusted { reason, .. }) => Err(reason),
        Err(other) => Err(other.to_string()),
    }
}

fn view<'a>(context: Context<'a>, runtime: &'a RuntimeAnswers) -> View<'a> {
    let mut view = View::new(context.host, runtime);
    view.called_as = context.called_as;
    view
}

fn run_and_report(
    context: Context<'_>,
    list: &[Check],
    view: &View<'_>,
    ignored: &IgnoredChecks,
) -> Result<(), PreflightError> {
    let report = context.naming_failed_reads(|| run(list, view, ignored));
    if let Some(output) = &report.verification {
        context.tell(Notice::SystemVerification(output.clone()).into());
    }
    for finding in report.warnings() {
        context.tell(Event::Finding(finding.clone()));
    }
    report.error().map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::configuration::{self, INIT};
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn the_version_of_the_cluster_decides_how_old_a_joining_kubelet_may_be() {
        for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
            for (cluster, is_accepted) in [("v1.34.3", true), ("v1.37.0", true), ("v1.38.0", false)] {
                let mut testbed = Testbed::new(FakeHost::ready());
                testbed.called_as = called_as;
                testbed.machine.says("KubeletVersion", output(true, "Kubernetes v1.34.3\n"));
                let mut config = configuration::init(INIT);
                config.cluster.kubernetes_version = cluster.into();
                let (checked, _) = testbed.run(async |context| kubelet_for_cluster(context, &config, &[]));
                assert_eq!(checked.is_ok(), is_accepted, "{cluster}");
            }
        }
    }

    #[test]
    fn only_as_kubewright_names_that_no_check_has_are_warned_of() {
        let check = |called_as: CalledAs, ignored: &[&str], expected: &[&str]| {
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            let ignored: Vec<String> = ignored.iter().map(|name| (*name).to_owned()).collect();
            testbed.run(async |context| warn_of_unknown_names(context, &ignored, &checks::root()));
            assert_eq!(testbed.warnings(), expected);
        };
        let meant = "there is no preflight check named Swapp; did you mean Swap?";
        check(CalledAs::Kubewright, &["Swapp", "mem", "Port-1", "All"], &[meant]);
        check(CalledAs::Kubewright, &["Nonsense"], &["there is no preflight check named Nonsense"]);
        check(CalledAs::Kubeadm, &["Swapp"], &[]);
    }
}
