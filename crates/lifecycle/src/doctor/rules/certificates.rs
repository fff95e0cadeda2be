//! Rules for the certificates that this machine's components use. Each must be valid now, match its key, and be signed by the CA
//! that the other side trusts.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_KUBECONFIG, SCHEDULER_KUBECONFIG,
};
use cluster::artifacts::static_pod::Component;
use host::Code;
use jiff::Timestamp;
use kubeadm::observed::manifest::certificates_dir;
use pki::{Certificate, ExtendedUsage, PrivateKey, PublicKey, VerifyError, verify_chain};

use super::Rule;
use super::files::{replace_files, replace_from_backup};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[untimely, ending, untrusted, unpaired, nameless, account_keys];

const RENEW_ALL: &str = "kubewright certs renew all";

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
            // Each client has its own copy of the CA: see the rules for kubeconfigs.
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
pub(super) const KUBECONFIGS: [(&str, Part); 4] = [
    (ADMIN_KUBECONFIG, Part::Administration),
    (CONTROLLER_MANAGER_KUBECONFIG, Part::ControllerManager),
    (SCHEDULER_KUBECONFIG, Part::Scheduler),
    (KUBELET_KUBECONFIG, Part::Kubelet),
];

/// A certificate that is in use.
pub(super) struct UsedCertificate {
    part: Part,
    pub path: PathBuf,
    certificate: Certificate,
    /// The intermediates that follow the certificate in its file.
    intermediates: Vec<Certificate>,
    key: Option<PrivateKey>,
    /// The CAs that the other side trusts; empty if unknown.
    authorities: Vec<Certificate>,
    /// The file with these CAs.
    authority_file: Option<PathBuf>,
}

impl UsedCertificate {
    /// Whether the certificate chains to one of the CAs.
    pub fn is_signed_by(&self, authorities: &[Certificate]) -> bool {
        is_signed(&self.certificate, &self.intermediates, authorities)
    }
}

/// The API server's serving certificate, if it is readable.
pub(super) fn serving(look: &Look<'_>) -> Option<UsedCertificate> {
    let manifest = look.component(Component::KubeApiServer)?.manifest.as_ref()?;
    let path = manifest.on_host(manifest.argument("tls-cert-file")?)?;
    used(look).into_iter().find(|one| one.path == path)
}

