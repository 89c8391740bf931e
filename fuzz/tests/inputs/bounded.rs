//! Checks that the cost of verifying a certificate is bounded, and that the mutator and the memory bounds
//! behave as intended.

use fuzz::{
    FuzzResult, FuzzTarget, INPUT_BYTES_MAX, mutation::Mutator, seeds::records::undecided_job,
    targets::framed,
};

/// Returns the total bytes allocated while verifying a certificate, as a measure of the work done.
fn work_bytes(undecided: u64) -> u64 {
    let input = framed(undecided_job(undecided));
    let target = fuzz::target("signed_lies").expect("it is there");
    let read = || assert_eq!((target.read)(&input), FuzzResult::Valid);
    allocation_counter::measure(read).bytes_total
}

#[test]
fn the_job_text_is_not_parsed_again_for_each_open_task() {
    // A small multiple of the 32 KiB text is expected. Parsing it again for each of the 8192 tasks would take
    // gigabytes.
    let work = work_bytes(0);
    assert!(work < 64 << 20, "{work} bytes");
}

#[test]
fn verifying_an_undecided_task_costs_a_small_multiple_of_its_text() {
    let text_bytes = undecided_job(0).file.len() as u64;
    let each = (work_bytes(300) - work_bytes(0)) / 300;
    assert!(each < 8 * text_bytes, "{each} bytes for a text of {text_bytes}");
}

fn assert_read_within_memory_bound(target: &str, text: &str) {
    let target = fuzz::target(target).expect("it is there");
    let read = || assert_eq!((target.read)(text.as_bytes()), FuzzResult::Valid);
    let bytes = allocation_counter::measure(read).bytes_max;
    assert!(bytes <= target.memory.bytes_max(text.len()) as u64, "{bytes} bytes for {}", text.len());
}

#[test]
fn closed_forms_with_large_graphs_stay_within_their_memory_bound() {
    assert_read_within_memory_bound("closed_forms", &format!("-pi^2/6{}", " + 22/6".repeat(9000)));
    assert_read_within_memory_bound("closed_forms", "sum(j in 1..=20: sum(k in 1..=200: sqrt(1000*j + k)))");
}

#[test]
fn a_file_with_many_numbers_stays_within_its_memory_bound() {
    let text = format!("Pi\n{}3.14159265358979323846", "1 x\n".repeat(19_000));
    assert_read_within_memory_bound("digit_files", &text);
}

#[test]
fn the_same_number_gives_the_same_inputs_and_another_gives_others() {
    let seeds = || vec![b"one seed".to_vec(), b"and another".to_vec()];
    let inputs = |number| {
        let mut mutator = Mutator::new(seeds(), number);
        (0..1000).map(|_| mutator.next_input()).collect::<Vec<_>>()
    };
    assert_eq!(inputs(1), inputs(1));
    assert_ne!(inputs(1), inputs(2));
    assert!(inputs(3).iter().all(|input| input.len() <= INPUT_BYTES_MAX));
}

#[test]
fn the_mutator_generates_inputs_of_all_lengths() {
    let mut mutator = Mutator::new(vec![b"a seed of some bytes".to_vec()], 1);
    let lengths: Vec<usize> = (0..20_000).map(|_| mutator.next_input().len()).collect();
    assert!(
        lengths.contains(&0) && lengths.contains(&INPUT_BYTES_MAX),
        "the empty or the longest input never occurs"
    );
    assert!(lengths.iter().filter(|length| (1..64).contains(*length)).count() > 10_000);
}

#[test]
fn memory_bounds_grow_with_the_input_and_stay_below_192_mib() {
    for FuzzTarget { name, memory, .. } in fuzz::targets::ALL {
        assert!(memory.bytes_max(1000) > memory.bytes_max(0), "{name}");
        // Even for the largest input, the bound must stay below 192 MiB.
        assert!(
            memory.bytes_max(INPUT_BYTES_MAX) < 192 << 20,
            "{name}: {}",
            memory.bytes_max(INPUT_BYTES_MAX)
        );
    }
}
