//! Multiplies many factors, each raised to a short weight, by the method of Bos and Coster.
//!
//! With the two greatest weights p and q, x^p y^q is x^(p - q) (x y)^q. Most such steps take several bits off a weight.

use std::collections::BinaryHeap;

/// Estimates the multiplications for `count` random weights of `weight_bits` bits.
pub(super) fn multiplications(count: u32, weight_bits: u32) -> u64 {
    u64::from(count) + u64::from(count) * u64::from(weight_bits) / u64::from(count.ilog2().max(1))
}

/// Returns the product of the first factors, one for each weight.
pub(super) fn weighted_product<T: Clone, E>(
    factors: &[T],
    weights: &[u32],
    one: T,
    mut multiply: impl FnMut(&T, &T) -> Result<T, E>,
) -> Result<T, E> {
    let mut factors = factors[..weights.len()].to_vec();
    let mut heap: BinaryHeap<(u32, usize)> =
        weights.iter().copied().zip(0..).filter(|(weight, _)| *weight > 0).collect();
    let mut product = one;
    while let Some((weight, index)) = heap.pop() {
        let rest = match heap.peek() {
            Some(&(next_weight, next)) if weight / 2 < next_weight => {
                factors[next] = multiply(&factors[next], &factors[index])?;
                weight - next_weight
            }
            // Halving is quicker than subtracting a much smaller weight.
            _ => {
                if weight % 2 == 1 {
                    product = multiply(&product, &factors[index])?;
                }
                if weight > 1 {
                    factors[index] = multiply(&factors[index], &factors[index])?;
                }
                weight / 2
            }
        };
        heap.extend((rest > 0).then_some((rest, index)));
    }
    Ok(product)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::kinds::rng::ChallengeRng;

    /// The group is that of the integers under addition.
    #[test]
    fn the_product_is_right_and_takes_about_the_estimated_multiplications() {
        let mut rng = ChallengeRng::new(&[1; 32]);
        for count in [0, 1, 2, 8, 15, 50, 200, 1000] {
            let factors: Vec<u128> = (0..count).map(|_| rng.below(1 << 64)).collect();
            let weights: Vec<u32> = (0..count).map(|_| rng.below(1 << 12).try_into().unwrap()).collect();
            let mut used = 0;
            let product = weighted_product(&factors, &weights, 0, |left, right| {
                used += 1;
                Ok::<_, !>(left + right)
            });
            let expected = factors.iter().zip(&weights).map(|(factor, weight)| factor * u128::from(*weight));
            assert_eq!(product, Ok(expected.sum()));
            assert!(count < 8 || used <= multiplications(count, 12) * 5 / 4, "{used} for {count}");
        }
    }
}
