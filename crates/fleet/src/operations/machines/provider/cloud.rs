//! The clouds for which Kubewright has a module of OpenTofu, and where in them the machines of a zone go.
//!
//! A new cluster gets its own copy of the script and the module in `providers/`, which then works like any other provider. So they are
//! there however Kubewright was installed, and a later release never changes the module of running machines.

use std::net::IpAddr;
use std::path::Path;

use cluster::api::ip::{Subnet, parse_ip};
use host::Host;
use host::files::FileSpec;

use super::{Answer, Machine};
use crate::FleetError;
use crate::file::{MachineProvider, Role};
use crate::operations::machines::refusal::usage;

/// A cloud that `--provider` can name for a new cluster.
#[derive(Debug)]
pub struct Cloud {
    /// The value of `--provider`.
    pub name: &'static str,
    /// The text of `main.tf`.
    module: &'static str,
    /// What stands between a region and the letter of its zone.
    zone_separator: &'static str,
    example_zone: &'static str,
    /// Whether a further zone needs `--subnet` and, with `--use-existing-control-plane`, `--control-plane-address`.
    needs_addresses: bool,
}

static CLOUDS: [Cloud; 2] = [
    Cloud {
        name: "aws",
        module: include_str!("../../../../providers/aws/main.tf"),
        zone_separator: "",
        example_zone: "us-west-2a",
        needs_addresses: true,
    },
    Cloud {
        name: "gce",
        module: include_str!("../../../../providers/gce/main.tf"),
        zone_separator: "-",
        example_zone: "us-central1-a",
        needs_addresses: false,
    },
];

const SCRIPT_NAME: &str = "provider";
const SCRIPT: &str = include_str!("../../../../providers/provider");
const COMMON_FILES: [(&str, &str); 3] = [
    (".gitignore", include_str!("../../../../providers/gitignore")),
    ("common.tf", include_str!("../../../../providers/common.tf")),
    ("cloud-controller.tftpl", include_str!("../../../../providers/cloud-controller.tftpl")),
];
/// The position in its subnet that `common.tf` gives the first control-plane node.
const FIRST_ADDRESS: u32 = 9;
/// AWS has no larger subnets, and smaller ones leave no room for load balancers.
const SUBNET_PREFIXES: std::ops::RangeInclusive<u8> = 16..=27;

