//! The reports of a test process. Corresponds to Ginkgo's `types.SpecReport` and `types.ProgressReport`.

use std::time::Duration;

use serde::Deserialize;

/// The node type of a test, as opposed to setup and teardown.
const TEST: &str = "It";

/// The result of a test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Passed,
    /// The test was not selected, or skipped itself because it cannot run here.
    Skipped,
    Pending,
    Failed,
    Aborted,
    Panicked,
    Interrupted,
    TimedOut,
    #[default]
    #[serde(other)]
    Unknown,
}

/// A finished test, or a finished setup or teardown step of the suite.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Spec {
    container_hierarchy_texts: Option<Vec<String>>,
    leaf_node_type: String,
    leaf_node_text: String,
    pub state: State,
    /// The duration in nanoseconds.
    run_time: u64,
    pub parallel_process: usize,
    /// Why the test failed or was skipped.
    pub failure: Option<Failure>,
    #[serde(rename = "CapturedGinkgoWriterOutput")]
    pub output: String,
}

/// Why a test did not pass.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Failure {
    pub message: String,
    pub location: Location,
}

/// A line of upstream's source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Location {
    pub file_name: String,
    pub line_number: u64,
}

/// The test that a process is running.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Progress {
    container_hierarchy_texts: Option<Vec<String>>,
    leaf_node_text: String,
    pub parallel_process: usize,
}

impl State {
    /// Whether the test ran and did not pass.
    pub fn is_failure(self) -> bool {
        !matches!(self, Self::Passed | Self::Skipped | Self::Pending)
    }
}

impl Spec {
    /// The full name of the test.
    pub fn name(&self) -> String {
        name(self.container_hierarchy_texts.as_deref(), &self.leaf_node_text, &self.leaf_node_type)
    }

    /// Whether this is a test rather than setup or teardown.
    pub fn is_test(&self) -> bool {
        self.leaf_node_type == TEST
    }

    /// Whether the test was not selected. A test that skipped itself gives a reason instead.
    pub fn is_unselected(&self) -> bool {
        self.state == State::Skipped && self.failure.is_none()
    }

    pub fn took(&self) -> Duration {
        Duration::from_nanos(self.run_time)
    }
}

impl Progress {
    pub fn name(&self) -> String {
        name(self.container_hierarchy_texts.as_deref(), &self.leaf_node_text, "")
    }
}

fn name(containers: Option<&[String]>, leaf: &str, kind: &str) -> String {
    let words: Vec<&str> = containers
        .unwrap_or_default()
        .iter()
        .map(String::as_str)
        .chain([leaf])
        .filter(|text| !text.is_empty())
        .collect();
    if words.is_empty() { kind.to_owned() } else { words.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_says_what_became_of_which_test() {
        let report = r#"{"ContainerHierarchyTexts":["[sig-node] Pods",""],"LeafNodeType":"It","LeafNodeText":"should run",
            "State":"timedout","RunTime":1500000000,"ParallelProcess":2,"Other":[1],
            "Failure":{"Message":"too late","Location":{"FileName":"pods.go","LineNumber":7}}}"#;
        let spec: Spec = serde_json::from_str(report).unwrap();
        assert_eq!((spec.name().as_str(), spec.is_test()), ("[sig-node] Pods should run", true));
        assert_eq!((spec.state, spec.took()), (State::TimedOut, Duration::from_millis(1500)));
        let failure = spec.failure.unwrap();
        assert_eq!((failure.message.as_str(), failure.location.line_number), ("too late", 7));
    }

    #[test]
    fn what_is_done_for_all_tests_is_known_by_its_kind() {
        let report =
            r#"{"ContainerHierarchyTexts":null,"LeafNodeType":"SynchronizedBeforeSuite","State":"INVALID"}"#;
        let spec: Spec = serde_json::from_str(report).unwrap();
        assert_eq!((spec.name().as_str(), spec.is_test()), ("SynchronizedBeforeSuite", false));
        assert!(spec.state.is_failure());
    }
}
