//! The flags of `node prepare` for an HTTP proxy.

use cluster::api::http_proxy::{HttpProxy, HttpProxySetting};
use kubeadm::context::http_proxy::{require_working, stored};
use kubeadm::{Environment, Event};
use lifecycle::machine::prepare::{Preparation, http_proxy, is_in_use};
use serde_json::json;

use super::{NOTHING_CHANGED, read_secret, usage};
use crate::cli::names;
use crate::commands::{Command, Failure, wait};

/// The flags that need `--http-proxy`.
const DETAILS: [&str; 2] = [names::HTTP_PROXY_PASSWORD_FILE.text(), names::NO_PROXY.text()];
/// The other flags that ask for nothing but the proxy.
const NEUTRAL: [&str; 4] =
    [names::HTTP_PROXY.text(), names::DRY_RUN.text(), names::OUTPUT.text(), names::VERBOSITY.text()];

/// Reads the flags and the file with the password. Returns `None` without `--http-proxy`.
pub(super) fn setting(command: &Command<'_>) -> Result<Option<HttpProxySetting>, Failure> {
    let flags = &command.invocation.flags;
    if !flags.changed(names::HTTP_PROXY) {
        let refusal = |name| {
            usage(&format!("--{name} has a meaning only with --http-proxy"), "remove it, or add --http-proxy")
        };
        return flags.typed().find(|name| DETAILS.contains(name)).map_or(Ok(None), |name| Err(refusal(name)));
    }
    let password = read_secret(command, names::HTTP_PROXY_PASSWORD_FILE)?;
    let password = password.as_ref().map(|text| text.expose().as_str());
    let setting =
        HttpProxySetting::parse(flags.string(names::HTTP_PROXY), password, &flags.list(names::NO_PROXY))
            .map_err(|reason| {
                usage(
                    &format!("the HTTP proxy cannot be set: {reason}"),
                    "see: kubewright node prepare --help",
                )
            })?;
    // A new password or URL must not send the user's own servers to the proxy.
    let former = if flags.changed(names::NO_PROXY) {
        None
    } else {
        stored(command.context.host).map_err(|e| Failure::of(&e))?
    };
    let ranges = [names::POD_RANGE, names::SERVICE_CIDR].map(|range| flags.string(range));
    Ok(Some(setting.with_direct(former.iter().flat_map(HttpProxy::own_direct)).with_direct(ranges)))
}

/// Whether this is a node, and no flag asks for more than the proxy. Such a run must not download another Kubernetes.
pub(super) fn is_all_that_changes(command: &Command<'_>) -> Result<bool, Failure> {
    let is_of_proxy = |name| DETAILS.contains(&name) || NEUTRAL.contains(&name);
    Ok(command.invocation.flags.typed().all(is_of_proxy)
        && is_in_use(command.context.host).map_err(|e| Failure::of(&e))?)
}

/// Changes only the proxy, and prints the result.
pub(super) fn set_alone(command: &Command<'_>, setting: &HttpProxySetting) -> Result<(), Failure> {
    let own_cluster = http_proxy::own_cluster(command.context.host).map_err(|e| Failure::of(&e))?;
    let setting = &setting.clone().with_direct(own_cluster);
    let dry_run = command.invocation.flags.bool(names::DRY_RUN);
    let state = setting
        .proxy()
        .map_or("has no stored HTTP proxy".into(), |proxy| format!("has stored the HTTP proxy {proxy}"));
    let (preparation, warnings) =
        wait(http_proxy::set(command.context, setting, dry_run))?.map_err(|e| Failure::of(&e))?;
    warnings.into_iter().for_each(|warning| command.context.tell(Event::warning(warning)));
    let (text, result) = match preparation {
        Preparation::Done(()) => (format!("\nThis node {state}.\n"), "done"),
        Preparation::NothingToDo => (format!("This node {state}; nothing was changed.\n"), "already-done"),
        Preparation::DryRun => (NOTHING_CHANGED.into(), "dry-run"),
    };
    command.report(&text, json!({ "result": result, "changed": result == "done" }));
    Ok(())
}

/// The environment in which this run downloads, before the proxy is stored. Fails if the proxy does not work.
pub(super) fn environment(command: &Command<'_>, setting: &HttpProxySetting) -> Result<Environment, Failure> {
    let proxies = match setting.proxy() {
        Some(proxy) => {
            require_working(command.context.host, proxy).map_err(|e| Failure::of(&e))?;
            proxy.variables()
        }
        // An empty variable overrides the stored proxy.
        None => vec![("HTTPS_PROXY".into(), String::new())],
    };
    Ok(Environment { proxies, ..command.context.environment.clone() })
}
