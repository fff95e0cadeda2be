//! Loads the manifest of a Pod network: that of a known plugin, a file, or a URL.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use cluster::api::login::without_login;
use cluster::api::version::KubernetesVersion;
use serde_json::{Value, json};

use super::error::NetworkError;
use super::known::{CHOICES, Choice, Variant};
use super::manifest::Manifest;
use super::published::{Published, recognize};
use crate::Context;
use crate::config::object_file::{FILE_SIZE_LIMIT, add_images};

/// The timeout for downloading a manifest.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Where the manifest of the Pod network comes from, as the user has specified it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// A known network, and its version if the user has named one.
    Known(&'static Choice, Option<String>),
    File(PathBuf),
    Url(String),
}

/// A parsed manifest, and where it came from.
pub(super) struct LoadedManifest {
    pub manifest: Manifest,
    /// The source, as messages name it.
    pub origin: String,
    /// Whether the text has no settings of the user.
    pub is_published: bool,
}

impl Source {
    /// Parses the user's argument. Known names have priority, so a file called `flannel` must be given as `./flannel`.
    pub fn parse(text: &str) -> Self {
        let (name, version) =
            text.split_once('@').map_or((text, None), |(name, version)| (name, Some(version)));
        let version = version.map(|version| {
            version.trim_start_matches('v').parse::<KubernetesVersion>().map(|version| format!("v{version}"))
        });
        if let Some(choice) = CHOICES.iter().find(|choice| choice.name == name)
            && let Ok(version) = version.transpose()
        {
            return Self::Known(choice, version);
        }
        if text.starts_with("https://") || text.starts_with("http://") {
            Self::Url(text.to_owned())
        } else {
            Self::File(text.into())
        }
    }

    /// The variant that the user has named.
    pub(super) fn variant(&self) -> Option<Variant> {
        let Self::Known(choice, _) = self else { return None };
        Some(choice.variant)
    }

    /// The Flannel backend, if the user chose one.
    pub(super) fn backend(&self) -> Option<Value> {
        (self.variant() == Some(Variant::HostGateway)).then(|| json!({ "Type": "host-gw" }))
    }

    /// Whether the cluster is to have no kube-proxy.
    pub fn replaces_kube_proxy(&self) -> bool {
        self.variant() == Some(Variant::WithoutKubeProxy)
    }

    /// The name, path or URL that the user gave, without a login.
    pub fn name(&self) -> String {
        match self {
            Self::Known(choice, None) => choice.name.to_owned(),
            Self::Known(choice, Some(version)) => format!("{}@{version}", choice.name),
            Self::File(path) => path.display().to_string(),
            Self::Url(url) => without_login(url),
        }
    }

    /// Checks that the manifest of a named version can be had, as far as that is known without a download.
    pub fn check_version(&self) -> Result<(), NetworkError> {
        let Self::Known(choice, Some(version)) = self else { return Ok(()) };
        let is_too_far = |pin: &Published| pin.url.is_empty() && minor(pin.version) != minor(version);
        let too_far =
            |pin: Published| NetworkError::Rendered { title: choice.network.title, pinned: pin.version };
        choice.network.published().filter(is_too_far).map(too_far).map_or(Ok(()), Err)
    }

    /// What a bundle needs for this network: its images, and for a known one the path and the text of its manifest.
    pub async fn for_bundle(
        &self,
        context: Context<'_>,
    ) -> Result<(BTreeSet<String>, Option<(PathBuf, String)>), NetworkError> {
        let (text, origin) = self.text(context).await?;
        let mut images = BTreeSet::new();
        let failed = |source| NetworkError::Manifest { origin: origin.clone(), source };
        let manifest = Manifest::parse(&text).map_err(failed)?;
        self.check_fit(&manifest).map_err(failed)?;
        manifest.objects.iter().for_each(|object| add_images(object, &mut images));
        let Self::Known(choice, _) = self else { return Ok((images, None)) };
        Ok((images, Some((bundled_path(choice), text))))
    }

    /// Reads the manifest, and checks that it can become the named network.
    pub(super) async fn read(&self, context: Context<'_>) -> Result<LoadedManifest, NetworkError> {
        let loaded = self.load(context).await?;
        match self.check_fit(&loaded.manifest) {
            Ok(()) => Ok(loaded),
            Err(source) => Err(NetworkError::Manifest { origin: loaded.origin, source }),
        }
    }

