//! Buffers the bytes of a file. Unpacks gzip, converts UTF-16 to UTF-8, erases markup, and refuses other formats by name.

use std::io::{self, ErrorKind, Read};

use flate2::read::MultiGzDecoder;

use super::{
    DigitFileError,
    invisible::InvisibleFilter,
    markup::{self, MarkupEraser},
};

/// How far the reader looks ahead. The largest table of spot checks fits, also in groups of five.
const WINDOW_BYTES: usize = 2 << 20;
pub(crate) const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
/// Keeps reads large while removed characters leave the window almost full.
const READ_BYTES_MIN: usize = 4096;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// A file with a zero among this many first bytes is no text.
const TEXT_PROBE_BYTES: usize = 16;
/// The offset and bytes by which each format is known, and its name.
const PACKED: [(usize, &[u8], &str); 8] = [
    (0, b"PK\x03\x04", "zip"),
    (0, b"\xfd7zXZ", "xz"),
    (0, b"BZh", "bzip2"),
    (0, b"\x28\xb5\x2f\xfd", "zstd"),
    (0, b"7z\xbc\xaf", "7-Zip"),
    (0, b"Rar!\x1a", "rar"),
    (0, GZIP_MAGIC, "gzip twice"),
    (257, b"ustar", "tar"),
];

/// Whether the window holds the last bytes of the input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InputEnd {
    NotReached,
    Reached,
    /// The gzip stream has ended early.
    CutShort,
}

pub(super) struct DigitSource<'a> {
    input: Box<dyn Read + 'a>,
    is_gzip: bool,
    /// Converts two bytes to a code unit, if the text is UTF-16.
    utf16: Option<fn([u8; 2]) -> u16>,
    /// Present if the text is HTML or XML.
    pub(super) eraser: Option<MarkupEraser>,
    filter: Option<InvisibleFilter>,
    window: Vec<u8>,
    /// The number of bytes at the end of the window that the eraser has not seen yet.
    held: usize,
    /// The number of bytes of the window that have been taken.
    taken: usize,
    input_end: InputEnd,
}

impl<'a> DigitSource<'a> {
    /// Recognises the encoding and fills the window.
    pub(super) fn open(mut input: impl Read + 'a) -> Result<Self, DigitFileError> {
        let mut magic = Vec::new();
        input.by_ref().take(2).read_to_end(&mut magic)?;
        let is_gzip = magic == GZIP_MAGIC;
        let input = io::Cursor::new(magic).chain(input);
        let mut source = Self {
            input: if is_gzip { Box::new(MultiGzDecoder::new(input)) } else { Box::new(input) },
            is_gzip,
            utf16: None,
            eraser: None,
            filter: None,
            window: Vec::new(),
            held: 0,
            taken: 0,
            input_end: InputEnd::NotReached,
        };
        source.refill()?;
        source.utf16 = match source.window[..] {
            [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
            [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
            _ => None,
        };
        source.convert(0);
        source.refill()?;
        if source.window.starts_with(BYTE_ORDER_MARK) {
            source.taken = BYTE_ORDER_MARK.len();
        }
        source.check_format()?;
        Ok(source)
    }

    /// Removes invisible characters from here on.
    pub(super) fn without_invisible(mut self) -> Result<Self, DigitFileError> {
        self.filter = Some(InvisibleFilter::default());
        self.remove_invisible(self.taken)?;
        self.refill()?;
        Ok(self)
    }

    fn remove_invisible(&mut self, from: usize) -> Result<(), DigitFileError> {
        let has_ended = self.has_ended();
        self.filter.as_mut().map_or(Ok(()), |filter| filter.apply(&mut self.window, from, has_ended))
    }

    /// Erases markup from here on, if the window has any.
    pub(super) fn without_markup(mut self) -> Self {
        if markup::is_markup(self.unread()) {
            self.eraser = Some(MarkupEraser::default());
            self.erase(self.taken);
        }
        self
    }

    fn erase(&mut self, from: usize) {
        let has_ended = self.has_ended();
        let Some(eraser) = &mut self.eraser else { return };
        let text = &mut self.window[from..];
        self.held = text.len() - eraser.erase(text, has_ended);
    }

    fn check_format(&self) -> Result<(), DigitFileError> {
        let bytes = self.unread();
        let has = |at: usize, magic: &[u8]| bytes.get(at..).is_some_and(|rest| rest.starts_with(magic));
        Err(match PACKED.iter().find(|(at, magic, _)| has(*at, magic)) {
            Some((.., format)) => DigitFileError::Packed { format },
            None if has(0, b"%PDF") => DigitFileError::Pdf,
            None if has(0, b"QUORCERT") => DigitFileError::Certificate,
            None if bytes.iter().take(TEXT_PROBE_BYTES).any(|byte| *byte == 0) => DigitFileError::Binary,
            None if bytes.is_empty() && self.is_cut_short() => {
                DigitFileError::DamagedGzip(ErrorKind::UnexpectedEof.into())
            }
            None if bytes.is_empty() => DigitFileError::Empty,
            None => return Ok(()),
        })
    }

    pub(super) fn has_ended(&self) -> bool {
        self.input_end != InputEnd::NotReached
    }

    /// Whether the gzip stream has ended early.
    pub(super) fn is_cut_short(&self) -> bool {
        self.input_end == InputEnd::CutShort
    }

    pub(super) fn unread(&self) -> &[u8] {
        &self.window[self.taken..self.window.len() - self.held]
    }

    pub(super) fn unread_mut(&mut self) -> &mut [u8] {
        let end = self.window.len() - self.held;
        &mut self.window[self.taken..end]
    }

    /// Takes the first `bytes` of [`Self::unread`].
    pub(super) fn take(&mut self, bytes: usize) -> &[u8] {
        self.taken += bytes;
        &self.window[self.taken - bytes..self.taken]
    }

    /// Reads until the window is full or the file ends.
    pub(super) fn refill(&mut self) -> Result<(), DigitFileError> {
        self.window.drain(..self.taken);
        self.taken = 0;
        let erased = self.window.len() - self.held;
        while !self.has_ended() && self.window.len() < WINDOW_BYTES {
            let before = self.window.len();
            // An even number keeps the code units of UTF-16 whole.
            let wanted = (WINDOW_BYTES - before).max(READ_BYTES_MIN).next_multiple_of(2);
            match self.input.by_ref().take(wanted as u64).read_to_end(&mut self.window) {
                Ok(bytes) if bytes < wanted => self.input_end = InputEnd::Reached,
                Ok(_) => {}
                Err(error) if self.is_gzip && error.kind() == ErrorKind::UnexpectedEof => {
                    self.input_end = InputEnd::CutShort;
                }
                Err(error) if self.is_gzip && error.kind() == ErrorKind::InvalidInput => {
                    return Err(DigitFileError::DamagedGzip(error));
                }
                Err(error) => return Err(error.into()),
            }
            self.convert(before);
            self.remove_invisible(before)?;
        }
        self.erase(erased);
        Ok(())
    }

    /// Converts the window from UTF-16, starting at `from`.
    fn convert(&mut self, from: usize) {
        let Some(unit) = self.utf16 else { return };
        let units = self.window[from..].as_chunks().0.iter().map(|pair| unit(*pair));
        let text: String = char::decode_utf16(units).map(|found| found.unwrap_or('\u{fffd}')).collect();
        self.window.truncate(from);
        self.window.extend_from_slice(text.as_bytes());
    }
}
