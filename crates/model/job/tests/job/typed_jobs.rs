//! Tests job files as users type them. Unambiguous foreign notation is accepted or answered with a fix,
//! ambiguous notation is rejected, and recorded jobs keep their interpretation.

use std::sync::Arc;

use job::{Attachment, AttachmentData, JobSpec, plan::Plan};
use proptest::prelude::*;

use crate::expression_count;

fn digits(constant: &str, decimals: &str) -> String {
    format!("name = \"a\"\nkind = \"digits\"\n[digits]\nconstant = {constant}\ndecimals = {decimals}\n")
}

fn checks(check: &str) -> String {
    format!("name = \"a\"\nkind = \"expressions\"\n[expressions]\ncheck = [{check}]\n")
}

const FILE: &str = "name = \"a\"\nkind = \"expressions\"\n[expressions]\nfile = \"./sub/list.txt\"\n";

#[test]
fn invalid_toml_values_get_a_suggested_fix() {
    for (constant, decimals, expected) in [
        ("\"pi\"", "1 000", "5:12: not valid TOML: write `1_000` for `1 000`"),
        ("\"pi\"", "1,000,000 # a million", "write `1_000_000` for `1,000,000`"),
        ("\"pi\"", "1'000", "write `1_000`"),
        ("\"pi\"", "1.000.000", "write `1_000_000`"),
        ("\"pi\"", "10^6", "write `1_000_000`"),
        ("\"pi\"", "10**3", "write `1_000`"),
        ("\"pi\"", "", "5:12: not valid TOML: the value is missing"),
        ("“pi”", "50", "4:12: not valid TOML: write straight quotation marks"),
        ("sqrt(2)", "50", "write `\"sqrt(2)\"` for `sqrt(2)`"),
    ] {
        let message = JobSpec::parse(&digits(constant, decimals)).expect_err(decimals).to_string();
        assert!(message.contains(expected), "{constant}, {decimals}: {message}");
    }
    for line in ["name: \"a\"", "{ \"name\": \"a\" }"] {
        let message = JobSpec::parse(line).expect_err("no TOML").to_string();
        assert!(message.contains("write `=` between a key and its value"), "{message}");
    }
    let fenced = format!("```toml\n{}```\n", digits("\"pi\"", "50"));
    assert!(JobSpec::parse(&fenced).expect_err("no TOML").to_string().contains("remove this line"));
    let inverts = "name = \"a\"\nkind = \"series\"\n[series.first]\ninverts = True\n";
    let message = JobSpec::parse(inverts).expect_err("no TOML").to_string();
    assert!(message.contains("write `true` for `True`"), "{message}");
    let message = JobSpec::parse(&checks("\n  “1 == 1”,\n")).expect_err("no TOML").to_string();
    assert!(message.contains("write straight quotation marks"), "{message}");
}

#[test]
fn whitespace_and_a_leading_dot_slash_are_ignored() {
    assert_eq!(JobSpec::parse(&digits("\"sqrt( 2 )\"", "50")), JobSpec::parse(&digits("\"sqrt(2)\"", "50")));
    assert_eq!(JobSpec::parse(FILE).expect("a job").attachments(), [Attachment::Text("sub/list.txt")]);
    let described = format!("description = \"one\ttwo\"\n{}", digits("\"pi\"", "50"));
    assert_eq!(JobSpec::parse(&described).expect("a job").description, "one two");
}

#[test]
fn ambiguous_expressions_are_rejected_only_in_new_jobs() {
    let text = checks("\"1 == 1\", \"5!=121\", \"7!! > 105\"");
    let message = JobSpec::parse(&text).expect_err("it can be read in two ways").to_string();
    assert!(
        message.contains("4:21: `5!=121` can be read in two ways: write `5! == 121` or `5 != 121`"),
        "{message}"
    );
    assert!(message.contains("4:31: `7!!` can be read in two ways"), "{message}");

    let plan = |text: &str| {
        Plan::new(&JobSpec::parse_recorded(text).expect("a recorded job is accepted"), None).expect("a plan")
    };
    let same = plan(&checks("\"1 == 1\", \"5 != 121\", \"(7!)! > 105\""));
    assert_eq!(plan(&text).tasks(), same.tasks());
    // A recorded expression file is not normalized, whatever its line endings.
    let recorded =
        Plan::new(&JobSpec::parse(FILE).expect("a job"), Some(Arc::from("5!=121\r\n7!! > 105 \r\n")));
    assert_eq!(expression_count(&recorded.expect("a recorded job is accepted")), Some(2));
}

#[test]
fn an_expression_file_is_normalized_with_warnings() {
    let spec = JobSpec::parse(FILE).expect("a job");
    let text = "# page 1\u{c}2\u{a0}+\u{a0}2 == 4\n- 1 < 0\n- 2 < 0\n#DIV/0!\n# log(2)\nlog(2) < ln(2)\n";
    let typed = spec.normalize(vec![AttachmentData::Text(text.to_owned())]).expect("nothing is ambiguous");
    assert!(typed.file.expect("there is one").starts_with("# page 1\n2 + 2 == 4\n"));
    let [minus, logarithm, cell] = &typed.notes[..] else { panic!("{:?}", typed.notes) };
    assert!(minus.starts_with("sub/list.txt:3, and 1 more: the `- ` at its beginning is a minus"), "{minus}");
    assert!(logarithm.starts_with("sub/list.txt:7: `log(x)` is to base 10"), "{logarithm}");
    assert!(cell.starts_with("sub/list.txt:5: ") && cell.contains("spreadsheet"), "{cell}");

    let columns = vec![AttachmentData::Text("1 == 1\n  2 - 5\t-3\n".to_owned())];
    let message = spec.normalize(columns).expect_err("two columns").render("a/job.toml");
    assert!(message.starts_with("a/sub/list.txt:2:8: a tab before `-3`"), "{message}");
    let inline = JobSpec::parse(&checks("\"1 == 1\", \"log(10) == 1\"")).expect("a job");
    let notes = inline.normalize(Vec::new()).expect("nothing is ambiguous").notes;
    assert!(matches!(&notes[..], [note] if note.starts_with("expression 2: `log(x)`")), "{notes:?}");
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn a_number_in_groups_is_answered_with_the_number_that_is_read(number in 1_000_u64..=1_000_000_000) {
        let grouped = wire::thousands::with_commas(number);
        for separator in [" ", ",", "'", "."] {
            let written = grouped.replace(',', separator);
            let Err(told) = JobSpec::parse(&digits("\"pi\"", &written)) else { panic!("{written} is read") };
            // A single point makes a valid float, which fails the type check instead.
            let told = told.to_string();
            if separator != "." || written.matches('.').count() > 1 {
                let remedy = told.split('`').nth(1).unwrap_or_default();
                let read = JobSpec::parse(&digits("\"pi\"", remedy));
                prop_assert_eq!(read, JobSpec::parse(&digits("\"pi\"", &number.to_string())), "{}", told);
            }
        }
    }
}
