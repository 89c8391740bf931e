//! Translates the [wide operations](WideOperation), and decides where the wide routines stand among those of a scan.
//!
//! Exact arithmetic charges thirteen modular powers for a prime from 2^64 on, and one for most other numbers. Counting
//! the worst case for each call would allow a loop few turns. So the routine spends these units only where they arise.

use expression::{BinaryOperator, Comparison, Function, PostfixStep};
use rug::Integer;

use super::{Expectation, Lowering, RoutinePart, RoutineSource};
use crate::{
    budget::work::modular_power_units,
    choices::{Costs, PrimalityTest},
    number_theory::prime::wide_units::{WHEEL_NUMBERS, all_tests_units, first_test_units, wheel_units},
    routine::{
        WideOperation,
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{Instruction, Operation, Routine},
        inference,
        polynomial::PendingPolynomial,
    },
    words::{self, PROVEN_END},
};

/// The most that exact arithmetic charges for a call or a part of a dividend on integers below 2^287, apart from
/// the turns of a modular power and from tests of primality. The costliest is a factorial of twice that size.
pub(super) const WIDE_CALL_UNITS: u64 = 2500;

/// Whether the operands of some operation exceed what [`crate::words`] takes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WideNeed {
    #[default]
    Never,
    Possible,
    Certain,
}

/// The routines of a scan with or without wide operations.
#[derive(Default)]
pub(super) struct RoutineList {
    pub(super) routines: Vec<(Expectation, Routine)>,
    pub(super) need: WideNeed,
}

impl RoutineSource<'_> {
    /// Returns the wide routines if the scan is known to need them, or has no others. Otherwise one of them follows those
    /// without balls, provided that the bounds allow wide operands.
    pub(super) fn routines_of(self, part: RoutinePart) -> Vec<(Expectation, Routine)> {
        let RoutineList { mut routines, need } = self.routine_list(part, false);
        let choices = self.rules.choices;
        let has_known_costs =
            choices.costs == Costs::Flat && choices.primality_test == PrimalityTest::Unbounded;
        // The usual translation may have failed at a number of 256 bits, which only the wide one holds.
        let may_need_wide = need != WideNeed::Never || routines.is_empty();
        if !may_need_wide || !has_known_costs {
            return routines;
        }
        let wide = self.routine_list(part, true).routines;
        let probe = RoutineSource { variables: &self.highest_values(), ..self };
        if !wide.is_empty()
            && (routines.is_empty() || probe.routine_list(part, false).need == WideNeed::Certain)
        {
            return wide;
        }
        let is_short = |(expectation, _): &(Expectation, Routine)| *expectation < Expectation::Long;
        if let Some(last) = wide.into_iter().rfind(is_short).filter(|(_, routine)| routine.is_wide()) {
            routines.insert(routines.partition_point(is_short), last);
        }
        routines
    }

    /// Returns bounds for the highest values of each variable. The given bounds are rounded outwards to a power of two,
    /// and do not tell whether all values are large.
    fn highest_values(&self) -> Vec<IntegerBounds> {
        let highest = |(index, bounds): (usize, &IntegerBounds)| {
            let upper_half = IntegerBounds::new(Integer::from(&bounds.max >> 1_u32) + 1_u32, &bounds.max);
            let side =
                self.scan.box_sides.get(index).map(|side| IntegerBounds::new(*side.start(), *side.end()));
            let narrowed = |bounds: IntegerBounds, other| bounds.intersection(&other).unwrap_or(bounds);
            side.into_iter().chain([upper_half]).fold(bounds.clone(), narrowed)
        };
        self.variables.iter().enumerate().map(highest).collect()
    }
}

/// The arguments that [`words::is_prime`] decides.
fn word_arguments() -> IntegerBounds {
    IntegerBounds::new(i128::MIN, u64::MAX)
}

/// Returns the bounds of a remainder by `modulus`.
fn residues(modulus: &Bounded) -> IntegerBounds {
    IntegerBounds::new(0, Integer::from(&modulus.bounds.max - 1_u32).max(Integer::ZERO))
}

/// Returns what exact arithmetic charges for the turns of a modular power.
pub(super) fn power_turns_units(exponent: &Bounded, modulus: &Bounded) -> u64 {
    modular_power_units(exponent.bounds.bits().into(), modulus.bounds.bits().into())
}

