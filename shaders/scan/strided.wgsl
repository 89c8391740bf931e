// Deals the points of a piece to the members of its team in turn.

fn evaluate_piece(piece: Piece, member: u32) -> Report {
    let team_size = 1u << work.team_shift;
    var report: Report;
    report.stop = NO_STOP;
    for (var offset = member; offset < piece.length && report.stop == NO_STOP; offset += team_size) {
        turns_taken += 1u;
        units_left = LOOP_UNITS_MAX;
        load_steps();
        let totals = evaluate(piece.first, offset);
        report.totals = merged(report.totals, totals);
        keep_term(piece, offset, totals);
        report.stop = point_stop(offset, POINT_STEPS);
        store_steps();
    }
    return report;
}
