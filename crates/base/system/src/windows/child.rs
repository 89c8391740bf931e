//! Links a child by a named pipe, and ties its life to this process by a job object.
//!
//! Both ends use overlapped I/O. Without it, a waiting read would block the writes of other threads, and have no timeout.

use std::{
    env,
    fs::File,
    hash::{BuildHasher as _, RandomState},
    io,
    os::windows::{
        fs::OpenOptionsExt as _,
        io::{AsRawHandle as _, OwnedHandle},
        process::CommandExt as _,
    },
    process::{Child, Command, ExitStatus},
    ptr::{null, null_mut},
    time::Duration,
};

use windows_sys::{
    Win32::{
        Foundation::{ERROR_IO_PENDING, HANDLE, STATUS_CONTROL_C_EXIT, WAIT_OBJECT_0, WAIT_TIMEOUT},
        Storage::FileSystem::{
            FILE_FLAG_FIRST_PIPE_INSTANCE, FILE_FLAG_OVERLAPPED, PIPE_ACCESS_DUPLEX, ReadFile, WriteFile,
        },
        System::{
            IO::{CancelIoEx, GetOverlappedResult, OVERLAPPED},
            JobObjects::{
                AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION,
                JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
                JobObjectExtendedLimitInformation, SetInformationJobObject,
            },
            Pipes::{CreateNamedPipeW, PIPE_REJECT_REMOTE_CLIENTS},
            Threading::{CREATE_NEW_PROCESS_GROUP, CreateEventW, INFINITE, SetEvent, WaitForMultipleObjects},
        },
    },
    core::BOOL,
};

use super::{
    calls::{check, own_handle, size_bytes, wide},
    files::standard_input,
};

/// The pipe's buffer in each direction, and the most that one call transfers.
const BUFFER_BYTES: u32 = 1 << 20;
/// The exit codes that the Task Manager, `Stop-Process` and a closed console leave.
const KILLED_CODES: [i32; 3] = [1, -1, STATUS_CONTROL_C_EXIT];

#[derive(Debug)]
pub(crate) struct LinkEnd {
    pipe: OwnedHandle,
    /// An event.
    hung_up: OwnedHandle,
    read_timeout_ms: u32,
    /// The system kills the child when this is closed.
    _job: Option<OwnedHandle>,
}

pub(crate) fn own_command() -> io::Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
    Ok(command)
}

pub(crate) fn spawn_linked(mut command: Command, silence_max: Duration) -> io::Result<(Child, LinkEnd)> {
    let (pipe, other_end) = new_pipe()?;
    let hung_up = new_event()?;
    let job = new_job()?;
    let child = command.stdin(other_end).spawn()?;
    // SAFETY: both handles are open. After a failure the link ends, and with it the child.
    check(unsafe { AssignProcessToJobObject(job.as_raw_handle(), child.as_raw_handle()) })?;
    let read_timeout_ms = u32::try_from(silence_max.as_millis()).unwrap_or(INFINITE);
    Ok((child, LinkEnd { pipe, hung_up, read_timeout_ms, _job: Some(job) }))
}

pub(crate) fn was_killed(status: ExitStatus) -> bool {
    status.code().is_some_and(|code| KILLED_CODES.contains(&code))
}

/// The pipe has one instance, so this fails if another process takes its name or connects first.
fn new_pipe() -> io::Result<(OwnedHandle, File)> {
    let name = format!(r"\\.\pipe\quorate-{:016x}", RandomState::new().hash_one(0));
    let wide_name = wide(&name);
    // SAFETY: the name ends in a zero, and the attributes may be null.
    let pipe = unsafe {
        own_handle(CreateNamedPipeW(
            wide_name.as_ptr(),
            PIPE_ACCESS_DUPLEX | FILE_FLAG_OVERLAPPED | FILE_FLAG_FIRST_PIPE_INSTANCE,
            PIPE_REJECT_REMOTE_CLIENTS,
            1,
            BUFFER_BYTES,
            BUFFER_BYTES,
            0,
            null(),
        ))
    }?;
    let other_end = File::options().read(true).write(true).custom_flags(FILE_FLAG_OVERLAPPED).open(name)?;
    Ok((pipe, other_end))
}

