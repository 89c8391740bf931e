// Deals the points of a piece to its team so that no invocation waits for the long loop of its neighbour.
//
// The routine has one loop. `evaluate` runs a *slice* of it, of at most `slice_turns` turns. If the loop goes on, it saves
// the loop's variables and sets `is_paused`, and its result means nothing. The next call, for the same point, goes on from
// there. An invocation whose point is finished takes its next point instead.

// The invocations of a vector register add their steps to those of the workgroup after this many slices.
const COUNTED_SLICES: u32 = 16u;

var<private> slice_turns: u32;
// 0 or 1.
var<private> is_paused: u32;
var<private> saved: array<u32, SAVED_LIMBS>;

fn evaluate_piece(piece: Piece, member: u32) -> Report {
    let team_size = 1u << work.team_shift;
    // An invocation with one point has nothing to gain, and keeps all its turns for that point.
    slice_turns = select(work.slice_turns, TURNS_MAX, piece.length <= team_size);
    units_left = LOOP_UNITS_MAX;
    var report: Report;
    report.stop = NO_STOP;
    var finished = 0u;
    var offset = member;
    while offset < piece.length && report.stop == NO_STOP {
        load_steps();
        for (var slice = 0u; slice < COUNTED_SLICES && offset < piece.length && report.stop == NO_STOP; slice += 1u) {
            turns_taken += 1u;
            let totals = evaluate(piece.first, offset);
            // The code behind a paused loop has seen no true values.
            is_deferred &= ~is_paused;
            is_counterexample &= ~is_paused;
            report.stop = point_stop(offset, POINT_STEPS);
            if is_paused == 0u {
                report.totals = merged(report.totals, totals);
                keep_term(piece, offset, totals);
                units_left = LOOP_UNITS_MAX;
                finished += 1u;
                // The length of a loop often depends on the lowest bits of its point, so the members swap places.
                offset = finished * team_size + ((member + finished) & (team_size - 1u));
            }
        }
        store_steps();
    }
    return report;
}
