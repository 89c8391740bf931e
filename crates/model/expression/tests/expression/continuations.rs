//! Tests the statements that go on from the middle of a search.

use std::ops::RangeInclusive;

use expression::{Captured, ScanSource, SearchPlace, SearchRest};

/// Returns the statement from position 25 on, of the reducer `number` or else of the whole statement.
fn rest(
    text: &str,
    number: Option<usize>,
    sides: &[RangeInclusive<i128>],
    carried: &[&str],
) -> Option<String> {
    let source = ScanSource::parse(text).expect("a statement");
    let scope = number.map_or(source.constants().len(), |number| source.sites()[number].scope);
    let scan = source.scan(number, &vec![Captured::Integer(1); scope]).expect("a scan");
    let scan = &scan.with_sides(sides.to_vec(), 0).expect("a box");
    let place = SearchPlace::of(text, scan, number);
    let hits = if matches!(scan.form(), "find" | "count") { 7 } else { 0 };
    let carried = carried.iter().map(|value| (*value).to_owned()).collect();
    SearchRest { scan, place, position: 25, hits, carried }.statement(text)
}

#[test]
fn only_the_start_of_the_search_changes() {
    // `@` stands for the start.
    for (text, number) in [
        ("for n in @.. if n % 2 == 1: n > 0", None),
        ("let f(x) = sum(n in 1..=x: n): find n in @..=99: f(n) > 0", None),
        ("first(n in @..: sum(k in 1..=n: k) < 0)", Some(0)),
        ("first(n in 1..: n > 3) + first(n in @..: n < 0)", Some(1)),
        ("let m = first(n in @..: n < 0): m + 1", Some(0)),
    ] {
        for start in ["1", "(3 - 2)", "min(k in 1..=2: k)"] {
            assert_eq!(
                rest(&text.replace('@', start), number, &[1..=99], &[]),
                Some(text.replace('@', "26"))
            );
        }
    }
}

#[test]
fn a_recurrence_and_a_compared_count_take_their_values_along() {
    assert_eq!(
        rest(
            "find n in -30.. with (a, b) = (0, 1) then (b, a + b): a == n",
            None,
            &[-30..=99],
            &["-4", "1/3"]
        )
        .as_deref(),
        Some("find n in -5.. with (a, b) = (-4, 1/3) then (b, a + b): a == n")
    );
    assert_eq!(
        rest("2 * count(n in 1..=99: is_prime(n)) == 50", Some(0), &[1..=99], &[]).as_deref(),
        Some("2 * (7 + count(n in 26..=99: is_prime(n))) == 50")
    );
}

#[test]
fn the_rest_of_a_row_is_not_skipped() {
    assert_eq!(
        rest("for a in 1..=9, b in 1..=10: a > 0", None, &[1..=9, 1..=10], &[]).as_deref(),
        Some("for a in 3..=9, b in 1..=10: a > 0")
    );
    let text = "let f(x) = max(k in 5..=x: k): find a in 1..=9, b in 1..=99: f(a) > b or b == 2";
    assert_eq!(
        rest(text, None, &[1..=9, 1..=99], &[]),
        Some(text.replace("f(a) > b or b == 2", "(a > 1 or a == 1 and b >= 26) and (f(a) > b or b == 2)"))
    );
}

#[test]
fn a_search_that_cannot_begin_later_has_no_continuation() {
    assert_eq!(rest("sum(k in 1..=3: first(n in 1..: n > 99 * k))", Some(1), &[1..=99], &[]), None);
    assert_eq!(
        rest("for a in 1..=9, b in 1..=10 with s = 0 then s + b: s > 0", None, &[1..=9, 1..=10], &["5"]),
        None
    );
    assert_eq!(rest("find n in 1..=25: n > 0", None, &[1..=25], &[]), None);
}
