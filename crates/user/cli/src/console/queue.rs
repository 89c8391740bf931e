//! Holds the text for one stream until a thread has written it, and counts the lines that are lost.

use std::{
    collections::VecDeque,
    io::{self, ErrorKind, Write},
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

const QUEUE_BYTES_MAX: usize = 1 << 20;
/// A pipe on Linux does not mix a write of this size with those of other processes.
const WRITE_BYTES_MAX: usize = 4096;
/// The longest that a caller waits for its text to be written.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// All callers together wait for at most one part in so many of the time, so a slow stream does not slow the process.
const TIME_PER_WAIT: u32 = 20;
/// How often the thread tries to tell of lost lines while its writes fail.
const NOTICE_INTERVAL: Duration = Duration::from_secs(2);
/// How often the thread tries a full stream that another process has made non-blocking.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// At the exit, a write that has lasted this long counts as blocked.
const BLOCKED_AFTER: Duration = Duration::from_secs(3);
/// At the exit, a slow stream gets this long for the whole queue, and then [`LAST_LINES_TIMEOUT`] for its last lines.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(1);
const LAST_LINES_TIMEOUT: Duration = Duration::from_secs(4);

/// What a full queue does with a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Importance {
    /// It drops these first, beginning with the oldest.
    Log,
    /// It drops these once it has no log lines.
    Message,
    /// It never drops these, and makes their caller wait.
    Essential,
}

struct QueuedText {
    number: u64,
    importance: Importance,
    bytes: Box<[u8]>,
}

impl QueuedText {
    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes.len()
    }
}

#[derive(Clone, Copy)]
struct RunningWrite {
    first_number: u64,
    began: Instant,
}

struct QueueState {
    texts: VecDeque<QueuedText>,
    memory_bytes: usize,
    next_number: u64,
    running: Option<RunningWrite>,
    /// The lost lines that no notice has told of.
    lost_lines: usize,
    /// How long callers could still wait at `credited_at`.
    credit: Duration,
    credited_at: Instant,
}

impl QueueState {
    /// Returns whether a text with a number below `end` is neither written nor lost.
    fn has_before(&self, end: u64) -> bool {
        let first = self.running.map(|write| write.first_number);
        first.or(self.texts.front().map(|text| text.number)).is_some_and(|first| first < end)
    }

    fn write_time(&self) -> Duration {
        self.running.map_or(Duration::ZERO, |write| write.began.elapsed())
    }

    fn remove(&mut self, index: usize) -> Box<[u8]> {
        let Some(text) = self.texts.remove(index) else { return Box::default() };
        self.memory_bytes -= text.memory_bytes();
        text.bytes
    }

    fn drop_oldest(&mut self, importance: Importance, bytes_max: usize) {
        while self.memory_bytes > bytes_max
            && let Some(index) = self.texts.iter().position(|text| text.importance == importance)
        {
            self.lost_lines += count_lines(&self.remove(index));
        }
    }

    /// Returns how long a caller may wait for its text.
    fn patience(&mut self) -> Duration {
        let now = Instant::now();
        self.credit = WAIT_MAX.min(self.credit + (now - self.credited_at) / TIME_PER_WAIT);
        self.credited_at = now;
        self.credit.saturating_sub(self.write_time())
    }

    /// Takes the texts for one write.
    fn begin_write(&mut self) -> Vec<u8> {
        let first_number = self.texts.front().map_or(self.next_number, |text| text.number);
        self.running = Some(RunningWrite { first_number, began: Instant::now() });
        let mut bytes = self.remove(0).into_vec();
        while self.texts.front().is_some_and(|text| bytes.len() + text.bytes.len() <= WRITE_BYTES_MAX) {
            bytes.extend(self.remove(0));
        }
        bytes
    }
}

pub(super) struct OutputQueue {
    state: Mutex<QueueState>,
    pushed: Condvar,
    written: Condvar,
}

