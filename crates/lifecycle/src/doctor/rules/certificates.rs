//! Rules for the certificates that this machine's components use. Each must be valid now, match its key, and be signed by the CA
//! that the other side trusts.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_KUBECONFIG, KUBERNETES_DIR, SCHEDULER_KUBECONFIG,
};
use cluster::artifacts::static_pod::Component;
use host::{Code, ShellWord};
use jiff::Timestamp;
use kubeadm::actions::unit::exposed;
use pki::{Certificate, ExtendedUsage, PrivateKey, PublicKey, VerifyError, verify_chain};

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] =
    &[untimely, ending, untrusted, distrusted, unpaired, nameless, account_keys];

/// A component's arguments for a certificate and its key, and the argument with the CA that the other side trusts.
struct Use {
    component: Component,
    part: Part,
    certificate: &'static str,
    key: &'static str,
    authority: Option<(Component, &'static str)>,
}

const USES: [Use; 6] = {
    use Component::{Etcd, KubeApiServer};
    [
        Use {
            component: KubeApiServer,
            part: Part::ApiServer,
            certificate: "tls-cert-file",
            key: "tls-private-key-file",
            // Each client has its own copy of the CA: see `distrusted`.
            authority: None,
        },
        Use {
            component: KubeApiServer,
            part: Part::ApiServer,
            certificate: "etcd-certfile",
            key: "etcd-keyfile",
            authority: Some((Etcd, "trusted-ca-file")),
        },
        Use {
            component: KubeApiServer,
            part: Part::Pods,
            certificate: "kubelet-client-certificate",
            key: "kubelet-client-key",
            authority: Some((KubeApiServer, "client-ca-file")),
        },
        Use {
            component: KubeApiServer,
            part: Part::ApiServer,
            certificate: "proxy-client-cert-file",
            key: "proxy-client-key-file",
            authority: Some((KubeApiServer, "requestheader-client-ca-file")),
        },
        Use {
            component: Etcd,
            part: Part::Etcd,
            certificate: "cert-file",
            key: "key-file",
            authority: Some((KubeApiServer, "etcd-cafile")),
        },
        Use {
            component: Etcd,
            part: Part::Etcd,
            certificate: "peer-cert-file",
            key: "peer-key-file",
            authority: Some((Etcd, "peer-trusted-ca-file")),
        },
    ]
};

/// The kubeconfigs, each with the part that depends on it.
const KUBECONFIGS: [(&str, Part); 4] = [
    (ADMIN_KUBECONFIG, Part::Administration),
    (CONTROLLER_MANAGER_KUBECONFIG, Part::ControllerManager),
    (SCHEDULER_KUBECONFIG, Part::Scheduler),
    (KUBELET_KUBECONFIG, Part::Kubelet),
];

/// A certificate that is in use.
struct Used {
    part: Part,
    path: PathBuf,
    certificate: Certificate,
    /// The intermediates that follow the certificate in its file.
    intermediates: Vec<Certificate>,
    key: Option<PrivateKey>,
    /// The CAs that the other side trusts; empty if unknown.
    authorities: Vec<Certificate>,
}

/// The API server's serving certificate, if it is readable.
fn serving(look: &Look<'_>) -> Option<Used> {
    let manifest = look.component(Component::KubeApiServer)?.manifest.as_ref()?;
    let path = manifest.on_host(manifest.argument("tls-cert-file")?)?;
    used(look).into_iter().find(|one| one.path == path)
}

/// Every readable certificate in use. Missing and broken files are reported elsewhere.
fn used(look: &Look<'_>) -> Vec<Used> {
    let read = |path: &Path| look.host.read(path).ok().flatten();
    let certificates = |path: &Path| Certificate::parse_all_pem(&read(path)?).ok();
    let on_host = |component: Component, argument: &str| {
        let manifest = look.component(component)?.manifest.as_ref()?;
        manifest.on_host(manifest.argument(argument)?)
    };
    let authority = |place: Option<(Component, &str)>| {
        let path = place.and_then(|(component, argument)| on_host(component, argument));
        path.and_then(|path| certificates(&path)).unwrap_or_default()
    };
    let of_component = |one: &Use| {
        let path = on_host(one.component, one.certificate)?;
        let mut chain = certificates(&path)?.into_iter();
        Some(Used {
            part: one.part,
            certificate: chain.next()?,
            intermediates: chain.collect(),
            key: on_host(one.component, one.key).and_then(|path| PrivateKey::from_pem(&read(&path)?).ok()),
            path,
            authorities: authority(one.authority),
        })
    };
    let of_kubeconfig = |(path, part): &(&str, Part)| {
        let kubeconfig = Kubeconfig::parse(&look.text(path)?).ok()?;
        let user = kubeconfig.current_user()?;
        let (path, pem) = match user.certificate_data() {
            embedded if !embedded.is_empty() => (PathBuf::from(path), embedded),
            _ => (user.certificate_file().into(), read(Path::new(user.certificate_file()))?),
        };
        let mut chain = Certificate::parse_all_pem(&pem).ok()?.into_iter();
        Some(Used {
            part: *part,
            path,
            certificate: chain.next()?,
            intermediates: chain.collect(),
            key: None,
            authorities: authority(Some((Component::KubeApiServer, "client-ca-file"))),
        })
    };
    USES.iter().filter_map(of_component).chain(KUBECONFIGS.iter().filter_map(of_kubeconfig)).collect()
}

fn list<'a>(used: impl IntoIterator<Item = &'a Used>) -> String {
    used.into_iter().map(|one| one.path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// Certificates that have expired or are not valid yet. Those issued together expire together, so they form one fault, in the
/// most basic of the affected parts.
fn untimely(look: &Look<'_>) -> Vec<Fault> {
    let used = used(look);
    let now = look.now;
    let (kubelet, others): (Vec<&Used>, Vec<&Used>) = used.iter().partition(|one| one.part == Part::Kubelet);
    let mut found = Vec::new();
    for (certificates, help, fix) in [
        (others, "kubewright certs renew all", Some(Fix::RenewCertificates)),
        (kubelet, "on a node that has the CA key: kubewright certs renew kubelet.conf", None),
    ] {
        let is_expired = |one: &&&Used| one.certificate.not_after() < now;
        let expired: Vec<&Used> = certificates.iter().filter(is_expired).copied().collect();
        if let Some(part) = expired.iter().map(|one| one.part).min() {
            let first = expired.iter().map(|one| one.certificate.not_after()).min().unwrap_or(now);
            let message = format!("certificates have expired: {}", list(expired));
            let fault = Fault::cause(part, Code("doctor.certificate-expired"), message)
                .seen(format!("the first one ended {first}, and it is {now} here"))
                .fixed_by(help);
            found.push(Fault { fix, ..fault });
        }
    }
    found.extend(early(&used, now));
    found
}

/// Notes about certificates that are still valid, including those on other nodes.
fn ending(look: &Look<'_>) -> Vec<Fault> {
    if !untimely(look).is_empty() {
        return Vec::new();
    }
    let code = Code("doctor.certificates");
    let warnings = look.status.certificates.warnings.iter();
    warnings.map(|warning| Fault::note(Part::Administration, code, warning)).collect()
}

fn early(used: &[Used], now: Timestamp) -> Option<Fault> {
    let first = used.iter().filter(|one| one.certificate.not_before() > now);
    let first = first.max_by_key(|one| one.certificate.not_before())?;
    let message = format!("the clock of this machine is slow: {} is not valid yet", first.path.display());
    Some(
        Fault::cause(Part::Machine, Code("doctor.clock"), message)
            .seen(format!("it is valid from {}, and it is {now} here", first.certificate.not_before()))
            .fixed_by("timedatectl shows the clock and whether a time server sets it"),
    )
}

/// Whether a certificate chains to one of the CAs. Validity periods are ignored.
fn is_signed(certificate: &Certificate, intermediates: &[Certificate], authorities: &[Certificate]) -> bool {
    // In files, as in TLS, each issuer follows the certificate that it signed.
    let mut chain = vec![certificate];
    for issuer in intermediates {
        if chain.iter().any(|signed| is_issued_by(signed, issuer)) {
            chain.push(issuer);
        }
    }
    chain.iter().any(|signed| authorities.iter().any(|authority| is_issued_by(signed, authority)))
}

fn is_issued_by(certificate: &Certificate, issuer: &Certificate) -> bool {
    let (known, told) = (issuer.subject_key_id(), certificate.authority_key_id());
    if !known.is_empty() && !told.is_empty() {
        return known == told;
    }
    let at = certificate.not_before().max(issuer.not_before());
    let verified = verify_chain(certificate, &[], issuer, at, &[ExtendedUsage::Any]);
    !matches!(verified, Err(VerifyError::UnknownAuthority { .. }))
}

fn untrusted(look: &Look<'_>) -> Vec<Fault> {
    let used = used(look);
    let is_trusted = |one: &Used| {
        one.authorities.is_empty() || is_signed(&one.certificate, &one.intermediates, &one.authorities)
    };
    let foreign: Vec<&Used> = used.iter().filter(|one| !is_trusted(one)).collect();
    let Some(part) = foreign.iter().map(|one| one.part).min() else { return Vec::new() };
    let first = foreign.first().and_then(|one| Some((one, one.authorities.first()?)));
    let names = first.map(|(one, authority)| {
        let (issuer, trusted) = (one.certificate.issuer(), authority.subject());
        let (path, since) = (one.path.display(), authority.not_before());
        format!(
            "{path} was issued by {issuer}; what is trusted is {trusted} with another key, valid from {since}"
        )
    });
    // A CA is older than what it signs, so a newer CA must be a replacement.
    let is_older =
        |(one, authority): (&&Used, &Certificate)| one.certificate.not_before() < authority.not_before();
    let message = if first.is_some_and(is_older) {
        "the CA was replaced, and these files are still signed by the earlier one"
    } else {
        "these files were signed by another CA than the one that is trusted here"
    };
    let message = format!("{message}: {}", list(foreign));
    vec![Fault::cause(part, Code("doctor.certificate-foreign"), message).seen_if(names).fixed_by(
        "restore CA and certificates that belong together from a backup or another control-plane node. Or sign them again: delete these \
         files and all other *.conf in /etc/kubernetes, then: kubewright init phase certs all, kubewright init phase kubeconfig all",
    )]
}

/// The `host:port` of a kubeconfig's server.
fn server(kubeconfig: &Kubeconfig) -> Option<String> {
    let url = kubeconfig.current_cluster()?.1.server();
    Some(url.split_once("://")?.1.trim_end_matches('/').to_owned())
}

/// Kubeconfigs of this node or this user that trust the CA of an earlier cluster.
fn distrusted(look: &Look<'_>) -> Vec<Fault> {
    let Some(serving) = serving(look) else { return Vec::new() };
    let parse = |path: &Path| Kubeconfig::parse(&look.text(path)?).ok();
    let known = parse(Path::new(ADMIN_KUBECONFIG)).and_then(|kubeconfig| server(&kubeconfig));
    let is_foreign = |path: &Path| {
        let kubeconfig = parse(path)?;
        // A user's kubeconfig may be for another cluster.
        let is_here = path.starts_with(KUBERNETES_DIR) || (known.is_some() && server(&kubeconfig) == known);
        let authorities = Certificate::parse_all_pem(&kubeconfig.current_cluster()?.1.ca_data()).ok()?;
        Some(is_here && !is_signed(&serving.certificate, &serving.intermediates, &authorities))
    };
    let code = Code("doctor.kubeconfig-foreign");
    let mut found = Vec::new();
    let of_node = KUBECONFIGS.iter().filter(|(path, _)| is_foreign(path.as_ref()) == Some(true));
    let of_node: Vec<&(&str, Part)> = of_node.collect();
    if let Some(part) = of_node.iter().map(|(_, part)| *part).min() {
        let files = of_node.iter().map(|(path, _)| *path).collect::<Vec<_>>().join(", ");
        let message = format!("kubeconfig files have another CA certificate than the API server: {files}");
        found.push(Fault::cause(part, code, message).fixed_by(
            "if the CA is the right one, delete these files, and run: kubewright init phase kubeconfig all. Otherwise restore the CA \
             from a backup or another control-plane node",
        ));
    }
    let own = look.kubeconfig.as_ref().filter(|path| !path.starts_with(KUBERNETES_DIR));
    if let Some(path) = own.filter(|path| is_foreign(path) == Some(true)) {
        // Replacing the file would lose any other clusters in it.
        let is_alone = parse(path).is_some_and(|kubeconfig| kubeconfig.clusters.len() == 1);
        // If another user controls the file, replacing it would make that user an administrator.
        let is_of_root = exposed(look.host, path).is_ok_and(|exposed| exposed.is_none());
        let fix = (is_alone && is_of_root).then(|| Fix::ReplaceKubeconfig(path.clone()));
        let word = ShellWord::of(path);
        let message = format!(
            "{} has the CA certificate of another cluster, perhaps of an earlier one",
            path.display()
        );
        let shell = format!("for this shell: export KUBECONFIG={ADMIN_KUBECONFIG}");
        let help = match is_alone {
            true if is_of_root => format!("cp {ADMIN_KUBECONFIG} {word}; or, {shell}"),
            true => format!("{shell}. To write one for its owner: kubewright kubeconfig user --help"),
            false => shell,
        };
        let fault = Fault::cause(Part::Administration, code, message).fixed_by(help);
        found.push(Fault { fix, ..fault });
    }
    found
}

fn unpaired(look: &Look<'_>) -> Vec<Fault> {
    let used = used(look);
    let is_unpaired = |one: &&Used| one.key.as_ref().is_some_and(|key| !one.certificate.matches_key(key));
    let fault = |one: &Used| {
        let message = format!("the key beside {} does not match it", one.path.display());
        Fault::cause(one.part, Code("doctor.certificate-unpaired"), message)
            .fixed_by("create a new certificate and key: kubewright certs renew all")
    };
    used.iter().filter(is_unpaired).map(fault).collect()
}

/// Clients reject an API server whose certificate lacks the name that they connect to.
fn nameless(look: &Look<'_>) -> Vec<Fault> {
    let Some(serving) = serving(look) else {
        return Vec::new();
    };
    let servers = KUBECONFIGS.iter().filter_map(|(path, _)| {
        let server = server(&Kubeconfig::parse(&look.text(path)?).ok()?)?;
        Some(server.rsplit_once(':').map_or(server.clone(), |(host, _)| host.to_owned()))
    });
    let mut lacking: Vec<String> =
        servers.filter(|host| serving.certificate.check_host_name(host).is_err()).collect();
    lacking.sort();
    lacking.dedup();
    if lacking.is_empty() {
        return Vec::new();
    }
    let path = serving.path.display();
    let names = lacking.join(", ");
    let message = format!("the API server's certificate {path} lacks names that its clients use: {names}");
    vec![Fault::cause(Part::ApiServer, Code("doctor.certificate-names"), message).fixed_by(format!(
        "add them to apiServer.certSANs; then move {path} and its key away, and run: kubewright init phase certs apiserver --config \
         FILE"
    ))]
}

/// The keys that sign service account tokens must be among the keys that verify them.
fn account_keys(look: &Look<'_>) -> Vec<Fault> {
    let pem = |component: Component, argument: &str| {
        let manifest = look.component(component)?.manifest.as_ref()?;
        look.host.read(&manifest.on_host(manifest.argument(argument)?)?).ok()?
    };
    let signing = pem(Component::KubeControllerManager, "service-account-private-key-file");
    // This argument can be repeated.
    let checking = look.component(Component::KubeApiServer).and_then(|view| {
        let manifest = view.manifest.as_ref()?;
        let files = manifest.arguments().into_iter().filter(|(name, _)| *name == "service-account-key-file");
        let contents = files.map(|(_, path)| look.host.read(&manifest.on_host(path)?).ok()?);
        Some(contents.collect::<Option<Vec<_>>>()?.join(&b'\n'))
    });
    let own = pem(Component::KubeApiServer, "service-account-signing-key-file");
    let public = |pem: Option<Vec<u8>>| Some(PrivateKey::from_pem(&pem?).ok()?.public_key().clone());
    let Some(known) = checking.and_then(|pem| PublicKey::parse_all_pem(&pem).ok()) else { return Vec::new() };
    let is_unknown = |key: &PublicKey| !known.contains(key);
    if ![public(signing), public(own)].iter().flatten().any(is_unknown) {
        return Vec::new();
    }
    let message =
        "the API server does not accept the tokens of Pods: sa.pub and sa.key do not belong together";
    vec![Fault::cause(Part::ApiServer, Code("doctor.account-keys"), message).fixed_by(
        "all control-plane nodes need the same two files: copy them from another one or a backup. If there is only this node: openssl \
         pkey -in sa.key -pubout -out sa.pub. Then restart the control plane",
    )]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_may_lead_to_its_ca_over_others() {
        let pem = include_bytes!("../testdata/over-intermediate.crt");
        let all = Certificate::parse_all_pem(pem).unwrap();
        let [leaf, intermediate, root] = all.as_slice() else { panic!("{all:?}") };
        let trusts = |authority: &Certificate, intermediates: &[Certificate]| {
            is_signed(leaf, intermediates, std::slice::from_ref(authority))
        };
        assert!(trusts(root, std::slice::from_ref(intermediate)));
        assert!(trusts(intermediate, &[]));
        assert!(!trusts(root, &[]) && !trusts(root, std::slice::from_ref(root)));
    }
}
