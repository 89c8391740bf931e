// Evaluates the body of `for n in A..=B: …` at every n of a dispatch. The body is compiled to code
// for an accumulator and a stack.
//
// Values are integers of 64 * WORDS bits. If a value overflows or an operand is out of this kernel's bounds,
// that n is deferred to the CPU. A deferred n adds nothing to the sum. Each workgroup counts its deferred
// values and lists the first few. The contributions of the other values are summed modulo 2^128, so the sum
// does not depend on the order of invocations.
//
// The module `range_check` of crates/compute has the CPU reference and the definitions.
//!include shared/word64.wgsl
//!include shared/montgomery.wgsl
//!include shared/integer.wgsl
//!include shared/integer_division.wgsl
//!include shared/receipt.wgsl

// Whether the code divides by a non-constant or uses gcd, powmod or is_prime. These cost registers and
// compile time.
override NUMBER_THEORY: bool = true;
// The number of stack entries that the code may use, up to STACK_MAX. Unused entries cost no registers.
override STACK: u32 = 8u;

const STACK_MAX: u32 = 8u;
const WORKGROUP: u32 = 64u;
const LISTED: u32 = 10u;
// A jump target beyond the end of any code, for a value that is deferred to the CPU.
const DEFERRED: u32 = 0xffffffffu;

const LOAD: u32 = 0u;
const ADD: u32 = 1u;
const SUBTRACT: u32 = 2u;
const MULTIPLY: u32 = 3u;
const DIVIDE: u32 = 4u;
const FLOOR_DIVIDE: u32 = 5u;
const MODULO: u32 = 6u;
const POWER: u32 = 7u;
const GCD: u32 = 8u;
const DIVIDE_BY: u32 = 9u;
const FLOOR_DIVIDE_BY: u32 = 10u;
const MODULO_BY: u32 = 11u;
const POWER_MODULO_BY: u32 = 12u;
const POWER_MODULO: u32 = 13u;
const NEGATE: u32 = 14u;
const ABSOLUTE: u32 = 15u;
const SIDE: u32 = 16u;
const COMPARE: u32 = 17u;
const IS_PRIME: u32 = 18u;
const NOT: u32 = 19u;
const AND: u32 = 20u;
const OR: u32 = 21u;
const SKIP_IF_FALSE: u32 = 22u;
const SKIP_IF_TRUE: u32 = 23u;

const FROM_STACK: u32 = 0u;
const FROM_CONSTANTS: u32 = 1u;
const FROM_VARIABLE: u32 = 2u;

struct Work {
    // The first n, 128 bits in two's complement.
    first: vec4<u32>,
    // The number of values in this dispatch.
    values: u32,
    values_per_invocation: u32,
    // The number of instructions at the start of `code`. Constants and divisors of 8 words each follow.
    instructions: u32,
    unused: u32,
    // An instruction is (operation | source << 8 | keep << 16, argument).
    code: array<u32>,
}

struct Output {
    sum: vec4<u32>,
    // The offset in the dispatch of the first false n, or all ones if there is none.
    first_false: u32,
    // The number of values deferred to the CPU.
    deferred: u32,
    // The offsets of the first few deferred values, in arrival order.
    listed: array<u32, LISTED>,
}

@group(0) @binding(0) var<storage, read> work: Work;
// One result per workgroup.
@group(0) @binding(1) var<storage, read_write> outputs: array<Output>;

var<workgroup> sums: array<vec4<u32>, WORKGROUP>;
// All ones minus the offset of the first false n, so that zero means none.
var<workgroup> first_false_complement: atomic<u32>;
var<workgroup> deferred_count: atomic<u32>;
var<workgroup> deferred_offsets: array<u32, LISTED>;

// Only constants index the stack, so that it stays in registers. Entry 0 is the top.
var<private> stack: array<Integer, STACK_MAX>;

// The result for one n.
struct Answer {
    // The checksum state.
    hash: Word,
    is_true: bool,
    is_evaluated: bool,
}

fn swap_halves(a: Word) -> Word {
    return word(word_high(a), word_low(a));
}

