//! Writes the body of a WGSL function as operations on 32-bit limbs.
//!
//! Every limb carries an upper bound. An operation whose result follows from those bounds writes nothing, so a carry
//! that cannot occur or the high half of a small product costs no instruction. A boolean is a limb that is 0 or 1.

use std::{collections::HashSet, fmt};

use super::words::identifiers;

pub(super) const LIMB_BITS: u32 = u32::BITS;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Limb {
    Constant(u32),
    Computed { id: u32, max: u32 },
}

impl Limb {
    pub(super) const ZERO: Self = Self::Constant(0);
    pub(super) const ONE: Self = Self::Constant(1);

    pub(super) fn max(self) -> u32 {
        match self {
            Self::Constant(max) | Self::Computed { max, .. } => max,
        }
    }

    fn min(self) -> u32 {
        match self {
            Self::Constant(value) => value,
            Self::Computed { .. } => 0,
        }
    }

    /// Returns this limb with a bound that the caller has proven.
    pub(super) fn at_most(self, bound: u32) -> Self {
        match self {
            Self::Computed { .. } if bound == 0 => Self::ZERO,
            Self::Computed { id, max } => Self::Computed { id, max: max.min(bound) },
            Self::Constant(_) => self,
        }
    }
}

impl fmt::Display for Limb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(value) => write!(f, "{value}u"),
            Self::Computed { id, .. } => write!(f, "v{id}"),
        }
    }
}

#[derive(Debug)]
struct ShaderLine {
    text: String,
    /// The name that the line defines, if that is its only effect.
    defines: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct ShaderWriter {
    declarations: Vec<String>,
    lines: Vec<ShaderLine>,
    names: u32,
}

impl ShaderWriter {
    pub(super) fn line_count(&self) -> usize {
        self.lines.len()
    }

    /// Returns the function, without the lines whose values nothing uses.
    pub(super) fn finish(self, signature: &str) -> String {
        let mut used = HashSet::new();
        let mut kept = Vec::new();
        for line in self.lines.iter().rev() {
            if line.defines.as_deref().is_none_or(|name| used.contains(name)) {
                used.extend(identifiers(&line.text));
                kept.push(&line.text);
            }
        }
        let mut function = format!("fn {signature} {{\n");
        for line in self.declarations.iter().chain(kept.into_iter().rev()) {
            function.extend(["    ", line, "\n"]);
        }
        function + "}\n"
    }

    fn next_id(&mut self) -> u32 {
        self.names += 1;
        self.names
    }

    pub(super) fn statement(&mut self, text: impl Into<String>) {
        self.lines.push(ShaderLine { text: text.into(), defines: None });
    }

    /// Declares a mutable limb that the whole function sees, and returns its name.
    pub(super) fn declare(&mut self) -> String {
        let name = format!("m{}", self.next_id());
        self.declarations.push(format!("var {name}: u32;"));
        name
    }

    /// Names an expression of any type that has no effect but to count turns.
    pub(super) fn name(&mut self, expression: &str) -> String {
        let name = format!("v{}", self.next_id());
        self.lines
            .push(ShaderLine { text: format!("let {name} = {expression};"), defines: Some(name.clone()) });
        name
    }

    /// Names an expression that yields a limb of at most `max`.
    pub(super) fn define(&mut self, expression: &str, max: u32) -> Limb {
        self.name(expression);
        Limb::Computed { id: self.names, max }.at_most(max)
    }

    /// Returns the two limbs of an expression of the type `Word`.
    pub(super) fn limbs_of_word(&mut self, word: &str) -> [Limb; 2] {
        ["word_low", "word_high"].map(|half| self.define(&format!("{half}({word})"), u32::MAX))
    }

    /// Returns the four limbs of an expression of the type `Double`.
    pub(super) fn limbs_of_double(&mut self, double: &str) -> Vec<Limb> {
        ["low", "high"].map(|half| self.limbs_of_word(&format!("{double}.{half}"))).concat()
    }

    pub(super) fn defer_if(&mut self, condition: Limb) {
        if condition != Limb::ZERO {
            self.statement(format!("is_deferred |= {condition};"));
        }
    }

    pub(super) fn begin_if(&mut self, condition: Limb) {
        self.statement(format!("if {condition} != 0u {{"));
    }

    pub(super) fn begin_else(&mut self) {
        self.statement("} else {");
    }

    pub(super) fn begin_loop(&mut self) {
        self.statement("loop {");
    }

    /// Leaves the loop unless `condition` holds and the point can afford a turn of `units`.
    pub(super) fn continue_if(&mut self, condition: Limb, units: u32) {
        self.statement(format!("if {condition} == 0u {{ break; }}"));
        self.statement(format!("if !take_turn({units}u) {{ break; }}"));
    }

    pub(super) fn end_block(&mut self) {
        self.statement("}");
    }

