//! Tells whether a card may still appear on a Linux machine, and when to look for it.

use std::{
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::{Path, PathBuf},
};

use super::{
    DriverStack, LOADER, OfferedAdapter,
    host::DiagnosedHost,
    manifests::{DriverManifest, DriverState},
    nodes, wsl,
};
use crate::cards::{CardVendor, PciCard};

/// Kernel modules are loaded, and their nodes get their permissions, within so many seconds after the boot.
const BOOT_S: f64 = 180.0;
/// Parts of the names of the software drivers.
const SOFTWARE_WORDS: [&str; 2] = ["lvp", "swiftshader"];
/// Parts of the names of the drivers that distributions install whatever card the machine has.
const BUNDLED_WORDS: [&str; 12] = [
    "radeon",
    "intel",
    "nouveau",
    "nvidia",
    "virtio",
    "gfxstream",
    "asahi",
    "freedreno",
    "broadcom",
    "panfrost",
    "powervr",
    "dzn",
];

impl DiagnosedHost {
    /// Returns the manifests of all Vulkan drivers.
    pub fn manifests(&self) -> Vec<PathBuf> {
        DriverManifest::all(self).into_iter().map(|manifest| manifest.path).collect()
    }

    /// Returns the manifests of the drivers that somebody has installed for a particular card.
    pub fn special_manifests(&self) -> Vec<PathBuf> {
        let mut manifests = DriverManifest::all(self);
        manifests
            .retain(|manifest| !manifest.is_named(&SOFTWARE_WORDS) && !manifest.is_named(&BUNDLED_WORDS));
        manifests.into_iter().map(|manifest| manifest.path).collect()
    }

    /// Loads the Vulkan loader and the drivers, and returns whether it and one of them do load.
    pub fn has_sound_driver(&self) -> bool {
        (self.load_library)(Path::new(LOADER)).is_ok()
            && DriverManifest::all(self).iter().any(|manifest| manifest.try_out(self) == DriverState::Usable)
    }

    /// Returns whether the kernel may still add a card to the adapters `offered`. A container gets no further device.
    pub fn expects_card(&self, offered: &[OfferedAdapter]) -> bool {
        if self.is_container() {
            return false;
        }
        let manifests = DriverManifest::all(self);
        let has_driver = |vendor: CardVendor| {
            manifests.iter().any(|manifest| manifest.is_named(DriverStack::usual_for(vendor).file_words()))
        };
        let cards: Vec<PciCard> =
            PciCard::all(&self.root).into_iter().filter(|card| has_driver(card.vendor)).collect();
        if cards.iter().any(|card| self.awaits_kernel(card)) {
            return true;
        }
        // A card need not be on the PCI bus, and an external one gets there late.
        let hardware = offered.iter().filter(|adapter| **adapter != OfferedAdapter::Software).count();
        let has_hardware_driver = manifests.iter().any(|manifest| !manifest.is_named(&SOFTWARE_WORDS));
        self.has_just_booted() && has_hardware_driver && hardware < cards.len().max(1)
    }

    /// Returns whether the card has no kernel driver yet, or no nodes.
    fn awaits_kernel(&self, card: &PciCard) -> bool {
        let is_missing = |node: &String| !self.locate(node).exists();
        card.kernel_driver().is_none_or(|driver| match DriverStack::of(&driver) {
            Some(DriverStack::Nvidia) => nodes::of_nvidia_card(self, card).iter().any(is_missing),
            Some(_) => nodes::of_mesa_card(card).first().is_none_or(is_missing),
            None => false,
        })
    }

    fn has_just_booted(&self) -> bool {
        let uptime = self.read("/proc/uptime").unwrap_or_default();
        uptime.split_whitespace().next().and_then(|text| text.parse::<f64>().ok()).is_some_and(|s| s < BOOT_S)
    }

    /// Returns a number that changes when a card's node or a driver comes or goes, or a node gets other permissions. It
    /// opens no node, so a card that sleeps stays asleep.
    pub fn fingerprint(&self) -> u64 {
        let entries = |folder: &str| fs::read_dir(self.locate(folder)).into_iter().flatten().flatten();
        let of_nvidia =
            entries("/dev").filter(|node| node.file_name().as_encoded_bytes().starts_with(b"nvidia"));
        let mut nodes: Vec<PathBuf> = entries("/dev/dri").chain(of_nvidia).map(|node| node.path()).collect();
        nodes.push(self.locate(wsl::NODE));
        nodes.sort();
        let mut hasher = DefaultHasher::new();
        for node in nodes {
            node.metadata().ok().map(|metadata| system::files::writing_group(&metadata)).hash(&mut hasher);
            node.hash(&mut hasher);
        }
        for manifest in super::manifests::paths(self) {
            self.locate(&manifest).metadata().and_then(|metadata| metadata.modified()).ok().hash(&mut hasher);
            manifest.hash(&mut hasher);
        }
        hasher.finish()
    }
}
