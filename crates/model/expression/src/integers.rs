//! Parses integer-only expressions on a fast path: integers, `+ - * / // % ^ !`, comparisons, `and`, `or` and
//! `not`.
//!
//! Most bulk checks use only this subset. The parser makes one pass and builds no syntax tree. Instead, the
//! caller supplies an [`IntegerAlgebra`] that interprets each operation. A no-op algebra is enough to check
//! the syntax, and 128-bit integers are enough to compute the answer.
//!
//! The fast path never reports an error. It gives up on anything it does not support (a name, a decimal, a
//! syntax error, deep nesting), and the caller falls back to the full grammar, which is authoritative and
//! produces all messages. A property test checks that both parsers agree on every input that the fast path
//! accepts.

use super::{BinaryOperator, Comparison};
use crate::limits::EXPRESSION_BYTES_MAX;

/// The maximum nesting depth of the fast path. Far below the grammar's limit, to keep stack use small.
const DEPTH_MAX: u32 = 32;

/// Inputs longer than this are first scanned for unsupported bytes, because giving up near the end of a long
/// input wastes the whole parse.
const SHORT_BYTES_MAX: usize = 64;

/// A boolean operator. The comparisons of a chain such as `a < b < c` are joined with `And`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Connective {
    And,
    Or,
}

/// Interprets the operations that [`read_integers`] parses. Methods are called in postfix order, from left to
/// right. A method that returns `None` aborts the parse.
pub trait IntegerAlgebra {
    /// The representation of a number.
    type Number: Copy;
    /// The representation of a boolean.
    type Boolean: Copy;

    /// An integer literal.
    fn integer(&mut self, value: i128) -> Self::Number;
    fn negate(&mut self, operand: Self::Number) -> Option<Self::Number>;
    fn factorial(&mut self, operand: Self::Number) -> Option<Self::Number>;
    fn binary(
        &mut self,
        operator: BinaryOperator,
        left: Self::Number,
        right: Self::Number,
    ) -> Option<Self::Number>;
    fn compare(&mut self, operator: Comparison, left: Self::Number, right: Self::Number) -> Self::Boolean;
    fn not(&mut self, operand: Self::Boolean) -> Self::Boolean;
    /// Starts the right operand of a connective, which extends to the matching [`IntegerAlgebra::join`].
    fn begin_right(&mut self, connective: Connective, left: Self::Boolean);
    /// Combines the two operands of a connective.
    fn join(&mut self, connective: Connective, left: Self::Boolean, right: Self::Boolean) -> Self::Boolean;
}

/// The result of [`read_integers`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IntegerReading<N, T> {
    /// An expression without a comparison.
    Value(N),
    /// A boolean expression.
    Boolean(T),
}

/// Parses `text` and interprets it with `algebra`. Returns `None` if the fast path gives up. The input may
/// still be valid, so the caller must then use [`super::parse`].
pub fn read_integers<A: IntegerAlgebra>(
    text: &str,
    algebra: &mut A,
) -> Option<IntegerReading<A::Number, A::Boolean>> {
    if text.len() > EXPRESSION_BYTES_MAX
        || (text.len() > SHORT_BYTES_MAX && !has_only_supported_bytes(text.as_bytes()))
    {
        return None;
    }
    let mut parser = IntegerParser { bytes: text.as_bytes(), at: 0, depth: 0, algebra };
    parser.skip_space();
    let operand = parser.expression(0)?;
    if parser.at < parser.bytes.len() {
        return None;
    }
    Some(match operand {
        IntegerOperand::Number(number) => IntegerReading::Value(number),
        IntegerOperand::Boolean { value, .. } => IntegerReading::Boolean(value),
    })
}

/// A quick filter that returns `false` if a byte can only belong to a decimal, a digit separator or a name.
fn has_only_supported_bytes(bytes: &[u8]) -> bool {
    let is_supported = |byte: u8| {
        let is_symbol = (byte <= b'>' && byte != b'.') || byte == b'^';
        is_symbol | matches!(byte, b'a' | b'n' | b'd' | b'o' | b'r' | b't')
    };
    // No early exit, so that the compiler can vectorize the loop.
    bytes.iter().fold(true, |all_supported, &byte| all_supported & is_supported(byte))
}

/// Returns whether the fast path accepts `text`, which proves that it is a valid expression.
#[must_use]
pub fn is_integer_expression(text: &str) -> bool {
    read_integers(text, &mut SyntaxCheck).is_some()
}

