// Implements Stein's binary gcd for 32, 64 and 128 bits, with gcd(0, 0) = 0, and the Jacobi symbol by the same steps.
// Every turn removes a bit of an operand.

fn limb_gcd(first: u32, second: u32) -> u32 {
    var a = max(first, second);
    var b = min(first, second);
    a >>= countTrailingZeros(a) & 31u;
    while b != 0u {
        turns_taken += 1u;
        b >>= countTrailingZeros(b);
        let smaller = min(a, b);
        b = max(a, b) - smaller;
        a = smaller;
    }
    return a << (countTrailingZeros(first | second) & 31u);
}

fn word_is_zero(a: Word) -> bool {
    return (word_low(a) | word_high(a)) == 0u;
}

fn word_gcd(first: Word, second: Word) -> Word {
    var a = select(first, second, word_is_zero(first));
    var b = select(second, first, word_is_zero(first));
    a = word_shift_right(a, word_trailing_zeros(a) & 63u);
    while !word_is_zero(b) {
        turns_taken += 1u;
        b = word_shift_right(b, word_trailing_zeros(b));
        let is_less = word_less(b, a);
        let smaller = select(a, b, is_less);
        b = word_subtract(select(b, a, is_less), smaller);
        a = smaller;
    }
    return word_shift_left(a, word_trailing_zeros(first | second) & 63u);
}

fn double_is_zero(a: Double) -> bool {
    return word_is_zero(a.low | a.high);
}

fn double_select(otherwise: Double, chosen: Double, choice: bool) -> Double {
    return Double(select(otherwise.low, chosen.low, choice), select(otherwise.high, chosen.high, choice));
}

// Returns 128 for zero.
fn double_trailing_zeros(a: Double) -> u32 {
    return select(word_trailing_zeros(a.low), 64u + word_trailing_zeros(a.high), word_is_zero(a.low));
}

fn double_odd_part(a: Double) -> Double {
    let words = double_select(a, Double(a.high, word(0u, 0u)), word_is_zero(a.low));
    let count = word_trailing_zeros(words.low) & 63u;
    // Shift counts wrap at 64, so the carried bits are shifted in two steps.
    let carried = word_shift_left(word_shift_left(words.high, 1u), 63u - count);
    return Double(word_shift_right(words.low, count) | carried, word_shift_right(words.high, count));
}

fn double_shift_left(a: Double, count: u32) -> Double {
    let words = double_select(a, Double(word(0u, 0u), a.low), count >= 64u);
    let part = count & 63u;
    let carried = word_shift_right(word_shift_right(words.low, 1u), 63u - part);
    return Double(word_shift_left(words.low, part), word_shift_left(words.high, part) | carried);
}

fn double_gcd(first: Double, second: Double) -> Double {
    var a = double_odd_part(double_select(first, second, double_is_zero(first)));
    var b = double_select(second, first, double_is_zero(first));
    while !double_is_zero(b) {
        turns_taken += 1u;
        b = double_odd_part(b);
        let is_less = word_subtract_borrow(b.high, a.high, word_less(b.low, a.low)).carry;
        let larger = double_select(b, a, is_less);
        a = double_select(a, b, is_less);
        let low = word_subtract_borrow(larger.low, a.low, false);
        b = Double(low.value, word_subtract_borrow(larger.high, a.high, low.carry).value);
    }
    return double_shift_left(a, double_trailing_zeros(Double(first.low | second.low, first.high | second.high)));
}

// Returns the symbol plus 1, for an odd `bottom`.
fn word_jacobi(top: Word, bottom: Word) -> u32 {
    var a = top;
    var n = bottom | word(1u, 0u);
    // Bit 0 says whether the sign is negative.
    var flips = 0u;
    while !word_is_zero(a) {
        turns_taken += 1u;
        let zeros = word_trailing_zeros(a);
        a = word_shift_right(a, zeros);
        // (2 / n) is -1 if n is 3 or 5 modulo 8.
        flips ^= zeros & ((word_low(n) >> 1u) ^ (word_low(n) >> 2u));
        // A swap changes the sign if both are 3 modulo 4.
        let is_less = word_less(a, n);
        flips ^= select(0u, (word_low(a) & word_low(n)) >> 1u, is_less);
        let smaller = select(n, a, is_less);
        a = word_subtract(select(a, n, is_less), smaller);
        n = smaller;
    }
    return select(1u, 2u - 2u * (flips & 1u), word_equal(n, word(1u, 0u)));
}

// Like `word_jacobi`, which takes over once both operands fit a word.
fn double_jacobi(top: Double, bottom: Double) -> u32 {
    var a = top;
    var n = Double(bottom.low | word(1u, 0u), bottom.high);
    var flips = 0u;
    while !word_is_zero(a.high | n.high) && !double_is_zero(a) {
        turns_taken += 1u;
        flips ^= double_trailing_zeros(a) & ((word_low(n.low) >> 1u) ^ (word_low(n.low) >> 2u));
        a = double_odd_part(a);
        let is_less = double_less(a, n);
        flips ^= select(0u, (word_low(a.low) & word_low(n.low)) >> 1u, is_less);
        let smaller = double_select(n, a, is_less);
        a = double_subtract(double_select(a, n, is_less), smaller);
        n = smaller;
    }
    let symbol = word_jacobi(a.low, n.low);
    return select(1u, select(symbol, 2u - symbol, (flips & 1u) == 1u), word_is_zero(n.high));
}
