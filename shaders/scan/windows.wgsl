// Answers the calls whose arguments are small, or stay near a line. The module `scan::windows` of crates/engines/gpu
// chooses them. Each function checks where its argument lies, and says so if it does not know the answer.
//
// A *window* is a tested line of `sieve.wgsl` that has consecutive odd numbers. The *table* has the next prime of each number
// below TABLE_END. It follows the sieving primes in their buffer, from the index TABLE_START on.

// No offset has this value.
const OUTSIDE: u32 = 0xffffffffu;

var<workgroup> table_sum: atomic<u32>;

// The whole workgroup calls it, and then waits at a barrier.
fn open_table(local: u32) {
    if local == 0u {
        atomicStore(&table_sum, 0u);
    }
}

// The whole workgroup calls it, and then waits at a barrier.
fn sum_table(local: u32) {
    var sum = 0u;
    for (var index = local; index <= TABLE_END / 2u; index += WORKGROUP) {
        sum += sieving_primes[TABLE_START + index].value * (2u * index + 1u);
    }
    atomicAdd(&table_sum, sum);
}

// Returns whether the table that the workgroup has read is the one that the host has sent.
fn close_table() -> bool {
    return atomicLoad(&table_sum) == TABLE_SUM;
}

// Returns the least prime above an n below TABLE_END. It exceeds n whatever the table holds, so that loops end.
fn tabled_next_prime(n: u32) -> u32 {
    let odd_prime = sieving_primes[TABLE_START + ((min(n, TABLE_END) + 1u) >> 1u)].value;
    return select(max(odd_prime, n + 1u), 2u, n < 2u);
}

fn is_tabled(n: Word) -> bool {
    return word_high(n) == 0u && word_low(n) < TABLE_END;
}

// Returns COMPOSITE, PRIME or UNTESTED.
fn tabled_primality(n: Word) -> u32 {
    let is_prime = tabled_next_prime(max(word_low(n), 1u) - 1u) == word_low(n);
    return select(UNTESTED, select(COMPOSITE, PRIME, is_prime), is_tabled(n));
}

// Returns the distance to the next prime, or 0 if the table does not tell.
fn tabled_gap(n: Word) -> u32 {
    return select(0u, tabled_next_prime(word_low(n)) - word_low(n), is_tabled(n));
}

// Returns the distance of n from the first number of a window, or OUTSIDE unless n lies between its ends.
fn window_place(number: u32, n: Word) -> u32 {
    let place = word_subtract(n, lines[number].first.low);
    let is_inside = word_high(place) == 0u && word_low(place) > 0u && (word_low(place) >> 1u) + 1u < lines[number].length;
    return select(OUTSIDE, word_low(place), is_inside);
}

// Returns whether the number at a place within a window is prime.
fn is_prime_at(number: u32, place: u32) -> bool {
    return ((bitmap_word(lines[number].start, place >> 6u) >> ((place >> 1u) & 31u)) & ~place & 1u) == 1u;
}

// Returns COMPOSITE, PRIME or UNTESTED.
fn window_primality(number: u32, n: Word) -> u32 {
    let place = window_place(number, n);
    let is_inside = place != OUTSIDE;
    return select(UNTESTED, select(COMPOSITE, PRIME, is_prime_at(number, select(0u, place, is_inside))), is_inside);
}

// Like `sieved_gap`, for the number n.
fn window_gap(number: u32, n: Word, is_upwards: bool) -> u32 {
    let place = window_place(number, n);
    var gap = 0u;
    if place != OUTSIDE {
        gap = sieved_gap(number, place - lines[number].origin, is_upwards);
    }
    return gap;
}

// Returns the distance from `latest` to a later prime, or 0 if the table does not tell. It passes over each prime p for which
// the window shows `base + factor*p` to be composite. The factor is in two's complement.
fn candidate_gap(number: u32, latest: Word, base: Word, factor: u32) -> u32 {
    let start = window_place(number, base);
    // If the partners of all odd primes are even, a short loop would only lose by passing over them.
    let may_pass = is_tabled(latest) && start != OUTSIDE && ((start + factor) & 1u) == 0u;
    let length = select(0u, lines[number].length, may_pass);
    var prime = tabled_next_prime(word_low(latest));
    var place = start + factor * prime;
    while prime < TABLE_END && (place >> 1u) < length && !is_prime_at(number, place) {
        turns_taken += 1u;
        prime = max(sieving_primes[TABLE_START + ((prime + 1u) >> 1u)].value, prime + 1u);
        place = start + factor * prime;
    }
    return select(0u, prime - word_low(latest), is_tabled(latest));
}
