//! `cluster up`: creates the machines of a zone, and either creates a cluster from them or adds them to one.

use host::{Code, ShellWord};
use kubeadm::Event;

use super::operator::{MachineChange, MachineOperator, MachineOutcome};
use super::provider::cloud::Cloud;
use super::provider::{Answer, Machine, names_of};
use super::refusal::{refused, usage};
use super::target::{ProvidedCluster, directory};
use crate::FleetError;
use crate::file::{ClusterFile, Role};

/// What `cluster up` is asked for.
pub struct UpRequest<'a> {
    /// The zone, region and subnet of the machines.
    pub place: Machine,
    /// The number of control-plane machines. A new cluster gets at least one.
    pub control_planes: usize,
    /// The number of worker machines.
    pub workers: usize,
    /// `--use-existing-control-plane`.
    pub uses_existing_control_plane: bool,
    /// `--control-plane-address`, or an empty string.
    pub control_plane_address: &'a str,
    /// Whether the run only shows its request to the provider.
    pub is_dry_run: bool,
}

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Creates machines, and makes them nodes.
    pub fn up(mut self, request: &UpRequest<'_>) -> Result<MachineOutcome<O::Report>, O::Error> {
        let mut wanted = self.name_machines(request)?;
        let unwritten_module = self.place_in_cloud(request, &mut wanted)?;
        if request.is_dry_run {
            return Ok(MachineOutcome::DryRun(self.provider, wanted));
        }
        let unlisted = if unwritten_module.is_some() { Vec::new() } else { self.check_existing(&wanted)? };
        self.check_size(&wanted)?;
        self.check_endpoint(&wanted);
        self.confirm_joining(MachineChange::Create, &wanted, &unlisted)?;
        if let Some(cloud) = unwritten_module {
            self.install_module(cloud)?;
        }
        self.create_and_join(&wanted, &unlisted)
    }

    fn name_machines(&self, request: &UpRequest<'_>) -> Result<Vec<Machine>, FleetError> {
        let is_new = self.is_new()?;
        let control_planes = request.control_planes.max(usize::from(is_new));
        if control_planes > 0 && request.uses_existing_control_plane {
            let (reason, help) = if is_new {
                (
                    format!("{} has no control plane yet", self.record.path.display()),
                    "name the file of the cluster, or create its first zone without",
                )
            } else {
                ("--control-planes asks for more control-plane nodes".to_owned(), "add them without")
            };
            let help = format!("{help} --use-existing-control-plane and KUBE_USE_EXISTING_MASTER");
            return Err(usage(reason, help));
        }
        let mut wanted = request.place.numbered(Role::ControlPlane, control_planes)?;
        wanted.extend(request.place.numbered(Role::Worker, request.workers)?);
        if wanted.is_empty() {
            return Err(usage("no machine was asked for", "add --workers 3"));
        }
        Ok(wanted)
    }

    /// Completes and checks the wanted machines, if they are in a cloud. Returns that cloud if its module has yet to be written. A file
    /// that lists machines never gets a new module, because their state would be missing.
    fn place_in_cloud(
        &self,
        request: &UpRequest<'_>,
        wanted: &mut [Machine],
    ) -> Result<Option<&'static Cloud>, FleetError> {
        let Some(cloud) = Cloud::of(&self.provider) else { return Ok(None) };
        let is_unwritten = (!self.has_file || self.record.hosts()?.names().next().is_none())
            && !self.context.host.try_exists(&self.cloud_script()).map_err(FleetError::Host)?;
        let existing = if is_unwritten { Answer::default() } else { self.program().list()? };
        cloud.place(wanted, &existing)?;
        let (address, adds_zone) = (request.control_plane_address, request.uses_existing_control_plane);
        cloud.check_control_plane_address(address, adds_zone, wanted, &existing.machines)?;
        Ok(is_unwritten.then_some(cloud))
    }

    /// Fails if the provider has machines that are in the way. Returns the wanted ones that exist, and that the file does not list.
    fn check_existing(&self, wanted: &[Machine]) -> Result<Vec<Machine>, O::Error> {
        if self.has_file {
            return self.adoptable(&self.list(&[], false)?, wanted);
        }
        let listed = self.program().list()?.machines;
        if listed.is_empty() {
            return Ok(Vec::new());
        }
        let (program, names) = (&self.provider.program, names_of(&listed));
        let reason = format!("{program} has machines already, although this cluster is a new one: {names}");
        let help = "if they are a cluster of yours, name its file: kubewright cluster up FILE; a provider must list only machines that it has \
                    created for the cluster that it is asked for";
        Err(refused(Code("cluster.foreign-machines"), reason, help).into())
    }

    /// Warns if the second control-plane node of a cluster may move all nodes to another endpoint, which is more than `up` may do.
    fn check_endpoint(&self, wanted: &[Machine]) {
        let Ok(file) = ClusterFile::parse(&self.record.path, &self.record.text) else { return };
        let is_further = |machine: &Machine| {
            machine.role == Role::ControlPlane
                && file.present(Role::ControlPlane).any(|host| host.name != machine.name)
        };
        if file.endpoint.is_none() && wanted.iter().any(is_further) {
            let path = ShellWord::of(&self.record.path);
            let warning = format!(
                "{path} has no endpoint, which a further control-plane node needs; if this command stops after creating the machines, \
             finish it with: kubewright cluster apply {path}"
            );
            self.context.tell(Event::warning(warning));
        }
    }

    /// Writes the module of a new cluster beside its file.
    fn install_module(&self, cloud: &Cloud) -> Result<(), FleetError> {
        let script = self.cloud_script();
        cloud.install(self.context.host, &script)?;
        let place = directory(&script).display();
        self.context.say(format!(
            "The module for OpenTofu and its state are in {place}. Keep this directory: without it, the machines cannot be deleted."
        ));
        Ok(())
    }
}