impl Cloud {
    /// Returns the cloud of this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        CLOUDS.iter().find(|cloud| cloud.name == name)
    }

    /// Returns the cloud whose module the provider is a copy of. A program that only has the name of a cloud is none.
    pub fn of(provider: &MachineProvider) -> Option<&'static Self> {
        CLOUDS.iter().find(|cloud| cloud.provider(&provider.cluster) == *provider)
    }

    /// Returns the field `provider` for a new cluster. The program's path begins at the directory of the cluster file.
    pub fn provider(&self, cluster: &str) -> MachineProvider {
        MachineProvider {
            program: format!("./{cluster}.{}/{SCRIPT_NAME}", self.name),
            cluster: cluster.into(),
        }
    }

    /// Writes the module, and then the script as `program`. The directory is private, because it will hold the state.
    pub fn install(&self, host: &dyn Host, program: &Path) -> Result<(), FleetError> {
        let directory = program.parent().unwrap_or(Path::new("."));
        host.create_directories(directory, 0o700).map_err(FleetError::Host)?;
        let texts = COMMON_FILES
            .into_iter()
            .chain([("main.tf", self.module)])
            .map(|(name, text)| (name, 0o644, text));
        for (name, mode, text) in texts.chain([(SCRIPT_NAME, 0o755, SCRIPT)]) {
            host.write_file(&FileSpec::new(&directory.join(name), mode, text.as_bytes()))
                .map_err(FleetError::Host)?;
        }
        Ok(())
    }

    /// Checks the region and the subnet of the wanted machines, which share a zone, against the existing machines, and fills in what
    /// was not given.
    pub fn place(&self, wanted: &mut [Machine], listed: &Answer) -> Result<(), FleetError> {
        let Some(first) = wanted.first() else { return Ok(()) };
        let Some(zone) = first.zone.as_deref() else {
            return Err(usage(format!("machines on {} need a zone", self.name), self.zone_help()));
        };
        let existing: Vec<&Machine> = listed.machines.iter().filter(|machine| !machine.incomplete).collect();
        let region = self.region(zone, first.region.as_deref(), &existing)?;
        let subnet = self.subnet(zone, first.subnet.as_deref(), &existing, listed)?;
        for machine in wanted {
            (machine.region, machine.subnet) = (Some(region.clone()), Some(subnet.to_string()));
        }
        Ok(())
    }

    /// Checks `--control-plane-address` for machines that have been placed. `adds_zone` is `--use-existing-control-plane`.
    pub fn check_control_plane_address(
        &self,
        given: &str,
        adds_zone: bool,
        wanted: &[Machine],
        existing: &[Machine],
    ) -> Result<(), FleetError> {
        let control_planes =
            existing.iter().filter(|machine| machine.role == Role::ControlPlane && !machine.incomplete);
        let mut addresses: Vec<IpAddr> =
            control_planes.filter_map(|machine| machine.internal_address).collect();
        if addresses.is_empty() {
            addresses.extend(wanted.first().and_then(|machine| subnet_of(machine)?.nth(FIRST_ADDRESS)));
        }
        let Some(first) = addresses.first() else { return Ok(()) };
        let reason = match given {
            "" if adds_zone && self.needs_addresses => {
                format!("a further zone on {} needs the internal address of the control plane", self.name)
            }
            "" => return Ok(()),
            _ if parse_ip(given).is_some_and(|address| addresses.contains(&address)) => return Ok(()),
            _ => format!("{given:?} is not the internal address of a control-plane node of this cluster"),
        };
        Err(usage(reason, format!("add --control-plane-address {first}, or set MASTER_INTERNAL_IP={first}")))
    }

    fn zone_help(&self) -> String {
        format!("name a zone such as this: --zone {}", self.example_zone)
    }

    fn region(&self, zone: &str, given: Option<&str>, existing: &[&Machine]) -> Result<String, FleetError> {
        let derived = zone
            .strip_suffix(|letter: char| letter.is_ascii_lowercase())
            .and_then(|rest| rest.strip_suffix(self.zone_separator))
            .filter(|region| region.ends_with(|digit: char| digit.is_ascii_digit()));
        let Some(region) = given.or(derived) else {
            return Err(usage(format!("{zone:?} is not a zone of {}", self.name), self.zone_help()));
        };
        if !zone.starts_with(region) {
            return Err(usage(format!("zone {zone} is not in the region {region}"), "leave out --region"));
        }
        match existing.iter().find_map(|machine| machine.region.as_deref().filter(|other| *other != region)) {
            Some(other) => Err(usage(
                format!("zone {zone} is not in the cluster's region, {other}"),
                format!("choose a zone of {other}"),
            )),
            None => Ok(region.into()),
        }
    }

    fn subnet(
        &self,
        zone: &str,
        given: Option<&str>,
        existing: &[&Machine],
        listed: &Answer,
    ) -> Result<Subnet, FleetError> {
        let kept =
            listed.subnets.iter().filter_map(|(zone, subnet)| Some((zone.as_str(), Subnet::parse(subnet)?)));
        let used =
            existing.iter().filter_map(|machine| Some((machine.zone.as_deref()?, subnet_of(machine)?)));
        let taken: Vec<(&str, Subnet)> = used.chain(kept).collect();
        let own = taken.iter().find(|(other, _)| *other == zone).map(|(_, subnet)| *subnet);
        let overlap = |subnet: Subnet| {
            taken.iter().find(|(_, other)| other.contains(subnet.address) || subnet.contains(other.address))
        };
        // The /24s after the first two bytes of the other zones.
        let [first, second] = match taken.first().map(|(_, subnet)| subnet.address) {
            Some(IpAddr::V4(address)) => [address.octets()[0], address.octets()[1]],
            _ => [172, 20],
        };
        let free = (0..=u8::MAX)
            .map(|third| Subnet { address: IpAddr::from([first, second, third, 0]), prefix: 24 })
            .find(|subnet| overlap(*subnet).is_none());
        let refuse = |reason: String| {
            let range = own.or(free).map_or_else(|| "RANGE".into(), |subnet| subnet.to_string());
            usage(reason, format!("use --subnet {range}, or set KUBE_SUBNET_CIDR={range}"))
        };
        let Some(text) = given else {
            let chosen = own.or(free.filter(|_| taken.is_empty() || !self.needs_addresses));
            return chosen.ok_or_else(|| refuse(format!("zone {zone} needs a subnet of its own")));
        };
        let is_usable = |subnet: &Subnet| {
            subnet.address.is_ipv4() && SUBNET_PREFIXES.contains(&subnet.prefix) && subnet.to_string() == text
        };
        let (largest, smallest) = (SUBNET_PREFIXES.start(), SUBNET_PREFIXES.end());
        let subnet = Subnet::parse(text).filter(is_usable).ok_or_else(|| {
            refuse(format!(
                "the subnet {text:?} is not the first address of an IPv4 range of /{largest} to /{smallest}"
            ))
        })?;
        match (own, overlap(subnet)) {
            (Some(own), _) if own != subnet => {
                Err(refuse(format!("zone {zone} has the subnet {own}, which cannot change")))
            }
            (None, Some((other, its))) => {
                Err(refuse(format!("the subnet {subnet} overlaps {its} of zone {other}")))
            }
            _ => Ok(subnet),
        }
    }
}

