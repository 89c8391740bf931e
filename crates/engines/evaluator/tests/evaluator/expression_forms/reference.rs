//! Generates seeded expressions with forms. Each part is made as a text and as a closure over fractions, which shares no
//! code with the parser or the evaluator.

use std::rc::Rc;

use rug::{Integer, Rational};

pub(super) struct RandomCase {
    pub(super) text: String,
    /// `None` if the expression is undefined.
    pub(super) value: Option<Rational>,
}

pub(super) fn random_case(seed: u64) -> RandomCase {
    let part = FormWriter { state: seed, variables: 0, functions: Vec::new() }.number(4);
    RandomCase { value: (part.meaning)(&[]), text: part.text }
}

/// Takes the values of the variables `v0`, `v1` and so on.
type PartMeaning<T> = Rc<dyn Fn(&[Rational]) -> Option<T>>;

struct WrittenPart<T> {
    text: String,
    meaning: PartMeaning<T>,
}

fn part<T>(text: String, meaning: impl Fn(&[Rational]) -> Option<T> + 'static) -> WrittenPart<T> {
    WrittenPart { text, meaning: Rc::new(meaning) }
}

fn extended(scope: &[Rational], value: Rational) -> Vec<Rational> {
    scope.iter().cloned().chain([value]).collect()
}

#[derive(Clone)]
struct WrittenFunction {
    seen: usize,
    body: PartMeaning<Rational>,
}

/// Calls `visit` at each point that passes the filter, until it returns false.
type PointVisitor = Rc<dyn Fn(&[Rational], &mut dyn FnMut(&[Rational]) -> Option<bool>) -> Option<bool>>;

struct FormWriter {
    state: u64,
    variables: usize,
    functions: Vec<WrittenFunction>,
}

impl FormWriter {
    fn below(&mut self, end: usize) -> usize {
        self.state =
            self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from((self.state ^ self.state >> 29) >> 33).unwrap() % end
    }

    fn with_variables<T>(&mut self, count: usize, write: impl FnOnce(&mut Self) -> T) -> T {
        self.variables += count;
        let written = write(self);
        self.variables -= count;
        written
    }

    fn leaf(&mut self) -> WrittenPart<Rational> {
        if self.variables > 0 && self.below(2) == 0 {
            let index = self.below(self.variables);
            return part(format!("v{index}"), move |scope| Some(scope[index].clone()));
        }
        // Large values lie at the ends of words and of wide integers.
        let offset = Integer::from(self.below(7)) - 2;
        let value: Integer = match self.below(16) {
            0 => (Integer::from(1) << [63, 127, 1024][self.below(3)]) + offset,
            1 => offset - (Integer::from(1) << 127),
            _ => offset,
        };
        part(format!("({value})"), move |_| Some(value.clone().into()))
    }

    fn number(&mut self, depth: u32) -> WrittenPart<Rational> {
        let Some(depth) = depth.checked_sub(1) else { return self.leaf() };
        let name = format!("v{}", self.variables);
        match self.below(12) {
            0 => self.leaf(),
            1 => {
                let value = self.number(depth);
                let body = self.with_variables(1, |writer| writer.number(depth));
                let text = format!("(let {name} = {}: {})", value.text, body.text);
                part(text, move |scope| (body.meaning)(&extended(scope, (value.meaning)(scope)?)))
            }
            2 => {
                let condition = self.boolean(depth);
                let then = self.number(depth);
                let otherwise = self.number(depth);
                let text = format!("if({}, {}, {})", condition.text, then.text, otherwise.text);
                part(text, move |scope| {
                    (if (condition.meaning)(scope)? { &then } else { &otherwise }.meaning)(scope)
                })
            }
            3 => self.iteration(depth),
            4 => self.definition(depth),
            5 | 6 if !self.functions.is_empty() => {
                let index = self.below(self.functions.len());
                let WrittenFunction { seen, body } = self.functions[index].clone();
                let first = self.number(depth);
                let second = self.leaf();
                part(format!("f{index}({}, {})", first.text, second.text), move |scope| {
                    body(&extended(
                        &extended(&scope[..seen], (first.meaning)(scope)?),
                        (second.meaning)(scope)?,
                    ))
                })
            }
            7..=9 => self.reducer(depth),
            _ => self.operation(depth),
        }
    }

    fn operation(&mut self, depth: u32) -> WrittenPart<Rational> {
        let symbol = ["+", "+", "-", "-", "*", "*", "/", "//", "%"][self.below(9)];
        let left = self.number(depth);
        let right = self.number(depth);
        part(format!("({} {symbol} {})", left.text, right.text), move |scope| {
            let left = (left.meaning)(scope)?;
            let right = (right.meaning)(scope)?;
            Some(match symbol {
                "+" => left + right,
                "-" => left - right,
                "*" => left * right,
                _ if right == 0 => return None,
                "/" => left / right,
                "//" => (left / right).floor(),
                _ => left.clone() - (left / &right).floor() * right,
            })
        })
    }

