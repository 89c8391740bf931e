// Proves to the host that a dispatch ran, and that each invocation ran to its end. Every kernel calls
// `sign_receipt` as its last step, in every invocation. A scan's kernel calls its two halves apart.
//
// The module `receipt` of crates/engines/gpu writes the ticket and checks the receipt.

// Workgroups share the counters in turn, so that few of them write to one at a time.
const COUNTERS: u32 = 1023u;

struct Ticket {
    // Differs in every submission.
    serial: u32,
    // 2. The compiler must not know that, or it would unroll the loop below.
    turns: u32,
}

// The host zeroes it before each submission.
struct Receipt {
    serial: u32,
    // Their sum is the number of invocations that finished.
    finished: array<atomic<u32>, COUNTERS>,
}

@group(0) @binding(6) var<uniform> ticket: Ticket;
@group(0) @binding(7) var<storage, read_write> receipt: Receipt;

// Mesa's software driver allows an invocation 65,535 turns in all its loops together. After that it ends every
// loop at its first turn, and reports nothing. So if this loop takes both its turns, no earlier loop was cut short.
fn loops_are_whole() -> bool {
    var turns = 0u;
    while turns < ticket.turns {
        turns += 1u;
    }
    return turns == ticket.turns;
}

fn write_receipt(group: u32, invocation: u32, is_finished: bool) {
    if is_finished {
        atomicAdd(&receipt.finished[group % COUNTERS], 1u);
    }
    if group == 0u && invocation == 0u {
        receipt.serial = ticket.serial;
    }
}

fn sign_receipt(group: u32, invocation: u32) {
    write_receipt(group, invocation, loops_are_whole());
}
