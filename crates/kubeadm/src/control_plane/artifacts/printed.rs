//! Prints addon manifests, for users who apply them by other means.

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::addons::{coredns, kube_proxy};

use super::patches::load_patches;
use super::{Unrendered, in_phase};
use crate::Context;
use crate::config::selection::Selection;

/// The manifests of the selected addons as text.
pub fn print_addons(
    context: Context<'_>,
    config: &InitConfiguration,
    selection: &Selection,
) -> Result<Vec<String>, Unrendered> {
    const COREDNS: &str = "addon/coredns";
    const KUBE_PROXY: &str = "addon/kube-proxy";
    let directory = config.patches_directory.as_deref();
    let first = if selection.includes(COREDNS) { COREDNS } else { KUBE_PROXY };
    let (patches, told) = load_patches(context, directory).map_err(in_phase(first))?;
    told.into_iter().for_each(|event| context.tell(event));
    // Without a patch directory, the manifests are printed verbatim instead of being serialized again.
    let patches = directory.filter(|directory| !directory.is_empty()).map(|_| &patches);
    let mut printed = Vec::new();
    if selection.includes(COREDNS) {
        printed.push(coredns::print(&config.cluster, patches).map_err(in_phase(COREDNS))?.text);
    }
    if selection.includes(KUBE_PROXY) {
        let addon = kube_proxy::print(&config.cluster, &config.local_api_endpoint, patches);
        printed.push(addon.map_err(in_phase(KUBE_PROXY))?.text);
    }
    Ok(printed)
}
