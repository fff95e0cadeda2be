//! The images that upstream's conformance tests run in Pods.
//!
//! They are assembled from shared parts. The tests of the release list the required tags.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::super::ComponentsError;
use super::super::cache::{Cache, Entry, Key};
use super::super::files;
use super::super::rootfs::Debian;
use super::super::workspace::answer;
use super::layer::{PROGRAM, Tree};
use super::layout::{self, Packed, Process};
use super::tools::{self, Tools};

/// The Debian tree from which the images take their tools.
pub const DEBIAN: Debian = Debian {
    further: &["bind9-dnsutils", "bind9-host", "busybox", "iperf", "netcat-openbsd", "nginx"],
    ..Debian::USUAL
};

/// The registry path of the official test images.
const REGISTRY: &str = "registry.k8s.io/e2e-test-images/";
/// Images that nodes already have, and that tests also use.
const OF_NODES: [&str; 2] = ["registry.k8s.io/etcd:", "registry.k8s.io/pause:"];

/// Increase this when the same inputs should produce a different archive.
const REVISION: &str = "2";

/// The programs that are compiled for images, each with its directory.
pub struct Compiled {
    pub agnhost: PathBuf,
    pub others: PathBuf,
}

/// The images, all in one archive.
#[derive(Clone, Debug)]
pub struct TestImages {
    /// For `ctr images import`.
    pub archive: PathBuf,
    /// A file with one line for each image that the tests need: those in the archive, and some that nodes already have.
    pub list: PathBuf,
}

/// A part of images, which becomes a layer.
#[derive(Debug)]
struct Part {
    name: &'static str,
    tools: Option<Tools>,
    /// Whether to add a link for every busybox applet.
    has_applets: bool,
    program: Option<Program>,
    texts: &'static [(&'static str, &'static str)],
    /// Files of Kubernetes' own sources, and their paths in the image.
    published: &'static [(&'static str, &'static str)],
    links: &'static [(&'static str, &'static str)],
    directories: &'static [&'static str],
}

/// A program that is compiled for images.
#[derive(Clone, Copy, Debug)]
enum Program {
    Agnhost,
    NoNewPrivileges,
    SampleApiserver,
}

impl Program {
    /// The program's path on this host, and its path and mode in images.
    fn place(self, compiled: &Compiled) -> (PathBuf, &'static str, u32) {
        match self {
            Self::Agnhost => (compiled.agnhost.join("agnhost"), "agnhost", PROGRAM),
            // The program is setuid root, which takes effect unless privilege escalation is forbidden.
            Self::NoNewPrivileges => (compiled.others.join("nnp"), "usr/local/bin/nnp", 0o4755),
            Self::SampleApiserver => (compiled.others.join("sample-apiserver"), "sample-apiserver", PROGRAM),
        }
    }
}

const fn part(name: &'static str) -> Part {
    Part {
        name,
        tools: None,
        has_applets: false,
        program: None,
        texts: &[],
        published: &[],
        links: &[],
        directories: &[],
    }
}

/// A shell and the usual small programs. The shell of Debian's busybox drops variables like `data-1`, which tests ask for.
const SHELL: Part = Part {
    tools: Some(Tools { programs: &["usr/bin/bash", "usr/bin/busybox"], links: &[], extensions: &[] }),
    has_applets: true,
    links: &[("usr/bin/sh", "bash")],
    texts: &[
        ("etc/group", "root:x:0:\nnogroup:x:65534:\n"),
        ("etc/passwd", "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n"),
    ],
    directories: &["root"],
    ..part("shell")
};

/// The network tools that the official agnhost image has.
const NETWORK: Part = Part {
    tools: Some(Tools {
        programs: &[
            "usr/bin/curl",
            "usr/bin/dig",
            "usr/bin/getent",
            "usr/bin/host",
            "usr/bin/ip",
            "usr/bin/iperf",
            "usr/bin/ipcs",
            "usr/bin/nc.openbsd",
            "usr/bin/nslookup",
            "usr/bin/socat",
            "usr/bin/ss",
        ],
        links: &[("usr/bin/nc", "nc.openbsd"), ("usr/local/bin/iperf", "/usr/bin/iperf")],
        extensions: &[],
    }),
    texts: &[("etc/nsswitch.conf", "hosts: files dns\n")],
    ..part("network")
};

