//! `bundle`: everything that a node needs, in one file.

use super::OURS;
use super::shared::{BUNDLE_DIGEST, DOWNLOADS, EVENT_OUTPUT, TRUSTED_ROOT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Bundle, Task};

pub const BUNDLE: Command = Command::group(
    "bundle",
    "Create and use bundles: files with everything that a node needs",
    &[CREATE, VERIFY, LIST, LOAD],
)
.long(
    r#"A bundle contains everything that turns a plain machine into a node of one Kubernetes release: container runtime, kubelet,
kubectl, network plugins, their systemd units and configuration, and the control-plane images. 'node prepare' installs it
without network access.

A bundle contains the SHA-256 of each of its files, and is only used if all of them match. To make sure that you use the right
bundle, compare its own digest (--digest)."#,
)
.offered(OURS);

const CREATE: Command = Command::run(
    Task::Bundle(Bundle::Create),
    "create",
    "Create a bundle",
    &[
        &[
            Flag::text(
                "kubernetes-version",
                "",
                "Kubernetes version: a patch release, or a minor version such as v1.37. Default: the newest patch release of \
                 the newest supported version.",
            ),
            Flag::text(
                "source",
                "",
                "Source of the contents: 'release' downloads what the projects publish; 'modules' compiles them from \
                 published source, which needs Go and root, and takes about 20 minutes the first time; 'dir:PATH' \
                 uses the files in a directory. Default: 'release'. If the download servers cannot be reached, you are asked \
                 whether to compile; see below.",
            ),
            Flag::choice("os", &["linux", "windows"], "Operating system of the nodes."),
            Flag::list("with", &[], "Further contents: 'conformance' adds upstream's conformance tests.")
                .choices(&["conformance"]),
            Flag::text(
                "network",
                "",
                "Pod network to add, as 'network apply' takes it. The cluster then needs no registry for it, and gets the bundle's version.",
            ),
            Flag::text("manifests-of", "", "Cluster file. The images that the entries of its field 'manifests' name are added."),
            Flag::text(
                "output",
                "",
                "File to create. Default: a file in the current directory, named after version and architecture.",
            )
            .shorthand('o'),
            Flag { usage: "Compile without a question if the download servers cannot be reached.", ..YES },
        ],
        DOWNLOADS,
    ],
)
.long(
    r#"Creates a bundle. The same contents always give an identical file.

What is downloaded must be signed by the Kubernetes release team, and its signatures become part of the bundle, so that 'bundle
verify' can check them without network access. containerd must have a signed provenance. runc and the CNI plugins must have the
SHA-256 that this binary knows. An interrupted download is resumed.

If the download servers cannot be reached, what you get must not depend on who keeps them from you. Without --source, the command
asks before it compiles. In a script, it fails, so add --yes or --source modules there. Only a machine that has compiled this release
before and never downloaded one compiles without a question.

--network flannel adds the images of Flannel. They come from the same source as the rest. Kubewright has neither signatures nor
digests of them, so it trusts their registry, or your mirror of it.

--with conformance adds upstream's tests and the images that they run, for 'kubewright conformance'. They are always compiled from
published source, which needs Go and root.

With 'dir:PATH', put files for the node below PATH/root, such as root/usr/bin/kubelet, and image archives below PATH/images,
named after the image, such as images/registry.k8s.io/pause/3.10.2.tar.

--os windows creates a bundle for Windows Server on amd64. It has programs only: the kubelet, kube-log-runner, containerd, Flannel and
the network plugins. They are downloaded, or taken from 'dir:PATH', such as PATH/root/k/kubelet.exe; the command names those that are
missing."#,
);

const VERIFY: Command = Command::run(
    Task::Bundle(Bundle::Verify),
    "verify file",
    "Check whether a bundle is intact, and print its digest",
    &[&[Flag::text("digest", "", "SHA-256 that the bundle must have."), TRUSTED_ROOT]],
)
.long(
    r#"Checks that every file of a bundle is intact, and prints the bundle's digest. If the bundle contains signatures, they are
checked as well: they show that the programs and images are those of the Kubernetes release team. Everything that is not signed is
listed. Needs no network access."#,
)
.takes(Positionals::AtMost(1));

const LIST: Command =
    Command::run(Task::Bundle(Bundle::List), "list file", "List the contents of a bundle", &[])
        .takes(Positionals::AtMost(1))
        .aliases(&["ls"]);

const LOAD: Command = Command::run(
    Task::Bundle(Bundle::Load),
    "load file",
    "Import the images of a bundle into containerd",
    &[&[BUNDLE_DIGEST], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1));
