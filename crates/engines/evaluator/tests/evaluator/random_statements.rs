//! Generates seeded statements about integers, whose values lie at the edges of every width.

use expression::{Dialect, ScanSource, sharing_of};
use job::{
    answers::Version,
    expressions::{RequestedPart, ScanPass, ScanRequest, ScanSummary, ScanTask},
};

/// The powers of two at which a width, or the domain of a function, ends.
const EDGE_BITS: [u32; 10] = [16, 21, 31, 32, 42, 62, 63, 64, 126, 127];

/// Returns a task of the whole statement, which must be a scan.
pub(crate) fn whole_task(statement: &str) -> ScanTask {
    whole_task_in(Version::NEWEST, statement)
}

pub(crate) fn whole_task_in(answers: Version, statement: &str) -> ScanTask {
    let mut task = ScanTask {
        agree_digits: 20,
        statement: statement.to_owned().into(),
        first: 0,
        last: 0,
        work: 1,
        hits: 5,
        answers,
        requested: None,
        looks_on: false,
    };
    if task.scan().is_none() {
        task.requested = requested(statement);
    }
    let positions = task.scan().and_then(expression::Scan::positions);
    task.last = positions.unwrap_or_else(|| panic!("no scan: {statement}")) - 1;
    task
}

/// Requests a statement that is not cut from its text, with the sides that can be folded.
fn requested(statement: &str) -> Option<RequestedPart> {
    let sides = sharing_of(statement).ok()?.scans.pop()?.scan.box_sides;
    let source = ScanSource::parse(statement).ok()?;
    let header = source.whole_reducer().map(|site| site.number.try_into().unwrap());
    let captured = vec![None; source.constants().len()];
    let scan = ScanRequest::scan_without_sides(&source, header, &captured)?;
    let request = ScanRequest {
        header,
        captured,
        sides: sides.into_iter().map(std::ops::RangeInclusive::into_inner).collect(),
        hulls: 0,
        is_open: false,
        lead_in: 0,
        position_units: 1,
        summary: ScanSummary::of(&scan),
    };
    Some(RequestedPart { request: request.into(), pass: ScanPass::Points(Vec::new()) })
}

/// Returns a task of about `points` points, which a GPU can run if its statement is not too long.
pub(crate) fn random_task(seed: u64, points: u32) -> ScanTask {
    random_task_in(Dialect::Forms, seed, points)
}

/// Like [`random_task`], with the constructs of `dialect`. Those of searches may have no kernel.
pub(crate) fn random_task_in(dialect: Dialect, seed: u64, points: u32) -> ScanTask {
    let mut writer =
        StatementWriter { state: seed, variables: Vec::new(), has_searches: dialect >= Dialect::Searches };
    let two_variables = writer.below(4) == 0;
    let mut task = whole_task(&writer.statement(points, two_variables));
    task.last = u128::from(if two_variables { points / 8 } else { points });
    task
}

struct StatementWriter {
    state: u64,
    variables: Vec<String>,
    has_searches: bool,
}

