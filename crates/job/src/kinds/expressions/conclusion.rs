//! Supplies the part of a list of expressions to the job's conclusion. The worst class of answers leads, and
//! every other class that is neither true nor a value gets a remark.

use std::{collections::BTreeMap, fmt};

use expression::{Comparison, Expression, LogicFormula};
use wire::{
    conclusion::{AnswerCounts, Conclusion, ConclusionKind},
    thousands::with_commas,
};

use crate::{file::quoted, value::AnswerClass};

/// The classes of a line, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LineClass {
    False,
    Refused,
    /// No outcome was accepted.
    Unanswered,
    /// The sides of an inequality agree, so that neither is known to be the greater.
    OpenOrder,
    /// The sides agree, and the expression has both an equation and an inequality.
    OpenComparison,
    /// The sides of an equation agree.
    OpenEquality,
    ProbablePrime,
    Value,
    True,
}

impl LineClass {
    fn of(class: AnswerClass, expression: &str) -> Self {
        match class {
            AnswerClass::True => Self::True,
            AnswerClass::False => Self::False,
            AnswerClass::Agrees => Self::of_agreeing(expression),
            AnswerClass::ProbablePrime => Self::ProbablePrime,
            AnswerClass::Value => Self::Value,
            AnswerClass::Refused => Self::Refused,
            AnswerClass::Undecided => Self::Unanswered,
        }
    }

    fn of_agreeing(text: &str) -> Self {
        // Most such lines are identities, which need no parsing.
        if !text.contains(['<', '>']) {
            return Self::OpenEquality;
        }
        let Ok(statement) = expression::parse(text) else { return Self::OpenComparison };
        let is_equation = |formula: &LogicFormula| {
            matches!(
                formula,
                LogicFormula::Compare { operator: Comparison::Equal | Comparison::NotEqual, .. }
            )
        };
        let mut formulas = statement.expressions().into_iter().flat_map(Expression::formulas);
        if formulas.any(is_equation) { Self::OpenComparison } else { Self::OpenOrder }
    }

    fn kind(self) -> ConclusionKind {
        match self {
            Self::False => ConclusionKind::DoesNotHold,
            Self::Refused => ConclusionKind::PartlyFailed,
            Self::Value => ConclusionKind::Value,
            Self::True => ConclusionKind::Holds,
            _ => ConclusionKind::Undecided,
        }
    }

    /// What is said of the expressions of this class, before their number.
    fn finding(self) -> &'static str {
        match self {
            Self::False => "the statement is false in",
            Self::Refused => "the evaluation is refused in",
            Self::Unanswered => "there is no answer to",
            Self::OpenOrder => "the order is undecided in",
            Self::OpenComparison => "an equality or an order is undecided in",
            Self::OpenEquality => "equality is neither proven nor disproven in",
            Self::ProbablePrime => "a prime is not proven in",
            Self::Value => "there is a value of",
            Self::True => "the statement is true in",
        }
    }
}

/// The first line of a class, and the number of its lines.
#[derive(Debug)]
struct LineGroup {
    count: u64,
    /// Counted from 1.
    number: u64,
    expression: String,
    answer: String,
}

/// The lines of a value, by class.
#[derive(Debug, Default)]
pub(super) struct LineGroups {
    lines: u64,
    groups: BTreeMap<LineClass, LineGroup>,
}

impl LineGroups {
    /// Adds the next line. A missing answer counts as undecided.
    pub(super) fn add(&mut self, answer: Option<(AnswerClass, &dyn fmt::Display)>, expression: &str) {
        self.lines += 1;
        let (class, answer) = answer.unwrap_or((AnswerClass::Undecided, &"undecided"));
        let group = self.groups.entry(LineClass::of(class, expression)).or_insert_with(|| LineGroup {
            count: 0,
            number: self.lines,
            expression: quoted(expression),
            answer: answer.to_string(),
        });
        group.count += 1;
    }

    pub(super) fn conclusion(&self, counts: &AnswerCounts) -> Conclusion {
        let Some((class, worst)) = self.groups.first_key_value() else {
            return Conclusion::new(
                ConclusionKind::Undecided,
                "undecided: there is no expression".to_owned(),
            );
        };
        let LineGroup { expression, answer, .. } = worst;
        let all = with_commas(self.lines);
        let sentence = match class {
            LineClass::True | LineClass::False if self.lines == 1 => format!("{answer}: `{expression}`"),
            LineClass::True => format!("true: all {all} statements are proven"),
            LineClass::Value if self.lines == 1 => format!("computed: `{expression}` is {}", quoted(answer)),
            LineClass::Value if counts.true_count == 0 => {
                format!("computed: the values of {all} expressions")
            }
            LineClass::Value => format!(
                "computed: a value for {} of {all} expressions, and the rest is proven true",
                with_commas(worst.count)
            ),
            LineClass::False => format!("false: {}", self.describe(*class, worst)),
            LineClass::Refused if worst.count == self.lines => {
                format!("failed: {}", self.describe(*class, worst))
            }
            LineClass::Refused => format!("partly failed: {}", self.describe(*class, worst)),
            _ => format!("undecided: {}", self.describe(*class, worst)),
        };
        // The sentence on unanswered lines is replaced by their cause, so a remark tells which they are.
        let is_remarkable = |other: LineClass| match other {
            LineClass::True | LineClass::Value => false,
            LineClass::Unanswered => self.groups.len() > 1,
            _ => other != *class,
        };
        let remarkable = self.groups.iter().filter(|(other, _)| is_remarkable(**other));
        Conclusion {
            remarks: remarkable.map(|(class, group)| self.describe(*class, group)).collect(),
            answers: Some(*counts),
            ..Conclusion::new(class.kind(), sentence)
        }
    }

    fn describe(&self, class: LineClass, group: &LineGroup) -> String {
        let LineGroup { count, number, expression, answer } = group;
        let finding = class.finding();
        let detail = match answer.as_str() {
            "false" | "undecided" => String::new(),
            answer => format!(": {answer}"),
        };
        match (self.lines, count) {
            (1, _) => format!("{finding} `{expression}`{detail}"),
            (lines, 1) => {
                format!("{finding} expression {number} of {}, `{expression}`{detail}", with_commas(lines))
            }
            (lines, _) => format!(
                "{finding} {} of {} expressions; the first is number {number}, `{expression}`{detail}",
                with_commas(*count),
                with_commas(lines)
            ),
        }
    }
}
