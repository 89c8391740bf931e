//! Defines the verdict on one number of a file, or on its table, and puts it into sentences.

use serde::{Serialize, Serializer};
use wire::thousands::{counted, with_commas};

use super::{
    ClaimedConstant, HEAD_DECIMALS, LayoutSeam, LineSpan, Mistake, NumberBasis, Radix, window::AGREEING_BITS,
};
use crate::kinds::{digits::Constant, hex_digits::HexFormula};

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NumberVerdict {
    #[serde(serialize_with = "by_name")]
    pub constant: ClaimedConstant,
    /// The number of digits after the point that were compared.
    pub decimals: u64,
    #[serde(flatten)]
    pub finding: ClaimFinding,
    pub ending: NumberEnding,
    pub proof: ClaimProof,
    /// Whether the number has fewer digits than the file's format or the job announces.
    #[serde(rename = "cut_short")]
    pub is_cut_short: bool,
    /// Another constant, with whose digits the number starts.
    pub resembles: Option<String>,
    pub lines: Option<LineSpan>,
    #[serde(rename = "base", serialize_with = "by_base")]
    pub radix: Radix,
    /// Whether the number was compared with twice the constant.
    #[serde(rename = "doubled")]
    pub is_doubled: bool,
    /// The lines of a table's wrong spot checks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong_lines: Vec<u64>,
    #[serde(skip)]
    pub(super) basis: NumberBasis,
    /// What the number has or lacks that no task checks, other than digits at its end.
    #[serde(skip)]
    pub(super) unchecked_traits: Vec<&'static str>,
    /// The number of digits after the point that the file has, or `None` if not all were read.
    #[serde(skip)]
    pub(super) in_file: Option<u64>,
    /// The number of decimals that `proof` is about, if a search has cut the file short to find the error.
    #[serde(skip)]
    pub(super) searched: Option<u64>,
    /// The lines of another number, which the reader took for the last digits of this one.
    #[serde(skip)]
    pub(super) apart: Option<LineSpan>,
}

fn by_name<S: Serializer>(constant: &ClaimedConstant, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(constant)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn by_base<S: Serializer>(radix: &Radix, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u32(radix.base())
}

/// How the last digits of a right number relate to the constant's. Places are counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum NumberEnding {
    /// They are the constant's.
    Truncated,
    /// Rounding the last digit up has changed the digits from this place on.
    Rounded { from: u64 },
    /// They differ from this place on, by less than the file allows.
    WithinRadius { from: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "finding")]
pub enum ClaimFinding {
    Right,
    WrongSign {
        /// Whether the number in the file is negative.
        #[serde(rename = "negative")]
        is_negative: bool,
    },
    WrongIntegerPart {
        claimed: String,
        computed: String,
    },
    /// The number is too large by this power of its base.
    WrongExponent {
        by: i64,
    },
    /// The first wrong digit after the point, counted from 1.
    WrongAt {
        decimal: u64,
        claimed: char,
        computed: char,
        mistake: Option<Mistake>,
    },
    /// The head is right, and some later decimal is wrong.
    WrongAfterHead,
    /// The digits are right, but the constant is farther from them than the file allows.
    OutsideRadius,
    /// The digits that were read are right, but the constant goes on in digits that were passed over.
    UnreadDigits {
        line: u64,
    },
    /// The digits are right up to a seam. Those behind it are either wrong or another number.
    UnclearDigits {
        line: u64,
    },
    /// The number resembles a constant that nobody has claimed for it, and differs from it: at this digit after the
    /// point, or else before the point.
    Departs {
        decimal: Option<u64>,
    },
    /// A task has no outcome, or the window is too close to a carry.
    Undecided,
}

/// How the decimals were checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "method")]
pub enum ClaimProof {
    /// The head was compared directly, and the rest through the hexadecimal digits after the first `after`.
    Window { formula: HexFormula, after: u64, computed: Option<String>, converted: Option<String> },
    /// Every decimal was compared with a computation. A square root may have been squared instead.
    Computation,
    /// Each spot check was compared with a computation.
    Spots { count: usize },
}

