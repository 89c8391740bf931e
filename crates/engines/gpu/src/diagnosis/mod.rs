//! Explains why a Linux machine offers no GPU, or none of a vendor whose card it has.
//!
//! An adapter needs a chain: the Vulkan loader, a driver's manifest, the library that this names, the kernel's driver,
//! and the card's device nodes. The diagnosis reports every broken link at once. It leaves a vendor alone once one of
//! its cards is offered, because schedulers and containers hide the others on purpose.

mod arrival;
mod host;
mod manifests;
mod nodes;
mod problem;
mod wsl;

use std::path::Path;

use crate::cards::{CardVendor, PciCard};

use manifests::{DriverManifest, DriverState};
use problem::ProblemCause;

pub use host::DiagnosedHost;
pub use manifests::REPLACING_VARIABLES;
pub use problem::GpuProblem;

const LOADER: &str = "libvulkan.so.1";
/// NVIDIA's Vulkan driver loads this at run time, and offers no adapter without it.
const EGL: &str = "libEGL.so.1";

/// What the diagnosis needs to know of an adapter that Vulkan offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum OfferedAdapter {
    Software,
    /// The vendor is `None` if it is none of the three.
    Hardware(Option<CardVendor>),
}

/// A kernel driver, with the Vulkan drivers that work on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum DriverStack {
    Amd,
    Intel,
    Nvidia,
    Nouveau,
}

impl DriverStack {
    fn of(kernel_driver: &str) -> Option<Self> {
        match kernel_driver {
            "amdgpu" => Some(Self::Amd),
            "i915" | "xe" => Some(Self::Intel),
            "nvidia" => Some(Self::Nvidia),
            "nouveau" => Some(Self::Nouveau),
            _ => None,
        }
    }

    fn usual_for(vendor: CardVendor) -> Self {
        match vendor {
            CardVendor::Amd => Self::Amd,
            CardVendor::Intel => Self::Intel,
            CardVendor::Nvidia => Self::Nvidia,
        }
    }

    /// Returns parts of the names of the Vulkan drivers' files.
    fn file_words(self) -> &'static [&'static str] {
        match self {
            Self::Amd => &["radeon", "amd"],
            Self::Intel => &["intel"],
            Self::Nvidia => &["nvidia"],
            Self::Nouveau => &["nouveau"],
        }
    }
}

impl DiagnosedHost {
    /// Returns what is missing on this machine, on which Vulkan lists the adapters `offered`.
    pub fn problems(&self, offered: &[OfferedAdapter]) -> Vec<GpuProblem> {
        let manifests = DriverManifest::all(self);
        let cards = PciCard::all(&self.root);
        let mut problems = Vec::new();
        let general = |cause| GpuProblem { vendor: None, hides_card: false, cause };
        let no_loader = if offered.is_empty() { (self.load_library)(Path::new(LOADER)).err() } else { None };
        let has_loader = no_loader.is_none();
        problems.extend(no_loader.map(|reason| general(ProblemCause::NoLoader { reason })));

        let is_wsl = wsl::is_wsl(self);
        let has_no_card = offered.iter().all(|adapter| *adapter == OfferedAdapter::Software);
        if is_wsl && has_no_card {
            let mut causes = wsl::causes(self, &manifests);
            if causes.is_empty() && has_loader {
                causes.push(self.restriction().unwrap_or(ProblemCause::NotOfferedInWsl));
            }
            let hides_card = self.locate(wsl::NODE).exists();
            problems.extend(causes.into_iter().map(|cause| GpuProblem { vendor: None, hides_card, cause }));
        }

        for vendor in CardVendor::ALL.into_iter().filter(|_| !is_wsl) {
            let cards: Vec<&PciCard> = cards.iter().filter(|card| card.vendor == vendor).collect();
            // Some containers get NVIDIA's nodes, and see no PCI bus.
            let has_node = vendor == CardVendor::Nvidia && self.locate(nodes::NVIDIA_CONTROL).exists();
            let is_present = !cards.is_empty() || (has_node && self.is_container());
            if !is_present || offered.contains(&OfferedAdapter::Hardware(Some(vendor))) {
                continue;
            }
            let mut causes = self.causes_for(vendor, &cards, &manifests);
            if causes.is_empty() && has_loader {
                causes.push(self.restriction().unwrap_or(ProblemCause::NotOffered));
            }
            problems.extend(causes.into_iter().map(|cause| GpuProblem {
                vendor: Some(vendor),
                hides_card: true,
                cause,
            }));
        }

        if has_no_card {
            for manifest in &manifests {
                if let DriverState::Broken(cause) = manifest.try_out(self)
                    && problems.iter().all(|problem| problem.cause != cause)
                {
                    problems.push(general(cause));
                }
            }
        }
        if offered.is_empty() && !is_wsl && problems.iter().all(|problem| problem.vendor.is_none()) {
            let no_manifest = manifests.is_empty().then_some(ProblemCause::NoManifest);
            problems.extend(self.restriction().or(no_manifest).map(general));
        }
        problems
    }

