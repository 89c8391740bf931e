// Sieves the values that an argument `a*v + b` takes in a piece, in workgroup memory. The module `scan::sieve` of
// crates/engines/gpu describes them as a *line*: ascending values with a constant stride, each at an *index*.
//
// A line of `is_prime` has a bit for each value, which is cleared once the value is known to be composite. Unless its
// values are small, it leaves out the even ones.
// A line of a function that factors has a word for each value: the first node of the list of its odd prime factors up to
// the square root. The nodes follow those words.
//
// Only a line of a wide routine has values beyond a word. The generator adds two functions, which call those of
// `wide_sieve.wgsl` in such a routine:
//
//     fn leading_limb(limb: u32, high: Word, prime: SievingPrime) -> u32
//     fn survivor_passes(n: Double, is_base_two: bool) -> bool

// What a line knows about a value.
const COMPOSITE: u32 = 0u;
const PRIME: u32 = 1u;
const UNTESTED: u32 = 2u;

// A node holds half of its prime, and below that the number of the next node, or 0.
const NODE_BITS: u32 = 11u;

// The primes below 32 have a multiple in each word of a bitmap.
const PATTERNED_PRIMES: u32 = 10u;

struct Line {
    // Its first word in `memory`.
    start: u32,
    // The number of its values. If that is 0, the line knows nothing.
    length: u32,
    // The *place* of the point at an offset is `origin + direction * offset`, modulo 2^32. If `halving` is 1, a value at an
    // odd place is even, and the index is half the place.
    origin: u32,
    direction: u32,
    halving: u32,
    // The number of primes to sieve with, the sum of their words, and how many of the first ones all invocations take
    // together.
    primes: u32,
    primes_sum: u32,
    shared_primes: u32,
    // What a set bit means once the line is ready: PRIME or UNTESTED.
    survivor: u32,
    // The number of values that are tested if they survive: all, or none.
    tested: u32,
    // The number of nodes that fit.
    nodes: u32,
    // The low word of each value has at most 32 + 2 digit_bits bits, and each prime at most 32 - digit_bits.
    digit_bits: u32,
    first: Double,
    stride: Double,
}

// A prime, with floor((2^32 - 1) / value).
struct SievingPrime {
    value: u32,
    reciprocal: u32,
}

// The indices of the multiples of a prime.
struct Multiples {
    first: u32,
    step: u32,
}

// The odd primes below 2^22.
@group(0) @binding(2) var<storage, read> sieving_primes: array<SievingPrime>;

var<private> lines: array<Line, LINES>;
var<private> factor_node: u32;
// For each line, the sum of the primes that the workgroup has read, and the number of nodes that it has asked for.
var<workgroup> primes_sums: array<atomic<u32>, LINES>;
var<workgroup> node_counts: array<atomic<u32>, LINES>;

fn piece_word(piece: Piece, line: u32, index: u32) -> u32 {
    return work.words[piece.rest + line * LINE_WORDS + index];
}

fn piece_double(piece: Piece, line: u32, index: u32) -> Double {
    let low = word(piece_word(piece, line, index), piece_word(piece, line, index + 1u));
    return Double(low, word(piece_word(piece, line, index + 2u), piece_word(piece, line, index + 3u)));
}

// Wraps on overflow.
fn double_times(a: Double, factor: u32) -> Double {
    let low = word_multiply_wide(a.low, word(factor, 0u));
    return Double(low.low, word_add(low.high, word_multiply_low(a.high, word(factor, 0u))));
}

fn read_line(piece: Piece, number: u32) -> Line {
    var line: Line;
    line.start = piece_word(piece, number, 0u);
    line.length = piece_word(piece, number, 1u);
    line.origin = piece_word(piece, number, 2u);
    line.direction = piece_word(piece, number, 3u);
    line.halving = piece_word(piece, number, 4u);
    line.primes = piece_word(piece, number, 5u);
    line.primes_sum = piece_word(piece, number, 6u);
    line.shared_primes = piece_word(piece, number, 7u);
    line.survivor = piece_word(piece, number, 8u);
    line.tested = piece_word(piece, number, 9u);
    line.nodes = piece_word(piece, number, 10u);
    line.digit_bits = piece_word(piece, number, 11u);
    line.first = piece_double(piece, number, 12u);
    line.stride = piece_double(piece, number, 16u);
    // Offsets count from the first point of the stretch.
    line.origin -= line.direction * piece.skipped;
    let distance = double_times(double_shift_right(line.stride, line.halving), piece.skipped);
    line.first = double_select(double_subtract(line.first, distance), double_add(line.first, distance), line.direction == 1u);
    return line;
}