/// A no-op algebra, used to check syntax only.
struct SyntaxCheck;

impl IntegerAlgebra for SyntaxCheck {
    type Number = ();
    type Boolean = ();

    fn integer(&mut self, _: i128) {}
    fn negate(&mut self, (): ()) -> Option<()> {
        Some(())
    }
    fn factorial(&mut self, (): ()) -> Option<()> {
        Some(())
    }
    fn binary(&mut self, _: BinaryOperator, (): (), (): ()) -> Option<()> {
        Some(())
    }
    fn compare(&mut self, _: Comparison, (): (), (): ()) {}
    fn not(&mut self, (): ()) {}
    fn begin_right(&mut self, _: Connective, (): ()) {}
    fn join(&mut self, _: Connective, (): (), (): ()) {}
}

enum IntegerOperand<A: IntegerAlgebra> {
    Number(A::Number),
    /// `tail` is the right operand of the last comparison, as long as a chain can continue from it.
    Boolean {
        value: A::Boolean,
        tail: Option<A::Number>,
    },
}

impl<A: IntegerAlgebra> IntegerOperand<A> {
    #[inline]
    fn number(self) -> Option<A::Number> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }

    #[inline]
    fn boolean(self) -> Option<A::Boolean> {
        if let Self::Boolean { value, .. } = self { Some(value) } else { None }
    }
}

#[derive(Clone, Copy)]
enum Infix {
    Binary(BinaryOperator),
    Comparison(Comparison),
    Connective(Connective),
}

impl Infix {
    /// Returns the binding power, which matches the full grammar's.
    #[inline]
    fn power(self) -> u8 {
        match self {
            Self::Connective(Connective::Or) => 10,
            Self::Connective(Connective::And) => 20,
            Self::Comparison(_) => 40,
            Self::Binary(BinaryOperator::Add | BinaryOperator::Subtract) => 50,
            Self::Binary(BinaryOperator::Power) => 80,
            Self::Binary(_) => 60,
        }
    }
}

/// See [`Infix::power`].
const NOT_POWER: u8 = 30;
const MINUS_POWER: u8 = 70;

struct IntegerParser<'t, 'a, A> {
    bytes: &'t [u8],
    at: usize,
    depth: u32,
    algebra: &'a mut A,
}

impl<A: IntegerAlgebra> IntegerParser<'_, '_, A> {
    /// Parses an expression whose operators have a binding power of at least `power_min`.
    fn expression(&mut self, power_min: u8) -> Option<IntegerOperand<A>> {
        let mut left = self.operand()?;
        while let Some((operator, bytes)) = self.infix() {
            let power = operator.power();
            if power < power_min {
                break;
            }
            self.skip(bytes);
            left = match operator {
                Infix::Binary(BinaryOperator::Power) => {
                    let base = left.number()?;
                    let exponent = self.nested(power)?.number()?;
                    IntegerOperand::Number(self.algebra.binary(BinaryOperator::Power, base, exponent)?)
                }
                Infix::Binary(operator) => {
                    let left = left.number()?;
                    let right = self.right_number(power)?;
                    IntegerOperand::Number(self.algebra.binary(operator, left, right)?)
                }
                Infix::Comparison(operator) => {
                    let right = self.right_number(power)?;
                    let value = self.comparison(operator, &left, right)?;
                    IntegerOperand::Boolean { value, tail: Some(right) }
                }
                Infix::Connective(connective) => {
                    let left = left.boolean()?;
                    self.algebra.begin_right(connective, left);
                    let right = self.expression(power + 1)?.boolean()?;
                    IntegerOperand::Boolean { value: self.algebra.join(connective, left, right), tail: None }
                }
            };
        }
        Some(left)
    }

    /// Parses the right operand of a left-associative operator with binding power `power`. Most right
    /// operands are a single literal, which needs no recursion.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call returns its 128-bit result through memory")]
    fn right_number(&mut self, power: u8) -> Option<A::Number> {
        let start = self.at;
        if self.bytes.get(start)?.is_ascii_digit() {
            let value = self.integer()?;
            if !self.is_at_factorial() && self.infix().is_none_or(|(next, _)| next.power() <= power) {
                return Some(self.algebra.integer(value));
            }
            self.at = start;
        }
        self.expression(power + 1)?.number()
    }

