//! Puts a certificate into a `report.html`, as the target of a link, and takes it out again.

use std::io::{self, Read, Write};

use data_encoding::{BASE64, BASE64_MIME};
use memchr::memmem;
use wire::limits::CARRIED_CERTIFICATE_BYTES_MAX;

/// Every report has this tag in its head.
pub const GENERATOR: &str = r#"<meta name="generator" content="Quorate">"#;
/// The certificate follows these bytes, up to the next quotation mark. Users' text cannot have them, since it is escaped.
const MARK: &str = r#"href="data:application/x-quorate-certificate;base64,"#;
/// A whole number of lines in base64.
const CHUNK_BYTES: u64 = 57 * 1024;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CarriageError {
    #[error(
        "this report carries no certificate, which it cannot above {} MiB; verify the file certificate.quorate of its result",
        CARRIED_CERTIFICATE_BYTES_MAX >> 20
    )]
    Absent,
    #[error("this report carries more than one certificate, so it was changed")]
    Several,
    #[error("the certificate in this report is cut off, or is no valid base64")]
    Damaged,
}

/// Writes the attribute `href` with the certificate.
///
/// # Errors
/// If reading or writing fails.
pub fn write_attribute(mut certificate: impl Read, out: &mut impl Write) -> io::Result<()> {
    out.write_all(MARK.as_bytes())?;
    let mut chunk = Vec::new();
    while certificate.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? > 0 {
        out.write_all(BASE64_MIME.encode(&chunk).replace('\r', "").as_bytes())?;
        chunk.clear();
    }
    out.write_all(b"\"")
}

/// Returns whether a file that begins with these bytes is a report.
#[must_use]
pub fn is_report(beginning: &[u8]) -> bool {
    let text = narrowed(beginning);
    [GENERATOR, MARK].iter().any(|sign| memmem::find(&text, sign.as_bytes()).is_some())
}

/// Returns the certificate that a report carries.
///
/// # Errors
/// If the report has none, or not exactly one.
pub fn carried_certificate(report: &[u8]) -> Result<Vec<u8>, CarriageError> {
    let text = narrowed(report);
    let mut marks = memmem::find_iter(&text, MARK.as_bytes());
    let start = marks.next().ok_or(CarriageError::Absent)? + MARK.len();
    if marks.next().is_some() {
        return Err(CarriageError::Several);
    }
    let length = memchr::memchr(b'"', &text[start..]).ok_or(CarriageError::Damaged)?;
    let mut encoded = text[start..start + length].to_vec();
    encoded.retain(|byte| !byte.is_ascii_whitespace());
    BASE64.decode(&encoded).map_err(|_| CarriageError::Damaged)
}

/// Returns the file with one byte for each character of ASCII, also if an editor has saved it in UTF-16.
fn narrowed(file: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    match file {
        [0xff, 0xfe, rest @ ..] | [0xfe, 0xff, rest @ ..] => {
            rest.iter().copied().filter(|byte| *byte != 0).collect()
        }
        _ => file.into(),
    }
}
