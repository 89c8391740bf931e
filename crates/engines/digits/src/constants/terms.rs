//! Evaluates the leaves of a binary splitting term by term, using machine words for the factors that fit.

use arithmetic::product::limbs::{bits, shift};
use job::series::{Hypergeometric, Polynomial, PolynomialFactor};
use rug::{Assign, Integer, ops::NegAssign};

/// A bit length that few terms exceed, used to preallocate.
const TERM_BITS: u64 = 192;

/// A series prepared for term-by-term evaluation.
pub(super) struct Terms {
    p: FactoredPolynomial,
    q: FactoredPolynomial,
    a: FactoredPolynomial,
    b: FactoredPolynomial,
    has_p: bool,
    has_b: bool,
}

/// The values of a leaf. P is `p 2^p_twos`, and Q B is `qb 2^qb_twos`.
pub(super) struct LeafValues {
    pub(super) p: Integer,
    pub(super) p_twos: u64,
    pub(super) qb: Integer,
    pub(super) qb_twos: u64,
    pub(super) b: Integer,
    pub(super) t: Integer,
}

impl LeafValues {
    /// Appends the terms of a run, for a series without b. Overwrites `addend`.
    fn append(&mut self, run: &WordRun, addend: &mut Integer) {
        addend.assign(&self.p * run.t);
        *addend <<= shift(self.p_twos);
        self.t *= run.q;
        self.t += &*addend;
        for (number, twos, word) in
            [(&mut self.p, &mut self.p_twos, run.p), (&mut self.qb, &mut self.qb_twos, run.q)]
        {
            *number *= word >> word.trailing_zeros();
            *twos += u64::from(word.trailing_zeros());
        }
    }
}

/// P, Q and T of consecutive terms that end before `to`. Neither P nor Q is zero.
struct WordRun {
    to: u64,
    p: i64,
    q: i64,
    t: i64,
}

impl Terms {
    pub(super) fn new(series: &Hypergeometric) -> Self {
        let [p, q, a, b] = [&series.p, &series.q, &series.a, &series.b].map(FactoredPolynomial::new);
        Self { p, q, a, b, has_p: !series.p.is_one(), has_b: !series.b.is_one() }
    }

    pub(super) fn has_p(&self) -> bool {
        self.has_p
    }

    pub(super) fn has_b(&self) -> bool {
        self.has_b
    }

    /// The bits that the term with index `k` adds to the exact numbers of a node.
    pub(super) fn bits_at(&self, k: u64) -> u64 {
        let length = |polynomial: &FactoredPolynomial| {
            let mut words = FactoredValue::default();
            polynomial.at(k, &mut words);
            let mut value = Integer::from(1);
            words.multiply(&mut value);
            bits(&value) + words.twos
        };
        length(&self.p).max(length(&self.q)) + if self.has_b { length(&self.b) } else { 0 }
    }

    /// Returns whether the terms up to `last` are about as short as those of e, so that several fit in a word.
    pub(super) fn are_short(&self, last: u64) -> bool {
        !self.has_p && !self.has_b && self.q.word_at(last).is_some_and(|q| i32::try_from(q).is_ok())
    }

    /// Sums as many terms from `from` on as fit in machine words, but none from `to` on.
    fn word_run(&self, from: u64, to: u64) -> WordRun {
        let mut run = WordRun { to: from, p: 1, q: 1, t: 0 };
        let extended = |run: &WordRun| {
            let q = self.q.word_at(run.to).filter(|q| *q != 0)?;
            let p = run.p.checked_mul(self.p.word_at(run.to).filter(|p| *p != 0)?)?;
            let t = run.t.checked_mul(q)?.checked_add(p.checked_mul(self.a.word_at(run.to)?)?)?;
            Some(WordRun { to: run.to + 1, p, q: run.q.checked_mul(q)?, t })
        };
        while !self.has_b
            && run.to < to
            && let Some(longer) = extended(&run)
        {
            run = longer;
        }
        run
    }

