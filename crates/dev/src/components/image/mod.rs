//! Builds the images of the programs that run in Pods.
//!
//! There is no registry: each image is an archive that a machine imports. Their names and versions are those
//! that the release's upstream kubeadm asks for.

pub(super) mod conformance;
mod layer;
mod layout;
mod recipe;
mod reference;
mod tools;

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::ComponentsError;
use super::cache::{Cache, Entry, Key};
use super::files;
use super::programs::{FlannelPrograms, Programs};
use super::release::Release;
use layer::{PROGRAM, Tree};
use layout::{Packed, Process};
use recipe::{FLANNEL, Origin, RECIPES, Recipe};
pub use reference::OtherImages;
pub use tools::Tools;

/// An image of a Kubernetes release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    /// Its name with its tag: `registry.k8s.io/pause:3.10.2`.
    pub reference: String,
    /// An OCI image layout in a tar file, for `ctr --namespace k8s.io images import --local`.
    pub archive: PathBuf,
    /// Whether clusters need the image, and not only tests.
    pub of_nodes: bool,
}

const ARCHIVE: &str = "image.tar";

/// Increase this when the same inputs should produce different archives.
const REVISION: &str = "2";

/// Returns all images of a release.
pub(super) fn ensure(
    cache: &Cache,
    release: &Release,
    architecture: &str,
    programs: &Programs,
    rootfs: &Path,
) -> Result<Vec<Image>, ComponentsError> {
    let reference = |recipe: &Recipe| release.expand(recipe.reference);
    let with_tools = |recipe: &Recipe| {
        let is_of_kubernetes = *(recipe.directory)(programs) == programs.kubernetes;
        Recipe { tools: recipe.tools.or(programs.kubernetes_tools.filter(|_| is_of_kubernetes)), ..*recipe }
    };
    let recipes: Vec<Recipe> = RECIPES.iter().map(with_tools).collect();
    let is_there = |recipe| cache.has(&entry(cache, recipe, &reference(recipe), programs, rootfs));
    if !recipes.iter().all(is_there) {
        compare_with_reference(cache, release, programs)?;
    }
    let make = |recipe| ensure_image(cache, recipe, reference(recipe), architecture, programs, rootfs);
    recipes.iter().map(make).collect()
}

/// The images that `kubeadm init` installs.
pub(super) fn of_kubeadm(release: &Release) -> Vec<String> {
    let recipes = RECIPES.iter().filter(|recipe| recipe.origin == Origin::Kubeadm);
    recipes.map(|recipe| release.expand(recipe.reference)).collect()
}

/// Returns the images of the Pod network Flannel.
pub(super) fn ensure_flannel(
    cache: &Cache,
    architecture: &str,
    programs: &FlannelPrograms,
    rootfs: &Path,
) -> Result<Vec<Image>, ComponentsError> {
    let make = |recipe: &Recipe<FlannelPrograms>| {
        ensure_image(cache, recipe, recipe.reference.to_owned(), architecture, programs, rootfs)
    };
    FLANNEL.iter().map(make).collect()
}

/// Returns an image, and builds it if it is not cached.
fn ensure_image<P>(
    cache: &Cache,
    recipe: &Recipe<P>,
    reference: String,
    architecture: &str,
    programs: &P,
    rootfs: &Path,
) -> Result<Image, ComponentsError> {
    let entry = entry(cache, recipe, &reference, programs, rootfs);
    let directory = cache.ensure(&entry, |workspace| {
        let layer = tree(recipe, programs, rootfs)?;
        let entrypoint = recipe.entrypoint();
        let process = Process { entrypoint: &[&entrypoint], ..Process::default() };
        let archive = workspace.result.join(ARCHIVE);
        let file = File::create(&archive).map_err(files::at("create", &archive))?;
        let write = |layer: Vec<u8>| {
            let image = Packed { references: vec![reference.clone()], process, layers: vec![&layer] };
            layout::write(file, architecture, &[image])
        };
        Ok(layer.render().and_then(write).map_err(files::at("write", &archive))?)
    })?;
    let of_nodes = recipe.origin == Origin::Kubeadm;
    Ok(Image { reference, archive: directory.join(ARCHIVE), of_nodes })
}

fn entry<P>(cache: &Cache, recipe: &Recipe<P>, reference: &str, programs: &P, rootfs: &Path) -> Entry {
    // The architecture is part of the identity of the programs.
    let directory = cache.identity((recipe.directory)(programs));
    let tools = recipe.tools.map(|tools| format!("{tools:?} {}", cache.identity(rootfs)));
    let tools = tools.unwrap_or_default();
    let parts = [REVISION, reference, &directory, &recipe.programs.join(","), recipe.folder, &tools];
    let name = reference.rsplit('/').next().unwrap_or(reference).replace(':', "-");
    Entry { kind: "images", name, key: Key::of(parts) }
}

/// Checks the table's images against upstream kubeadm. A difference is an error only for a release that has
/// its own row. Other patch releases use the images of their minor version's row, because those are what
/// Kubewright asks for and downloads.
fn compare_with_reference(
    cache: &Cache,
    release: &Release,
    programs: &Programs,
) -> Result<(), ComponentsError> {
    let kubeadm = programs.kubernetes.join("kubeadm");
    match reference::require_images(&kubeadm, release, &of_kubeadm(release)) {
        Err(ComponentsError::OtherImages(other)) if !release.has_row() => {
            cache.reporter.tell(format!("images: {other}"));
            Ok(())
        }
        compared => compared,
    }
}

fn tree<P>(recipe: &Recipe<P>, programs: &P, rootfs: &Path) -> Result<Tree, ComponentsError> {
    let mut tree = Tree::default();
    tree.add_directory("tmp", 0o1777);
    if let Some(tools) = recipe.tools {
        tools::add(tools, rootfs, &mut tree)?;
    }
    for program in recipe.programs {
        let source = (recipe.directory)(programs).join(program);
        let content = fs::read(&source).map_err(files::at("read", &source))?;
        tree.add_file(&format!("{}{program}", recipe.folder), PROGRAM, content);
    }
    Ok(tree)
}
