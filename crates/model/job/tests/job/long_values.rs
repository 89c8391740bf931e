//! Tests the encoding and the comparison of long values, and the plans near the limits on decimals.

use std::io::BufReader;

use job::{
    JobSpec,
    claims::{
        ClaimManifest, ClaimedNumber, DigitsEnd, FileAccount, FractionDigits, NumberForm, PackedDecimals,
        Radix, SpotCheck,
    },
    outcome::{Outcome, ValueDifference, ValueHeader},
    plan::Plan,
    task::{Task, worker_capabilities},
};
use proptest::prelude::*;
use wire::{
    capability::Capabilities,
    digest::Digest,
    limits::{DECIMALS_MAX, EARLIER_DECIMALS_MAX, INLINE_TASK_BYTES_MAX},
};

fn spec(keys: &str) -> Option<JobSpec> {
    JobSpec::parse(&format!("name = \"d\"\nkind = \"digits\"\n[digits]\n{keys}\n")).ok()
}

fn tasks_of(keys: &str, manifest: Option<&ClaimManifest>) -> Option<Vec<Task>> {
    let plan = Plan::new(&spec(keys)?, manifest.map(|manifest| manifest.to_string().into())).ok()?;
    (0..plan.tasks()).map(|index| plan.task(index)).collect()
}

fn last_of_claim(keys: &str, manifest: &ClaimManifest) -> Option<Task> {
    tasks_of(&format!("claim = \"c\"\n{keys}"), Some(manifest))?.pop()
}

fn number(count: u64, form: NumberForm) -> ClaimManifest {
    let pieces = (0..count.div_ceil(form.radix.digits_per_piece())).map(|_| Digest([1; 32])).collect();
    let digits = FractionDigits { head: "1".repeat(10_256), packed: PackedDecimals { count, pieces } };
    ClaimManifest {
        numbers: vec![ClaimedNumber { form, digits }],
        spots: Vec::new(),
        account: Some(FileAccount::default()),
    }
}

fn decimals(count: u64) -> ClaimManifest {
    number(count, NumberForm::default())
}

fn spot(place: u64) -> ClaimManifest {
    let spots = vec![SpotCheck { place, digits: "12345".to_owned(), line: Some(1) }];
    ClaimManifest { numbers: Vec::new(), spots, account: Some(FileAccount::default()) }
}

#[test]
fn a_value_beyond_32_bits_has_its_own_header_and_no_shorter_one_may_use_it() {
    let longest_string = ValueHeader { value_bytes: u32::MAX.into() };
    assert_eq!(longest_string.to_bytes(), b"\x81\xa6Digits\xdb\xff\xff\xff\xff");
    let beyond = ValueHeader { value_bytes: 1 << 32 };
    assert_eq!(beyond.to_bytes(), b"\x81\xa6Digits\xc1\0\0\0\x01\0\0\0\0");
    for header in [longest_string, beyond, ValueHeader { value_bytes: DECIMALS_MAX + 2 }] {
        let beginning = [&header.to_bytes()[..], b"3.14"].concat();
        assert_eq!(ValueHeader::split(&beginning), Some((header, &b"3.14"[..])));
        assert_eq!(header.outcome_bytes(), header.value_bytes + beginning.len() as u64 - 4);
        assert!(
            Outcome::from_bytes(&beginning, usize::MAX).is_err(),
            "a value that is cut off is no outcome"
        );
    }
    let padded = b"\x81\xa6Digits\xc1\0\0\0\0\0\0\0\x043.14";
    assert!(ValueHeader::split(padded).is_none() && Outcome::from_bytes(padded, usize::MAX).is_err());
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn values_that_are_read_in_parts_differ_where_whole_ones_do(
        accepted in "[0-9]{1,30}\\.[0-9]{1,300}",
        (place, bit) in (0..330_usize, 0..3_u8),
        cut in prop_oneof![3 => Just(0_usize), 1 => 0..40_usize],
        part_bytes in [1..50_usize, 1..50_usize],
    ) {
        let mut other = accepted.clone().into_bytes();
        other[place % accepted.len()] ^= 1 << bit;
        other.truncate(other.len().saturating_sub(cut));
        let outcomes = [accepted, String::from_utf8(other).expect("ASCII")].map(Outcome::Digits);
        let plan = Plan::new(&spec("constant = \"pi\"\ndecimals = 9").expect("a job"), None).expect("a plan");
        let whole = ValueDifference {
            place: plan.describe_difference(0, &outcomes[0], &outcomes[1]).expect("they differ"),
            excerpts: plan.excerpts(&outcomes[0], &outcomes[1]).expect("both are digits"),
        };
        let bytes = outcomes.map(Outcome::into_bytes);
        let [mut one, mut other] = [0, 1].map(|side| BufReader::with_capacity(part_bytes[side], &bytes[side][..]));
        prop_assert_eq!(ValueDifference::of_outcomes(&mut one, &mut other).expect("memory is readable"), Some(whole));
    }
}

