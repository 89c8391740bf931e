// Writes sums of one or two operands, each of which may be cut, shifted and negated, in that order. Result y has the
// operands 2y and 2y + 1.
//
// For each operand, `work.arguments` has the word and the bit that move to bit 0, and the word and the bit at which it
// is cut. The first two words of `work.pairs[y]` are all ones for an operand that is negated.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include long/blocks.wgsl
//!include long/carries.wgsl

struct Source {
    first: Number,
    second: Number,
    result: u32,
}

// A negation is the complement plus 1.
fn first_carry(result: u32) -> vec2<u32> {
    return vec2<u32>((work.pairs[result].x & 1u) + (work.pairs[result].y & 1u), 0u);
}

fn source_of(result: u32, number: u32) -> Source {
    return Source(number_of(work.operands[2u * result], number), number_of(work.operands[2u * result + 1u], number), result);
}

fn word_below(number: Number, index: u32, cut: vec2<u32>) -> u32 {
    return word_at(number, index) & select(select(0u, (1u << cut.y) - 1u, index == cut.x), ONES, index < cut.x);
}

fn shifted_words(number: Number, index: u32, shape: vec4<u32>) -> vec4<u32> {
    let first = index + shape.x;
    let low = vec4<u32>(
        word_below(number, first, shape.zw),
        word_below(number, first + 1u, shape.zw),
        word_below(number, first + 2u, shape.zw),
        word_below(number, first + 3u, shape.zw),
    );
    let high = vec4<u32>(low.yzw, word_below(number, first + 4u, shape.zw));
    return (low >> vec4<u32>(shape.y)) | ((high << vec4<u32>(1u)) << vec4<u32>(31u - shape.y));
}

fn columns_at(source: Source, index: u32) -> Columns {
    let negations = work.pairs[source.result];
    var sum = Columns();
    sum.low = shifted_words(source.first, index, work.arguments[2u * source.result]) ^ negations.xxxx;
    if work.results[source.result].addends > 1u {
        let second = shifted_words(source.second, index, work.arguments[2u * source.result + 1u]) ^ negations.yyyy;
        sum = columns_plus(sum, second, vec4<u32>(0u));
    }
    return sum;
}
