// Writes sums of products word by word. The second factor of each pair has only a few words.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include long/blocks.wgsl
//!include long/carries.wgsl

struct Source {
    pairs: vec4<u32>,
    addends: u32,
    number: u32,
}

fn first_carry(result: u32) -> vec2<u32> {
    return vec2<u32>(0u);
}

fn source_of(result: u32, number: u32) -> Source {
    return Source(work.pairs[result], work.results[result].addends, number);
}

fn columns_at(source: Source, index: u32) -> Columns {
    let places = index + vec4<u32>(0u, 1u, 2u, 3u);
    var sum = Columns();
    var pairs = source.pairs;
    for (var addend = 0u; addend < source.addends; addend += 1u) {
        let a = number_of(work.operands[pairs.x], source.number);
        let b = number_of(work.operands[pairs.y], source.number);
        var window = vec4<u32>(word_at(a, places.x), word_at(a, places.y), word_at(a, places.z), word_at(a, places.w));
        for (var row = 0u; row < b.words; row += 1u) {
            let factor = vec4<u32>(memory[b.address + row]);
            sum = columns_plus(sum, window * factor, high_products(window, factor));
            window = vec4<u32>(word_at(a, index - row - 1u), window.xyz);
        }
        // The words of a negative b count one unit above its width too much. That row adds the complement of a, and 1.
        let sign = vec4<u32>(b.sign);
        let width = vec4<u32>(b.words);
        sum = columns_plus(sum, select(vec4<u32>(0u), ~window & sign, places >= width), vec4<u32>(0u));
        sum = columns_plus(sum, vec4<u32>(places == width) & sign, vec4<u32>(0u));
        pairs = pairs.zwxy;
    }
    return sum;
}