impl OutputQueue {
    pub(super) fn new() -> Self {
        let state = QueueState {
            texts: VecDeque::new(),
            memory_bytes: 0,
            next_number: 0,
            running: None,
            lost_lines: 0,
            credit: WAIT_MAX,
            credited_at: Instant::now(),
        };
        Self { state: Mutex::new(state), pushed: Condvar::new(), written: Condvar::new() }
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a text, and waits a moment for its write. On a stream that works, the text therefore precedes whatever the
    /// caller does next, even a crash.
    pub(super) fn push(&self, bytes: &[u8], importance: Importance) {
        let mut state = self.state();
        let text = QueuedText { number: state.next_number, importance, bytes: bytes.into() };
        state.next_number += 1;
        state.memory_bytes += text.memory_bytes();
        state.texts.push_back(text);
        state.drop_oldest(Importance::Log, QUEUE_BYTES_MAX);
        state.drop_oldest(Importance::Message, QUEUE_BYTES_MAX);
        self.pushed.notify_one();
        if state.memory_bytes > QUEUE_BYTES_MAX {
            drop(state);
            return self.flush();
        }
        let patience = state.patience();
        let began = Instant::now();
        let mut state = self.wait(state, patience);
        state.credit = state.credit.saturating_sub(began.elapsed());
    }

    /// Waits for the texts that are queued at this moment.
    fn wait<'q>(&self, state: MutexGuard<'q, QueueState>, timeout: Duration) -> MutexGuard<'q, QueueState> {
        let end = state.next_number;
        let waited = self.written.wait_timeout_while(state, timeout, |state| state.has_before(end));
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    /// Waits without a bound for the texts that are queued at this moment.
    pub(super) fn flush(&self) {
        let state = self.state();
        let end = state.next_number;
        drop(self.written.wait_while(state, |state| state.has_before(end)));
    }

    /// Waits for the queued texts within a bound. A slow stream gets the last ones, which say why the process ends.
    pub(super) fn flush_before_exit(&self) {
        let mut state = self.wait(self.state(), BACKLOG_TIMEOUT);
        state.drop_oldest(Importance::Log, WRITE_BYTES_MAX);
        let end = state.next_number;
        let began = Instant::now();
        while state.has_before(end)
            && state.write_time() < BLOCKED_AFTER
            && began.elapsed() < LAST_LINES_TIMEOUT
        {
            state = self.wait(state, WAIT_MAX);
        }
    }

    pub(super) fn is_behind(&self) -> bool {
        self.state().write_time() > WAIT_MAX
    }

    /// Writes the texts to `stream` for ever. `notice` gets a number of lost lines, and returns the text for their place.
    pub(super) fn write_to(&self, stream: impl Write, notice: impl Fn(usize) -> String) -> ! {
        let mut stream = LineStream { stream, is_torn: false };
        let mut state = self.state();
        loop {
            let timeout = if state.lost_lines == 0 { Duration::MAX } else { NOTICE_INTERVAL };
            let waited = self.pushed.wait_timeout_while(state, timeout, |state| state.texts.is_empty());
            state = waited.unwrap_or_else(PoisonError::into_inner).0;
            let bytes = state.begin_write();
            let mut lost_lines = std::mem::take(&mut state.lost_lines);
            drop(state);
            if lost_lines > 0 && stream.write(notice(lost_lines).as_bytes()) == 0 {
                lost_lines = 0;
            }
            lost_lines += stream.write(&bytes);
            state = self.state();
            state.lost_lines += lost_lines;
            state.running = None;
            self.written.notify_all();
        }
    }
}

/// A stream whose writes may fail for a while, as those to a full disk do.
struct LineStream<W> {
    stream: W,
    /// Whether a failed write has left a part of a line.
    is_torn: bool,
}

impl<W: Write> LineStream<W> {
    /// Returns the number of lines that the stream has not taken whole.
    fn write(&mut self, bytes: &[u8]) -> usize {
        if self.is_torn && self.write_some(b"\n") == 0 {
            return count_lines(bytes);
        }
        let (taken, rest) = bytes.split_at(self.write_some(bytes));
        self.is_torn = !rest.is_empty() && taken.last().is_some_and(|last| *last != b'\n');
        count_lines(rest)
    }

