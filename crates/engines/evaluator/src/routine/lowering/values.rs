//! Translates the values of a reducer's variable. The loop always counts through a range, and derives each value from it.

use expression::{BinaryOperator, Comparison, Expression, Function, Values};

use super::{Lowering, number::Number};
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{LISTED_VALUES_MAX, Operation, Register},
    },
    words::{self, FactorList, LISTED_VALUE_UNITS, WIDE_STEP_UNITS},
};

/// Exact arithmetic is quicker for a longer list, because each turn of a routine tests the index of every item.
const LIST_ITEMS_MAX: usize = 64;

/// The range that a loop counts through.
pub(super) struct CountedValues {
    pub(super) first: Bounded,
    pub(super) end: Bounded,
    pub(super) includes_end: bool,
    kind: ValuesKind,
}

impl CountedValues {
    /// Returns whether the values are those of the counter itself.
    pub(super) fn is_range(&self) -> bool {
        matches!(self.kind, ValuesKind::Counter)
    }
}

enum ValuesKind {
    Counter,
    /// The counter is an index.
    List(Vec<Number>),
    /// The counter is an index into the list of this number.
    Factors(FactorList, Bounded),
    Digits {
        magnitude: Bounded,
        base: Bounded,
        /// The power of the base for the current digit.
        weight: Register,
    },
}

impl Lowering<'_> {
    pub(super) fn counted_values(
        &mut self,
        values: &Values,
        turns_max: &rug::Integer,
    ) -> Option<CountedValues> {
        let kind = ValuesKind::Counter;
        match values {
            Values::Range { first, end, includes_end } => {
                let first = self.expression(first)?;
                let end = self.expression(end)?;
                let end = self.reachable_end(end, (&first.bounds.max + turns_max).into())?;
                Some(CountedValues { first, end, includes_end: *includes_end, kind })
            }
            Values::Open { first } => {
                let first = self.expression(first)?;
                // The budget runs out before the loop reaches this end.
                let end = Bounded::constant(&first.bounds.max + turns_max);
                Some(CountedValues { first, end, includes_end: true, kind })
            }
            Values::List(items) if items.len() <= LIST_ITEMS_MAX => {
                let items = items
                    .iter()
                    .map(|item| self.value(item).and_then(|item| self.bound(item)))
                    .collect::<Option<Vec<_>>>()?;
                self.count_units(items.len() as u64 * (LISTED_VALUE_UNITS + WIDE_STEP_UNITS));
                let end = Bounded::constant(items.len());
                Some(CountedValues {
                    first: Bounded::constant(0),
                    end,
                    includes_end: false,
                    kind: ValuesKind::List(items),
                })
            }
            Values::Digits { number, base } => self.digits(number, base),
            Values::Divisors(number) => self.factors(FactorList::Divisors, number),
            Values::PrimeFactors(number) => self.factors(FactorList::PrimeFactors, number),
            Values::List(_) => None,
        }
    }

    fn factors(&mut self, list: FactorList, number: &Expression) -> Option<CountedValues> {
        let number = self.word_term(number.steps())?;
        let counting = match list {
            FactorList::Divisors => Function::DivisorCount,
            FactorList::PrimeFactors => Function::Omega,
        };
        // This call defers the point unless the number is a positive word.
        let length = self.builder.call(counting, std::slice::from_ref(&number))?;
        let length = self.builder.restricted(&length, &IntegerBounds::new(0, LISTED_VALUES_MAX))?;
        self.count_units(words::call_units(Function::Totient, number.bounds.bits()));
        self.count_units(length.bounds.max.to_u64()? * LISTED_VALUE_UNITS);
        let kind = ValuesKind::Factors(list, number);
        Some(CountedValues { first: Bounded::constant(0), end: length, includes_end: false, kind })
    }

    fn digits(&mut self, number: &Expression, base: &Expression) -> Option<CountedValues> {
        let number = self.word_term(number.steps())?;
        let base = self.word_term(base.steps())?;
        let magnitude =
            if number.bounds.min < 0 { self.builder.call(Function::Abs, &[number])? } else { number };
        self.count_units(u64::from(magnitude.bounds.bits() + 1) * LISTED_VALUE_UNITS);
        // The number 0 has one digit.
        let positive = self.builder.call(Function::Max, &[magnitude.clone(), Bounded::constant(1)])?;
        let weights = IntegerBounds::new(0, &positive.bounds.max);
        let logarithm = self.builder.call(Function::Ilog, &[positive, base.clone()])?;
        let power = Operation::Binary(BinaryOperator::Power);
        let highest =
            self.builder.compute(power, &[&base, &logarithm], &weights, false, RegisterWidth::I128)?;
        let weight = self.builder.new_register(weights.hull(&highest.bounds));
        self.builder.assign(weight, &highest)?;
        let kind = ValuesKind::Digits { magnitude, base, weight };
        Some(CountedValues { first: Bounded::constant(0), end: logarithm, includes_end: true, kind })
    }

    /// Returns the value of the variable in the turn with this counter.
    pub(super) fn value_at(&mut self, values: &CountedValues, counter: &Bounded) -> Option<Number> {
        match &values.kind {
            ValuesKind::Counter => Some(counter.clone().into()),
            ValuesKind::List(items) => {
                let (first, others) = items.split_first()?;
                let general = items
                    .iter()
                    .try_fold(first.clone(), |general, item| self.as_general_as(general, item))?;
                let others: Vec<_> = others
                    .iter()
                    .map(|item| self.as_general_as(item.clone(), &general))
                    .collect::<Option<_>>()?;
                let (value, targets) = self.registers_for(&general, &others)?;
                self.assign_parts(&targets, &general)?;
                for (index, item) in (1..).zip(&others) {
                    let is_current =
                        self.builder.compare(Comparison::Equal, counter, &Bounded::constant(index))?;
                    self.only_if(&is_current, &mut |lowering| lowering.assign_parts(&targets, item))?;
                }
                Some(value)
            }
            ValuesKind::Factors(list, number) => {
                let bounds =
                    IntegerBounds::new(1, rug::Integer::from(number.bounds.max.clamp_ref(&1, &u64::MAX)));
                let operation = Operation::Listed(*list);
                let value = self.builder.compute(
                    operation,
                    &[number, counter],
                    &bounds,
                    number.is_guessed,
                    RegisterWidth::I128,
                )?;
                Some(value.into())
            }
            ValuesKind::Digits { magnitude, base, weight } => {
                let weight = self.weight(*weight);
                let leading = self.builder.binary(BinaryOperator::FloorDivide, magnitude, &weight)?;
                self.builder.binary(BinaryOperator::Modulo, &leading, base).map(Number::Integer)
            }
        }
    }

    /// Prepares the values for the next turn.
    pub(super) fn advance_values(&mut self, values: &CountedValues) -> Option<()> {
        let ValuesKind::Digits { base, weight, .. } = &values.kind else { return Some(()) };
        let current = self.weight(*weight);
        let bounds = IntegerBounds::new(0, &current.bounds.max);
        let division = Operation::Binary(BinaryOperator::FloorDivide);
        let next = self.builder.compute(division, &[&current, base], &bounds, false, RegisterWidth::I128)?;
        self.builder.assign(*weight, &next)
    }

    /// Returns the weight of the current digit. It is positive, since it reaches 0 only after the last turn.
    fn weight(&self, register: Register) -> Bounded {
        let bounds = IntegerBounds::new(1, &self.builder.registers[register.0 as usize].max);
        Bounded::register(register, bounds, false)
    }
}
