//! `encryption enable`, `rotate` and `disable`: runs the checks and stores the plan.

use std::io::BufRead;
use std::time::Duration;

use cluster::api::image_reference;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::kms::Socket;
use jiff::Timestamp;
use kubeadm::actions::components::disruption::Outage;
use kubeadm::context::backup_first::BackupFirst;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::encryption::{Cipher, Provider, ProviderChoice, hash};
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::{Operation, Permit};
use kubeadm::{Context, Event};

use super::EncryptionError;
use super::keyring::{Keyring, SECRETS};
use super::plan::{EncryptionGoal, Plan, Step};
use super::resources::{Storage, refuse_elsewhere};
use super::resume::{EncryptionOutcome, Limits, carry_out};
use super::servers::survey_remaining;
use super::site::{Site, UsedFile};
use super::wiring::{self, Wiring};

/// The first Kubernetes minor version whose API servers report which file they have loaded.
const OLDEST_MINOR: u64 = 34;

/// A change that a user asks for.
pub struct ChangeRequest<'a> {
    pub wanted: EncryptionGoal,
    pub limits: Limits,
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
    /// Comes before a new change, and not before one that is resumed.
    pub backup: BackupFirst<'a>,
}

/// Starts a change and carries it out as far as this node can. An unfinished change is resumed if it has the same goal,
/// and replaced otherwise.
pub async fn begin(
    context: Context<'_>,
    request: ChangeRequest<'_>,
) -> Result<EncryptionOutcome, EncryptionError> {
    let ChangeRequest { wanted, limits, is_confirmed, answers, backup } = request;
    if let EncryptionGoal::Enable { provider: Some(ProviderChoice::Kms(endpoint)), .. } = &wanted
        && Socket::parse(endpoint).is_none()
    {
        return Err(EncryptionError::Endpoint { endpoint: endpoint.clone() });
    }
    let site = Site::observe(context, limits.server).await?;
    let permit = Permit::take(context, Operation::EncryptionChange).await?;
    let unfinished = Plan::load(&site).await?;
    if unfinished.as_ref().is_some_and(|plan| plan.wanted == wanted) {
        return carry_out(&site, &permit, limits).await;
    }

    let used = site.used_file()?;
    let before = match (&unfinished, &used) {
        (Some(plan), _) => plan.in_use().map_err(|fault| site.unusable(fault))?,
        (None, Some(used)) => used.keyring()?,
        (None, None) => Keyring::default(),
    };
    let before = match site.stranded_file().await?.filter(|_| unfinished.is_none()) {
        Some(stranded) => {
            context.say(format!(
                "The API server has lost {}, which values in etcd need. It gets these keys again.",
                stranded.path.display()
            ));
            let mut keyring = stranded.keyring()?;
            keyring.merge(&before).map_err(|fault| stranded.unusable(fault))?;
            keyring
        }
        None => before,
    };
    let (target, resources) = target(&wanted, &before, context.clock.now())?;
    let plan = Plan::new(wanted, &before, (&target, &resources), unfinished.as_ref());
    let plan = plan.map_err(|fault| site.unusable(fault))?;
    let first = plan.keyring(Step::Read).map_err(|fault| site.unusable(fault))?;

    let servers = survey_remaining(&site).await?;
    if let Some((node, reason)) = servers.iter().find_map(|it| Some((&it.name, it.report.as_ref().err()?))) {
        return Err(EncryptionError::ServerDown { node: node.clone(), reason: reason.clone() });
    }
    let loaded = used.as_ref().map(|used| hash(used.content.expose()));
    let all_agree = servers.iter().all(|it| it.report.as_ref().is_ok_and(|report| report.file == loaded));
    if unfinished.is_none() && all_agree && is_settled(&plan.wanted, (&before, &first), used.as_ref()) {
        // Another program may have replaced the stored configuration.
        if used.as_ref().is_some_and(UsedFile::is_managed) {
            Wiring::new(&site.path, &first).store(&site).await?;
        }
        return Ok(EncryptionOutcome::NothingToDo);
    }
    let restarts = check(&site, &first, &resources).await?;
    warn(&site, &target, used.as_ref()).await?;
    let question = question(&plan.wanted, (&first, &target), restarts, unfinished.is_some());
    confirm(context, &Question::new(&question), is_confirmed, answers)?;
    backup.await?;
    if !plan.store(&site).await? {
        return Err(EncryptionError::Overtaken);
    }
    carry_out(&site, &permit, limits).await
}