fn subnet_of(machine: &Machine) -> Option<Subnet> {
    Subnet::parse(machine.subnet.as_deref()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(zone: &str, subnet: &str) -> Machine {
        let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        Machine { zone: given(zone), subnet: given(subnet), ..Machine::default() }
    }

    /// Places a machine in the last of these zones, after one in each of the others. Returns its region and subnet, or the error.
    fn placed(cloud: &str, zones: &[(&str, &str)]) -> String {
        let mut listed = Answer::default();
        for (zone, subnet) in zones {
            let mut wanted = [machine(zone, subnet)];
            if let Err(error) = Cloud::named(cloud).unwrap().place(&mut wanted, &listed) {
                return error.to_string();
            }
            listed.machines.extend(wanted);
        }
        let last = listed.machines.pop().unwrap();
        format!("{} {}", last.region.unwrap(), last.subnet.unwrap())
    }

    #[test]
    fn a_zone_on_aws_gets_a_subnet_that_overlaps_no_other() {
        let further = |zone, subnet| placed("aws", &[("us-west-2a", ""), (zone, subnet)]);
        assert_eq!(further("us-west-2a", ""), "us-west-2 172.20.0.0/24");
        assert_eq!(further("us-west-2a", "172.20.0.0/24"), "us-west-2 172.20.0.0/24");
        assert_eq!(further("us-west-2b", "172.20.1.0/24"), "us-west-2 172.20.1.0/24");
        assert_eq!(further("us-west-2b", ""), "zone us-west-2b needs a subnet of its own");
        for subnet in ["172.20.0.0/24", "172.20.0.128/25", "172.20.0.0/16"] {
            assert_eq!(
                further("us-west-2b", subnet),
                format!("the subnet {subnet} overlaps 172.20.0.0/24 of zone us-west-2a")
            );
        }
        for subnet in ["nonsense", "172.20.1.5/24", "172.20.1.0/30", "10.0.0.0/8", "fd00::/24"] {
            assert!(
                further("us-west-2b", subnet).contains("is not the first address of an IPv4 range"),
                "{subnet}"
            );
        }
        assert!(further("us-west-2a", "172.20.1.0/24").ends_with("which cannot change"));
        assert_eq!(
            further("eu-west-1a", "172.20.1.0/24"),
            "zone eu-west-1a is not in the cluster's region, us-west-2"
        );
    }

    #[test]
    fn zones_on_gce_get_the_next_free_subnet() {
        let zones = [("us-central1-a", ""), ("us-central1-b", ""), ("us-central1-f", "")];
        assert_eq!(placed("gce", &zones), "us-central1 172.20.2.0/24");
        assert_eq!(
            placed("gce", &[("us-central1-a", "10.1.0.0/20"), ("us-central1-b", "")]),
            "us-central1 10.1.16.0/24"
        );
    }

    #[test]
    fn a_zone_without_machines_keeps_its_subnet() {
        let subnets = [("us-central1-b".to_owned(), "172.20.1.0/24".to_owned())].into();
        let listed = Answer {
            machines: vec![machine("us-central1-a", "172.20.0.0/24")],
            subnets,
            ..Answer::default()
        };
        for (zone, subnet) in [("us-central1-b", "172.20.1.0/24"), ("us-central1-f", "172.20.2.0/24")] {
            let mut wanted = [machine(zone, "")];
            Cloud::named("gce").unwrap().place(&mut wanted, &listed).unwrap();
            assert_eq!(wanted[0].subnet.as_deref(), Some(subnet));
        }
    }

    #[test]
    fn a_zone_must_be_one_of_its_cloud() {
        assert_eq!(placed("aws", &[("", "")]), "machines on aws need a zone");
        for (cloud, zone) in
            [("aws", "us-central1-a"), ("aws", "us-west-2"), ("gce", "us-west-2a"), ("gce", "a")]
        {
            assert_eq!(placed(cloud, &[(zone, "")]), format!("{zone:?} is not a zone of {cloud}"));
        }
    }
}