impl NumberVerdict {
    pub(super) fn undecided(constant: ClaimedConstant, decimals: u64) -> Self {
        Self {
            constant,
            decimals,
            finding: ClaimFinding::Undecided,
            ending: NumberEnding::Truncated,
            proof: ClaimProof::Computation,
            is_cut_short: false,
            resembles: None,
            lines: None,
            radix: Radix::Decimal,
            is_doubled: false,
            wrong_lines: Vec::new(),
            basis: NumberBasis::Claim,
            unchecked_traits: Vec::new(),
            in_file: Some(decimals),
            searched: None,
            apart: None,
        }
    }

    /// Takes the wrong decimal and its proof from the verdict on the leading decimals of this number.
    pub(super) fn located_by(self, found: &Self) -> Self {
        Self {
            finding: found.finding.clone(),
            proof: found.proof.clone(),
            searched: Some(found.decimals),
            ..self
        }
    }

    /// Leaves out the digits behind a seam.
    pub(super) fn end_at(&mut self, seam: LayoutSeam) {
        self.decimals = self.decimals.min(seam.place);
        self.in_file = Some(seam.place);
        self.apart = self.lines.map(|lines| LineSpan { first: seam.line, ..lines });
    }

    /// Withdraws a finding of error, because only a claim can be wrong.
    pub(super) fn without_blame(mut self) -> Self {
        if self.is_right() == Some(false) && self.finding != ClaimFinding::Right {
            let decimal =
                if let ClaimFinding::WrongAt { decimal, .. } = self.finding { Some(decimal) } else { None };
            self.finding = ClaimFinding::Departs { decimal };
        }
        self
    }

    /// Says why the file allows no verdict, in words that follow the file's name.
    pub(super) fn refusal(&self) -> Option<String> {
        let constant = &self.constant;
        match self.finding {
            ClaimFinding::Departs { decimal } => Some(format!(
                "has a number{} that differs from {constant} {}, and is either a wrong {constant} or another \
                 constant; verify that number alone, and name its constant with --constant",
                self.lines.map_or_default(|lines| format!(" in {lines}")),
                decimal.map_or_else(
                    || "in its value".to_owned(),
                    |decimal| format!("at {} {}", self.radix.noun(), with_commas(decimal))
                )
            )),
            ClaimFinding::UnreadDigits { line } => Some(format!(
                "continues {constant} in {} with digits that could not be read as a part of the number; remove the \
                 text before them",
                LineSpan::of(line)
            )),
            ClaimFinding::UnclearDigits { line } => Some(format!(
                "has digits in {} that stand apart, and do not continue {constant} as they were read; remove any other \
                 number there, and write the digits of {constant} like those before them",
                LineSpan::of(line)
            )),
            _ => None,
        }
    }

    /// Returns `None` if the number is undecided.
    pub(super) fn is_right(&self) -> Option<bool> {
        match self.finding {
            ClaimFinding::Undecided
            | ClaimFinding::Departs { .. }
            | ClaimFinding::UnreadDigits { .. }
            | ClaimFinding::UnclearDigits { .. } => None,
            ClaimFinding::Right => Some(!self.is_cut_short),
            _ => Some(false),
        }
    }

