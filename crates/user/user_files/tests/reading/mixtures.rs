//! Mixes layouts, separators and numbers that stand apart at random, and follows each file to its verdict.

use std::fmt::Write as _;

use job::Assessment as _;
use proptest::{
    prelude::*,
    sample::{Index, select},
};

use crate::{PI, random_decimals, verdicts::verdict_on, writing::grouped};

/// How a line is written. `@` stands for its digits, `A` and `Z` for their first and last place, and `K` for its number.
const FRAMES: &[&str] = &[
    "@",
    "@",
    "@",
    "    @",
    "@\\",
    "@ : Z",
    "@   Z",
    "@ (Z)",
    "@\tA-Z",
    "@  [K]",
    "A: @",
    "A-Z  @",
    "K\t@",
    "K) @",
    "&@ \\\\",
    "A--Z & @ \\\\ \\hline",
    "$@$ & Z \\\\",
    "\\texttt{@}\\\\",
    "| @ |",
    "| A-Z | `@` |",
    "> @",
    "- @",
    "// @",
    " * @",
    "# @",
    "  \"@\" +",
    "  \"@\", // Z",
    "s += '@';",
    "  &@&",
    "K data @",
    "[12:00:0K] @",
    "2024-05-01 12:00:01,K17 info chunk K: @ ok",
    "digits A to Z: @",
    "{\"from\": A, \"digits\": \"@\"}",
    "<tr><td>@</td><td>Z</td></tr>",
    "<tr>\n <td>K</td>\n <td>@</td>\n</tr>",
    "<tr>\n <td>@</td>\n <td>Z</td>\n</tr>",
    "@<br>",
];
const SEPARATORS: &[&str] = &[
    " ", " ", " ", "  ", "\t", ", ", "\u{a0}", "\u{2009}", "_", "~", "\\ ", "\\,", " & ", " | ", "-",
    "\\quad ",
];
/// The digits in a group and in a line.
const WIDTHS: &[(usize, usize)] = &[
    (1, 30),
    (3, 60),
    (4, 40),
    (5, 25),
    (5, 50),
    (10, 50),
    (10, 100),
    (10, 10),
    (50, 50),
    (64, 64),
    (999, 999),
];
/// What stands between blocks of lines, and before and after all of them. `K` is the number of the block.
const ASIDES: &[&str] = &[
    "",
    "",
    "\n",
    "\nK\n\n",
    "\n            K\n",
    "          - K -\n",
    "\u{c}Page K of 9\n",
    "\n<Z>\n\n",
    "[Z]\n",
    "\nZ\n\n",
    "A-Z\n",
    "\n2024\n",
    "         1999\n",
    "(c) 2024\n",
    "2024-05-01 12:30\n",
    "0.012345075607299805\n",
    "Z digits\n",
    "took 17 ms\n",
    "\n1,000,000\n",
    "----------\n",
];
const EMPHASES: &[&str] = &["@", "@", "@", "@", "@", "**@**", "\\textbf{@}", "<b>@</b>"];
const INVISIBLES: &[&str] = &[
    "\u{200b}",
    "\u{ad}",
    "\u{feff}",
    "\u{2060}",
    "\u{fe0f}",
    "\u{e0001}",
    "\x1b[0m",
    "\x1b[38;5;208m",
    "\x1b(B",
    "\x1b]0;job 7\x07",
];

#[derive(Debug, Clone, Copy)]
enum PointLine {
    FirstLine,
    OwnLine,
    Nowhere,
}

