//! Files with several numbers: only a claim can be wrong, and every long number counts.

use job::digits::Constant;
use user_files::{kinds::claim_file, local_pieces::LocalPieces};

use crate::{
    PI,
    closed_forms::{assert_verdicts, changed, digits_of, said},
    random_decimals,
};

/// A form of each rule, spelled otherwise than the reader does.
const FORMS: [&str; 28] = [
    "pi + pi",
    "1/pi",
    "5*e/7",
    "2/pi^(1/2)",
    "(2*pi)^(-1/2)",
    "zeta(2)",
    "pi*pi*pi",
    "2^(-1/2)",
    "log(e, 2)",
    "ln(2)/ln(10)",
    "ln(10)/ln(2)",
    "ln(ln(2))",
    "-ln(ln(2))",
    "pi - 3",
    "4 - pi",
    "3 - pi",
    "-pi*pi",
    "45/atan(1)",
    "pi/180",
    "e^pi",
    "pi^e",
    "pi^(1/3)",
    "sinh(1)",
    "1/euler_gamma",
    "ln(golden_ratio)",
    "zeta(7)",
    "ln(2)",
    "sin(pi/8)",
];
const KHINCHIN: &str = "2.685452001065306445309714835481";

fn beside_pi(number: &str) -> String {
    format!("#define A 3.{}\n#define B {number}\n", &PI[..30])
}

fn scientific(text: &str) -> String {
    let digits = text.replace(['-', '.'], "");
    let significant = digits.trim_start_matches('0');
    let decimals = text.len() - text.find('.').expect("a point");
    let exponent = significant.len().cast_signed() - decimals.cast_signed();
    let sign = if text.starts_with('-') { "-" } else { "" };
    format!("{sign}{}.{}e{exponent:+03}L", &significant[..1], &significant[1..])
}

#[test]
fn a_simple_closed_form_is_judged_in_any_spelling_and_despite_one_mistake() {
    // Beside pi alone, pi - 3 may be a wrong pi.
    let header = |number: String| beside_pi(&number) + "#define C 2.718281828459045235360287471352\n";
    let mut cases = Vec::new();
    for (index, form) in FORMS.into_iter().enumerate() {
        for decimals in [15, 28] {
            let text = digits_of(form, decimals);
            let at = 5 + index % 9;
            let dropped = [&text[..at], &text[at + 1..]].concat();
            for (text, parts) in [
                (changed(&text, at), "wrong: …the number in line 2"),
                (dropped, "wrong: …the number in line 2"),
                (text, "right: …3 of the file's 3 numbers are right"),
            ] {
                cases.extend([scientific(&text), text].map(|number| ("", header(number), parts)));
            }
        }
    }
    assert_verdicts(cases);
}

#[test]
fn only_a_claim_can_be_wrong() {
    let tenfold = "14.14213562373095048801688724";
    assert_verdicts([
        ("", tenfold.to_owned(), "refused: …nothing is proven"),
        ("sqrt(2)", tenfold.to_owned(), "wrong: "),
        ("", format!("sqrt(2) = {tenfold}"), "wrong: "),
        ("", beside_pi("3.141592920353982300884955"), "refused: …line 2…decimal 7"),
        ("pi", beside_pi("3.141592920353982300884955"), "wrong: "),
        ("pi", beside_pi("2.718253968253968"), "refused: …line 2…from e at decimal 5"),
        ("", format!("pi = 3.{PI}\ncatalan = {KHINCHIN}"), "wrong: …catalan"),
        ("", format!("pi = 3.{PI}\ne = 0.0167086342342349872349"), "right: "),
        ("", beside_pi("2.414213562373095048801688"), "right: "),
        ("", beside_pi("-1.66666666666666324348e-01"), "right: …1 of 2"),
        ("", beside_pi("1.66666666666666666667e-01"), "right: …is 1/6"),
        ("", beside_pi("1.66666666766666666667e-01"), "wrong: "),
        ("", beside_pi("1.7724538509055159"), "right: …precision of a double"),
        ("", beside_pi("1.7724538509055259"), "wrong: "),
        ("", "0.70710678118654752440".to_owned(), "right: the file is 1/sqrt(2)"),
        ("", "-0.36651292058166432701".to_owned(), "right: the file is ln(ln(2))"),
        ("pi", "7 3.141592653589793\n7 -2.718281828459045\n7 0.3333333333333333\n".to_owned(), "right: "),
        ("pi", "We get 3.141592653589793 here.\nWe get 0.6931471805599453 there.".to_owned(), "right: "),
        ("pi", "6.28318530717958647692".to_owned(), "wrong: "),
        ("pi", beside_pi("0.14159265358979323846"), "wrong: "),
        ("2*pi", beside_pi("6.28318530717958647692"), "right: …2 of the file's 2"),
    ]);
}

