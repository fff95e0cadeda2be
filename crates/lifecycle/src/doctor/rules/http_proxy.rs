//! A containerd that cannot pull images because of an HTTP proxy.

use std::path::Path;

use cluster::api::http_proxy::HttpProxy;
use host::{Code, ShellWord};
use kubeadm::context::http_proxy::{
    LOGIN_VARIABLES, OUTSIDE_SERVER, ProxyTrouble, connect, names_proxy, of_file, of_process, stored,
};
use kubeadm::observed::service::Service;

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[|look| proxy_of_containerd(look).into_iter().collect()];

const PASSWORD_FILE: &str = "PASSWORD_FILE";

fn proxy_of_containerd(look: &Look<'_>) -> Option<Fault> {
    if !look.is_administrator || !look.endpoint.ends_with("containerd.sock") {
        return None;
    }
    let service = Service::observe(look.host, "containerd")?;
    let variables =
        look.observed("the variables of containerd", of_process(look.host, service.process.as_ref()?))?;
    if !names_proxy(&variables) {
        return lacking_proxy(look, &service);
    }
    let proxy = HttpProxy::from_variables(&variables)?;
    let trouble = ProxyTrouble::observe(look.host, &proxy)?;
    let failing = fault(
        look,
        Code("doctor.http-proxy-failing"),
        format!("containerd cannot pull images: {}", trouble.message(&proxy)),
    );
    Some(match trouble {
        // Many proxies permit only the registries that their site uses.
        ProxyTrouble::Refused(_) => Fault::note(Part::Runtime, failing.code, trouble.message(&proxy))
            .decide("if images cannot be pulled, check that the proxy permits this node and the registries of its Pods"),
        ProxyTrouble::Unreachable(_) => failing.decide("start the proxy, or let this node reach it"),
        ProxyTrouble::Unauthorized
            if look.observed("the unit of containerd", service.has_own_proxy(look.host))? =>
        {
            failing.inspect(
                "correct the credentials in containerd's settings, and restart it",
                "systemctl cat containerd",
            )
        }
        ProxyTrouble::Unauthorized => failing
            .advise(store(&proxy, "store the right password, or correct httpProxy in the cluster file")),
    })
}

/// The host has a proxy, containerd has none, and the internet is out of reach without one.
fn lacking_proxy(look: &Look<'_>, service: &Service) -> Option<Fault> {
    let of_login = || {
        HttpProxy::from_variables(
            &look.observed(LOGIN_VARIABLES, of_file(look.host, Path::new(LOGIN_VARIABLES)))?,
        )
    };
    let of_shell = || {
        HttpProxy::from_variables(
            &look.observed("the variables of this shell", of_process(look.host, Path::new("/proc/self")))?,
        )
    };
    let proxy =
        look.observed("the stored HTTP proxy", stored(look.host))?.or_else(of_login).or_else(of_shell)?;
    let reason = connect(look.host, OUTSIDE_SERVER, None).err()?;
    let message = format!(
        "containerd cannot pull images from the internet, because it lacks this host's HTTP proxy {proxy}"
    );
    let lacking = fault(look, Code("doctor.http-proxy-missing"), message)
        .seen(format!("{} without the proxy: {reason}", OUTSIDE_SERVER.0));
    let planned: Vec<_> = service.environment.clone().into_iter().collect();
    Some(if names_proxy(&planned) {
        lacking.repair(
            "restart containerd, whose unit has a proxy by now; Pods keep running",
            "systemctl restart containerd",
        )
    } else {
        lacking.advise(store(
            &proxy,
            "give containerd the proxy, or set httpProxy in the cluster file; Pods keep running",
        ))
    })
}

/// A cause if Pods of this node wait for their images. Otherwise a note, because the node may need no registry beyond its network.
fn fault(look: &Look<'_>, code: Code, message: String) -> Fault {
    let pods = look.objects.iter().flat_map(|objects| objects.own_pods.iter().flatten());
    let lists = pods.flat_map(|pod| {
        ["initContainerStatuses", "containerStatuses"].map(|list| pod["status"][list].as_array())
    });
    let mut reasons =
        lists.flatten().flatten().filter_map(|container| container["state"]["waiting"]["reason"].as_str());
    let is_needed = reasons.any(|reason| matches!(reason, "ErrImagePull" | "ImagePullBackOff"))
        || look.runtime.as_ref().is_ok_and(|runtime| !runtime.missing_images.is_empty());
    if is_needed {
        Fault::cause(Part::Runtime, code, message)
    } else {
        Fault::note(Part::Runtime, code, message)
    }
}

fn store(proxy: &HttpProxy, text: &str) -> Step {
    let mut command = format!("kubewright node prepare --http-proxy {}", ShellWord::new(&proxy.to_string()));
    if let direct @ [_, ..] = proxy.own_direct().as_slice() {
        command += &format!(" --no-proxy {}", ShellWord::new(&direct.join(",")));
    }
    match proxy.credentials() {
        Some(_) => Step::repair(text, format!("{command} --http-proxy-password-file {PASSWORD_FILE}"))
            .with_placeholders(&[PASSWORD_FILE]),
        None => Step::repair(text, command),
    }
}
