//! Renders the `go.mod` from which a build's programs are compiled.
//!
//! The modules can't be installed directly, because their own `go.mod` files replace modules with directories
//! of their repositories. They therefore become requirements of an otherwise empty module.

use std::fmt::Write as _;

use super::program::{LeftOut, Requirements};

/// Renders the `go.mod` for modules of one version. `upstream` is the `go.mod` of the first of them, whose
/// choice of Go version and Go behaviour is kept. A module that is left out is replaced by a directory named
/// after its last path element.
pub(super) fn render_go_mod(
    modules: &[&str],
    version: &str,
    requirements: Requirements,
    upstream: &str,
) -> String {
    let mut text = String::from("module components\n\n");
    for directive in upstream.lines().filter(|line| line.starts_with("go ") || line.starts_with("godebug ")) {
        let _ = writeln!(text, "{directive}");
    }
    text.push_str("\nrequire (\n");
    for module in modules {
        let _ = writeln!(text, "\t{module} {version}");
    }
    for module in staged_modules(upstream) {
        let _ = writeln!(text, "\t{module} {}", staging_version(version));
    }
    for requirement in requirements.newer {
        let _ = writeln!(text, "\t{requirement}");
    }
    text.push_str(")\n");
    for LeftOut { module, .. } in requirements.left_out {
        let _ = writeln!(text, "\nreplace {module} => ./{}", directory_of(module));
    }
    text
}

/// The directory of the stub that replaces a module.
pub(super) fn directory_of(module: &str) -> &str {
    module.rsplit('/').next().unwrap_or(module)
}

/// The modules that upstream develops in the same repository. It requires them without a version.
fn staged_modules(upstream: &str) -> impl Iterator<Item = &str> {
    upstream.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let (module, version) = (words.next()?, words.next()?);
        (version == "v0.0.0").then_some(module)
    })
}

/// Kubernetes v1.37.0 publishes those modules as v0.37.0.
fn staging_version(version: &str) -> String {
    version.strip_prefix("v1.").map_or_else(|| version.to_owned(), |rest| format!("v0.{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(modules: &[&str], version: &str, upstream: &str, expected: &str) {
        let requirements = Requirements { newer: &[], left_out: &[] };
        assert_eq!(render_go_mod(modules, version, requirements, upstream), expected);
    }

    #[test]
    fn a_module_is_required_with_the_go_version_that_it_asks_for() {
        check(
            &["example.org/tool/v2"],
            "v2.4.2",
            "module example.org/tool/v2\n\ngo 1.26.6\n\nrequire example.org/other v1.0.0\n",
            "module components\n\ngo 1.26.6\n\nrequire (\n\texample.org/tool/v2 v2.4.2\n)\n",
        );
    }

    #[test]
    fn requirements_can_be_newer_or_left_out() {
        let left_out = &[LeftOut { module: "example.org/c", package: "v1", source: "" }];
        let requirements = Requirements { newer: &["example.org/b v1.3.0"], left_out };
        assert_eq!(
            render_go_mod(&["example.org/a"], "v0.9.1", requirements, "go 1.14\n"),
            "module components\n\ngo 1.14\n\nrequire (\n\texample.org/a v0.9.1\n\texample.org/b v1.3.0\n)\n\n\
             replace example.org/c => ./c\n"
        );
    }

    #[test]
    fn several_modules_share_a_version() {
        check(
            &["example.org/server/v3", "example.org/client/v3"],
            "v3.7.0",
            "go 1.26\n\ntoolchain go1.26.5\n",
            "module components\n\ngo 1.26\n\nrequire (\n\texample.org/server/v3 v3.7.0\n\
             \texample.org/client/v3 v3.7.0\n)\n",
        );
    }

    #[test]
    fn modules_without_a_version_get_that_of_the_release() {
        check(
            &["k8s.io/kubernetes"],
            "v1.37.0",
            "go 1.26.0\n\ngodebug default=go1.26\n\nrequire (\n\tk8s.io/api v0.0.0\n\
             \tk8s.io/klog/v2 v2.140.0\n\tk8s.io/kms v0.0.0 // indirect\n)\n\n\
             replace (\n\tk8s.io/api => ./staging/src/k8s.io/api\n)\n",
            "module components\n\ngo 1.26.0\ngodebug default=go1.26\n\nrequire (\n\
             \tk8s.io/kubernetes v1.37.0\n\tk8s.io/api v0.37.0\n\tk8s.io/kms v0.37.0\n)\n",
        );
    }
}
