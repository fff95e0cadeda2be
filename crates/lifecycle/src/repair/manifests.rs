//! Brings back a manifest with its edits, and checks it against etcd's data.

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::ca_rotation::SIGNER_FILE;
use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use host::ShellWord;
use kubeadm::observed::etcd::access;
use kubeadm::observed::etcd::member_data::MemberDataError;
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::{Feature, SERVER_TIMEOUT};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::manifest_origin::{ManifestBase, ManifestUpdate};
use super::needs::Damage;
use super::plan::{Gap, Obstacle, Recovered, RestoredFile};
use super::planner::Planner;
use super::sources::FileSource;

/// The arguments of etcd that no other member shares.
const MEMBER_ARGUMENTS: [&str; 3] = ["name", "initial-cluster", "initial-cluster-state"];
const REJOIN: &str =
    "if other control-plane nodes work, run `kubewright reset` here, and join this node again";

impl Planner<'_> {
    /// Brings the base of a manifest up to date, and fits it to etcd's data.
    pub(super) fn manifest(&self, component: Component, damage: Damage) -> Result<Recovered, Obstacle> {
        let (base, original) = self.manifest_base(component)?;
        let mut origin =
            format!("from {}", base.source().map_or("the cluster's configuration", |it| &it.name));
        let mut manifest = original.clone();
        let doubt = match self.manifest_update(component, base, damage) {
            ManifestUpdate::LastPod(pod) => {
                manifest = as_last_run(&original, &pod, base.is_file());
                if manifest.pod() != original.pod() {
                    origin += " and the Pod that ran last";
                }
                (!base.is_file()).then_some(
                    "further containers, and edits of fields such as securityContext, are not known",
                )
            }
            ManifestUpdate::Current => None,
            ManifestUpdate::Arguments => {
                let configured = self.adopt_configured_arguments(&mut manifest);
                if !configured.is_empty() {
                    origin += &format!(", with {} of the cluster's configuration", configured.join(", "));
                }
                let adopted =
                    if base.is_file() { Vec::new() } else { self.adopt_shared_arguments(&mut manifest) };
                if !adopted.is_empty() {
                    origin += &format!(", with {} of the other nodes", adopted.join(", "));
                }
                Some(match base {
                    ManifestBase::File(_) | ManifestBase::Noted(_) => "later manual edits are not known",
                    ManifestBase::Configuration => "manual edits and patches are not known",
                })
            }
        };
        let mut doubt = doubt.map(String::from);
        match component {
            Component::Etcd => origin += &self.fit_to_member_data(&mut manifest, base.source())?,
            Component::KubeApiServer => {
                self.fit_to_stored_values(&mut manifest)?;
                if self.evidence.needed_keys.is_none() && manifest.argument(ENCRYPTION_ARGUMENT).is_none() {
                    doubt = doubt.map(|doubt| {
                        format!("{doubt}; etcd cannot be read, and this manifest reads no encrypted Secrets")
                    });
                }
            }
            Component::KubeControllerManager | Component::KubeScheduler => {}
        }
        let unchanged = base
            .source()
            .filter(|_| manifest.pod() == original.pod())
            .and_then(|source| source.files.get(std::path::Path::new(&component.manifest())));
        let (content, mode) = unchanged.map_or_else(
            || (yaml::to_string(manifest.pod()).into_bytes(), 0o600),
            |file| (file.content.expose().clone(), file.mode),
        );
        Ok(Recovered { doubt, ..Recovered::new(content, mode, origin) })
    }

    pub(super) fn rendered_manifest(&self, component: Component) -> Result<Manifest, Obstacle> {
        if let (Component::Etcd, Some(Err(error))) = (component, &self.evidence.data) {
            return Err(without_data(error));
        }
        let rendered = self.rendered()?.manifests.into_iter().find(|it| it.component() == component);
        match (rendered, &self.endpoint) {
            (None, _) => Err(Obstacle::no_source("the cluster's configuration has no local etcd", &[])),
            (Some(_), None) => {
                Err(Obstacle::no_source("the former address of this node's API server is unknown", &[]))
            }
            (Some(manifest), Some(_)) => Ok(manifest),
        }
    }

    /// Takes the arguments that the configuration or a rotation of CAs has brought since a copy was made, and returns them.
    fn adopt_configured_arguments(&self, manifest: &mut Manifest) -> Vec<String> {
        let Ok(rendered) = self.rendered_manifest(manifest.component()) else { return Vec::new() };
        let mut adopted = Vec::new();
        for (name, value) in rendered.arguments() {
            let is_of_rotation = |value: &str| value.ends_with(SIGNER_FILE);
            if manifest.argument(name).is_none_or(|own| is_of_rotation(own) != is_of_rotation(value)) {
                manifest.set(name, &rendered.values(name));
                manifest.mount_like(&rendered, value);
                adopted.push(format!("--{name}"));
            }
        }
        adopted
    }

    /// Takes the arguments that all other nodes of the same version have alike, and returns those that change the manifest.
    fn adopt_shared_arguments(&self, manifest: &mut Manifest) -> Vec<String> {
        let (component, records) = (manifest.component(), &self.evidence.records);
        let Some(own) = &self.endpoint else { return Vec::new() };
        let running = records.pods(component).filter_map(|(node, pod)| Some((records.endpoint(node)?, pod)));
        let of_source = |source: &&FileSource| Some((source.endpoint()?, source.manifest(component)?));
        let mut others: Vec<_> = running.filter(|(endpoint, _)| endpoint != own).collect();
        if others.is_empty() {
            others.extend(self.sources.iter().filter(|source| !self.is_own(source)).find_map(of_source));
        }
        let here = |(endpoint, pod): &(cluster::api::internal::ApiEndpoint, Manifest)| {
            Manifest::parse(
                &AddressMoves::between(&endpoint.advertise_address, &own.advertise_address)
                    .apply(&yaml::to_string(pod.pod())),
                component,
            )
        };
        let others: Vec<Manifest> =
            others.iter().filter(|(_, pod)| pod.image() == manifest.image()).filter_map(here).collect();
        let Some(first) = others.first() else { return Vec::new() };
        let mut adopted = Vec::new();
        for (name, _) in first.arguments() {
            let values = first.values(name);
            let is_own = MEMBER_ARGUMENTS.contains(&name) || name == "secure-port";
            if !is_own
                && manifest.values(name) != values
                && others.iter().all(|other| other.values(name) == values)
            {
                manifest.set(name, &values);
                values.iter().for_each(|path| manifest.mount_like(first, path));
                adopted.push(format!("--{name}"));
            }
        }
        adopted
    }

    /// Lets etcd start on its data, as the member that it was. Returns the words that say where that is.
    fn fit_to_member_data(
        &self,
        manifest: &mut Manifest,
        source: Option<&FileSource>,
    ) -> Result<String, Obstacle> {
        let data = self
            .evidence
            .data
            .as_ref()
            .unwrap_or(&Err(MemberDataError::NotFound))
            .as_ref()
            .map_err(without_data)?;
        let real = |path: &std::path::Path| self.host().canonical(path).unwrap_or_default();
        if manifest.file("data-dir").is_none_or(|directory| real(&directory) != real(&data.directory)) {
            if !self.evidence.is_data_named && data.is_older_than(source.and_then(|source| source.time)) {
                return Err(without_data(&MemberDataError::Doubtful(vec![data.directory.clone()])));
            }
            let inside = manifest.argument("data-dir").unwrap_or_default();
            let volume = manifest
                .mount_of(inside)
                .filter(|(mount, _)| mount["mountPath"] == inside)
                .map(|(_, volume)| volume["name"].clone());
            let mut pod = manifest.pod().clone();
            let mut volumes = pod["spec"]["volumes"].as_array_mut().into_iter().flatten();
            let reason =
                || format!("its copy does not mount {}, where the data is", data.directory.display());
            let volume = volumes
                .find(|it| Some(&it["name"]) == volume.as_ref())
                .ok_or_else(|| Obstacle::no_source(&reason(), &[]))?;
            volume["hostPath"]["path"] = json!(data.directory);
            *manifest = Manifest::of(pod, Component::Etcd);
        }
        if let Some(member) = self.own_member().filter(|_| source.is_none()) {
            manifest.set("name", &[&member.name]);
            if data.members.len() > 1
                && manifest.argument("initial-cluster").is_some_and(|list| !list.contains(','))
            {
                let peers = data
                    .members
                    .iter()
                    .flat_map(|it| it.peer_urls.iter().map(|url| format!("{}={url}", it.name)));
                manifest.set("initial-cluster", &[&Vec::from_iter(peers).join(",")]);
                manifest.set("initial-cluster-state", &["existing"]);
            }
        }
        let written =
            data.written.map(|time| time.strftime(", last written at %Y-%m-%dT%H:%M:%SZ").to_string());
        Ok(format!(", for the data in {}{}", data.directory.display(), written.unwrap_or_default()))
    }

    /// Lets the API server find the values in etcd, and decrypt them.
    fn fit_to_stored_values(&self, manifest: &mut Manifest) -> Result<(), Obstacle> {
        if let Some(prefix) = self
            .evidence
            .member_data()
            .and_then(|data| data.contents.prefix())
            .filter(|it| *it != manifest.etcd_prefix())
        {
            manifest.set("etcd-prefix", &[prefix]);
        }
        let needed = &self.evidence.needed_keys;
        if manifest.argument(ENCRYPTION_ARGUMENT).is_some()
            || needed.as_ref().is_some_and(|keys| keys.is_empty())
        {
            return Ok(());
        }
        match (
            Feature::Encryption.keys_in(self.context, &self.shape.layout.certificates).first(),
            needed.iter().flatten().next(),
        ) {
            (Some(own), _) => manifest.set(ENCRYPTION_ARGUMENT, &[&own.to_string_lossy()]),
            (None, Some((key, _))) => {
                let reason = format!(
                    "etcd has values that are encrypted with {key}, and nothing says which file has that key"
                );
                return Err(Obstacle::no_source(&reason, &[]));
            }
            (None, None) => {}
        }
        Ok(())
    }

    /// A member that the others have removed must not start again, and its API server would have no etcd.
    pub(super) async fn withhold_manifests_of_removed_member(&mut self) {
        let is_manifest = |file: &RestoredFile| file.lost.path.starts_with(MANIFESTS_DIR);
        let Some(data) = self.evidence.member_data().filter(|_| self.plan.files.iter().any(is_manifest))
        else {
            return;
        };
        if let Some(own) = self.own_member() {
            let others = data
                .members
                .iter()
                .filter(|member| member.id != own.id)
                .flat_map(|member| member.client_urls.clone());
            let others: Vec<String> = others.collect();
            if others.is_empty() {
                return;
            }
            let asked = async { access::client(self.host()).ok()?.at(&others).known_members().await.ok() };
            match timeout(SERVER_TIMEOUT, asked).await.ok().flatten() {
                Some(members) if members.iter().all(|member| member.id != own.id) => {}
                Some(_) => return,
                None => return self.plan.remarks.push("no other etcd member responds, so it is not known whether this one still belongs to them".into()),
            }
        }
        let obstacle =
            Obstacle::Refused { reason: "this node is no longer an etcd member".into(), help: REJOIN.into() };
        for file in self.plan.files.extract_if(.., |file| is_manifest(file)) {
            self.plan.gaps.push(Gap { lost: file.lost, obstacle: obstacle.clone() });
        }
    }
}

