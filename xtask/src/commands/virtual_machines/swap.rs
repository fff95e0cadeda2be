//! A swap partition at the end of the disk. systemd turns it on at each boot, whether or not `/etc/fstab` lists it.

use dev::machine::Machine;

use super::stage::Stage;
use crate::error::Error;

/// Creates the partition and turns it on, as an installer does.
const ADD: &str = "set -e
    echo type=swap | sfdisk --quiet --append --force --no-reread /dev/vda
    partx --add --nr 3 /dev/vda; udevadm settle
    mkswap --quiet /dev/vda3; swapon /dev/vda3";
const LIST: &str =
    r#"echo "UUID=$(blkid --output value --match-tag UUID /dev/vda3) none swap sw 0 0" >>/etc/fstab"#;

/// What turns the partition on at boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum By {
    /// An entry of `/etc/fstab`.
    Fstab,
    /// systemd alone, by the type of the partition.
    PartitionType,
}

pub fn add(stage: &Stage<'_>, machine: &Machine, by: By) -> Result<(), Error> {
    stage.step(machine, "a swap partition", ADD)?;
    match by {
        By::Fstab => stage.step(machine, "/etc/fstab has it", LIST).map(drop),
        By::PartitionType => Ok(()),
    }
}

pub fn is_off(stage: &Stage<'_>, machine: &Machine) -> Result<(), Error> {
    stage.step(machine, "no swap space is in use", r#"test -z "$(swapon --show)""#).map(drop)
}

pub fn is_on(stage: &Stage<'_>, machine: &Machine) -> Result<(), Error> {
    stage.step(machine, "the swap partition is in use again", "swapon --show | grep /dev/vda3").map(drop)
}