#[test]
fn only_a_worker_of_this_release_gets_a_task_beyond_the_earlier_limit() {
    let earlier_worker: Capabilities = [("answers", 5)].into_iter().collect();
    for count in [EARLIER_DECIMALS_MAX, EARLIER_DECIMALS_MAX + 1, DECIMALS_MAX] {
        let hexadecimal = number(count, NumberForm { radix: Radix::Hexadecimal, ..NumberForm::default() });
        let tasks = [
            tasks_of(&format!("constant = \"pi\"\ndecimals = {count}"), None)
                .and_then(|mut tasks| tasks.pop()),
            last_of_claim("constant = \"pi\"", &decimals(count)),
            last_of_claim("constant = \"pi\"\ndecimals = 20000", &decimals(count)),
            last_of_claim("constant = \"e\"", &decimals(count)),
            last_of_claim("constant = \"pi\"", &hexadecimal),
            last_of_claim("constant = \"pi\"", &spot(count)),
        ];
        for (index, task) in tasks.into_iter().enumerate() {
            let task = task.expect("the job is within the limit");
            let suits = |worker| task.needs().iter().all(|need| need.lack(worker).is_none());
            assert_eq!(suits(&earlier_worker), count == EARLIER_DECIMALS_MAX, "task {index} of {count}");
            assert!(task.needs().iter().all(|need| need.lack(&worker_capabilities(&[])).is_none()));
            assert!(task.to_bytes().len() <= INLINE_TASK_BYTES_MAX, "task {index} of {count}");
        }
    }
    assert!(spec(&format!("constant = \"pi\"\ndecimals = {}", DECIMALS_MAX + 1)).is_none());
    for manifest in [decimals(DECIMALS_MAX + 1), spot(DECIMALS_MAX + 1)] {
        assert!(last_of_claim("constant = \"pi\"", &manifest).is_none());
    }
}

#[test]
fn a_claim_within_the_earlier_limit_keeps_its_tasks() {
    let reach_of = |keys, manifest| match last_of_claim(keys, &manifest) {
        Some(Task::Comparison(task)) => task.digits().decimals,
        Some(Task::RadixComparison(task)) => task.digits,
        Some(Task::Excerpts(task)) => task.digits().decimals,
        other => panic!("{other:?} computes no decimals"),
    };
    let hexadecimal =
        |count| number(count, NumberForm { radix: Radix::Hexadecimal, ..NumberForm::default() });
    let limit = EARLIER_DECIMALS_MAX;
    assert_eq!(reach_of("constant = \"e\"", decimals(limit)), limit);
    assert_eq!(reach_of("constant = \"e\"", decimals(limit + 1)), limit + 257);
    assert_eq!(reach_of("constant = \"e\"", decimals(DECIMALS_MAX)), DECIMALS_MAX);
    assert_eq!(reach_of("constant = \"pi\"", hexadecimal(limit)), 830_481_181);
    assert_eq!(reach_of("constant = \"pi\"", hexadecimal(limit + 1)), limit + 1);
    assert_eq!(reach_of("constant = \"lemniscate\"", spot(limit)), limit);
    assert_eq!(reach_of("constant = \"lemniscate\"", spot(limit + 1)), limit + 2);
    // No formula reaches a window of Catalan's constant there.
    assert_eq!(reach_of("constant = \"catalan\"", decimals(limit + 1)), limit + 257);
    assert!(matches!(last_of_claim("constant = \"catalan\"", &decimals(limit)), Some(Task::Conversion(_))));
}

#[test]
fn a_claim_cannot_ask_for_digits_that_were_not_read() {
    let beginning = number(20_000, NumberForm { end: DigitsEnd::Unread, ..NumberForm::default() });
    assert!(last_of_claim("constant = \"pi\"\ndecimals = 20000", &beginning).is_some());
    assert!(last_of_claim("constant = \"pi\"\ndecimals = 20001", &beginning).is_none());
}
