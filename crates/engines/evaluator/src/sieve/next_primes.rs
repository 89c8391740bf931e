//! Has the table by which a loop steps from one small prime to the next.

/// The table has an entry for each number below this.
const LENGTH: usize = 1 << 14;
/// The first prime from [`LENGTH`] on.
const PRIME_BEYOND: u16 = 16_411;

/// The smallest prime above each index. The compiler computes it, so no faulty core can spoil it.
#[expect(clippy::cast_possible_truncation, reason = "an index has 14 bits")]
pub(crate) static NEXT_PRIMES: [u16; LENGTH] = {
    let mut is_composite = [false; LENGTH];
    let mut divisor = 2;
    while divisor * divisor < LENGTH {
        let mut multiple = divisor * divisor;
        while multiple < LENGTH && !is_composite[divisor] {
            is_composite[multiple] = true;
            multiple += divisor;
        }
        divisor += 1;
    }
    let mut table = [PRIME_BEYOND; LENGTH];
    let mut number = LENGTH - 1;
    while number > 0 {
        let is_prime = number > 1 && !is_composite[number];
        table[number - 1] = if is_prime { number as u16 } else { table[number] };
        number -= 1;
    }
    table
};
