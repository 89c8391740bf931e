// Evaluates a routine at the points of many pieces. A piece is a run of points, or a part of one. A team of 1 to 64
// invocations takes one piece, so short pieces share a workgroup.
//
// The module `scan::generate` of crates/engines/gpu adds the constants that this file lacks, and two functions:
//
//     fn evaluate(first: array<u32, POINT_LIMBS>, offset: u32) -> PointTotals
//     fn merged(left: PointTotals, right: PointTotals) -> PointTotals

const WORKGROUP: u32 = 64u;
// POINT_STEPS is zero if all points cost about the same.
const COUNTS_STEPS: bool = POINT_STEPS != 0u;

struct Piece {
    length: u32,
    // The limbs of each variable at the first point.
    first: array<u32, POINT_LIMBS>,
}

struct Work {
    count: u32,
    // A team has 2^team_shift invocations.
    team_shift: u32,
    // The budget of each workgroup.
    steps_max: u32,
    pieces: array<Piece>,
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

// Pays for a block of code. Returns false if the budget is used up, and the block must be skipped.
fn take_steps(steps: u32) -> bool {
    steps_taken += steps;
    return steps_taken <= steps_max;
}

// Counts a turn of a loop that has no small bound. Returns false if the point is deferred.
fn take_turn(units: u32) -> bool {
    turns_taken += 1u;
    is_deferred |= u32(turns_taken > TURNS_MAX) | u32(units > units_left);
    units_left -= units;
    return is_deferred == 0u;
}

@compute @workgroup_size(WORKGROUP)
fn main(@builtin(local_invocation_index) local: u32, @builtin(workgroup_id) group: vec3<u32>) {
    let team_size = 1u << work.team_shift;
    let member = local & (team_size - 1u);
    let index = (group.x * WORKGROUP + local) >> work.team_shift;
    let has_piece = index < work.count;
    let piece = work.pieces[select(0u, index, has_piece)];
    let length = select(0u, piece.length, has_piece);
    var report: Report;
    report.stop = NO_STOP;
    if COUNTS_STEPS {
        steps_max = work.steps_max;
        if local == 0u {
            atomicStore(&workgroup_steps, 0u);
        }
        workgroupBarrier();
    }
    for (var offset = member; offset < length && report.stop == NO_STOP; offset += team_size) {
        turns_taken += 1u;
        units_left = LOOP_UNITS_MAX;
        if COUNTS_STEPS {
            steps_taken = atomicLoad(&workgroup_steps);
        }
        report.totals = merged(report.totals, evaluate(piece.first, offset));
        if COUNTS_STEPS {
            let is_within_budget = take_steps(POINT_STEPS);
            is_deferred |= u32(!is_within_budget);
            atomicMax(&workgroup_steps, steps_taken);
        }
        is_deferred |= u32(turns_taken > TURNS_MAX);
        report.stop = select(NO_STOP, 2u * offset + is_deferred, (is_deferred | is_counterexample) != 0u);
    }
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
        }
        report.turns = select(CUT_SHORT, report.turns, loops_are_whole());
        if COUNTS_STEPS {
            report.steps = atomicLoad(&workgroup_steps);
        }
        reports[index] = report;
    }
    write_receipt(group.x, local, true);
}
