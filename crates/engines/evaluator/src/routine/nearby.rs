//! Finds the calls of `is_prime`, `next_prime` and `previous_prime` whose argument probably stays *near a line*: it is
//! `a*v + b` for the last variable v, plus a part that is usually small. `2*n - p` in a loop over p is such an argument.
//!
//! An engine may answer these calls from a window of primes around the line. It must check that each argument lies in its
//! window, so a wrong guess here costs only time.

use std::collections::{HashMap, HashSet};

use expression::{BinaryOperator, Function};

use super::{
    code::{Instruction, Operand, Operation, Register, Routine},
    linear::{LinearArgument, Progression},
    points::PointRun,
};

/// A number of at most this many bits is small.
const SMALL_BITS: u32 = 12;

/// An `IsPrime`, a `NextCandidate`, or a `Call` of `next_prime` or `previous_prime`. It is no
/// [sieved call](super::SievedCall).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NearbyCall {
    pub target: Register,
    pub operation: Operation,
    /// `None` if the argument itself is usually small.
    pub line: Option<NearbyLine>,
    pub is_in_loop: bool,
}

/// A linear argument, divided by a small number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NearbyLine {
    dividend: LinearArgument,
    divisor: u32,
}

impl NearbyLine {
    /// Returns the line's least and greatest value at `points` points of the row of `run`, from the one at `offset` on.
    #[must_use]
    pub fn ends(&self, run: &PointRun, offset: u32, points: u32) -> Option<[i128; 2]> {
        let values = self.dividend.on_run(run)?;
        let first = values.at(offset)?;
        let last = values.at(offset.checked_add(points.checked_sub(1)?)?)?;
        Some([first.min(last), first.max(last)].map(|end| end / i128::from(self.divisor)))
    }

    /// Returns the line's values on `run`, before their division.
    pub(crate) fn dividends(&self, run: &PointRun) -> Option<Progression> {
        self.dividend.on_run(run)
    }

    /// Returns by how much the line moves from one point of `run` to the next, rounded up.
    #[must_use]
    pub fn stride(&self, run: &PointRun) -> Option<u128> {
        Some(self.dividend.on_run(run)?.step.unsigned_abs().div_ceil(self.divisor.into()))
    }

    /// Returns a line with the same divisor, whose dividend is the result of `operation`.
    fn with_dividend(&self, operation: Operation, operands: Vec<LinearArgument>) -> Option<Self> {
        let dividend = LinearArgument::computed(operation, operands, i128::MIN..=i128::MAX)?;
        Some(Self { dividend, divisor: self.divisor })
    }

    fn negated(&self) -> Option<Self> {
        self.with_dividend(Operation::Negate, vec![self.dividend.clone()])
    }
}

/// Where the values of a register probably lie.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Place {
    Small,
    Near(NearbyLine),
}

impl Routine {
    /// Returns the calls whose arguments are usually small or near a line, in the order of the code.
    #[must_use]
    pub fn nearby_calls(&self) -> Vec<NearbyCall> {
        // The end of a turn may move a register away from the place at which the turn has read it.
        let straying = PlaceSearch::run(self, HashSet::new()).straying;
        let mut calls = PlaceSearch::run(self, straying).calls;
        let sieved = self.sieved_calls();
        calls.retain(|call| sieved.iter().all(|sieved| sieved.target != call.target));
        calls
    }
}

struct PlaceSearch<'r> {
    routine: &'r Routine,
    /// The registers that are exactly linear.
    linear: HashMap<Register, LinearArgument>,
    /// The other registers that have a place.
    places: HashMap<Register, Place>,
    /// The registers that are assigned a value without a place, or values near different lines.
    straying: HashSet<Register>,
    calls: Vec<NearbyCall>,
}

impl<'r> PlaceSearch<'r> {
    fn run(routine: &'r Routine, straying: HashSet<Register>) -> Self {
        let linear = LinearArgument::of_variables(routine);
        let mut search = Self { routine, linear, places: HashMap::new(), straying, calls: Vec::new() };
        search.visit(&routine.code, false);
        search
    }

    fn visit(&mut self, code: &[Instruction], is_in_loop: bool) {
        for instruction in code {
            match instruction {
                Instruction::Compute { target, operation, operands, .. } => {
                    self.note_call(*target, *operation, operands, is_in_loop);
                    self.compute(*target, *operation, operands);
                }
                Instruction::Assign { target, source } => self.assign(*target, source),
                Instruction::If { then, otherwise, .. } => {
                    self.visit(then, is_in_loop);
                    self.visit(otherwise, is_in_loop);
                }
                Instruction::Loop { test, body, .. } => {
                    self.visit(test, true);
                    self.visit(body, true);
                }
                _ => {}
            }
        }
    }

