//! Reads the outcomes of a certificate, and shows each to the draw of a spot check and to the comparison of output
//! files.

use std::io::Read;

use job::outcome::Outcome;
use record::certificate::{CertificateFault, CertificateReader};
use user_files::kinds::run_outputs::OutputComparison;

use crate::sample::Draw;

/// A certificate can be a pipe, so all that needs its outcomes shares one pass over them.
pub(super) struct OutcomePass<R> {
    pub(super) reader: CertificateReader<R>,
    pub(super) draw: Option<Draw>,
    pub(super) outputs: Option<OutputComparison>,
    pub(super) value: ValueCopy,
}

/// The beginning of the value so far.
pub(super) struct ValueCopy {
    pub(super) bytes: Vec<u8>,
    pub(super) bytes_max: usize,
}

impl<R: Read> OutcomePass<R> {
    /// See [`CertificateReader::next_outcome`].
    pub(super) fn next_outcome(&mut self) -> Result<Option<(u64, Option<Outcome>)>, CertificateFault> {
        let next = self.reader.next_outcome()?;
        if let (Some(draw), Some((index, Some(outcome)))) = (&mut self.draw, &next) {
            draw.observe(*index, outcome, &self.reader);
        }
        if let (Some(outputs), Some((index, Some(outcome)))) = (&mut self.outputs, &next) {
            outputs.add(*index, outcome);
        }
        Ok(next)
    }
}
