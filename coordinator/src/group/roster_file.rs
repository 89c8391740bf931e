//! Stores the roster of a member that was started with `serve`. A peer stores its own.
//!
//! Without it, a restarted member that is elected would take the members of absent peers for fixed ones, and never replace
//! them.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use cli::replace_file::{FileSync, replace_file};
use tracing::warn;
use transport::{known_roster::KnownRoster, task};
use wire::{codec, limits::FRAME_BYTES_MAX, peer::SignedRoster};

use super::membership::Membership;

const FILE: &str = "roster";

/// Offers the stored roster to `roster`. A missing or damaged file is ignored, because the leader sends the next one.
pub(super) fn load(state_dir: &Path, roster: &KnownRoster) {
    let mut bytes = Vec::new();
    let file = File::open(Membership::dir(state_dir).join(FILE));
    if file.and_then(|file| file.take(FRAME_BYTES_MAX as u64).read_to_end(&mut bytes)).is_ok()
        && let Ok(signed) = codec::decode("list of peers", &bytes, FRAME_BYTES_MAX)
    {
        roster.restore(signed);
    }
}

/// Stores each new roster, until the future is dropped.
pub(super) async fn keep(state_dir: PathBuf, roster: KnownRoster) {
    let mut changes = roster.subscribe();
    while changes.changed().await.is_ok() {
        let Some(newest) = changes.borrow_and_update().clone() else { continue };
        let dir = Membership::dir(&state_dir);
        match task::spawn_blocking(move || store(&dir, &newest.signed)).await {
            // A standalone coordinator has no such directory, and no members to tell apart.
            Ok(Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                warn!(%error, "the list of peers cannot be stored");
            }
            _ => {}
        }
    }
}

fn store(dir: &Path, signed: &SignedRoster) -> io::Result<()> {
    replace_file(&dir.join(FILE), &codec::encode_message(signed), FileSync::Content)
}