    fn note_call(&mut self, target: Register, operation: Operation, operands: &[Operand], is_in_loop: bool) {
        if let Operation::NextCandidate { .. } = operation {
            self.calls.push(NearbyCall { target, operation, line: None, is_in_loop });
        } else if (operation == Operation::IsPrime || is_neighbour(operation))
            && let Some(place) = self.place(&operands[0])
        {
            let line = if let Place::Near(line) = place { Some(line) } else { None };
            self.calls.push(NearbyCall { target, operation, line, is_in_loop });
        }
    }

    fn compute(&mut self, target: Register, operation: Operation, operands: &[Operand]) {
        let exact: Option<Vec<_>> = operands.iter().map(|operand| self.exact(operand)).collect();
        let linear =
            exact.and_then(|exact| LinearArgument::computed(operation, exact, i128::MIN..=i128::MAX));
        if let Some(linear) = linear {
            self.linear.insert(target, linear);
        } else if matches!(operation, Operation::NextCandidate { .. })
            || self.is_small(&Operand::Register(target))
        {
            self.places.insert(target, Place::Small);
        } else if let Some(place) = self.result_place(operation, operands) {
            self.places.insert(target, place);
        }
    }

    /// A register may begin as a small number, such as 0, and then move to a line.
    fn assign(&mut self, target: Register, source: &Operand) {
        let earlier = self.places.remove(&target);
        let place = self.place(source).filter(|place| match &earlier {
            Some(Place::Near(_)) => earlier.as_ref() == Some(place),
            _ => true,
        });
        match place.filter(|_| !self.straying.contains(&target)) {
            Some(place) => _ = self.places.insert(target, place),
            None => _ = self.straying.insert(target),
        }
    }

    fn exact(&self, operand: &Operand) -> Option<LinearArgument> {
        LinearArgument::of_operand(operand, &self.linear)
    }

    fn is_small(&self, operand: &Operand) -> bool {
        self.routine.bounds(operand).bits() <= SMALL_BITS
    }

    fn place(&self, operand: &Operand) -> Option<Place> {
        if self.is_small(operand) {
            return Some(Place::Small);
        }
        if let Some(dividend) = self.exact(operand) {
            return Some(Place::Near(NearbyLine { dividend, divisor: 1 }));
        }
        let Operand::Register(register) = operand else { return None };
        self.places.get(register).cloned()
    }

    fn result_place(&self, operation: Operation, operands: &[Operand]) -> Option<Place> {
        use BinaryOperator as B;
        use Place::{Near, Small};
        let places: Vec<_> = operands.iter().map(|operand| self.place(operand)).collect::<Option<_>>()?;
        if places.iter().all(|place| *place == Small) {
            return Some(Small);
        }
        let scaled = |line: &NearbyLine, factor: &Operand| {
            line.with_dividend(operation, vec![line.dividend.clone(), self.exact(factor)?])
        };
        Some(Near(match (operation, &places[..]) {
            (_, [Near(line)]) if operation == Operation::Narrow || is_neighbour(operation) => line.clone(),
            (Operation::Negate, [Near(line)]) | (Operation::Binary(B::Subtract), [Small, Near(line)]) => {
                line.negated()?
            }
            (Operation::Binary(B::Add | B::Subtract), [Near(line), Small])
            | (Operation::Binary(B::Add), [Small, Near(line)]) => line.clone(),
            (Operation::Binary(B::Add | B::Subtract), [Near(left), Near(right)])
                if left.divisor == right.divisor =>
            {
                left.with_dividend(operation, vec![left.dividend.clone(), right.dividend.clone()])?
            }
            (Operation::Binary(B::Multiply), [Near(line), Small]) => scaled(line, &operands[1])?,
            (Operation::Binary(B::Multiply), [Small, Near(line)]) => scaled(line, &operands[0])?,
            (Operation::Binary(B::Divide | B::FloorDivide), [Near(line), Small]) => {
                let Operand::Constant(divisor) = &operands[1] else { return None };
                let divisor = line.divisor.checked_mul(divisor.to_u32()?).filter(|divisor| *divisor > 0)?;
                NearbyLine { dividend: line.dividend.clone(), divisor }
            }
            _ => return None,
        }))
    }
}

fn is_neighbour(operation: Operation) -> bool {
    matches!(operation, Operation::Call(Function::NextPrime | Function::PreviousPrime))
}