    /// Returns the number of bytes that the stream has taken before it failed.
    fn write_some(&mut self, bytes: &[u8]) -> usize {
        let mut taken = 0;
        while taken < bytes.len() {
            match retry(|| self.stream.write(&bytes[taken..])) {
                Ok(0) | Err(_) => break,
                Ok(length) => taken += length,
            }
        }
        // Standard output keeps what it cannot flush, and tries again with the next write.
        let _ = retry(|| self.stream.flush());
        taken
    }
}

fn retry<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match call() {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => thread::sleep(RETRY_INTERVAL),
            result => return result,
        }
    }
}

fn count_lines(bytes: &[u8]) -> usize {
    bytes.split_inclusive(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead as _, BufReader},
        sync::Arc,
    };

    use super::*;

    fn start(stream: impl Write + Send + 'static) -> Arc<OutputQueue> {
        let queue = Arc::new(OutputQueue::new());
        let written = Arc::clone(&queue);
        thread::spawn(move || written.write_to(stream, |lines| format!("lost {lines}\n")));
        queue
    }

    #[test]
    fn a_pipe_that_nobody_reads_loses_only_log_lines_and_each_is_counted_in_its_place() {
        const LINES: usize = 30_000;
        let (reader, writer) = io::pipe().expect("a pipe");
        let queue = start(writer);
        for number in 0..LINES {
            queue.push(format!("{number:099}\n").as_bytes(), Importance::Log);
            if number == LINES / 10 {
                queue.push(b"message\n", Importance::Message);
            }
        }
        queue.push(b"end\n", Importance::Log);
        let mut next = 0;
        let mut kept_bytes = 0;
        let mut has_message = false;
        for line in BufReader::new(reader).lines().map_while(Result::ok).take_while(|line| line != "end") {
            if let Some(lost) = line.strip_prefix("lost ") {
                next += lost.parse::<usize>().expect("a number");
            } else if line == "message" {
                has_message = true;
            } else {
                assert_eq!(line.parse(), Ok(next));
                next += 1;
                kept_bytes += line.len();
            }
        }
        assert_eq!(next, LINES);
        assert!(has_message && kept_bytes < 2 * QUEUE_BYTES_MAX, "{kept_bytes}");
    }

    #[test]
    fn essential_lines_are_never_dropped() {
        let (reader, writer) = io::pipe().expect("a pipe");
        let queue = start(writer);
        let line = format!("{}\n", "7".repeat(QUEUE_BYTES_MAX + 1));
        let pushed = line.clone();
        thread::spawn(move || (0..3).for_each(|_| queue.push(pushed.as_bytes(), Importance::Essential)));
        assert!(
            BufReader::new(reader).lines().take(3).all(|read| read.is_ok_and(|read| read == line.trim()))
        );
    }

    #[derive(Default)]
    struct Disk {
        bytes: Vec<u8>,
        capacity: usize,
    }

    struct LogFile(Arc<Mutex<Disk>>);

    impl Write for LogFile {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let mut disk = self.0.lock().expect("no panic");
            let length = bytes.len().min(disk.capacity - disk.bytes.len());
            disk.bytes.extend(&bytes[..length]);
            if length == 0 { Err(ErrorKind::StorageFull.into()) } else { Ok(length) }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_disk_that_has_room_again_gets_the_count_on_a_line_of_its_own() {
        let disk = Arc::new(Mutex::new(Disk { capacity: 6, ..Disk::default() }));
        let queue = start(LogFile(Arc::clone(&disk)));
        for line in ["one\n", "two\n", "three\n"] {
            queue.push(line.as_bytes(), Importance::Log);
        }
        queue.flush();
        disk.lock().expect("no panic").capacity = 100;
        queue.push(b"four\n", Importance::Log);
        queue.flush();
        assert_eq!(String::from_utf8_lossy(&disk.lock().expect("no panic").bytes), "one\ntw\nlost 2\nfour\n");
    }
}
