//! Runs of decimals in text.

use std::io::{self, Read};

use job::digits::Constant;
use user_files::digit_file::{self, DigitFileError};
use wire::limits::DECIMALS_MAX;

use crate::{
    E, PI, assert_all, describe, random_decimals, read, read_text,
    writing::{grouped, layouts, lines},
};

const PREAMBLE: &str = "The Project Etext of a Constant\nRelease Date: January, 1993 [Etext #50]\n1000000\n\n\
                        Most people know 3.14159265 by heart, and some 3.14159265358979323846 too.\n\
                        Version 2.0\n01.05.2024\n12:30:05\nDigits: 200\nTime: 0.3 s\n*** START ***\n\n";

/// Returns the decimals in many layouts, without what precedes them.
fn bodies(decimals: &str) -> Vec<String> {
    let fives = |line: &str| grouped(line, 5, " ");
    let mut bodies = vec![
        decimals.to_owned(),
        format!("{decimals}...\n"),
        format!("{decimals} …"),
        format!("{decimals} ({} digits)\n", decimals.len()),
        format!("{decimals} : {}\n", decimals.len()),
        lines(decimals, 10, |line, _| line.to_owned()).replace('\n', "\r"),
        lines(decimals, 10, |line, _| fives(line)),
        lines(decimals, 68, |line, _| format!("{line}\\")),
        lines(decimals, 50, |line, _| format!("  {}\r\n\r", fives(line))),
        lines(decimals, 50, |line, end| format!("{line}\n# {end} so far")),
        lines(decimals, 20, |line, _| line.to_owned())
            + "\nThe end, after 0.3 s.\nChampaign, Illinois\n61825\n",
        lines(decimals, 20, |line, end| format!("{} : {end}", fives(line))),
        lines(decimals, 20, |line, end| format!("{line} ({end})")),
        lines(decimals, 20, |line, end| format!("{line}[{end}]")),
        lines(decimals, 20, |line, end| format!("{}\t{end}", fives(line))),
        lines(
            decimals,
            20,
            |line, end| if end % 40 == 0 { format!("{line} : {end}") } else { line.to_owned() },
        ),
    ];
    for separator in [" ", "\t", ",", ", ", "\u{a0}", "\u{2009}", "\u{202f}"] {
        bodies.push(grouped(decimals, 10, separator));
        bodies.push(lines(decimals, 50, |line, _| grouped(line, 5, separator)));
    }
    bodies
}

#[test]
fn every_layout_is_read_after_every_beginning_also_for_another_constant() {
    for (integer, decimals) in [("3", PI), ("2", E), ("3", &PI[..163]), ("2", &E[..163])] {
        let beginnings = [
            format!("{integer}."),
            format!("{integer},\n"),
            format!("\u{feff}{integer}.\r\n"),
            format!("Pi = {integer}.\n"),
            format!("π: {integer}."),
            format!("Pi to 50 digits, computed on 2024-05-01 in 0.3 s:\n\nPi={integer}.\n"),
        ];
        let mut cases = Vec::new();
        for body in bodies(decimals) {
            let whole = format!("{integer}.{decimals}");
            cases.extend(beginnings.iter().map(|beginning| (format!("{beginning}{body}"), whole.clone())));
            cases.push((format!("{PREAMBLE}{integer}.{body}"), format!("3.{}, {whole}", &PI[..20])));
            cases.push((format!("Digits: 200\n{body}"), format!(".{decimals}")));
            cases.push((body, format!(".{decimals}")));
        }
        assert_all(cases);
    }
}

