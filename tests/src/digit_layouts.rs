//! Writes the same digits in the layouts in which people have them.

use std::{fmt::Write as _, io::Write as _};

use flate2::{Compression, write::GzEncoder};

/// Returns a file name and the file's bytes for each main layout.
#[must_use]
pub fn layouts(integer_part: &str, decimals: &str) -> Vec<(&'static str, Vec<u8>)> {
    let plain = format!("{integer_part}.{decimals}\n");
    let hundreds = format!("{integer_part}.\r\n{}", lines(decimals, 100, |line, _| format!("{line}\r")));
    let header =
        format!("{} decimals, computed on 2024-05-01 in 0.3 s\n\nx = {integer_part}.\n", decimals.len());
    let tens = lines(decimals, 50, |line, _| grouped(line, 10, " "));
    let counted = lines(decimals, 50, |line, end| format!("{}  :  {end}", grouped(line, 10, " ")));
    let offsets = lines(decimals, 50, |line, end| format!("{:08}: {line}", end - line.len()));
    let utf16 = format!("\u{feff}{hundreds}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let first_digits = format!("{integer_part}.{}", &decimals[..decimals.len().min(50)]);
    vec![
        ("one-line.txt", plain.clone().into()),
        ("lines-of-100.txt", hundreds.into()),
        ("groups-of-ten.txt", format!("{header}{tens}").into()),
        ("decimals-only.txt", decimals.into()),
        ("no-point.txt", format!("{integer_part}{decimals}\n").into()),
        ("counts.txt", format!("{integer_part}.\n{counted}").into()),
        ("offsets.txt", format!("{integer_part}.\n{offsets}").into()),
        ("utf-16.txt", utf16),
        ("one-line.txt.gz", gzip(plain.as_bytes())),
        ("digits - 0.ycd", ycd(&first_digits, 0, decimals.len(), 0, decimals)),
    ]
}

/// Writes lines of `width` decimals. `line` gets the decimals and the place of the last one.
pub fn lines(decimals: &str, width: usize, line: impl Fn(&str, usize) -> String) -> String {
    (0..decimals.len()).step_by(width).fold(String::new(), |mut text, start| {
        let end = decimals.len().min(start + width);
        let _ = writeln!(text, "{}", line(&decimals[start..end], end));
        text
    })
}

#[must_use]
pub fn grouped(decimals: &str, width: usize, separator: &str) -> String {
    decimals.as_bytes().chunks(width).map(String::from_utf8_lossy).collect::<Vec<_>>().join(separator)
}

#[must_use]
pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("a vector can be written to")
}

/// Writes one block of a set of y-cruncher's files. A `total` of 0 says nothing about the set's length.
#[must_use]
pub fn ycd(first_digits: &str, total: usize, block_decimals: usize, block: usize, decimals: &str) -> Vec<u8> {
    let header = format!(
        "#Compressed Digit File\r\n\r\nFileVersion:\t1.1.0\r\n\r\nBase:\t10\r\n\r\nFirstDigits:\t{first_digits}\r\n\r\n\
         TotalDigits:\t{total}\r\n\r\nBlocksize:\t{block_decimals}\r\nBlockID:\t{block}\r\n\r\nEndHeader\r\n\r\n\0"
    );
    let words = decimals.as_bytes().chunks(19).flat_map(|digits| {
        let padded = digits.iter().chain(std::iter::repeat(&b'0')).take(19);
        padded.fold(0, |word, digit| word * 10 + u64::from(digit - b'0')).to_le_bytes()
    });
    header.bytes().chain(words).collect()
}