// The finalizer of SplitMix64.
fn mix64(a: Word) -> Word {
    var state = a ^ word_shift_right(a, 30u);
    state = word_multiply_low(state, word(0x1ce4e5b9u, 0xbf58476du));
    state = state ^ word_shift_right(state, 27u);
    state = word_multiply_low(state, word(0x133111ebu, 0x94d049bbu));
    return state ^ word_shift_right(state, 31u);
}

// Returns the checksum state after absorbing a 128-bit value.
fn absorb(hash: Word, low: Word, high: Word) -> Word {
    let golden = word(0x7f4a7c15u, 0x9e3779b9u);
    return word_add(mix64(hash ^ low ^ swap_halves(word_multiply_low(high, golden))), golden);
}

// Absorbs a side modulo 2^128.
fn absorb_side(hash: Word, a: Integer) -> Word {
    var high = select(word(0u, 0u), word(0xffffffffu, 0xffffffffu), integer_is_negative(a));
    if WORDS > 1u {
        high = a.w1;
    }
    return absorb(hash, a.w0, high);
}

fn code_word(offset: u32) -> Word {
    return word(work.code[offset], work.code[offset + 1u]);
}

fn constant_at(index: u32) -> Integer {
    let offset = 2u * work.instructions + 8u * index;
    var constant = integer_of_word(code_word(offset));
    if WORDS > 1u {
        constant.w1 = code_word(offset + 2u);
    }
    if WORDS > 2u {
        constant.w2 = code_word(offset + 4u);
        constant.w3 = code_word(offset + 6u);
    }
    return constant;
}

// A divisor is stored as its normalized value, its reciprocal and its shift.
fn divisor_at(index: u32) -> Divisor {
    let offset = 2u * work.instructions + 8u * index;
    return Divisor(code_word(offset), code_word(offset + 2u), work.code[offset + 4u]);
}

fn sign_extend(n: Double) -> Integer {
    var extended = integer_of_word(n.low);
    if WORDS > 1u {
        extended.w1 = n.high;
    }
    if WORDS > 2u {
        let fill = select(word(0u, 0u), word(0xffffffffu, 0xffffffffu), (word_high(n.high) >> 31u) == 1u);
        extended.w2 = fill;
        extended.w3 = fill;
    }
    return extended;
}

fn push(a: Integer) {
    if STACK > 7u { stack[7] = stack[6]; }
    if STACK > 6u { stack[6] = stack[5]; }
    if STACK > 5u { stack[5] = stack[4]; }
    if STACK > 4u { stack[4] = stack[3]; }
    if STACK > 3u { stack[3] = stack[2]; }
    if STACK > 2u { stack[2] = stack[1]; }
    if STACK > 1u { stack[1] = stack[0]; }
    stack[0] = a;
}

fn pop() -> Integer {
    let top = stack[0];
    if STACK > 1u { stack[0] = stack[1]; }
    if STACK > 2u { stack[1] = stack[2]; }
    if STACK > 3u { stack[2] = stack[3]; }
    if STACK > 4u { stack[3] = stack[4]; }
    if STACK > 5u { stack[4] = stack[5]; }
    if STACK > 6u { stack[5] = stack[6]; }
    if STACK > 7u { stack[6] = stack[7]; }
    return top;
}