/// Returns an event that stays set once it is set.
fn new_event() -> io::Result<OwnedHandle> {
    // SAFETY: the attributes and the name may be null.
    unsafe { own_handle(CreateEventW(null(), 1, 0, null())) }
}

fn new_job() -> io::Result<OwnedHandle> {
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    // Without the second flag, a crashed child would wait for a user to close a dialog.
    limits.BasicLimitInformation.LimitFlags =
        JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION;
    // SAFETY: the attributes and the name may be null, and the limits have the stated kind and size.
    unsafe {
        let job = own_handle(CreateJobObjectW(null(), null()))?;
        check(SetInformationJobObject(
            job.as_raw_handle(),
            JobObjectExtendedLimitInformation,
            (&raw const limits).cast(),
            size_bytes::<JOBOBJECT_EXTENDED_LIMIT_INFORMATION>(),
        ))?;
        Ok(job)
    }
}

fn transfer_bytes(buffer: &[u8]) -> u32 {
    u32::try_from(buffer.len()).map_or(BUFFER_BYTES, |length| length.min(BUFFER_BYTES))
}

impl LinkEnd {
    pub(crate) fn of_standard_input() -> io::Result<Self> {
        Ok(Self {
            pipe: standard_input()?.into(),
            hung_up: new_event()?,
            read_timeout_ms: INFINITE,
            _job: None,
        })
    }

    pub(crate) fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = transfer_bytes(buffer);
        // SAFETY: the buffer has that length, and outlives the transfer.
        let begin = |pipe, state| unsafe { ReadFile(pipe, buffer.as_mut_ptr(), length, null_mut(), state) };
        match self.transfer(self.read_timeout_ms, begin) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(0),
            read => read,
        }
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        let length = transfer_bytes(bytes);
        // SAFETY: the bytes have that length, and outlive the transfer.
        let begin = |pipe, state| unsafe { WriteFile(pipe, bytes.as_ptr(), length, null_mut(), state) };
        let written = self.transfer(INFINITE, begin);
        // A broken pipe ends by itself, after the last words of the other side.
        if written.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::BrokenPipe) {
            self.hang_up();
        }
        written
    }

    pub(crate) fn hang_up(&self) {
        // SAFETY: the handle is open.
        unsafe { SetEvent(self.hung_up.as_raw_handle()) };
    }

    /// Begins a read or a write, and returns only once the system has let go of its buffer.
    fn transfer(
        &self,
        timeout_ms: u32,
        begin: impl FnOnce(HANDLE, *mut OVERLAPPED) -> BOOL,
    ) -> io::Result<usize> {
        let pipe = self.pipe.as_raw_handle();
        let done = new_event()?;
        let mut state = OVERLAPPED { hEvent: done.as_raw_handle(), ..Default::default() };
        let state = &raw mut state;
        if let Err(error) = check(begin(pipe, state))
            && error.raw_os_error() != Some(ERROR_IO_PENDING.cast_signed())
        {
            return Err(error);
        }
        let events = [done.as_raw_handle(), self.hung_up.as_raw_handle()];
        let mut length = 0;
        // SAFETY: all handles are open. The last call waits for the end of the transfer, even of a cancelled one.
        let (woken_by, ended) = unsafe {
            let woken_by = WaitForMultipleObjects(2, events.as_ptr(), 0, timeout_ms);
            if woken_by != WAIT_OBJECT_0 {
                CancelIoEx(pipe, state);
            }
            (woken_by, check(GetOverlappedResult(pipe, state, &raw mut length, 1)))
        };
        match (ended, woken_by) {
            (Ok(()), _) => Ok(length as usize),
            (Err(error), WAIT_OBJECT_0) => Err(error),
            (Err(_), WAIT_TIMEOUT) => Err(io::ErrorKind::TimedOut.into()),
            (Err(_), _) => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }
}
