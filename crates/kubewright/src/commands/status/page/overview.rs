//! Puts together what the hosts have said. What several of them say alike becomes one entry, with their names in `hosts`.

use std::collections::HashMap;

use serde_json::{Value, json};

use super::HostStatus;

/// The lists of `status` that a host may have been unable to read, and what the page calls them.
const LISTS: [(&str, &str); 4] = [
    ("etcdMembers", "etcd"),
    ("certificates", "certificates"),
    ("operations", "operations"),
    ("drift", "drift"),
];

/// A host's name, and a part of its status.
type Said<'a> = (&'a str, &'a Value);

/// The variables of the template.
pub(super) fn of(hosts: &[HostStatus]) -> Value {
    let all: Vec<Said<'_>> =
        hosts.iter().filter_map(|it| Some((it.name.as_str(), it.status.as_ref().ok()?))).collect();
    let first_with = |pointer: &str| {
        all.iter().map(|(_, it)| *it).find(|it| it.pointer(pointer).is_some_and(|it| !it.is_null()))
    };
    let each = |pointer: &'static str| {
        all.iter().flat_map(move |(host, status)| {
            list(status.pointer(pointer).unwrap_or(&Value::Null)).map(move |it| (*host, it))
        })
    };
    let cluster = first_with("/version").or_else(|| first_with("/server"));

    let complaints: Vec<_> =
        hosts.iter().filter_map(|it| Some((it.name.as_str(), complaint(it.complaint.as_ref()?)))).collect();
    let mut attention =
        merge(each("/attention").chain(complaints.iter().map(|(host, it)| (*host, it))), |it| {
            json!([it["code"], it["message"]])
        });
    attention.sort_by_key(|it| it["severity"] != "error");

    let mut certificates: Vec<_> = each("/certificates/items").collect();
    certificates.sort_by_key(|(_, it)| it["expirationDate"].as_str());
    let mut operations: Vec<_> = each("/operations/items").collect();
    operations.sort_by_key(|(_, it)| it["began"].as_str());
    let backups = all.iter().map(|(host, it)| (*host, &it["backups"])).filter(|(_, it)| !it.is_null());
    let snapshots = all
        .iter()
        .filter_map(|(host, it)| Some(json!({ "host": host, "time": it["newestSnapshot"].as_str()? })));
    json!({
        "asked": all.iter().map(|(host, _)| host).collect::<Vec<_>>(),
        "cluster": cluster,
        "sawControlPlane": all.iter().any(|(_, it)| it["hasControlPlane"] == true),
        "attention": by_code(attention),
        "unknown": unknown(hosts, cluster),
        "members": first_with("/etcdMembers/items").map(|it| &it["etcdMembers"]["items"]),
        "certificates": merge(certificates, |it| json!([it["name"], day(&it["expirationDate"]), it["residualTime"].as_i64() > Some(0), it["problem"]])),
        "backups": merge(backups, Value::clone),
        "snapshots": snapshots.collect::<Vec<_>>(),
        "operations": merge(operations, |it| json!([it["name"], day(&it["began"]), it["version"], it["phases"], it["result"]])),
        "compared": all.iter().filter(|(_, it)| it["drift"]["items"].is_array()).map(|(host, _)| host).collect::<Vec<_>>(),
        "hasBaseline": first_with("/drift").is_some(),
        "drift": merge(each("/drift/items"), Value::clone),
    })
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn day(time: &Value) -> Option<&str> {
    time.as_str()?.split('T').next()
}

fn complaint(state: &str) -> Value {
    let message = format!("a host does not match the cluster file: {state}");
    json!({ "severity": "error", "code": "status.broken", "message": message, "help": "kubewright cluster plan FILE", "seen": [], "consequences": [] })
}

/// Groups items by a key, in the order of the first of each group.
fn groups<T>(items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> Value) -> Vec<Vec<T>> {
    let (mut groups, mut places) = (Vec::<Vec<T>>::new(), HashMap::new());
    for item in items {
        let place = *places.entry(key(&item).to_string()).or_insert(groups.len());
        match groups.get_mut(place) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups
}

/// The first of the objects with the same key stands for them all.
fn merge<'a>(items: impl IntoIterator<Item = Said<'a>>, key: fn(&Value) -> Value) -> Vec<Value> {
    let merged = |group: Vec<Said<'_>>| {
        let mut hosts: Vec<&str> = group.iter().map(|(host, _)| *host).collect();
        hosts.sort_unstable();
        hosts.dedup();
        let mut first = group.first()?.1.as_object()?.clone();
        first.insert("hosts".into(), hosts.into());
        Some(first.into())
    };
    groups(Vec::from_iter(items), |(_, it)| key(it)).into_iter().filter_map(merged).collect()
}

fn by_code(attention: Vec<Value>) -> Vec<Vec<Value>> {
    groups(attention, |it| json!([it["code"], it["severity"]]))
}

/// All that the page would show, if it could have been found out.
fn unknown(hosts: &[HostStatus], cluster: Option<&Value>) -> Vec<Value> {
    let mut found = Vec::new();
    for HostStatus { name, status, .. } in hosts {
        let mut note = |text: String| found.push((name.as_str(), json!({ "text": text })));
        let status = match status {
            Ok(status) => status,
            Err(reason) => {
                note(format!("everything on this host: {reason}"));
                continue;
            }
        };
        // A worker has no kubeconfig for the cluster, and needs none if another host has one.
        let excused =
            status["unreachable"].as_str().filter(|_| status["server"].is_null() && cluster.is_some());
        let unseen = list(&status["unseen"]).filter_map(Value::as_str);
        unseen
            .filter(|it| !excused.is_some_and(|reason| it.ends_with(reason)))
            .for_each(|it| note(it.into()));
        let reasons = LISTS.iter().map(|(field, title)| (*title, &status[field]["unknown"]));
        for (title, reason) in reasons.chain([("backups", &status["backups"]["unreachable"])]) {
            reason.as_str().into_iter().for_each(|reason| note(format!("{title}: {reason}")));
        }
    }
    merge(found.iter().map(|(host, it)| (*host, it)), Value::clone)
}
