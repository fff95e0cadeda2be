//! The CRI-O settings that Kubernetes needs, in a drop-in file.

use std::path::Path;

use cri::CgroupDriver;
use host::Observe;
use toml_edit::{DocumentMut, Item, value};

use super::containerd::{Unfit, inner, parse};
use crate::observed::node_files::CRIO_SETTINGS;

/// The drop-in. CRI-O reads it after those of packages, whose names begin with lower numbers.
pub const CONFIG: &str = "/etc/crio/crio.conf.d/90-kubernetes.conf";
/// CRI-O's main configuration file, and its drop-in directory.
const MAIN: &str = "/etc/crio/crio.conf";
/// The key of the sandbox image.
const SANDBOX: &str = "pause_image";

/// Sets the cgroup driver in the drop-in.
pub fn with_driver(config: &str, driver: CgroupDriver) -> Result<String, Unfit> {
    let mut document = parse(config)?;
    let runtime = inner(inner(document.as_table_mut(), "crio")?, "runtime")?;
    runtime.insert("cgroup_manager", value(driver.name()));
    // `pod` is the only cgroup for conmon that both drivers accept.
    runtime.insert("conmon_cgroup", value("pod"));
    Ok(document.to_string())
}

/// Sets the sandbox image, unless another file does. CRI-O's default follows its own releases, not the node's Kubernetes
/// version.
pub fn with_sandbox(host: &dyn Observe, config: &str, pause: &str) -> Result<String, Unfit> {
    let further = host.list(Path::new(CRIO_SETTINGS)).ok().flatten().unwrap_or_default();
    let further = further.into_iter().map(|name| Path::new(CRIO_SETTINGS).join(name));
    let mut others = further.filter(|path| path != Path::new(CONFIG)).chain([MAIN.into()]);
    if others.any(|path| names_sandbox(host, &path)) {
        return Ok(config.to_owned());
    }
    let mut document = parse(config)?;
    let images = inner(inner(document.as_table_mut(), "crio")?, "image")?;
    images.insert(SANDBOX, value(format!("registry.k8s.io/pause:{pause}")));
    Ok(document.to_string())
}

fn names_sandbox(host: &dyn Observe, path: &Path) -> bool {
    let text = host.read(path).ok().flatten().unwrap_or_default();
    let document: Option<DocumentMut> = host::text::lossy(&text).parse().ok();
    let image = document.as_ref().and_then(|document| document.get("crio")?.get("image")?.get(SANDBOX));
    image.and_then(Item::as_str).is_some_and(|image| !image.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_chosen_image_for_sandboxes_stays() {
        let check = |file: &str, text: &str, expected: &str| {
            let mut host = FakeHost::ready();
            host.file(file, text);
            assert_eq!(with_sandbox(&host, "", "3.10.2").unwrap(), expected, "{text}");
        };
        let own = "[crio.image]\npause_image = \"registry.k8s.io/pause:3.10.2\"\n";
        check(MAIN, "[crio.runtime]\n", own);
        check(MAIN, "[crio.image]\npause_image = \"\"\n", own);
        check(MAIN, "[crio.image]\npause_image = \"example.com/pause:1\"\n", "");
        check(
            "/etc/crio/crio.conf.d/10-crio.conf",
            "[crio.image]\npause_image = \"example.com/pause:1\"\n",
            "",
        );
    }

    #[test]
    fn a_driver_comes_with_the_cgroup_that_it_needs() {
        let expected = "[crio.runtime]\ncgroup_manager = \"cgroupfs\"\nconmon_cgroup = \"pod\"\n";
        assert_eq!(with_driver("", CgroupDriver::Cgroupfs).unwrap(), expected);
        let systemd = with_driver(&format!("# ours\n{expected}"), CgroupDriver::Systemd).unwrap();
        assert_eq!(systemd, format!("# ours\n{}", expected.replace("cgroupfs", "systemd")));
        assert_eq!(with_driver("crio = 1\n", CgroupDriver::Systemd), Err(Unfit::Shape("crio")));
    }
}
