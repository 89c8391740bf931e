//! Generates seeded random statements about integers, each in our language and as a program for PARI/GP that returns
//! the same answer.
//!
//! Numbers and ranges lie at the edges of 32, 64 and 128 bits. Each term carries a bound on its size, which keeps every
//! statement far within the budget of work. So a refusal can only mean that something is undefined.

use vote::rng::ScheduleRng;

/// What the programs need. `hits` formats the answer of a `find`, and `total` refuses a reducer without a value.
pub(crate) const GP_PRELUDE: &str = r#"
quotient(a, b) = floor(a / b);
modulo(a, b) = a - b * floor(a / b);
digitsof(n, b) = if(n, digits(n, b), [0]);
truth(b) = if(b, "true", "false");
total(r) = if(type(r) == "t_INFINITY", error("empty"), r);
hits(r) = if(#r == 0, "none", #r <= 100, strjoin(Vec(r), ", "), Str(strjoin(Vec(r)[1..100], ", "), ", …"));
"#;

/// A larger term is reduced by a modulus.
const TERM_BITS_MAX: u32 = 270;
/// The arguments of functions that factor or prove a prime have at most so many bits: in a few points, in many.
const FACTORED_BITS_MAX: u32 = 68;
const LONG_RANGE_FACTORED_BITS_MAX: u32 = 34;
/// The variables of `with` have at most so many bits.
const CARRIED_BITS_MAX: u32 = 70;
/// A sum is shared from 2^14 values on.
const LONG_RANGE_VALUES: u64 = 17_000;
const EDGE_BITS: [u32; 8] = [0, 0, 16, 31, 32, 63, 64, 127];

/// The same thing in both languages.
#[derive(Debug, Clone)]
pub(crate) struct Bilingual {
    pub(crate) ours: String,
    pub(crate) gp: String,
    /// For a number, a bound on the bits of its magnitude.
    bits: u32,
}

/// Fills `$0`, `$1` and so on in both templates.
fn both(ours: &str, gp: &str, parts: &[&Bilingual], bits: u32) -> Bilingual {
    let mut filled = Bilingual { ours: ours.to_owned(), gp: gp.to_owned(), bits };
    for (index, part) in parts.iter().enumerate() {
        filled.ours = filled.ours.replace(&format!("${index}"), &part.ours);
        filled.gp = filled.gp.replace(&format!("${index}"), &part.gp);
    }
    filled
}

fn same(template: &str, parts: &[&Bilingual], bits: u32) -> Bilingual {
    both(template, template, parts, bits)
}

/// A header. In GP it is loops that are still open, and end in the condition of an `if`.
struct RandomHeader {
    text: Bilingual,
    names: Vec<String>,
    /// Declares the variables of `with` in GP, each after a comma.
    gp_starts: String,
    open_parentheses: usize,
}

impl RandomHeader {
    /// Returns a GP expression that sets `r` to `start`, runs `step` at each point, and has the value `result`.
    fn gp_loop(&self, start: &str, step: &str, result: &str) -> String {
        format!(
            "(() -> my(r = {start}{}); {}{step}{}; {result})()",
            self.gp_starts,
            self.text.gp,
            ")".repeat(self.open_parentheses)
        )
    }

    /// Returns a GP expression for the point as a string, with or without the names of the variables.
    fn gp_point(&self, has_names: bool) -> String {
        let shown = |name: &String| if has_names { format!(r#""{name} = ", {name}"#) } else { name.clone() };
        let values = self.names.iter().map(shown).collect::<Vec<_>>().join(r#", ", ", "#);
        match (&self.names[..], has_names) {
            ([name], _) => format!("Str({name})"),
            (_, true) => format!("Str({values})"),
            (_, false) => format!(r#"Str("(", {values}, ")")"#),
        }
    }
}

pub(crate) struct StatementGenerator {
    rng: ScheduleRng,
    variables: Vec<Bilingual>,
    names: u32,
    /// Whether the statement has so many points that each must be cheap.
    is_long: bool,
    /// Whether the function `f(a, b)` is defined.
    has_function: bool,
}

impl StatementGenerator {
    pub(crate) fn statement(seed: u64) -> Bilingual {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_le_bytes());
        let mut rng = ScheduleRng::new(bytes);
        let is_long = rng.below(8) == 0;
        Self { rng, variables: Vec::new(), names: 0, is_long, has_function: false }.with_definitions()
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.rng.below(choices.len() as u64)).expect("an index")]
    }

    fn bind(&mut self, bits: u32) -> Bilingual {
        self.names += 1;
        let variable = same(&format!("v{}", self.names), &[], bits);
        self.variables.push(variable.clone());
        variable
    }

    fn with_definitions(&mut self) -> Bilingual {
        match self.rng.below(6) {
            0 => {
                let value = self.term(2);
                let name = self.bind(value.bits);
                both("let $0 = $1: $2", "(($0) -> $2)($1)", &[&name, &value, &self.top()], 0)
            }
            1 if !self.is_long => {
                let first = self.bind(TERM_BITS_MAX);
                let second = self.bind(TERM_BITS_MAX);
                let body = self.term(2);
                self.variables.clear();
                self.has_function = true;
                let parts = [&first, &second, &body, &self.top()];
                both("let f($0, $1) = $2: $3", "((f) -> $3)(($0, $1) -> $2)", &parts, 0)
            }
            _ => self.top(),
        }
    }

    fn top(&mut self) -> Bilingual {
        let kind = self.rng.below(10);
        if kind == 0 {
            return self.term(4);
        }
        let header = self.header(true);
        let depth = if self.is_long { 2 } else { 3 };
        match kind {
            1 | 2 => {
                // Most bodies would fail at once, so a rare condition stands beside them.
                let rare = both("$0 % 7 != 3", "modulo($0, 7) != 3", &[&self.term(depth)], 0);
                let body = both("$0 or $1", "$0 || $1", &[&rare, &self.condition(depth)], 0);
                let answer =
                    format!(r#"Str("false (smallest counterexample ", {}, ")")"#, header.gp_point(true));
                let gp = header.gp_loop("0", &format!("if(!($1), return({answer}))"), r#""true""#);
                both("for $0: $1", &gp, &[&header.text, &body], 0)
            }
            3 | 4 => {
                let step = format!("if($1, listput(r, {}))", header.gp_point(false));
                let gp = header.gp_loop("List()", &step, "hits(r)");
                both("find $0: $1", &gp, &[&header.text, &self.condition(depth)], 0)
            }
            5 => {
                let total = self.reduced(&header, depth);
                let value = self.literal();
                let template = self.pick(&["$0 < $1", "$1 <= $0", "$0 != $1", "$1 / 3 > $0"]);
                both(template, &format!("truth({template})"), &[&total, &value], 0)
            }
            _ => self.reduced(&header, depth),
        }
    }

    /// Generates a header, and leaves its variables in scope.
    fn header(&mut self, is_top: bool) -> RandomHeader {
        let count = self.pick(if is_top { &[1, 1, 2, 2, 3][..] } else { &[1, 1, 1, 2] });
        let mut header = RandomHeader {
            text: same("", &[], 0),
            names: Vec::new(),
            gp_starts: String::new(),
            open_parentheses: 0,
        };
        let starts =
            (self.rng.below(6) == 0).then(|| [(); 2].map(|()| Self::within(self.term(1), CARRIED_BITS_MAX)));
        for index in 0..count {
            if index > 0 && self.rng.below(4) == 0 {
                // PARI/GP would refuse an undefined guard even before an empty range, so this one is always defined.
                header.text =
                    both("$0 if $1 % 3 != 0", "$0if($1 % 3 != 0, ", &[&header.text, &self.term(0)], 0);
                header.open_parentheses += 1;
            }
            let values = match (index, is_top) {
                (0, true) if self.is_long => LONG_RANGE_VALUES / count / count,
                (0, true) => 2 + self.rng.below(40 / count),
                _ => 2 + self.rng.below(3),
            };
            let comma = if index == 0 { "" } else { ", " };
            let name;
            if values < LONG_RANGE_VALUES / 100 && self.rng.below(4) == 0 {
                let list = self.list();
                name = self.bind(list.bits);
                header.text = both(
                    &format!("$0{comma}$1 in $2"),
                    "$0foreach($2, $1, ",
                    &[&header.text, &name, &list],
                    0,
                );
            } else {
                let (first, last) = self.bounds(values, index == 0 && is_top);
                name = self.bind(first.bits.max(last.bits));
                let parts = [&header.text, &name, &first, &last];
                header.text = both(&format!("$0{comma}$1 in $2..=$3"), "$0for($1 = $2, $3, ", &parts, 0);
            }
            header.names.push(name.ours);
            header.open_parentheses += 1;
        }
        if self.rng.below(3) == 0 {
            header.text = both("$0 if $1", "$0if($1, ", &[&header.text, &self.condition(1)], 0);
            header.open_parentheses += 1;
        }
        if let Some(starts) = starts {
            self.add_recurrence(&mut header, &starts);
        }
        header
    }

    /// Ends `header` with a `with`, and leaves its variables in scope.
    fn add_recurrence(&mut self, header: &mut RandomHeader, starts: &[Bilingual; 2]) {
        let names = [(); 2].map(|()| self.bind(CARRIED_BITS_MAX));
        let nexts = [(); 2].map(|()| Self::within(self.term(1), CARRIED_BITS_MAX));
        header.gp_starts =
            format!(", {} = {}, {} = {}", names[0].gp, starts[0].gp, names[1].gp, starts[1].gp);
        let parts = [&header.text, &names[0], &names[1], &starts[0], &starts[1], &nexts[0], &nexts[1]];
        header.text = both("$0 with ($1, $2) = ($3, $4) then ($5, $6)", "$0[$1, $2] = [$5, $6]; ", &parts, 0);
    }

    /// Returns at most 6 values that are no range.
    fn list(&mut self) -> Bilingual {
        let term = self.term(1);
        match self.rng.below(4) {
            0 => {
                let number = Self::positive(&Self::within(term, 4));
                same("divisors($0)", &[&number], number.bits)
            }
            1 => {
                let number = Self::positive(&Self::within(term, 17));
                both("prime_factors($0)", "factor($0)[, 1]~", &[&number], number.bits)
            }
            2 => {
                let base = self.pick(&["10", "7", "2^31", "2^64 + 1"]);
                let bits = if base.len() > 2 { 180 } else { 16 };
                both(
                    &format!("digits($0, {base})"),
                    &format!("digitsof($0, {base})"),
                    &[&Self::within(term, bits)],
                    65,
                )
            }
            _ => {
                let items = [term, self.term(0), self.term(0)].map(|item| Self::within(item, 126));
                same("[$0, $1, $2]", &items.each_ref(), 126)
            }
        }
    }

    /// Returns the first and the last of about `values` values. Unless they are constant, the range may be empty.
    fn bounds(&mut self, values: u64, is_constant: bool) -> (Bilingual, Bilingual) {
        if let Some(outer) = self.variables.last().cloned().filter(|_| !is_constant && self.rng.below(2) == 0)
        {
            // The variable keeps the parser from folding the bounds, and so from rejecting an empty range.
            let modulo = |term: &Bilingual, modulus: u64| {
                both(
                    &format!("($0 + $1) % {modulus}"),
                    &format!("modulo($0 + $1, {modulus})"),
                    &[&outer, term],
                    3,
                )
            };
            return (modulo(&self.term(0), 2), modulo(&self.term(1), values + 2));
        }
        let bits = self.pick(&EDGE_BITS);
        let width = i128::from(values) - 1;
        let edge = i128::MAX >> (127 - bits);
        let last = edge.saturating_add(i128::from(self.rng.below(values)));
        let ends = if self.rng.below(5) == 0 { [-last, width - last] } else { [last - width, last] };
        ends.map(|end| same(&end.to_string(), &[], bits.max(15) + 1)).into()
    }

    fn reduced(&mut self, header: &RandomHeader, depth: u32) -> Bilingual {
        let first_hit = format!("if($1, return({}))", header.names[0]);
        let (name, start, step, body) = match self.rng.below(8) {
            0 | 1 => ("sum", "0", "r += $1", self.term(depth)),
            2 => ("count", "0", "r += $1", self.condition(depth)),
            3 => ("min", "oo", "r = min(r, $1)", self.term(depth)),
            4 => ("max", "-oo", "r = max(r, $1)", self.term(depth)),
            5 => ("last", "oo", "r = $1", self.term(depth)),
            6 => ("count_distinct", "List()", "listput(r, $1)", self.term(depth)),
            _ => ("first", "oo", first_hit.as_str(), self.condition(depth)),
        };
        let gp = header.gp_loop(start, step, if name == "count_distinct" { "#Set(r)" } else { "total(r)" });
        let bits = if name == "first" { TERM_BITS_MAX } else { body.bits + 16 };
        both(&format!("{name}($0: $1)"), &gp, &[&header.text, &body], bits)
    }

    fn literal(&mut self) -> Bilingual {
        let bits = self.pick(&[0, 0, 0, 0, 8, 31, 32, 63, 64, 127, 128]);
        let offset = self.rng.below(12);
        let text = match (bits, self.rng.below(5)) {
            (0, 0) => format!("(-{offset})"),
            (0, _) => (offset + 1).to_string(),
            (_, 0) => format!("(2^{bits} + {offset})"),
            (_, 1) => format!("(-2^{bits} + {offset} - 1)"),
            (_, 2) => format!("{:#x}", (u128::MAX >> (128 - bits)) - u128::from(offset)),
            _ => format!("(2^{bits} - {offset})"),
        };
        same(&text, &[], bits.max(4) + 1)
    }

    /// Returns `term`, or its remainder if it may have more than `bits` bits.
    fn within(term: Bilingual, bits: u32) -> Bilingual {
        if term.bits <= bits {
            return term;
        }
        both(&format!("($0 % (2^{bits} - 1))"), &format!("modulo($0, 2^{bits} - 1)"), &[&term], bits)
    }

    fn positive(term: &Bilingual) -> Bilingual {
        same("(abs($0) + 1)", &[term], term.bits + 1)
    }

    fn factorable(&self, term: Bilingual) -> Bilingual {
        Self::within(term, if self.is_long { LONG_RANGE_FACTORED_BITS_MAX } else { FACTORED_BITS_MAX })
    }

    fn term(&mut self, depth: u32) -> Bilingual {
        let Some(depth) = depth.checked_sub(1) else {
            let index = self.rng.below(self.variables.len() as u64 * 2 + 1) / 2;
            let variable = self.variables.get(usize::try_from(index).expect("an index")).cloned();
            return variable.filter(|_| self.rng.below(4) > 0).unwrap_or_else(|| self.literal());
        };
        let outer = self.variables.len();
        let term = match self.rng.below(15) {
            0 => self.term(0),
            1..=4 => self.operation(depth),
            5..=7 => self.call(depth),
            8 => self.factoring_call(depth),
            9 | 10 => self.search_call(depth),
            11 => self.remainder(depth),
            _ => self.form(depth),
        };
        self.variables.truncate(outer);
        Self::within(term, TERM_BITS_MAX)
    }

    fn operation(&mut self, depth: u32) -> Bilingual {
        let left = self.term(depth);
        let right = self.term(depth);
        // Now and then a divisor may be zero.
        let divisor = if self.rng.below(8) == 0 {
            right.clone()
        } else {
            same("(2*$0 + 1)", &[&right], right.bits + 2)
        };
        let wider = left.bits.max(right.bits) + 1;
        match self.rng.below(10) {
            0 | 1 => same("($0 + $1)", &[&left, &right], wider),
            2 => same("($0 - $1)", &[&left, &right], wider),
            3 | 4 => same("($0 * $1)", &[&left, &right], left.bits + right.bits),
            5 => both("($0 // $1)", "quotient($0, $1)", &[&left, &divisor], left.bits + 1),
            6 | 7 => both("($0 % $1)", "modulo($0, $1)", &[&left, &divisor], divisor.bits),
            8 => same(self.pick(&["(($0)^2)", "(($0)^3)", "(-($0))"]), &[&left], 3 * left.bits),
            _ => same(
                self.pick(&["floor($0 / $1)", "ceil($0 / $1)", "round($0 / $1)"]),
                &[&left, &divisor],
                wider,
            ),
        }
    }

    fn call(&mut self, depth: u32) -> Bilingual {
        let first = self.term(depth);
        let second = self.term(depth);
        let pair = [&first, &second];
        let wider = first.bits.max(second.bits) + 1;
        match self.rng.below(16) {
            0 | 1 => same(self.pick(&["gcd($0, $1)", "min($0, $1)", "max($0, $1)"]), &pair, wider),
            2 => same("gcd($0, $1)", &pair, wider),
            3 => both("lcm($0, $1)", "abs(lcm($0, $1))", &pair, first.bits + second.bits),
            4..=6 => {
                let operation = self.pick(&["and", "or", "xor"]);
                both(&format!("bit_{operation}($0, $1)"), &format!("bit{operation}($0, $1)"), &pair, wider)
            }
            7 | 8 => {
                let modulus = Self::positive(&self.term(depth));
                let parts = [&first, &second, &modulus];
                // PARI/GP 2.15 may leave a power modulo 2^63 as 2^63.
                both("powmod($0, abs($1), $2)", "(lift(Mod($0, $2)^abs($1)) % $2)", &parts, modulus.bits)
            }
            9 => both("isqrt(abs($0))", "sqrtint(abs($0))", &pair, first.bits / 2 + 1),
            10 => both("jacobi($0, 2*abs($1) + 1)", "kronecker($0, 2*abs($1) + 1)", &pair, 1),
            11 => both("digit_sum($0)", "sumdigits($0)", &pair, 12),
            12 => {
                both("binomial($0 % 140, $1 % 70)", "binomial(modulo($0, 140), modulo($1, 70))", &pair, 140)
            }
            13 => both("fib($0 % 190)", "fibonacci(modulo($0, 190))", &pair, 132),
            14 => both("(($0 % 37)!)", "(modulo($0, 37)!)", &pair, 139),
            _ => both("(2^($0 % 130))", "(2^modulo($0, 130))", &pair, 130),
        }
    }

    fn search_call(&mut self, depth: u32) -> Bilingual {
        let first = self.term(depth);
        let second = self.term(depth);
        let pair = [&first, &second];
        let base = same(self.pick(&["(abs($0) + 2)", "($0 % 9 + 2)"]), &[&second], second.bits.max(3) + 1);
        let in_base = [&first, &base];
        match self.rng.below(9) {
            0 => same("kronecker($0, $1)", &pair, 1),
            1 => both("iroot(abs($0), $1 % 9 + 1)", "sqrtnint(abs($0), $1 % 9 + 1)", &pair, first.bits),
            2 => both("ilog(abs($0) + 1, $1)", "logint(abs($0) + 1, $1)", &in_base, 9),
            3 => both("digit_sum($0, $1)", "sumdigits($0, $1)", &in_base, first.bits),
            4 => same("valuation((abs($0) + 1) * ($1)^2, $1)", &in_base, 9),
            5 => {
                let template = self.pick(&["numerator($0 / $1)", "denominator($0 / $1)"]);
                same(template, &in_base, first.bits.max(base.bits))
            }
            6 => same("prime($0 % 3000 + 1)", &pair, 19),
            7 if !self.is_long => both("partitions($0 % 2000)", "numbpart($0 % 2000)", &pair, 160),
            _ => {
                let gp = "if($1 % 30 < 3, 0, binomial($0 % 90 - 60, $1 % 30 - 3))";
                both("binomial($0 % 90 - 60, $1 % 30 - 3)", gp, &pair, 90)
            }
        }
    }

    /// Returns a `%` that reaches into its dividend.
    fn remainder(&mut self, depth: u32) -> Bilingual {
        let first = self.term(depth);
        let second = self.term(depth);
        let modulus = Self::positive(&self.term(depth));
        let (ours, gp) = self.pick(&[
            ("(($0)^abs($1) - $1)", "Mod($0, $2)^abs($1) - $1"),
            ("($0 * 2^abs($1) + 1)", "$0 * Mod(2, $2)^abs($1) + 1"),
            ("3^2^($0 % 200)", "Mod(3, $2)^2^($0 % 200)"),
            ("(fib(abs($0))^2 * $1)", "(Mod([1, 1; 1, 0], $2)^abs($0))[1, 2]^2 * $1"),
            ("(($0 % 300)! + $1)", "($0 % 300)! + $1"),
        ]);
        let sign = self.pick(&["", "", "-"]);
        let gp = format!("modulo(lift({gp}), {sign}$2)");
        both(&format!("({ours} % {sign}$2)"), &gp, &[&first, &second, &modulus], modulus.bits)
    }

    fn factoring_call(&mut self, depth: u32) -> Bilingual {
        let argument = self.term(depth);
        let positive = Self::positive(&self.factorable(argument));
        let parts = [&positive];
        match self.rng.below(11) {
            0 => both("totient($0)", "eulerphi($0)", &parts, positive.bits),
            1 => same("sigma($0)", &parts, positive.bits + 4),
            2 => same("sigma($0, 2)", &parts, 2 * positive.bits + 1),
            3 => both("divisor_count($0)", "numdiv($0)", &parts, 24),
            4 => same("moebius($0)", &parts, 1),
            5 => both("next_prime($0)", "nextprime($0 + 1)", &parts, positive.bits + 1),
            6 => both("previous_prime($0 + 2)", "precprime($0 + 1)", &parts, positive.bits + 1),
            7 => same("omega($0)", &parts, 5),
            8 => both("big_omega($0)", "bigomega($0)", &parts, 7),
            9 => both(
                "multiplicative_order(2, 2*$0 + 1)",
                "znorder(Mod(2, 2*$0 + 1))",
                &parts,
                positive.bits + 2,
            ),
            _ => both("prime_pi($0 % 5000)", "primepi($0 % 5000)", &parts, 10),
        }
    }

    fn form(&mut self, depth: u32) -> Bilingual {
        match self.rng.below(if self.is_long { 3 } else { 8 }) {
            0 | 1 => {
                let condition = self.condition(depth);
                let then = self.term(depth);
                let otherwise = self.term(depth);
                same("if($0, $1, $2)", &[&condition, &then, &otherwise], then.bits.max(otherwise.bits))
            }
            2 => {
                let value = self.term(depth);
                let name = self.bind(value.bits);
                let body = self.term(depth);
                both("(let $0 = $1: $2)", "(($0) -> $2)($1)", &[&name, &value, &body], body.bits)
            }
            3 if self.has_function => {
                same("f($0, $1)", &[&self.term(depth), &self.term(depth)], TERM_BITS_MAX)
            }
            3 | 4 => self.iteration(depth),
            5 => {
                let header = self.header(false);
                let factor = Self::within(self.term(depth.min(1)), 33);
                // A header within a statement has at most 6 by 6 points.
                both(
                    "product($0: $1)",
                    &header.gp_loop("1", "r *= $1", "r"),
                    &[&header.text, &factor],
                    33 * 36,
                )
            }
            _ => {
                let header = self.header(false);
                self.reduced(&header, depth.min(1))
            }
        }
    }

    fn iteration(&mut self, depth: u32) -> Bilingual {
        let start = Self::positive(&Self::within(self.term(depth), 130));
        let other = self.term(0);
        let name = self.bind(start.bits);
        let rule = match self.rng.below(4) {
            0 => [same("$0 != 1", &[&name], 0), same("if($0 % 2 == 0, $0 / 2, 3*$0 + 1)", &[&name], 0)],
            1 => [same("$0 % 11 != 0", &[&name], 0), same("$0 + 1", &[&name], 0)],
            2 => [same("$0 > 9", &[&name], 0), both("digit_sum($0)", "sumdigits($0)", &[&name], 0)],
            _ => [same("$0 > abs($1)", &[&name, &other], 0), both("$0 // 3", "quotient($0, 3)", &[&name], 0)],
        };
        let (form, result) = self.pick(&[("iterate", "$0"), ("steps", "r")]);
        let gp = format!("(($0) -> my(r = 0); while($2, $0 = $3; r++); {result})($1)");
        both(
            &format!("{form}($0 = $1, $2, $3)"),
            &gp,
            &[&name, &start, &rule[0], &rule[1]],
            start.bits.max(16) + 1,
        )
    }

    fn condition(&mut self, depth: u32) -> Bilingual {
        let inner = depth.saturating_sub(1);
        let outer = self.variables.len();
        let condition = match self.rng.below(if depth > 1 { 14 } else { 8 }) {
            0..=2 => {
                let sign = self.pick(&["==", "!=", "<", "<=", ">", ">="]);
                same(&format!("($0 {sign} $1)"), &[&self.term(depth), &self.term(inner)], 0)
            }
            3..=5 => both("($0 % 5 < 2)", "(modulo($0, 5) < 2)", &[&self.term(depth)], 0),
            6 => {
                let argument = self.term(depth);
                both("is_prime($0)", "isprime($0)", &[&self.factorable(argument)], 0)
            }
            7 if self.rng.below(2) == 0 => {
                let degree = self.pick(&[3, 4, 5]);
                let parts = [&Self::within(self.term(inner), 40), &self.term(0)];
                let arguments = format!("(($0)^{degree} + $1 % 3 - 1, {degree})");
                both(&format!("is_power{arguments}"), &format!("ispower{arguments}"), &parts, 0)
            }
            7 => {
                let parts = [&self.term(inner), &self.term(0)];
                both("is_square(($0)^2 + $1 % 3 - 1)", "issquare(($0)^2 + modulo($1, 3) - 1)", &parts, 0)
            }
            8 => both("($0 and $1)", "($0 && $1)", &[&self.condition(inner), &self.condition(inner)], 0),
            9 if !self.is_long => {
                let header = self.header(false);
                let (name, gp) = match self.rng.below(2) {
                    0 => ("exists", header.gp_loop("0", "if($1, return(1))", "0")),
                    _ => ("all", header.gp_loop("0", "if(!$1, return(0))", "1")),
                };
                both(&format!("{name}($0: $1)"), &gp, &[&header.text, &self.condition(1)], 0)
            }
            10 | 11 => same(
                self.pick(&["($0 == $1)", "($0 != $1)"]),
                &[&self.condition(inner), &self.condition(inner)],
                0,
            ),
            _ => both("(not $0 or $1)", "(!$0 || $1)", &[&self.condition(inner), &self.condition(inner)], 0),
        };
        self.variables.truncate(outer);
        condition
    }
}
