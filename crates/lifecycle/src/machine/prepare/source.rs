//! Where the programs of a node come from. Each source plans the steps that bring them.

use std::path::PathBuf;
use std::sync::Arc;

use host::Observe;
use host::facts::architecture;
use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::bundled::{BundleRelease, Bundled, Package, Pin};

use super::earlier::Earlier;
use super::facts::Facts;
use super::from_bundle;
use super::from_packages::{Packages, Repository};
use super::step::Step;

/// Where the programs of a node come from.
#[derive(Clone, Debug)]
pub enum Source {
    /// A bundle file, and the pin that it must match.
    Bundle { path: PathBuf, pin: Pin },
    /// Packages from the distribution and from the Kubernetes repository.
    Packages(Repository),
}

/// The bundles with the images of a download that is still running, each with its pin. Asking for the next one waits for it.
pub type LateImages<'a> = &'a mut dyn Iterator<Item = Result<(PathBuf, Pin), PrepareError>>;

/// A [`Source`] that has been opened and verified.
pub(super) enum Supply {
    Bundle(Arc<Package>),
    Packages(Packages),
}

impl Supply {
    /// Verifies a source before anything is changed.
    pub async fn open(context: Context<'_>, source: &Source, layout: Layout) -> Result<Self, PrepareError> {
        match source {
            Source::Bundle { path, pin } => {
                let package = Package::open(context, path, pin, architecture(), BundleRelease::Any)?;
                Ok(Self::Bundle(Arc::new(package.laid_out(layout))))
            }
            Source::Packages(repository) => Ok(Self::Packages(Packages::open(context, repository).await?)),
        }
    }

    /// Returns the Kubernetes version.
    pub fn version(&self) -> &str {
        match self {
            Self::Bundle(package) => package.version(),
            Self::Packages(packages) => &packages.version,
        }
    }

    /// Returns the steps that install programs, units and their configuration.
    pub fn programs(
        &self,
        host: &dyn Observe,
        facts: &Facts,
        earlier: Option<&Earlier>,
    ) -> Result<Vec<Step>, PrepareError> {
        match self {
            Self::Bundle(package) => from_bundle::programs(host, package, facts, earlier),
            Self::Packages(packages) => packages.programs(host, facts),
        }
    }

    /// Returns the image archives to import once the runtime is running.
    pub async fn images(&self, host: &dyn Observe, facts: &Facts) -> Vec<Bundled> {
        match self {
            Self::Bundle(package) => from_bundle::images(host, package, facts).await,
            // `init` pulls the images.
            Self::Packages(_) => Vec::new(),
        }
    }
}
