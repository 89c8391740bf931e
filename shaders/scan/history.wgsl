// Computes the checksum of the ranges of answer versions 1 to 3. The module `checksum::history` of crates/engines/evaluator
// defines it.

// The finalizer of SplitMix64.
fn mix64(a: Word) -> Word {
    var state = a ^ word_shift_right(a, 30u);
    state = word_multiply_low(state, word(0x1ce4e5b9u, 0xbf58476du));
    state = state ^ word_shift_right(state, 27u);
    state = word_multiply_low(state, word(0x133111ebu, 0x94d049bbu));
    return state ^ word_shift_right(state, 31u);
}

// Returns the state after it has absorbed a value modulo 2^128.
fn mixed_absorb(state: Word, value: Double) -> Word {
    let golden = word(0x7f4a7c15u, 0x9e3779b9u);
    let spread = word_multiply_low(value.high, golden);
    return word_add(mix64(state ^ value.low ^ word(word_high(spread), word_low(spread))), golden);
}

// Returns the checksum of a point.
fn mixed_checksum(state: Word) -> Double {
    return word_multiply_wide(state, state ^ word(0x1ce4e5b9u, 0xbf58476du));
}
