//! The requests about the fields `files`, `httpProxy`, `registries`, `hardened` and `backup` of a cluster file.

use std::path::PathBuf;

use cluster::api::http_proxy::HttpProxySetting;
use kubeadm::context::http_proxy::stored;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::backups::{BackupOrder, receive_backup_files};
use super::files::{ApiServerFiles, link_files, place_files, try_files};
use super::{
    FeatureChanges, Features, FoundFeatures, RegistryFiles, compare_features, find_features, harden,
    set_registries,
};
use crate::backup;
use crate::machine::prepare::{http_proxy, passwords, registries_only};
use crate::protocol::{Agent, Refusal, Request};
use crate::sandbox::Verdict;

/// Compares the node with these fields of the cluster file.
#[derive(Serialize, Deserialize)]
pub struct CompareFeatures(pub Features);

impl Request for CompareFeatures {
    type Answer = FeatureChanges;
    const NAME: &str = "features";
    const DOING: &str = "comparing the node's features with the file";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(compare_features(agent.context, &self.0)?)
    }
}

/// Reports what the node has turned on.
#[derive(Serialize, Deserialize)]
pub struct FindFeatures;

impl Request for FindFeatures {
    type Answer = FoundFeatures;
    const NAME: &str = "foundFeatures";
    const DOING: &str = "describing its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(find_features(agent.context))
    }
}

/// Gives the host this HTTP proxy. The answer has warnings.
#[derive(Serialize, Deserialize)]
pub struct SetHttpProxy(pub HttpProxySetting);

impl Request for SetHttpProxy {
    type Answer = Vec<String>;
    const NAME: &str = "httpProxy";
    const DOING: &str = "setting the HTTP proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(http_proxy::set(agent.context, &self.0, false).await?.1)
    }
}

/// Gives containerd these files.
#[derive(Serialize, Deserialize)]
pub struct SetRegistries(pub RegistryFiles);

impl Request for SetRegistries {
    type Answer = ();
    const NAME: &str = "registries";
    const DOING: &str = "setting the registries";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(set_registries(agent.context, &self.0).await?)
    }
}

/// Reads the HTTP proxy that the host has stored, with its password.
#[derive(Serialize, Deserialize)]
pub struct ObserveHttpProxy;

impl Request for ObserveHttpProxy {
    type Answer = HttpProxySetting;
    const NAME: &str = "former/httpProxy";
    const DOING: &str = "reading the HTTP proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(stored(agent.context.host)?.map_or(HttpProxySetting::None, HttpProxySetting::Through))
    }
}

/// Reads what [`SetRegistries`] would replace or remove with files of these paths. The answer is `None` if one of them is not text.
#[derive(Serialize, Deserialize)]
pub struct ObserveRegistries(pub Vec<PathBuf>);

impl Request for ObserveRegistries {
    type Answer = Option<RegistryFiles>;
    const NAME: &str = "former/registries";
    const DOING: &str = "reading the registries";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(registries_only::observe(agent.context, &self.0)?)
    }
}

/// Removes the settings that have passwords from a host that has left the cluster.
#[derive(Serialize, Deserialize)]
pub struct ForgetPasswords {
    pub of_registries: bool,
    pub of_proxy: bool,
    pub of_repository: bool,
}

impl Request for ForgetPasswords {
    type Answer = ();
    const NAME: &str = "forgetPasswords";
    const DOING: &str = "removing the passwords of the registries, the repository and the HTTP proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        if self.of_registries {
            passwords::forget_registries(agent.context)?;
        }
        if self.of_repository {
            passwords::forget_repository(agent.context)?;
        }
        if self.of_proxy {
            passwords::forget_proxy(agent.context).await?;
        }
        Ok(())
    }
}

/// Gives the host what the hardened settings need.
#[derive(Serialize, Deserialize)]
pub struct HardenHost;

impl Request for HardenHost {
    type Answer = ();
    const NAME: &str = "harden";
    const DOING: &str = "hardening the host";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(harden(agent.context)?)
    }
}

/// Tries, in the sandbox, the API server that these files and documents would make.
#[derive(Serialize, Deserialize)]
pub struct TryApiServerFiles {
    pub files: ApiServerFiles,
    /// The kubeadm documents of the cluster file.
    pub wanted: Vec<Value>,
}

impl Request for TryApiServerFiles {
    type Answer = Verdict;
    const NAME: &str = "tryFiles";
    const DOING: &str = "trying the files for the API server";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(try_files(agent.context, &self.files, &self.wanted).await?)
    }
}

/// Stores files for the API server.
#[derive(Serialize, Deserialize)]
pub struct PlaceApiServerFiles(pub ApiServerFiles);

impl Request for PlaceApiServerFiles {
    type Answer = ();
    const NAME: &str = "placeFiles";
    const DOING: &str = "storing the files for the API server";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(place_files(agent.context, &self.0)?)
    }
}

/// Lets `/etc/kubernetes/files` lead to the files in use.
#[derive(Serialize, Deserialize)]
pub struct LinkApiServerFiles;

impl Request for LinkApiServerFiles {
    type Answer = ();
    const NAME: &str = "linkFiles";
    const DOING: &str = "storing the files for the API server";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(link_files(agent.context.host)?)
    }
}

/// Stores the key and the credentials of backups. The answer has their paths.
#[derive(Serialize, Deserialize)]
pub struct PlaceBackupFiles(pub BackupOrder);

impl Request for PlaceBackupFiles {
    type Answer = backup::Settings;
    const NAME: &str = "backupFiles";
    const DOING: &str = "storing the key of the backups";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(receive_backup_files(agent.context, &self.0)?)
    }
}
