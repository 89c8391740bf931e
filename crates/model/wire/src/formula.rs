//! Lists the formulas by which a value can be computed. Each ballot names its formula, so that a policy can
//! require independent ones.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A method of computing a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Formula {
    /// Used for kinds of task that have only one method.
    Direct,
    /// pi: the Chudnovsky brothers' series (1988), by binary splitting.
    Chudnovsky,
    /// pi: the Gauss-Legendre iteration of arithmetic-geometric means (Brent and Salamin, 1976).
    GaussLegendre,
    /// e: the sum of 1/k!, by binary splitting.
    FactorialSeries,
    /// e: its regular continued fraction [2; 1, 2, 1, 1, 4, 1, …] (Euler, 1737), by a product tree of matrices.
    ContinuedFraction,
    /// sqrt(n), golden ratio: one integer square root.
    IntegerRoot,
    /// sqrt(n), golden ratio: a convergent p/q of the continued fraction with p^2 - n q^2 = m small (Pell),
    /// then the binomial series of sqrt(1 - m/p^2) by binary splitting. It takes no long square root.
    PellSeries,
    /// ln 2: 18 artanh(1/26) - 2 artanh(1/4801) + 8 artanh(1/8749).
    MachinThreeTerm,
    /// ln n: artanh of 1/251, 1/449, 1/4801 and 1/8749, which give the logarithms of the primes up to 7.
    MachinFourTerm,
    /// pi: Ramanujan's series of 1914 with 396^4, by binary splitting.
    Ramanujan,
    /// pi: Stormer's sum of arc tangents of 1/57, 1/239, 1/682 and 1/12943 (1896).
    ArcTangents,
    /// ln 2, ln n: artanh of 1/31, 1/49 and 1/161, which give the logarithms of the primes up to 5.
    MachinSmall,
    /// zeta(3): Wedeniwski's series (1998).
    Wedeniwski,
    /// zeta(3): Amdeberhan and Zeilberger's series (1997).
    AmdeberhanZeilberger,
    /// Catalan's constant: the Pilehroods' series (2010).
    Pilehrood,
    /// Catalan's constant: Guillera's series (2008).
    Guillera,
    /// Euler's constant: the quotient of Bessel functions of Brent and `McMillan` (1980).
    BrentMcMillan,
    /// Euler's constant: Sweeney's exponential integral (1963).
    Sweeney,
    /// Lemniscate constant, gamma(1/3), gamma(1/4): an arithmetic-geometric mean, and pi by the Chudnovskys' series.
    GaussMean,
    /// Lemniscate constant: Gauss' sum of two arcs of the curve, by series.
    LemniscateArcs,
    /// gamma(1/3), gamma(1/4): Brown's series (2009), and pi by Ramanujan's.
    Brown,
    /// The first formula of a job whose own formulas are sums of series.
    FirstSeries,
    /// The second formula of such a job.
    SecondSeries,
    /// No computation: the worker tested another worker's outcome with a random challenge.
    Audit,
    /// ln 2, zeta(3), Catalan's constant: Zuniga's series (2023 and 2024).
    Zuniga,
    /// e: the reciprocal of the sum of (-1)^k/k!.
    ReciprocalSeries,
    /// Lemniscate constant: a fourth root, divided by Zuniga's series (2023).
    ZunigaRoot,
    /// A closed form, lowered by the first rule for each of its parts.
    FirstForm,
    /// A closed form, or the one that it `equals`, lowered by the second rules.
    SecondForm,
    /// Euler's constant: Brent and `McMillan`'s quotient without its correction term, at twice the argument.
    BesselQuotient,
}

