//! Plain Debian machines that can download a release of the program from where the examples expect it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use dev::cluster::kubeadm_config::PATH;
use dev::components::{ComponentSet, Image};
use dev::machine::{Claim, Lab, Machine};

use crate::commands::build::Target;
use crate::commands::packages::{VERSION, answer};
use crate::error::Error;
use crate::fixture::{Temporary, ensure_bundle, init_config, plain_machines, step};
use crate::progress::Progress;

const CLUSTER: &str = "examples";
pub const STEP_TIMEOUT: Duration = Duration::from_secs(600);

/// Each machine has a local bundle instead of the projects' download servers.
pub const PREPARE: &str = "--bundle /root/node.bundle";
/// Ignores what this machine's kernel lacks. The kubelets are configured for that.
pub const JOIN: &str = "--ignore-preflight-errors SystemVerification";

/// Installs with apt, because dpkg alone does not order packages by their dependencies.
const INSTALL: &str = "export DEBIAN_FRONTEND=noninteractive; \
    apt-get install --assume-yes --quiet --no-install-recommends /srv/packages/*.deb";

/// Simulates the download site of the archive, for the local machine only.
const SITE: &str = r#"set -eu
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=files.example.com \
    -addext subjectAltName=DNS:files.example.com -keyout /srv/key.pem -out /usr/local/share/ca-certificates/site.crt 2>/dev/null
update-ca-certificates >/dev/null 2>&1
echo '127.0.0.1 files.example.com' >>/etc/hosts
systemd-run --quiet --unit site --working-directory /srv/site python3 /srv/site.py
until curl --silent --output /dev/null https://files.example.com; do sleep 0.2; done"#;
const SERVER: &str = r#"import http.server, ssl
server = http.server.HTTPServer(("127.0.0.1", 443), http.server.SimpleHTTPRequestHandler)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/usr/local/share/ca-certificates/site.crt", "/srv/key.pem")
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"#;

