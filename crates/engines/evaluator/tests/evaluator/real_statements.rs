//! Generates seeded statements with fractions and real terms, at the places where doubles fail.

/// In each pattern, `T` stands for a term, `C` for a condition and `R` for a relation.
const FRACTION_TERMS: &[&str] = &[
    "(T + T)",
    "(T - T)",
    "(T * T)",
    "(T / T)",
    "(T / 3)",
    "(T / (n % 7 - 7))",
    "(T // T)",
    "(T % T)",
    "(-T)",
    "(T^2)",
    "((n % 9 + 1.5)^-3)",
    "floor(T)",
    "ceil(T)",
    "round(T)",
    "abs(T)",
    "min(T, T)",
    "max(T, T)",
    "if(C, T, T)",
    "(let x = T: x * x - x)",
    "numerator(n / 6)",
    "denominator(12 / (n % 24 + 1))",
    "sum(k in 1..=n % 4: T / k)",
    "sum(k in 1..=3: k * T / 4)",
    "product(k in 1..=n % 3: T + 1/k)",
    "max(k in 1..=3: T / k)",
    "min(k in [1/2, n, T]: k)",
    "last(k in 1..=2: T * k)",
    "count(k in 1..=floor(n % 9 / 2): T R k / 2)",
];
const FRACTION_LEAVES: &[&str] =
    &["n", "n", "(n + 1)", "(n % 12 + 1)", "(n / 2)", "(n % 5 / 4 + 1)", "2.5", "0.1", "3", "(1/3)", "c"];
const REAL_TERMS: &[&str] = &[
    "sqrt(abs(T))",
    "sqrt(T^2)",
    "root(abs(T), 3)",
    "(abs(T)^1.5)",
    "(abs(T)^(1 / (n % 3 + 1)))",
    "((n % 9 + 1)^sin(T))",
    "(T^(n % 5 - 2))",
    "ln(abs(T) + 1)",
    "log(abs(T) + 1, 2)",
    "log(T^2 + 1)",
    "exp(-abs(T) / (abs(n) + 1))",
    "exp(atan(T))",
    "sin(T)",
    "cos(T)",
    "tan(T)",
    "asin(sin(T) / 2)",
    "acos(n % 3 - 1)",
    "acos(cos(T) / 2)",
    "sinh(sin(T))",
    "cosh(n % 3)",
    "tanh(atan(T))",
    "asinh(T)",
    "li(n % 99 + 2)",
    "(T % 2)",
    "sum(k in 1..=n % 7: ln(k + 1))",
    "(T * product(k in 2..=9: 1 - 1/k^2))",
    "(T + totient(99) + totient(n % 9 + 1))",
    "(let f(u, v) = v * sin(u) + v: f(floor(T), gcd(n, 6)))",
    "(let g(u) = sum(k in 1..=3: sqrt(k + u)): g(n % 3) * T)",
    "(T % e)",
    "((T + 2^40 * pi) - 2^40 * pi + 1/7)",
    "((T + 2^53) - 2^53)",
    "(sqrt(abs(n) + 1) - sqrt(abs(n)))",
    "prime_pi(n % 99 / 2 + sin(T))",
    "sum(k in 0..=n % 5: sqrt(k) * T)",
    "sum(k in 1..=n % 2 * 120: 1/k)",
    "((1 + 1/(n % 99 + 1))^(n % 99))",
];
const REAL_LEAVES: &[&str] =
    &["sqrt(abs(n))", "sqrt(n % 10)", "ln(n % 3 + 1)", "pi", "phi", "exp(euler_gamma)", "sqrt(9/4)"];
const CONDITIONS: &[&str] = &[
    "T R T",
    "T R T",
    "T R T",
    "(T R T or n % 2 == 0 and T R T)",
    "(let y = T: y R floor(y + 1/9))",
    "(let y = T: y R y + 1/2^60)",
    "floor(T) % 3 == 1",
    "is_prime(floor(T) % 1000)",
];
const RELATIONS: &[&str] = &["<", "<=", "==", "!=", ">=", ">"];
/// Each is followed by a perfect power, or by the end of the integers that doubles or registers hold.
const FIRST_VALUES: &[&str] = &[
    "1",
    "1",
    "1",
    "-9",
    "10^6 - 9",
    "2^32 - 9",
    "3^30 - 9",
    "2^51 - 9",
    "2^53 - 9",
    "94906267^2 - 9",
    "2^64 - 9",
];

/// Returns a statement of `points` points. Without `has_reals`, it has only fractions and an integer result.
pub(crate) fn random_statement(seed: u64, points: u32, has_reals: bool) -> String {
    let mut writer = Writer { state: seed, has_reals };
    let first = writer.pick(&[FIRST_VALUES]);
    let constant = writer.pick(&[&["7/2", "-0.75", "5"], if has_reals { &["sqrt(2)"] } else { &[] }]);
    let form = writer.pick(&[
        &[
            "find H: C",
            "find H: C",
            "find H if C: C",
            "find H if is_prime(n + isqrt(4)): C",
            "sum(H: floor(T))",
        ],
        if has_reals { &["max(H: T)", "min(H if C: T)", "sum(H: T)"] } else { &[] },
    ]);
    let header = format!("n in {first}..{first} + {points}");
    format!("let c = {constant}: {}", writer.expand(form, 3).replace('H', &header))
}

struct Writer {
    state: u64,
    has_reals: bool,
}

impl Writer {
    fn pick(&mut self, lists: &[&[&'static str]]) -> &'static str {
        self.state = (self.state ^ self.state >> 29).wrapping_add(1).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let all = lists.concat();
        all[(self.state >> 40) as usize % all.len()]
    }

    fn expand(&mut self, pattern: &str, depth: u32) -> String {
        let real = |list| if self.has_reals { list } else { &[][..] };
        let terms = [FRACTION_LEAVES, real(REAL_LEAVES), FRACTION_TERMS, real(REAL_TERMS)];
        let mut text = String::new();
        for letter in pattern.chars() {
            let inner = match letter {
                'T' => self.pick(if depth == 0 { &terms[..2] } else { &terms }),
                'C' => self.pick(&[CONDITIONS]),
                'R' => self.pick(&[RELATIONS]),
                _ => {
                    text.push(letter);
                    continue;
                }
            };
            text += &self.expand(inner, depth.saturating_sub(1));
        }
        text
    }
}
