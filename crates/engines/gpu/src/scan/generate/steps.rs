//! Makes the evaluation of a point count its steps, and skip its loops and long branches once it has taken too many.
//!
//! A step is about one operation on integers. A block pays on entry for its own lines and for the functions that they
//! call. Inner loops and long inner branches pay for themselves.

use std::collections::BTreeMap;

use super::words::{EVALUATE, LOOP_KEYWORDS, SCREEN, identifiers};

/// The steps of the kernel's own loop for each point.
const POINT_OVERHEAD_STEPS: usize = 16;
/// The block around a shorter branch pays for it, whether it is taken or not.
const BRANCH_STEPS_MIN: usize = 48;
/// A kernel without loops counts nothing unless one point can take this many times the steps of another.
const UNCOUNTED_RATIO_MAX: usize = 3;
/// Cards have no instruction that divides integers.
const DIVISION_STEPS: usize = 24;
const CONSTANT_DIVISION_STEPS: usize = 4;
/// The functions that a sieve calls for its primes and its survivors. Only their loops pay.
const SIEVING: [&str; 2] = ["cross_out", "survivor_passes"];
const BUILT_INS: [&str; 5] = ["select", "min", "max", "countLeadingZeros", "countTrailingZeros"];

#[derive(Debug, Default)]
pub(super) struct CountingCode<'a> {
    /// The counting bodies of `evaluate`, of `screen`, of the sieve, and of the functions that they call.
    pub(super) bodies: BTreeMap<&'a str, String>,
    /// The steps that every point takes. Zero if the kernel counts nothing.
    pub(super) point_steps: usize,
    /// The same for the screen.
    pub(super) screen_steps: usize,
}

/// Lines of code, and the steps that the block around them pays.
#[derive(Debug, Default)]
struct CountedLines {
    text: String,
    steps: usize,
}

struct StepCounter<'a, 'f> {
    functions: &'f BTreeMap<&'a str, Vec<&'a str>>,
    counted: BTreeMap<&'a str, CountedLines>,
    has_loop: bool,
    /// The steps of all branches that pay for themselves.
    branch_steps: usize,
}

/// `functions` has the lines of each function after its signature.
pub(super) fn counting_code<'a>(functions: &BTreeMap<&'a str, Vec<&'a str>>) -> CountingCode<'a> {
    let mut counter = StepCounter { functions, counted: BTreeMap::new(), has_loop: false, branch_steps: 0 };
    let point_steps = POINT_OVERHEAD_STEPS + counter.call_steps(EVALUATE);
    if !counter.has_loop && point_steps + counter.branch_steps <= UNCOUNTED_RATIO_MAX * point_steps {
        return CountingCode::default();
    }
    let screen_steps = POINT_OVERHEAD_STEPS + counter.call_steps(SCREEN);
    for name in SIEVING {
        counter.call_steps(name);
    }
    let bodies = counter.counted.into_iter().map(|(name, body)| (name, body.text + "}\n")).collect();
    CountingCode { bodies, point_steps, screen_steps }
}

impl<'a> StepCounter<'a, '_> {
    /// Returns zero unless `name` is a function.
    fn call_steps(&mut self, name: &'a str) -> usize {
        let Some(lines) = self.functions.get(name) else { return usize::from(BUILT_INS.contains(&name)) };
        if !self.counted.contains_key(name) {
            let body = self.block(name, &mut lines.as_slice());
            self.counted.insert(name, body);
        }
        self.counted[name].steps
    }

    /// Takes `lines` up to the brace that closes the current block.
    fn block(&mut self, function: &str, lines: &mut &[&'a str]) -> CountedLines {
        let mut block = CountedLines::default();
        let mut closes_inner_block = false;
        while let Some((line, rest)) = lines.split_first() {
            if line.trim_start().starts_with('}') && !closes_inner_block {
                break;
            }
            *lines = rest;
            let steps =
                operator_steps(line) + identifiers(line).map(|name| self.call_steps(name)).sum::<usize>();
            block.text.extend([*line, "\n"]);
            block.steps += steps;
            closes_inner_block = line.ends_with('{');
            if !closes_inner_block {
                continue;
            }
            let inner = self.block(function, lines);
            let payment = format!("take_steps({}u)", inner.steps + steps + 1);
            if identifiers(line).any(|word| LOOP_KEYWORDS.contains(&word)) {
                self.has_loop = true;
                block.text.extend(["    if !", &payment, " { break; }\n", &inner.text]);
            } else if function == EVALUATE && inner.steps >= BRANCH_STEPS_MIN {
                self.branch_steps += inner.steps;
                block.text.extend(["    if ", &payment, " {\n", &inner.text, "    }\n"]);
            } else {
                block.text += &inner.text;
                block.steps += inner.steps;
            }
        }
        block
    }
}

/// Relies on the spaces around each binary operator.
fn operator_steps(line: &str) -> usize {
    let steps = |(word, next): (&str, &str)| match word {
        "=" => 0,
        "/" | "%" if next.starts_with(|first: char| first.is_ascii_digit()) => CONSTANT_DIVISION_STEPS,
        "/" | "%" => DIVISION_STEPS,
        _ => usize::from(word.chars().all(|character| "+-*&|^<>=!".contains(character))),
    };
    line.split_whitespace().zip(line.split_whitespace().skip(1)).map(steps).sum()
}
