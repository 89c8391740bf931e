//! Starts this executable again as a child, and exchanges bytes with it.

use std::{
    io::{self, Read, Write},
    process::{Child, Command, ExitStatus},
    sync::Arc,
    time::Duration,
};

use crate::native::child as native;

/// One end of a stream in both directions: a socket on Unix, and a named pipe on Windows. One thread may read while
/// another writes. What the other end has written stays readable after its process has ended.
#[derive(Debug, Clone)]
pub struct ChildLink(Arc<native::LinkEnd>);

/// Returns a command that starts this executable. Ctrl-C does not reach that process.
///
/// # Errors
/// If the executable cannot be found.
pub fn own_command() -> io::Result<Command> {
    native::own_command()
}

/// Starts a child whose standard input is the other end of the link. A read fails with `TimedOut` or `WouldBlock` after
/// `silence_max`.
///
/// The child must exit when its link ends. On Windows, the system also kills it when this process ends.
///
/// # Errors
/// If the child does not start.
pub fn spawn_linked(command: Command, silence_max: Duration) -> io::Result<(Child, ChildLink)> {
    let (child, end) = native::spawn_linked(command, silence_max)?;
    Ok((child, ChildLink(Arc::new(end))))
}

/// Returns whether a user, another process or the system has ended the child, as opposed to a crash.
pub fn was_killed(status: ExitStatus) -> bool {
    native::was_killed(status)
}

impl ChildLink {
    /// Returns the child's end.
    ///
    /// # Errors
    /// If the process has no standard input.
    pub fn to_parent() -> io::Result<Self> {
        Ok(Self(Arc::new(native::LinkEnd::of_standard_input()?)))
    }

    /// Wakes the threads that wait at this end. From now on no read or write waits.
    pub fn hang_up(&self) {
        self.0.hang_up();
    }
}

impl Read for &ChildLink {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// After a failed write the link ends, so that no side waits for the rest of a message.
impl Write for &ChildLink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
