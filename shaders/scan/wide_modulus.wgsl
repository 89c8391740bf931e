// Computes modulo a number of N limbs, whose highest bit is clear. The module `scan::generate::wide` of crates/engines/gpu
// writes this file once for each N, and adds `Limbs_N`, `BITS_N`, `TOP_LIMB_N` and the operations that go limb by limb.
//
// An odd modulus takes Montgomery arithmetic with R = 2^BITS_N. Only the first factor of a product must be below the modulus,
// so a square and a product with a short base are one product. An even modulus also takes the same steps modulo R.
//
// Every loop ends after a turn for each bit, whatever its operands are.

struct Modulus_N {
    value: Limbs_N,
    // -1 / value modulo 2^32.
    inverse: u32,
    // The Montgomery form of 1.
    one: Limbs_N,
}

// `a` must be below twice the modulus.
fn reduced_N(a: Limbs_N, modulus: Limbs_N) -> Limbs_N {
    let difference = subtract_N(a, modulus);
    return select_N(difference, a, difference[TOP_LIMB_N] >= 0x80000000u);
}

fn sum_N(a: Limbs_N, b: Limbs_N, modulus: Modulus_N) -> Limbs_N {
    return reduced_N(add_N(a, b), modulus.value);
}

fn product_N(a: Limbs_N, b: Limbs_N, modulus: Modulus_N) -> Limbs_N {
    return reduced_N(montgomery_N(a, b, modulus.value, modulus.inverse), modulus.value);
}

// `value` must be odd.
fn modulus_N(value: Limbs_N) -> Modulus_N {
    let top = max(bits_N(value), 1u) - 1u;
    var one = reduced_N(power_of_two_N(top), value);
    for (var position = top; position < BITS_N; position += 1u) {
        turns_taken += 1u;
        one = reduced_N(add_N(one, one), value);
    }
    return Modulus_N(value, 0u - inverse_of_odd(value[0]), one);
}

fn odd_modulus_N(value: Limbs_N) -> Modulus_N {
    var odd = value;
    for (var twos = trailing_zeros_N(value); twos > 0u; twos -= 1u) {
        turns_taken += 1u;
        odd = halved_N(odd);
    }
    return modulus_N(odd);
}

// Returns the residue modulo `odd` times 2^twos that has this Montgomery form, and the low bits of `wrapped`. Adding `odd`
// times 2^position flips that bit, and no lower one.
fn joined_N(form: Limbs_N, wrapped: Limbs_N, odd: Modulus_N, twos: u32) -> Limbs_N {
    var joined = product_N(form, power_of_two_N(0u), odd);
    var multiple = odd.value;
    for (var position = 0u; position < twos; position += 1u) {
        turns_taken += 1u;
        joined = select_N(joined, add_N(joined, multiple), bit_N(joined, position) != bit_N(wrapped, position));
        multiple = add_N(multiple, multiple);
    }
    return joined;
}

// Returns whether n is odd, and passes the strong tests to the primes with the ranks from `first` to before `end`. It must exceed
// these primes, and its product with each must fit.
fn passes_bases_N(n: Limbs_N, first: u32, end: u32) -> bool {
    var bases = array<u32, 13>(2u, 3u, 5u, 7u, 11u, 13u, 17u, 19u, 23u, 29u, 31u, 37u, 41u);
    let modulus = modulus_N(n);
    let minus_one = subtract_N(n, modulus.one);
    let twos = trailing_zeros_N(subtract_N(n, power_of_two_N(0u)));
    var passes = (n[0] & 1u) == 1u;
    for (var rank = first; rank < end && passes; rank += 1u) {
        let base = bases[rank];
        var power = modulus.one;
        var is_witness = true;
        // Raise the base to the odd part of n - 1, then check each further square.
        for (var position = bits_N(n) - 1u; position > 0u && is_witness; position -= 1u) {
            turns_taken += 1u;
            power = product_N(power, scaled_N(power, select(1u, base, bit_N(n, position))), modulus);
            is_witness = !(position <= twos && equal_N(power, minus_one)) && !(position == twos && equal_N(power, modulus.one));
        }
        passes = !is_witness;
    }
    return passes;
}

