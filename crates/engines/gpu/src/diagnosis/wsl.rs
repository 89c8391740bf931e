//! Examines WSL2, where Windows keeps the cards and their drivers.
//!
//! Linux reaches all cards through one node and through Direct3D 12, whose libraries Windows mounts. The only Vulkan
//! driver on top of these is Mesa's dzn. The PCI bus shows no card, and a maker's driver for Linux finds none.

use super::{
    host::DiagnosedHost,
    manifests::{DriverManifest, DriverState},
    nodes,
    problem::ProblemCause,
};

pub(super) const NODE: &str = "/dev/dxg";
const DIRECT3D_LIBRARY: &str = "/usr/lib/wsl/lib/libd3d12.so";

pub(super) fn is_wsl(host: &DiagnosedHost) -> bool {
    let kernel = host.read("/proc/sys/kernel/osrelease").unwrap_or_default();
    kernel.to_lowercase().contains("microsoft") || host.locate(NODE).exists()
}

/// Returns the broken links between the loader and the cards.
pub(super) fn causes(host: &DiagnosedHost, manifests: &[DriverManifest]) -> Vec<ProblemCause> {
    let mut causes = Vec::new();
    match nodes::obstacle(host, NODE.to_owned()) {
        Some(ProblemCause::NoNode { in_container, .. }) => {
            causes.push(ProblemCause::NoWslNode { in_container });
        }
        Some(cause) => causes.push(cause),
        None if !host.locate(DIRECT3D_LIBRARY).exists() => causes.push(ProblemCause::NoDirect3d),
        None => {}
    }
    let of_dzn = manifests.iter().filter(|manifest| manifest.is_named(&["dzn"]));
    let states: Vec<DriverState> = of_dzn.map(|manifest| manifest.try_out(host)).collect();
    if !states.contains(&DriverState::Usable) {
        let broken = states.into_iter().find_map(|state| match state {
            DriverState::Broken(cause) => Some(cause),
            DriverState::Usable | DriverState::OtherArchitecture => None,
        });
        causes.push(broken.or_else(|| host.restriction()).unwrap_or(ProblemCause::NoWslDriver));
    }
    causes
}
