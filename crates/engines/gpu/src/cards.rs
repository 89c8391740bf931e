//! Lists the graphics cards on the PCI bus.
//!
//! Linux lists each PCI device with its class and vendor, whether or not it has a driver
//! (`Documentation/PCI/sysfs-pci.rst` in the kernel). Other systems have no such folder, and yield no card.

use std::{
    fmt, fs,
    path::{Path, PathBuf},
};

const PCI_DEVICES: &str = "sys/bus/pci/devices";
/// The top byte of the 24-bit class of every display controller, also of one without an output.
const DISPLAY_CLASS: u32 = 0x03;

/// A vendor whose cards have a Vulkan driver. The display chips of servers and virtual machines have none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum CardVendor {
    Amd,
    Intel,
    Nvidia,
}

impl CardVendor {
    pub(crate) const ALL: [Self; 3] = [Self::Amd, Self::Intel, Self::Nvidia];

    pub(crate) fn of(pci_vendor: u32) -> Option<Self> {
        match pci_vendor {
            0x1002 => Some(Self::Amd),
            0x8086 => Some(Self::Intel),
            0x10de => Some(Self::Nvidia),
            _ => None,
        }
    }
}

impl fmt::Display for CardVendor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Amd => "AMD",
            Self::Intel => "Intel",
            Self::Nvidia => "NVIDIA",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PciCard {
    pub(crate) vendor: CardVendor,
    /// Such as `0000:01:00.0`.
    pub(crate) bus_address: String,
    folder: PathBuf,
}

impl PciCard {
    /// Returns the cards of the machine whose files are below `root`, ordered by their bus addresses.
    pub(crate) fn all(root: &Path) -> Vec<Self> {
        let devices = fs::read_dir(root.join(PCI_DEVICES)).into_iter().flatten();
        let mut cards: Vec<Self> = devices.filter_map(|device| Self::read(device.ok()?.path())).collect();
        cards.sort_by(|one, other| one.bus_address.cmp(&other.bus_address));
        cards
    }

    fn read(folder: PathBuf) -> Option<Self> {
        let number = |file: &str| {
            let text = fs::read_to_string(folder.join(file)).ok()?;
            u32::from_str_radix(text.trim().strip_prefix("0x")?, 16).ok()
        };
        if number("class")? >> 16 != DISPLAY_CLASS {
            return None;
        }
        let vendor = CardVendor::of(number("vendor")?)?;
        Some(Self { vendor, bus_address: folder.file_name()?.to_str()?.to_owned(), folder })
    }

    /// Returns the name of the kernel's driver that is bound to the card.
    pub(crate) fn kernel_driver(&self) -> Option<String> {
        let link = fs::read_link(self.folder.join("driver")).ok()?;
        Some(link.file_name()?.to_str()?.to_owned())
    }

    /// Returns the name of the card's render node, such as `renderD128`.
    pub(crate) fn render_node(&self) -> Option<String> {
        let nodes = fs::read_dir(self.folder.join("drm")).ok()?;
        nodes
            .filter_map(|node| node.ok()?.file_name().into_string().ok())
            .find(|name| name.starts_with("renderD"))
    }
}
