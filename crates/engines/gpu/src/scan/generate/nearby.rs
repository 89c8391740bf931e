//! Writes the calls that ask the table of next primes or a window first (`shaders/scan/windows.wgsl`).

use evaluator::routine::Operation;
use expression::Function;

use super::{
    division::WORD_BITS,
    integers::{ShaderInteger, unsigned},
    limbs::ShaderWriter,
    primes::{PrimeReach, PrimeSide},
};
use crate::scan::windows::NearbySite;

impl ShaderWriter {
    /// Returns `None` if `operation` is not that of a nearby call.
    pub(super) fn nearby_call(
        &mut self,
        operation: Operation,
        operands: &[ShaderInteger],
        site: NearbySite,
    ) -> Option<ShaderInteger> {
        let direction = match operation {
            Operation::IsPrime => return Some(self.nearby_primality(&operands[0], site)),
            Operation::Call(Function::NextPrime) | Operation::NextCandidate { .. } => PrimeSide::Above,
            Operation::Call(Function::PreviousPrime) => PrimeSide::Below,
            _ => return None,
        };
        let gap = |writer: &mut Self, n: &ShaderInteger| {
            let n = n.word(0);
            Some(match (site, operation) {
                (NearbySite::Table, _) => format!("tabled_gap({n})"),
                (NearbySite::Window(number), Operation::NextCandidate { factor }) => {
                    let base = writer.word_or_zero(&operands[1]).word(0);
                    format!("candidate_gap({number}u, {n}, {base}, {}u)", i32::from(factor).cast_unsigned())
                }
                (NearbySite::Window(number), _) => {
                    format!("window_gap({number}u, {n}, {})", direction == PrimeSide::Above)
                }
            })
        };
        Some(self.prime_after_gap(&operands[0], direction, PrimeReach::Word, gap))
    }

    fn nearby_primality(&mut self, argument: &ShaderInteger, site: NearbySite) -> ShaderInteger {
        let n = self.tested_word(argument);
        let known = self.known_primality(&match site {
            NearbySite::Table => format!("tabled_primality({})", n.word(0)),
            NearbySite::Window(number) => format!("window_primality({number}u, {})", n.word(0)),
        });
        self.is_prime_unless_known(&n, &known, PrimeReach::Word)
    }

    /// No window has the number 0.
    fn word_or_zero(&mut self, a: &ShaderInteger) -> ShaderInteger {
        let words = unsigned(WORD_BITS);
        let zero = ShaderInteger::constant(0);
        let natural = self.maximum(a, &zero);
        let is_beyond = self.less(&ShaderInteger::constant(&words.max), &natural);
        let word = self.select(is_beyond, &zero, &natural);
        self.assume(&word, &words)
    }
}