/// How the cluster is encrypted, if `enable` or `disable` would change it. An unfinished change with another goal goes first.
pub async fn differs(
    context: Context<'_>,
    wanted: &EncryptionGoal,
) -> Result<Option<String>, EncryptionError> {
    let site = Site::observe(context, Duration::ZERO).await?;
    if let Some(unfinished) = Plan::load(&site).await? {
        return Ok((unfinished.wanted == *wanted).then(|| "unfinished".into()));
    }
    let used = site.used_file()?;
    let before = used.as_ref().map(UsedFile::keyring).transpose()?.unwrap_or_default();
    let (target, resources) = target(wanted, &before, context.clock.now())?;
    let first = Plan::new(wanted.clone(), &before, (&target, &resources), None)
        .and_then(|plan| plan.keyring(Step::Read));
    let present = match used.as_ref().filter(|_| !before.resources.is_empty()) {
        None => "off".into(),
        Some(used) if used.is_managed() => {
            format!("{} with {}", before.resources.join(", "), before.writer.key())
        }
        Some(used) => format!("set up by hand in {}", used.path.display()),
    };
    Ok((!is_settled(wanted, (&before, &first.map_err(|fault| site.unusable(fault))?), used.as_ref()))
        .then_some(present))
}

/// The provider and the resources, if Kubewright has encrypted the cluster of this node.
pub fn managed(context: Context<'_>) -> Option<(ProviderChoice, Vec<String>)> {
    let api_server = Manifest::read(context.host, Component::KubeApiServer).ok()??;
    let keyring =
        UsedFile::read(context.host, &api_server).ok()?.filter(UsedFile::is_managed)?.keyring().ok()?;
    Some((keyring.writer.choice()?, keyring.resources))
}

/// Returns the provider that remains after the change, and the additional resources to encrypt.
fn target(
    wanted: &EncryptionGoal,
    before: &Keyring,
    now: Timestamp,
) -> Result<(Provider, Vec<String>), EncryptionError> {
    let writer = &before.writer;
    let (choice, resources) = match (wanted, writer) {
        (EncryptionGoal::Disable, _) => return Ok((Provider::Identity, Vec::new())),
        (EncryptionGoal::Rotate, Provider::Identity) => return Err(EncryptionError::NotEnabled),
        (EncryptionGoal::Rotate, Provider::Static { cipher, .. }) => {
            return Ok((Provider::generate(&ProviderChoice::Static(*cipher), now)?, Vec::new()));
        }
        // The KMS rotates its own key, and each value names the key that it needs.
        (EncryptionGoal::Rotate, _) if writer.plugin().is_some() => return Ok((writer.clone(), Vec::new())),
        (EncryptionGoal::Rotate, _) => {
            return Err(EncryptionError::Unsupported {
                reason: "values of KMS v1 do not name their key".into(),
                help: "change to a plugin of KMS v2: kubewright encryption enable --help",
            });
        }
        (EncryptionGoal::Enable { provider, resources }, _) => (provider, resources),
    };
    let kept = match choice {
        None => Some(writer).filter(|writer| **writer != Provider::Identity),
        Some(ProviderChoice::Static(_)) => Some(writer).filter(|writer| writer.choice() == *choice),
        Some(ProviderChoice::Kms(_)) => before.providers().find(|provider| provider.choice() == *choice),
    };
    let target = match kept {
        Some(kept) => kept.clone(),
        None => {
            Provider::generate(choice.as_ref().unwrap_or(&ProviderChoice::Static(Cipher::Secretbox)), now)?
        }
    };
    let is_first = resources.is_empty() && before.resources.is_empty();
    Ok((target, if is_first { vec![SECRETS.to_owned()] } else { resources.clone() }))
}

/// Whether the cluster already meets the goal. `first` is the keyring of the first step.
fn is_settled(
    wanted: &EncryptionGoal,
    (before, first): (&Keyring, &Keyring),
    used: Option<&UsedFile>,
) -> bool {
    match wanted {
        EncryptionGoal::Enable { .. } => {
            used.is_some_and(UsedFile::is_managed) && first == before && before.providers().count() == 1
        }
        EncryptionGoal::Rotate => false,
        EncryptionGoal::Disable => before.resources.is_empty(),
    }
}

/// Checks for problems that would stop the change halfway. Returns whether the API server has to restart.
async fn check(site: &Site<'_>, first: &Keyring, named: &[String]) -> Result<bool, EncryptionError> {
    let manifest = site.manifest()?;
    let version = manifest.image().and_then(|it| image_reference::tag(it).parse::<KubernetesVersion>().ok());
    if version.is_some_and(|version| version.minor < OLDEST_MINOR) {
        let reason = format!("API servers before 1.{OLDEST_MINOR} do not report which keys they have loaded");
        return Err(EncryptionError::Unsupported {
            reason,
            help: "upgrade the cluster first: kubewright upgrade plan",
        });
    }
    refuse_elsewhere(&manifest, |resource| first.covers(resource))?;
    let restarts = Wiring::new(&site.path, first).manifest(&manifest)?.is_some();
    if restarts {
        Outage::of(&[Component::KubeApiServer]).check(site.context).await?;
    }
    site.check_plugins(first).await?;
    site.sealing_key()?;
    let storage = Storage::observe(site, named).await?;
    match named.iter().find(|name| storage.resources.iter().all(|resource| resource.name != **name)) {
        Some(name) => Err(EncryptionError::UnknownResource { name: name.clone() }),
        None => Ok(restarts),
    }
}

