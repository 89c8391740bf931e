//! Tables of spot checks.

use wire::limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX};

use crate::{assert_all, random_decimals, writing::grouped};

#[test]
fn a_table_is_read_with_any_separator_in_any_order() {
    let spots = [("1000000", "5779458151"), ("10", "1415926535"), ("100", "3421170679")];
    let mut cases = Vec::new();
    for separator in [":", " : ", "\t", ";", " | ", ",", ", ", " ", "   "] {
        for (quote, width, is_place_first) in [
            ("", 10, true),
            ("", 10, false),
            ("", 5, true),
            ("", 5, false),
            ("\"", 10, true),
            ("\"", 5, false),
        ] {
            let row = |place: &str, digits: &str| {
                let (first, last) = if is_place_first { (place, digits) } else { (digits, place) };
                format!("{quote}{first}{quote}{separator}{quote}{last}{quote}\r\n")
            };
            let rows = spots.map(|(place, digits)| row(place, &grouped(digits, width, " ")));
            let all = "10: 1415926535, 100: 3421170679, 1000000: 5779458151";
            for heading in
                [String::new(), row("Place", "Digits"), "Ten digits of pi = 3.14159265, 2024\n\n".into()]
            {
                cases.push((format!("{heading}{}", rows.concat()), all));
                cases.push((format!("{heading}{}{}{}Checked in 2024.", rows[1], rows[2], rows[0]), all));
                cases.push((format!("{heading}{}", rows[0]), "1000000: 5779458151"));
            }
        }
    }
    assert_all(cases);
}

#[test]
fn a_place_is_read_in_any_spelling() {
    let spellings = [
        "1,000,000",
        "1.000.000",
        "1 000 000",
        "1\u{202f}000\u{202f}000",
        "1'000'000",
        "10^6",
        "1e6",
        "1.00E+06",
    ];
    let rows = |place| {
        [format!("{place}: 5779458151"), format!("{place} 5779458151"), format!("5779458151\t{place}")]
    };
    assert_all(spellings.into_iter().flat_map(rows).map(|row| (row, "1000000: 5779458151")));
}

#[test]
fn tables_from_other_software_are_read() {
    assert_all([
        (
            "Last Decimal Digits: Pi\n0315614033 3212728491  :  999,980\n5678796130 5779458151  :  1,000,000\n\n\
             Last Hexadecimal Digits: Pi\n6c65e52cb4 59350050e4  :  830,482\n",
            "999980: 03156140333212728491, 1000000: 56787961305779458151",
        ),
        ("| place | digits |\n|---|---|\n| 100 | 70679 |\n| 1,000 | 01989 |", "100: 70679, 1000: 01989"),
        ("place,digits\n10000,75678\n20000,55178", "10000: 75678, 20000: 55178"),
        ("digits;position\n75678;10000", "10000: 75678"),
        ("1000: 2164201989\n10: 1415926535", "10: 1415926535, 1000: 2164201989"),
        ("100: 3421170679\nabout 500\n1000: 2164201989", "100: 3421170679, 1000: 2164201989"),
        ("50 | 6939937510  // run 1 (2020)\n100 | 3421170679 (2021)", "50: 6939937510, 100: 3421170679"),
        ("50,6939937510,checked twice\n100,3421170679,ok", "50: 6939937510, 100: 3421170679"),
        ("50 | 6939937510\n\n20,000,000,000 | 0000000000\n10^13 | 1234567890", "50: 6939937510"),
        ("50 | 6939937510\n2,000,000,000 | 0000000000", "50: 6939937510, 2000000000: 0000000000"),
        ("10000000000: 12345", "10000000000: 12345"),
        ("Decimal\n50 | 6939937510\nHexadecimal\n100 | 1234567890", "50: 6939937510"),
        ("100: 3421170679\n//200 | \n500 |\n1000: 2164201989\n\n2024", "100: 3421170679, 1000: 2164201989"),
        (
            "50 | 6939937510\n3,140,000,000,100 | 1234567890\n31,415,926,535,897 | 1234567890",
            "50: 6939937510",
        ),
        ("12: 1592653589", "12: 1592653589"),
        ("100: 70679\n1000: 21989", "100: 70679, 1000: 21989"),
        ("20: 8979323846\n30: 2643383279", "20: 8979323846, 30: 2643383279"),
    ]);
}

#[test]
fn a_doubtful_or_impossible_row_is_refused_with_its_line() {
    assert_all([
        ("place,digits\nNaN,3421170679\n1000,2164201989", "error: line 2 is not a place and digits"),
        ("12345: 67890", "error: which number in line 1 is a place"),
        ("5820974944 592", "error: which number in line 1 is a place"),
        ("100: 3421170679\n0: 1415926535", "error: 10 digits that end at place 0 in line 2"),
        ("9 1415926535\n100 3421170679", "error: 10 digits that end at place 9 in line 1"),
        ("place,digits\n10000000001,34211", "error: beyond the limit of 10000000000 in line 2"),
        ("place,digits\n15000000001,12345", "error: beyond the limit of 10000000000 in line 2"),
        ("20000000000: 12345", "error: beyond the limit of 10000000000 in line 1"),
        ("10^99: 12345", "error: beyond the limit of 10000000000 in line 1"),
        ("100: 3421170679\n1000: 21642O1989", "error: line 2 is not a place and digits"),
        ("100: 34211?0679\n1000: 2164201989", "error: line 1 is not a place and digits"),
        ("100: 3421170679\n8301194912\n1000: 2164201989", "error: line 2 is not a place and digits"),
    ]);
}

#[test]
fn the_largest_table_is_read_and_a_larger_one_is_refused() {
    let digits = random_decimals(3, CLAIM_SPOT_DIGITS_MAX);
    let rows =
        |count, digits: &str| (1..=count).map(|row| format!("{row}000000: {digits}")).collect::<Vec<_>>();
    assert_all([
        (
            rows(CLAIM_SPOTS_MAX, &grouped(&digits, 5, " ")).join("\n"),
            rows(CLAIM_SPOTS_MAX, &digits).join(", "),
        ),
        (rows(CLAIM_SPOTS_MAX, "0123").join("\n") + "\n77: 0123", "error: limit of 1000 spot checks".into()),
        (format!("5000: {digits}7"), "error: has 1001 digits in line 1".into()),
    ]);
}
