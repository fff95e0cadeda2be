//! The script that gives a virtual machine its identity at each start: its name, its addresses, the time, and
//! the SSH key.
//!
//! Many machines start from the same disk or the same saved memory, so none of this can be on the disk.

use std::time::{SystemTime, UNIX_EPOCH};

use dev::machine::{Identity, V4_PREFIX, V6_PREFIX};

/// Where systemd-networkd finds the addresses.
const NETWORK: &str = "/etc/systemd/network/10-machine.network";

/// Removes a machine's network identity before it is saved. Otherwise the machines that resume from it would
/// all use its addresses, and the switch would mix up their traffic. Also drops the page cache, to keep the
/// memory image small.
pub const FORGET: &str = "\
systemctl stop systemd-networkd.socket systemd-networkd
rm /etc/systemd/network/10-machine.network
for link in /sys/class/net/e*; do ip address flush dev ${link##*/}; ip link set ${link##*/} down; done
sync
echo 3 >/proc/sys/vm/drop_caches
";

/// Renders the commands that give a machine this identity. They are idempotent.
pub fn render(identity: &Identity, machine_id: &str, key: &str, now: SystemTime) -> String {
    let (own, gateway) = (identity.addresses(), identity.slot.gateway());
    let (name, mac) = (&identity.name, super::mac(identity));
    let seconds = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    format!(
        "date --set=@{seconds} >/dev/null\n\
         echo {name} >/etc/hostname; hostname {name}\n\
         if ! grep -qx {machine_id} /etc/machine-id; then\n\
         echo {machine_id} >/etc/machine-id; systemctl restart systemd-journald\n\
         fi\n\
         mkdir -p -m 700 /root/.ssh; echo '{key}' >/root/.ssh/authorized_keys\n\
         cat >{NETWORK} <<END\n\
         [Match]\nType=ether\nKind=!*\n\
         [Link]\nMACAddress={mac}\n\
         [Network]\nIPv6AcceptRA=no\n\
         Address={}/{V4_PREFIX}\nAddress={}/{V6_PREFIX}\nGateway={}\nGateway={}\n\
         END\n\
         networkctl reload; systemctl restart systemd-networkd\n",
        own.v4, own.v6, gateway.v4, gateway.v6,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use dev::machine::{MachineIndex, Slot};

    #[test]
    fn a_machine_learns_its_name_and_addresses() {
        let identity = Identity {
            cluster: "c".parse().unwrap(),
            name: "cp1".parse().unwrap(),
            slot: Slot(3),
            index: MachineIndex::new(2).unwrap(),
        };
        let script = render(&identity, "00ff", "ssh-ed25519 AAAA", UNIX_EPOCH);
        for line in [
            "date --set=@0 >/dev/null",
            "Address=10.213.3.12/24",
            "Address=fd4b:7770:213:3::c/64",
            "Gateway=10.213.3.1",
            "MACAddress=52:54:00:d5:03:02",
        ] {
            assert!(script.lines().any(|other| other == line), "{line}: {script}");
        }
        assert!(script.contains("echo cp1 >/etc/hostname") && script.contains("'ssh-ed25519 AAAA'"));
    }
}