    fn definition(&mut self, depth: u32) -> WrittenPart<Rational> {
        let seen = self.variables;
        let definition = self.with_variables(2, |writer| writer.number(depth.min(2)));
        let head = format!("let f{}(v{seen}, v{}) = {}", self.functions.len(), seen + 1, definition.text);
        self.functions.push(WrittenFunction { seen, body: definition.meaning });
        let body = self.number(depth);
        self.functions.pop();
        WrittenPart { text: format!("({head}: {})", body.text), meaning: body.meaning }
    }

    /// The value rises by at least 1 in each turn, within a short interval.
    fn iteration(&mut self, depth: u32) -> WrittenPart<Rational> {
        let name = format!("v{}", self.variables);
        let form = ["iterate", "steps"][self.below(2)];
        let start = self.number(depth);
        let rise = self.with_variables(1, |writer| writer.number(depth.min(2)));
        let text =
            format!("{form}({name} = {}, abs({name}) < 5, {name} + 1 + abs({}))", start.text, rise.text);
        part(text, move |scope| {
            let mut value = (start.meaning)(scope)?;
            let mut steps = 0;
            while value.clone().abs() < 5 {
                value += (rise.meaning)(&extended(scope, value.clone()))?.abs() + 1;
                steps += 1;
            }
            Some(if form == "steps" { steps.into() } else { value })
        })
    }

    /// Returns the text of a header with so many variables. Each range is short.
    fn header(&mut self, variables: usize, depth: u32) -> (String, PointVisitor) {
        if variables == 0 {
            if self.below(3) > 0 {
                return (String::new(), Rc::new(|scope, visit| visit(scope)));
            }
            let filter = self.boolean(depth.min(1));
            let text = format!(" if {}", filter.text);
            return (
                text,
                Rc::new(move |scope, visit| if (filter.meaning)(scope)? { visit(scope) } else { Some(true) }),
            );
        }
        let first = self.number(depth.min(1));
        let length = self.below(4);
        let includes_end = self.below(3) > 0;
        let (rest, inner) = self.with_variables(1, |writer| writer.header(variables - 1, depth));
        let points = if includes_end { "..=" } else { ".." };
        let comma = if variables > 1 { ", " } else { "" };
        let text = format!("v{} in {1}{points}{1} + {length}{comma}{rest}", self.variables, first.text);
        let visitor: PointVisitor = Rc::new(move |scope, visit| {
            let first = (first.meaning)(scope).filter(Rational::is_integer)?;
            for offset in 0..length + usize::from(includes_end) {
                if !inner(&extended(scope, first.clone() + offset), visit)? {
                    return Some(false);
                }
            }
            Some(true)
        });
        (text, visitor)
    }

    fn reducer(&mut self, depth: u32) -> WrittenPart<Rational> {
        let variables = 1 + self.below(3) / 2;
        let (header, points) = self.header(variables, depth);
        let name = ["sum", "product", "min", "max", "count"][self.below(5)];
        let body = self.with_variables(variables, |writer| {
            if name != "count" {
                return writer.number(depth);
            }
            let WrittenPart { text, meaning } = writer.boolean(depth);
            part(text, move |scope| Some(u8::from(meaning(scope)?).into()))
        });
        part(format!("{name}({header}: {})", body.text), move |scope| {
            let mut terms = Vec::new();
            points(scope, &mut |point| {
                terms.push((body.meaning)(point)?);
                Some(true)
            })?;
            match name {
                "product" => Some(terms.into_iter().product()),
                "min" => terms.into_iter().min(),
                "max" => terms.into_iter().max(),
                _ => Some(terms.into_iter().sum()),
            }
        })
    }

    fn boolean(&mut self, depth: u32) -> WrittenPart<bool> {
        let choice = if depth == 0 { 0 } else { self.below(6) };
        let depth = depth.saturating_sub(1);
        match choice {
            1 => {
                let operand = self.boolean(depth);
                part(format!("(not {})", operand.text), move |scope| Some(!(operand.meaning)(scope)?))
            }
            2 => {
                let is_or = self.below(2) == 0;
                let left = self.boolean(depth);
                let right = self.boolean(depth);
                let text = format!("({} {} {})", left.text, if is_or { "or" } else { "and" }, right.text);
                part(
                    text,
                    move |scope| {
                        if (left.meaning)(scope)? == is_or { Some(is_or) } else { (right.meaning)(scope) }
                    },
                )
            }
            3 => {
                let is_all = self.below(2) == 0;
                let variables = 1 + self.below(2);
                let (header, points) = self.header(variables, depth);
                let body = self.with_variables(variables, |writer| writer.boolean(depth));
                part(
                    format!("{}({header}: {})", if is_all { "all" } else { "exists" }, body.text),
                    move |scope| {
                        Some(points(scope, &mut |point| Some((body.meaning)(point)? == is_all))? == is_all)
                    },
                )
            }
            _ => {
                let symbol = ["<", ">=", "!="][self.below(3)];
                let left = self.number(depth);
                let right = self.number(depth);
                part(format!("{} {symbol} {}", left.text, right.text), move |scope| {
                    let order = (left.meaning)(scope)?.cmp(&(right.meaning)(scope)?);
                    Some(if symbol == "!=" { order.is_ne() } else { order.is_lt() == (symbol == "<") })
                })
            }
        }
    }
}