async fn warn(site: &Site<'_>, target: &Provider, used: Option<&UsedFile>) -> Result<(), EncryptionError> {
    let warn = |text: String| site.context.tell(Event::warning(text));
    let is_configured = wiring::is_configured(site).await?;
    if let Some(own) = used.filter(|used| !used.is_managed()) {
        let (own, managed) = (own.path.display(), site.path.display());
        site.context
            .say(format!("The keys of {own} are copied to {managed}. The API servers no longer read {own}."));
        let source = if is_configured {
            "an installer such as Kubespray, or a configuration file of yours,"
        } else {
            "a patch or an installer"
        };
        warn(format!(
            "if {source} sets --encryption-provider-config, change it to {managed}. Otherwise its next run \
             goes back to {own}, and Secrets are unreadable until you run: kubewright encryption enable"
        ));
    }
    if matches!(target, Provider::Static { cipher: Cipher::AesGcm, .. }) {
        warn("an aesgcm key must be rotated after 200,000 writes; secretbox has no such limit".into());
    }
    Ok(())
}

fn question(
    wanted: &EncryptionGoal,
    (first, target): (&Keyring, &Provider),
    restarts: bool,
    replaces: bool,
) -> String {
    let resources = if first.resources.is_empty() { SECRETS.to_owned() } else { first.resources.join(", ") };
    let mut lines = vec![match wanted {
        EncryptionGoal::Disable => format!("All {resources} will be stored in etcd without encryption."),
        _ => format!("All {resources} will be encrypted in etcd with {}.", target.key()),
    }];
    let dropped = first.providers().map(Provider::key).filter(|key| key.encrypts() && *key != target.key());
    let dropped = dropped.map(|key| key.to_string()).collect::<Vec<_>>().join(", ");
    if !dropped.is_empty() {
        lines.push(format!(
            "Then {dropped} will be removed from all API servers. The nodes keep a copy that only root can read, to restore earlier etcd snapshots."
        ));
    }
    lines.extend(target.key().encrypts().then(|| {
        "To remove the earlier values, etcd is compacted and defragmented, and the copies of etcd that upgrades have kept are deleted."
            .to_owned()
    }));
    lines.extend(restarts.then(|| "Each API server restarts once, one at a time.".to_owned()));
    lines.extend(replaces.then(|| "This replaces the change that is not finished.".to_owned()));
    format!("{}\nContinue?", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::now;

    use super::super::keyring::tests::keyring;
    use super::*;

    /// Returns the target key, with `NEW` for a generated name, and the added resources.
    fn chosen(wanted: &EncryptionGoal, before: &str) -> String {
        let before = keyring(before);
        let (target, resources) = target(wanted, &before, now()).unwrap();
        let key = target.key().to_string();
        let is_new = target != Provider::Identity && !before.has(&target.key());
        let key = if is_new { format!("{}:NEW", key.split(':').next().unwrap()) } else { key };
        format!("{key} {resources:?}")
    }

    #[test]
    fn enable_keeps_a_key_of_the_provider_that_is_asked_for() {
        let enable = |provider| EncryptionGoal::Enable { provider, resources: Vec::new() };
        let cipher = |cipher| enable(Some(ProviderChoice::Static(cipher)));
        let kms = |endpoint: &str| enable(Some(ProviderChoice::Kms(endpoint.into())));
        assert_eq!(chosen(&enable(None), "secrets = identity"), "secretbox:NEW [\"secrets\"]");
        assert_eq!(chosen(&enable(None), "secrets = identity a"), "secretbox:NEW []");
        assert_eq!(chosen(&enable(None), "secrets = kms a"), "kms:kms []");
        assert_eq!(chosen(&cipher(Cipher::AesCbc), "secrets = a"), "aescbc:a []");
        assert_eq!(chosen(&cipher(Cipher::AesGcm), "secrets = a"), "aesgcm:NEW []");
        assert_eq!(chosen(&kms("unix:///run/kms/s"), "secrets = a kms"), "kms:kms []");
        assert_eq!(chosen(&kms("unix:///run/other/s"), "secrets = kms"), "kms:NEW []");
    }

    #[test]
    fn rotate_keeps_the_provider() {
        assert_eq!(chosen(&EncryptionGoal::Rotate, "secrets = a"), "aescbc:NEW []");
        assert_eq!(chosen(&EncryptionGoal::Rotate, "secrets = kms"), "kms:kms []");
        let plain = target(&EncryptionGoal::Rotate, &Keyring::default(), now());
        assert!(matches!(plain, Err(EncryptionError::NotEnabled)));
    }
}