    /// Sums the terms `from..to` sequentially with `T <- T q b + P a B`.
    pub(super) fn leaf(&self, from: u64, to: u64) -> LeafValues {
        // Preallocate, because integers that grow one limb at a time are reallocated repeatedly.
        let capacity = shift((to - from) * TERM_BITS);
        let number = |value: u32| {
            let mut number = Integer::with_capacity(capacity);
            number.assign(value);
            number
        };
        let mut leaf =
            LeafValues { p: number(1), p_twos: 0, qb: number(1), qb_twos: 0, b: number(1), t: number(0) };
        let mut addend = number(0);
        let mut words = FactoredValue::default();
        let has_runs = self.word_run(from, from + 1).to > from;
        let mut k = from;
        while k < to {
            if has_runs {
                let run = self.word_run(k, to);
                if run.to > k {
                    leaf.append(&run, &mut addend);
                    k = run.to;
                    continue;
                }
            }
            let LeafValues { p, p_twos, qb, qb_twos, b, t } = &mut leaf;
            self.q.at(k, &mut words);
            words.multiply(qb);
            *qb_twos += words.twos;
            words.multiply_with_twos(t);
            self.p.at(k, &mut words);
            words.multiply(p);
            *p_twos += words.twos;
            self.a.at(k, &mut words);
            match words.as_word() {
                // Nearly every term of a fast series takes this one pass.
                Some(word) if !self.has_b && *p_twos == 0 => *t += &*p * word,
                _ => {
                    addend.assign(&*p);
                    words.multiply(&mut addend);
                    addend <<= shift(*p_twos + words.twos);
                    if self.has_b {
                        addend *= &*b;
                        self.b.at(k, &mut words);
                        for number in [&mut *b, qb, t] {
                            words.multiply(number);
                        }
                        *b <<= shift(words.twos);
                        *t <<= shift(words.twos);
                        *qb_twos += words.twos;
                    }
                    *t += &addend;
                }
            }
            k += 1;
        }
        leaf
    }
}

struct FactoredPolynomial {
    constant: i128,
    factors: Vec<WordFactor>,
}

struct WordFactor {
    coefficients: Vec<i128>,
    /// The constant and the slope, if the factor is linear and both fit in words.
    linear: Option<[i64; 2]>,
    power: u8,
}

impl WordFactor {
    /// Evaluates the factor at `k`. Returns `None` if that takes more than a word.
    #[inline]
    fn word_at(&self, k: u64) -> Option<i64> {
        let k = i64::try_from(k).ok()?;
        if let Some([constant, slope]) = self.linear {
            return slope.checked_mul(k)?.checked_add(constant);
        }
        self.coefficients.iter().rev().try_fold(0_i64, |value, coefficient| {
            value.checked_mul(k)?.checked_add(i64::try_from(*coefficient).ok()?)
        })
    }

    /// Evaluates the factor at `k`. Returns `None` if the value exceeds 127 bits.
    fn at(&self, k: u64) -> Option<i128> {
        let k = i128::from(k);
        let mut value: i128 = 0;
        for coefficient in self.coefficients.iter().rev() {
            value = value.checked_mul(k)?.checked_add(*coefficient)?;
        }
        Some(value)
    }

    fn big_at(&self, k: u64) -> Integer {
        self.coefficients.iter().rev().fold(Integer::new(), |value, coefficient| value * k + *coefficient)
    }
}

impl FactoredPolynomial {
    fn new(polynomial: &Polynomial) -> Self {
        let factors = polynomial.factors.iter().map(|PolynomialFactor { coefficients, power }| WordFactor {
            coefficients: coefficients.clone(),
            linear: match coefficients[..] {
                [constant, slope] => {
                    constant.try_into().ok().zip(slope.try_into().ok()).map(<[i64; 2]>::from)
                }
                _ => None,
            },
            power: *power,
        });
        Self { constant: polynomial.constant, factors: factors.collect() }
    }