#[derive(Debug)]
struct MixedLayout {
    frame: &'static str,
    separator: &'static str,
    widths: (usize, usize),
    point: PointLine,
    block_lines: usize,
    /// The header, the text between blocks, and the footer.
    asides: [&'static str; 3],
    emphasis: (&'static str, Index),
    line_end: &'static str,
}

prop_compose! {
    fn layouts()(
        frame in select(FRAMES),
        separator in select(SEPARATORS),
        widths in select(WIDTHS),
        point in select(&[PointLine::FirstLine, PointLine::OwnLine, PointLine::Nowhere][..]),
        block_lines in 2..5_usize,
        asides in [select(ASIDES), select(ASIDES), select(ASIDES)],
        emphasis in (select(EMPHASES), any::<Index>()),
        line_end in select(&["\n", "\r\n"][..]),
    ) -> MixedLayout {
        MixedLayout { frame, separator, widths, point, block_lines, asides, emphasis, line_end }
    }
}

fn filled(pattern: &str, number: usize, first: usize, last: usize) -> String {
    pattern.replace('K', &number.to_string()).replace('A', &first.to_string()).replace('Z', &last.to_string())
}

impl MixedLayout {
    fn write(&self, decimals: &str) -> String {
        let (group_digits, line_digits) = self.widths;
        let [header, between, footer] = self.asides;
        let (emphasis, emphasised) = self.emphasis;
        let lines = decimals.len().div_ceil(line_digits);
        let mut text = filled(header, 1, 1, decimals.len());
        if matches!(self.point, PointLine::OwnLine) {
            text.push_str("pi = 3.\n");
        }
        for (index, start) in (0..decimals.len()).step_by(line_digits).enumerate() {
            let end = decimals.len().min(start + line_digits);
            let mut digits = grouped(&decimals[start..end], group_digits, self.separator);
            if let Some(at) =
                emphasised.index(decimals.len()).checked_sub(start).filter(|at| start + at < end)
            {
                let length = (group_digits - at % group_digits).min(end - start - at).min(6);
                let from = at + at / group_digits * self.separator.len();
                digits
                    .replace_range(from..from + length, &emphasis.replace('@', &digits[from..from + length]));
            }
            if index == 0 && matches!(self.point, PointLine::FirstLine) {
                digits.insert_str(0, "3.");
            }
            let number = index + 1;
            let _ = writeln!(text, "{}", filled(self.frame, number, start + 1, end).replace('@', &digits));
            if number == lines || number % self.block_lines == 0 {
                let aside = if number == lines { footer } else { between };
                text.push_str(&filled(aside, number.div_ceil(self.block_lines), start + 1, end));
            }
        }
        text.replace('\n', self.line_end)
    }
}

/// Only the first decimals are those of pi, so that the others meet the numbers beside them in ever new ways.
fn constant(seed: u64) -> String {
    format!("{}{}", &PI[..20], &random_decimals(seed, 700)[8..])
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..test_scale::property(256) })]

    #[test]
    fn right_digits_are_never_wrong_and_never_left_out(layout in layouts(), seed: u64, count in 100..400_usize) {
        let constant = constant(seed);
        let text = layout.write(&constant[..count]);
        match verdict_on(&text, &constant) {
            Ok(verdict) if verdict.is_right() == Some(true) => prop_assert!(verdict.numbers.iter().map(|it| it.decimals).sum::<u64>() >= count as u64, "{text}\n{verdict}"),
            Ok(verdict) => prop_assert!(verdict.refusal().is_some(), "{text}\n{verdict}"),
            Err(error) => prop_assert!(error.contains("line "), "{text}\n{error}"),
        }
    }

    #[test]
    fn a_wrong_digit_is_never_right(layout in layouts(), seed: u64, count in 100..400_usize, at: Index, step in 1..10_u8) {
        let constant = constant(seed);
        for at in [at.index(count), at.index(15), count - 1 - at.index(4)] {
            let mut decimals = constant.as_bytes()[..count].to_vec();
            decimals[at] = b'0' + (decimals[at] - b'0' + step) % 10;
            let is_rounded = at == count - 1 && step == 1 && constant.as_bytes()[count] >= b'5';
            let text = layout.write(str::from_utf8(&decimals).expect("digits"));
            if let Ok(verdict) = verdict_on(&text, &constant) {
                prop_assert!(verdict.is_right() != Some(true) || is_rounded, "decimal {}:\n{text}\n{verdict}", at + 1);
            }
        }
    }

    #[test]
    fn invisible_characters_change_no_verdict(
        layout in layouts(),
        insertions in prop::collection::vec((any::<Index>(), select(INVISIBLES)), 1..200),
    ) {
        let constant = constant(0);
        let text = layout.write(&constant[..123]);
        let mut characters: Vec<String> = text.chars().map(String::from).collect();
        for (at, invisible) in insertions {
            at.get_mut(&mut characters).insert_str(0, invisible);
        }
        prop_assert_eq!(verdict_on(&characters.concat(), &constant), verdict_on(&text, &constant));
    }
}
