//! The short output of a dry run under the name `kubewright`: one line for each file and object. `-v 1` prints them in full.

use kubeadm::context::event::Notice;

/// The short form of a notice, which is empty for a read-only request. Returns `None` if the notice has no short form.
pub fn line(notice: &Notice) -> Option<String> {
    Some(match notice {
        Notice::WouldWriteFile { path, .. } => format!("[dryrun] Would write {}\n", path.display()),
        Notice::WouldCallApi { verb: "GET" | "LIST", .. }
        | Notice::RealObjectMissing(_)
        | Notice::StandInObject(_) => String::new(),
        Notice::WouldCallApi { verb, resource, name, namespace, .. } => {
            let place = if namespace.is_empty() { String::new() } else { format!(" in {namespace}") };
            format!("[dryrun] Would {} {resource} {name}{place}\n", verb.to_lowercase())
        }
        _ => return None,
    })
}

/// The closing message of a dry run. `variable` is the environment variable that names a directory for the files.
pub fn closing(operation: &str, variable: &str) -> String {
    format!(
        "\nNothing was changed: this is what {operation} would do here. To see all files and objects in full, add\n\
         -v 1. To save the files in a directory, set {variable}=DIR.\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_would_change_something_has_a_line() {
        let call = |verb, namespace: &str| Notice::WouldCallApi {
            verb,
            resource: "configmaps".into(),
            group: "core".into(),
            version: "v1".into(),
            name: "a".into(),
            namespace: namespace.into(),
            object: Some("data: {}\n".into()),
        };
        let check = |notice: Notice, expected: Option<&str>| assert_eq!(line(&notice).as_deref(), expected);
        check(call("CREATE", "b"), Some("[dryrun] Would create configmaps a in b\n"));
        check(call("PATCH", ""), Some("[dryrun] Would patch configmaps a\n"));
        check(call("GET", "b"), Some(""));
        let file = Notice::WouldWriteFile { path: "/a b".into(), content: "c".into() };
        check(file, Some("[dryrun] Would write /a b\n"));
        check(Notice::PreflightChecks, None);
    }
}
