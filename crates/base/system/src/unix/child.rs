//! Links a child by a pair of sockets.

use std::{
    env,
    io::{self, Read as _, Write as _},
    net::Shutdown,
    os::{
        fd::OwnedFd,
        unix::{
            net::UnixStream,
            process::{CommandExt as _, ExitStatusExt as _},
        },
    },
    process::{Child, Command, ExitStatus},
    time::Duration,
};

use rustix::process::Signal;

use super::files::standard_input;

#[derive(Debug)]
pub(crate) struct LinkEnd(UnixStream);

pub(crate) fn own_command() -> io::Result<Command> {
    // This link leads to the running executable even after an upgrade has replaced its file.
    let executable = if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { env::current_exe()? };
    let mut command = Command::new(executable);
    command.arg0(env::args_os().next().unwrap_or_default());
    command.process_group(0);
    Ok(command)
}

pub(crate) fn spawn_linked(mut command: Command, silence_max: Duration) -> io::Result<(Child, LinkEnd)> {
    let (socket, other_end) = UnixStream::pair()?;
    socket.set_read_timeout(Some(silence_max))?;
    let child = command.stdin(OwnedFd::from(other_end)).spawn()?;
    Ok((child, LinkEnd(socket)))
}

pub(crate) fn was_killed(status: ExitStatus) -> bool {
    let from_outside = [Signal::KILL, Signal::TERM, Signal::INT, Signal::HUP];
    from_outside.iter().any(|signal| status.signal() == Some(signal.as_raw()))
}

impl LinkEnd {
    pub(crate) fn of_standard_input() -> io::Result<Self> {
        Ok(Self(OwnedFd::from(standard_input()?).into()))
    }

    pub(crate) fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        (&self.0).read(buffer)
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        let written = (&self.0).write(bytes);
        if written.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::Interrupted) {
            // The other side may have said why it ended, so this end stays readable.
            let _ = self.0.shutdown(Shutdown::Write);
        }
        written
    }

    pub(crate) fn hang_up(&self) {
        // The socket may be closed already.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}
