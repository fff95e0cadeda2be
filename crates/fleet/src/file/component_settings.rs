//! Warns of arguments and `files` that would have no effect, or with which the cluster would not work.
//!
//! None of this refuses a file: a running cluster may have got the missing part by hand, and the API server judges its own files.

use std::path::Path;

use cluster::api::internal::Arg;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::arguments;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::release::takes_argument;
use host::diagnostic::Fault;
use kubeadm::config::user_file;
use kubeadm::observed::anonymous_access::{ANONYMOUS_ARGUMENT, AUTHENTICATION_ARGUMENT, AnonymousRefusal};
use kubeadm::preflight::combinations::{self, COMPONENTS};
use kubeadm::preflight::patch_contents::{PROBE, mentions};
use kubeadm::situation::names::FILES;
use serde_json::Value;

use super::audit::{self, POLICY_ARGUMENT};
use super::features::ApiServerFile;
use super::{ClusterFile, Encryption, Role};

const API_SERVER: &str = "apiServer";
/// The arguments that name a YAML file, each with the kind of its document.
const KINDS: [(&str, &str); 9] = [
    ("admission-control-config-file", "AdmissionConfiguration"),
    (POLICY_ARGUMENT, "Policy"),
    ("audit-webhook-config-file", "Config"),
    (AUTHENTICATION_ARGUMENT, "AuthenticationConfiguration"),
    ("authentication-token-webhook-config-file", "Config"),
    ("authorization-config", "AuthorizationConfiguration"),
    ("authorization-webhook-config-file", "Config"),
    ("egress-selector-config-file", "EgressSelectorConfiguration"),
    ("tracing-config-file", "TracingConfiguration"),
];
const YAML_EXTENSIONS: [&str; 3] = [".yaml", ".yml", ".kubeconfig"];

impl ClusterFile {
    /// Returns the warnings. The documents must already have what `files` and `hardened` add to them.
    pub(super) fn check_component_settings(&self, path: &Path) -> Vec<Fault> {
        let is_encrypted = matches!(self.encryption, Some(Encryption::On(_)));
        let is_set_elsewhere = |component, name: &str| {
            self.is_in_patches(component, name) || (is_encrypted && name == ENCRYPTION_ARGUMENT)
        };
        let combinations = COMPONENTS
            .iter()
            .flat_map(|it| combinations::find(it, &self.arguments_of(it)))
            .filter(|it| !it.is_resolved_by(is_set_elsewhere));
        let mut messages: Vec<String> = combinations.map(|it| format!("{it}; {}", it.remedy())).collect();
        let arguments = self.arguments_of(API_SERVER);
        if arguments::last(&arguments, ANONYMOUS_ARGUMENT).is_some_and(|it| it.value == "false")
            && !self.has_own_probes()
        {
            messages.push(AnonymousRefusal::of_argument().one_line());
        }
        let of_files = self.files.iter().flat_map(|file| self.check_api_server_file(file, &arguments));
        messages.into_iter().map(|message| user_file::fault(path, None, message)).chain(of_files).collect()
    }

    /// The `extraArgs` of one of the [`COMPONENTS`], which older API versions write as a map.
    pub(super) fn arguments_of(&self, component: &str) -> Vec<Arg> {
        let pointer = format!("/{}/extraArgs", component.replace('.', "/"));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let argument = |name: String, value: &Value| Arg { name, value: text(value), ..Arg::default() };
        match self.kubeadm.iter().find_map(|document| document.pointer(&pointer)) {
            Some(Value::Array(all)) => {
                all.iter().map(|it| argument(text(&it["name"]), &it["value"])).collect()
            }
            Some(Value::Object(all)) => {
                all.iter().map(|(name, value)| argument(name.clone(), value)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether a patch for a component contains this word, on any control-plane node.
    pub(super) fn is_in_patches(&self, component: Component, word: &str) -> bool {
        let patches = self.present(Role::ControlPlane).filter_map(|host| host.patches.as_ref());
        patches.flat_map(|patches| &patches.files).any(|(name, text)| mentions(name, text, component, word))
    }

    fn has_own_probes(&self) -> bool {
        self.is_in_patches(Component::KubeApiServer, PROBE)
    }

    fn check_api_server_file(&self, file: &ApiServerFile, arguments: &[Arg]) -> Vec<Fault> {
        let (path, name) = (&file.from.path, file.name());
        let in_pod = format!("{FILES}/{name}");
        let argument =
            arguments.iter().find(|argument| argument.value.contains(&in_pod)).map(|it| it.name.as_str());
        let mut warnings =
            Vec::from_iter(self.why_unused(file, argument).map(|it| user_file::fault(path, None, it)));
        let kind = KINDS.iter().find(|(known, _)| Some(*known) == argument);
        if kind.is_none() && !YAML_EXTENSIONS.iter().any(|extension| name.ends_with(extension)) {
            return warnings;
        }
        let parsed = user_file::text(path, file.from.content.expose())
            .and_then(|text| user_file::documents(path, &text));
        let documents = parsed.map_err(|fault| warnings.push(fault)).ok();
        let Some(documents) = documents else { return warnings };
        warnings.extend(user_file::strict_duplicates(path, &documents));
        warnings.extend(user_file::second_document(path, &documents));
        let Some(root) = documents.first().map(|document| &document.root) else {
            warnings.push(user_file::fault(path, None, "the file is empty"));
            return warnings;
        };
        let Some(&(argument, kind)) = kind else { return warnings };
        let text = file.from.text();
        if text.trim_start().starts_with('{') && serde_json::from_str::<Value>(&text).is_err() {
            let message = "the API server reads a file that begins with { as JSON; remove the outer braces";
            warnings.push(user_file::fault(path, Some(root.span), message));
        }
        if let Some(other) = root.get("kind").filter(|it| it.as_str() != Some(kind)) {
            warnings.push(user_file::fault(
                path,
                Some(other.span),
                format!("kind: {argument} takes a file of the kind {kind}"),
            ));
        } else if argument == POLICY_ARGUMENT {
            warnings.extend(audit::unknown_fields(path, root));
        } else if argument == AUTHENTICATION_ARGUMENT {
            let has_argument = arguments::last(arguments, ANONYMOUS_ARGUMENT).is_some();
            let refusal =
                AnonymousRefusal::of_configuration(&root.to_json(), has_argument, self.has_own_probes());
            let span = root.get("anonymous").map(|anonymous| anonymous.span);
            warnings.extend(refusal.map(|refusal| user_file::fault(path, span, refusal.one_line())));
        }
        warnings
    }

    /// Why the API server would not read a file. `argument` is the one that names the file.
    fn why_unused(&self, file: &ApiServerFile, argument: Option<&str>) -> Option<String> {
        let name = file.name();
        let Some(argument) = argument else {
            let is_named =
                self.files.iter().any(|other| other.name() != name && other.from.text().contains(name))
                    || self.kubeadm.iter().any(|document| document.to_string().contains(name))
                    || self.is_in_patches(Component::KubeApiServer, name);
            return (!is_named).then(|| {
                format!(
                    "no argument and no other file names {FILES}/{name}, so it has no effect; give it a flag"
                )
            });
        };
        let minor = self.kubernetes_version.parse::<KubernetesVersion>().ok()?.minor;
        (!takes_argument("kube-apiserver", minor, argument))
            .then(|| format!("the API server has no argument {argument}, and would not start; correct the flag of this file"))
    }
}

#[cfg(test)]
mod tests;