// Runs an instruction that divides: a quotient, a remainder with the sign of the divisor, or a modular power.
// They share one copy of the division. `right` is the divisor, unless `argument` names a constant one.
fn divide(operation: u32, argument: u32, left: Integer, right: Integer, power: Integer) -> Checked {
    var divisor: Divisor;
    var divisor_is_negative = false;
    var exponent: Word;
    var exact = true;
    if !NUMBER_THEORY || (operation >= DIVIDE_BY && operation <= POWER_MODULO_BY) {
        divisor = divisor_at(argument);
        exponent = word(work.code[2u * work.instructions + 8u * argument + 5u], 0u);
    } else {
        let magnitude = integer_magnitude(right);
        divisor_is_negative = integer_is_negative(right);
        exponent = power.w0;
        exact = integer_is_word(magnitude) && !word_is_zero(magnitude.w0);
        if operation == POWER_MODULO {
            // The modulus must be from 1 to 2^63 - 1, and the exponent from 0 to 2^64 - 1.
            let modulus_fits = !divisor_is_negative && word_high(magnitude.w0) < 0x80000000u;
            exact = exact && modulus_fits && integer_is_word(power) && !integer_is_negative(power);
        }
        divisor = divisor_of(select(word(1u, 0u), magnitude.w0, exact));
    }
    let parts = integer_floor_divide(left, divisor, divisor_is_negative);
    switch operation {
        case POWER_MODULO, POWER_MODULO_BY: {
            return Checked(integer_of_word(power_modulo(parts.remainder, exponent, divisor)), exact);
        }
        case MODULO, MODULO_BY: {
            let remainder = integer_signed(integer_of_word(parts.remainder), divisor_is_negative);
            return Checked(remainder.value, exact && remainder.exact);
        }
        default: {
            let rounds = operation == FLOOR_DIVIDE || operation == FLOOR_DIVIDE_BY;
            exact = exact && parts.quotient.exact && (rounds || word_is_zero(parts.remainder));
            return Checked(parts.quotient.value, exact);
        }
    }
}

// Runs an instruction that yields an integer. `power` is the exponent of powmod.
fn arithmetic(operation: u32, argument: u32, left: Integer, right: Integer, power: Integer) -> Checked {
    switch operation {
        case LOAD: {
            return Checked(right, true);
        }
        case ADD: {
            return integer_add(left, right);
        }
        case SUBTRACT: {
            return integer_subtract(left, right);
        }
        case MULTIPLY: {
            return integer_multiply(left, right);
        }
        case POWER: {
            let is_short = integer_is_word(right) && word_high(right.w0) == 0u;
            let raised = integer_power(left, word_low(right.w0));
            return Checked(raised.value, raised.exact && is_short);
        }
        case NEGATE, ABSOLUTE: {
            let is_negative = integer_is_negative(left);
            let value = integer_negate_if(left, operation == NEGATE || is_negative);
            // Only the minimum value stays negative.
            return Checked(value, !(is_negative && integer_is_negative(value)));
        }
        case GCD: {
            if NUMBER_THEORY {
                return integer_signed(magnitude_gcd(integer_magnitude(left), integer_magnitude(right)), false);
            }
            return Checked(left, false);
        }
        default: {
            return divide(operation, argument, left, right, power);
        }
    }
}

// Bits 0, 1 and 2 of `accepted` accept less, equal and greater.
fn compare(left: Integer, right: Integer, accepted: u32) -> u32 {
    let order = select(select(2u, 0u, integer_less(left, right)), 1u, integer_equal(left, right));
    return (accepted >> order) & 1u;
}

