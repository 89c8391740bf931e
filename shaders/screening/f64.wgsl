// Defines the floats of a screening kernel as those of 64 bits. Must be included first.
//
// Their bits pass through integers of 64 bits.
enable wgpu_f64;

alias Floats = vec4<f64>;
const LIMBS: u32 = 2u;

fn to_bits(a: Floats) -> Bits {
    let bits = bitcast<vec4<u64>>(a);
    return Bits(vec4<u32>(bits), vec4<u32>(bits >> vec4<u32>(32u)));
}

fn from_bits(bits: Bits) -> Floats {
    return bitcast<Floats>(vec4<u64>(bits.low) | (vec4<u64>(bits.high) << vec4<u32>(32u)));
}

// Returns floats with any sign and fraction, and a magnitude from 1/8 to 2.
fn random_floats(random: vec4<u32>) -> Floats {
    return from_bits(Bits(random * 0x9e3779b9u, (random & vec4<u32>(0x803fffffu)) | vec4<u32>(0x3fc00000u)));
}

// Uses the units for special functions.
fn special(a: Floats, b: Floats) -> Floats {
    return a / b;
}
