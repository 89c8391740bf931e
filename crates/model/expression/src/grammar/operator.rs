//! Parses prefix, postfix and infix operators, and emits their steps or formulas.
//!
//! The binding powers are 10 for `or`, 20 `and`, 30 `not`, 40 comparisons, 50 sums, 60 products, 70 unary minus,
//! 80 powers and 90 the factorial.

use winnow::combinator::{Infix, Postfix, Prefix};

use crate::{
    BinaryOperator, Comparison, ErrorKind, Feature, Function, LogicFormula, PostfixStep, Term,
    grammar::token::{
        Parsed, ParserFailure, ParserInput, at_keyword, expected, fail, no_match, rest, take_token,
    },
    grammar::{ChainTail, OPERAND, OperandKind, PrattOperand, enter, leave, remainder},
};

type Error = winnow::error::ErrMode<ParserFailure>;

pub(crate) fn prefix<'t>(
    input: &mut ParserInput<'t>,
) -> Parsed<Prefix<ParserInput<'t>, PrattOperand, Error>> {
    if rest(input).starts_with('-') {
        enter(input)?;
        take_token(input, 1);
        return Ok(Prefix(70, |input, operand| {
            leave(input);
            let term = operand.number()?;
            input.state.steps.push(PostfixStep::Negate);
            Ok(arithmetic(input, term, &operand, &operand))
        }));
    }
    if at_keyword(input, "not") {
        enter(input)?;
        take_token(input, 3);
        return Ok(Prefix(30, |input, operand| {
            leave(input);
            let formula = LogicFormula::Not(operand.boolean()?);
            Ok(logic(input, formula, &operand, &operand))
        }));
    }
    expected(input, OPERAND)
}

pub(crate) fn postfix<'t>(
    input: &mut ParserInput<'t>,
) -> Parsed<Postfix<ParserInput<'t>, PrattOperand, Error>> {
    // The `!` is a factorial in `5!==120`, but not in `5 != 3`.
    let bytes = rest(input).as_bytes();
    if bytes.first() != Some(&b'!') || (bytes.get(1) == Some(&b'=') && bytes.get(2) != Some(&b'=')) {
        return no_match();
    }
    take_token(input, 1);
    Ok(Postfix(90, |input, operand| {
        let term = operand.number()?;
        input.state.steps.push(PostfixStep::Call(Function::Factorial));
        Ok(arithmetic(input, term, &operand, &operand))
    }))
}

pub(crate) fn infix<'t>(input: &mut ParserInput<'t>) -> Parsed<Infix<ParserInput<'t>, PrattOperand, Error>> {
    use BinaryOperator as B;
    use Comparison as C;
    let bytes = rest(input).as_bytes();
    let (length, operator): (usize, Infix<ParserInput<'t>, PrattOperand, Error>) = match bytes {
        [b'+', ..] => (1, Infix::Left(50, |input, left, right| binary(input, B::Add, &left, &right))),
        [b'-', ..] => (1, Infix::Left(50, |input, left, right| binary(input, B::Subtract, &left, &right))),
        [b'*', b'*', ..] => return expected(input, "one operator"),
        [b'*', ..] => (1, Infix::Left(60, |input, left, right| binary(input, B::Multiply, &left, &right))),
        [b'/', b'/', ..] => {
            (2, Infix::Left(60, |input, left, right| binary(input, B::FloorDivide, &left, &right)))
        }
        [b'/', ..] => (1, Infix::Left(60, |input, left, right| binary(input, B::Divide, &left, &right))),
        [b'%', ..] => (1, Infix::Left(60, |input, left, right| binary(input, B::Modulo, &left, &right))),
        [b'^', ..] => {
            enter(input)?;
            let power = Infix::Right(80, |input, left: PrattOperand, right: PrattOperand| {
                leave(input);
                binary(input, B::Power, &left, &right)
            });
            (1, power)
        }
        [b'=', b'=', ..] => {
            (2, Infix::Left(40, |input, left, right| compare(input, C::Equal, &left, &right)))
        }
        [b'!', b'=', ..] => {
            (2, Infix::Left(40, |input, left, right| compare(input, C::NotEqual, &left, &right)))
        }
        [b'<', b'=', ..] => {
            (2, Infix::Left(40, |input, left, right| compare(input, C::LessOrEqual, &left, &right)))
        }
        [b'>', b'=', ..] => {
            (2, Infix::Left(40, |input, left, right| compare(input, C::GreaterOrEqual, &left, &right)))
        }
        [b'<', ..] => (1, Infix::Left(40, |input, left, right| compare(input, C::Less, &left, &right))),
        [b'>', ..] => (1, Infix::Left(40, |input, left, right| compare(input, C::Greater, &left, &right))),
        _ if at_keyword(input, "and") => {
            (3, Infix::Left(20, |input, left, right| conjunction(input, &left, &right)))
        }
        _ if at_keyword(input, "or") => {
            (2, Infix::Left(10, |input, left, right| disjunction(input, &left, &right)))
        }
        _ => return no_match(),
    };
    take_token(input, length);
    Ok(operator)
}

