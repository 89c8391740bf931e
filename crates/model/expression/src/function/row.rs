//! Defines what a row says about a function.

use crate::Dialect;

/// Every row gives the first five fields. Each other field has its usual value unless the row calls the method for it.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the properties are independent")]
pub struct FunctionRow {
    pub name: &'static str,
    pub arity: usize,
    /// The first dialect that has it. The names of the basic dialect are reserved, so that dialect may get no other.
    pub(crate) since: Dialect,
    pub takes: Takes,
    pub gives: Gives,
    pub(crate) arguments: Arguments,
    /// Whether the evaluator treats it as a complex function, even for real arguments.
    pub is_analytic: bool,
    /// Whether it is a real function that routines enclose in doubles.
    pub has_balls: bool,
    /// Whether a sieve gives its values for a linear argument.
    pub is_sieved: bool,
    /// Whether it is so costly that a scan keeps its values in a table, at any argument that recurs.
    pub(crate) is_tabulated: bool,
    /// Whether its values soon have thousands of bits.
    pub(crate) is_long: bool,
    /// Whether `%` may compute only its remainder, as a [`DividendPart`](crate::DividendPart).
    pub(crate) is_modular: bool,
    pub word_cost: WordCost,
    /// The cost of evaluating an elementary function at both ends of an interval, as a factor of a cost that grows with
    /// the precision. The factors were measured with MPFR at 10^2 to 10^5 bits.
    pub interval_cost: u64,
    /// Whether vectors compute it about as fast as they would read its result.
    pub is_quick_in_lanes: bool,
    /// What a call adds to the weight of a kernel, in about a hundred lines for the widest integers. `None` if no kernel
    /// computes it.
    pub kernel_weight: Option<usize>,
    /// Whether its code in a kernel has no costly loop.
    pub is_quick_in_kernels: bool,
    pub(crate) help: Option<Help>,
}

/// The arguments that a function accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Takes {
    /// Only exact integers. `binomial` hands other numbers to its general form.
    Integers,
    /// Only exact numbers.
    Fractions,
    /// Also numbers that are only enclosed.
    Numbers,
}

/// What is known about every value of a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gives {
    /// An integer from 0 on.
    Natural,
    Integer,
    /// An exact number that may be no integer.
    Fraction,
    /// One of its arguments, or the magnitude of one.
    Argument,
    /// A real or complex number that is mostly not exact, even for integers.
    Real,
    Truth,
}

/// What a call costs if its arguments fit 128 bits. The evaluator's `words::call_units` turns that into units of work.
#[derive(Debug, Clone, Copy)]
pub enum WordCost {
    /// As much as an operator.
    Step,
    /// A few instructions, or reading a table.
    Short,
    /// About one division for each bit, as in Euclid's algorithm.
    Divisions,
    /// A loop up to the argument, with this many units for each turn. It overflows within 200 turns.
    Loop(u64),
    ModularPower,
    Factoring,
    /// A few tests of primality.
    PrimeSearch,
    /// Factoring twice, and some modular powers.
    Order,
    /// Estimating a root, and correcting it.
    Root,
    /// Going through the powers of a base.
    Powers,
}

/// How many arguments a call is written with.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Arguments {
    /// As many as the arity.
    Fixed,
    /// Two or more. `gcd(a, b, c)` becomes `gcd(gcd(a, b), c)`.
    Folded,
    /// One or two. `sigma(n)` becomes `sigma(n, 1)`.
    SecondIsOne,
}

/// The parts of a [`GuideEntry`](crate::guide::GuideEntry), and where it is listed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Help {
    pub(crate) topic: Topic,
    /// The entries of a topic are sorted by this number. Several may have the same one.
    pub(crate) place: u8,
    pub(crate) usage: &'static str,
    pub(crate) meaning: &'static str,
    pub(crate) example: &'static str,
    pub(crate) answer: &'static str,
}

/// A group of the guide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topic {
    Primes,
    Arithmetic,
    Elementary,
    Trigonometry,
    Special,
}

pub(super) const fn row(
    name: &'static str,
    arity: usize,
    since: Dialect,
    takes: Takes,
    gives: Gives,
) -> FunctionRow {
    FunctionRow {
        name,
        arity,
        since,
        takes,
        gives,
        arguments: Arguments::Fixed,
        is_analytic: false,
        has_balls: false,
        is_sieved: false,
        is_tabulated: false,
        is_long: false,
        is_modular: false,
        word_cost: WordCost::Step,
        interval_cost: 3,
        is_quick_in_lanes: false,
        kernel_weight: None,
        is_quick_in_kernels: false,
        help: None,
    }
}

impl FunctionRow {
    pub(super) const fn folded(self) -> Self {
        Self { arguments: Arguments::Folded, ..self }
    }

    pub(super) const fn second_is_one(self) -> Self {
        Self { arguments: Arguments::SecondIsOne, ..self }
    }

    pub(super) const fn analytic(self) -> Self {
        Self { is_analytic: true, ..self }
    }

    pub(super) const fn in_balls(self) -> Self {
        Self { has_balls: true, ..self }
    }

    pub(super) const fn sieved(self) -> Self {
        Self { is_sieved: true, ..self }
    }

    pub(super) const fn tabulated(self) -> Self {
        Self { is_tabulated: true, ..self }
    }

    pub(super) const fn long(self) -> Self {
        Self { is_long: true, ..self }
    }

    pub(super) const fn modular(self) -> Self {
        Self { is_modular: true, ..self }
    }

    pub(super) const fn cost(self, word_cost: WordCost) -> Self {
        Self { word_cost, ..self }
    }

    pub(super) const fn interval_cost(self, interval_cost: u64) -> Self {
        Self { interval_cost, ..self }
    }

    pub(super) const fn quick_in_lanes(self) -> Self {
        Self { is_quick_in_lanes: true, ..self }
    }

    pub(super) const fn kernel(self, weight: usize) -> Self {
        Self { kernel_weight: Some(weight), ..self }
    }

    pub(super) const fn quick_in_kernels(self) -> Self {
        Self { is_quick_in_kernels: true, ..self }
    }

    pub(super) const fn help(
        self,
        topic: Topic,
        place: u8,
        usage: &'static str,
        meaning: &'static str,
    ) -> Self {
        Self { help: Some(Help { topic, place, usage, meaning, example: "", answer: "" }), ..self }
    }

    pub(super) const fn example(self, example: &'static str, answer: &'static str) -> Self {
        Self { help: Some(Help { example, answer, ..self.help.expect("`help` comes first") }), ..self }
    }
}
