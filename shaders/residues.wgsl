// Evaluates integer expressions modulo many odd numbers. Each invocation evaluates one postfix expression for one
// modulus, in Montgomery form. Adjacent invocations evaluate the same expression.
//
// The CPU reference is `residues::residues` in crates/engines/arithmetic.
//!include shared/word64.wgsl
//!include shared/montgomery.wgsl
//!include shared/modulus.wgsl
//!include shared/receipt.wgsl

// The stack capacity. The host evaluates deeper expressions on the CPU.
const DEPTH_MAX: u32 = 32u;
const SHALLOW_DEPTH_MAX: u32 = 4u;
// Whether any expression is deeper than SHALLOW_DEPTH_MAX. The full stack takes most of the kernel's registers.
override DEEP: bool = true;

const CONSTANT: u32 = 0u;
const ADD: u32 = 1u;
const SUBTRACT: u32 = 2u;
const MULTIPLY: u32 = 3u;
const NEGATE: u32 = 4u;
const POWER: u32 = 5u;

struct Batch {
    expressions: u32,
    moduli: u32,
    // The offsets of these sections in `pairs`. The moduli start at 0.
    expressions_at: u32,
    steps_at: u32,
    words_at: u32,
    unused: u32,
    // Four sections:
    // - For each modulus m: m, its inverse, and R^2 mod m.
    // - For each expression: its range of steps, with an exclusive end.
    // - For each step: its opcode and 1 if its constant is negative, then its range of words, with an
    //   exclusive end.
    // - The words of the constants and exponents, most significant first.
    pairs: array<vec2<u32>>,
}

@group(0) @binding(0) var<storage, read> batch: Batch;
// Indexed by expression, then by modulus.
@group(0) @binding(1) var<storage, read_write> residues: array<vec2<u32>>;

// A pipeline uses only one of them.
var<private> deep_stack: array<Word, DEPTH_MAX>;
var<private> shallow_stack: array<Word, SHALLOW_DEPTH_MAX>;

fn store(index: u32, a: Word) {
    if DEEP {
        deep_stack[index % DEPTH_MAX] = a;
    } else {
        shallow_stack[index % SHALLOW_DEPTH_MAX] = a;
    }
}

fn load(index: u32) -> Word {
    if DEEP {
        return deep_stack[index % DEPTH_MAX];
    }
    return shallow_stack[index % SHALLOW_DEPTH_MAX];
}

// Horner's rule: v = v * R + word for each word. A Montgomery product with R^2 mod m multiplies by R.
fn constant(words: vec2<u32>, m: Modulus) -> Word {
    var form = word(0u, 0u);
    for (var index = words.x; index < words.y; index += 1u) {
        let next = to_montgomery(from_pair(batch.pairs[batch.words_at + index]), m);
        form = add_modulo(to_montgomery(form, m), next, m);
    }
    return form;
}

// Square and multiply, from the highest bit.
fn power(base: Word, words: vec2<u32>, m: Modulus) -> Word {
    var result = montgomery_one(m);
    for (var index = words.x; index < words.y; index += 1u) {
        let pair = batch.pairs[batch.words_at + index];
        // The leading zeros of the first word would only square 1.
        for (var bit = select(64u, word_bits(from_pair(pair)), index == words.x); bit > 0u; bit -= 1u) {
            let limb = select(pair.x, pair.y, bit > 32u);
            result = product_modulo(result, result, m);
            if ((limb >> ((bit - 1u) & 31u)) & 1u) == 1u {
                result = product_modulo(result, base, m);
            }
        }
    }
    return result;
}

fn compute_residue(invocation: u32) {
    let offset = (invocation % batch.moduli) * 3u;
    let m = Modulus(
        from_pair(batch.pairs[offset]),
        batch.pairs[offset + 1u].x,
        from_pair(batch.pairs[offset + 2u]),
    );
    let steps = batch.pairs[batch.expressions_at + invocation / batch.moduli];
    // The number of stack values below the top one, which is held in `top`.
    var below = 0u;
    var top = word(0u, 0u);
    for (var index = steps.x; index < steps.y; index += 1u) {
        let step = batch.pairs[batch.steps_at + 2u * index];
        let words = batch.pairs[batch.steps_at + 2u * index + 1u];
        switch step.x {
            case CONSTANT: {
                store(below, top);
                below += 1u;
                top = constant(words, m);
                if step.y == 1u {
                    top = subtract_modulo(word(0u, 0u), top, m);
                }
            }
            case NEGATE: {
                top = subtract_modulo(word(0u, 0u), top, m);
            }
            case POWER: {
                top = power(top, words, m);
            }
            default: {
                // A validated expression never pops an empty stack.
                below = max(below, 1u) - 1u;
                let left = load(below);
                if step.x == ADD {
                    top = add_modulo(left, top, m);
                } else if step.x == SUBTRACT {
                    top = subtract_modulo(left, top, m);
                } else {
                    top = product_modulo(left, top, m);
                }
            }
        }
    }
    residues[invocation] = to_pair(from_montgomery(top, m));
}

@compute @workgroup_size(64)
fn main(
    @builtin(global_invocation_id) global: vec3<u32>,
    @builtin(local_invocation_index) local: u32,
    @builtin(workgroup_id) group: vec3<u32>,
) {
    if global.x < arrayLength(&residues) {
        compute_residue(global.x);
    }
    sign_receipt(group.x, local);
}