/// The setup that all examples share.
pub struct Stage<'a> {
    lab: &'a Lab,
    set: &'a ComponentSet,
    progress: &'a Progress,
    /// The packages of cloud-init and its dependencies. They include Python, which Ansible needs.
    packages: PathBuf,
    /// A directory for files that are deleted at the end.
    pub work: PathBuf,
    bundle: PathBuf,
    /// The release archive for these machines.
    pub archive: PathBuf,
    /// The values that users have to set in the user data: the archive's URL and its digest.
    pub download: [(&'static str, String); 2],
}

impl<'a> Stage<'a> {
    /// Creates a release archive of the program, and a bundle that includes the images of the Pod network.
    pub fn set(
        lab: &'a Lab,
        set: &'a ComponentSet,
        images: &[Image],
        program: &Path,
        progress: &'a Progress,
    ) -> Result<Self, Error> {
        let work = lab.dirs().state.join("examples");
        let failed = |source| Error::File { path: work.clone(), source };
        if work.exists() {
            fs::remove_dir_all(&work).map_err(failed)?;
        }
        let processor = Target::of_this_machine().map_or("", |target| target.processor);
        let release = format!("kubewright-v{VERSION}-linux-{processor}");
        let (contents, folder) = (work.join("contents"), work.join(&release));
        fs::create_dir_all(&contents).and_then(|()| fs::create_dir_all(&folder)).map_err(failed)?;
        fs::copy(program, folder.join("kubewright")).map_err(failed)?;
        let (bundle, archive) = (work.join("node.bundle"), work.join(format!("{release}.tar.gz")));
        answer(
            Command::new("tar")
                .args(["--create", "--use-compress-program", "gzip -1", "--file"])
                .arg(&archive)
                .arg("--directory")
                .arg(&work)
                .arg(&release),
        )?;
        let plain = ensure_bundle(program, &set.version, &[])?;
        answer(
            Command::new("tar").arg("--extract").arg("--file").arg(plain).arg("--directory").arg(&contents),
        )?;
        for image in images {
            let path = contents.join("images").join(format!("{}.tar", image.reference.replace(':', "/")));
            fs::create_dir_all(path.parent().unwrap_or(&contents)).map_err(failed)?;
            fs::copy(&image.archive, path).map_err(failed)?;
        }
        let source = format!("dir:{}", contents.display());
        let mut create = Command::new(program);
        create.args([
            "bundle",
            "create",
            "--kubernetes-version",
            &set.version,
            "--source",
            &source,
            "--output",
        ]);
        answer(create.arg(&bundle))?;
        fs::remove_dir_all(&contents).map_err(failed)?;
        let packages = work.join("packages");
        fs::create_dir_all(packages.join("partial")).map_err(failed)?;
        // Give apt the machines' package status, so that it downloads what they lack.
        let status = format!("Dir::State::status={}/var/lib/dpkg/status", set.rootfs.display());
        let archives = format!("Dir::Cache::archives={}/", packages.display());
        let mut apt = Command::new("apt-get");
        apt.args(["install", "--download-only", "--assume-yes", "--no-install-recommends", "--quiet"]);
        answer(apt.args(["-o", &status, "-o", &archives, "cloud-init"]))?;
        let digest = answer(Command::new("sha256sum").arg(&archive))?;
        let digest = digest.split(' ').next().unwrap_or_default().to_owned();
        let url = format!("https://files.example.com/{release}.tar.gz");
        let download = [("url", url), ("sha256", digest)];
        Ok(Self { lab, set, progress, packages, work, bundle, archive, download })
    }

    /// Boots two machines, the first of which has a configuration for `init`.
    pub fn boot(&self) -> Result<(Temporary<Claim<'a>>, Vec<Machine>), Error> {
        let (claim, machines) =
            plain_machines(self.lab, &self.set.rootfs, &CLUSTER.parse()?, &["first", "second"])?;
        let archive = self.archive.file_name().unwrap_or_default().to_string_lossy();
        let place = format!("/srv/site/{archive}");
        for machine in &machines {
            machine.copy_in(&self.bundle, "/root/node.bundle", 0o600)?;
            machine.copy_in(&self.archive, &place, 0o644)?;
            machine.send(&self.packages, "/srv/packages")?;
            self.step(machine, "cloud-init is installed", INSTALL)?;
            machine.write_file("/srv/site.py", SERVER.as_bytes(), 0o644)?;
            machine.command(&["sh", "-c", SITE]).succeed()?;
        }
        if let Some(first) = machines.first() {
            let config = init_config(self.lab, first, &self.set.version)?;
            let config: String = config
                .lines()
                // The program chooses a range for the network that it installs.
                .filter(|line| !line.trim_start().starts_with("podSubnet:"))
                .map(|line| format!("{line}\n"))
                .collect();
            first.write_file(PATH, config.as_bytes(), 0o600)?;
        }
        Ok((claim, machines))
    }

    /// Fills in the download's URL and digest in the user data.
    pub fn complete(&self, user_data: &str) -> String {
        let set = |text: String, (name, value): &(&str, String)| {
            text.replace(&format!("{name}=''"), &format!("{name}='{value}'"))
        };
        self.download.iter().fold(user_data.to_owned(), set)
    }

    /// The flags that `init` needs on these machines.
    pub fn init() -> String {
        format!("--config {PATH}")
    }

    /// Runs a script on a machine.
    pub fn step(&self, machine: &Machine, what: &str, script: &str) -> Result<String, Error> {
        step(self.progress, machine, what, script)
    }

    pub fn tell(&self, line: &str) {
        self.progress.tell(line);
    }

    /// Waits until both machines are nodes whose Pods reach each other.
    pub fn finish(&self, first: &Machine) -> Result<(), Error> {
        const WORKS: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
            kubectl wait --for=create node/second --timeout=60s && kubewright network status --wait 5m";
        self.step(first, "both nodes are Ready and have a network", WORKS).map(drop)
    }

    pub fn clear(self) -> Result<(), Error> {
        fs::remove_dir_all(&self.work).map_err(|source| Error::File { path: self.work, source })
    }
}