impl StatementWriter {
    /// Draws by `SplitMix64`.
    fn below(&mut self, end: u32) -> u32 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let word = (self.state ^ self.state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let word = (word ^ word >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        u32::try_from((word ^ word >> 31) % u64::from(end)).unwrap()
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len().try_into().unwrap()) as usize].clone()
    }

    /// The range is long enough for a reducer to be shared. A task takes only its start, which crosses an edge.
    fn statement(&mut self, points: u32, two_variables: bool) -> String {
        let before_edge = if two_variables { points / 16 } else { points / 2 };
        let first = match self.below(6) {
            0 | 1 => self.below(3).to_string(),
            2 => format!("-{before_edge}"),
            3 => format!("-2^{} - {before_edge}", self.pick(&EDGE_BITS[..9])),
            _ => format!("2^{} - {before_edge}", self.pick(&EDGE_BITS[..9])),
        };
        let mut header = format!("n in {first}..={first} + 2^22");
        self.variables.push("n".to_owned());
        if two_variables {
            header += self.pick(&[", m in n - 3..n + 5", ", m in -3..=n % 9", ", m in 0..n % 17"]);
            self.variables.push("m".to_owned());
        }
        header += &self.filter(2);
        match self.below(8) {
            0 => format!("for {header}: {} or n % 61 != 7", self.condition(3)),
            1 | 2 => format!("find {header}: {}", self.condition(3)),
            3 | 4 => format!("count({header}: {})", self.condition(3)),
            _ => format!("{}({header}: floor({}))", self.pick(&["sum", "sum", "min", "max"]), self.term(3)),
        }
    }

    fn filter(&mut self, depth: u32) -> String {
        if self.below(4) == 0 { format!(" if {}", self.condition(depth)) } else { String::new() }
    }

    fn condition(&mut self, depth: u32) -> String {
        let inner = depth.saturating_sub(1);
        if self.has_searches && depth > 0 && self.below(4) == 0 {
            return match self.below(2) {
                0 => format!(
                    "({} {} {})",
                    self.condition(inner),
                    self.pick(&["==", "!="]),
                    self.condition(inner)
                ),
                _ => format!("is_power({}, {} % 5 + 1)", self.term(inner), self.leaf()),
            };
        }
        match self.below(if depth == 0 { 5 } else { 12 }) {
            5 => format!("({} and {})", self.condition(inner), self.condition(inner)),
            6 => format!("({} or {})", self.condition(inner), self.condition(inner)),
            7 => format!("(not {})", self.condition(inner)),
            8 => format!("is_prime({})", self.word(inner)),
            9 => format!("is_square({})", self.term(inner)),
            10 => {
                let quantifier = self.pick(&["exists", "all"]);
                self.reducer(quantifier, inner, Self::condition)
            }
            _ => {
                let comparison = self.pick(&["==", "!=", "<", "<=", ">", ">="]);
                format!("({} {comparison} {})", self.term(depth), self.term(inner))
            }
        }
    }

    fn leaf(&mut self) -> String {
        match self.below(10) {
            0 | 1 => self.below(13).to_string(),
            2 => {
                format!("({}2^{} + {} - 1)", self.pick(&["", "", "-"]), self.pick(&EDGE_BITS), self.below(3))
            }
            _ => self.pick(&self.variables.clone()),
        }
    }

    /// Returns a term that is never zero.
    fn divisor(&mut self, depth: u32) -> String {
        match self.below(6) {
            0 => format!("(2*{} + 1)", self.term(depth)),
            1 => format!("({}^2 + 1)", self.leaf()),
            2 => format!("(2^{} + {} - 1)", self.pick(&EDGE_BITS), self.below(3)),
            _ => self
                .pick(&["1", "2", "3", "7", "8", "30", "65536", "65537", "1000003", "(-5)", "(-1)"])
                .to_owned(),
        }
    }

    /// Returns a positive term that is quick to test and to factor.
    fn word(&mut self, depth: u32) -> String {
        format!("({} % {} + 1)", self.term(depth), self.pick(&["1000", "2^20", "2^33"]))
    }

    fn term(&mut self, depth: u32) -> String {
        let Some(inner) = depth.checked_sub(1) else { return self.leaf() };
        if self.has_searches && self.below(3) == 0 {
            return self.search_term(inner);
        }
        match self.below(26) {
            0 => self.leaf(),
            1..=7 => {
                format!("({} {} {})", self.term(inner), self.pick(&["+", "-", "*", "*"]), self.term(inner))
            }
            8..=11 => {
                format!("({} {} {})", self.term(inner), self.pick(&["%", "%", "//"]), self.divisor(inner))
            }
            12 => format!("({}^{})", self.term(inner), self.below(6)),
            13 => format!("(({} % 23 - 11)^({} % 70))", self.leaf(), self.leaf()),
            14 => format!("(-{})", self.term(inner)),
            15 => {
                let term = self.term(inner);
                format!("if({term} % 3 == 0, floor({term} / 3), {})", self.term(inner))
            }
            16 => format!("if({}, {}, {})", self.condition(inner), self.term(inner), self.term(inner)),
            17 => {
                let value = self.term(inner);
                self.with_variable(|writer, name| format!("(let {name} = {value}: {})", writer.term(inner)))
            }
            18 | 19 => match self.pick(&["sum", "sum", "product", "count", "min", "max"]) {
                "count" => self.reducer("count", inner, Self::condition),
                reducer => self.reducer(reducer, inner, Self::term),
            },
            20 => self.iteration(inner),
            _ => self.call(inner),
        }
    }

    fn search_term(&mut self, depth: u32) -> String {
        match self.below(10) {
            0 => {
                format!("{}({} + 2)", self.pick(&["omega", "big_omega", "previous_prime"]), self.word(depth))
            }
            1 => {
                let function = self.pick(&["valuation", "ilog", "iroot", "digit_sum", "kronecker"]);
                format!("{function}(abs({}) + 1, {} % 9 + 2)", self.term(depth), self.leaf())
            }
            2 => format!("((-1)^({} % 2^{}))", self.term(depth), self.pick(&EDGE_BITS)),
            3..=5 => {
                let operator = self.pick(&["+", "-", "*"]);
                format!(
                    "(({} {operator} {}) % {})",
                    self.growing(depth),
                    self.growing(0),
                    self.divisor(depth)
                )
            }
            6 => {
                let values = format!("digits({}, {} % 20 + 2)", self.term(depth), self.leaf());
                self.listed(&values, depth)
            }
            7 => {
                let values = format!("[{}, {}, {}]", self.term(depth), self.leaf(), self.leaf());
                self.listed(&values, depth)
            }
            8 => {
                let first = self.term(depth);
                self.with_variable(|writer, name| {
                    format!("first({name} in {first}..: {name} % 5 == 0 or {})", writer.condition(depth))
                })
            }
            _ => {
                let starts = format!("({}, {})", self.leaf(), self.leaf());
                let reducer = self.pick(&["last", "sum", "max"]);
                self.with_variable(|writer, name| {
                    let header = format!("{name} in 0..=n % 4 + 1{}", writer.pick(&["", " if n + 1 > n"]));
                    writer.with_variable(|writer, a| {
                        writer.with_variable(|writer, b| {
                            let nexts = format!("({}, {})", writer.term(depth), writer.leaf());
                            format!(
                                "{reducer}({header} with ({a}, {b}) = {starts} then {nexts}: {})",
                                writer.term(depth)
                            )
                        })
                    })
                })
            }
        }
    }

    /// Returns a part of a dividend.
    fn growing(&mut self, depth: u32) -> String {
        match self.below(5) {
            0 => format!("fib(abs({}))", self.term(depth)),
            1 => format!("({} % 90)!", self.term(depth)),
            2 => format!("{}^{}", self.term(depth), 9 + self.below(9)),
            3 => self.term(depth),
            _ => format!("{}^abs({})", self.term(depth), self.leaf()),
        }
    }

    /// Returns a reducer over `values`, perhaps with a guard and a further variable.
    fn listed(&mut self, values: &str, depth: u32) -> String {
        let reducer = self.pick(&["sum", "sum", "last", "min"]);
        self.with_variable(|writer, name| {
            if reducer != "sum" || writer.below(2) == 0 {
                return format!("{reducer}({name} in {values}: {})", writer.term(depth));
            }
            let guard = writer.condition(0);
            writer.with_variable(|writer, inner| {
                format!(
                    "sum({name} in {values} if {guard}, {inner} in 0..{name} % 3: {})",
                    writer.term(depth)
                )
            })
        })
    }

    fn call(&mut self, depth: u32) -> String {
        match self.below(9) {
            0 => format!("{}({})", self.pick(&["abs", "digit_sum", "round", "ceil"]), self.term(depth)),
            1 => format!("isqrt(abs({}))", self.term(depth)),
            2 => format!("powmod({}, abs({}), abs({}))", self.term(depth), self.leaf(), self.divisor(0)),
            3 => format!("jacobi({}, 2*abs({}) + 1)", self.term(depth), self.leaf()),
            4 => {
                let function = self.pick(&["totient", "sigma", "divisor_count", "moebius", "next_prime"]);
                format!("{function}({})", self.word(depth))
            }
            _ => {
                let function = self.pick(&["gcd", "lcm", "min", "max", "bit_and", "bit_or", "bit_xor"]);
                format!("{function}({}, {})", self.term(depth), self.term(depth))
            }
        }
    }

    fn with_variable(&mut self, write: impl FnOnce(&mut Self, &str) -> String) -> String {
        let name = format!("v{}", self.variables.len());
        self.variables.push(name.clone());
        let text = write(self, &name);
        self.variables.pop();
        text
    }

    fn reducer(&mut self, reducer: &str, depth: u32, body: fn(&mut Self, u32) -> String) -> String {
        let first = self.leaf();
        let length = format!("{} % 4", self.leaf());
        let needs_term = matches!(reducer, "min" | "max") && self.below(8) > 0;
        let dots = if needs_term { "..=" } else { self.pick(&["..", "..="]) };
        self.with_variable(|writer, name| {
            let header = format!("{name} in {first}{dots}{first} + {length}");
            let rest = |writer: &mut Self| {
                let filter = if needs_term { String::new() } else { writer.filter(0) };
                format!("{filter}: {}", body(writer, depth))
            };
            if writer.below(4) > 0 {
                return format!("{reducer}({header}{})", rest(writer));
            }
            writer.with_variable(|writer, inner| {
                format!("{reducer}({header}, {inner} in 0..={name} % 3{})", rest(writer))
            })
        })
    }

    fn iteration(&mut self, depth: u32) -> String {
        let result = self.pick(&["iterate", "steps"]);
        let start = self.term(depth);
        match self.below(4) {
            0 => format!("{result}(x = abs({start}) % 2^64, x % 16 > 1, if(x % 2 == 0, x / 2, 3*x + 1))"),
            1 => format!("{result}(x = {start}, abs(x) > 9, x // -1000)"),
            2 => format!("{result}(x = abs({start}) + 2, x < 2^{}, x * x + n % 5)", self.pick(&EDGE_BITS)),
            _ => format!("{result}(x = {} % 9, x > -4, x - 1 - n % 3)", self.leaf()),
        }
    }
}
