//! `doctor report`: an archive for a bug report, with what an outsider needs to understand a fault, and no secrets.
//!
//! Only the files and logs listed here are included, and secrets are removed from them ([`kubeadm::secrets`]).

use std::path::Path;

use cluster::artifacts::layout::{
    CNI_CONFIG_DIR, ETCD_DATA_DIR, KUBELET_CONFIG, KUBELET_DIR, KUBELET_FLAGS_ENV,
};
use cluster::artifacts::static_pod::Component;
use flate2::Compression;
use flate2::write::GzEncoder;
use host::files::FileSpec;
use host::service::Query;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::observed::evidence;
use kubeadm::secrets::{self, Cover};

/// Configuration files, which are filtered setting by setting.
const FILES: [&str; 5] =
    [KUBELET_CONFIG, KUBELET_FLAGS_ENV, "/etc/default/kubelet", "/etc/sysconfig/kubelet", "/etc/os-release"];
/// The services whose logs are included.
const SERVICES: [&str; 2] = ["kubelet", "containerd"];
const README: &str = "Made by `kubewright doctor report`.

diagnosis.json     what `kubewright doctor` has found
machine.txt        kernel, memory, free space
files/             manifests and settings of this node
logs/              the last lines of the kubelet, the container runtime and the control plane

Values of environment variables, passwords, tokens and keys were left out, and so were settings that Kubewright does not know.
Certificates, kubeconfig files, Secrets and the configuration of the container runtime, which may have passwords of registries, were
not looked at. Please look through the files before you show them to others.
";

/// Writes the archive, and returns the names of the files in it.
pub fn write(context: Context<'_>, path: &Path, diagnosis: &str) -> Result<Vec<String>, HostError> {
    let mut files = vec![("README".to_owned(), README.to_owned())];
    files.push(("diagnosis.json".into(), secrets::text(diagnosis)));
    files.extend(gather(context.host));
    let failed = |source| HostError::file("write", path, source);
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    let time = u64::try_from(context.clock.now().as_second()).unwrap_or_default();
    for (name, text) in &files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(time);
        let name = format!("kubewright-report/{name}");
        archive.append_data(&mut header, name, text.as_bytes()).map_err(failed)?;
    }
    let bytes = archive.into_inner().and_then(GzEncoder::finish).map_err(failed)?;
    context.host.write_file(&FileSpec::new(path, 0o600, &bytes))?;
    Ok(files.into_iter().map(|(name, _)| name).collect())
}

fn gather(host: &dyn Observe) -> Vec<(String, String)> {
    let read = |path: &str| {
        let bytes = host.read(Path::new(path)).ok()??;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    };
    let manifests = Component::ALL.map(Component::manifest);
    let networks = host.list(Path::new(CNI_CONFIG_DIR)).ok().flatten().unwrap_or_default();
    let networks = networks.iter().map(|name| format!("{CNI_CONFIG_DIR}/{}", name.to_string_lossy()));
    let paths = FILES.map(str::to_owned).into_iter().chain(manifests).chain(networks);
    let settings = paths.filter_map(|path| {
        let text = read(&path)?;
        let is_shown = !secrets::is_kubeconfig(&text);
        is_shown
            .then(|| (format!("files{path}"), yaml::to_string(&secrets::file(&path, &text, Cover::Remark))))
    });
    let services = SERVICES.iter().filter_map(|service| {
        let journal = host.query(Query::Journal(service)).ok()?.stdout;
        Some((format!("logs/{service}.log"), secrets::text(&journal)))
    });
    let components = Component::ALL.iter().filter_map(|component| {
        let log = evidence::last_log(host, component.name())?;
        Some((format!("logs/{}.log", component.name()), secrets::text(&log.text)))
    });
    let mut files = vec![("machine.txt".to_owned(), machine(host))];
    files.extend(settings.chain(services).chain(components));
    files
}

fn machine(host: &dyn Observe) -> String {
    let mut text = match host.facts() {
        Ok(facts) => format!(
            "kernel {}\nprocessors {}\nmemory {} MiB\n",
            facts.kernel_release.trim(),
            facts.processors,
            facts.memory >> 20
        ),
        Err(e) => format!("{e}\n"),
    };
    for directory in ["/", ETCD_DATA_DIR, KUBELET_DIR, "/var/lib/containerd"] {
        if let Ok(free) = host.free_space(Path::new(directory)) {
            text.push_str(&format!("free in {directory} {} MiB\n", free >> 20));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::read::GzDecoder;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::{FakeHost, output};
    use kubeadm::testbed::planted_secrets::{assert_hidden, planted};

    use super::*;

    #[test]
    fn no_report_shows_a_secret() {
        const LOG: &str = "/var/log/pods/kube-system_etcd-vm_1/etcd/0.log";
        for (text, secret) in planted() {
            let mut machine = FakeHost::ready();
            let container = |command: &str, value: &str| serde_json::json!({ "name": "a", "command": [command, value], "env": [{ "name": "A", "value": value }] });
            // A line of a token file, which begins with the secret, never appears as an argument.
            let argument = if text.starts_with(&secret) { "--v=2" } else { &text };
            let pod = serde_json::json!({
                "kind": "Pod",
                "metadata": { "annotations": { "a": text } },
                "spec": { "containers": [container("kube-apiserver", argument), container("/bin/x", &secret)] },
            });
            let logged: String =
                text.lines().map(|line| format!("2026-12-17T10:00:00Z stderr F {line}\n")).collect();
            machine
                .file(&Component::Etcd.manifest(), pod.to_string())
                .file(&Component::KubeScheduler.manifest(), &text)
                .file("/etc/cni/net.d/10-a.conflist", &text)
                .file(LOG, logged)
                .says("Journal(\"kubelet\")", output(true, &text));
            for path in FILES {
                machine.file(path, &text);
            }
            let path = Path::new("/root/report.tar.gz");
            let testbed = Testbed::new(machine);
            let (files, host) = testbed.run(async |context| write(context, path, &text).unwrap());
            // The count varies, because files that are kubeconfigs are left out entirely.
            assert!(files.len() > 6, "{files:?}");
            let (archive, mut shown) = (host.read(path).unwrap().unwrap(), String::new());
            GzDecoder::new(&*archive).read_to_string(&mut shown).unwrap();
            assert_hidden(&shown, &text, &secret);
        }
    }
}
