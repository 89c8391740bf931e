//! Draws the progress bar through [`cli::console`], so that a stopped terminal does not stop the command.

use std::{
    io,
    sync::{Mutex, MutexGuard, PoisonError},
};

use console::Term;
use indicatif::{ProgressDrawTarget, TermLike};

const FRAMES_PER_SECOND: u8 = 20;

pub(crate) fn draw_target() -> ProgressDrawTarget {
    let direct = ProgressDrawTarget::stderr();
    if direct.is_hidden() || !cli::output::takes_ansi_codes(&io::stderr()) {
        return direct;
    }
    let terminal = BarTerminal { measured: Term::stderr(), frame: Mutex::default() };
    ProgressDrawTarget::term_like_with_hz(Box::new(terminal), FRAMES_PER_SECOND)
}

#[derive(Debug)]
struct BarTerminal {
    measured: Term,
    frame: Mutex<BarFrame>,
}

#[derive(Debug, Default)]
struct BarFrame {
    output: String,
    /// A frame without text only erases the bar.
    has_text: bool,
}

impl BarTerminal {
    fn frame(&self) -> MutexGuard<'_, BarFrame> {
        self.frame.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `direction` is the last letter of ANSI's code.
    #[expect(clippy::unnecessary_wraps, reason = "the methods of the trait return its result")]
    fn move_cursor(&self, steps: usize, direction: char) -> io::Result<()> {
        if steps > 0 {
            let code = format!("\x1b[{steps}{direction}");
            self.frame().output.push_str(&code);
        }
        Ok(())
    }
}

impl TermLike for BarTerminal {
    fn width(&self) -> u16 {
        self.measured.size().1
    }

    fn height(&self) -> u16 {
        self.measured.size().0
    }

    fn move_cursor_up(&self, steps: usize) -> io::Result<()> {
        self.move_cursor(steps, 'A')
    }

    fn move_cursor_down(&self, steps: usize) -> io::Result<()> {
        self.move_cursor(steps, 'B')
    }

    fn move_cursor_right(&self, steps: usize) -> io::Result<()> {
        self.move_cursor(steps, 'C')
    }

    fn move_cursor_left(&self, steps: usize) -> io::Result<()> {
        self.move_cursor(steps, 'D')
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.write_str(text)?;
        self.write_str("\n")
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        let mut frame = self.frame();
        frame.output.push_str(text);
        frame.has_text |= !text.trim().is_empty();
        Ok(())
    }

    fn clear_line(&self) -> io::Result<()> {
        self.frame().output.push_str("\r\x1b[2K");
        Ok(())
    }

    /// After an error, indicatif assumes that the terminal still shows the frame before.
    fn flush(&self) -> io::Result<()> {
        let frame = std::mem::take(&mut *self.frame());
        if frame.has_text && cli::console::is_behind() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        if !frame.output.is_empty() {
            cli::console::write_message(&frame.output);
        }
        Ok(())
    }
}
