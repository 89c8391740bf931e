//! Identifies a stream by its inode, and blocks the signals that a write may raise.

use std::{
    fs::File,
    io,
    os::{
        fd::{AsFd as _, BorrowedFd},
        unix::fs::MetadataExt as _,
    },
};

use nix::sys::signal::{SigSet, Signal};

pub(crate) fn have_one_destination() -> bool {
    let output = device_and_inode(io::stdout().as_fd());
    output.is_some() && output == device_and_inode(io::stderr().as_fd())
}

fn device_and_inode(stream: BorrowedFd<'_>) -> Option<(u64, u64)> {
    let metadata = File::from(stream.try_clone_to_owned().ok()?).metadata().ok()?;
    // Some sockets have no inode.
    (metadata.ino() != 0).then(|| (metadata.dev(), metadata.ino()))
}

pub(crate) fn write_without_signals() {
    // The call fails only for invalid arguments.
    let _ = SigSet::from_iter([Signal::SIGTTOU, Signal::SIGXFSZ]).thread_block();
}