// Runs the code for the n at `offset`. The host guarantees that the stack never overflows or underflows,
// and that jumps go forwards and skip as many pushes as pops.
//
// All invocations step through every instruction together, and one that has jumped idles until its target. The
// instruction is therefore the same in a whole wave, which decodes it once and takes one branch.
fn answer_at(offset: u32) -> Answer {
    let n = sum_of(from_words(work.first), Double(word(offset, 0u), word(0u, 0u)));
    var hash = absorb(word(0u, 0u), n.low, n.high);
    var accumulator = integer_zero();
    // A stack of booleans, with the top in bit 0.
    var truths = 0u;
    // The index at which this invocation runs instructions again.
    var resume = 0u;
    for (var index = 0u; max(index, resume) < work.instructions; index += 1u) {
        let instruction = work.code[2u * index];
        let argument = work.code[2u * index + 1u];
        let operation = instruction & 0xffu;
        let source = (instruction >> 8u) & 0xffu;
        if ((instruction >> 16u) & 1u) == 1u {
            push(accumulator);
        }
        var left = accumulator;
        var right = accumulator;
        var power = integer_zero();
        if NUMBER_THEORY && operation == POWER_MODULO {
            power = pop();
        }
        if source == FROM_CONSTANTS {
            right = constant_at(argument);
        } else if source == FROM_VARIABLE {
            right = sign_extend(n);
        } else if operation <= GCD || operation == COMPARE || operation == POWER_MODULO {
            left = pop();
        }
        if index >= resume {
            switch operation {
                case SIDE: {
                    hash = absorb_side(hash, left);
                }
                case COMPARE: {
                    truths = (truths << 1u) | compare(left, right, argument);
                }
                case IS_PRIME: {
                    let is_positive = !integer_is_negative(left);
                    resume = select(resume, DEFERRED, is_positive && !integer_is_word(left));
                    if NUMBER_THEORY {
                        let bit = u32(word_is_prime(select(word(0u, 0u), left.w0, is_positive)));
                        hash = absorb(hash, word(bit, 0u), word(0u, 0u));
                        truths = (truths << 1u) | bit;
                    }
                }
                case NOT: {
                    truths ^= 1u;
                }
                case AND: {
                    truths = (truths >> 1u) & (truths | 0xfffffffeu);
                }
                case OR: {
                    truths = (truths >> 1u) | (truths & 1u);
                }
                case SKIP_IF_FALSE: {
                    resume = select(resume, argument, (truths & 1u) == 0u);
                }
                case SKIP_IF_TRUE: {
                    resume = select(resume, argument, (truths & 1u) == 1u);
                }
                default: {
                    let result = arithmetic(operation, argument, left, right, power);
                    accumulator = result.value;
                    resume = select(DEFERRED, resume, result.exact);
                }
            }
        }
    }
    return Answer(hash, (truths & 1u) == 1u, resume != DEFERRED);
}

// Adds modulo 2^128.
fn sum_of(a: Double, b: Double) -> Double {
    let low = word_add_carry(a.low, b.low, false);
    return Double(low.value, word_add_carry(a.high, b.high, low.carry).value);
}

fn to_words(a: Double) -> vec4<u32> {
    return vec4<u32>(word_low(a.low), word_high(a.low), word_low(a.high), word_high(a.high));
}

fn from_words(a: vec4<u32>) -> Double {
    return Double(word(a.x, a.y), word(a.z, a.w));
}

@compute @workgroup_size(WORKGROUP)
fn main(@builtin(local_invocation_index) local: u32, @builtin(workgroup_id) group: vec3<u32>) {
    if local == 0u {
        atomicStore(&first_false_complement, 0u);
        atomicStore(&deferred_count, 0u);
    }
    for (var offset = local; offset < LISTED; offset += WORKGROUP) {
        deferred_offsets[offset] = 0u;
    }
    workgroupBarrier();
    // The host guarantees that the offsets of all invocations fit in 32 bits.
    let first = group.x * WORKGROUP * work.values_per_invocation + local;
    var sum = Double(word(0u, 0u), word(0u, 0u));
    for (var iteration = 0u; iteration < work.values_per_invocation; iteration += 1u) {
        let offset = first + iteration * WORKGROUP;
        if offset >= work.values {
            break;
        }
        let answer = answer_at(offset);
        if answer.is_evaluated {
            let other = answer.hash ^ word(0x1ce4e5b9u, 0xbf58476du);
            sum = sum_of(sum, word_multiply_wide(answer.hash, other));
            if !answer.is_true {
                atomicMax(&first_false_complement, 0xffffffffu - offset);
            }
        } else {
            let count = atomicAdd(&deferred_count, 1u);
            if count < LISTED {
                deferred_offsets[count] = offset;
            }
        }
    }
    sums[local] = to_words(sum);
    workgroupBarrier();
    for (var half = WORKGROUP / 2u; half > 0u; half /= 2u) {
        if local < half {
            sums[local] = to_words(sum_of(from_words(sums[local]), from_words(sums[local + half])));
        }
        workgroupBarrier();
    }
    if local == 0u {
        let first_false = 0xffffffffu - atomicLoad(&first_false_complement);
        outputs[group.x] = Output(sums[0], first_false, atomicLoad(&deferred_count), deferred_offsets);
    }
    sign_receipt(group.x, local);
}