/// Every readable certificate in use. Missing and broken files are reported elsewhere.
fn used(look: &Look<'_>) -> Vec<UsedCertificate> {
    let read = |path: &Path| look.read(path);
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
        Some(UsedCertificate {
            part: one.part,
            certificate: chain.next()?,
            intermediates: chain.collect(),
            key: on_host(one.component, one.key).and_then(|path| PrivateKey::from_pem(&read(&path)?).ok()),
            path,
            authorities: authority(one.authority),
            authority_file: one.authority.and_then(|(component, argument)| on_host(component, argument)),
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
        Some(UsedCertificate {
            part: *part,
            path,
            certificate: chain.next()?,
            intermediates: chain.collect(),
            key: None,
            authorities: authority(Some((Component::KubeApiServer, "client-ca-file"))),
            authority_file: on_host(Component::KubeApiServer, "client-ca-file"),
        })
    };
    USES.iter().filter_map(of_component).chain(KUBECONFIGS.iter().filter_map(of_kubeconfig)).collect()
}

fn list<'a>(used: impl IntoIterator<Item = &'a UsedCertificate>) -> String {
    used.into_iter().map(|one| one.path.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// Certificates that have expired or are not valid yet. Those issued together expire together, so they form one fault, in the
/// most basic of the affected parts.
fn untimely(look: &Look<'_>) -> Vec<Fault> {
    let used = used(look);
    let now = look.now;
    let (kubelet, others): (Vec<&UsedCertificate>, Vec<&UsedCertificate>) =
        used.iter().partition(|one| one.part == Part::Kubelet);
    let mut found = Vec::new();
    for (certificates, fix) in [(others, Some(Fix::RenewCertificates)), (kubelet, None)] {
        let is_expired = |one: &&&UsedCertificate| one.certificate.not_after() < now;
        let expired: Vec<&UsedCertificate> = certificates.iter().filter(is_expired).copied().collect();
        if let Some(part) = expired.iter().map(|one| one.part).min() {
            let first = expired.iter().map(|one| one.certificate.not_after()).min().unwrap_or(now);
            let step = match fix {
                Some(_) => Step::repair("renew them", RENEW_ALL),
                None if look.read(certificates_dir(look.host).join("ca.key")).is_some() => {
                    Step::repair("renew it", "kubewright certs renew kubelet.conf")
                }
                None => {
                    Step::decision("issue a new one with the CA key of a control-plane node that ssh reaches")
                        .running(
                            replace_files(expired.iter().map(|one| one.path.as_path())) + " --from-node HOST",
                        )
                        .with_placeholders(&["HOST"])
                }
            };
            let message = format!("certificates have expired: {}", list(expired));
            let fault = Fault::cause(part, Code("doctor.certificate-expired"), message)
                .seen(format!("the first one expired {first}, and it is {now} here"))
                .advise(step);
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

fn early(used: &[UsedCertificate], now: Timestamp) -> Option<Fault> {
    let first = used.iter().filter(|one| one.certificate.not_before() > now);
    let first = first.max_by_key(|one| one.certificate.not_before())?;
    let message = format!("the clock of this machine is behind: {} is not valid yet", first.path.display());
    Some(
        Fault::cause(Part::Machine, Code("doctor.clock"), message)
            .seen(format!("it is valid from {}, and it is {now} here", first.certificate.not_before()))
            .inspect("check the clock, and whether NTP is active", "timedatectl")
            .decide("set the clock")
            .advise(
                Step::alternative("or, if the clock is right, issue the certificates again")
                    .running(RENEW_ALL),
            ),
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
    let is_trusted = |one: &UsedCertificate| one.authorities.is_empty() || one.is_signed_by(&one.authorities);
    let foreign: Vec<&UsedCertificate> = used.iter().filter(|one| !is_trusted(one)).collect();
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
    let is_older = |(one, authority): (&&UsedCertificate, &Certificate)| {
        one.certificate.not_before() < authority.not_before()
    };
    let message = if first.is_some_and(is_older) {
        "the CA was replaced, and these files are still signed by the earlier one"
    } else {
        "these files were signed by another CA than the one that is trusted here"
    };
    let restore = first.and_then(|(one, _)| Some(restore_authority(look, one.authority_file.as_ref()?)));
    let replace = replace_files(foreign.iter().map(|one| one.path.as_path()));
    let sign_again =
        Step::alternative("or, if the CA is the right one, replace these files").running(replace);
    let message = format!("{message}: {}", list(foreign));
    vec![
        Fault::cause(part, Code("doctor.certificate-foreign"), message)
            .seen_if(names)
            .advise_all(restore)
            .advise(sign_again),
    ]
}

/// Restores a CA that was replaced, together with all that the replacement has signed.
pub(super) fn restore_authority(look: &Look<'_>, path: &Path) -> Step {
    let present = Certificate::parse_all_pem(&look.read(path).unwrap_or_default()).unwrap_or_default();
    let (used, key) = (used(look), path.with_extension("key"));
    let signed = used.iter().filter(|one| one.is_signed_by(&present)).map(|one| one.path.as_path());
    let own = [Some(path), look.read(&key).map(|_| key.as_path())];
    replace_from_backup(
        "if the CA was replaced by mistake, restore it",
        own.into_iter().flatten().chain(signed),
    )
}

/// The `host:port` of a kubeconfig's server.
fn server(kubeconfig: &Kubeconfig) -> Option<String> {
    let url = kubeconfig.current_server()?;
    Some(url.split_once("://")?.1.trim_end_matches('/').to_owned())
}

fn unpaired(look: &Look<'_>) -> Vec<Fault> {
    let used = used(look);
    let is_unpaired =
        |one: &&UsedCertificate| one.key.as_ref().is_some_and(|key| !one.certificate.matches_key(key));
    let fault = |one: &UsedCertificate| {
        let message = format!("the key beside {} does not match it", one.path.display());
        Fault::cause(one.part, Code("doctor.certificate-unpaired"), message)
            .repair("create new certificates and keys", RENEW_ALL)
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
    let (path, own) = (serving.path.display(), look.argument(Component::KubeApiServer, "advertise-address"));
    // Every configuration gives the certificate the node's own address.
    let configure = lacking.iter().any(|name| Some(name.trim_matches(['[', ']'])) != own).then(|| {
        Step::decision("unless they are the control-plane endpoint, add them to apiServer.certSANs in the ConfigMap kubeadm-config")
    });
    let names = lacking.join(", ");
    let message = format!("the API server's certificate {path} lacks SANs that its clients use: {names}");
    vec![
        Fault::cause(Part::ApiServer, Code("doctor.certificate-names"), message)
            .advise_all(configure)
            .repair("issue it again with the configured names", replace_files([serving.path.as_path()])),
    ]
}

/// The keys that sign service account tokens must be among the keys that verify them.
fn account_keys(look: &Look<'_>) -> Vec<Fault> {
    let pem = |component: Component, argument: &str| {
        let manifest = look.component(component)?.manifest.as_ref()?;
        look.read(manifest.file(argument)?)
    };
    let signing = pem(Component::KubeControllerManager, "service-account-private-key-file");
    // This argument can be repeated.
    let checking = look.component(Component::KubeApiServer).and_then(|view| {
        let manifest = view.manifest.as_ref()?;
        let files = manifest.arguments().into_iter().filter(|(name, _)| *name == "service-account-key-file");
        let contents = files.map(|(_, path)| look.read(manifest.on_host(path)?));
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
    vec![Fault::cause(Part::ApiServer, Code("doctor.account-keys"), message).advise(match_account_keys(look))]
}

/// The file that was changed last is the wrong one. A public key can be derived again, but other nodes may need its other keys.
fn match_account_keys(look: &Look<'_>) -> Step {
    let api_server = look.component(Component::KubeApiServer).and_then(|view| view.manifest.as_ref());
    let file = |argument| api_server?.file(argument);
    let (Some(private), Some(public)) =
        (file("service-account-signing-key-file"), file("service-account-key-file"))
    else {
        return Step::decision(
            "give all control-plane nodes the same two files, and restart the control plane",
        );
    };
    let modified = |path: &Path| look.host.modified(path);
    let is_public_newer =
        modified(&public).zip(modified(&private)).is_some_and(|(public, private)| public > private);
    let control_planes = match (&look.status.cluster, &look.status.etcd) {
        (Ok(view), _) => Some(view.nodes.iter().filter(|node| node.is_control_plane).count()),
        // An API server with such keys is often not ready. With a local etcd, each control-plane node has a member.
        (Err(_), Some(Ok(etcd))) => look.component(Component::Etcd).map(|_| etcd.members.len()),
        (Err(_), _) => None,
    };
    if is_public_newer && control_planes == Some(1) {
        Step::repair("restore the public key, which was changed last", replace_files([public.as_path()]))
    } else {
        replace_from_backup("restore both files", [private.as_path(), public.as_path()])
    }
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
