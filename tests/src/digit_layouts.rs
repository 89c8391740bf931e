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

/// Returns a file name and the text for each way in which markup, code or other software wraps a number.
#[must_use]
pub fn wrapped_layouts(integer_part: &str, decimals: &str) -> Vec<(&'static str, String)> {
    let number = format!("{integer_part}.{decimals}");
    let count = decimals.len();
    let each = |before: &str, after: &str| lines(decimals, 50, |line, _| format!("{before}{line}{after}"));
    let broken = grouped(&number, 68, "\\\n");
    let breaks = lines(decimals, 50, |line, end| format!("{} : {end}<br>", grouped(line, 10, "&nbsp;")));
    let ranges = lines(decimals, 50, |line, end| {
        format!("{}   {} to {end}", grouped(line, 10, " "), end + 1 - line.len())
    });
    let commented = lines(decimals, 50, |line, end| format!("  + \"{line}\" // {end}"));
    let minified = |row: fn(&str, usize) -> String| lines(decimals, 50, row).replace('\n', "");
    let rows = minified(|line, end| format!("<tr><td></td><td>{line}</td><td>{end}</td></tr>"));
    let open_rows = minified(|line, end| format!("<TR ALIGN=LEFT><TD>{line}<TD>{end}"));
    let minified_breaks = minified(|line, end| format!("{line} : {end}<br/>"));
    vec![
        ("paragraph.html", format!("<html><h1>{count} decimals</h1>\n<p>{number}</p>\n<p>2024</p></html>\n")),
        ("breaks.html", format!("<font size=2><b>{integer_part}</b>.<br>\n{breaks}</font>Copyright 1999\n")),
        ("cells.html", format!("<table><tr><td>x</td><td>{number}</td><td>7</td></tr></table>")),
        (
            "rows.html",
            format!("<table>{}</table>", rows.replacen("<td>", &format!("<td>{integer_part}."), 1)),
        ),
        ("open-rows.html", format!("<TABLE><TR><TD>{integer_part}.{open_rows}")),
        ("minified-breaks.html", format!("<p>{integer_part}.<br/>{minified_breaks}</p>")),
        ("attribute.xml", format!("<all><constant id=\"1\" value=\"{number}\"/></all>")),
        ("string.json", format!("{{\"id\": 7, \"value\": \"{number}\", \"decimals\": \"{count}\"}}")),
        ("number.json", format!("{{\n  \"value\": {number},\n  \"year\": 2024\n}}\n")),
        ("array.json", format!("[\n\"{integer_part}.\",\n{}\"\"]", each("\"", "\","))),
        ("digits.json", format!("{{\"digits\": [{integer_part}, {}]}}", grouped(decimals, 1, ", "))),
        (
            "adjacent.c",
            format!(
                "#include <a1.h>\nchar s[9999] = \"{integer_part}.\"\n{};\nint n = 5;\n",
                each("  \"", "\\n\"")
            ),
        ),
        ("define.h", format!("#define X {number}L\n#define TWO 2.0\nint table[] = {{\n1000, 12345,\n}};\n")),
        ("sum.java", format!("String s = \"{integer_part}.\"\n{commented};\n")),
        ("append.py", format!("s = '{integer_part}.'\n{}n = '12'\n", each("s += '", "'"))),
        ("block.py", format!("s = \"\"\"{integer_part}.\n{}\"\"\"\nprint(s[:10])\n", each("", ""))),
        ("comment.rs", format!("// x = {integer_part}.\n{}const N: u8 = 1;\n", each("// ", ""))),
        ("underscores.rs", format!("const X: f64 = {integer_part}.{}_f64;\n", grouped(decimals, 3, "_"))),
        ("mathematica.txt", format!("In[1]:= N[x, {count}]\n\nOut[1]= {broken}`{count}.\n")),
        ("arb.txt", format!("[{number} +/- 1.00e-{count}]\n")),
        ("mpfr.txt", format!("0.{integer_part}{decimals}e1\n")),
        ("ranges.txt", format!("{integer_part}.\n{ranges}")),
        ("invisible.txt", format!("{integer_part}.\u{200e}{}", grouped(decimals, 5, "\u{200e}"))),
        ("fenced.md", format!("# 1 constant\n\n```\n{integer_part}.\n{}```\n\n1. Thanks\n", each("", ""))),
    ]
}

/// Returns a file name and the text for each layout of hexadecimal and binary digits.
#[must_use]
pub fn radix_layouts(integer_part: u8, hexadecimal: &str) -> Vec<(&'static str, String)> {
    let nibbles = hexadecimal.chars().filter_map(|digit| digit.to_digit(16)).map(|it| format!("{it:04b}"));
    let bits = nibbles.collect::<Vec<_>>().concat();
    let counted = lines(hexadecimal, 50, |line, end| format!("{}  :  {end}", grouped(line, 10, " ")));
    let words = lines(hexadecimal, 32, |line, _| format!("  0x{}L,", grouped(line, 8, "L, 0x")));
    vec![
        ("hex.txt", format!("{integer_part}.{hexadecimal}")),
        (
            "hex-upper.txt",
            format!("x = {integer_part}.\n{}\nThe end\n", grouped(&hexadecimal.to_uppercase(), 32, "\n")),
        ),
        ("hex-counts.txt", counted),
        ("hex-words.c", format!("long p[] = {{\n{words}}};\n")),
        ("binary.txt", format!("{integer_part:b}.{bits}\n")),
        ("nist", lines(&format!("{integer_part:b}{bits}"), 25, |line, _| format!("   {line}"))),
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