pub(super) fn without_data(error: &MemberDataError) -> Obstacle {
    let help = match error {
        MemberDataError::NotFound => format!(
            "if the data is on a disk that is not mounted, mount it. If it is somewhere else: kubewright doctor --fix --etcd-data-dir DIRECTORY. \
             If it is lost: {REJOIN}; or else restore a backup"
        ),
        MemberDataError::Doubtful(all) => {
            let choices = all
                .iter()
                .map(|it| format!("\n  kubewright doctor --fix --etcd-data-dir {}", ShellWord::of(it)));
            format!(
                "if the data is on a disk that is not mounted, mount it. Otherwise name the directory that etcd has used last:{}",
                choices.collect::<String>()
            )
        }
    };
    Obstacle::Refused { reason: error.to_string(), help }
}

/// Gives a manifest the image, arguments, variables, probes and volumes of a Pod. What is the same keeps its spelling.
fn as_last_run(base: &Manifest, pod: &Manifest, keeps_resources: bool) -> Manifest {
    let (mut merged, container) = (base.pod().clone(), pod.container());
    merge_list(&mut merged["spec"], &pod.pod()["spec"], "volumes");
    let Some(own) = base.component().container_in(base.pod()).and_then(|place| merged.pointer_mut(&place))
    else {
        return base.clone();
    };
    own["image"] = container["image"].clone();
    merge_list(own, container, "env");
    merge_list(own, container, "volumeMounts");
    for field in ["livenessProbe", "readinessProbe", "startupProbe", "ports"] {
        if without_defaults(&container[field]) != without_defaults(&own[field])
            && let Some(fields) = own.as_object_mut()
        {
            fields.insert(field.into(), container[field].clone());
            fields.retain(|_, value| !value.is_null());
        }
    }
    // The API server spells quantities in its own way.
    if !keeps_resources && container["resources"].as_object().is_some_and(|it| !it.is_empty()) {
        own["resources"] = container["resources"].clone();
    }
    if base.arguments() != pod.arguments() {
        merge_list(own, container, "command");
        merge_list(own, container, "args");
    }
    Manifest::of(merged, base.component())
}