    fn restriction(&self) -> Option<ProblemCause> {
        manifests::restricting_variable(self).map(|variable| ProblemCause::Restricted { variable })
    }

    /// Returns the broken links between the loader and the `cards` of one vendor.
    fn causes_for(
        &self,
        vendor: CardVendor,
        cards: &[&PciCard],
        manifests: &[DriverManifest],
    ) -> Vec<ProblemCause> {
        let mut causes = self.causes_in_the_kernel(cards);
        let bound = cards.iter().filter_map(|card| DriverStack::of(&card.kernel_driver()?)).min();
        let stack = bound.unwrap_or(DriverStack::usual_for(vendor));
        let states: Vec<DriverState> = manifests
            .iter()
            .filter(|manifest| manifest.is_named(stack.file_words()))
            .map(|manifest| manifest.try_out(self))
            .collect();
        if states.contains(&DriverState::Usable) {
            if stack == DriverStack::Nvidia && (self.load_library)(Path::new(EGL)).is_err() {
                causes.push(ProblemCause::NoEgl);
            }
            return causes;
        }

        let in_container = self.is_container();
        if stack == DriverStack::Nvidia && in_container {
            // NVIDIA's runtime brings the driver with the card, so the image needs none.
            if !self.locate(nodes::NVIDIA_CONTROL).exists() && !causes.is_empty() {
                return causes;
            }
            if !self.has_graphics_capability() {
                causes.push(ProblemCause::NoGraphicsCapability);
                return causes;
            }
        }
        let known_causes = causes.len();
        for state in states {
            if let DriverState::Broken(cause) = state {
                causes.push(cause);
            }
        }
        if causes.len() == known_causes {
            causes.push(self.restriction().unwrap_or(match stack {
                DriverStack::Nouveau => ProblemCause::NoNouveauDriver,
                _ => ProblemCause::NoDriver { in_container },
            }));
        }
        causes
    }

    /// Returns what the cards lack of kernel drivers and device nodes, or nothing if one of them lacks nothing.
    fn causes_in_the_kernel(&self, cards: &[&PciCard]) -> Vec<ProblemCause> {
        let mut causes = Vec::new();
        for card in cards {
            let Some(cause) = self.cause_in_the_kernel(card) else { return Vec::new() };
            if !causes.contains(&cause) {
                causes.push(cause);
            }
        }
        causes
    }

    fn cause_in_the_kernel(&self, card: &PciCard) -> Option<ProblemCause> {
        let bound = card.kernel_driver();
        let nodes = match bound.as_deref().and_then(DriverStack::of) {
            None => {
                return Some(ProblemCause::NoKernelDriver { bus_address: card.bus_address.clone(), bound });
            }
            Some(DriverStack::Nvidia) => nodes::of_nvidia_card(self, card),
            Some(_) => nodes::of_mesa_card(card),
        };
        nodes.into_iter().find_map(|node| nodes::obstacle(self, node))
    }

    /// Without the variable, NVIDIA's runtime gives only `compute` and `utility`.
    fn has_graphics_capability(&self) -> bool {
        let capabilities = self.variable("NVIDIA_DRIVER_CAPABILITIES").unwrap_or_default();
        capabilities.split(',').any(|capability| matches!(capability.trim(), "graphics" | "all"))
    }
}