    /// Evaluates the polynomial at `k`. Returns `None` if that takes more than a word.
    #[inline]
    fn word_at(&self, k: u64) -> Option<i64> {
        self.factors.iter().try_fold(i64::try_from(self.constant).ok()?, |product, factor| {
            let value = factor.word_at(k)?;
            (0..factor.power).try_fold(product, |product, _| product.checked_mul(value))
        })
    }

    /// Evaluates the polynomial at `k` into `words`.
    fn at(&self, k: u64, words: &mut FactoredValue) {
        words.clear();
        match i64::try_from(self.constant) {
            Ok(word) if word != 0 => words.push_power(word, 1),
            _ => words.push_factor(self.constant),
        }
        for factor in &self.factors {
            if let Some(word) = factor.word_at(k).filter(|word| *word != 0) {
                words.push_power(word, factor.power);
                continue;
            }
            match factor.at(k) {
                Some(value) => (0..factor.power).for_each(|_| words.push_factor(value)),
                None => (0..factor.power).for_each(|_| words.wide.push(factor.big_at(k))),
            }
        }
    }
}

/// An integer as a sign, a power of two, and a product of a few words and big integers.
#[derive(Default)]
struct FactoredValue {
    is_negative: bool,
    is_zero: bool,
    twos: u64,
    narrow: Vec<u64>,
    wide: Vec<Integer>,
}

impl FactoredValue {
    fn clear(&mut self) {
        self.is_negative = false;
        self.is_zero = false;
        self.twos = 0;
        self.narrow.clear();
        self.wide.clear();
    }

    fn push_factor(&mut self, value: i128) {
        if value == 0 {
            self.is_zero = true;
            return;
        }
        self.is_negative ^= value < 0;
        let magnitude = value.unsigned_abs();
        let twos = magnitude.trailing_zeros();
        self.twos += u64::from(twos);
        let odd = magnitude >> twos;
        let Ok(word) = u64::try_from(odd) else {
            self.wide.push(Integer::from(odd));
            return;
        };
        self.push_odd(word);
    }

    /// Multiplies by a power of a word that is not zero.
    #[inline]
    fn push_power(&mut self, word: i64, power: u8) {
        let twos = word.trailing_zeros();
        self.is_negative ^= word < 0 && power % 2 == 1;
        self.twos += u64::from(twos) * u64::from(power);
        for _ in 0..power {
            self.push_odd(word.unsigned_abs() >> twos);
        }
    }

    #[inline]
    fn push_odd(&mut self, word: u64) {
        if word == 1 {
            return;
        }
        match self.narrow.last_mut().and_then(|last| Some((last.checked_mul(word)?, last))) {
            Some((product, last)) => *last = product,
            None => self.narrow.push(word),
        }
    }

    /// The value, with its power of two, if it fits in a word.
    fn as_word(&self) -> Option<i64> {
        let odd = match self.narrow[..] {
            _ if self.is_zero || !self.wide.is_empty() => return None,
            [] => 1,
            [word] => i64::try_from(word).ok()?,
            _ => return None,
        };
        let magnitude = (self.twos < u64::from(odd.leading_zeros())).then(|| odd << self.twos)?;
        Some(if self.is_negative { -magnitude } else { magnitude })
    }

    /// Multiplies `number` by the whole value. The power of two joins the last word if it fits, which saves a pass.
    fn multiply_with_twos(&mut self, number: &mut Integer) {
        if let Some(last) = self.narrow.last_mut().filter(|last| self.twos <= u64::from(last.leading_zeros()))
        {
            *last <<= self.twos;
            self.twos = 0;
        }
        self.multiply(number);
        if self.twos > 0 {
            *number <<= shift(self.twos);
        }
    }

    /// Multiplies `number` by this value, excluding its power of two.
    fn multiply(&self, number: &mut Integer) {
        if self.is_zero {
            *number = Integer::new();
            return;
        }
        for word in &self.narrow {
            *number *= *word;
        }
        for wide in &self.wide {
            *number *= wide;
        }
        if self.is_negative {
            number.neg_assign();
        }
    }
}
