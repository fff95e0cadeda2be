//! Detects patches that do not do what their author intended. kubeadm applies them anyway.

use std::fmt;

use serde_json::Value;
use thiserror::Error;
use yaml::{Node, Span};

use super::{PatchTarget, PatchType};
use crate::api::component::kubelet;
use crate::api::locate;
use crate::artifacts::api_types::{self, DecodeFault};
use crate::release::Release;

/// The paths of container lists, in Pods and in Pod templates.
const CONTAINERS: [&str; 4] = [
    "/spec/containers",
    "/spec/initContainers",
    "/spec/template/spec/containers",
    "/spec/template/spec/initContainers",
];

/// A patch with its origin.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Patch {
    pub value: Value,
    pub file: String,
    /// The parsed YAML. Its positions are relative to `line`.
    pub node: Node,
    /// The line of the file at which the patch begins, from 1.
    pub line: usize,
}

/// A part of a patch that would be dropped, or that would break its target.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub struct Misfit {
    pub file: String,
    pub span: Span,
    /// What is wrong with which field.
    pub fault: DecodeFault,
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, span: Span { line, column }, fault } = self;
        write!(f, "{file}:{line}:{column}: {}: {}", fault.path, fault.problem)
    }
}

/// Checks that a patch uses only known fields with valid values, and adds no container without an image.
pub(super) fn check(
    (target, patch_type): (PatchTarget, PatchType),
    patch: &Patch,
    before: &Value,
    after: &Value,
    release: &Release,
) -> Result<(), Misfit> {
    // A JSON patch consists of operations, so check its result instead.
    let subject = if patch_type == PatchType::Json { after } else { &patch.value };
    let fault = match target {
        PatchTarget::KubeletConfiguration => {
            kubelet::COMPONENT.first_problem(subject, release).map(|problem| DecodeFault {
                problem: problem.message(),
                suggestion: problem.suggestion().map(str::to_owned),
                path: problem.path,
            })
        }
        _ => api_types::first_fault(release, target.type_name(), subject),
    };
    match fault.or_else(|| without_image(before, after, &patch.value)) {
        None => Ok(()),
        Some(fault) => Err(Misfit { file: patch.file.clone(), span: patch.place(&fault.path), fault }),
    }
}

/// Finds a container without an image. A patch usually adds one by misspelling the name of the intended container.
fn without_image(before: &Value, after: &Value, patch: &Value) -> Option<DecodeFault> {
    let all = |document: &Value, list: &str| {
        document.pointer(list).and_then(Value::as_array).cloned().unwrap_or_default()
    };
    CONTAINERS.into_iter().find_map(|list| {
        let name = |container: &Value| container["name"].as_str().unwrap_or_default().to_owned();
        let useless =
            all(after, list).iter().find(|it| it["image"].as_str().is_none_or(str::is_empty)).map(name)?;
        let there: Vec<String> = all(before, list).iter().map(name).collect();
        let index = all(patch, list).iter().position(|it| name(it) == useless).unwrap_or_default();
        let path = format!("{}[{index}]", list.trim_start_matches('/').replace('/', "."));
        let suggestion = host::nearest(&useless, there.iter().map(String::as_str)).map(str::to_owned);
        let problem =
            format!("the Pod has no container {useless:?} to patch, and a new container needs an image");
        Some(DecodeFault { path, problem, suggestion })
    })
}

impl Patch {
    /// The position of a field in the file, or of its nearest existing ancestor.
    fn place(&self, path: &str) -> Span {
        let (parent, name) = path.rsplit_once('.').unwrap_or(("", path));
        let key = match self.node.at(parent).map(|node| &node.value) {
            Some(yaml::Value::Mapping(entries)) => entries.iter().find(|entry| entry.key == name),
            _ => None,
        };
        let found = key.map(|entry| entry.key_span).or_else(|| locate(&self.node, path));
        let found = found.unwrap_or(self.node.span);
        Span { line: self.line + found.line - 1, ..found }
    }
}
