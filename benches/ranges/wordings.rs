//! Times statements as textbooks print them, each against a wording that needs only the plainest means.

use quorate_benches::timing::Rounds;

use super::{BenchResult, RangeBench, print_times};

const RATIO_MAX: f64 = 5.0;

struct Wordings {
    title: &'static str,
    /// `PART` stands for the part that differs, and `BOUND` for the number of values.
    statement: &'static str,
    printed: &'static str,
    plain: &'static str,
    /// The number of values by default.
    bound: f64,
    has_one_answer: bool,
}

const WORDINGS: [Wordings; 12] = [
    Wordings {
        title: "abs(M(n)) < sqrt(n)",
        statement: "let M(x) = sum(k in 1..=x: moebius(k)): for n in 2..=BOUND: PART",
        printed: "abs(M(n)) < sqrt(n)",
        plain: "M(n)^2 < n",
        bound: 4e7,
        has_one_answer: true,
    },
    Wordings {
        title: "floor(sqrt(n))",
        statement: "sum(n in 1..=BOUND: PART)",
        printed: "floor(sqrt(n))",
        plain: "isqrt(n)",
        bound: 2e8,
        has_one_answer: true,
    },
    Wordings {
        title: "floor(n/3)",
        statement: "sum(n in 1..=BOUND: PART)",
        printed: "floor(n/3)",
        plain: "n // 3",
        bound: 2e8,
        has_one_answer: true,
    },
    Wordings {
        title: "sigma(n)/n > 2",
        statement: "count(n in 1..=BOUND: PART)",
        printed: "sigma(n)/n > 2",
        plain: "sigma(n) > 2*n",
        bound: 4e7,
        has_one_answer: true,
    },
    Wordings {
        title: "sigma(n) > 2.5*n",
        statement: "count(n in 1..=BOUND: PART)",
        printed: "sigma(n) > 2.5*n",
        plain: "2*sigma(n) > 5*n",
        bound: 4e7,
        has_one_answer: true,
    },
    Wordings {
        title: "sigma(n)/n == 3",
        statement: "find n in 1..=BOUND: PART",
        printed: "sigma(n)/n == 3",
        plain: "sigma(n) == 3*n",
        bound: 4e7,
        has_one_answer: true,
    },
    Wordings {
        title: "a prime gap < ln(p)^2",
        statement: "for p in 11..=BOUND if is_prime(p): next_prime(p) - p < PART^2",
        printed: "ln(p)",
        plain: "ilog(p, 2)",
        bound: 2e8,
        has_one_answer: true,
    },
    Wordings {
        title: "a sum up to 2*n",
        statement: "for n in 2..=BOUND: sum(k in 1..=PART: moebius(k))^2 < 2*n",
        printed: "2*n",
        plain: "n",
        bound: 2e7,
        has_one_answer: true,
    },
    Wordings {
        title: "a max up to n",
        statement: "for n in 2..=BOUND: PART(k in 1..=n: divisor_count(k)) > 1",
        printed: "max",
        plain: "sum",
        bound: 2e7,
        has_one_answer: true,
    },
    Wordings {
        title: "prime_pi near 2*10^7",
        statement: "sum(n in PART..PART + BOUND: prime_pi(n))",
        printed: "2*10^7",
        plain: "10^7",
        bound: 6e6,
        has_one_answer: false,
    },
    Wordings {
        title: "prime above 1.1*10^6",
        statement: "sum(n in PART..PART + BOUND: prime(n))",
        printed: "1_100_000",
        plain: "1",
        bound: 1e6,
        has_one_answer: false,
    },
    Wordings {
        title: "% through let m(k)",
        statement: "let m(k) = 2^k - 1: find p in 3..=BOUND if is_prime(p): PART % p^2 == 0",
        printed: "m(p - 1)",
        plain: "(2^(p - 1) - 1)",
        bound: 4e7,
        has_one_answer: true,
    },
];

impl RangeBench<'_> {
    pub(super) fn wordings(&self) -> BenchResult<()> {
        for pair in WORDINGS {
            let title = format!("{}, against its quick wording", pair.title);
            if !self.wants(&title) {
                continue;
            }
            let statement = pair.statement.replace("BOUND", &self.scaled(pair.bound, 1));
            let mut times = Rounds::default();
            for _ in 0..self.rounds {
                let printed = self.on_cpu(self.ours, &statement.replace("PART", pair.printed))?;
                let plain = self.on_cpu(self.ours, &statement.replace("PART", pair.plain))?;
                let answers = [printed.answer, plain.answer];
                let is_refused = answers.iter().any(|answer| answer.starts_with("refused"));
                if is_refused || (pair.has_one_answer && answers[0] != answers[1]) {
                    return Err(format!("the wordings of {} answer {answers:?}", pair.title).into());
                }
                times.push(vec![Some(printed.seconds), Some(plain.seconds)]);
            }
            print_times(&title, &times, [0, 1], RATIO_MAX, "");
        }
        Ok(())
    }
}
