//! Tests of which settings a kubelet keeps.

use cluster::artifacts::kubelet::TaintedBy;
use cluster::artifacts::patches::Patches;

use super::super::settings::{self, Settings};
use super::super::{Scope, UpgradeRequest};
use super::*;
use crate::CalledAs;
use crate::config::remembered::{OLD_SETTINGS_ANNOTATION, former_patches_directory};
use crate::config::selection::Selection;
use crate::control_plane::artifacts::kubelet_artifacts;
use crate::observed::manifest_notes::ManifestNote;
use crate::testbed::Testbed;
use crate::testbed::api::Api;
use crate::testbed::configuration::{INIT, init};
use crate::testbed::fake_host::FakeHost;

/// An upgrade of a node. Each configuration is given by what it has beyond the defaults.
#[derive(Default)]
struct Case {
    /// What the cluster had at the last run, and what the node then got.
    noted: Option<(Value, Value)>,
    found: Value,
    of_cluster: Value,
    has_patches: bool,
    edits: Edits,
    /// The name of a file that `cluster apply` shows among the former patches.
    of_file: Option<&'static str>,
    annotation: &'static str,
}

impl Case {
    #[track_caller]
    fn gives(self, expected: Value) {
        let annotation = self.annotation;
        let api = Api::start(move |_| {
            (200, json!({ "metadata": { "annotations": { OLD_SETTINGS_ANNOTATION: annotation } } }))
        });
        let mut testbed = Testbed::new(FakeHost::ready());
        testbed.called_as = CalledAs::Kubewright;
        let config = init(INIT);
        let (mut new, _) = testbed.run(async |context| {
            kubelet_artifacts(context, &config, "node-1", TaintedBy::Kubelet, &Patches::default()).unwrap()
        });
        let defaults = new.document.clone();
        let with = |settings: &Value| {
            let mut document = defaults.clone();
            differences(&[], &Value::Null, settings).iter().for_each(|it| it.apply_to(&mut document));
            document
        };
        (new.document, new.unpatched) = (with(&self.of_cluster), with(&self.of_cluster));
        testbed.machine.file(KUBELET_CONFIG, yaml::to_string(&with(&self.found)));
        if let Some(name) = self.of_file {
            testbed.machine.file(&former_patches_directory().join(name).to_string_lossy(), "");
        }
        testbed.run(async |context| {
            if let Some((generated, edited)) = &self.noted {
                let note = ManifestNote {
                    generated: Some(with(generated)),
                    edited: Some(with(edited)),
                    ..Default::default()
                };
                ManifestNotes::default().with_kubelet(note).save(context).unwrap();
            }
            let request = UpgradeRequest {
                scope: Scope::Node,
                common: Default::default(),
                patches: self.has_patches.then(|| "/patches".into()),
                skip_phases: Vec::new(),
                phase: None,
                yes: true,
                edits: self.edits,
                care: Default::default(),
                words: Vec::new(),
                answers: &mut std::io::empty(),
            };
            let upgrade = Upgrade {
                context,
                client: api.client().await,
                kubeconfig: "/admin.conf".into(),
                settings: Settings::merge(&request, settings::load(context, None).unwrap()).unwrap(),
                selection: Selection::everything(),
                config,
                former: None,
                package: None,
            };
            upgrade.inherit_kubelet_settings(&mut new, self.edits).await.unwrap();
        });
        assert_eq!(new.document, with(&expected));
    }
}

fn pods(number: u32) -> Value {
    json!({ "maxPods": number })
}

fn patched() -> Case {
    Case { noted: Some((pods(50), pods(200))), found: pods(200), of_cluster: pods(50), ..Case::default() }
}

#[test]
fn a_patch_stays_until_something_takes_its_place() {
    patched().gives(pods(200));
    Case { of_cluster: json!({ "maxPods": 50, "podsPerCore": 1 }), ..patched() }
        .gives(json!({ "maxPods": 200, "podsPerCore": 1 }));
    Case { of_cluster: pods(60), ..patched() }.gives(pods(60));
    Case { has_patches: true, ..patched() }.gives(pods(50));
    Case { edits: Edits::Drop, ..patched() }.gives(pods(50));
}

#[test]
fn a_setting_that_the_cluster_has_dropped_goes() {
    Case { noted: Some((pods(50), pods(50))), found: pods(50), ..Case::default() }.gives(Value::Null);
}

#[test]
fn without_a_note_the_cluster_wins_where_it_has_a_setting() {
    let own = json!({ "maxPods": 200, "cgroupDriver": "cgroupfs", "systemReserved": { "cpu": "1" } });
    Case { found: own.clone(), ..Case::default() }.gives(own);
    Case { found: pods(200), of_cluster: pods(77), ..Case::default() }.gives(pods(77));
    Case { found: json!({ "featureGates": { "IPv6DualStack": true } }), ..Case::default() }
        .gives(Value::Null);
}

#[test]
fn a_cluster_file_removes_what_it_has_brought_and_manual_edits() {
    let applied = || Case { of_file: Some("kube-scheduler.yaml"), ..patched() };
    applied().gives(pods(200));
    Case { of_file: Some("kubeletconfiguration.yaml"), ..patched() }.gives(pods(50));
    Case { found: json!({ "maxPods": 200, "podsPerCore": 1 }), ..applied() }.gives(pods(200));
    let found = json!({ "maxPods": 200, "podsPerCore": 1 });
    Case { noted: None, found, of_cluster: Value::Null, annotation: "old podsPerCore", ..applied() }
        .gives(pods(200));
}
