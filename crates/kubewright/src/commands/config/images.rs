//! `config images`: the images that a cluster needs.

use std::path::PathBuf;

use cluster::api::v1beta4::{ClusterConfiguration, InitConfiguration};
use kubeadm::config::settings as configuration;
use kubeadm::images::{self, ImagesRequest};
use serde_json::json;

use crate::cli::names;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;

pub fn list(command: &Command<'_>) -> Result<(), Failure> {
    let request = request(command)?;
    let format = format(command)?;
    let images = wait(images::list(command.context, request))?.map_err(|e| Failure::of(&e))?;
    let document = Document::kind("Images", [("images", Document::texts(images.iter().map(String::as_str)))]);
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| images.join("\n") + "\n"));
    Ok(())
}

pub fn pull(command: &Command<'_>) -> Result<(), Failure> {
    let request = request(command)?;
    wait(images::pull(command.context, request))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}

fn request(command: &Command<'_>) -> Result<ImagesRequest, Failure> {
    let flags = &command.invocation.flags;
    let mut init = InitConfiguration::default();
    if flags.defines(names::CRI_SOCKET) {
        init.node_registration.cri_socket = flags.string(names::CRI_SOCKET).to_owned();
    }
    let cluster = ClusterConfiguration {
        kubernetes_version: flags.string(names::KUBERNETES_VERSION).to_owned(),
        image_repository: flags.string(names::IMAGE_REPOSITORY).to_owned(),
        feature_gates: command.feature_gates()?,
        ..ClusterConfiguration::default()
    };
    let config = Some(flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(PathBuf::from);
    Ok(ImagesRequest { config, flags: configuration::Flags { init, cluster } })
}
