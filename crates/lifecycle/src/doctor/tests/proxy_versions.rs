//! Tests of the rule for the version of kube-proxy.

use super::*;

#[test]
fn kube_proxy_is_compared_with_the_api_server() {
    let tagged = |tag: &str| {
        let sidecar = json!({ "name": "sidecar", "image": "sidecar:v1.2.3" });
        let own = json!({ "name": "kube-proxy", "image": format!("mirror:5000/kube-proxy{tag}") });
        let proxy = json!({
            "metadata": { "name": "kube-proxy" },
            "spec": { "template": { "spec": { "containers": [sidecar, own] } } },
            "status": { "desiredNumberScheduled": 2, "numberReady": 2 },
        });
        move |case: &mut Case| case.objects.daemon_sets = Some(vec![proxy])
    };
    for fitting in [":v1.37.0", ":v1.37.0-own.1", ":latest", "@sha256:00", ""] {
        check(tagged(fitting), &[]);
    }
    for supported in [":v1.36.8", ":v1.34.0", ":v1.37.1"] {
        check(tagged(supported), &["-proxy-version"]);
    }
    for unsupported in [":v1.38.0", ":v1.33.9"] {
        check(tagged(unsupported), &["proxy-version"]);
    }
}
