//! Gives the costs of the operations of a proof. They are fitted to GMP's times for 64 to 3,400 bits.

/// The costs of operations on numbers of one length.
#[derive(Debug, Clone, Copy)]
pub(super) struct Costs {
    pub(super) bits: u64,
    /// A product that is not reduced.
    pub(super) product: u64,
    /// A product and its remainder.
    pub(super) modular_product: u64,
    /// A modular power whose exponent is as long as the modulus.
    pub(super) power: u64,
    /// A gcd, an inverse, or the Jacobi symbol of two long numbers.
    pub(super) gcd: u64,
}

impl Costs {
    pub(super) fn of(bits: u64) -> Self {
        // No proof reaches this length, and the formulas do not overflow below it.
        let bits = bits.min(1 << 24);
        let limbs = bits.div_ceil(64);
        // This is about 16 limbs^1.75, which lies between the schoolbook's method and Karatsuba's.
        let growth = limbs * (64 * limbs * (16 * limbs).isqrt()).isqrt();
        Self {
            bits,
            product: 25 + growth / 12,
            modular_product: 90 + growth / 5,
            power: bits * (14 + growth / 6),
            gcd: 300 * limbs + growth / 2,
        }
    }

    /// Returns the cost of one bit of a multiple of a point: a tangent, and a third of a chord.
    pub(super) fn curve_bit(self) -> u64 {
        13 * self.modular_product
    }

    /// Returns the cost of the remainder or the Kronecker symbol of a word.
    pub(super) fn symbol(self) -> u64 {
        40 + self.bits / 64
    }

    /// Returns the cost of Cornacchia's method, which takes 0.3 short divisions for each bit.
    pub(super) fn cornacchia(self) -> u64 {
        self.bits * (16 + self.bits / 300) + 3 * self.modular_product
    }

    /// Returns the cost of a square modulo a polynomial of this degree.
    pub(super) fn polynomial_square(self, degree: usize) -> u64 {
        let degree = degree as u64;
        3 * degree * degree / 2 * self.product + 2 * degree * self.modular_product
    }
}