// The product of the base and the modulus must fit. 0^0 is 1 modulo the modulus.
fn short_power_modulo_N(base: u32, exponent: Limbs_9, modulus: Limbs_N) -> Limbs_N {
    let twos = trailing_zeros_N(modulus);
    let odd = odd_modulus_N(modulus);
    var power = odd.one;
    var wrapped = power_of_two_N(0u);
    for (var position = bits_9(exponent); position > 0u; position -= 1u) {
        turns_taken += 1u;
        let factor = select(1u, base, bit_9(exponent, position - 1u));
        power = product_N(power, scaled_N(power, factor), odd);
        if twos > 0u {
            wrapped = multiply_N(wrapped, scaled_N(wrapped, factor));
        }
    }
    return joined_N(power, wrapped, odd, twos);
}

// Like `short_power_modulo_N`, for any base.
fn power_modulo_N(base: Limbs_9, exponent: Limbs_9, modulus: Limbs_N) -> Limbs_N {
    let twos = trailing_zeros_N(modulus);
    let odd = odd_modulus_N(modulus);
    var form = Limbs_N();
    for (var position = bits_9(base); position > 0u; position -= 1u) {
        turns_taken += 1u;
        form = sum_N(sum_N(form, form, odd), select_N(Limbs_N(), odd.one, bit_9(base, position - 1u)), odd);
    }
    var power = odd.one;
    var wrapped = power_of_two_N(0u);
    // Each bit takes a turn for the square, and one for the base if it is set.
    var position = bits_9(exponent);
    var takes_base = false;
    while position > 0u {
        turns_taken += 1u;
        power = product_N(power, select_N(power, form, takes_base), odd);
        if twos > 0u {
            wrapped = multiply_N(wrapped, select_N(wrapped, low_limbs_N(base), takes_base));
        }
        takes_base = !takes_base && bit_9(exponent, position - 1u);
        position -= u32(!takes_base);
    }
    return joined_N(power, wrapped, odd, twos);
}

// Doubles the index for each bit of n, by F(2k - 1) = F(k)^2 + F(k - 1)^2 and F(2k) = F(k)^2 + 2 (F(k)^2 - F(k - 1)^2 + (-1)^k).
fn fibonacci_modulo_N(n: Limbs_9, modulus: Limbs_N) -> Limbs_N {
    let twos = trailing_zeros_N(modulus);
    let odd = odd_modulus_N(modulus);
    let one = power_of_two_N(0u);
    var current = Limbs_N();
    var previous = odd.one;
    var wrapped = Limbs_N();
    var wrapped_previous = one;
    var was_odd = false;
    for (var position = bits_9(n); position > 0u; position -= 1u) {
        turns_taken += 1u;
        let is_odd = bit_9(n, position - 1u);
        let square = product_N(current, current, odd);
        let previous_square = product_N(previous, previous, odd);
        let unit = select_N(odd.one, subtract_N(odd.value, odd.one), was_odd);
        let excess = sum_N(sum_N(square, subtract_N(odd.value, previous_square), odd), unit, odd);
        let even = sum_N(sum_N(square, excess, odd), excess, odd);
        let below = sum_N(square, previous_square, odd);
        current = select_N(even, sum_N(even, below, odd), is_odd);
        previous = select_N(below, even, is_odd);
        if twos > 0u {
            let low_square = multiply_N(wrapped, wrapped);
            let low_previous_square = multiply_N(wrapped_previous, wrapped_previous);
            let low_excess = add_N(subtract_N(low_square, low_previous_square), select_N(one, subtract_N(Limbs_N(), one), was_odd));
            let low_even = add_N(add_N(low_square, low_excess), low_excess);
            let low_below = add_N(low_square, low_previous_square);
            wrapped = select_N(low_even, add_N(low_even, low_below), is_odd);
            wrapped_previous = select_N(low_below, low_even, is_odd);
        }
        was_odd = is_odd;
    }
    return joined_N(current, wrapped, odd, twos);
}
