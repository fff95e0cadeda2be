//! `upgrade download`: fetches the packages and images that this node needs for a version, and installs nothing.

use cluster::api::internal::Timeouts;
use cluster::artifacts::images::{control_plane_images, coredns_image, kubernetes_image, pause_image};

use super::cluster_config::{self, Fetched};
use super::error::UpgradeError;
use super::resolve::{aim_at, stage};
use crate::Context;
use crate::actions::components::images::{self, PullImages};
use crate::actions::packages::PackageUpgrade;
use crate::context::event::Notice;
use crate::context::event::upgrade::Scope;
use crate::observed::this_node;
use crate::preflight::IgnoredChecks;
use crate::preflight::image_pull::PullOrder;

/// Downloads the packages of a version into the package manager's cache, and pulls the images that the node lacks.
pub async fn download(context: Context<'_>, version: &str, ignored: &[String]) -> Result<(), UpgradeError> {
    let client = cluster_config::connect(context, &cluster_config::kubeconfig(context, None)).await?;
    let fetched = cluster_config::fetch(context, &client, &Timeouts::default(), "upgrade").await;
    let Fetched { mut config, has_kube_proxy } =
        fetched.map_err(|source| UpgradeError::Cluster { stage: stage(Scope::Node), source })?;
    let context = aim_at(context, version, &mut config).await?;
    let cluster = &config.cluster;
    let packages = PackageUpgrade::of(context.host, cluster.kubernetes_version.parse()?, &[])?;
    packages.download(context).await?;

    let (kube_proxy, coredns) = (kubernetes_image("kube-proxy", cluster), coredns_image(cluster));
    let mut images = control_plane_images(cluster);
    images.retain(|image| match image {
        _ if *image == kube_proxy => has_kube_proxy,
        _ => *image == coredns || this_node::has_control_plane(context.host),
    });
    context.tell(Notice::PullingImages.into());
    let pull = PullImages {
        cri_socket: config.node_registration.cri_socket.clone(),
        images,
        sandbox_image: pause_image(cluster),
        policy: "IfNotPresent".into(),
        order: PullOrder::Serial,
        ignored: IgnoredChecks::new(ignored),
    };
    let pulled = images::perform(&pull, context.reporter).await;
    pulled.map_err(|source| UpgradeError::Change {
        step: "preflight/images".into(),
        phase: "preflight",
        source,
    })
}
