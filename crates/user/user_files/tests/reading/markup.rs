//! Rows of markup that share a line of the file.

use job::{claims::LineSpan, digits::Constant};
use user_files::digit_file;

use crate::{PI, assert_all, random_decimals, read_text, writing::lines};

/// How a row is written: `@` stands for its digits, and `#` for their count.
const ROWS: [&str; 11] = [
    "<tr><td></td><td>@</td><td>#</td></tr>",
    "<tr> <td>@</td> <td>#</td> </tr> ",
    "<tr><td>#</td><td>@</td></tr>",
    "<TR class=a><TD>@<TD>#",
    "<tr><td><p>@</p></td><td><p>#</p></td></tr>",
    "<tr><td>@<br></td><td>&nbsp;#</td></tr>",
    "<row><d>@</d> <n>#</n></row>",
    "@ : #<br>",
    "@&nbsp;&nbsp;#<BR />",
    "<p>@ (#)</p>",
    "<li>@ : #",
];

fn row(pattern: &str, digits: &str, count: usize) -> String {
    pattern.replace('#', &count.to_string()).replace('@', digits)
}

/// Writes rows of 50 decimals, with a line end after every `rows_per_line` of them.
fn table(pattern: &str, decimals: &str, rows_per_line: usize) -> String {
    let rows = lines(decimals, 50, |digits, count| row(pattern, digits, count));
    let rows: Vec<&str> = rows.lines().collect();
    let lines: Vec<String> = rows.chunks(rows_per_line).map(<[&str]>::concat).collect();
    format!("<h1>3.</h1>{}</html>", lines.join("\n"))
}

#[test]
fn counts_are_no_digits_however_the_rows_are_spread_over_lines() {
    let mut cases = Vec::new();
    for pattern in ROWS {
        for (count, rows_per_line) in [(100, 9), (200, 1), (200, 2), (200, 9), (163, 3)] {
            let text = table(pattern, &PI[..count], rows_per_line);
            cases.push((text, format!("3.{}", &PI[..count])));
        }
    }
    assert_all(cases);
}

#[test]
fn every_row_of_a_minified_table_of_spot_checks_is_read() {
    let spots = [10, 100, 150].map(|place| (place, &PI[place - 10..place]));
    let expected = spots.map(|(place, digits)| format!("{place}: {digits}")).join(", ");
    let rows = spots.map(|(place, digits)| row("<tr><td>#</td><td>@</td></tr>", digits, place)).concat();
    let text = format!("<html>\n<table><tr><th>place</th><th>digits</th></tr>{rows}</table>");
    assert_eq!(read_text(&text), expected);
    let file = digit_file::read_from(text.as_bytes(), Constant::Pi, &mut |_, _, _| {}).expect("it is read");
    assert!(file.spots.iter().all(|spot| spot.line == Some(2)), "{:?}", file.spots);
}

#[test]
fn messages_name_the_lines_and_characters_of_the_file() {
    let text = format!("<html>\n{}\nCopyright 1999", table(ROWS[0], PI, 2));
    let file = digit_file::read_from(text.as_bytes(), Constant::Pi, &mut |_, _, _| {}).expect("it is read");
    assert_eq!(file.numbers[0].as_ref().and_then(|form| form.lines), Some(LineSpan { first: 2, last: 3 }));
    assert!(file.account.skipped.iter().any(|it| it.lines == LineSpan::of(4)), "{:?}", file.account);

    let damaged = text.replace(&PI[160..170], &format!("?{}", &PI[161..170]));
    let character = 1 + damaged.lines().nth(2).and_then(|line| line.find('?')).expect("it is in line 3");
    let error = read_text(&damaged);
    assert!(error.contains("line 3") && error.contains(&format!("character {character}")), "{error}");
}

#[test]
fn a_minified_table_may_be_longer_than_the_look_ahead() {
    let decimals = format!("{PI}{}", random_decimals(7, 300_000));
    for filler in ["<td></td>".repeat(50), " ".repeat(1400)] {
        let text = table(&format!("<tr>{filler}<td>@</td><td>#</td></tr>"), &decimals, usize::MAX);
        assert!(text.len() > 2 << 20);
        assert!(read_text(&text) == format!("3.{decimals}"), "{filler}");
    }
}
