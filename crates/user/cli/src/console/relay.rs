//! Reads what child processes print, so that they never wait for the console.

use std::{
    io::{self, BufRead as _, BufReader, PipeWriter, Read as _, Write as _},
    sync::{
        Mutex,
        mpsc::{Receiver, sync_channel},
    },
    thread,
    time::Duration,
};

/// A longer line is passed on in parts.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// This process writes the mark behind all that its children have printed.
const MARK: &[u8] = b"\0\0\n";
const MARK_TIMEOUT: Duration = Duration::from_secs(1);

/// One pipe, which all children share.
pub(super) struct ChildRelay {
    pipe: PipeWriter,
    marks: Mutex<Receiver<()>>,
}

impl ChildRelay {
    /// Starts a thread that gives each line to `pass_on`.
    pub(super) fn start(pass_on: impl Fn(&[u8]) + Send + 'static) -> io::Result<Self> {
        let (reader, pipe) = io::pipe()?;
        let (marked, marks) = sync_channel(1);
        thread::Builder::new().name("relay".to_owned()).stack_size(super::STACK_BYTES).spawn(move || {
            let mut reader = BufReader::new(reader);
            let mut line = Vec::new();
            while (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
                match line.strip_suffix(MARK) {
                    None => pass_on(&line),
                    Some(unended) => {
                        if !unended.is_empty() {
                            pass_on(&[unended, b"\n"].concat());
                        }
                        let _ = marked.try_send(());
                    }
                }
                line.clear();
            }
        })?;
        Ok(Self { pipe, marks: Mutex::new(marks) })
    }

    pub(super) fn pipe(&self) -> io::Result<PipeWriter> {
        self.pipe.try_clone()
    }

    /// Waits until all that the children have printed so far is passed on.
    pub(super) fn catch_up(&self) {
        if let Ok(marks) = self.marks.lock()
            && (&self.pipe).write_all(MARK).is_ok()
        {
            let _ = marks.recv_timeout(MARK_TIMEOUT);
        }
    }
}