#[test]
fn round_numbers_and_floats_leave_a_right_file_right() {
    let numbers = ["0.500000000000", "0.10000000000000009", "5.050000000000000", "1.4426950216e+00"];
    assert_verdicts(numbers.map(|number| ("", beside_pi(number), "right: ")));
    assert_verdicts([("", format!("pi = 3.{PI}\ngolden_ratio = 0.6180339887498948482045868"), "right: ")]);
}

#[test]
fn a_failed_attempt_does_not_pass_as_a_closed_form() {
    let half_pi = digits_of("pi/2", 100);
    let in_two_strings = |text: &str| beside_pi(&format!("\"{}\"\n  \"{}\";", &text[..60], &text[60..]));
    assert_verdicts([
        ("", digits_of("1 + sqrt(2)", 100), "refused: "),
        ("", format!("Golden ratio:\n{}", digits_of("1 + golden_ratio", 100)), "refused: "),
        ("", format!("run 1: 3.{PI}\nrun 2: 0.{PI}"), "refused: …line 2"),
        ("", format!("expected 3.14159265358979\npi: {half_pi}"), "refused: …line 2"),
        ("", format!("-3.{PI}"), "refused: "),
        ("", format!("pi = -3.{PI}"), "wrong: …minus sign"),
        ("pi", format!("PI = 3.14159265358979\nMINUS_PI = -3.{PI}"), "right: …is -pi"),
        ("pi/2", format!("a = 1.57079632679489\nb = {}", digits_of("ln(ln(2))", 100)), "right: "),
        ("", format!("pi = 3.{PI}\nphi = {}", digits_of("1 + golden_ratio", 100)), "wrong: …integer part"),
        ("", format!("2*pi is 6.283185307179586476925\npi: 0.{PI}"), "wrong: …integer part"),
        ("pi/2", format!("about: 1.57079632679489\nresult: -{half_pi}"), "wrong: …minus sign"),
        ("", in_two_strings(&half_pi), "right: …pi/2 up to decimal 100"),
        ("", in_two_strings(&changed(&half_pi, 90)), "wrong: …decimal is 89"),
    ]);
}

#[test]
fn every_long_number_counts() {
    let file = beside_pi(&format!("{KHINCHIN} /* version 1.25, or -{KHINCHIN}e-30 */"));
    assert_verdicts([
        ("", &*file, "right: …1 of 3 numbers was checked"),
        ("", "a = 3.14159265358979;\nb = 2.68545200106530;", "right: …1 of 2 numbers was checked"),
    ]);
    assert!(said(file, None, "all = true").starts_with("refused: the file has 2 long numbers"));
    assert!(said(beside_pi("1.25"), None, "all = true").starts_with("right: "));
}

#[test]
fn rows_below_a_heading_are_no_digits_and_resemble_no_constant() {
    let rows = |count, row: &dyn Fn(u64) -> String| (0..count).map(row).collect::<String>();
    let counts = rows(10, &|digit| format!("{digit} {}\n", 15 + digit));
    let timings = rows(1500, &|row| format!("{row},0.{}\n", &random_decimals(row, 24)[8..]));
    let files = [counts, timings].map(|rows| format!("3.{PI}\n\nkey value\n{rows}"));
    assert_verdicts(files.map(|file| ("", file, "right: the file is pi up to decimal 200")));
}

#[test]
fn a_column_of_digits_names_its_constant() {
    let rows = digits_of("ln(2)", 60)
        .chars()
        .skip(2)
        .enumerate()
        .map(|(at, digit)| format!("{at} {digit}"))
        .collect::<Vec<_>>();
    assert_verdicts([("", rows.join("\n"), "right: the file is ln2 up to decimal 60")]);
}

#[test]
fn a_manifest_of_version_3_still_matches_its_file() {
    let path = tempfile::NamedTempFile::new().expect("a temporary file").into_temp_path();
    std::fs::write(&path, beside_pi("6.28318530717958647692")).expect("writable");
    let pieces = &mut LocalPieces::default();
    let recorded = claim_file::read_from(beside_pi("").as_bytes(), Constant::Pi, pieces).expect("it is read");
    assert!(recorded.to_string().starts_with("version 3\n"));
    assert!(
        claim_file::read(&path, Constant::Pi, pieces)
            .expect("it is read")
            .to_string()
            .starts_with("version 4\n")
    );
    let found =
        claim_file::history::read_like(&recorded, &path, &Constant::Pi.into(), pieces).expect("it is read");
    assert!(found.has_digits_of(&recorded, &Constant::Pi.into()));
}