// The whole workgroup calls it, and then waits at a barrier.
fn open_line(piece: Piece, number: u32, lists_factors: bool, local: u32) {
    let line = read_line(piece, number);
    lines[number] = line;
    let words = select(bitmap_words(line.length), line.length, lists_factors);
    fill_bitmap(line.start, words, select(line.length, 0u, lists_factors), local);
    if local == 0u {
        atomicStore(&primes_sums[number], 0u);
        atomicStore(&node_counts[number], 0u);
    }
}

// Barrett's estimate of the quotient is too small by at most 1.
fn reduced(a: u32, prime: SievingPrime) -> u32 {
    let rest = a - limb_multiply_high(a, prime.reciprocal) * prime.value;
    return min(rest, rest - prime.value);
}

// Splits a word into its two lowest digits, and the rest.
fn digits_of_value(a: Word, digit_bits: u32) -> vec3<u32> {
    let mask = (1u << digit_bits) - 1u;
    return vec3<u32>(word_low(a) & mask, (word_low(a) >> digit_bits) & mask, word_low(word_shift_right(a, 2u * digit_bits)));
}

// `digits` are those of the value's low word.
fn residue(digits: vec3<u32>, high: Word, digit_bits: u32, prime: SievingPrime) -> u32 {
    let middle = reduced((reduced(leading_limb(digits.z, high, prime), prime) << digit_bits) | digits.y, prime);
    return reduced((middle << digit_bits) | digits.x, prime);
}

// Returns a / b modulo a prime below 2^22, by Euclid's algorithm. Both are reduced, and b is not 0.
fn quotient_modulo(a: u32, b: u32, prime: SievingPrime) -> u32 {
    var rests = vec2<u32>(prime.value, b);
    // They are in two's complement.
    var factors = vec2<u32>(0u, 1u);
    while rests.y > 1u {
        let quotient = rests.x / rests.y;
        rests = vec2<u32>(rests.y, rests.x - quotient * rests.y);
        factors = vec2<u32>(factors.y, factors.x - quotient * factors.y);
    }
    let inverse = min(factors.y, factors.y + prime.value);
    let high = reduced(a * (inverse >> 16u), prime);
    let middle = reduced((high << 8u) + a * ((inverse >> 8u) & 0xffu), prime);
    return reduced((middle << 8u) + a * (inverse & 0xffu), prime);
}

// `first` and `stride` are those of a line, modulo the prime. A `first` of NO_STOP says that there is no multiple.
fn multiples_of(prime: SievingPrime, first: u32, stride: u32, has_short_stride: bool) -> Multiples {
    let missing = select(prime.value - first, 0u, first == 0u);
    if has_short_stride {
        let halved = (missing + (missing & 1u) * prime.value) >> 1u;
        return Multiples(select(halved, missing, stride == 1u), prime.value);
    }
    let index = quotient_modulo(missing, stride, prime);
    return Multiples(select(index, select(NO_STOP, 0u, first == 0u), stride == 0u), select(prime.value, 1u, stride == 0u));
}

fn list_factor(line: Line, number: u32, index: u32, prime: u32) {
    let node = atomicAdd(&node_counts[number], 1u) + 1u;
    if node <= line.nodes {
        let next = atomicExchange(&memory[line.start + index], node);
        atomicStore(&memory[line.start + line.length + node - 1u], ((prime >> 1u) << NODE_BITS) | next);
    }
}

// Returns the bits of the multiples of `prime` in the word at `position`. `pattern` has those of a word that begins with one.
fn pattern_bits(prime: u32, pattern: u32, first: u32, position: u32) -> u32 {
    return pattern << ((first + 32u * (prime * MEMORY_WORDS - position)) % prime);
}

