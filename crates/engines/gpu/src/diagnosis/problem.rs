//! Defines what the diagnosis finds, and words each finding and its remedy.

use std::{fmt, path::PathBuf};

use crate::cards::CardVendor;

/// Something that keeps Vulkan from offering a GPU. It displays as the finding and its remedy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GpuProblem {
    /// The vendor of the cards that the problem hides, if the machine has any.
    pub vendor: Option<CardVendor>,
    /// Whether the machine is known to have a card that the problem hides.
    pub hides_card: bool,
    pub(super) cause: ProblemCause,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ProblemCause {
    NoLoader {
        reason: String,
    },
    NoManifest,
    /// A variable of the Vulkan loader replaces or filters the installed drivers.
    Restricted {
        variable: &'static str,
    },
    BadManifest {
        manifest: PathBuf,
        reason: String,
    },
    BadLibrary {
        manifest: PathBuf,
        reason: String,
    },
    NoKernelDriver {
        bus_address: String,
        bound: Option<String>,
    },
    NoDriver {
        in_container: bool,
    },
    /// The card is bound to nouveau, for which Mesa has the Vulkan driver.
    NoNouveauDriver,
    NoNode {
        node: String,
        in_container: bool,
    },
    NodeDenied {
        node: String,
        group: NodeGroup,
    },
    /// The node's permissions suffice, and a control group forbids it.
    NodeWithheld {
        node: String,
    },
    NodeFails {
        node: String,
        reason: String,
    },
    NoGraphicsCapability,
    NoEgl,
    /// Nothing is missing, and the driver still offers no adapter.
    NotOffered,
    NoWslNode {
        in_container: bool,
    },
    NoDirect3d,
    NoWslDriver,
    NotOfferedInWsl,
}

/// The group whose members may open a device node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeGroup {
    Named {
        name: String,
        id: u32,
    },
    /// A container knows the groups of its host only by number.
    Unnamed {
        id: u32,
    },
    /// Only the node's owner may open it.
    Nobody,
}