/// Some tests run the program under a second name, or as a user whose group exists only in the image.
const AGNHOST: Part = Part {
    program: Some(Program::Agnhost),
    links: &[("agnhost-2", "agnhost")],
    published: &[
        ("test/images/agnhost/porter/localhost.crt", "localhost.crt"),
        ("test/images/agnhost/porter/localhost.key", "localhost.key"),
    ],
    texts: &[
        ("etc/group", "root:x:0:\nnogroup:x:65534:\ngroup-defined-in-image:x:50000:user-defined-in-image\n"),
        (
            "etc/passwd",
            "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\nuser-defined-in-image:x:1000:1000::/:/bin/sh\n",
        ),
    ],
    directories: &["uploads"],
    ..part("agnhost")
};

const KITTEN: Part = Part { texts: &[("data.json", "{\"image\": \"kitten.jpg\"}\n")], ..part("kitten") };
const NAUTILUS: Part =
    Part { texts: &[("data.json", "{\"image\": \"nautilus.jpg\"}\n")], ..part("nautilus") };

const NGINX: Part = Part {
    tools: Some(Tools { programs: &["usr/sbin/nginx"], links: &[], extensions: &[] }),
    texts: &[
        (
            "etc/nginx/nginx.conf",
            "user nobody nogroup;\nerror_log /dev/stderr;\npid /tmp/nginx.pid;\nevents {}\nhttp {\n    access_log /dev/stdout;\n    server { listen 80; root /usr/share/nginx/html; }\n}\n",
        ),
        ("usr/share/nginx/html/index.html", "<h1>Welcome to nginx!</h1>\n"),
    ],
    directories: &["var/lib/nginx", "var/log/nginx"],
    ..part("nginx")
};

/// Busybox serves these pages. The tests of v1.34 only check that the server runs.
const HTTPD: Part =
    Part { texts: &[("usr/local/apache2/htdocs/index.html", "<h1>It works!</h1>\n")], ..part("httpd") };

const NO_NEW_PRIVILEGES: Part = Part { program: Some(Program::NoNewPrivileges), ..part("no-new-privileges") };

const SAMPLE_APISERVER: Part = Part { program: Some(Program::SampleApiserver), ..part("sample-apiserver") };

/// What an image is made of, whatever its tag.
struct Recipe {
    name: &'static str,
    parts: &'static [&'static Part],
    process: Process<'static>,
}

const fn recipe(
    name: &'static str,
    parts: &'static [&'static Part],
    entrypoint: &'static [&'static str],
    command: &'static [&'static str],
) -> Recipe {
    Recipe { name, parts, process: Process { entrypoint, command, user: "" } }
}

const WEB_SERVER: &[&str] = &["test-webserver"];

/// The images of all releases. Each release uses some of them.
const RECIPES: &[Recipe] = &[
    recipe("agnhost", &[&SHELL, &NETWORK, &AGNHOST], &["/agnhost"], &["pause"]),
    recipe("busybox", &[&SHELL], &[], &["sh"]),
    recipe("glibc-dns-testing", &[&SHELL, &NETWORK], &[], &["bash"]),
    recipe("httpd", &[&SHELL, &HTTPD], &[], &["httpd", "-f", "-h", "/usr/local/apache2/htdocs"]),
    recipe("jessie-dnsutils", &[&SHELL, &NETWORK], &[], &["bash"]),
    recipe("kitten", &[&SHELL, &NETWORK, &AGNHOST, &KITTEN], &["/agnhost"], WEB_SERVER),
    recipe("nautilus", &[&SHELL, &NETWORK, &AGNHOST, &NAUTILUS], &["/agnhost"], WEB_SERVER),
    recipe("nginx", &[&SHELL, &NGINX], &[], &["nginx", "-g", "daemon off;"]),
    recipe("nonewprivs", &[&SHELL, &NO_NEW_PRIVILEGES], &[], &["nnp"]),
    Recipe {
        name: "nonroot",
        parts: &[&SHELL],
        process: Process { entrypoint: &[], command: &["sh"], user: "1234" },
    },
    recipe("sample-apiserver", &[&SAMPLE_APISERVER], &["/sample-apiserver"], &[]),
];