// Crosses out the multiples of the primes below 32 a word at a time, in a line with a stride of 2. Returns their sum.
fn cross_out_patterns(line: Line, local: u32) -> u32 {
    let digits = digits_of_value(line.first.low, line.digit_bits);
    var firsts: array<u32, PATTERNED_PRIMES>;
    var sum = 0u;
    for (var rank = 0u; rank < min(line.primes, PATTERNED_PRIMES); rank += 1u) {
        let prime = sieving_primes[rank];
        firsts[rank] = multiples_of(prime, residue(digits, line.first.high, line.digit_bits, prime), 2u, true).first;
        sum += prime.value + prime.reciprocal;
    }
    for (var position = local; position < bitmap_words(line.length) && line.primes > 0u; position += WORKGROUP) {
        var bits = pattern_bits(3u, 0x49249249u, firsts[0], position);
        bits |= pattern_bits(5u, 0x42108421u, firsts[1], position);
        bits |= pattern_bits(7u, 0x10204081u, firsts[2], position);
        bits |= pattern_bits(11u, 0x00400801u, firsts[3], position);
        bits |= pattern_bits(13u, 0x04002001u, firsts[4], position);
        bits |= pattern_bits(17u, 0x00020001u, firsts[5], position);
        bits |= pattern_bits(19u, 0x00080001u, firsts[6], position);
        bits |= pattern_bits(23u, 0x00800001u, firsts[7], position);
        bits |= pattern_bits(29u, 0x20000001u, firsts[8], position);
        bits |= pattern_bits(31u, 0x80000001u, firsts[9], position);
        atomicAnd(&memory[line.start + position], ~bits);
    }
    return sum;
}

// A small prime has so many multiples that it takes a round of its own. In a later round each invocation has a prime.
fn cross_out(number: u32, lists_factors: bool, has_short_stride: bool, local: u32) {
    let line = lines[number];
    let first = digits_of_value(line.first.low, line.digit_bits);
    let stride = digits_of_value(line.stride.low, line.digit_bits);
    let rounds = line.shared_primes + (line.primes - line.shared_primes + WORKGROUP - 1u) / WORKGROUP;
    var sum = 0u;
    var round = 0u;
    if has_short_stride && !lists_factors {
        sum = cross_out_patterns(line, local) * u32(local == 0u);
        round = PATTERNED_PRIMES;
    }
    for (; round < rounds; round += 1u) {
        let is_shared = round < line.shared_primes;
        let rank = select(line.shared_primes + (round - line.shared_primes) * WORKGROUP + local, round, is_shared);
        let prime = sieving_primes[min(rank, line.primes - 1u)];
        let first_residue = residue(first, line.first.high, line.digit_bits, prime);
        let stride_residue = select(residue(stride, line.stride.high, line.digit_bits, prime), word_low(line.stride.low), has_short_stride);
        let multiples = multiples_of(prime, first_residue, stride_residue, has_short_stride);
        let has_multiples = rank < line.primes && multiples.first < line.length;
        let step = multiples.step * select(1u, WORKGROUP, is_shared);
        sum += select(0u, prime.value + prime.reciprocal, rank < line.primes && (!is_shared || local == 0u));
        var index = select(line.length, multiples.first + select(0u, local * multiples.step, is_shared), has_multiples);
        // Most primes have one multiple or none. With the test at its end, the loop then takes a single turn.
        loop {
            if index < line.length && lists_factors {
                note_factor(line, number, index, prime.value);
            } else if index < line.length {
                clear_bit(line.start, index);
            }
            index += step;
            if index >= line.length {
                break;
            }
        }
    }
    atomicAdd(&primes_sums[number], sum);
}

// `has_short_stride` promises a stride of 1 or 2. The whole workgroup calls it, and then waits at a barrier.
fn sieve_line(number: u32, lists_factors: bool, has_short_stride: bool, local: u32) {
    load_steps();
    cross_out(number, lists_factors, has_short_stride, local);
    store_steps();
}

// Returns whether the primes that the workgroup has read are those that the host has sent.
fn close_line(number: u32) -> bool {
    // A list may lack a factor.
    if atomicLoad(&node_counts[number]) > lines[number].nodes {
        lines[number].length = 0u;
    }
    return atomicLoad(&primes_sums[number]) == lines[number].primes_sum;
}