impl GpuProblem {
    /// Returns the stable name of the cause, for scripts.
    pub fn code(&self) -> &'static str {
        match self.cause {
            ProblemCause::NoLoader { .. } => "no_loader",
            ProblemCause::NoManifest => "no_manifest",
            ProblemCause::Restricted { .. } => "drivers_restricted",
            ProblemCause::BadManifest { .. } => "bad_manifest",
            ProblemCause::BadLibrary { .. } | ProblemCause::NoEgl | ProblemCause::NoDirect3d => "bad_library",
            ProblemCause::NoKernelDriver { .. } => "no_kernel_driver",
            ProblemCause::NoDriver { .. } | ProblemCause::NoNouveauDriver | ProblemCause::NoWslDriver => {
                "no_driver"
            }
            ProblemCause::NoNode { .. } | ProblemCause::NoWslNode { .. } => "no_device_node",
            ProblemCause::NodeDenied { .. } | ProblemCause::NodeWithheld { .. } => "device_not_permitted",
            ProblemCause::NodeFails { .. } => "device_fails",
            ProblemCause::NoGraphicsCapability => "no_graphics_capability",
            ProblemCause::NotOffered | ProblemCause::NotOfferedInWsl => "not_offered",
        }
    }

    /// Returns what is wrong, in one line.
    pub fn finding(&self) -> String {
        let card = self.vendor.map_or_else(|| "the card".to_owned(), |vendor| format!("the {vendor} card"));
        without_controls(&match &self.cause {
            ProblemCause::NoLoader { reason } => format!("the Vulkan loader is missing ({reason})"),
            ProblemCause::NoManifest => {
                "no Vulkan driver is installed: no vulkan/icd.d has a manifest".to_owned()
            }
            ProblemCause::Restricted { variable } if self.vendor.is_some() => {
                format!("{variable} chooses the Vulkan drivers, and none of them offers {card}")
            }
            ProblemCause::Restricted { variable } => {
                format!("{variable} chooses the Vulkan drivers, and none of them offers an adapter")
            }
            ProblemCause::BadManifest { manifest, reason } => {
                format!("the driver manifest {} is unusable ({reason})", manifest.display())
            }
            ProblemCause::BadLibrary { manifest, reason } => {
                format!("the library of {} does not load ({reason})", manifest.display())
            }
            ProblemCause::NoKernelDriver { bus_address, bound: None } => {
                format!("{card} at {bus_address} has no kernel driver")
            }
            ProblemCause::NoKernelDriver { bus_address, bound: Some(bound) } => {
                format!("{card} at {bus_address} has the kernel driver {bound}, which Vulkan cannot use")
            }
            ProblemCause::NoDriver { .. } => format!("{card} has no Vulkan driver"),
            ProblemCause::NoNouveauDriver => {
                format!("{card} has the kernel driver nouveau, and no Vulkan driver for it")
            }
            ProblemCause::NoNode { node, .. } => format!("{node} of {card} is missing"),
            ProblemCause::NodeDenied { node, .. } => format!("this user may not open {node} of {card}"),
            ProblemCause::NodeWithheld { node } => format!("a control group withholds {node} of {card}"),
            ProblemCause::NodeFails { node, reason } => {
                format!("{node} of {card} cannot be opened ({reason})")
            }
            ProblemCause::NoGraphicsCapability => {
                "NVIDIA's container runtime passed the card without its Vulkan driver".to_owned()
            }
            ProblemCause::NoEgl => {
                "libEGL.so.1, which NVIDIA's Vulkan driver needs, does not load".to_owned()
            }
            ProblemCause::NotOffered => format!("{card} has a Vulkan driver, which does not offer it"),
            ProblemCause::NoWslNode { .. } => {
                "/dev/dxg, through which WSL2 reaches the cards, is missing".to_owned()
            }
            ProblemCause::NoDirect3d => {
                "/usr/lib/wsl/lib lacks libd3d12.so, which Windows provides to WSL2".to_owned()
            }
            ProblemCause::NoWslDriver => {
                "this is WSL2, where only Mesa's Vulkan driver dzn reaches a card, and dzn is not installed"
                    .to_owned()
            }
            ProblemCause::NotOfferedInWsl => {
                "WSL2 has Mesa's Vulkan driver dzn, which offers no card".to_owned()
            }
        })
    }

    /// Returns what to do, in one line.
    pub fn remedy(&self) -> String {
        let is_nvidia = self.vendor == Some(CardVendor::Nvidia);
        without_controls(&match &self.cause {
            ProblemCause::NoLoader { .. } => "install libvulkan1 (Fedora: vulkan-loader, Arch: vulkan-icd-loader)".into(),
            ProblemCause::NoManifest => "install your card's, or mesa-vulkan-drivers, which has a software one".into(),
            ProblemCause::Restricted { variable } => format!("unset or correct {variable}"),
            ProblemCause::BadLibrary { reason, .. } if reason.starts_with("libXext.") || reason.starts_with("libX11.") => {
                "install libxext6, also without a screen".into()
            }
            ProblemCause::BadLibrary { .. } => {
                "install the library that the message names, or reinstall the driver".into()
            }
            ProblemCause::BadManifest { .. } => "reinstall the driver, or remove the manifest".into(),
            ProblemCause::NoKernelDriver { .. } => {
                let module = match self.vendor {
                    Some(CardVendor::Amd) => "amdgpu",
                    Some(CardVendor::Intel) => "i915 or xe",
                    Some(CardVendor::Nvidia) | None => "nvidia",
                };
                format!("install the kernel module {module} with its firmware, and let it take the card; `dmesg` says why it did not")
            }
            ProblemCause::NoDriver { in_container: true } if is_nvidia => {
                format!("on the container's host, {}", install_driver(self.vendor))
            }
            ProblemCause::NoDriver { .. } => install_driver(self.vendor).into(),
            ProblemCause::NoNouveauDriver => "install NVIDIA's own driver, or Mesa's NVK (Mesa 24.1 or later)".into(),
            ProblemCause::NoNode { in_container: true, .. } if is_nvidia => {
                "start the container with --gpus all (podman: --device nvidia.com/gpu=all), or ask for nvidia.com/gpu".into()
            }
            ProblemCause::NoNode { in_container: true, .. } => {
                "start the container with --device /dev/dri, or ask the cluster's device plugin for a GPU".into()
            }
            ProblemCause::NoNode { .. } if is_nvidia => {
                "run nvidia-smi as root once after each boot, or enable nvidia-persistenced: a service may not create the nodes"
                    .into()
            }
            ProblemCause::NoNode { .. } => "run `udevadm trigger`, and do not start a service with PrivateDevices".into(),
            ProblemCause::NodeDenied { group: NodeGroup::Named { name, id }, .. } => {
                format!("add the user to the group {name} and log in again (a container: --group-add {id})")
            }
            ProblemCause::NodeDenied { group: NodeGroup::Unnamed { id }, .. } => {
                format!("give the process the group {id}, with --group-add {id} or supplementalGroups")
            }
            ProblemCause::NodeDenied { group: NodeGroup::Nobody, .. } => {
                "give the node the group render and the mode 0660, and add the user to that group".into()
            }
            ProblemCause::NodeWithheld { .. } => {
                "ask for the card: --gpus-per-node in Slurm, --device for a container, DeviceAllow in a service".into()
            }
            ProblemCause::NodeFails { .. } => "look for the kernel driver's complaint in `dmesg`".into(),
            ProblemCause::NoGraphicsCapability => "add graphics to NVIDIA_DRIVER_CAPABILITIES".into(),
            ProblemCause::NoEgl => "install libegl1, also without a screen".into(),
            ProblemCause::NotOffered => {
                "update the driver and reboot; `VK_LOADER_DEBUG=all vulkaninfo` tells more, and some cards have no Vulkan".into()
            }
            ProblemCause::NoWslNode { in_container: true } => {
                "start the container with --device /dev/dxg --volume /usr/lib/wsl:/usr/lib/wsl, or run worker.exe on Windows".into()
            }
            ProblemCause::NoWslNode { in_container: false } | ProblemCause::NotOfferedInWsl => {
                "on Windows, update the card's driver, run `wsl --update`, and check that `wsl --list --verbose` says version 2; \
                 or run worker.exe there"
                    .into()
            }
            ProblemCause::NoDirect3d => {
                "run `wsl --update` on Windows (a container: --volume /usr/lib/wsl:/usr/lib/wsl), or run worker.exe there".into()
            }
            ProblemCause::NoWslDriver => {
                "run worker.exe on Windows, or install dzn (Arch: vulkan-dzn, Ubuntu: mesa-vulkan-drivers of ppa:kisak/kisak-mesa)"
                    .into()
            }
        })
    }
}

impl fmt::Display for GpuProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.finding(), self.remedy())
    }
}

fn install_driver(vendor: Option<CardVendor>) -> &'static str {
    match vendor {
        Some(CardVendor::Amd) => "install mesa-vulkan-drivers (Arch: vulkan-radeon)",
        Some(CardVendor::Intel) => "install mesa-vulkan-drivers (Arch: vulkan-intel)",
        Some(CardVendor::Nvidia) | None => {
            "install nvidia-vulkan-icd (Ubuntu: libnvidia-gl-VERSION, Arch: nvidia-utils)"
        }
    }
}

/// Keeps the names of files and groups from steering a terminal.
fn without_controls(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}
