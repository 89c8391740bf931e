//! Reads the addresses that a state directory knows, and passes those of `coordinator members find` to the node that runs
//! there. They are only hints: the node that answers must prove its key.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cli::replace_file::{FileSync, replace_public_file};
use transport::address_list::{addresses, udp_of};
use wire::limits::GROUP_MEMBERS_MAX;

use crate::server::state;

const FILE: &str = "address-hints";

/// Addresses that the operator has named. They are withdrawn on drop.
pub(crate) struct NamedAddresses(PathBuf);

impl NamedAddresses {
    pub(crate) fn write(state_dir: &Path, list: &str) -> io::Result<Self> {
        let path = state_dir.join(FILE);
        replace_public_file(&path, list.as_bytes(), FileSync::Never)?;
        Ok(Self(path))
    }
}

impl Drop for NamedAddresses {
    fn drop(&mut self) {
        // A hint that stays does no harm.
        let _ = fs::remove_file(&self.0);
    }
}

/// Returns the addresses that the operator has named.
pub(crate) fn named(state_dir: &Path) -> Vec<String> {
    udp_addresses(&fs::read_to_string(state_dir.join(FILE)).unwrap_or_default())
}

/// Returns those, and then the members'.
pub(crate) fn stored(state_dir: &Path) -> Vec<String> {
    let members = state::read_address(state_dir).unwrap_or_default();
    [named(state_dir), udp_addresses(&members)].concat()
}

fn udp_addresses(list: &str) -> Vec<String> {
    addresses(list).take(GROUP_MEMBERS_MAX).map(|address| udp_of(address).to_owned()).collect()
}