    /// Wraps on overflow.
    pub(super) fn limb_add(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a.wrapping_add(b)),
            (Limb::ZERO, other) | (other, Limb::ZERO) => other,
            _ => self.define(&format!("{a} + {b}"), a.max().saturating_add(b.max())),
        }
    }

    /// Returns the sum and its carry.
    pub(super) fn limb_add_carry(&mut self, a: Limb, b: Limb) -> (Limb, Limb) {
        let sum = self.limb_add(a, b);
        let may_carry = a.max().checked_add(b.max()).is_none();
        (sum, if may_carry { self.limb_less(sum, a) } else { Limb::ZERO })
    }

    /// Wraps on underflow.
    pub(super) fn limb_subtract(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a.wrapping_sub(b)),
            (_, Limb::ZERO) => a,
            _ => self.define(&format!("{a} - {b}"), u32::MAX),
        }
    }

    /// Wraps on overflow.
    pub(super) fn limb_multiply(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a.wrapping_mul(b)),
            (Limb::ZERO, _) | (_, Limb::ZERO) => Limb::ZERO,
            (Limb::ONE, other) | (other, Limb::ONE) => other,
            _ => self.define(&format!("{a} * {b}"), a.max().saturating_mul(b.max())),
        }
    }

    pub(super) fn limb_multiply_high(&mut self, a: Limb, b: Limb) -> Limb {
        let max = ((u64::from(a.max()) * u64::from(b.max())) >> LIMB_BITS) as u32;
        match (a, b) {
            (Limb::Constant(_), Limb::Constant(_)) => Limb::Constant(max),
            _ => self.define(&format!("limb_multiply_high({a}, {b})"), max),
        }
    }

    pub(super) fn limb_and(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a & b),
            (Limb::Constant(mask), other) | (other, Limb::Constant(mask))
                if ones_up_to(other.max()) & !mask == 0 =>
            {
                other
            }
            _ => self.define(&format!("{a} & {b}"), a.max().min(b.max())),
        }
    }

    pub(super) fn limb_or(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a | b),
            (Limb::ZERO, other) | (other, Limb::ZERO) => other,
            _ => self.define(&format!("{a} | {b}"), ones_up_to(a.max() | b.max())),
        }
    }

    pub(super) fn limb_xor(&mut self, a: Limb, b: Limb) -> Limb {
        match (a, b) {
            (Limb::Constant(a), Limb::Constant(b)) => Limb::Constant(a ^ b),
            (Limb::ZERO, other) | (other, Limb::ZERO) => other,
            _ => self.define(&format!("{a} ^ {b}"), ones_up_to(a.max() | b.max())),
        }
    }

    pub(super) fn not(&mut self, boolean: Limb) -> Limb {
        self.limb_xor(boolean, Limb::ONE)
    }

    /// `count` is at most 32.
    pub(super) fn limb_shift_left(&mut self, a: Limb, count: u32) -> Limb {
        match a {
            _ if count == LIMB_BITS => Limb::ZERO,
            Limb::Constant(a) => Limb::Constant(a << count),
            Limb::Computed { max, .. } => {
                self.define(&format!("{a} << {count}u"), max.saturating_mul(1 << count))
            }
        }
    }

    /// `count` is below 32.
    pub(super) fn limb_shift_right(&mut self, a: Limb, count: u32) -> Limb {
        match a {
            _ if count == 0 => a,
            Limb::Constant(a) => Limb::Constant(a >> count),
            Limb::Computed { max, .. } => self.define(&format!("{a} >> {count}u"), max >> count),
        }
    }

    pub(super) fn limb_less(&mut self, a: Limb, b: Limb) -> Limb {
        if a.max() < b.min() {
            Limb::ONE
        } else if b.max() <= a.min() {
            Limb::ZERO
        } else {
            self.define(&format!("u32({a} < {b})"), 1)
        }
    }

    pub(super) fn limb_equal(&mut self, a: Limb, b: Limb) -> Limb {
        if a == b {
            Limb::ONE
        } else if a.max() < b.min() || b.max() < a.min() {
            Limb::ZERO
        } else {
            self.define(&format!("u32({a} == {b})"), 1)
        }
    }

    pub(super) fn limb_select(&mut self, condition: Limb, then: Limb, otherwise: Limb) -> Limb {
        match condition {
            Limb::ZERO => otherwise,
            Limb::Computed { .. } if then != otherwise => {
                let max = then.max().max(otherwise.max());
                self.define(&format!("select({otherwise}, {then}, {condition} != 0u)"), max)
            }
            _ => then,
        }
    }
}

/// Returns the number whose bits are all set up to the highest bit of `value`.
fn ones_up_to(value: u32) -> u32 {
    u32::MAX.unbounded_shr(value.leading_zeros())
}
