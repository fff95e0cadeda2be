//! The programs and images of other projects that nodes get: the pinned versions, and where they are published.

/// Rows of project, version, architecture and SHA-256. Comments name the sources of the digests.
pub const TABLE: &str = include_str!("../data/pins.tsv");

/// The architecture of files for Windows.
pub const WINDOWS: &str = "windows-amd64";

/// Each project's repository on GitHub, and the names of its files for Linux and for Windows.
const FILES: [(&str, &str, &str, &str); 6] = [
    (
        "containerd",
        "containerd/containerd",
        // The static build starts on any distribution.
        "containerd-static-{version}-linux-{architecture}.tar.gz",
        "containerd-{version}-{architecture}.tar.gz",
    ),
    ("runc", "opencontainers/runc", "runc.{architecture}", ""),
    (
        "cni-plugins",
        "containernetworking/plugins",
        "cni-plugins-linux-{architecture}-v{version}.tgz",
        "cni-plugins-{architecture}-v{version}.tgz",
    ),
    ("crictl", "kubernetes-sigs/cri-tools", "crictl-v{version}-linux-{architecture}.tar.gz", ""),
    ("flanneld", "flannel-io/flannel", "", "flanneld.exe"),
    ("flannel", "flannel-io/cni-plugin", "", "flannel-amd64.exe"),
];

/// Project, version and architecture of each row of [`TABLE`].
pub fn rows() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    TABLE.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let mut fields = line.split('\t');
        Some((fields.next()?, fields.next()?, fields.next()?))
    })
}

/// The pinned version of a project for nodes with Linux; empty for an unknown project.
pub fn version(project: &str) -> &'static str {
    let row = rows().find(|(name, _, architecture)| *name == project && *architecture != WINDOWS);
    row.map_or("", |(_, version, _)| version)
}

/// Where a project publishes a version for an architecture. `None` if it has no such file.
pub fn url(project: &str, version: &str, architecture: &str) -> Option<String> {
    let (_, repository, linux, windows) = FILES.iter().find(|(name, ..)| *name == project)?;
    let file = if architecture == WINDOWS { windows } else { linux };
    let file = file.replace("{version}", version).replace("{architecture}", architecture);
    (!file.is_empty()).then(|| format!("https://github.com/{repository}/releases/download/v{version}/{file}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_linux_nodes_get_one_version_and_every_program_has_an_address() {
        for (project, pinned, architecture) in rows().filter(|(.., architecture)| *architecture != "any") {
            assert!(architecture == WINDOWS || pinned == version(project), "{project} {architecture}");
            assert!(url(project, pinned, architecture).is_some(), "{project} {architecture}");
        }
        let runc = "https://github.com/opencontainers/runc/releases/download/v1.2.3/runc.arm64";
        assert_eq!(url("runc", "1.2.3", "arm64").as_deref(), Some(runc));
        assert_eq!(url("runc", "1.2.3", WINDOWS), None);
    }
}