// Returns whether n passes the base 2, or else the further bases.
fn word_survivor_passes(n: Word, is_base_two: bool) -> bool {
    var passes: bool;
    if is_base_two {
        passes = word_passes_base_two(n);
    } else {
        passes = word_passes_bases(n, 1u);
    }
    return passes;
}

// Clears the bits of the values that fail the base 2, or else a further base. A line whose values are too large for a proof
// takes no further base. The whole workgroup calls it.
fn test_survivors(number: u32, is_base_two: bool, local: u32) {
    let line = lines[number];
    open_queue(IndexSet(line.start, select(0u, line.tested, is_base_two || line.survivor == PRIME), false), local);
    while queue.left > 0u && steps_taken <= steps_max {
        let index = take_index();
        load_steps();
        let passes = survivor_passes(double_add(line.first, double_times(line.stride, index)), is_base_two);
        store_steps();
        if !passes {
            clear_bit(line.start, index);
        }
    }
}

// Returns COMPOSITE, PRIME or UNTESTED.
fn sieved_primality(number: u32, offset: u32) -> u32 {
    let line = lines[number];
    let place = line.origin + line.direction * offset;
    // The line leaves out negative values.
    let has_bit = (place & line.halving) == 0u && (place >> line.halving) < line.length;
    let index = select(0u, place >> line.halving, has_bit);
    let survives = has_bit && ((bitmap_word(line.start, index >> 5u) >> (index & 31u)) & 1u) == 1u;
    return select(select(COMPOSITE, line.survivor, survives), UNTESTED, line.length == 0u);
}

// Prepares `listed_factor` for the value at `offset`.
fn open_factors(number: u32, offset: u32) {
    let line = lines[number];
    factor_node = bitmap_word(line.start, select(0u, line.origin + line.direction * offset, line.length > 0u));
}

// Like `smallest_factor`, for what is left of that value. The primes come in any order, but each as often as it divides.
fn listed_factor(number: u32, n: Word, previous: u32) -> Factor {
    let line = lines[number];
    if line.length == 0u {
        return smallest_factor(n, previous);
    }
    var is_open = (word_low(n) & 1u) == 1u;
    var factor = Factor(select(word(2u, 0u), n, is_open), select(word_shift_right(n, 1u), word(1u, 0u), is_open));
    while is_open && factor_node != 0u {
        let node = bitmap_word(line.start + line.length, factor_node - 1u);
        let prime = ((node >> NODE_BITS) << 1u) | 1u;
        let parts = word_divide_odd(n, word(prime, 0u), inverse_of_odd(prime));
        let divides = word_is_zero(parts.high);
        factor = Factor(select(n, word(prime, 0u), divides), select(word(1u, 0u), parts.quotient, divides));
        factor_node = select(node & ((1u << NODE_BITS) - 1u), factor_node, divides);
        let has_turn = take_turn(0u);
        is_open = has_turn && !divides;
    }
    return factor;
}

// Returns the distance from the value at `offset` to the next prime above or below it, or 0 if the line does not tell.
// The line is a tested one, whose argument grows by 1 from point to point. It reaches beyond the piece on that side.
fn sieved_gap(number: u32, offset: u32, is_upwards: bool) -> u32 {
    let line = lines[number];
    let is_known = line.halving == 1u && line.survivor == PRIME;
    let place = line.origin + offset;
    let index = select(0u, select(place - 1u, place + 2u, is_upwards) >> 1u, is_known);
    let last = select(0u, bitmap_words(line.length) - 1u, is_upwards);
    var position = index >> 5u;
    var bits = bitmap_word(line.start, position);
    bits &= select(0xffffffffu >> (31u - (index & 31u)), 0xffffffffu << (index & 31u), is_upwards);
    while is_known && bits == 0u && position != last {
        turns_taken += 1u;
        position = select(position - 1u, position + 1u, is_upwards);
        bits = bitmap_word(line.start, position);
    }
    let found = 2u * (32u * position + select(31u - countLeadingZeros(bits), countTrailingZeros(bits), is_upwards));
    return select(0u, select(place - found, found - place, is_upwards), is_known && bits != 0u);
}
