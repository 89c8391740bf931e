//! Takes over the terminal, reads its keys and paints lines on it.

use std::{
    fmt::Write as _,
    fs::File,
    io::{self, IsTerminal, Read, Write},
    os::fd::AsFd,
};

use rustix::termios::{self, OptionalActions, SpecialCodeIndex, Termios};

/// Switches to the alternate screen, and hides the cursor.
const ENTER_SCREEN: &str = "\x1b[?1049h\x1b[?25l";
/// Resets the style, shows the cursor, and returns to the main screen.
const LEAVE_SCREEN: &str = "\x1b[0m\x1b[?25h\x1b[?1049l";
/// How long a read waits for a key, in tenths of a second.
const KEY_WAIT_DS: u8 = 2;
const KEY_BYTES_MAX: usize = 1024;
/// The size that is assumed of a terminal that reports none.
const SIZE_DEFAULT: ScreenSize = ScreenSize { columns: 80, rows: 24 };

const CONTROL_C: u8 = 0x03;
const ESCAPE: u8 = 0x1b;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ScreenSize {
    pub(super) columns: usize,
    pub(super) rows: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyPress {
    /// `q`, Escape or Ctrl-C.
    Quit,
    Up,
    Down,
    PageUp,
    PageDown,
}

/// A terminal in raw mode, on its alternate screen. Dropping it restores both.
pub(super) struct Terminal {
    device: File,
    original: Termios,
    painted: Vec<String>,
    painted_size: ScreenSize,
}

impl Terminal {
    /// Opens standard input if that is a terminal, and the controlling terminal otherwise.
    pub(super) fn open() -> io::Result<Self> {
        let device = if io::stdin().is_terminal() {
            io::stdin().as_fd().try_clone_to_owned()?.into()
        } else {
            File::open("/dev/tty")?
        };
        let original = termios::tcgetattr(&device)?;
        let mut raw = original.clone();
        raw.make_raw();
        raw.special_codes[SpecialCodeIndex::VMIN] = 0;
        raw.special_codes[SpecialCodeIndex::VTIME] = KEY_WAIT_DS;
        termios::tcsetattr(&device, OptionalActions::Now, &raw)?;
        let terminal = Self { device, original, painted: Vec::new(), painted_size: ScreenSize::default() };
        print_now(ENTER_SCREEN)?;
        Ok(terminal)
    }

    /// Calls `lines` with the current size, and paints those of its lines that have changed. Each must fill its row.
    pub(super) fn paint(&mut self, lines: impl FnOnce(ScreenSize) -> Vec<String>) -> io::Result<()> {
        let reported = termios::tcgetwinsize(&self.device)?;
        let size = ScreenSize { columns: reported.ws_col.into(), rows: reported.ws_row.into() };
        let size = if size.columns == 0 || size.rows == 0 { SIZE_DEFAULT } else { size };
        if size != self.painted_size {
            self.painted.clear();
        }
        let lines = lines(size);
        let mut text = String::new();
        for (row, line) in lines.iter().enumerate() {
            if self.painted.get(row) != Some(line) {
                // Writing to a string cannot fail.
                let _ = write!(text, "\x1b[{};1H{line}", row + 1);
            }
        }
        self.painted = lines;
        self.painted_size = size;
        print_now(&text)
    }

    /// Returns the keys that were pressed. Waits for a fifth of a second if there are none.
    pub(super) fn keys(&mut self) -> io::Result<Vec<KeyPress>> {
        let mut bytes = [0; KEY_BYTES_MAX];
        match self.device.read(&mut bytes) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(Vec::new()),
            read => Ok(keys_in(&bytes[..read?])),
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // These fail only if the terminal is gone.
        let _ = print_now(LEAVE_SCREEN);
        let _ = termios::tcsetattr(&self.device, OptionalActions::Now, &self.original);
    }
}

fn print_now(text: &str) -> io::Result<()> {
    let mut output = io::stdout().lock();
    output.write_all(text.as_bytes())?;
    output.flush()
}

/// Decodes the bytes of one read, and skips other keys. An escape that begins no sequence is the Escape key.
fn keys_in(mut bytes: &[u8]) -> Vec<KeyPress> {
    let mut keys = Vec::new();
    loop {
        bytes = match bytes {
            [] => return keys,
            [ESCAPE, b'[' | b'O', sequence @ ..] => {
                let parameters = sequence.iter().take_while(|byte| matches!(byte, b'0'..=b'?')).count();
                let (sequence, rest) = sequence.split_at(sequence.len().min(parameters + 1));
                keys.extend(match sequence {
                    [.., b'A'] => Some(KeyPress::Up),
                    [.., b'B'] => Some(KeyPress::Down),
                    [b'5', b'~' | b';', ..] => Some(KeyPress::PageUp),
                    [b'6', b'~' | b';', ..] => Some(KeyPress::PageDown),
                    _ => None,
                });
                rest
            }
            [b'q' | CONTROL_C, rest @ ..] | [ESCAPE, ESCAPE, rest @ ..] => {
                keys.push(KeyPress::Quit);
                rest
            }
            [ESCAPE] => {
                keys.push(KeyPress::Quit);
                &[]
            }
            [_, rest @ ..] => rest,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyPress::*, *};

    #[test]
    fn arrows_scroll_and_only_three_keys_quit() {
        assert_eq!(keys_in(b"\x1b[A\x1bOB\x1b[1;5A\x1b[5~\x1b[6;2~"), [Up, Down, Up, PageUp, PageDown]);
        for quitting in [&b"q"[..], b"\x1b", b"\x03"] {
            assert_eq!(keys_in(quitting), [Quit]);
        }
        // A letter, Alt with a letter, the left arrow, F5, and 1 on the keypad.
        assert_eq!(keys_in(b"A\x1bx\x1b[D\x1b[15~\x1bOq"), []);
    }
}