    /// Interprets a comparison, which may be the next link of a chain.
    #[inline]
    fn comparison(
        &mut self,
        operator: Comparison,
        left: &IntegerOperand<A>,
        right: A::Number,
    ) -> Option<A::Boolean> {
        match *left {
            IntegerOperand::Number(left) => Some(self.algebra.compare(operator, left, right)),
            IntegerOperand::Boolean { value, tail: Some(tail) } => {
                self.algebra.begin_right(Connective::And, value);
                let link = self.algebra.compare(operator, tail, right);
                Some(self.algebra.join(Connective::And, value, link))
            }
            IntegerOperand::Boolean { tail: None, .. } => None,
        }
    }

    /// Parses a subexpression, counting it against `DEPTH_MAX`.
    fn nested(&mut self, power_min: u8) -> Option<IntegerOperand<A>> {
        if self.depth == DEPTH_MAX {
            return None;
        }
        self.depth += 1;
        let operand = self.expression(power_min)?;
        self.depth -= 1;
        Some(operand)
    }

    #[inline]
    fn operand(&mut self) -> Option<IntegerOperand<A>> {
        let mut operand = match *self.bytes.get(self.at)? {
            b'0'..=b'9' => {
                let value = self.integer()?;
                IntegerOperand::Number(self.algebra.integer(value))
            }
            b'(' => {
                self.skip(1);
                let inner = self.nested(0)?;
                if self.bytes.get(self.at) != Some(&b')') {
                    return None;
                }
                self.skip(1);
                match inner {
                    IntegerOperand::Boolean { value: truth, .. } => {
                        IntegerOperand::Boolean { value: truth, tail: None }
                    }
                    number @ IntegerOperand::Number(_) => number,
                }
            }
            b'-' => {
                self.skip(1);
                let operand = self.nested(MINUS_POWER)?.number()?;
                IntegerOperand::Number(self.algebra.negate(operand)?)
            }
            b'n' if self.is_at_word(b"not") => {
                self.skip(3);
                let operand = self.nested(NOT_POWER)?.boolean()?;
                IntegerOperand::Boolean { value: self.algebra.not(operand), tail: None }
            }
            _ => return None,
        };
        while self.is_at_factorial() {
            let number = operand.number()?;
            self.skip(1);
            operand = IntegerOperand::Number(self.algebra.factorial(number)?);
        }
        Some(operand)
    }

    /// Parses a literal that consists only of digits and is below 2^127.
    #[inline(always)]
    fn integer(&mut self) -> Option<i128> {
        // Any number with at most 19 digits fits in a `u64`.
        const SHORT_DIGITS: usize = 19;
        let rest = self.bytes.get(self.at..)?;
        let mut short = 0_u64;
        let mut digits = 0;
        while let Some(&digit @ b'0'..=b'9') = rest.get(digits)
            && digits < SHORT_DIGITS
        {
            short = short * 10 + u64::from(digit - b'0');
            digits += 1;
        }
        let mut value = i128::from(short);
        while let Some(&digit @ b'0'..=b'9') = rest.get(digits) {
            value = value.checked_mul(10)?.checked_add(i128::from(digit - b'0'))?;
            digits += 1;
        }
        if rest.get(digits).is_some_and(|&next| is_word(next) || next == b'.') {
            return None;
        }
        self.skip(digits);
        Some(value)
    }

    /// Returns the operator at the current position and its length in bytes.
    #[inline(always)]
    fn infix(&self) -> Option<(Infix, usize)> {
        use BinaryOperator as B;
        use Comparison as C;
        let next = |bytes: usize| self.bytes.get(self.at + bytes).copied();
        let is_double = |second: u8| next(1) == Some(second);
        Some(match next(0)? {
            b'+' => (Infix::Binary(B::Add), 1),
            b'-' => (Infix::Binary(B::Subtract), 1),
            b'*' => (Infix::Binary(B::Multiply), 1),
            b'/' if is_double(b'/') => (Infix::Binary(B::FloorDivide), 2),
            b'/' => (Infix::Binary(B::Divide), 1),
            b'%' => (Infix::Binary(B::Modulo), 1),
            b'^' => (Infix::Binary(B::Power), 1),
            b'=' if is_double(b'=') => (Infix::Comparison(C::Equal), 2),
            b'!' if is_double(b'=') => (Infix::Comparison(C::NotEqual), 2),
            b'<' if is_double(b'=') => (Infix::Comparison(C::LessOrEqual), 2),
            b'>' if is_double(b'=') => (Infix::Comparison(C::GreaterOrEqual), 2),
            b'<' => (Infix::Comparison(C::Less), 1),
            b'>' => (Infix::Comparison(C::Greater), 1),
            b'a' if self.is_at_word(b"and") => (Infix::Connective(Connective::And), 3),
            b'o' if self.is_at_word(b"or") => (Infix::Connective(Connective::Or), 2),
            _ => return None,
        })
    }