#[test]
fn the_integer_part_is_found_with_and_without_a_point() {
    assert_all([
        ("3.1", "3.1"),
        ("3,14", "3.14"),
        ("2,71828 18284", "2.7182818284"),
        ("31415926535", "3.1415926535"),
        ("3\n14159 26535", "3.1415926535"),
        ("3 14159 26535", "3.1415926535"),
        ("3, 1, 4, 1, 5, 9", "3.14159"),
        ("1,4,1,5,9", ".14159"),
        ("36415926535", "3.6415926535"),
        ("41415926535", "4.1415926535"),
        ("6415926535", ".6415926535"),
        ("3141926535", "3.141926535"),
        ("27182818284", ".27182818284"),
        ("2 71828 18284", ".27182818284"),
        ("1000\n1415926535", ".1415926535"),
        ("8979323846\n1415926535", ".89793238461415926535"),
        ("2.\n71828,18284\n31417,60922", "2.71828182843141760922"),
        ("31415926535 8979323846\n2643383279 50288", "3.14159265358979323846264338327950288"),
        ("3.14159 26535 89793 23846   20", "3.14159265358979323846"),
        ("Pi = 3.1415926535\n3141276730", "3.14159265353141276730"),
        (".6931471805", ".6931471805"),
        ("0.6931471805", "0.6931471805"),
        ("\"3.1415926535\"", "3.1415926535"),
        ("Pi is 3.14159\n26535", "3.1415926535"),
        ("Pi is about 3.14159265\n1415926535", "3.14159265, .1415926535"),
        ("3.1415926535\n\nRemember that pi = 3.14159.", "3.1415926535, 3.14159"),
    ]);
    assert_all([(b"D\xe9cimales de \xab pi \xbb\n3.14159\xa026535", "3.1415926535")]);
    for (file, expected) in [("6931471805", ".6931471805"), ("06931471805", "0.6931471805")] {
        assert_eq!(describe(|sink| digit_file::read_from(file.as_bytes(), Constant::Ln2, sink)), expected);
    }
}

#[test]
fn counts_and_offsets_are_skipped_even_where_digits_or_lines_are_missing() {
    let styles: [fn(&str, usize) -> String; 6] = [
        |line, end| format!("{} : {end}", grouped(line, 10, " ")),
        |line, end| format!("{} {end}", grouped(line, 10, " ")),
        |line, end| format!("{:08}: {line}", end - 20),
        |line, end| format!("{}: {line}", end - 19),
        |line, end| format!("[{end}] {line}"),
        |line, end| format!("{:5}  {}", end - 20, grouped(line, 10, " ")),
    ];
    let mut cases = Vec::new();
    for text in styles.map(|style| lines(PI, 20, style)) {
        cases.push((text.clone(), format!(".{PI}")));
        for missing in 0..10 {
            let others = text.lines().enumerate().filter(|(index, _)| *index != missing);
            let decimals = format!(".{}{}", &PI[..20 * missing], &PI[20 * missing + 20..]);
            cases.push((others.map(|(_, line)| line).collect::<Vec<_>>().join("\n"), decimals));
        }
        for (right, wrong) in [("26535", "2635"), ("58209", "5809")] {
            cases.push((text.replace(right, wrong), format!(".{}", PI.replace(right, wrong))));
        }
    }
    cases.push((
        format!("Pi=3.\n{}", lines(&PI[..50], 10, |line, _| format!("{line} : 50"))),
        format!("3.{}", &PI[..50]),
    ));
    let long = random_decimals(1, 3000);
    cases.push((lines(&long, 1000, |line, end| format!("{line} : {},000", end / 1000)), format!(".{long}")));
    assert_all(cases);
}

#[test]
fn text_between_digits_is_skipped_but_an_ellipsis_or_a_damaged_line_is_an_error() {
    let between = |texts: [&str; 2]| {
        format!("3.{}\n{}\n{}\n{}\n{}", &PI[..80], texts[0], &PI[80..160], texts[1], &PI[160..])
    };
    let whole = format!("3.{PI}");
    assert_all([
        (between(["\u{c}Table of pi, 2", "\u{c}Table of pi, 3"]), &*whole),
        (format!("Table of pi\n{}", between(["Table of pi", ""])), &whole),
        (between(["Page 2", "- 3 -"]), &whole),
        (between(["-----", "=====\nPage 3\n====="]), &whole),
        (between(["", "and so it goes on"]), &whole),
        (between(["...", "..."]), "error: `.` among its digits (line 2, character 1)"),
        (between(["12x4", "12x4"]), "error: `x` among its digits (line 2, character 3)"),
    ]);
}

