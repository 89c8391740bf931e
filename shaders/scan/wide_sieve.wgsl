// Extends the lines of `sieve.wgsl` to values of up to 127 bits.

// Returns a number that is congruent to `high * 2^32 + limb`. Unless `high` is 0, the prime must have at most 16 bits.
fn wide_leading_limb(limb: u32, high: Word, prime: SievingPrime) -> u32 {
    var rest = reduced(word_high(high), prime);
    rest = reduced((rest << 16u) | (word_low(high) >> 16u), prime);
    rest = reduced((rest << 16u) | (word_low(high) & 0xffffu), prime);
    rest = reduced((rest << 16u) | (limb >> 16u), prime);
    return (rest << 16u) | (limb & 0xffffu);
}

// Like `word_survivor_passes`. Only a number that thirteen bases decide takes the further ones.
fn wide_survivor_passes(n: Double, is_base_two: bool) -> bool {
    let limbs = Limbs_4(word_low(n.low), word_high(n.low), word_low(n.high), word_high(n.high));
    var passes = true;
    if word_is_zero(n.high) {
        passes = word_survivor_passes(n.low, is_base_two);
    } else if word_bits(n.high) < 32u {
        passes = passes_bases_3(Limbs_3(limbs[0], limbs[1], limbs[2]), select(1u, 0u, is_base_two), select(13u, 1u, is_base_two));
    } else if is_base_two {
        passes = passes_bases_4(limbs, 0u, 1u);
    }
    return passes;
}