/// A probe or a list of ports without what the API server adds, so that those of a Pod and of its manifest are equal.
fn without_defaults(value: &Value) -> Value {
    let defaults = json!({
        "initialDelaySeconds": 0, "timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3,
        "scheme": "HTTP", "protocol": "TCP", "hostPort": value["containerPort"],
    });
    match value {
        Value::Array(items) => items.iter().map(without_defaults).collect(),
        Value::Object(fields) => {
            let own = fields.iter().filter(|(name, value)| defaults[name.as_str()] != **value);
            own.map(|(name, value)| (name.clone(), without_defaults(value))).collect()
        }
        other => other.clone(),
    }
}

/// Replaces a list with that of the Pod. The Pod may lack fields of an item, and has defaults that a manifest leaves out.
fn merge_list(own: &mut Value, pod: &Value, field: &str) {
    let (known, wanted) =
        (own[field].as_array().cloned().unwrap_or_default(), pod[field].as_array().into_iter().flatten());
    let merged: Vec<Value> =
        wanted.map(|item| known.iter().find(|it| has_fields_of(it, item)).unwrap_or(item).clone()).collect();
    if merged != known
        && let Some(fields) = own.as_object_mut()
    {
        fields.insert(field.into(), merged.into());
        fields.retain(|name, value| name != field || *value != json!([]));
    }
}