#[test]
fn a_stray_character_is_reported_wherever_it_stands() {
    let mut cases = Vec::new();
    for (integer, decimals) in [("3", PI), ("2", E)] {
        for width in [10, 50] {
            let text =
                format!("{integer}.{}", lines(&decimals[..150], width, |line, _| grouped(line, 5, " ")));
            for (at, _) in text.match_indices(|character: char| character.is_ascii_digit()).skip(1) {
                let line = text[..at].matches('\n').count() + 1;
                let character = at - text[..at].rfind('\n').map_or(0, |end| end + 1) + 1;
                for stray in ["O", "é", "?"] {
                    let expected =
                        format!("error: `{stray}` among its digits (line {line}, character {character})");
                    cases.push((format!("{}{stray}{}", &text[..at], &text[at + 1..]), expected));
                }
            }
        }
    }
    for stray in [":", ".", "#", "\0"] {
        cases.push((
            format!("3.{}{stray}{}\n{}", &PI[..95], &PI[96..100], &PI[100..]),
            "error: (line 1, character 98)".into(),
        ));
    }
    assert_all(cases);
}

#[test]
fn random_digits_come_back_exactly_also_with_a_changed_swapped_or_missing_one() {
    for seed in 0..48 {
        let mut decimals = random_decimals(seed as u64, 61 + 7 * seed).into_bytes();
        // The first eight decimals get their share of the mistakes.
        let at = if seed < 24 { 3 + seed / 4 } else { 131 * seed % (decimals.len() - 1) };
        match seed % 4 {
            0 => decimals[at] = b'0' + (decimals[at] + 1) % 10,
            1 => decimals.swap(at, at + 1),
            2 => drop(decimals.remove(at)),
            _ => {}
        }
        let decimals = String::from_utf8(decimals).expect("digits");
        for (name, file) in layouts("3", &decimals) {
            let integer = if name == "decimals-only.txt" { "" } else { "3" };
            // The chain ends a read at the cut.
            let (first, second) = file.split_at(seed);
            assert_eq!(read(first.chain(second)), format!("{integer}.{decimals}"), "{name}, seed {seed}");
        }
        assert_all(bodies(&decimals).iter().map(|body| (format!("3.{body}"), format!("3.{decimals}"))));
    }
}

#[test]
fn the_end_of_the_look_ahead_may_fall_on_any_byte() {
    let line = "12345\u{2009}67890 : 9\r\n";
    let first = lines(PI, 50, |line, end| format!("{line} : {end}"));
    for shift in 0..=line.len() {
        let comment = "x".repeat((2 << 20) - first.len() - 2 - shift);
        let text = format!("{first}#{comment}\n{line}{line}");
        assert_eq!(read_text(&text), format!(".{PI}12345678901234567890"), "{shift}");
        assert!(read_text(&format!("{text}12?4")).contains("(line 8, character 3)"), "{shift}");
    }
}

#[test]
fn a_line_may_be_longer_than_the_look_ahead() {
    let decimals = random_decimals(2, 2_200_000);
    let spaced = grouped(&decimals, 10, "\u{2009}");
    for text in [format!("3.{decimals} : 2,200,000\n"), format!("3.{spaced}"), format!("3{decimals}...")] {
        assert!(read_text(&text) == format!("3.{decimals}"));
    }
    assert!(read_text(&format!("3.{spaced}x1")).contains("(line 1, character 2420002)"));
}

#[test]
fn endless_filler_is_refused() {
    for byte in *b" #x" {
        assert!(read(io::repeat(byte)).contains("has no decimals"));
    }
    assert!(read(b"3.14159\n".chain(io::repeat(b' '))).contains("far more blanks"));
}

#[test]
#[ignore = "long: three minutes"]
fn the_limit_of_decimals_is_read_and_endless_digits_are_refused() {
    let count = |digits: u64| {
        let mut count = 0;
        let input = b"3.".chain(io::repeat(b'1').take(digits));
        digit_file::read_from(input, Constant::Pi, &mut |_, _, chunk| count += chunk.len() as u64)
            .map(|_| count)
    };
    assert_eq!(count(DECIMALS_MAX).ok(), Some(DECIMALS_MAX));
    assert!(matches!(count(u64::MAX), Err(DigitFileError::TooManyDecimals)));
}
