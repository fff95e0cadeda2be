//! Records the versions of all programs and images that affect the measurements.

use std::path::Path;
use std::process::Command;

use dev::components::ComponentSet;

use super::Programs;
use super::pairs::Arm;

/// Returns the name and version of each.
pub fn observe(set: &ComponentSet, programs: &Programs) -> Vec<(&'static str, String)> {
    let version = |program: &Path, arguments: &[&str]| {
        let output = Command::new(program).args(arguments).output().ok();
        let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
        first_line(text.as_deref())
    };
    let images: Vec<_> = set.images.iter().map(|image| short_name(&image.reference)).collect();
    vec![
        ("kubeadm", version(programs.of(Arm::Reference), &["version", "-o", "short"])),
        ("Kubewright", version(programs.of(Arm::Ours), &["version", "-o", "short"])),
        ("kubelet", version(&set.kubelet, &["--version"])),
        ("containerd", without_package(&version(&set.containerd, &["--version"]))),
        ("runc", version(&set.runc, &["--version"])),
        ("images", images.join(", ")),
    ]
}

fn first_line(text: Option<&str>) -> String {
    text.and_then(|text| text.lines().next()).unwrap_or("unknown").trim().to_owned()
}

/// Removes the package path from containerd's version, `containerd github.com/containerd/containerd/v2 v2.4.2 …`.
fn without_package(text: &str) -> String {
    text.split_ascii_whitespace().filter(|word| !word.contains('/')).collect::<Vec<_>>().join(" ")
}

fn short_name(reference: &str) -> &str {
    reference.split_once('/').map_or(reference, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_and_images_are_short() {
        assert_eq!(
            without_package("containerd github.com/containerd/containerd/v2 v2.4.2"),
            "containerd v2.4.2"
        );
        assert_eq!(short_name("registry.k8s.io/coredns/coredns:v1.14.6"), "coredns/coredns:v1.14.6");
        assert_eq!(first_line(Some("runc version 1.5.2\ncommit: x\n")), "runc version 1.5.2");
        assert_eq!(first_line(None), "unknown");
    }
}
