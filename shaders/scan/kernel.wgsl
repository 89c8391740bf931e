// Evaluates a routine at the points of many pieces. A piece is a run of points, or a part of one. A team of 1 to 64
// invocations takes one piece, so short pieces share a workgroup.
//
// One of `strided.wgsl`, `refilled.wgsl` and `queued.wgsl` deals the points of a piece to its team:
//
//     fn evaluate_piece(piece: Piece, member: u32) -> Report
//
// The module `scan::generate` of crates/engines/gpu adds the constants that these files lack, and these functions:
//
//     fn evaluate(first: array<u32, POINT_LIMBS>, offset: u32) -> PointTotals
//     fn merged(left: PointTotals, right: PointTotals) -> PointTotals
//
// If the points are the terms of a running sum, two more write them into its column. Otherwise they do nothing:
//
//     fn keep_term(piece: Piece, offset: u32, totals: PointTotals)
//     fn clear_terms(piece: Piece, local: u32)

const WORKGROUP: u32 = 64u;
// POINT_STEPS is zero if all points cost about the same.
const COUNTS_STEPS: bool = POINT_STEPS != 0u;

struct Piece {
    length: u32,
    // The limbs of each variable at the first point of the piece's stretch, and the points from there to the piece. The ends of
    // real bounds follow the variables, and then the place of that point in each column.
    first: array<u32, POINT_LIMBS>,
    skipped: u32,
    // The index of the piece's further words in `Work::words`.
    rest: u32,
}

struct Work {
    count: u32,
    // A team has 2^team_shift invocations.
    team_shift: u32,
    // The budget of each workgroup.
    steps_max: u32,
    // For `refilled.wgsl`.
    slice_turns: u32,
    // For `queued.wgsl`: 1 if the points are screened, or else 0.
    screens: u32,
    // A *stretch* is adjacent pieces of one length. Unless HAS_STRETCHES, each piece is one, and this count is 0.
    stretches: u32,
    // PIECE_WORDS for the first piece of each stretch: its length, its first point, and the lines of `sieve.wgsl`. The
    // indices of those pieces follow.
    words: array<u32>,
}

struct PointTotals {
    // The number of hits or of terms.
    count: u32,
    // A bit for each event that has happened at some point.
    coverage: u32,
    checksum: array<u32, CHECKSUM_LIMBS>,
    // The sum, minimum or maximum of the terms.
    value: array<u32, VALUE_LIMBS>,
}

struct Report {
    // Twice the offset of the first point that is a counterexample or deferred, plus 1 if it is deferred. NO_STOP if
    // there is none, and only then `totals` counts.
    stop: u32,
    // The most turns of an invocation. CUT_SHORT if the driver ended a loop early, and then nothing else counts.
    turns: u32,
    totals: PointTotals,
    // The steps of the whole workgroup. If they exceed its budget, `stop` and `totals` do not count.
    steps: u32,
    // It is negative, in two's complement, if the screen of `queued.wgsl` has postponed too many points to pay.
    screen_gain: u32,
}

@group(0) @binding(0) var<storage, read> work: Work;
// One for each piece.
@group(0) @binding(1) var<storage, read_write> reports: array<Report>;

var<workgroup> partial_reports: array<Report, WORKGROUP>;
// Each point counts on from this value, and leaves the maximum. Invocations that share a vector register read the same
// value, so together they add the steps of their costliest point, which is the time that they take.
var<workgroup> workgroup_steps: atomic<u32>;

// Both are 0 or 1. After a deferral, values may leave their bounds, so every loop must end on any input.
var<private> is_deferred: u32;
var<private> is_counterexample: u32;
// The turns of this invocation in all loops so far.
var<private> turns_taken: u32;
// The units that the loops of the current point may still spend.
var<private> units_left: u32;
var<private> steps_taken: u32;
var<private> steps_max: u32;

// Begins a stretch of code that counts its steps.
fn load_steps() {
    if COUNTS_STEPS {
        steps_taken = atomicLoad(&workgroup_steps);
    }
}