impl Lowering<'_> {
    /// Notes whether an operand may lie outside `usual`. Returns whether this routine then takes a wide operation.
    fn goes_wide(&mut self, operand: &IntegerBounds, usual: &IntegerBounds) -> bool {
        if usual.contains(operand) {
            return false;
        }
        let need = if operand.intersection(usual).is_some() { WideNeed::Possible } else { WideNeed::Certain };
        self.wide_need = self.wide_need.max(need);
        self.is_wide
    }

    /// Like [`Self::word_term`], but a wide routine keeps all bits that a register holds.
    pub(super) fn wide_term(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        let value = self.term(steps)?;
        let is_wide = self.goes_wide(&value.bounds, &RegisterWidth::I128.bounds());
        self.builder.narrow(&value, if is_wide { self.builder.width_max } else { RegisterWidth::I128 })
    }

    /// Returns the end of a range. A wide routine lowers it to `unreached`, before which the budget runs out. The variable
    /// of the loop then needs no wide operation.
    pub(super) fn reachable_end(&mut self, end: Bounded, unreached: Integer) -> Option<Bounded> {
        let words = word_arguments();
        if !self.is_wide || end.bounds.max <= words.max || unreached > words.max {
            return Some(end);
        }
        let is_near = self.builder.compare(Comparison::Less, &end, &Bounded::constant(&unreached))?;
        let near = end.within(&IntegerBounds::new(self.builder.width_max.bounds().min, &unreached));
        let Some(near) = near else { return Some(Bounded::constant(unreached)) };
        self.branch(&is_near, &mut |_, is_near| {
            Some(if is_near { near.clone() } else { Bounded::constant(&unreached) })
        })
    }

    pub(super) fn is_wide_test(&mut self, argument: &Bounded) -> bool {
        self.goes_wide(&argument.bounds, &word_arguments())
    }

    pub(super) fn wide_test(&mut self, n: &Bounded) -> Option<Bounded> {
        let bits = n.bounds.bits();
        let is_prime = Operation::Wide(WideOperation::IsPrime);
        self.count_units(words::is_prime_units(bits));
        if !self.is_in_loop {
            self.count_units(all_tests_units(bits));
            return self.builder.test(is_prime, &[n]);
        }
        let is_beyond = self.is_beyond_words(n)?;
        self.branch(&is_beyond, &mut |lowering, is_beyond| {
            if !is_beyond {
                let word = n.clone().within(&word_arguments())?;
                let word = lowering.builder.narrow(&word, RegisterWidth::I128)?;
                return lowering.builder.test(Operation::IsPrime, &[&word]);
            }
            lowering.spend(&Bounded::constant(first_test_units(bits)))?;
            let may_be_prime = lowering.builder.test(Operation::Wide(WideOperation::MayBePrime), &[n])?;
            lowering.branch(&may_be_prime, &mut |lowering, may_be_prime| {
                if !may_be_prime {
                    return Some(Bounded::constant(false));
                }
                lowering.spend(&Bounded::constant(all_tests_units(bits)))?;
                lowering.builder.test(is_prime, &[n])
            })
        })
    }

    /// Returns whether `n` lies outside [`word_arguments`].
    fn is_beyond_words(&mut self, n: &Bounded) -> Option<Bounded> {
        let words = word_arguments();
        if n.bounds.intersection(&words).is_none() {
            return Some(Bounded::constant(true));
        }
        let is_above = self.builder.compare(Comparison::Greater, n, &Bounded::constant(words.max))?;
        if n.bounds.min >= words.min {
            return Some(is_above);
        }
        let is_below = self.builder.compare(Comparison::Less, n, &Bounded::constant(words.min))?;
        self.builder.call(Function::BitOr, &[is_above, is_below])
    }

    pub(super) fn is_wide_call(&mut self, function: Function, arguments: &[PendingPolynomial]) -> bool {
        let usual = match function {
            Function::NextPrime | Function::PreviousPrime => word_arguments(),
            Function::PowMod => RegisterWidth::I128.bounds(),
            _ => return false,
        };
        // Each argument must be noted.
        arguments.iter().filter(|argument| self.goes_wide(&argument.bounds, &usual)).count() > 0
    }

    pub(super) fn wide_call(
        &mut self,
        function: Function,
        pending: Vec<PendingPolynomial>,
    ) -> Option<Bounded> {
        let arguments: Vec<Bounded> =
            pending.into_iter().map(|argument| argument.value(&mut self.builder)).collect::<Option<_>>()?;
        self.count_units(WIDE_CALL_UNITS + words::call_units(function, u128::BITS));
        match &arguments[..] {
            [base, exponent, modulus] => {
                self.count_units(power_turns_units(exponent, modulus));
                self.wide_residue(WideOperation::PowMod, &[base, exponent, modulus])
            }
            [n] => self.adjacent_prime(function, n),
            _ => None,
        }
    }

    /// The last operand is the modulus.
    pub(super) fn wide_residue(
        &mut self,
        operation: WideOperation,
        operands: &[&Bounded],
    ) -> Option<Bounded> {
        let modulus = operands.last()?;
        let bounds = residues(modulus);
        self.builder.compute(
            Operation::Wide(operation),
            operands,
            &bounds,
            modulus.is_guessed,
            self.builder.width_max,
        )
    }

    fn adjacent_prime(&mut self, function: Function, n: &Bounded) -> Option<Bounded> {
        let n = self.builder.narrow(n, RegisterWidth::I128)?;
        let is_next = function == Function::NextPrime;
        let operation = if is_next { WideOperation::NextPrime } else { WideOperation::PreviousPrime };
        let bounds =
            inference::call(function, &[&n.bounds])?.intersection(&IntegerBounds::new(2, PROVEN_END))?;
        let prime = self.builder.compute(
            Operation::Wide(operation),
            &[&n],
            &bounds,
            n.is_guessed,
            RegisterWidth::I128,
        )?;
        let is_beyond = self.is_beyond_words(&n)?;
        self.only_if(&is_beyond, &mut |lowering| {
            let [low, high] = if is_next { [&n, &prime] } else { [&prime, &n] };
            let gap = lowering.builder.binary(BinaryOperator::Subtract, high, low)?;
            let gap = lowering.builder.narrow(&gap, RegisterWidth::U32)?;
            let builder = &mut lowering.builder;
            let rounded = builder.binary(BinaryOperator::Add, &gap, &Bounded::constant(WHEEL_NUMBERS - 1))?;
            let wheels =
                builder.binary(BinaryOperator::FloorDivide, &rounded, &Bounded::constant(WHEEL_NUMBERS))?;
            let units = builder.binary(
                BinaryOperator::Multiply,
                &wheels,
                &Bounded::constant(wheel_units(bounds.bits())),
            )?;
            lowering.spend(&units)
        })?;
        Some(prime)
    }

    /// Counts `units` at the points that get here.
    fn spend(&mut self, units: &Bounded) -> Option<()> {
        let units = self.builder.narrow(units, RegisterWidth::I64)?;
        self.builder.push(Instruction::Spend(self.builder.operand(&units)?));
        Some(())
    }
}
