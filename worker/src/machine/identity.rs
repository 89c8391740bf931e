//! Tells this machine from others that see the same files, so that it uses nothing that they computed.
//!
//! A cloned image repeats the host name and `/etc/machine-id`, and a home is often shared, so no stored name suffices.
//! The kernel draws its boot id at random, and the hardware has addresses of its own. Taking one machine for two only
//! costs time, so any difference counts.

use std::{
    fs,
    hash::{BuildHasher, RandomState},
    path::Path,
    sync::LazyLock,
};

use system::machine::{firmware_id, mac_boot_id};
use wire::codec;

/// The `addr_assign_type` of a network card whose address is its permanent one.
const PERMANENT_ADDRESS: &str = "0";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MachineIdentity {
    /// Differs between machines, and after each reboot.
    pub until_reboot: u64,
    /// Survives a reboot if the hardware can be identified. Virtual machines may have the same, so it is only used
    /// together with a worker's key.
    pub lasting: u64,
}

impl MachineIdentity {
    #[must_use]
    pub fn own() -> Self {
        static OWN: LazyLock<MachineIdentity> = LazyLock::new(|| MachineIdentity::below(Path::new("/")));
        *OWN
    }

    /// Identifies the machine whose `/proc`, `/sys` and `/etc` are below `root`.
    #[must_use]
    pub fn below(root: &Path) -> Self {
        let names = ["proc/sys/kernel/hostname", "etc/machine-id"].map(|path| read(&root.join(path)));
        let hardware = hardware_ids(root);
        let boot = read(&root.join("proc/sys/kernel/random/boot_id"))
            .or_else(mac_boot_id)
            // Without a boot id, as on Windows, each process counts as a boot.
            .unwrap_or_else(|| RandomState::new().hash_one(0).to_string());
        let hash = |boot: Option<&str>| {
            let hash = blake3::hash(&codec::encode(&(&names, &hardware, boot)));
            u64::from_le_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
        };
        Self { until_reboot: hash(Some(&boot)), lasting: hash(hardware.is_empty().then_some(&boot)) }
    }
}

/// Returns the permanent addresses of the network cards, or the UUID of a Mac or a Windows PC. A container usually sees none.
fn hardware_ids(root: &Path) -> Vec<String> {
    let interfaces = fs::read_dir(root.join("sys/class/net")).into_iter().flatten().flatten();
    let cards = interfaces.map(|entry| entry.path()).filter(|interface| interface.join("device").exists());
    let address = |card: &Path| {
        let is_permanent = read(&card.join("addr_assign_type"))? == PERMANENT_ADDRESS;
        read(&card.join(if is_permanent { "address" } else { "bonding_slave/perm_hwaddr" }))
    };
    let mut ids: Vec<String> = cards.filter_map(|card| address(&card)).collect();
    ids.extend(firmware_id());
    ids.sort();
    ids
}

fn read(path: &Path) -> Option<String> {
    let bytes = fs::read(path).ok()?;
    Some(String::from_utf8_lossy(&bytes).trim().to_owned()).filter(|text| !text.is_empty())
}
