// Gives a piece to a whole workgroup, which gathers its costly points and evaluates them on full waves:
//
// 1. It sieves the lines (`sieve.wgsl`).
// 2. If IS_GATED, the first line is that of the gate, and only its survivors are candidates. The others add nothing.
// 3. If HAS_SCREEN, `screen` finishes each candidate that enters no costly branch, and postpones the others.
// 4. `evaluate` takes the postponed points, or else the candidates.
//
// Totals are sums and extremes, so the order does not matter. The generator adds these functions:
//
//     fn sieve_lines(piece: Piece, local: u32) -> bool
//     fn note_factor(line: Line, number: u32, index: u32, prime: u32)
//     fn screen(first: array<u32, POINT_LIMBS>, offset: u32) -> PointTotals

// A screen pays if it postpones fewer than one in this many points. A postponed point repeats the screen's work.
const POSTPONED_COST: u32 = 2u;
const LOOPING_POSTPONED_COST: u32 = 4u;

// 0 or 1. The result of `screen` means nothing if it is set.
var<private> is_postponed: u32;

// Returns the offset in the piece of the gate's value at `index`. The line may reach beyond the piece.
fn gate_offset(piece: Piece, index: u32) -> u32 {
    return ((index << lines[0].halving) - lines[0].origin) * lines[0].direction - piece.skipped;
}

// A line may run against the points, so an invocation goes on with those before its stop.
fn begin_point(piece: Piece, offset: u32, stop: u32, loops: u32) -> bool {
    // The software driver counts a turn for each loop, whether a point enters it or not.
    turns_taken += 1u + loops;
    units_left = LOOP_UNITS_MAX;
    is_deferred = 0u;
    is_counterexample = 0u;
    is_postponed = 0u;
    return offset < min(piece.length, stop >> 1u);
}

fn evaluate_piece(piece: Piece, local: u32) -> Report {
    var report: Report;
    report.stop = NO_STOP;
    report.totals.coverage = REJECTED_COVERAGE;
    let screens = HAS_SCREEN != 0u && work.screens != 0u;
    let postponed_words = select(0u, bitmap_words(piece.length), screens);
    fill_bitmap(0u, postponed_words, 0u, local);
    let has_true_primes = sieve_lines(piece, local);
    let is_gated = IS_GATED != 0u && lines[0].length > 0u;
    if IS_GATED != 0u {
        clear_terms(piece, local);
    }
    let candidates = select(piece.length, lines[0].length, is_gated);
    if HAS_SCREEN != 0u {
        open_queue(IndexSet(lines[0].start, select(0u, candidates, screens), !is_gated), local);
        load_steps();
        while queue.left > 0u && steps_taken <= steps_max {
            let index = take_index();
            let offset = select(index, gate_offset(piece, index), is_gated);
            if begin_point(piece, offset, report.stop, SCREEN_LOOPS) {
                if SCREEN_LOOPS > 0u {
                    load_steps();
                }
                let totals = screen(piece.first, piece.skipped + offset);
                let stop = point_stop(offset, SCREEN_STEPS);
                if SCREEN_LOOPS > 0u {
                    store_steps();
                }
                report.screen_gain += 1u - is_postponed * select(POSTPONED_COST, LOOPING_POSTPONED_COST, SCREEN_LOOPS > 0u);
                if is_postponed == 0u {
                    report.totals = merged(report.totals, totals);
                    keep_term(piece, offset, totals);
                    report.stop = min(report.stop, stop);
                } else {
                    set_bit(0u, offset);
                }
            }
        }
        store_steps();
    }
    let start = select(lines[0].start, 0u, screens);
    open_queue(IndexSet(start, select(candidates, piece.length, screens), !is_gated && !screens), local);
    while queue.left > 0u && steps_taken <= steps_max {
        let index = take_index();
        let offset = select(index, gate_offset(piece, index), is_gated && !screens);
        if begin_point(piece, offset, report.stop, POINT_LOOPS) {
            load_steps();
            let totals = evaluate(piece.first, piece.skipped + offset);
            report.totals = merged(report.totals, totals);
            keep_term(piece, offset, totals);
            report.stop = min(report.stop, point_stop(offset, POINT_STEPS));
            store_steps();
        }
    }
    // The host takes more hits or terms than points for a fault of the card.
    report.totals.count += select(piece.length + 1u, 0u, has_true_primes);
    return report;
}