    /// States the finding in one sentence, which calls the number `subject`.
    pub(super) fn sentence(&self, subject: &str) -> String {
        let constant = format!("{}{}", if self.is_doubled { "twice " } else { "" }, self.constant);
        let decimals = with_commas(self.decimals);
        let digit = self.radix.noun();
        let mut sentence = match (&self.finding, &self.proof) {
            (ClaimFinding::Right, ClaimProof::Spots { count }) => {
                format!("right: every spot check agrees with {constant}, {count} in all")
            }
            (ClaimFinding::Right, _) if self.is_cut_short => {
                format!("cut short: {subject} ends early, and is {constant} up to its last {digit}, {decimals}")
            }
            (ClaimFinding::Right, _) => match self.ending {
                NumberEnding::Truncated => format!("right: {subject} is {constant} up to {digit} {decimals}"),
                NumberEnding::Rounded { .. } => {
                    format!("right: {subject} is {constant} up to {digit} {decimals}, which is rounded")
                }
                NumberEnding::WithinRadius { from } => format!(
                    "right: {subject} is {constant} up to {digit} {}, and beyond it within the {}",
                    with_commas(from - 1),
                    if self.basis == NumberBasis::Double { "precision of a double" } else { "stated precision" }
                ),
            },
            (ClaimFinding::WrongIntegerPart { claimed, computed }, _) => {
                format!("wrong: {}", integer_difference(claimed, computed, &constant))
            }
            (ClaimFinding::WrongSign { is_negative: true }, _) => {
                format!("wrong: {subject} has a minus sign, but {constant} is not negative")
            }
            (ClaimFinding::WrongSign { is_negative: false }, _) => {
                format!("wrong: {subject} has no minus sign, but {constant} is negative")
            }
            (ClaimFinding::WrongExponent { by }, _) => format!(
                "wrong: the point or the exponent is off, and {subject} is about {}^{by} times {constant}",
                self.radix.base()
            ),
            (ClaimFinding::WrongAt { decimal, claimed, computed, mistake }, _) => format!(
                "wrong: the first wrong {digit} is {}: {subject} has {claimed}, where {constant} has {computed}{}",
                with_commas(*decimal),
                mistake.map_or_default(|mistake| format!("; {mistake}"))
            ),
            (ClaimFinding::WrongAfterHead, _) => format!(
                "wrong: {subject} differs from {constant} between decimals {} and {decimals}",
                with_commas(HEAD_DECIMALS + 1)
            ),
            (ClaimFinding::OutsideRadius, _) => {
                format!("wrong: {subject} has the digits of {constant}, but too few for the precision that it states")
            }
            (ClaimFinding::Departs { .. } | ClaimFinding::UnreadDigits { .. } | ClaimFinding::UnclearDigits { .. }, _) => {
                format!("refused: the file {}", self.refusal().unwrap_or_default())
            }
            (ClaimFinding::Undecided, _) => {
                "undecided: a task has no accepted outcome, or the window ends too close to a carry; submit the \
                 claim again, in the second case with the method `computation`"
                    .to_owned()
            }
        };
        if let Some(other) = &self.resembles {
            sentence.extend(["; ", subject, " begins like ", other]);
        }
        sentence
    }

    /// Names the digits of a right number that were not checked.
    pub(super) fn unchecked(&self) -> Vec<String> {
        if self.finding != ClaimFinding::Right {
            return Vec::new();
        }
        let from = match self.ending {
            NumberEnding::WithinRadius { from } => from,
            _ => self.decimals + 1,
        };
        let has_more = self.in_file.is_none_or(|last| from <= last);
        let digits = has_more.then(|| format!("not checked: {}", self.places(from)));
        let traits = self.unchecked_traits.iter().map(|what| format!("not checked: {what}"));
        digits.into_iter().chain(traits).collect()
    }

