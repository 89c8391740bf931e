//! Tests how the blocks of scans become answers, that no gap passes for an answer, and how liars are named.

use job::{
    expressions::{
        BlockEnd, Refusal, RefusalKind, ScannedBlock, ScannedBlocks, ShapeFault, SignedBytes, Uncertainty,
        UnsettledPoints,
    },
    outcome::Outcome,
    plan::{Plan, ResultAssembler, VoteEnding},
};
use num_bigint::{BigInt, Sign};
use wire::{
    conclusion::{Conclusion, ConclusionKind},
    status::JobState,
};

use crate::scan_plans::{plan, scan_task};

/// What a statement is at one point.
#[derive(Clone)]
enum AtPoint {
    Nothing,
    Hit,
    Term(BigInt),
    Unsettled(Uncertainty),
    ProbableHit,
    Counterexample,
    Refused,
}

/// What a statement is at some of its points.
type NamedPoints<'p> = &'p [(&'p [i128], AtPoint)];

/// Scans a task of a box point by point. Of several terms in a block the last counts.
fn scanned(plan: &Plan, index: u64, at: &dyn Fn(&[i128]) -> AtPoint) -> ScannedBlocks {
    let task = scan_task(plan, index);
    let scan = task.checked_scan().expect("a task of a plan");
    let mut blocks: Vec<ScannedBlock> = Vec::new();
    for positions in task.blocks() {
        let listed_max = task.listed_max(scan.goal, blocks.iter().map(|block| block.hits).sum());
        let mut block = ScannedBlock::default();
        for point in positions.map(|position| scan.point_at(position)) {
            match at(&point) {
                AtPoint::Nothing => {}
                AtPoint::Hit => {
                    block.hits += 1;
                    block.listed.extend((block.hits <= listed_max).then_some(point));
                }
                AtPoint::Term(value) => block.value = Some(signed(&value)),
                AtPoint::Unsettled(reason) => {
                    block
                        .unsettled
                        .get_or_insert(UnsettledPoints { count: 0, first: point, reason })
                        .count += 1;
                }
                AtPoint::ProbableHit => {
                    let first = UnsettledPoints {
                        count: 0,
                        first: point.clone(),
                        reason: Uncertainty::ProbablePrime,
                    };
                    block.unsettled.get_or_insert(first).count += 1;
                    let probable = &mut block.extras.probable;
                    probable.count += 1;
                    probable.listed.extend((probable.count <= task.hits.into()).then_some(point));
                }
                AtPoint::Counterexample => block.end = Some(BlockEnd::Counterexample(point)),
                AtPoint::Refused => {
                    let refusal = Refusal { kind: RefusalKind::Undefined, message: "no value".into() };
                    block.end = Some(BlockEnd::Refused(point, refusal));
                }
            }
            if block.end.is_some() {
                blocks.push(block);
                return ScannedBlocks(blocks);
            }
        }
        blocks.push(block);
    }
    ScannedBlocks(blocks)
}

fn signed(value: &BigInt) -> SignedBytes {
    let (sign, magnitude) = value.to_bytes_le();
    SignedBytes {
        is_negative: sign == Sign::Minus,
        magnitude: if sign == Sign::NoSign { Vec::new() } else { magnitude },
    }
}

fn outcomes(plan: &Plan, at: &dyn Fn(&[i128]) -> AtPoint) -> Vec<Option<Outcome>> {
    (0..plan.tasks()).map(|index| Some(Outcome::Scan(scanned(plan, index, at)))).collect()
}

/// Returns the value and the conclusion.
fn result(plan: &Plan, outcomes: &[Option<Outcome>]) -> (String, Conclusion) {
    let mut value = Vec::new();
    let mut assembler = ResultAssembler::new(plan);
    for (index, outcome) in (0..).zip(outcomes) {
        assert!(
            outcome.iter().all(|outcome| outcome.to_bytes().len() as u64 <= plan.outcome_bytes_max(index))
        );
        assembler.push(outcome.as_ref(), &mut value).expect("writing to a Vec cannot fail");
    }
    let accepted = outcomes.iter().flatten().count() as u64;
    let vote = VoteEnding { state: JobState::Incomplete, accepted, failed: 0, unchecked: None, voided: None };
    let conclusion = assembler.reading(&mut value).expect("writing to a Vec cannot fail").conclude(&vote);
    (String::from_utf8(value).expect("text"), conclusion)
}

/// Returns the answer to a single line, and its note after a bar.
fn answer_to(plan: &Plan, outcomes: &[Option<Outcome>]) -> String {
    let (value, _) = result(plan, outcomes);
    let mut columns: Vec<&str> = value.trim_end().split('\t').collect();
    columns.remove(1);
    columns.join(" | ")
}

/// Answers a line in four tasks, with the given points, and `Nothing` at the others.
fn answer(keys: &str, line: &str, points: NamedPoints<'_>) -> String {
    let plan = plan(&format!("tasks = 4\n{keys}"), line);
    answer_to(&plan, &outcomes(&plan, &|point| among(points, point)))
}

fn among(points: NamedPoints<'_>, point: &[i128]) -> AtPoint {
    points.iter().find(|(named, _)| *named == point).map_or(AtPoint::Nothing, |(_, at)| at.clone())
}

fn hit_if(is_hit: bool) -> AtPoint {
    if is_hit { AtPoint::Hit } else { AtPoint::Nothing }
}

const PROBABLE: AtPoint = AtPoint::Unsettled(Uncertainty::ProbablePrime);
const AGREES: AtPoint = AtPoint::Unsettled(Uncertainty::SidesAgree);
const FOR: &str = "for n in 1..=400: n > 0";
const FIND: &str = "find n in 1..=400: n > 0";
const COUNT: &str = "count(n in 1..=400: n > 0)";

#[test]
fn a_for_names_its_smallest_counterexample_or_its_worst_gap() {
    use AtPoint::{Counterexample, Refused};
    let unproven = "false (counterexample 300; not every smaller value is settled)";
    let cases: [(NamedPoints<'_>, &str); 8] = [
        (&[], "true"),
        (&[(&[150], Counterexample), (&[300], Counterexample)], "false (smallest counterexample 150)"),
        (&[(&[5], Counterexample), (&[300], Refused)], "false (smallest counterexample 5)"),
        (&[(&[5], Refused), (&[300], Counterexample)], "refused (at 5): no value"),
        (&[(&[299], PROBABLE), (&[300], Counterexample)], unproven),
        (&[(&[7], AGREES), (&[300], PROBABLE)], "agrees to 100 digits (at 7)"),
        (&[(&[400], PROBABLE)], "probably prime (at 400)"),
        (&[(&[7], AGREES), (&[300], Refused)], "refused (at 300): no value"),
    ];
    for (points, expected) in cases {
        assert_eq!(answer("", FOR, points), expected);
    }
    let pairs = "for a in 1..=9, b in 1..=9: a > 0";
    assert_eq!(
        answer("", pairs, &[(&[3, 4], Counterexample)]),
        "false (smallest counterexample a = 3, b = 4)"
    );
    assert_eq!(answer("", pairs, &[(&[3, 4], Refused)]), "refused (at a = 3, b = 4): no value");
}

#[test]
fn a_find_lists_its_hits_and_never_looks_complete_unless_it_is() {
    use AtPoint::{Hit, Refused};
    let three: NamedPoints<'_> = &[(&[3], Hit), (&[4], Hit), (&[350], Hit)];
    assert_eq!(answer("", FIND, &[]), "none | 0 hits in all");
    assert_eq!(answer("hits = 3", FIND, three), "3, 4, 350 | 3 hits in all");
    let cut = "3, 4, … | 3 hits in all; the answer lists 2, and the key `hits` allows more";
    assert_eq!(answer("hits = 2", FIND, three), cut);
    let pairs = "find a in 1..=20, b in 1..=20: a > 0";
    assert_eq!(answer("", pairs, &[(&[3, 4], Hit), (&[5, 12], Hit)]), "(3, 4), (5, 12) | 2 hits in all");
    assert_eq!(
        answer("", FIND, &[(&[3], Hit), (&[9], PROBABLE), (&[399], PROBABLE)]),
        "probably prime (at 9); proven hits: 3, … | 1 hit proven, and there may be more; 2 values not settled"
    );
    let refused = "refused (at 9): no value | 0 hits proven, and there may be more";
    assert_eq!(answer("", FIND, &[(&[9], Refused)]), refused);
}

#[test]
fn the_conclusion_has_the_number_of_all_hits() {
    let single = plan("hits = 2", FIND);
    let (_, conclusion) = result(&single, &outcomes(&single, &|point| hit_if(point[0] % 2 == 0)));
    assert_eq!((conclusion.kind, conclusion.hits), (ConclusionKind::Value, Some(200)));
    assert!(conclusion.remarks[0].starts_with("200 hits in all"), "{conclusion:?}");
    let (_, conclusion) = result(&single, &outcomes(&single, &|_| PROBABLE));
    assert_eq!((conclusion.kind, conclusion.hits), (ConclusionKind::Undecided, None));

    let list = plan("", &format!("{FIND}\n").repeat(12));
    let (value, conclusion) = result(&list, &outcomes(&list, &|point| hit_if(point[0] == 7)));
    assert_eq!(value, format!("7\t{FIND}\t1 hit in all\n").repeat(12));
    assert_eq!(conclusion.hits, None);
    assert_eq!(conclusion.remarks[1], format!("expression 2, `{FIND}`: 1 hit in all"));
    assert_eq!(conclusion.remarks[10], "the value has notes on 2 more expressions");
}

#[test]
fn any_missing_task_leaves_an_answer_undecided() {
    for line in [FOR, FIND, COUNT, "count(n in 1..=400: n > 0) == 0", "sum(n in 1..=20000: n)"] {
        let plan = plan("tasks = 4", line);
        let all =
            outcomes(&plan, &|point| if point == [0] { AtPoint::Term(0.into()) } else { AtPoint::Nothing });
        assert!(!answer_to(&plan, &all).starts_with("undecided"), "{line}");
        for (index, stand_in) in
            (0..all.len()).flat_map(|index| [(index, None), (index, Some(ScannedBlocks::default()))])
        {
            let mut some = all.clone();
            some[index] = stand_in.map(Outcome::Scan);
            assert!(answer_to(&plan, &some).starts_with("undecided"), "{line} without {index}");
            assert_eq!(result(&plan, &some).1.kind, ConclusionKind::Undecided);
        }
    }
}

#[test]
fn reducers_combine_their_blocks_and_have_no_value_with_a_gap() {
    let term = |value: i64| AtPoint::Term(value.into());
    let terms: NamedPoints<'_> = &[(&[1], term(-6)), (&[9000], term(1 << 62)), (&[19_000], term(5))];
    let line = |name: &str| format!("{name}(n in 1..=20000: n)");
    assert_eq!(answer("", &line("sum"), terms), "4611686018427387903");
    assert_eq!(answer("", &line("min"), terms), "-6");
    assert_eq!(answer("", &line("max"), terms), "4611686018427387904");
    assert_eq!(answer("", &line("sum"), &[]), "0");
    assert_eq!(answer("", &line("max"), &[]), "refused: `max` of an empty range is not defined");
    assert_eq!(
        answer("", &line("sum"), &[(&[1], term(1)), (&[2], AtPoint::Refused)]),
        "refused (at 2): no value"
    );
    assert_eq!(answer("", COUNT, &[(&[1], AtPoint::Hit), (&[2], AtPoint::Hit), (&[399], AtPoint::Hit)]), "3");
    assert!(
        answer("", COUNT, &[(&[1], AtPoint::Hit), (&[2], PROBABLE)])
            .starts_with("probably prime (at 2) | 1 hit")
    );
}

/// Answers a product whose blocks have these values, and no term after them.
fn product(keys: &str, values: &[BigInt]) -> String {
    let plan = plan(&format!("tasks = 4\n{keys}"), "product(n in 1..=2^22: n)");
    let block =
        |number: usize| ScannedBlock { value: values.get(number).map(signed), ..ScannedBlock::default() };
    let task = |index: usize| {
        Some(Outcome::Scan(ScannedBlocks((16 * index..16 * (index + 1)).map(block).collect())))
    };
    answer_to(&plan, &[0, 1, 2, 3].map(task))
}

#[test]
fn a_product_is_exact_up_to_the_limit_and_prints_as_other_values_do() {
    let ten = |power: u32| BigInt::from(10).pow(power);
    assert_eq!(product("", &[]), "1");
    let factors: Vec<BigInt> = (1..=25).map(|factor: i32| (-factor).into()).collect();
    assert_eq!(product("", &factors), "-15511210043330985984000000");
    assert_eq!(product("", &[ten(1000) - 1]), "9".repeat(1000));
    assert_eq!(product("agree_digits = 3", &[ten(500), ten(500)]), "1.00…e1000");
    assert_eq!(product("agree_digits = 3", &[1 - ten(5000)]), "-9.99…e4999");
    assert_eq!(product("agree_digits = 9", &[BigInt::from(1) << 30_000]), "7.94090351…e9030");
    let mut huge = vec![BigInt::from(1) << ((1 << 20) - 1); 33];
    assert!(product("", &huge).starts_with("refused: the product has more than the limit of 33554432 bits"));
    huge.push(BigInt::ZERO);
    assert_eq!(product("", &huge), "0");
}

#[test]
fn a_reducer_is_compared_by_the_floor_and_the_ceiling_of_the_value() {
    // The count is 7.
    let compared = |line: &str, roundings: [AtPoint; 2]| {
        let plan = plan("tasks = 1", line);
        let count = scanned(&plan, 0, &|point| hit_if(point[0] <= 7));
        let [floor, ceiling] =
            [1, 2].map(|index| scanned(&plan, index, &|_| roundings[usize::from(index == 2)].clone()));
        answer_to(&plan, &[count, floor, ceiling].map(|blocks| Some(Outcome::Scan(blocks))))
    };
    let halves =
        |twice: i32| [twice.div_euclid(2), (twice + 1).div_euclid(2)].map(|end| AtPoint::Term(end.into()));
    for twice in [-1, 12, 13, 14, 15, 16] {
        let order = 14.cmp(&twice);
        let operators = [
            ("==", "==", order.is_eq()),
            ("!=", "!=", order.is_ne()),
            ("<", ">", order.is_lt()),
            ("<=", ">=", order.is_le()),
            (">", "<", order.is_gt()),
            (">=", "<=", order.is_ge()),
        ];
        for (operator, mirrored, holds) in operators {
            for line in [format!("{COUNT} {operator} {twice}/2"), format!("{twice}/2 {mirrored} {COUNT}")] {
                assert_eq!(
                    compared(&line, halves(twice)),
                    if holds { "true" } else { "false (the count is 7)" },
                    "{line}"
                );
            }
        }
    }
    let line = format!("{COUNT} > 1");
    let term = |value: i32| AtPoint::Term(value.into());
    for (roundings, expected) in [
        ([term(1), term(3)], "undecided"),
        ([term(1), AtPoint::Nothing], "undecided"),
        ([term(1), AtPoint::Refused], "refused: no value"),
        ([PROBABLE, term(1)], "probably prime"),
    ] {
        assert_eq!(compared(&line, roundings), format!("{expected} | the count is 7"));
    }
}

#[test]
fn an_outcome_that_does_not_fit_its_task_is_noticed() {
    type BlocksChange = fn(&mut Vec<ScannedBlock>);
    let plan = plan("hits = 3", "find a in 1..=8, b in 1..=20: a > 0");
    let task = scan_task(&plan, 0);
    let honest = scanned(&plan, 0, &|point| hit_if(point[1] % 5 == 0));
    assert_eq!(task.check_shape(&honest), Ok(()));
    let refused = |point: &[i128]| {
        Some(BlockEnd::Refused(point.to_vec(), Refusal { kind: RefusalKind::Work, message: "".into() }))
    };
    let changes: [(BlocksChange, ShapeFault); 11] = [
        (|blocks| drop(blocks.pop()), ShapeFault::BlockCount { found: 15, expected: 16 }),
        (|blocks| blocks.push(ScannedBlock::default()), ShapeFault::BlockCount { found: 17, expected: 16 }),
        (|blocks| blocks[3].end = Some(BlockEnd::Counterexample(vec![2, 11])), ShapeFault::EarlyEnd(4)),
        (|blocks| blocks[15].end = Some(BlockEnd::Counterexample(vec![8, 20])), ShapeFault::ForeignField(16)),
        (|blocks| blocks[0].value = Some(signed(&1.into())), ShapeFault::ForeignField(1)),
        (|blocks| blocks[5].hits = 11, ShapeFault::PointCount(6)),
        (|blocks| blocks[1].listed.clear(), ShapeFault::ListLength(2)),
        (|blocks| blocks[0].listed.reverse(), ShapeFault::StrayPoint(1)),
        (|blocks| blocks[0].listed[1] = vec![1, 11], ShapeFault::StrayPoint(1)),
        (|blocks| blocks[1].listed[0] = vec![1, 21], ShapeFault::StrayPoint(2)),
        (|blocks| blocks[0].listed[0] = vec![1], ShapeFault::StrayPoint(1)),
    ];
    for (change, fault) in changes {
        let mut forged = honest.clone();
        change(&mut forged.0);
        assert_eq!(task.check_shape(&forged), Err(fault));
    }
    for (point, fits) in
        [(&[1, 10][..], true), (&[1, 11], false), (&[1, 5], false), (&[1, 6], true), (&[2], false)]
    {
        let first = ScannedBlock {
            hits: 1,
            listed: vec![vec![1, 5]],
            end: refused(point),
            ..ScannedBlock::default()
        };
        assert_eq!(task.check_shape(&ScannedBlocks(vec![first])).is_ok(), fits, "{point:?}");
    }
}

#[test]
fn a_liar_is_named_by_its_first_wrong_value_or_else_by_its_block() {
    let drill = |keys: &str, line: &str, at: &dyn Fn(&[i128]) -> AtPoint| {
        let plan = plan(keys, line);
        let honest = Outcome::Scan(scanned(&plan, 0, at));
        let lie = honest.falsified();
        assert!(
            matches!(&lie, Outcome::Scan(blocks) if scan_task(&plan, 0).check_shape(blocks).is_ok()),
            "{lie:?}"
        );
        plan.describe_difference(0, &honest, &lie).expect("they differ").replace(line, "…")
    };
    let sevens = |point: &[i128]| hit_if(point[0] > 60 && point[0] % 7 == 0);
    assert_eq!(drill("", COUNT, &sevens), "n = 63 of `…`");
    assert_eq!(drill("", FIND, &sevens), "n = 70 of `…`");
    assert_eq!(drill("hits = 1", FIND, &sevens), "n = 63 of `…`");
    let checksums = "n = 1 to 25 of `…` (checksum 0000000000000000 against 0000000000000001)";
    assert_eq!(drill("", FOR, &|_| AtPoint::Nothing), checksums);
    let sum = drill("", "sum(n in 1..=20000: n)", &|_| AtPoint::Term(41.into()));
    assert_eq!(sum, "n = 1 to 1250 of `…` (41 against 42)");

    let difference = |line: &str, one: NamedPoints<'_>, other: NamedPoints<'_>| {
        let plan = plan("", line);
        let [one, other] =
            [one, other].map(|points| Outcome::Scan(scanned(&plan, 0, &|point| among(points, point))));
        plan.describe_difference(0, &one, &other).expect("they differ").replace(line, "…")
    };
    let pairs = "for a in 1..=9, b in 1..=9: a > 0";
    assert_eq!(difference(pairs, &[], &[(&[3, 4], AtPoint::Counterexample)]), "a = 3, b = 4 of `…`");
    assert_eq!(difference(FOR, &[(&[9], AtPoint::Refused)], &[(&[8], PROBABLE)]), "n = 8 of `…`");
    let two: NamedPoints<'_> = &[(&[30], AtPoint::Hit), (&[31], AtPoint::Hit)];
    assert_eq!(difference(COUNT, two, &two[..1]), "n = 26 to 50 of `…` (hits: 2 against 1)");
}

#[test]
fn one_point_decides_a_first_an_exists_and_an_all() {
    let none: NamedPoints<'_> = &[];
    let decided: NamedPoints<'_> = &[(&[7000], AtPoint::Counterexample), (&[19_000], AtPoint::Refused)];
    let doubted: NamedPoints<'_> =
        &[(&[5], AtPoint::Unsettled(Uncertainty::SidesAgree)), (&[7000], AtPoint::Counterexample)];
    let refused: NamedPoints<'_> = &[(&[5], AtPoint::Refused), (&[7000], AtPoint::Counterexample)];
    for (form, points, expected) in [
        ("first", decided, "7000"),
        ("first", doubted, "agrees to 100 digits (at 5) | the first proven hit is 7000"),
        ("first", refused, "refused (at 5): no value"),
        ("exists", none, "false"),
        ("exists", decided, "true"),
        ("exists", doubted, "true"),
        ("exists", &doubted[..1], "agrees to 100 digits (at 5)"),
        ("exists", refused, "refused (at 5): no value"),
        ("all", none, "true"),
        ("all", decided, "false | the smallest counterexample to `all` is n = 7000"),
        ("all", doubted, "false | a counterexample to `all` is n = 7000; not every smaller value is settled"),
    ] {
        assert_eq!(answer("", &format!("{form}(n in 1..=20000: n > 0)"), points), expected, "{form}");
    }
    assert!(answer("", "first(n in 1..=20000: n < 0)", none).starts_with("refused: `first`"));
}

#[test]
fn probable_primes_are_listed_and_counted_as_such() {
    let hits = [(&[3][..], AtPoint::Hit), (&[40], AtPoint::ProbableHit), (&[90], AtPoint::ProbableHit)];
    let doubted = [&hits[..], &[(&[95], AtPoint::Unsettled(Uncertainty::SidesAgree))]].concat();
    let find = "find n in 1..=100: is_prime(n)";
    for (keys, line, points, expected) in [
        ("", find, &hits[..], "3; probably also 40, 90 | 3 hits in all (1 proven, 2 probable)"),
        ("", find, &hits[1..], "probably 40, 90 | 2 hits in all (0 proven, 2 probable)"),
        (
            "hits = 1",
            find,
            &hits,
            "3; probably also 40, … | 3 hits in all (1 proven, 2 probable); the answer lists 2, and the key `hits` \
             allows more",
        ),
        (
            "",
            find,
            &doubted,
            "probably prime (at 40); proven hits: 3, …; probable hits: 40, 90, … | 1 hit proven, 2 probable, and \
             there may be more; 3 values not settled",
        ),
        ("", "count(n in 1..=100: is_prime(n))", &hits, "probably 3 (1 proven, 2 probable)"),
    ] {
        assert_eq!(answer(keys, line, points), expected);
    }
}