/// Returns a numeric operand that covers the steps from `first` to the last one emitted.
fn arithmetic(
    input: &ParserInput<'_>,
    first: Term,
    left: &PrattOperand,
    right: &PrattOperand,
) -> PrattOperand {
    let term = Term { first: first.first, end: input.state.steps_len() };
    PrattOperand { kind: OperandKind::Number(term), start: left.start, end: right.end }
}

fn logic(
    input: &mut ParserInput<'_>,
    formula: LogicFormula,
    left: &PrattOperand,
    right: &PrattOperand,
) -> PrattOperand {
    let formula = input.state.push_formula(formula);
    PrattOperand {
        kind: OperandKind::Boolean { formula, tail: ChainTail::Closed },
        start: left.start,
        end: right.end,
    }
}

fn binary(
    input: &mut ParserInput<'_>,
    operator: BinaryOperator,
    left: &PrattOperand,
    right: &PrattOperand,
) -> Parsed<PrattOperand> {
    let first = left.number()?;
    right.number()?;
    if operator == BinaryOperator::Modulo {
        remainder::emit(&mut input.state, first, left.start);
    } else {
        input.state.steps.push(PostfixStep::Binary(operator));
    }
    Ok(arithmetic(input, first, left, right))
}

fn conjunction(
    input: &mut ParserInput<'_>,
    left: &PrattOperand,
    right: &PrattOperand,
) -> Parsed<PrattOperand> {
    let formula = LogicFormula::And(left.boolean()?, right.boolean()?);
    Ok(logic(input, formula, left, right))
}

fn disjunction(
    input: &mut ParserInput<'_>,
    left: &PrattOperand,
    right: &PrattOperand,
) -> Parsed<PrattOperand> {
    let formula = LogicFormula::Or(left.boolean()?, right.boolean()?);
    Ok(logic(input, formula, left, right))
}

/// Emits a comparison, which may be the next link of a chain: `a < b < c` is `a < b and b < c`.
fn compare(
    input: &mut ParserInput<'_>,
    operator: Comparison,
    left: &PrattOperand,
    right: &PrattOperand,
) -> Parsed<PrattOperand> {
    if input.state.dialect.has_feature(Feature::EQUIVALENCE)
        && matches!(operator, Comparison::Equal | Comparison::NotEqual)
        && matches!((left.kind, right.kind), (OperandKind::Boolean { .. }, OperandKind::Boolean { .. }))
    {
        return equivalence(input, operator, left, right);
    }
    let right_term = right.number()?;
    let formula = if let OperandKind::Boolean { formula, tail: ChainTail::Number(tail) } = left.kind {
        let link =
            input.state.push_formula(LogicFormula::Compare { operator, left: tail, right: right_term });
        input.state.push_formula(LogicFormula::And(formula, link))
    } else {
        let left_term = left.number()?;
        input.state.push_formula(LogicFormula::Compare { operator, left: left_term, right: right_term })
    };
    let kind = OperandKind::Boolean { formula, tail: ChainTail::Number(right_term) };
    Ok(PrattOperand { kind, start: left.start, end: right.end })
}

/// Emits `==` or `!=` of two truths.
fn equivalence(
    input: &mut ParserInput<'_>,
    operator: Comparison,
    left: &PrattOperand,
    right: &PrattOperand,
) -> Parsed<PrattOperand> {
    if !matches!(left.kind, OperandKind::Boolean { tail: ChainTail::Closed, .. }) {
        let message = "a comparison needs parentheses to be compared, as in `(x == 1) == is_prime(n)`";
        return fail(ErrorKind::Type, left.span(), message.to_owned());
    }
    input.state.note_extension(left.start, right.end - left.start);
    let mut formula = input.state.push_formula(LogicFormula::Equivalent(left.boolean()?, right.boolean()?));
    if operator == Comparison::NotEqual {
        formula = input.state.push_formula(LogicFormula::Not(formula));
    }
    let kind = OperandKind::Boolean { formula, tail: ChainTail::Truth };
    Ok(PrattOperand { kind, start: left.start, end: right.end })
}
