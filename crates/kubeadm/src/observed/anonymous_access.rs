//! What an API server allows without credentials. The kubelet's probes have none, and neither has the first request of a node
//! that joins with a token.

use cluster::kube::{ApiError, Client, Connection};
use host::Diagnostic;
use serde_json::{Value, json};

/// The argument that allows or refuses all anonymous requests.
pub const ANONYMOUS_ARGUMENT: &str = "anonymous-auth";
/// The argument that names an `AuthenticationConfiguration`.
pub const AUTHENTICATION_ARGUMENT: &str = "authentication-config";
/// The path that `join` requests anonymously.
const CLUSTER_INFO_PATH: &str = "/api/v1/namespaces/kube-public/configmaps/cluster-info";
const PROBE_PATHS: [&str; 2] = ["/livez", "/readyz"];

const FAILING_PROBES: &str = "the API server refuses the kubelet's probes, which restart it again and again";
const FAILING_JOINS: &str = "no node could join with a token";

/// Anonymous requests that a cluster needs, and that its API server refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnonymousRefusal {
    /// The setting, and what follows from it.
    pub message: String,
    /// What the user can do about it.
    pub remedy: String,
}

impl AnonymousRefusal {
    /// The refusal of `anonymous-auth=false`.
    pub fn of_argument() -> Self {
        Self {
            message: format!("with {ANONYMOUS_ARGUMENT}=false {FAILING_PROBES}; {FAILING_JOINS} either"),
            remedy: "remove this argument: without credentials nobody sees more than versions, health, and the CA certificate"
                .into(),
        }
    }

    /// Checks an `AuthenticationConfiguration`. `has_argument` says whether the API server has [`ANONYMOUS_ARGUMENT`] too, and
    /// `has_own_probes` whether patches may have given it probes that need no anonymous access.
    pub fn of_configuration(document: &Value, has_argument: bool, has_own_probes: bool) -> Option<Self> {
        let anonymous = document.get("anonymous").filter(|anonymous| anonymous.is_object())?;
        if has_argument {
            return Some(Self {
                message: format!(
                    "the API server does not start with both the field anonymous and the argument {ANONYMOUS_ARGUMENT}"
                ),
                remedy: "remove the argument".into(),
            });
        }
        let is_enabled = anonymous["enabled"] == true;
        let conditions = anonymous["conditions"].as_array().map(Vec::as_slice).unwrap_or_default();
        let is_refused = |path: &&str| {
            !is_enabled || !(conditions.is_empty() || conditions.iter().any(|it| it["path"] == *path))
        };
        let probes: Vec<&str> =
            PROBE_PATHS.into_iter().filter(|_| !has_own_probes).filter(is_refused).collect();
        let discovery = Some(CLUSTER_INFO_PATH).filter(is_refused);
        let consequence = match (probes.is_empty(), discovery) {
            (true, None) => return None,
            (true, Some(_)) => FAILING_JOINS.to_owned(),
            (false, None) => FAILING_PROBES.to_owned(),
            (false, Some(_)) => format!("{FAILING_PROBES}; {FAILING_JOINS} either"),
        };
        let paths: Vec<&str> = probes.into_iter().chain(discovery).collect();
        let entries: Vec<String> = paths.iter().map(|path| format!("{{path: {path}}}")).collect();
        let switch = if is_enabled { "" } else { "set anonymous.enabled to true, and " };
        Some(Self {
            message: format!("anonymous access leaves out {}, so {consequence}", paths.join(", ")),
            remedy: format!("{switch}add to anonymous.conditions: {}", entries.join(", ")),
        })
    }

    /// Interprets the failure of an anonymous request for `cluster-info`. Returns `None` if the failure has another cause.
    pub fn of_response(error: &ApiError) -> Option<Self> {
        let repair = match error {
            ApiError::Status { code: 401, .. } => format!(
                "add {{path: {CLUSTER_INFO_PATH}}} to anonymous.conditions in the API server's {AUTHENTICATION_ARGUMENT}, or \
                 remove its argument {ANONYMOUS_ARGUMENT}=false"
            ),
            ApiError::Status { code: 403, .. } => format!(
                "let system:anonymous get {CLUSTER_INFO_PATH}, as the RoleBinding kubeadm:bootstrap-signer-clusterinfo in \
                 kube-public does in a new cluster"
            ),
            _ => return None,
        };
        Some(Self {
            message: format!(
                "the API server refuses anonymous requests for cluster-info, so {FAILING_JOINS}"
            ),
            remedy: format!(
                "{repair}; or join with --discovery-file FILE, a kubeconfig that has the CA certificate and the token"
            ),
        })
    }

    /// The message and the remedy, for a warning.
    pub fn one_line(&self) -> String {
        format!("{}; {}", self.message, self.remedy)
    }
}

/// Requests `cluster-info` from the server of a kubeconfig, without its credentials, as a joining node does. Returns `None` if
/// the server allows this, and an error text if the server gave no answer that decides it.
pub async fn observe_discovery(kubeconfig: &str) -> Result<Option<AnonymousRefusal>, String> {
    let mut document =
        yaml::parse(kubeconfig).map_err(|_| "the kubeconfig is not valid YAML")?.root.to_json();
    let users = document.get_mut("users").and_then(Value::as_array_mut).into_iter().flatten();
    users.for_each(|user| *user = json!({ "name": user["name"], "user": {} }));
    let client = Client::from_kubeconfig(&yaml::to_string(&document), &Connection::default()).await;
    match client.map_err(|e| Diagnostic::of(&e).one_line())?.get_raw(CLUSTER_INFO_PATH).await {
        Ok(_) => Ok(None),
        Err(e) => AnonymousRefusal::of_response(&e).map(Some).ok_or_else(|| e.cause()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(anonymous: &str, has_argument: bool) -> String {
        let document = yaml::parse(&format!("anonymous: {anonymous}")).unwrap().root.to_json();
        AnonymousRefusal::of_configuration(&document, has_argument, false)
            .map(|it| it.one_line())
            .unwrap_or_default()
    }

    #[test]
    fn anonymous_access_must_cover_probes_and_discovery() {
        let (health, discovery) =
            ("{path: /livez}, {path: /readyz}", format!("{{path: {CLUSTER_INFO_PATH}}}"));
        let only =
            |conditions: &str| warning(&format!("{{enabled: true, conditions: [{conditions}]}}"), false);
        assert_eq!([warning("null", true), only(""), only(&format!("{health}, {discovery}"))], ["", "", ""]);
        assert!(
            only(health).ends_with(&format!("so {FAILING_JOINS}; add to anonymous.conditions: {discovery}"))
        );
        assert!(
            only(&discovery).starts_with(&format!(
                "anonymous access leaves out /livez, /readyz, so {FAILING_PROBES}; add"
            ))
        );
        assert!(warning("{enabled: false}", false).contains("either; set anonymous.enabled to true"));
        assert!(warning("{enabled: true}", true).contains("does not start"));
    }

    #[test]
    fn only_a_refusal_is_blamed_on_anonymous_access() {
        let remedy = |code| {
            let error =
                ApiError::Status { code, reason: String::new(), message: String::new(), causes: Vec::new() };
            AnonymousRefusal::of_response(&error).map(|it| it.remedy)
        };
        for code in [401, 403] {
            assert!(
                remedy(code)
                    .is_some_and(|it| it.contains(CLUSTER_INFO_PATH) && it.contains("--discovery-file"))
            );
        }
        assert_eq!(remedy(500), None);
    }
}
