//! Reads texts with thousands of numbers. A reader that examines the lines ahead again for each number needs
//! quadratic or cubic time for these.

use job::digits::Constant;
use user_files::digit_file;

use crate::{PI, assert_all, random_decimals, read_text};

/// Returns digits that differ from row to row.
fn noise(row: u64, count: usize) -> String {
    random_decimals(row, 8 + count).split_off(8)
}

fn rows(count: u64, row: impl Fn(u64) -> String) -> String {
    (0..count).map(row).collect()
}

fn below_pi(log: &str) -> String {
    format!("pi = 3.{PI}\n\nterm,seconds\n{log}")
}

fn assert_passed_over(log: &str) {
    assert_all([below_pi(log), format!("{log}\npi = 3.{PI}\n")].map(|text| (text, format!("3.{PI}"))));
}

#[test]
fn timings_above_or_below_the_digits_are_passed_over() {
    assert_passed_over(&rows(1400, |row| format!("{row},0.{}\n", noise(row, 16))));
}

#[test]
fn timestamps_above_or_below_the_digits_are_passed_over() {
    assert_passed_over(&rows(800, |row| {
        format!("{}.{} 0.{}\n", 1_700_000_000 + row, noise(row, 6), noise(row, 4))
    }));
}

#[test]
fn irregular_rows_are_passed_over() {
    let log = rows(2000, |row| format!("9{} 9{}...\n{} 7\n", noise(row, 9), noise(row + 1, 9), row + 200));
    assert_eq!(read_text(&below_pi(&log)), format!("3.{PI}"));
}

#[test]
fn the_numbers_of_one_long_line_are_passed_over() {
    let log = rows(3000, |row| format!("x: 0.9{} ", noise(row, 24)));
    let text = format!("{}{}: 5\n", below_pi(&log), "-".repeat(200_000));
    assert_eq!(read_text(&text), format!("3.{PI}"));
}

#[test]
fn blank_rows_below_many_numbers_are_passed_over() {
    let log = rows(1000, |row| format!("{row},0.{}\n", noise(row, 16)));
    let text = below_pi(&log) + &"\n".repeat(20_000);
    assert_eq!(read_text(&text), format!("3.{PI}"));
}

#[test]
fn a_log_that_repeats_the_constant_too_often_is_refused() {
    let log = rows(2000, |row| format!("{row} 3{}\n", &PI[..20]));
    assert_all([(log, "error: line 1001")]);
}

#[test]
fn lines_that_each_offer_a_better_start_are_passed_over() {
    let found = read_text(&below_pi(&"4.1415000000\n".repeat(500)));
    assert_eq!(found, format!("3.{PI}"));
}

#[test]
fn a_constant_with_all_digits_before_its_point_records_the_groups_below() {
    let text = "3141592653.\n589,793,238\n";
    let file =
        digit_file::read_from(text.as_bytes(), Constant::Pi, &mut |_, _, _| {}).expect("the file is read");
    let form = file.numbers[0].as_ref().expect("the number is selected");
    let passed: Vec<&str> = form.doubts.passed.iter().map(|group| group.digits.as_str()).collect();
    assert_eq!(passed, ["589", "793", "238"]);
}
