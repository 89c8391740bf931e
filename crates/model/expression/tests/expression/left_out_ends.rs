//! Tests the notes on ranges that are written with `..`.

use expression::{Definitions, left_out_ends};

fn last_values(text: &str) -> Vec<String> {
    let last_value = |note: &String| {
        assert!(left_out_ends::is_note(note), "{note}");
        note.trim_start_matches("the last value of ").split(';').next().unwrap_or_default().to_owned()
    };
    left_out_ends::notes(text).iter().map(last_value).collect()
}

#[test]
fn a_range_of_integers_gets_a_note_with_its_last_value() {
    for (text, expected) in [
        ("for n in 0..40: n > -1", &["`0..40` is 39"][..]),
        ("find a in 1..10^3, b in a..=9: a < b", &["`1..10^3` is 999"]),
        ("let N = 10: sum(k in 1..N: k)", &["`1..N` is 9"]),
        (
            "for n in 1..=9: sum(k in 1..n: k) < sum(k in 0..n + 1: k)",
            &["`1..n` is `n - 1`", "`0..n + 1` is `n`"],
        ),
        ("for n in 1..=9: sum(k in 1..n + 11: k) > 0", &["`1..n + 11` is `n + 11 - 1`"]),
        ("sum(k in ..0: 2^k)", &["`..0` is -1"]),
        ("table(n in 1..5: n)", &["`1..5` is 4"]),
        ("sum(k in 1..3: k) + sum(j in 1..3: j)", &["`1..3` is 2"]),
        // The parameter takes the slot that `N` takes later.
        ("let f(m) = sum(k in 1..m: k): let N = 7: f(N)", &["`1..m` is `m - 1`"]),
    ] {
        assert_eq!(last_values(text), expected, "{text}");
    }
}

#[test]
fn integrals_and_ranges_with_their_end_or_without_any_get_none() {
    for text in
        ["integral(x in 0..1: x)", "sum(n in 1..=100: n)", "sum(n in 1..: 1/n^2)", "first(n in 1..: n > 3)"]
    {
        assert_eq!(last_values(text), [""; 0], "{text}");
    }
}

#[test]
fn a_line_of_a_list_gets_its_note_after_a_name_that_an_earlier_line_defines() {
    let mut definitions = Definitions::default();
    assert_eq!(definitions.take("let f(n) = sum(k in 2..n: k)"), Ok(true));
    assert!(definitions.left_out_ends("let f(n) = sum(k in 2..n: k)", 0)[0].contains("`2..n` is `n - 1`"));
    assert!(definitions.left_out_ends("f(3) + sum(k in 1..8: k)", 1)[0].contains("`1..8` is 7"));
}

#[test]
fn many_ranges_share_their_last_note() {
    let text: Vec<String> = (2..20).map(|end| format!("sum(k in 1..{end}: k)")).collect();
    let notes = left_out_ends::notes(&text.join(" + "));
    assert!(notes.len() == 5 && notes[4].starts_with("further ranges"), "{notes:?}");
}