    /// Says how the digits were read where that is not obvious, and which spot checks are wrong.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let NumberEnding::Rounded { from } = self.ending {
            notes.push(format!("rounded up, not truncated: {}", self.places(from)));
        }
        if self.is_doubled {
            notes.push(format!(
                "the digits were compared with twice our {}, as y-cruncher defines it",
                self.constant
            ));
        }
        if !self.wrong_lines.is_empty() {
            let lines = LineSpan::list(self.wrong_lines.iter().copied().map(LineSpan::of));
            notes.push(format!("the wrong spot checks are in {lines}"));
        }
        notes
    }

    /// Names the digits from place `from` to the end of the number.
    fn places(&self, from: u64) -> String {
        let digit = self.radix.noun();
        let Some(last) = self.in_file else {
            return format!(
                "the rest of the file from {digit} {} on, which was not read to its end",
                with_commas(from)
            );
        };
        match [from, last].map(with_commas) {
            [first, last] if first == last => format!("{digit} {last}"),
            [first, last] => format!("{digit}s {first} to {last}"),
        }
    }

    /// States in one sentence how the decimals were checked.
    pub(super) fn method(&self) -> String {
        match &self.proof {
            ClaimProof::Window { formula, after, computed, converted } => {
                let [computed, converted] =
                    [computed, converted].map(|it| it.as_deref().unwrap_or("nothing"));
                let cut = self.searched.map(|decimals| format!(" up to decimal {}", with_commas(decimals)));
                format!(
                    "the first {} decimals were computed and compared; after {} hexadecimal digits the formula \
                     {formula} gives {computed}, and the file{}, which ends within the last 8 of these, converts \
                     to {converted}",
                    with_commas(HEAD_DECIMALS),
                    with_commas(*after),
                    cut.unwrap_or_default()
                )
            }
            ClaimProof::Computation if self.radix != Radix::Decimal || self.is_doubled => {
                format!("the {}s were derived from computed decimals, and compared", self.radix.noun())
            }
            ClaimProof::Computation
                if self.constant.named().is_some_and(Constant::is_algebraic)
                    && self.decimals > HEAD_DECIMALS =>
            {
                "the file's number was squared, or its decimals were computed and compared".to_owned()
            }
            ClaimProof::Computation | ClaimProof::Spots { .. } => {
                "the decimals were computed and compared".to_owned()
            }
        }
    }

    /// Lists the steps of [`Self::method`]. It leaves out both windows, whose last digits differ even if the file is right.
    pub(super) fn steps(&self) -> Vec<String> {
        let ClaimProof::Window { formula, computed: Some(_), converted: Some(_), .. } = &self.proof else {
            return vec![self.method()];
        };
        let decimals = with_commas(self.searched.unwrap_or(self.decimals));
        vec![
            format!("the first {} decimals were computed and compared", with_commas(HEAD_DECIMALS)),
            format!(
                "{decimals} decimals were converted to hexadecimal, where the last digits (the window) depend on all \
                 of them"
            ),
            format!("the window of {} was computed by the formula {formula}, and compared", self.constant),
        ]
    }

    /// Says what a window may have missed. Returns `None` if the verdict does not rest on a window.
    pub(super) fn window_caveat(&self) -> Option<String> {
        match (&self.finding, &self.proof) {
            (ClaimFinding::Right, ClaimProof::Window { .. }) => Some(format!(
                "an accidental error would pass with a probability of at most 2^-{AGREEING_BITS}. A forged file could \
                 pass; to rule that out, verify with --method computation"
            )),
            (ClaimFinding::WrongAt { decimal, .. }, ClaimProof::Window { .. }) if *decimal > HEAD_DECIMALS => Some(
                "the file is proven wrong. No earlier decimal is wrong by accident, but a forged one could have passed"
                    .to_owned(),
            ),
            _ => None,
        }
    }

    /// States in one sentence what the verdict is worth. `is_all` tells whether the file has no unchecked digits.
    pub(super) fn worth(&self, is_all: bool) -> String {
        match (&self.finding, &self.proof) {
            _ if self.is_right().is_none() => "nothing is proven about the file".to_owned(),
            (ClaimFinding::Right, ClaimProof::Window { .. }) => format!(
                "the window finds accidents, and misses one with a probability of 2^-{AGREEING_BITS}, but proof \
                 against a forger needs the full computation, which the method `computation` runs"
            ),
            (ClaimFinding::WrongAt { decimal, .. }, ClaimProof::Window { .. }) if *decimal > HEAD_DECIMALS => {
                "the file is proven wrong; the window shows that no earlier decimal is wrong by accident, but a \
                 forged one would pass it"
                    .to_owned()
            }
            (ClaimFinding::Right, ClaimProof::Spots { .. }) => {
                "the listed digits are proven right, and nothing is known about any others".to_owned()
            }
            (ClaimFinding::Right, ClaimProof::Computation) => {
                let which = if is_all { "" } else { " that was checked" };
                format!("every {}{which} is proven right, also against a forger", self.radix.noun())
            }
            _ => "the file is proven wrong".to_owned(),
        }
    }
}

/// Says how two integer parts differ, without quoting long ones.
fn integer_difference(claimed: &str, computed: &str, constant: &str) -> String {
    const QUOTED_DIGITS_MAX: usize = 40;
    if computed.len().max(claimed.len()) <= QUOTED_DIGITS_MAX {
        return format!("the integer part is {claimed}, where {constant} has {computed}");
    }
    match (1..).zip(claimed.chars().zip(computed.chars())).find(|(_, (one, other))| one != other) {
        Some((place, (found, right))) if claimed.len() == computed.len() => {
            format!(
                "digit {} of the integer part is {found}, where {constant} has {right}",
                with_commas(place)
            )
        }
        _ => format!(
            "the integer part has {}, where {constant} has {}",
            counted(claimed.len() as u64, "digit"),
            with_commas(computed.len() as u64)
        ),
    }
}
