//! Writes the functions that a [line of counts](crate::scan::counts) answers.

use evaluator::routine::IntegerBounds;
use expression::Function;

use super::{
    division::WORD_BITS,
    integers::ShaderInteger,
    limbs::{Limb, ShaderWriter},
};
use crate::scan::sieve::SievedSite;

impl ShaderWriter {
    /// Factors `n` by itself in a piece whose line knows nothing.
    pub(super) fn counting_call(
        &mut self,
        function: Function,
        n: &ShaderInteger,
        limits: &IntegerBounds,
        site: SievedSite,
    ) -> Option<ShaderInteger> {
        let result = self.variable(limits.clone());
        let has_counts = self.define(&format!("has_counts({}u)", site.line), 1);
        self.begin_if(has_counts);
        let counted = self.counted(function, n, site);
        self.store(&result, &counted);
        self.begin_else();
        let factored = self.call(function, std::slice::from_ref(n), limits, None)?;
        self.store(&result, &factored);
        self.end_block();
        Some(self.load(&result))
    }

    /// The values of a line are positive.
    fn counted(&mut self, function: Function, n: &ShaderInteger, site: SievedSite) -> ShaderInteger {
        let n = self.low_bits(n, WORD_BITS);
        let [twos, bits] = match n.limbs[..] {
            [limb] => [format!("countTrailingZeros({limb})"), format!("32u - countLeadingZeros({limb})")],
            _ => ["word_trailing_zeros", "word_bits"].map(|function| format!("{function}({})", n.word(0))),
        }
        .map(|count| self.define(&count, WORD_BITS));
        let odd_bits = self.limb_subtract(bits, twos);
        let place = format!("{}u, offset + {}u", site.line, site.shift.cast_unsigned());
        let counts = self.name(&format!("counted_factors({place}, {twos}, {odd_bits})"));
        let [all, distinct] =
            ["all", "distinct"].map(|field| self.define(&format!("{counts}.{field}"), WORD_BITS));
        if function != Function::Moebius {
            return ShaderInteger::of_limb(if function == Function::Omega { distinct } else { all });
        }
        let is_odd = self.limb_and(all, Limb::ONE);
        let sign = self.select(is_odd, &ShaderInteger::constant(-1), &ShaderInteger::constant(1));
        let is_squarefree = self.limb_equal(all, distinct);
        self.select(is_squarefree, &sign, &ShaderInteger::constant(0))
    }
}
