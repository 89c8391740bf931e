//! Collects decimals, passes them on in large chunks, and enforces the limit on their number.

use wire::limits::DECIMALS_MAX;

use super::DigitFileError;

const CHUNK_BYTES: usize = 1 << 18;

pub(super) struct DecimalSink<'a> {
    sink: &'a mut dyn FnMut(&[u8]),
    /// The decimals that have not been passed on yet.
    pub(super) chunk: Vec<u8>,
    passed: u64,
}

impl<'a> DecimalSink<'a> {
    pub(super) fn new(sink: &'a mut dyn FnMut(&[u8])) -> Self {
        Self { sink, chunk: Vec::new(), passed: 0 }
    }

    pub(super) fn count(&self) -> u64 {
        self.passed + self.chunk.len() as u64
    }

    pub(super) fn pass_if_full(&mut self) -> Result<(), DigitFileError> {
        if self.chunk.len() < CHUNK_BYTES { Ok(()) } else { self.pass() }
    }

    pub(super) fn finish(mut self) -> Result<(), DigitFileError> {
        if self.count() == 0 { Err(DigitFileError::NoDecimals) } else { self.pass() }
    }

    fn pass(&mut self) -> Result<(), DigitFileError> {
        self.passed = self.count();
        if self.passed > DECIMALS_MAX {
            return Err(DigitFileError::TooManyDecimals);
        }
        if !self.chunk.is_empty() {
            (self.sink)(&self.chunk);
            self.chunk.clear();
        }
        Ok(())
    }
}
