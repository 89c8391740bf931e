//! Names the devices that a program can open below `/dev`.
//!
//! They are no entries of the file system. A path leads to one only where it would be missing otherwise, so listings,
//! inode numbers and a program's own folder `dev` are the same under all rules.

use super::descriptors::{OpenObject, PseudoDevice};

/// The first version of the sandbox rules with devices.
pub(super) const RULES_WITH_DEVICES: u32 = 4;

/// WASI's `filestat` of a device: the type of a character device, and one name.
pub(super) const STATUS: [u64; 8] = [0, 0, 2, 1, 0, 0, 0, 0];

/// `path` starts in the working folder.
pub(super) fn at(path: &str) -> Option<OpenObject> {
    Some(match path.strip_prefix("dev/")? {
        "null" => OpenObject::Device(PseudoDevice::Null),
        "zero" => OpenObject::Device(PseudoDevice::Zero),
        "random" | "urandom" => OpenObject::Device(PseudoDevice::Random),
        "stdin" => OpenObject::Input,
        "stdout" => OpenObject::Output,
        "stderr" => OpenObject::Error,
        _ => return None,
    })
}
