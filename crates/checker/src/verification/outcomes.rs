//! Reads the outcomes of a certificate, and shows each to the draw of a spot check.

use std::io::Read;

use job::outcome::Outcome;
use record::certificate::{CertificateFault, CertificateReader};

use crate::sample::Draw;

/// A certificate can be a pipe, so all that needs its outcomes shares one pass over them.
pub(super) struct OutcomePass<R> {
    pub(super) reader: CertificateReader<R>,
    pub(super) draw: Option<Draw>,
}

impl<R: Read> OutcomePass<R> {
    /// See [`CertificateReader::next_outcome`].
    pub(super) fn next_outcome(&mut self) -> Result<Option<(u64, Option<Outcome>)>, CertificateFault> {
        let next = self.reader.next_outcome()?;
        if let (Some(draw), Some((index, Some(outcome)))) = (&mut self.draw, &next) {
            draw.observe(*index, outcome, &self.reader);
        }
        Ok(next)
    }
}