    /// The manifest of a bundle on this host has priority, unless the user has named another version.
    async fn load(&self, context: Context<'_>) -> Result<LoadedManifest, NetworkError> {
        let parse = |(text, origin): (String, String)| match Manifest::parse(&text) {
            Ok(manifest) => Ok(LoadedManifest {
                manifest,
                origin,
                is_published: matches!(self, Self::Known(..)) || recognize(text.as_bytes()).is_some(),
            }),
            Err(source) => Err(NetworkError::Manifest { origin, source }),
        };
        if let Self::Known(choice, version) = self
            && let Some(text) = context.host.read_text(&bundled_path(choice))?
        {
            let bundled = parse((text, bundled_path(choice).display().to_string()))?;
            if version.is_none()
                || bundled.manifest.agent().is_ok_and(|agent| agent.version() == version.as_deref())
            {
                return Ok(bundled);
            }
        }
        parse(self.text(context).await?)
    }

    /// The text of the manifest, and its origin as messages name it.
    async fn text(&self, context: Context<'_>) -> Result<(String, String), NetworkError> {
        self.check_version()?;
        Ok(match self {
            Self::Known(choice, version) => {
                let pin =
                    choice.network.published().ok_or_else(|| NetworkError::Unknown { name: self.name() })?;
                let text = match (version.as_deref().filter(|version| *version != pin.version), pin.text()) {
                    (None, Some(text)) => text.to_owned(),
                    (None, None) => download(context, pin.url, Some(pin.digest)).await?,
                    // Patch releases of a chart differ in their images.
                    (Some(other), Some(text)) if pin.url.is_empty() => {
                        text.replace(&format!(":{}", pin.version), &format!(":{other}"))
                    }
                    (Some(other), _) => download(context, &pin.url.replace(pin.version, other), None).await?,
                };
                (text, format!("the manifest of {}", choice.network.title))
            }
            Self::Url(url) => (download(context, url, None).await?, self.name()),
            Self::File(path) => {
                let name = path.display().to_string();
                let missing = || NetworkError::Unknown { name: name.clone() };
                let text = context.host.read_text(path)?.ok_or_else(missing)?;
                (text, name)
            }
        })
    }
}

/// The directory for the network manifests of bundles.
pub const BUNDLED_MANIFESTS: &str = "/opt/kubewright/networks";

/// Where a bundle installs the manifest of its network.
fn bundled_path(choice: &Choice) -> PathBuf {
    format!("{BUNDLED_MANIFESTS}/{}.yaml", choice.network.name).into()
}

/// `v1.20` of `v1.20.5`.
fn minor(version: &str) -> Vec<&str> {
    version.split('.').take(2).collect()
}

/// Downloads a manifest, and checks its SHA-256 digest if one is known.
async fn download(
    context: Context<'_>,
    url: &str,
    digest: Option<&'static str>,
) -> Result<String, NetworkError> {
    let failed = |source| NetworkError::Download { url: without_login(url), digest, source };
    let content = context.fetch_at_most(url, FILE_SIZE_LIMIT, DOWNLOAD_TIMEOUT).await.map_err(failed)?;
    let text = host::text::decode(without_login(url).as_ref(), &content).map_err(host::HostError::NotText)?;
    if is_wanted(&text, digest) { Ok(text) } else { Err(NetworkError::Changed { url: url.to_owned() }) }
}

/// Whether the text has the expected digest. A server might send another plugin's manifest, or an older version.
fn is_wanted(text: &str, digest: Option<&str>) -> bool {
    digest.is_none_or(|wanted| recognize(text.as_bytes()).is_some_and(|found| found.digest == wanted))
}

#[cfg(test)]
mod tests {
    use super::super::known::{CALICO, FLANNEL};
    use super::*;

    #[test]
    fn a_version_follows_the_name() {
        assert_eq!(Source::parse("calico-vxlan@3.31.2").name(), "calico-vxlan@v3.31.2");
        assert!(matches!(Source::parse("cilium@home.yaml"), Source::File(_)));
        assert_eq!(
            ["cilium@v1.20.9", "cilium@v1.2.0"].map(|name| Source::parse(name).check_version().is_ok()),
            [true, false]
        );
    }

    #[test]
    fn another_patch_release_of_cilium_replaces_every_image() {
        let testbed = crate::testbed::Testbed::new(crate::testbed::fake_host::FakeHost::ready());
        let (bundled, _) =
            testbed.run(async |context| Source::parse("cilium@v1.20.99").for_bundle(context).await);
        let (images, _) = bundled.unwrap();
        assert!(images.len() > 1 && images.iter().all(|image| image.ends_with(":v1.20.99")), "{images:?}");
    }

    #[test]
    fn another_manifest_that_is_known_is_not_the_one_that_was_asked_for() {
        let flannel = FLANNEL.published().unwrap();
        let text = flannel.text().unwrap();
        assert!(is_wanted(text, Some(flannel.digest)) && is_wanted("anything", None));
        assert!(!is_wanted(text, Some(CALICO.published().unwrap().digest)));
        assert!(!is_wanted("anything", Some(flannel.digest)));
    }
}