/// Returns the images for a release's tests, which are in the directory `tests`.
pub fn ensure(
    cache: &Cache,
    (version, architecture): (&str, &str),
    tests: &Path,
    compiled: &Compiled,
    rootfs: &Path,
    source: impl FnOnce() -> Result<PathBuf, ComponentsError>,
) -> Result<TestImages, ComponentsError> {
    let programs = [tests, &compiled.agnhost, &compiled.others, rootfs];
    let programs = programs.map(|directory| cache.identity(directory));
    // The recipe table is part of the archive's cache key.
    let table: Vec<String> =
        RECIPES.iter().map(|recipe| format!("{:?} {:?}", recipe.parts, recipe.process)).collect();
    let parts = [REVISION, version].into_iter().chain(programs.iter().chain(&table).map(String::as_str));
    let entry = Entry { kind: "images", name: format!("conformance-{version}"), key: Key::of(parts) };
    let directory = cache.ensure(&entry, |workspace| {
        let listed = answer(Command::new(tests.join("e2e.test")).arg("--list-images"))?;
        let mut layers = Layers { compiled, rootfs, source: source()?, made: BTreeMap::new() };
        for part in RECIPES.iter().flat_map(|recipe| recipe.parts) {
            layers.make(part)?;
        }
        let images: Vec<Packed<'_>> = RECIPES
            .iter()
            .map(|recipe| Packed {
                references: references(&listed, &format!("{REGISTRY}{}:", recipe.name)),
                process: recipe.process,
                layers: recipe.parts.iter().map(|part| layers.of(part)).collect(),
            })
            .filter(|image| !image.references.is_empty())
            .collect();
        let of_nodes = OF_NODES.iter().flat_map(|name| references(&listed, name));
        let mut all: Vec<String> =
            images.iter().flat_map(|image| image.references.iter().cloned()).chain(of_nodes).collect();
        all.sort();
        files::write(&workspace.result.join(LIST), all.join("\n") + "\n")?;
        let archive = workspace.result.join(ARCHIVE);
        let file = File::create(&archive).map_err(files::at("create", &archive))?;
        Ok(layout::write(file, architecture, &images).map_err(files::at("write", &archive))?)
    })?;
    Ok(TestImages { archive: directory.join(ARCHIVE), list: directory.join(LIST) })
}

const ARCHIVE: &str = "images.tar";
const LIST: &str = "images.txt";

/// The listed images that start with `beginning`.
fn references(listed: &str, beginning: &str) -> Vec<String> {
    let mut found: Vec<String> =
        listed.lines().filter(|line| line.starts_with(beginning)).map(str::to_owned).collect();
    found.sort();
    found
}

/// The layers of all parts, which the images share.
struct Layers<'a> {
    compiled: &'a Compiled,
    rootfs: &'a Path,
    /// The Kubernetes source tree.
    source: PathBuf,
    /// The layers that have been built, by part name.
    made: BTreeMap<&'static str, Vec<u8>>,
}

impl Layers<'_> {
    fn make(&mut self, part: &Part) -> Result<(), ComponentsError> {
        if self.made.contains_key(part.name) {
            return Ok(());
        }
        let mut tree = Tree::default();
        tree.add_directory("tmp", 0o1777);
        if let Some(tools) = &part.tools {
            tools::add(tools, self.rootfs, &mut tree)?;
        }
        if part.has_applets {
            let applets = answer(Command::new("chroot").arg(self.rootfs).args(["busybox", "--list"]))?;
            for applet in applets.lines().filter(|applet| *applet != "busybox") {
                tree.add_link(&format!("usr/bin/{applet}"), "busybox");
            }
        }
        if let Some((source, path, mode)) = part.program.map(|program| program.place(self.compiled)) {
            tree.add_file(path, mode, fs::read(&source).map_err(files::at("read", &source))?);
        }
        for (path, text) in part.texts {
            tree.add_file(path, 0o644, text.as_bytes().to_vec());
        }
        for (source, path) in part.published {
            let source = self.source.join(source);
            tree.add_file(path, 0o644, fs::read(&source).map_err(files::at("read", &source))?);
        }
        for (path, target) in part.links {
            tree.add_link(path, target);
        }
        for directory in part.directories {
            tree.add_directory(directory, 0o777);
        }
        self.made.insert(part.name, tree.render().map_err(files::at("read", self.rootfs))?);
        Ok(())
    }

    fn of(&self, part: &Part) -> &[u8] {
        self.made.get(part.name).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_have_the_tags_that_the_tests_of_a_release_want() {
        let listed = "registry.k8s.io/e2e-test-images/agnhost:2.66.1\n\
                      gcr.io/k8s-authenticated-test/agnhost:2.6\n\
                      registry.k8s.io/e2e-test-images/agnhost:2.55\n\
                      registry.k8s.io/e2e-test-images/agnhost-other:1\n";
        let expected = ["2.55", "2.66.1"].map(|tag| format!("{REGISTRY}agnhost:{tag}"));
        assert_eq!(references(listed, &format!("{REGISTRY}agnhost:")), expected);
    }

    #[test]
    fn parts_have_different_names() {
        let parts: BTreeMap<&str, String> = RECIPES
            .iter()
            .flat_map(|recipe| recipe.parts)
            .map(|part| (part.name, format!("{part:?}")))
            .collect();
        for part in RECIPES.iter().flat_map(|recipe| recipe.parts) {
            assert_eq!(parts[part.name], format!("{part:?}"));
        }
    }
}
