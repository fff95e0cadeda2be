//! Asks the API server what a user may do.

use http::Method;
use serde_json::json;

use super::{ApiError, Client};

impl Client {
    /// Whether `user` may list a resource in all namespaces. The API server stores nothing of the review.
    pub async fn may_list(&self, user: &str, group: &str, resource: &str) -> Result<bool, ApiError> {
        let review = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SubjectAccessReview",
            "spec": { "user": user, "resourceAttributes": { "verb": "list", "group": group, "resource": resource } },
        });
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        Ok(self.request(Method::POST, path, None, Some(&review)).await?["status"]["allowed"] == true)
    }
}
