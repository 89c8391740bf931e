// Counts the prime factors of consecutive values below 2^42, for a line whose functions need no list of them.
//
// Each value has a *cell* of 16 bits. Every power of an odd prime p up to the square root that divides the value adds to it:
//
//     bits 0 to 5    floor(log2 p)
//     bits 6 to 10   1
//     bits 11 to 14  1 for the first power
//
// Let m be the odd part of the value, and L the first field. If these primes make up all of m, and m is not 1, then 4^L
// exceeds m, because 4^floor(log2 p) exceeds p. Otherwise they leave one prime above the square root, and 4^L is below m.

const CELL_FACTOR: u32 = 0x40u;
const CELL_PRIME: u32 = 0x800u;
// A line has fewer values, so a larger step need not be known.
const CELL_STEP_MAX: u32 = 0x2000u;
// No odd prime divides a value more often.
const CELL_POWERS_MAX: u32 = 26u;

struct FactorCounts {
    // With and without repetitions.
    all: u32,
    distinct: u32,
}

// The whole workgroup calls it, and then waits at a barrier.
fn open_counts(piece: Piece, number: u32, local: u32) {
    let line = read_line(piece, number);
    lines[number] = line;
    for (var index = local; 2u * index < line.length; index += WORKGROUP) {
        atomicStore(&memory[line.start + index], 0u);
    }
    if local == 0u {
        atomicStore(&primes_sums[number], 0u);
        atomicStore(&node_counts[number], 0u);
    }
}

// Returns the quotient and the remainder.
fn divided_by_prime(a: u32, prime: SievingPrime) -> vec2<u32> {
    let estimate = limb_multiply_high(a, prime.reciprocal);
    let rest = a - estimate * prime.value;
    return vec2<u32>(estimate + u32(rest >= prime.value), min(rest, rest - prime.value));
}

// Adds to the cells of the multiples of each power of `prime`. This invocation is `member` of `team` that share the prime.
fn count_powers(line: Line, prime: SievingPrime, member: u32, team: u32) {
    let low_bits = 2u * line.digit_bits;
    // The first multiple of the current power has the index `index`. Its cofactor is `high * 2^low_bits + low`.
    var high = word_low(word_shift_right(line.first.low, low_bits));
    var low = word_low(line.first.low) & ((1u << low_bits) - 1u);
    var index = 0u;
    var step = 1u;
    var addend = CELL_PRIME + CELL_FACTOR + firstLeadingBit(prime.value);
    for (var power = 0u; power < CELL_POWERS_MAX; power += 1u) {
        let upper = divided_by_prime(high, prime);
        var rest = upper.y;
        if low_bits == 0u {
            high = upper.x + u32(rest != 0u);
        } else {
            let lower = divided_by_prime((rest << low_bits) + low, prime);
            rest = lower.y;
            high = upper.x;
            low = lower.x + u32(rest != 0u);
        }
        index += step * min(select(prime.value - rest, 0u, rest == 0u), CELL_STEP_MAX);
        if index >= line.length {
            break;
        }
        step = clamp(step * min(prime.value, CELL_STEP_MAX), 1u, CELL_STEP_MAX);
        let stride = team * step;
        for (var multiple = index + member * step; multiple < line.length; multiple += stride) {
            atomicAdd(&memory[line.start + (multiple >> 1u)], addend << ((multiple & 1u) << 4u));
        }
        addend &= ~CELL_PRIME;
    }
}

// The whole workgroup calls it, and then waits at a barrier.
fn count_factors(number: u32, local: u32) {
    let line = lines[number];
    var sum = 0u;
    for (var rank = 0u; rank < line.shared_primes; rank += 1u) {
        let prime = sieving_primes[rank];
        count_powers(line, prime, local, WORKGROUP);
        sum += prime.value + prime.reciprocal;
    }
    sum *= u32(local == 0u);
    for (var rank = line.shared_primes + local; rank < line.primes; rank += WORKGROUP) {
        let prime = sieving_primes[rank];
        count_powers(line, prime, 0u, 1u);
        sum += prime.value + prime.reciprocal;
    }
    atomicAdd(&primes_sums[number], sum);
    // An invocation takes about one step for each prime and each value of the line.
    load_steps();
    steps_taken += line.primes + line.length;
    store_steps();
}

fn has_counts(number: u32) -> u32 {
    return u32(lines[number].length > 0u);
}

// Returns the counts of the value at `offset`. It has the factor 2 `twos` times, and its odd part has `odd_bits` bits.
fn counted_factors(number: u32, offset: u32, twos: u32, odd_bits: u32) -> FactorCounts {
    let index = lines[number].origin + offset;
    let cell = bitmap_word(lines[number].start, index >> 1u) >> ((index & 1u) << 4u);
    let large = u32(max(2u * (cell & 63u), 1u) < odd_bits);
    return FactorCounts(((cell >> 6u) & 31u) + large + twos, ((cell >> 11u) & 15u) + large + min(twos, 1u));
}
