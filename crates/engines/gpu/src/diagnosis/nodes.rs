//! Tries the device nodes through which a Vulkan driver reaches a card.

use std::io::ErrorKind;

use super::{
    host::DiagnosedHost,
    problem::{NodeGroup, ProblemCause},
};
use crate::cards::PciCard;

/// The node that all cards of NVIDIA's own driver share.
pub(super) const NVIDIA_CONTROL: &str = "/dev/nvidiactl";
/// A control group refuses a device with this error, and the node's mode with `EACCES`.
const EPERM: i32 = 1;

/// Returns the nodes of a card that is bound to NVIDIA's own driver.
pub(super) fn of_nvidia_card(host: &DiagnosedHost, card: &PciCard) -> Vec<String> {
    let information = host.read(format!("/proc/driver/nvidia/gpus/{}/information", card.bus_address));
    let minor = information.ok().and_then(|text| {
        text.lines().find_map(|line| line.strip_prefix("Device Minor:")?.trim().parse::<u32>().ok())
    });
    [NVIDIA_CONTROL.to_owned()].into_iter().chain(minor.map(|minor| format!("/dev/nvidia{minor}"))).collect()
}

/// Returns the node of a card that Mesa drives.
pub(super) fn of_mesa_card(card: &PciCard) -> Vec<String> {
    card.render_node().map(|name| format!("/dev/dri/{name}")).into_iter().collect()
}

/// Returns why this process cannot open `node`.
pub(super) fn obstacle(host: &DiagnosedHost, node: String) -> Option<ProblemCause> {
    let error = (host.open_device)(&host.locate(&node)).err()?;
    Some(match error.kind() {
        ErrorKind::NotFound => ProblemCause::NoNode { node, in_container: host.is_container() },
        _ if error.raw_os_error() == Some(EPERM) => ProblemCause::NodeWithheld { node },
        ErrorKind::PermissionDenied => ProblemCause::NodeDenied { group: group_of(host, &node), node },
        _ => ProblemCause::NodeFails { node, reason: error.to_string() },
    })
}

fn group_of(host: &DiagnosedHost, node: &str) -> NodeGroup {
    let metadata = host.locate(node).metadata().ok();
    let Some(id) = metadata.as_ref().and_then(system::files::writing_group) else {
        return NodeGroup::Nobody;
    };
    let groups = host.read("/etc/group").unwrap_or_default();
    let name = groups.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)?.parse() == Ok(id)).then(|| name.to_owned())
    });
    name.map_or(NodeGroup::Unnamed { id }, |name| NodeGroup::Named { name, id })
}