    /// The `!` is a factorial in `5!==120`, but not in `5 != 3`.
    #[inline]
    fn is_at_factorial(&self) -> bool {
        let next = |bytes: usize| self.bytes.get(self.at + bytes).copied();
        next(0) == Some(b'!') && (next(1) != Some(b'=') || next(2) == Some(b'='))
    }

    #[inline]
    fn is_at_word(&self, word: &[u8]) -> bool {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        rest.starts_with(word) && rest.get(word.len()).is_none_or(|&next| !is_word(next))
    }

    /// Skips a token and the white space after it.
    #[inline]
    fn skip(&mut self, bytes: usize) {
        self.at += bytes;
        self.skip_space();
    }

    #[inline]
    fn skip_space(&mut self) {
        while self.bytes.get(self.at).is_some_and(u8::is_ascii_whitespace) {
            self.at += 1;
        }
    }
}

#[inline]
fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{
        Dialect, Expression, Function, LogicFormula, Number, ParseError, PostfixStep, Statement, Term,
        parse_in,
    };

    /// In this dialect `%` is a plain step, as it is in the integer parser.
    fn parse(text: &str) -> Result<Statement, ParseError> {
        parse_in(text, Dialect::Forms)
    }

    /// An algebra that builds the same `Expression` as the full grammar.
    #[derive(Default)]
    struct TreeBuilder {
        steps: Vec<PostfixStep>,
        formulas: Vec<LogicFormula>,
    }

    impl TreeBuilder {
        fn push(&mut self, first: Option<Term>, step: PostfixStep) -> Term {
            let first = first.map_or(self.steps.len(), |term| term.first as usize);
            self.steps.push(step);
            Term { first: u32::try_from(first).unwrap(), end: u32::try_from(self.steps.len()).unwrap() }
        }

        fn formula(&mut self, formula: LogicFormula) -> u32 {
            self.formulas.push(formula);
            u32::try_from(self.formulas.len()).unwrap() - 1
        }
    }

    impl IntegerAlgebra for TreeBuilder {
        type Number = Term;
        type Boolean = u32;

        fn integer(&mut self, value: i128) -> Term {
            let step = match u64::try_from(value) {
                Ok(value) => PostfixStep::Integer(value),
                Err(_) => PostfixStep::Number(Box::new(Number { digits: value.to_string(), exponent: 0 })),
            };
            self.push(None, step)
        }
        fn negate(&mut self, operand: Term) -> Option<Term> {
            Some(self.push(Some(operand), PostfixStep::Negate))
        }
        fn factorial(&mut self, operand: Term) -> Option<Term> {
            Some(self.push(Some(operand), PostfixStep::Call(Function::Factorial)))
        }
        fn binary(&mut self, operator: BinaryOperator, left: Term, right: Term) -> Option<Term> {
            assert_eq!(left.end, right.first, "the operands are neighbours");
            Some(self.push(Some(left), PostfixStep::Binary(operator)))
        }
        fn compare(&mut self, operator: Comparison, left: Term, right: Term) -> u32 {
            self.formula(LogicFormula::Compare { operator, left, right })
        }
        fn not(&mut self, operand: u32) -> u32 {
            self.formula(LogicFormula::Not(operand))
        }
        fn begin_right(&mut self, _: Connective, _: u32) {}
        fn join(&mut self, connective: Connective, left: u32, right: u32) -> u32 {
            self.formula(match connective {
                Connective::And => LogicFormula::And(left, right),
                Connective::Or => LogicFormula::Or(left, right),
            })
        }
    }

    fn parse_fast(text: &str) -> Option<Expression> {
        let mut builder = TreeBuilder::default();
        let reading = read_integers(text, &mut builder)?;
        let TreeBuilder { steps, formulas } = builder;
        assert_eq!(matches!(reading, IntegerReading::Value(_)), formulas.is_empty(), "{text}");
        Some(Expression { steps, formulas })
    }

    /// Random token sequences. The fast path supports most of the tokens and must give up on the others.
    fn tokens() -> impl Strategy<Value = Vec<&'static str>> {
        let token = prop::sample::select(vec![
            "0",
            "1",
            "2",
            "007",
            "18446744073709551616",
            "170141183460469231731687303715884105727",
            "(",
            "(",
            ")",
            ")",
            "+",
            "-",
            "*",
            "/",
            "//",
            "%",
            "^",
            "!",
            "==",
            "!=",
            "<",
            "<=",
            ">",
            ">=",
            "=",
            " ",
            " ",
            " and ",
            " or ",
            " not ",
            "and",
            "or",
            "not",
            "\t",
            "1.5",
            "1_0",
            "1e2",
            "n",
            "..",
            "é",
            "\u{b}",
            "**",
            "!==",
        ]);
        prop::collection::vec(token, 0..14)
    }

    /// Well-formed expressions, so that deep nesting is covered too.
    fn formula() -> impl Strategy<Value = String> {
        let leaf = (0_u64..30).prop_map(|value| value.to_string());
        let term = leaf.prop_recursive(4, 12, 2, |inner| {
            let operator = prop::sample::select(vec!["+", " - ", "*", "/", "//", " % ", "^", " ^ -"]);
            prop_oneof![
                4 => (inner.clone(), operator, inner.clone()).prop_map(|(a, operator, b)| format!("{a}{operator}{b}")),
                1 => inner.clone().prop_map(|a| format!("-{a}")),
                1 => inner.clone().prop_map(|a| format!("{a}!")),
                2 => inner.prop_map(|a| format!("({a})")),
            ]
        });
        let comparison = prop::sample::select(vec![" == ", " != ", "<", " <=", "> ", ">="]);
        let links = prop::collection::vec((comparison, term.clone()), 1..3);
        let claim = (term, links).prop_map(|(first, links)| {
            links.into_iter().fold(first, |text, (operator, term)| text + operator + &term)
        });
        claim.prop_recursive(3, 8, 2, |inner| {
            let connective = prop::sample::select(vec!["and", "or"]);
            prop_oneof![
                3 => (inner.clone(), connective, inner.clone()).prop_map(|(a, word, b)| format!("{a} {word} {b}")),
                1 => inner.clone().prop_map(|a| format!("not {a}")),
                1 => inner.prop_map(|a| format!("({a})")),
            ]
        })
    }

    proptest! {
        #![proptest_config(test_scale::property(4000))]

        #[test]
        fn the_integer_parser_agrees_with_the_grammar_on_any_text(tokens in tokens()) {
            let text = tokens.concat();
            if let Some(expression) = parse_fast(&text) {
                prop_assert_eq!(parse(&text), Ok(Statement::Plain(expression)), "{}", text);
            }
            prop_assert_eq!(is_integer_expression(&text), parse_fast(&text).is_some());
        }

        #[test]
        fn the_integer_parser_accepts_every_integer_formula(text in formula()) {
            prop_assert_eq!(parse_fast(&text).map(Statement::Plain), parse(&text).ok(), "{}", text);
        }
    }

    #[test]
    fn fast_path_gives_up_on_unsupported_input() {
        for text in [
            "",
            "pi",
            "1.5",
            "1e3",
            "1_000",
            "1 +",
            "(1",
            "1)",
            "1 = 1",
            "2 ** 3",
            "(1 < 2) < 3",
            "1 + (1 < 2)",
            "1 and 2",
            "-(1 == 1)",
            "not 1",
            "(1 == 1)!",
            "gcd(2, 4)",
            "for n in 1..2: 1 == 1",
            "340282366920938463463374607431768211456",
        ] {
            assert_eq!(parse_fast(text), None, "{text}");
        }
        let nested = |levels: usize| format!("{}1{}", "(".repeat(levels), ")".repeat(levels));
        assert!(parse_fast(&nested(32)).is_some() && parse_fast(&nested(33)).is_none());
        let long = |operators: usize| format!("{}1", "1+".repeat(operators));
        assert!(parse_fast(&long(EXPRESSION_BYTES_MAX / 2 - 1)).is_some());
        assert!(parse_fast(&long(EXPRESSION_BYTES_MAX / 2)).is_none());
    }
}
