//! Names the constant or simple closed form that has the value of a number.
//!
//! The values here are doubles. They choose what a number is compared with, and never verify it. A random number agrees
//! with one of them with a probability below 10^-6.

mod rules;

use std::{collections::HashMap, ops::Range, sync::LazyLock};

use job::{claims::ClaimedConstant, digits::Constant};
pub(super) use rules::named_constants;

use super::{
    characters::LONG_RUN_DIGITS,
    value::{Closeness, NumberValue, VALUE_DIGITS_MIN},
};

/// A number resembles a common constant with which it shares this many digits.
pub(super) const RESEMBLING_DIGITS: usize = 5;
/// The other forms are several hundred times as many.
const RESEMBLING_FORM_DIGITS: usize = 8;
/// Roots and logarithms are common constants up to this argument.
const COMMON_ARGUMENT_MAX: u32 = 10;
const DENOMINATOR_MAX: u32 = 12;

/// One mistake leaves one of these blocks of digits intact, but may move the second by one place.
const FIRST_BLOCK: Range<usize> = 0..RESEMBLING_DIGITS;
const SECOND_BLOCK: Range<usize> = 6..10;

static FORMS: LazyLock<FormTable> = LazyLock::new(FormTable::new);

/// A constant that a number agrees with, or resembles.
pub(super) struct FormMatch {
    pub(super) constant: ClaimedConstant,
    pub(super) closeness: Closeness,
    /// If the number only resembles the constant: how many more digits they share than that takes.
    pub(super) spare_digits: Option<usize>,
}

struct KnownForm {
    text: String,
    value: NumberValue,
}

#[derive(Default)]
struct FormTable {
    forms: Vec<KnownForm>,
    /// The positions of the forms that have a block of digits.
    blocks: HashMap<Vec<u8>, Vec<usize>>,
}

impl FormTable {
    fn new() -> Self {
        // A rule may yield a fraction, zero or a pole, as with cosh(ln(10)) = 101/20 and tan(pi/2).
        let is_fraction = |value: f64| (1200.0 * value - (1200.0 * value).round()).abs() < 1e-8;
        let is_irrational =
            |value: f64| value.is_finite() && !is_fraction(value) && !is_fraction(value.recip());
        let mut table = Self::default();
        for form in rules::all().into_iter().filter(|form| is_irrational(form.value)) {
            let value = NumberValue::of_double(form.value);
            for block in [FIRST_BLOCK, SECOND_BLOCK] {
                table.blocks.entry(value.digits[block].to_vec()).or_default().push(table.forms.len());
            }
            table.forms.push(KnownForm { text: form.text, value });
        }
        table
    }

    /// Returns each form that the number may agree with or resemble, with the best first.
    fn candidates(&self, value: &NumberValue) -> impl Iterator<Item = (Closeness, &KnownForm)> {
        let Range { start, end } = SECOND_BLOCK;
        let blocks = [FIRST_BLOCK, SECOND_BLOCK, start - 1..end - 1, start + 1..end + 1];
        let positions =
            blocks.into_iter().filter_map(|block| self.blocks.get(value.digits.get(block)?)).flatten();
        let mut ranked: Vec<_> = positions.map(|at| (value.closeness(&self.forms[*at].value), *at)).collect();
        ranked.retain(|(closeness, _)| *closeness >= Closeness::Shares(RESEMBLING_DIGITS));
        ranked.sort_unstable_by_key(|&(closeness, at)| (std::cmp::Reverse(closeness), at));
        ranked.into_iter().map(|(closeness, at)| (closeness, &self.forms[at]))
    }
}

pub(super) fn find(value: &NumberValue) -> Option<FormMatch> {
    if value.digits.len() < VALUE_DIGITS_MIN {
        return None;
    }
    if let Some(text) = fraction(value) {
        let constant = signed_constant(&text, value.is_negative)?;
        return Some(FormMatch { constant, closeness: Closeness::Equal, spare_digits: None });
    }
    FORMS.candidates(value).filter(|_| !value.is_high_part()).find_map(|(closeness, form)| {
        let spare_digits = match closeness {
            Closeness::Shares(_) if value.is_single_float() => return None,
            Closeness::Shares(shared) => Some(shared.checked_sub(resembling_digits(&form.text))?),
            Closeness::Agrees | Closeness::Equal => None,
        };
        let constant = signed_constant(&form.text, value.is_negative != form.value.is_negative)?;
        Some(FormMatch { constant, closeness, spare_digits })
    })
}

fn resembling_digits(text: &str) -> usize {
    match text.parse() {
        Ok(Constant::Sqrt(n) | Constant::Ln(n)) if n > COMMON_ARGUMENT_MAX => RESEMBLING_FORM_DIGITS,
        Ok(_) => RESEMBLING_DIGITS,
        Err(_) => RESEMBLING_FORM_DIGITS,
    }
}

fn signed_constant(text: &str, is_negated: bool) -> Option<ClaimedConstant> {
    let text = match text.split_once(" - ") {
        _ if !is_negated => text.to_owned(),
        Some((minuend, subtrahend)) => format!("{subtrahend} - {minuend}"),
        None => format!("-{text}"),
    };
    text.parse().ok()
}

/// Finds a fraction below 1. The coefficients of approximations begin like fractions, so all digits must agree, but for
/// the last and one other digit of a period.
fn fraction(value: &NumberValue) -> Option<String> {
    let (last, digits) = value.digits.split_last()?;
    if value.digits.len() < LONG_RUN_DIGITS || !(-1..=0).contains(&value.magnitude) {
        return None;
    }
    let zeros = usize::from(value.magnitude < 0);
    let agrees = |&(a, b): &(u32, u32)| {
        let remainders = std::iter::successors(Some(a), |remainder| Some(10 * remainder % b));
        let pairs = std::iter::repeat_n(&b'0', zeros).chain(digits).zip(remainders).enumerate();
        let mut wrong =
            pairs.filter(|(_, (digit, remainder))| u32::from(**digit - b'0') != 10 * remainder / b);
        let is_periodic = !1000_u32.is_multiple_of(b);
        match wrong.next() {
            None => is_periodic || *last == b'0',
            // An earlier digit makes another short fraction, and a later one may begin the error of an approximation.
            Some((at, _)) => {
                is_periodic
                    && (RESEMBLING_DIGITS..digits.len() - RESEMBLING_DIGITS).contains(&at)
                    && wrong.next().is_none()
            }
        }
    };
    let fractions = (2..=DENOMINATOR_MAX).flat_map(|b| (1..b).map(move |a| (a, b)));
    fractions.filter(|(a, b)| rules::are_coprime(*a, *b)).find(agrees).map(|(a, b)| format!("{a}/{b}"))
}

#[cfg(test)]
mod tests {
    use arithmetic::control::Control;
    use job::closed_form::ClosedForm;

    use super::*;

    #[test]
    #[ignore = "ci: computes some thousand constants"]
    fn workers_can_compute_every_form_and_it_has_its_value() {
        for KnownForm { text, value } in &FORMS.forms {
            let form = ClosedForm::parse(text).expect(text);
            let digits =
                compute::closed_form::digits(&form, form.formulas()[0], 30, &Control::default()).expect(text);
            let computed = NumberValue::of_double(digits.parse().expect(text));
            assert!(computed.closeness(value) >= Closeness::Agrees, "{text}");
            assert_eq!(computed.is_negative, value.is_negative, "{text}");
        }
    }
}