const NAMES: [(Formula, &str); 30] = [
    (Formula::Direct, "direct"),
    (Formula::Chudnovsky, "chudnovsky"),
    (Formula::GaussLegendre, "gauss-legendre"),
    (Formula::FactorialSeries, "factorial-series"),
    (Formula::ContinuedFraction, "continued-fraction"),
    (Formula::IntegerRoot, "integer-root"),
    (Formula::PellSeries, "pell-series"),
    (Formula::MachinThreeTerm, "machin-three-term"),
    (Formula::MachinFourTerm, "machin-four-term"),
    (Formula::Ramanujan, "ramanujan"),
    (Formula::ArcTangents, "arc-tangents"),
    (Formula::MachinSmall, "machin-small"),
    (Formula::Wedeniwski, "wedeniwski"),
    (Formula::AmdeberhanZeilberger, "amdeberhan-zeilberger"),
    (Formula::Pilehrood, "pilehrood"),
    (Formula::Guillera, "guillera"),
    (Formula::BrentMcMillan, "brent-mcmillan"),
    (Formula::Sweeney, "sweeney"),
    (Formula::GaussMean, "gauss-mean"),
    (Formula::LemniscateArcs, "lemniscate-arcs"),
    (Formula::Brown, "brown"),
    (Formula::FirstSeries, "first-series"),
    (Formula::SecondSeries, "second-series"),
    (Formula::Audit, "audit"),
    (Formula::Zuniga, "zuniga"),
    (Formula::ReciprocalSeries, "reciprocal-series"),
    (Formula::ZunigaRoot, "zuniga-root"),
    (Formula::FirstForm, "first-form"),
    (Formula::SecondForm, "second-form"),
    (Formula::BesselQuotient, "bessel-quotient"),
];

/// Returns a task's formulas with the two fastest first. A task lists them so, except for pi: the Gauss-Legendre iteration
/// stands before Ramanujan's faster series, because it needs less memory and shares less code with the first formula.
#[must_use]
pub fn fastest_first(listed: &'static [Formula]) -> &'static [Formula] {
    use Formula::{ArcTangents, Chudnovsky, GaussLegendre, Ramanujan};
    match listed {
        [Chudnovsky, GaussLegendre, Ramanujan, ArcTangents] => {
            &[Chudnovsky, Ramanujan, GaussLegendre, ArcTangents]
        }
        _ => listed,
    }
}

impl Formula {
    pub const ALL: [Self; NAMES.len()] = {
        let mut all = [Self::Direct; NAMES.len()];
        let mut place = 0;
        while place < NAMES.len() {
            all[place] = NAMES[place].0;
            place += 1;
        }
        all
    };

    /// Returns whether the formula sums series, which makes its outcome auditable: an auditor can evaluate
    /// the terms modulo primes. Means, continued fractions and roots cannot be audited.
    #[must_use]
    pub fn sums_series(self) -> bool {
        match self {
            Self::Chudnovsky
            | Self::Ramanujan
            | Self::ArcTangents
            | Self::FactorialSeries
            | Self::MachinThreeTerm
            | Self::MachinFourTerm
            | Self::MachinSmall
            | Self::Wedeniwski
            | Self::AmdeberhanZeilberger
            | Self::Pilehrood
            | Self::Guillera
            | Self::LemniscateArcs
            | Self::Zuniga
            | Self::ReciprocalSeries
            | Self::FirstSeries
            | Self::SecondSeries => true,
            Self::Direct
            | Self::GaussLegendre
            | Self::ContinuedFraction
            | Self::IntegerRoot
            | Self::PellSeries
            | Self::BrentMcMillan
            | Self::BesselQuotient
            | Self::Sweeney
            | Self::GaussMean
            | Self::Brown
            | Self::ZunigaRoot
            | Self::FirstForm
            | Self::SecondForm
            | Self::Audit => false,
        }
    }

    /// Returns the name used in files and messages. Ballots encode the same name, except for
    /// `brent-mc-millan`, whose spelling is fixed by existing signatures.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(formula, _)| *formula == self).map_or("direct", |(_, name)| name)
    }
}

impl fmt::Display for Formula {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