fn store_steps() {
    if COUNTS_STEPS {
        atomicMax(&workgroup_steps, steps_taken);
    }
}

// Pays for a block of code. Returns false if the budget is used up, and the block must be skipped.
fn take_steps(steps: u32) -> bool {
    steps_taken += steps;
    return steps_taken <= steps_max;
}

// Defers a point whose loops have spent more than its budget.
fn spend_units(units: u32) {
    is_deferred |= u32(units > units_left);
    units_left -= units;
}

// Counts a turn of a loop that has no small bound. Returns false if the point is deferred.
fn take_turn(units: u32) -> bool {
    turns_taken += 1u;
    is_deferred |= u32(turns_taken > TURNS_MAX);
    spend_units(units);
    return is_deferred == 0u;
}

// Pays for the point that has just been evaluated. Returns its `Report::stop`.
fn point_stop(offset: u32, steps: u32) -> u32 {
    if COUNTS_STEPS {
        let is_within_budget = take_steps(steps);
        is_deferred |= u32(!is_within_budget);
    }
    is_deferred |= u32(turns_taken > TURNS_MAX);
    return select(NO_STOP, 2u * offset + is_deferred, (is_deferred | is_counterexample) != 0u);
}

fn stretch_start(stretch: u32) -> u32 {
    return work.words[work.stretches * PIECE_WORDS + stretch];
}

// Finds the stretch of a piece by bisection.
fn stretch_of(index: u32) -> u32 {
    var stretch = 0u;
    for (var left = work.stretches; left > 1u; left -= left >> 1u) {
        let middle = stretch + (left >> 1u);
        stretch = select(stretch, middle, stretch_start(middle) <= index);
    }
    return stretch;
}

fn piece_at(index: u32) -> Piece {
    var stretch = index;
    var earlier_pieces = 0u;
    if HAS_STRETCHES != 0u {
        stretch = stretch_of(index);
        earlier_pieces = index - stretch_start(stretch);
    }
    let start = stretch * PIECE_WORDS;
    var piece: Piece;
    piece.length = work.words[start];
    piece.skipped = earlier_pieces * piece.length;
    for (var limb = 0u; limb < POINT_LIMBS; limb += 1u) {
        piece.first[limb] = work.words[start + 1u + limb];
    }
    piece.rest = start + 1u + POINT_LIMBS;
    return piece;
}

@compute @workgroup_size(WORKGROUP)
fn main(@builtin(local_invocation_index) local: u32, @builtin(workgroup_id) group: vec3<u32>) {
    let team_size = 1u << work.team_shift;
    let member = local & (team_size - 1u);
    // A team with stretches is a workgroup, and a card computes what all its invocations share only once.
    let index = select((group.x * WORKGROUP + local) >> work.team_shift, group.x, HAS_STRETCHES != 0u);
    let has_piece = index < work.count;
    var piece = piece_at(select(0u, index, has_piece));
    piece.length = select(0u, piece.length, has_piece);
    if COUNTS_STEPS {
        steps_max = work.steps_max;
        if local == 0u {
            atomicStore(&workgroup_steps, 0u);
        }
        workgroupBarrier();
    }
    var report = evaluate_piece(piece, member);
    // Invocations that share a vector register share their turns, so the driver's count may exceed `turns_taken`.
    report.turns = select(CUT_SHORT, turns_taken, loops_are_whole());
    partial_reports[local] = report;
    workgroupBarrier();
    if member == 0u && has_piece {
        for (var other = 1u; other < team_size; other += 1u) {
            let partial = partial_reports[local + other];
            report.stop = min(report.stop, partial.stop);
            report.turns = max(report.turns, partial.turns);
            report.totals = merged(report.totals, partial.totals);
            report.screen_gain += partial.screen_gain;
        }
        report.turns = select(CUT_SHORT, report.turns, loops_are_whole());
        if COUNTS_STEPS {
            report.steps = atomicLoad(&workgroup_steps);
        }
        reports[index] = report;
    }
    write_receipt(group.x, local, true);
}