fn has_fields_of(whole: &Value, part: &Value) -> bool {
    match part {
        Value::Object(fields) => fields.iter().all(|(name, value)| has_fields_of(&whole[name], value)),
        _ => whole == part || (whole.is_null() && (*part == "" || *part == false)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scheduler(argument: &str, volumes: Value) -> Manifest {
        let container = json!({ "name": "kube-scheduler", "image": "scheduler:v1.37.0", "command": ["kube-scheduler", argument] });
        Manifest::of(
            json!({ "spec": { "containers": [container], "volumes": volumes } }),
            Component::KubeScheduler,
        )
    }

    #[test]
    fn the_pod_that_ran_last_changes_only_what_differs() {
        let base = scheduler(
            "--v=1",
            json!([{ "name": "a", "hostPath": { "path": "/a" } }, { "name": "b", "emptyDir": {} }]),
        );
        let same = scheduler(
            "--v=1",
            json!([{ "name": "a", "hostPath": { "path": "/a", "type": "" } }, { "name": "b" }]),
        );
        assert_eq!(as_last_run(&base, &same, true).pod(), base.pod());
        let edited = scheduler("--v=5", json!([{ "name": "a", "hostPath": { "path": "/moved" } }]));
        assert_eq!(as_last_run(&base, &edited, true).pod(), edited.pod());
    }

    #[test]
    fn a_probe_is_replaced_only_if_it_differs_in_more_than_defaults() {
        let with_probe = |probe: Value| {
            let mut pod = scheduler("--v=1", json!([])).pod().clone();
            pod["spec"]["containers"][0]["livenessProbe"] = probe;
            Manifest::of(pod, Component::KubeScheduler)
        };
        let base = with_probe(json!({ "httpGet": { "port": 1 } }));
        let same = with_probe(json!({ "httpGet": { "port": 1, "scheme": "HTTP" }, "periodSeconds": 10 }));
        assert_eq!(as_last_run(&base, &same, true).pod(), base.pod());
        let longer = with_probe(json!({ "httpGet": { "port": 1, "httpHeaders": [{ "name": "a" }] } }));
        for edited in
            [longer, with_probe(json!({ "tcpSocket": { "port": 1 } })), scheduler("--v=1", json!([]))]
        {
            assert_eq!(as_last_run(&base, &edited, true).pod(), edited.pod());
        }
    }
}
