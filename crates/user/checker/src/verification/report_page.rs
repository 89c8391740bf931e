//! Takes the certificate out of a `report.html`, and says what that certificate has in place of the report's text.

use std::io::{self, Cursor, Read};

use client::{
    report_page::{ExcerptLine, ValueExcerpt},
    summary::printable,
};
use record::certificate::{
    CERTIFICATE_MAGIC,
    carriage::{self, CarriageError},
};
use wire::limits::REPORT_PAGE_BYTES_MAX;

pub(super) const UNCHECKED_TEXT: &str = "the visible text of this report was not checked; the question and the answer here come from the certificate in it";

/// The certificate that a file is, or carries.
pub(super) struct OpenedCertificate {
    pub(super) input: Box<dyn Read + Send>,
    pub(super) is_from_report: bool,
}

/// A file that is neither is passed on as a certificate, whose reader refuses it.
pub(super) fn open(mut file: Box<dyn Read + Send>) -> io::Result<Result<OpenedCertificate, CarriageError>> {
    let mut bytes = Vec::new();
    file.by_ref().take(CERTIFICATE_MAGIC.len() as u64).read_to_end(&mut bytes)?;
    if bytes == CERTIFICATE_MAGIC {
        let input = Box::new(Cursor::new(bytes).chain(file));
        return Ok(Ok(OpenedCertificate { input, is_from_report: false }));
    }
    file.take(REPORT_PAGE_BYTES_MAX).read_to_end(&mut bytes)?;
    let is_from_report = carriage::is_report(&bytes);
    let certificate = if is_from_report { carriage::carried_certificate(&bytes) } else { Ok(bytes) };
    Ok(certificate.map(|bytes| OpenedCertificate { input: Box::new(Cursor::new(bytes)), is_from_report }))
}

/// Returns the lines that `coordinator verify` prints about a report, after the conclusion.
pub(super) fn lines(excerpt: &ValueExcerpt) -> Vec<String> {
    let mut lines = vec![format!("note: {UNCHECKED_TEXT}")];
    for ExcerptLine { question, answer, note } in &excerpt.lines {
        // A further line of a program's output must not pass for one of ours.
        let answer: Vec<String> = answer.lines().map(printable).collect();
        lines.push(format!("question: {}", printable(question)));
        lines.push(format!("answer: {}", answer.join("\n  | ")));
        lines.extend(note.iter().map(|note| format!("  note: {}", printable(note))));
    }
    lines.extend(excerpt.digest.iter().map(|digest| format!("digest: {digest}")));
    lines.extend(excerpt.omission().map(|omission| format!("note: {omission}")));
    lines
}
